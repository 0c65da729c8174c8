import { groupId, type GroupId, type ReplicaId } from '../base/brand.js';
import type { Clock } from '../base/clock.js';
import type { HealthReport } from '../engines/messages.js';

export const HEALTH_GROUP: GroupId = groupId('~health', 0);
/** The interval between the questions of a replica in trouble, and the age up to which a check of a keyspace is reused. */
export const REPORT_MS = 200;
/** How long a question is repeated after the last need for it, so that the peers also learn of a recovery. */
const ASKING_MS = 1500;
/** The age at which a report no longer counts. An idle replica ticks only once a second. */
const LAPSE_MS = 3000;

/** Tells which requests a replica could take, apart from the speed of its disk. */
export interface Service {
  isReady(): boolean;
  /** Whether all partitions of the keyspace are served. */
  serves(keyspace: string): boolean;
  isLeaving(): boolean;
}

export interface PeerHealthOptions {
  readonly self: ReplicaId;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** The connected members of the cluster that take reports. */
  peers(): readonly ReplicaId[];
  send(report: HealthReport): void;
}

export interface Received extends HealthReport {
  readonly atMs: number;
}

/**
 * Tells a replica in trouble whether its peers are better off, and tells the peers to avoid a slow disk. Only such a
 * replica asks, so a healthy cluster sends no report.
 */
export class PeerHealth {
  /** This replica's disk, as the fsync monitor judges it. */
  disk = { syncMs: 0, isSlow: false };
  /** Null until the replica has a router. */
  service: Service | null = null;
  readonly #options: PeerHealthOptions;
  readonly #reports = new Map<ReplicaId, Received>();
  readonly #answers = new Map<ReplicaId, Received>();
  /** The keyspaces that the questions name, each with the first and the last time of the need. */
  readonly #wanted = new Map<string, { readonly sinceMs: number; readonly lastMs: number }>();
  #checked = { atMs: -Infinity, served: new Map<string, boolean>() };
  #wantedMs = -Infinity;
  #sentMs = -Infinity;
  #sentAsSlow = false;
  #askedMs = -Infinity;

  constructor(options: PeerHealthOptions) {
    this.#options = options;
  }

  get #nowMs(): number {
    return this.#options.clock.monotonicMs();
  }

  /** The replicas whose disks are much slower than those of most others. */
  get slow(): readonly ReplicaId[] {
    const own = this.disk.isSlow ? [this.#options.self] : [];
    if (this.#reports.size === 0) return own;
    return [...own, ...[...this.#reports.values()].flatMap(({ from, isSlow }) => (isSlow ? from : []))];
  }

  /** The latest answer of each peer. */
  get answers(): readonly Received[] {
    return [...this.#answers.values()];
  }

  /** Whether this replica or a peer compares the disks, so that this replica's figure must be fresh. */
  isComparing(nowMs: number): boolean {
    return nowMs - Math.max(this.#askedMs, this.#wantedMs) < ASKING_MS;
  }

  /** Keeps asking the peers for a while. */
  ask(): void {
    this.#wantedMs = this.#nowMs;
  }

  /** Whether this replica serves all partitions of the keyspace. */
  serves(keyspace: string): boolean {
    const atMs = this.#nowMs;
    if (atMs - this.#checked.atMs >= REPORT_MS) this.#checked = { atMs, served: new Map() };
    const isServed = this.#checked.served.get(keyspace) ?? this.service?.serves(keyspace) === true;
    this.#checked.served.set(keyspace, isServed);
    return isServed;
  }

  /** Asks for the peers that stay, have no slow disk, and serve all partitions of the keyspace. Null while the first answers are due. */
  peersServing(keyspace: string): readonly ReplicaId[] | null {
    const nowMs = this.#nowMs;
    const before = this.#wanted.get(keyspace);
    const sinceMs = before?.sinceMs ?? nowMs;
    this.#wanted.set(keyspace, { sinceMs, lastMs: nowMs });
    if (before === undefined) this.#sentMs = -Infinity;
    const serving = this.answers.filter(({ isSlow, keyspaces }) => !isSlow && keyspaces.includes(keyspace));
    const isDue = serving.length === 0 && nowMs - sinceMs < 2 * REPORT_MS && this.#options.peers().length > 0;
    return isDue ? null : serving.map(({ from }) => from);
  }

  tick(nowMs: number): void {
    if (this.#reports.size > 0)
      for (const [peer, { atMs }] of this.#reports) if (nowMs - atMs >= LAPSE_MS) this.onPeerDown(peer);
    if (this.#wanted.size === 0 && nowMs - this.#wantedMs >= ASKING_MS) return;
    if (nowMs - this.#sentMs < REPORT_MS && this.disk.isSlow === this.#sentAsSlow) return;
    this.#sentMs = nowMs;
    this.#sentAsSlow = this.disk.isSlow;
    const question = { asks: true, isReady: false, keyspaces: [...this.#wanted.keys()] };
    for (const to of this.#options.peers()) this.#send(to, question);
    for (const [keyspace, { lastMs }] of this.#wanted) if (nowMs - lastMs >= ASKING_MS) this.#wanted.delete(keyspace);
  }

  onReport(report: HealthReport): void {
    const { asks, from, keyspaces, syncMs } = report;
    const received = { ...report, atMs: this.#nowMs };
    this.#reports.set(from, received);
    if (!asks) return void this.#answers.set(from, received);
    if (syncMs > this.disk.syncMs) this.#askedMs = received.atMs;
    const stays = this.service?.isLeaving() === false;
    this.#send(from, {
      asks: false,
      isReady: stays && report.isSlow && this.service?.isReady() === true,
      keyspaces: stays ? keyspaces.filter((keyspace) => this.serves(keyspace)) : [],
    });
  }

  onPeerDown(peer: ReplicaId): void {
    this.#reports.delete(peer);
    this.#answers.delete(peer);
  }

  #send(to: ReplicaId, fields: Pick<HealthReport, 'asks' | 'isReady' | 'keyspaces'>): void {
    this.#options.send({ type: 'healthReport', from: this.#options.self, to, ...this.disk, ...fields });
  }
}
