/** A question about what another replica knows of its own clients. It travels as a read of no group. */
import { latin1ToBytes } from '../../../../native-like/bytes/index.js';
import type { ReplicaId } from '../../../base/brand.js';
import type { CommandResult } from '../../../kv/types.js';
import type { AttemptOutcome } from './attempts.js';
import type { Forwarder } from './forwarder.js';
import { encodeRequest, NO_GROUP } from './request.js';

/** A hung peer delays the command that asks by this long. It is above the round trip of a satellite link. */
const TIMEOUT_MS = 2000;

export type Asker = Pick<Forwarder, 'askOne'>;

/** Resolves to the peer's replies; to undefined if it refuses, or does not answer in time. */
export async function askPeer(
  forwarder: Asker,
  peer: ReplicaId,
  name: string,
  args: readonly string[],
): Promise<CommandResult['replies']> {
  const call = { name, args: args.map(latin1ToBytes) };
  const body = encodeRequest({ kind: 'read', consistency: 'stale', options: { call } });
  const outcome = await new Promise<AttemptOutcome>((end) => forwarder.askOne(NO_GROUP, peer, body, end, TIMEOUT_MS));
  return typeof outcome !== 'string' && outcome.kind === 'result' ? outcome.result.replies : undefined;
}
