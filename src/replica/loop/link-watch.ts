import type { GroupId, ReplicaId } from '../../base/brand.js';
import type { Topology } from '../../config/topology.js';
import type { Transport } from '../../transport/transport.js';
import type { GroupMember } from '../groups/group-member.js';
import { electionTiming } from '../groups/raft/options.js';

/**
 * Silence is reported this many ticks before the election timeout, so that the voters know of it when a member
 * campaigns.
 */
const AHEAD_TICKS = 2;
/**
 * A replica stops timing the silence of its peers once the whole cluster has been idle for this many election timeouts.
 * It pings at the heartbeat rate for twice as long, so that no peer still expects those pings when they end.
 */
const WATCHED_TIMEOUTS = 3;
/** An idle replica pings once per IDLE_HEARTBEATS heartbeat intervals, but at least every IDLE_MS_MAX. */
const IDLE_HEARTBEATS = 10;
const IDLE_MS_MAX = 1000;
/** Number of missed idle pings after which a peer is watched closely again. */
const IDLE_PINGS_MISSED = 3;

export interface LinkWatchOptions {
  readonly transport: Pick<Transport, 'ping' | 'received' | 'status' | 'isUp'>;
  readonly members: ReadonlyMap<GroupId, GroupMember>;
  /** Some of the peers with which an active group exchanges heartbeats. */
  readonly heartbeatPeers?: () => readonly ReplicaId[];
  readonly heartbeatTicks: number;
  readonly electionTicks: readonly [min: number, max: number];
  /** Ticks between two pings of an idle replica. */
  readonly idleTicks: number;
}

export function createLinkWatch(
  topology: Topology,
  transport: LinkWatchOptions['transport'],
  groups: Pick<LinkWatchOptions, 'heartbeatPeers' | 'members'>,
): LinkWatch {
  const timing = electionTiming(topology);
  const idleTicks = Math.min(IDLE_HEARTBEATS * timing.heartbeatTicks, Math.floor(IDLE_MS_MAX / topology.timing.tickMs));
  return new LinkWatch({ transport, ...groups, ...timing, idleTicks: Math.max(timing.heartbeatTicks, idleTicks) });
}

interface Watched {
  readonly peer: ReplicaId;
  received: number;
  /** The link's count of frames with messages when a ping was last due. */
  sent: number;
  silentTicks: number;
}

/**
 * The per-peer failure detector that replaces heartbeats for all quiescent groups (rule E12). Each peer is pinged at
 * the heartbeat interval, and members are told about peers that fall silent.
 *
 * This is needed only while some replica is busy, which its pings announce. Otherwise no client waits for a failover,
 * and the replicas are idle: they ping rarely, and their threads sleep in between. Invariant: a replica keeps pinging
 * frequently for longer than any peer watches it closely.
 */
export class LinkWatch {
  readonly #options: LinkWatchOptions;
  #watched: readonly Watched[] = [];
  #pingedTicks = Number.POSITIVE_INFINITY;
  /** Ticks since this replica or a peer was last known to be busy. */
  #calmTicks = 0;
  /** Whether this replica or a peer has been busy since the last tick. */
  #wasBusy = true;
  /** Whether this replica has been busy since its last ping. */
  #saysBusy = true;

  constructor(options: LinkWatchOptions) {
    this.#options = options;
  }

  /** Records that this replica has work. */
  onBusy(): void {
    this.#wasBusy = true;
    this.#saysBusy = true;
  }

  onPeerBusy(): void {
    this.#wasBusy = true;
  }

