/** The recorded log of release 0.2, whose entries hold the source of scripts. The recorder and the test share these definitions. */
import { assert, assertDefined } from '../../../src/base/assert.js';
import { groupId, replicaId } from '../../../src/base/brand.js';
import type { KvBase } from '../../../src/state-machine/index.js';
import { openStorage } from '../../../src/storage/index.js';
import type { ClusterOptions } from '../../cluster/test-cluster.js';

export const LEVEL_0: ClusterOptions = { replicas: 1, settings: { storage: { fsync: false, retainBytes: 1024 ** 3 } } };
export const NO_CHECKPOINT: KvBase = { get: () => undefined, has: () => false, range: () => [] };

export interface Level0Facts {
  /** The `listing` of the release. */
  readonly items: unknown;
  /** The digest of the release's state after each of the `loggedPayloads`. */
  readonly digests: readonly string[];
}

/** The values and revisions of all keys. None of them expires within decades. */
export async function listing(url: string): Promise<unknown> {
  const { items } = (await (await fetch(`${url}/kv?limit=1000`)).json()) as { items: Record<string, unknown>[] };
  return items.map(({ key, revision, value, value_base64, version }) => [
    key,
    value ?? value_base64,
    revision,
    version,
  ]);
}

export async function loggedPayloads(dir: string): Promise<readonly Uint8Array[]> {
  const identity = { cluster: 'test', replica: replicaId('n1') };
  const storage = await openStorage({ dir, identity, segmentBytes: 64 * 1024 * 1024, fsync: false });
  const { baseIndex, entries } = assertDefined(storage.log.recovered.get(groupId('default', 0)), 'the group has a log');
  await storage.close();
  assert(baseIndex === 0, 'the log is whole');
  return entries.filter(({ kind }) => kind === 'commands').map(({ payload }) => payload);
}
