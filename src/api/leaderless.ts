import { KvorumError } from '../base/errors/error.js';
import type { Arguments, CallSpec } from '../commands/definition.js';
import { orderedPartOf } from '../commands/merging/rules.js';
import { ADVICE, runsCalls } from '../replica/capabilities.js';
import type { Keyspace, Router } from '../replica/router.js';

/** The names of the keyspaces that have a leader, and so a total order of writes. */
export function orderedKeyspaces(router: Router): readonly string[] {
  return router.keyspaces.filter(({ can }) => can.order).map(({ name }) => name);
}

/** A sentence that names the keyspaces with a leader. Requests are never rerouted to another keyspace. */
export function whereOrdered(router: Router): string {
  const names = orderedKeyspaces(router);
  if (names.length === 0)
    return 'This cluster has no keyspace with a leader: add one with the engine raft or semisync.';
  return `${names.length === 1 ? 'The keyspace' : 'These keyspaces'} can: ${names.join(', ')}.`;
}

/** The capability that a request needs of its keyspace, beyond blind writes. */
export interface EngineNeed {
  /** `calls`: a keyspace that `runsCalls`. `order`: one with a leader. */
  readonly of: 'calls' | 'order';
  /** The beginning of the error message, for example `INCR reads and writes`. */
  readonly reason: string;
}

export function needsCalls(reason: string): EngineNeed {
  return { of: 'calls', reason };
}

export function needsOrder(reason: string): EngineNeed {
  return { of: 'order', reason };
}

/** Whether a command belongs to a type that exists only with a leader. Its reads are refused too, as some of them block. */
function hasOrderedType({ group }: CallSpec): boolean {
  return group === 'list' || group === 'stream';
}

/** The need of a call that a merging keyspace refuses; undefined for all others. */
export function orderNeededBy(spec: CallSpec, args: Arguments): EngineNeed | undefined {
  if (hasOrderedType(spec))
    return needsOrder(`${spec.name.toUpperCase()} belongs to a type whose writes hand out positions`);
  const what = spec.writes ? orderedPartOf(spec.name, args) : null;
  return what === null ? undefined : needsOrder(`${what} changes a key in a way that does not merge`);
}

/** The error of a leaderless keyspace that does not meet a need, or null. */
export function engineRefusal(router: Router, keyspace: Keyspace, need: EngineNeed | undefined): KvorumError | null {
  if (need === undefined || (need.of === 'order' ? keyspace.can.order : runsCalls(keyspace))) return null;
  const { engine, name } = keyspace;
  const why = `two members may do so at the same time, and ${engine} has no order in which one of them comes first`;
  return new KvorumError(
    'unsupported_by_engine',
    `${need.reason}: ${why}. ${ADVICE[need.of]}. ${whereOrdered(router)}`,
    {
      extra: { keyspace: name, engine, ordered_keyspaces: orderedKeyspaces(router) },
    },
  );
}

/** Throws the error of `engineRefusal`. */
export function checkEngine(router: Router, keyspace: Keyspace, need: EngineNeed | undefined): void {
  const refusal = engineRefusal(router, keyspace, need);
  if (refusal !== null) throw refusal;
}