  get #isWatching(): boolean {
    return this.#calmTicks < WATCHED_TIMEOUTS * this.#options.electionTicks[1];
  }

  /** Whether the whole cluster was idle at the last tick. */
  get isIdle(): boolean {
    return this.#calmTicks >= 2 * WATCHED_TIMEOUTS * this.#options.electionTicks[1];
  }

  /** Ticks between two pings. */
  get pingTicks(): number {
    return this.isIdle ? this.#options.idleTicks : this.#options.heartbeatTicks;
  }

  /** Advances by `ticks`. `suspended` means that the process was also paused for a time that the ticks do not count. */
  tick(ticks: number, suspended: boolean): void {
    const { electionTicks, idleTicks } = this.#options;
    const wasWatching = this.#isWatching;
    // After a pause of this process, its view of the peers is unreliable.
    const isDoubtful = suspended || ticks >= electionTicks[1] + (this.isIdle ? idleTicks : 0);
    if (isDoubtful || (!wasWatching && this.#missesPings(ticks))) this.onBusy();
    this.#calmTicks = this.#wasBusy ? 0 : this.#calmTicks + ticks;
    this.#wasBusy = false;
    this.#pingedTicks += ticks;
    if (this.#pingedTicks >= this.pingTicks) this.#ping();
    if (!this.#isWatching) return;
    // The peers had no reason to ping frequently, so their silence counts only from now on.
    if (!wasWatching) for (const watched of this.#watched) watched.silentTicks = 0;
    this.#watchClosely(wasWatching ? ticks : 0, isDoubtful);
  }

  #missesPings(ticks: number): boolean {
    const { idleTicks } = this.#options;
    for (const watched of this.#watched) this.#judge(watched, Math.min(ticks, idleTicks));
    return this.#watched.some(({ silentTicks }) => silentTicks >= IDLE_PINGS_MISSED * idleTicks);
  }

  #watchClosely(ticks: number, isDoubtful: boolean): void {
    const { electionTicks, heartbeatTicks } = this.#options;
    for (const watched of this.#watched) {
      // Count at most one heartbeat interval at once, as members do: a longer gap is a local stall, not peer silence.
      this.#judge(watched, Math.min(ticks, heartbeatTicks));
      const { peer, silentTicks } = watched;
      if (silentTicks >= electionTicks[0] - AHEAD_TICKS) {
        this.onBusy(); // Make the other replicas watch closely too.
        this.#report(peer, silentTicks);
      } else if (isDoubtful) this.#report(peer, 0);
    }
  }

  /**
   * Returns the ticks for which the replica may sleep, at most `ticksMax`. A ping that would fall due meanwhile is sent
   * now, so that pings and heartbeats share their wake-ups.
   */
  beforeSleep(ticksMax: number): number {
    const [electionMin, electionMax] = this.#options.electionTicks;
    let ticks = Math.min(ticksMax, this.pingTicks);
    for (const { silentTicks } of this.#isWatching ? this.#watched : []) {
      // After two election timeouts, the members know of a peer's silence.
      if (silentTicks <= 2 * electionMax) ticks = Math.min(ticks, Math.max(1, electionMin - AHEAD_TICKS - silentTicks));
    }
    if (this.#pingedTicks + ticks > this.pingTicks) this.#ping();
    return ticks;
  }

  #ping(): void {
    const { transport } = this.#options;
    this.#pingedTicks = 0;
    const before = new Map(this.#watched.map((watched) => [watched.peer, watched]));
    const heartbeatPeers = this.#options.heartbeatPeers?.() ?? [];
    this.#watched = transport.status().map(({ peer, sentFrames }) => {
      const watched = before.get(peer) ?? {
        peer,
        received: transport.received(peer),
        sent: sentFrames,
        silentTicks: 0,
      };
      // Heartbeats and their responses are as regular as pings, and keep the peer busy.
      if (sentFrames === watched.sent || !heartbeatPeers.includes(peer)) transport.ping(peer, this.#saysBusy);
      watched.sent = sentFrames;
      return watched;
    });
    this.#saysBusy = false;
    // A disconnected peer cannot say that it is busy, and may watch closely once it is back.
    if (this.#watched.some(({ peer }) => !transport.isUp(peer))) this.onPeerBusy();
  }

  #judge(watched: Watched, ticks: number): void {
    const received = this.#options.transport.received(watched.peer);
    // The last frame has arrived at some time within `ticks`, on average in their middle.
    watched.silentTicks = received === watched.received ? watched.silentTicks + ticks : Math.max(0, ticks - 1) >> 1;
    watched.received = received;
  }

  #report(peer: ReplicaId, ticks: number): void {
    for (const member of this.#options.members.values()) member.onSilent?.(peer, ticks);
  }
}
