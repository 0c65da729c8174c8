/**
 * The idle time of a key at the other replicas, each of which records only the uses by its own clients. The question is
 * a read of no group.
 */
import { latin1ToBytes } from '../../../../native-like/bytes/index.js';
import type { ReplicaId, Revision } from '../../../base/brand.js';
import { stringOf } from '../../../commands/arguments.js';
import type { CallRequest, CommandResult } from '../../../kv/types.js';
import type { AttemptOutcome } from './attempts.js';
import type { Forwarder } from './forwarder.js';
import { encodeRequest, NO_GROUP } from './request.js';

/** The arguments of this call are the keyspace's name, and the `useHashOf` the key in decimal. */
export const IDLE_TIME_CALL = 'idle-time';
/** A hung peer delays OBJECT IDLETIME by this long. */
const TIMEOUT_MS = 1000;

/** The seconds since this replica's clients have used a key; undefined if the replica does not know the keyspace. */
export type IdleSeconds = (keyspace: string, hash: number) => number | undefined;

export function answerIdleTime({ args }: CallRequest, idleSeconds: IdleSeconds | undefined): CommandResult {
  const seconds = args.length === 2 ? idleSeconds?.(stringOf(args[0]), Number(stringOf(args[1]))) : undefined;
  return { revision: 0 as Revision, operations: [], error: null, duplicate: false, replies: [seconds ?? null] };
}

function secondsIn(outcome: AttemptOutcome): number {
  const reply = typeof outcome !== 'string' && outcome.kind === 'result' ? outcome.result.replies?.[0] : null;
  return typeof reply === 'number' ? reply : Infinity;
}

/** Resolves to the shortest idle time that a peer reports, or to Infinity if none reports one. */
export async function askIdleSeconds(
  forwarder: Pick<Forwarder, 'askOne'>,
  peers: readonly ReplicaId[],
  keyspace: string,
  hash: number,
): Promise<number> {
  const call = { name: IDLE_TIME_CALL, args: [keyspace, String(hash)].map(latin1ToBytes) };
  const body = encodeRequest({ kind: 'read', consistency: 'stale', options: { call } });
  const outcomes = await Promise.all(
    peers.map((peer) => new Promise<AttemptOutcome>((end) => forwarder.askOne(NO_GROUP, peer, body, end, TIMEOUT_MS))),
  );
  return Math.min(...outcomes.map(secondsIn));
}
