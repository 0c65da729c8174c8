import type { GroupId, ReplicaId } from '../../base/brand.js';
import type { Clock } from '../../base/clock.js';
import type { Envelope, Transport } from '../../transport/transport.js';
import type { TickCounter } from '../groups/common/tick-counter.js';
import type { GroupMember } from '../groups/group-member.js';

export interface KeepAliveOptions {
  readonly members: ReadonlyMap<GroupId, Pick<GroupMember, 'group' | 'keepAlives'>>;
  readonly transport: Pick<Transport, 'ping' | 'reportBlocked' | 'send' | 'status'>;
  readonly clock: Clock;
  readonly ticks: Pick<TickCounter, 'lastMs'>;
  readonly heartbeatMs: number;
  /** The option `limits.commandTimeMs`. */
  readonly commandTimeMs: number;
  /** Reports how long the event loop has been blocked so far. */
  onBlocked(blockedMs: number): void;
  /** The peer's name for a group; null if it takes no part there. */
  nameFor(peer: ReplicaId, group: GroupId): GroupId | null;
}

/**
 * Returns the function that long commands call every few milliseconds. Once the event loop has been blocked for half a
 * heartbeat interval, it sends heartbeats for the groups that this replica leads, and responses for those that it
 * follows, so that neither an election timeout nor the leader's quorum check fires. From the second round on it also
 * tells the peers that this replica is blocked, so that they keep its links and postpone their deadlines.
 *
 * It runs in the middle of a command. So it steps no engine, and bypasses the outbox, whose failed sends answer clients.
 */
export function createKeepAlive(options: KeepAliveOptions): () => void {
  const { clock, heartbeatMs, members, ticks, transport } = options;
  const intervalMs = Math.ceil(heartbeatMs / 2);
  // One block may hold the run of a command and the application of another.
  const repeatMs = 2 * options.commandTimeMs;
  let sentMs = Number.NEGATIVE_INFINITY;
  /** The last tick at the previous round. While no further one has run, the same block lasts. */
  let lastTickMs = Number.NaN;
  let blockedSinceMs = 0;
  return () => {
    const nowMs = clock.monotonicMs();
    if (nowMs - Math.max(sentMs, ticks.lastMs) < heartbeatMs / 2) return;
    sentMs = nowMs;
    if (ticks.lastMs !== lastTickMs) blockedSinceMs = nowMs;
    lastTickMs = ticks.lastMs;
    const blockedMs = Math.floor(nowMs - blockedSinceMs);
    options.onBlocked(blockedMs);
    const byPeer = new Map<ReplicaId, Envelope[]>(transport.status().map(({ peer }) => [peer, []]));
    for (const [name, member] of members) {
      for (const message of member.keepAlives?.() ?? []) {
        const group = options.nameFor(message.to, name);
        if (group !== null) byPeer.get(message.to)?.push({ group, message });
      }
    }
    for (const [peer, envelopes] of byPeer) {
      if (envelopes.length === 0) transport.ping(peer, true);
      else transport.send(peer, envelopes);
      if (blockedMs > 0) transport.reportBlocked?.(peer, { blockedMs, intervalMs, repeatMs }, envelopes);
    }
  };
}
