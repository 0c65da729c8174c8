import type { KeyspaceConfig } from '../../config/topology.js';
import { createLinkWatch, type LinkWatch, type LinkWatchOptions } from './link-watch.js';
import type { ReplicaOptions } from '../replica-options.js';
import type { TickTimer } from './tick-timer.js';
import { electionTiming } from '../groups/raft/options.js';

/**
 * Sets the deadline of a replica's timer: that of its first member or of the failure detector, and at the latest after a
 * heartbeat interval. It is longer only while the whole cluster is idle (link-watch.ts).
 */
export class IdleTickScheduler {
  onIdle: (isIdle: boolean) => void = () => undefined;
  readonly #options: ReplicaOptions;
  readonly #timer: TickTimer;
  readonly #groups: Pick<LinkWatchOptions, 'heartbeatPeers' | 'members'>;
  /** The peer liveness watch; null while the replica has no group that can become quiescent. */
  #links: LinkWatch | null = null;
  #isIdle = false;
  readonly #heartbeatTicks: number;

  constructor(options: ReplicaOptions, timer: TickTimer, groups: Pick<LinkWatchOptions, 'heartbeatPeers' | 'members'>) {
    this.#options = options;
    this.#timer = timer;
    this.#heartbeatTicks = electionTiming(options.topology).heartbeatTicks;
    this.#groups = groups;
  }

  /** Whether the whole cluster was idle at the last tick. */
  get isIdle(): boolean {
    return this.#isIdle;
  }

  /** Starts watching peer liveness if any of these keyspaces, or the system group, can become quiescent. */
  watchLinks(keyspaces: readonly KeyspaceConfig[]): void {
    const { hasSystemGroup = false, quiesces = true, topology, transport } = this.#options;
    const canQuiesce = hasSystemGroup || keyspaces.some(({ engine }) => engine !== 'semisync');
    if (quiesces && canQuiesce) this.#links ??= createLinkWatch(topology, transport, this.#groups);
  }

  /** Called when a quiescent member needs ticks again. */
  onWoken(): void {
    this.#links?.onBusy();
    this.#timer.wakeIn(1);
  }

  /** Called for work that involves no member, such as a forwarded request. */
  onBusy(): void {
    this.#links?.onBusy();
    if (this.#isIdle) this.#timer.wakeIn(1);
  }

  onPeerBusy(): void {
    this.#links?.onPeerBusy();
    if (this.#isIdle) this.#timer.wakeIn(1);
  }

  /** Advances the peer liveness watch by `ticks`. */
  tick(ticks: number, suspended: boolean, isBusy: boolean): void {
    if (isBusy) this.#links?.onBusy();
    this.#links?.tick(ticks, suspended);
  }

  /** Returns the ticks until the next deadline, given those of the members: Infinity if all are quiescent. */
  nextDeadline(memberTicks: number): number {
    const links = this.#links;
    const isIdle = links?.isIdle === true;
    if (isIdle !== this.#isIdle) this.onIdle((this.#isIdle = isIdle));
    return links?.beforeSleep(memberTicks) ?? Math.min(memberTicks, this.#heartbeatTicks);
  }
}
