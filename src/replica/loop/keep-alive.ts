import type { GroupId, ReplicaId } from '../../base/brand.js';
import type { Clock } from '../../base/clock.js';
import { LIMITS } from '../../base/limits.js';
import type { Envelope, Transport } from '../../transport/transport.js';
import type { TickCounter } from '../groups/common/tick-counter.js';
import type { GroupMember } from '../groups/group-member.js';

export interface KeepAliveOptions {
  readonly members: ReadonlyMap<GroupId, Pick<GroupMember, 'group' | 'keepAlives'>>;
  readonly transport: Pick<Transport, 'isUp' | 'ping' | 'queuedBytes' | 'reportBlocked' | 'send' | 'status'>;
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

/** The time after a large value for which the replica may stall on it: in its copies, the WAL, the links and the flush. */
const LARGE_DATA_MS = 1000;
/** The longest pause that peers bridge during a catch-up, and so the most that it adds to the failover of a silent host. */
const CATCH_UP_PAUSE_MS = 1500;

/**
 * Keeps a replica's leaderships while its event loop is blocked. It sends heartbeats for the groups that this replica
 * leads, and responses for those that it follows, so that neither an election timeout nor the leader's quorum check fires.
 * It also tells the peers that this replica is blocked, so that they repeat these messages, keep its links and postpone
 * their deadlines.
 *
 * It runs in the middle of a command. So it steps no engine, and bypasses the outbox, whose failed sends answer clients.
 */
export class KeepAlive {
  readonly #options: KeepAliveOptions;
  #sentMs = Number.NEGATIVE_INFINITY;
  /** The last tick at the previous round. While no further one has run, the same block lasts. */
  #lastTickMs = Number.NaN;
  #blockedSinceMs = 0;
  #largeUntilMs = Number.NEGATIVE_INFINITY;
  #catchUpUntilMs = Number.NEGATIVE_INFINITY;
  #announcedMs = Number.NEGATIVE_INFINITY;

  constructor(options: KeepAliveOptions) {
    this.#options = options;
  }

  /** Long commands call this every few milliseconds. It acts after half a heartbeat interval, and notifies from then on. */
  readonly onProgress = (): void => {
    const { clock, heartbeatMs, ticks, transport } = this.#options;
    const nowMs = clock.monotonicMs();
    if (nowMs - Math.max(this.#sentMs, ticks.lastMs) < heartbeatMs / 2) return;
    this.#sentMs = nowMs;
    if (ticks.lastMs !== this.#lastTickMs) this.#blockedSinceMs = nowMs;
    this.#lastTickMs = ticks.lastMs;
    const blockedMs = Math.floor(nowMs - this.#blockedSinceMs);
    this.#options.onBlocked(blockedMs);
    for (const [peer, envelopes] of this.#byPeer()) {
      if (envelopes.length === 0) transport.ping(peer, true);
      else transport.send(peer, envelopes);
      if (blockedMs > 0) this.#notify(peer, blockedMs, envelopes, this.#commandPauseMs);
    }
  };

  /**
   * Notifies the peers in advance. Copying and sending a large value reports no progress, and heartbeats wait behind it on
   * the link. A notice takes the other connection.
   */
  onLargeData(): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#largeUntilMs = nowMs + LARGE_DATA_MS;
    this.tick(nowMs);
  }

  /**
   * Notifies the peers in advance while a leaderless member catches up. Its slices are short, but they keep the garbage
   * collector and the compiler busy, whose threads can deschedule the event loop for longer than an election timeout.
   */
  onCatchUp(): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#catchUpUntilMs = nowMs + CATCH_UP_PAUSE_MS;
    this.tick(nowMs);
  }

  tick(nowMs: number): void {
    const { heartbeatMs, transport } = this.#options;
    const isLarge = nowMs < this.#largeUntilMs;
    if ((!isLarge && nowMs >= this.#catchUpUntilMs) || nowMs - this.#announcedMs < heartbeatMs) return;
    this.#announcedMs = nowMs;
    for (const [peer, envelopes] of this.#byPeer()) {
      // A leader that cannot reach a follower must not hold up its election.
      if (!transport.isUp(peer)) continue;
      if (isLarge && transport.queuedBytes(peer) >= LIMITS.largeValueBytes) this.#largeUntilMs = nowMs + LARGE_DATA_MS;
      this.#notify(peer, 1, envelopes, isLarge ? this.#commandPauseMs : CATCH_UP_PAUSE_MS);
    }
  }

  /** One block may hold the run of a command and the application of another. */
  get #commandPauseMs(): number {
    return Math.max(2 * this.#options.commandTimeMs, LARGE_DATA_MS);
  }

  #notify(peer: ReplicaId, blockedMs: number, envelopes: readonly Envelope[], repeatMs: number): void {
    const { heartbeatMs, transport } = this.#options;
    transport.reportBlocked?.(peer, { blockedMs, intervalMs: Math.ceil(heartbeatMs / 2), repeatMs }, envelopes);
  }

  #byPeer(): ReadonlyMap<ReplicaId, readonly Envelope[]> {
    const { members, transport } = this.#options;
    const byPeer = new Map<ReplicaId, Envelope[]>(transport.status().map(({ peer }) => [peer, []]));
    for (const [name, member] of members) {
      for (const message of member.keepAlives?.() ?? []) {
        const group = this.#options.nameFor(message.to, name);
        if (group !== null) byPeer.get(message.to)?.push({ group, message });
      }
    }
    return byPeer;
  }
}
