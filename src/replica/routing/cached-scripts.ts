/**
 * The script of an EVAL is cached only by the replica that received it. A client may send the EVALSHA to another one,
 * for example through a load balancer, which then asks its peers for the source.
 */
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import type { ReplicaId } from '../../base/brand.js';
import { WireError } from '../../wire/wire-error.js';
import { SYSTEM_GROUP } from '../control/metadata/records.js';
import { encodeRequest, type AttemptOutcome, type Forwarder } from './forwarding/index.js';
import { PartialReader } from './forwarding/partial-state.js';
import { CACHED_SCRIPTS_CALL } from './read-call.js';

/** A silent peer delays a NOSCRIPT by this long, which covers a round trip between continents. */
const ANSWER_MS = 500;
/** Hashes in one request. BullMQ has 52 scripts. */
const HASHES_MAX = 100;

/**
 * Resolves to the sources among `hashes` that `peers` have cached. A peer is ignored if its system group is below
 * `minRevision`, because it has not applied the last SCRIPT FLUSH.
 */
export async function cachedAtPeers(
  forwarder: Pick<Forwarder, 'askOne'>,
  peers: readonly ReplicaId[],
  hashes: readonly string[],
  minRevision: number,
): Promise<readonly Uint8Array[]> {
  const call = { name: CACHED_SCRIPTS_CALL, args: hashes.slice(0, HASHES_MAX).map((sha) => latin1ToBytes(sha)) };
  const body = encodeRequest({ kind: 'read', consistency: 'stale', options: { call } });
  const outcomes = peers.map(
    (peer) => new Promise<AttemptOutcome>((resolve) => forwarder.askOne(SYSTEM_GROUP, peer, body, resolve, ANSWER_MS)),
  );
  return (await Promise.all(outcomes)).flatMap((outcome) => sourcesIn(outcome, minRevision));
}

function sourcesIn(outcome: AttemptOutcome, minRevision: number): readonly Uint8Array[] {
  if (typeof outcome === 'string' || outcome.kind !== 'state' || outcome.state.revision < minRevision) return [];
  try {
    const { reply } = new PartialReader(outcome.state, {});
    return Array.isArray(reply) ? reply.filter((source) => source instanceof Uint8Array) : [];
  } catch (error) {
    if (error instanceof WireError) return [];
    throw error;
  }
}
