/** The checks that both client protocols apply to a data command before it runs. */
import type { Arguments, CallSpec } from '../commands/definition.js';
import { COLLECTIONS_LEVEL, keysOf, levelRefusal } from '../commands/table.js';
import { PROGRESS_ARGUMENTS } from '../kv/command-fields.js';
import type { KeyString } from '../kv/types.js';
import type { Keyspace, Router } from '../replica/router.js';
import { SUPPORTED_LEVEL } from '../state-machine/supported-level.js';

/** A refusal, before it is put into the error format of a protocol. */
export interface CallRefusal {
  readonly code: 'no_leader' | 'unsupported_operation';
  readonly detail: string;
}

const NOT_BOOTSTRAPPED: CallRefusal = { code: 'no_leader', detail: 'The cluster has not formed yet' };

/**
 * True while the replica's level is not yet the cluster's: before the bootstrap, and until a replica that was just added
 * has taken that level. Other writes wait for a leader at such a time.
 */
export function isBootstrapping(router: Router): boolean {
  const { current = 0, highestKnown = 0 } = router.featureLevel ?? {};
  if (current < highestKnown) return true;
  return router.readiness().some(({ name, ok }) => name === 'formation' && !ok);
}

/** Refuses a command while the cluster is below its feature level. */
export function admitCall(router: Router, spec: Pick<CallSpec, 'level' | 'name'>): CallRefusal | null {
  const current = router.featureLevel?.current ?? SUPPORTED_LEVEL;
  if (current >= spec.level) return null;
  if (isBootstrapping(router)) return NOT_BOOTSTRAPPED;
  const { error } = levelRefusal(spec, current, router.featureLevel?.waitsFor);
  return { code: 'unsupported_operation', detail: error.slice('ERR '.length) };
}

/** The number of partitions that hold the keys. */
export function partitionCount({ partitions }: Keyspace, keys: readonly KeyString[], onProgress: () => void): number {
  const found = new Set<number>();
  for (let at = 0; at < keys.length; at++) {
    found.add(partitions?.of(keys[at] as KeyString) ?? 0);
    if ((at + 1) % PROGRESS_ARGUMENTS === 0) onProgress();
  }
  return found.size;
}

/**
 * The number of partitions whose collections a read needs; 0 for strings, and without partitions. A read of several is
 * refused, since no replica need hold all of them.
 */
export function collectionPartitions(
  spec: CallSpec,
  args: Arguments,
  keyspace: Keyspace,
  onProgress: () => void,
): number {
  if (keyspace.partitions === undefined || spec.level < COLLECTIONS_LEVEL) return 0;
  return partitionCount(keyspace, keysOf(spec, args, onProgress), onProgress);
}
