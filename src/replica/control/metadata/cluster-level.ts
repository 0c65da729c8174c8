/**
 * The feature level at which this replica writes (kv/feature-level.ts). Replicas exchange their current and their highest supported level in the
 * handshake. The level rises once every member of the cluster, voter or learner, is connected and supports the new one; leaders then raise their
 * groups to it. The condition covers the cluster and not only a group's members, so that partitions can move to any replica.
 *
 * A rise is recorded in the data directory before it is used, and is final: from then on older builds can neither open the directory nor connect,
 * and so never receive an entry or a snapshot that they cannot read.
 *
 * A new directory writes at LOWEST_LEVEL at once, but records and states no level until the first rise. So a recorded level
 * also shows that all members have been up, on which self-repair relies.
 */
import type { ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import type { Logger } from '../../../base/logger.js';
import { LOWEST_LEVEL } from '../../../kv/feature-level.js';
import { UnknownLevelError } from '../../../state-machine/supported-level.js';
import type { Storage } from '../../../storage/storage.js';
import type { LevelHandshake, Transport } from '../../../transport/transport.js';
import type { FeatureLevels } from '../../../wire/handshake.js';
import type { ClusterLevelView } from '../../router.js';

/** Refused peers that are remembered for `kvorum member add`. Their ids are not authenticated, hence the bound. */
const REFUSED_MAX = 16;
/** A refused peer that is still running dials again within this time (`refusedRetryMs` of the links). */
const REFUSED_MS = 60_000;
/** After a start, scripts wait this long at most for the level to rise: for the handshakes and an election. */
const SETTLE_MS = 5000;

export interface ClusterLevelOptions {
  readonly self: ReplicaId;
  /** The highest level of this build. */
  readonly supported: number;
  readonly storage: Pick<Storage, 'featureLevel' | 'folder' | 'recordFeatureLevel'>;
  readonly transport: Pick<Transport, 'isUp'>;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Voters and learners of the cluster. */
  members(): readonly ReplicaId[];
  /** This replica's role in the group that decides the membership. Null until it has caught up: `members` may be outdated. */
  readonly role: () => 'leader' | 'follower' | null;
  onRaised(): void;
}

export class ClusterLevel implements ClusterLevelView {
  readonly supported: number;
  current: number;
  settling: Promise<void> | null = null;
  #onSettled: () => void = () => undefined;
  readonly #settleByMs: number;
  readonly #options: ClusterLevelOptions;
  /** From the last accepted handshake of each peer. */
  readonly #peers = new Map<ReplicaId, FeatureLevels>();
  readonly #refused = new Map<string, { readonly text: string; readonly atMs: number }>();
  /** The highest level that a local group has applied. */
  #applied = 0;

  /** Throws data_dir_newer. */
  constructor(options: ClusterLevelOptions) {
    this.#options = options;
    this.supported = options.supported;
    this.current = Math.max(options.storage.featureLevel, LOWEST_LEVEL);
    if (this.current > this.supported)
      throw new UnknownLevelError(`The data directory of ${options.self}`, this.current, this.supported);
    this.#settleByMs = options.clock.monotonicMs() + SETTLE_MS;
    if (this.current < this.supported) this.settling = new Promise((resolve) => (this.#onSettled = resolve));
  }

  /** The levels that the handshake states and takes. */
  handshake(): LevelHandshake {
    const { storage } = this.#options;
    return {
      supported: this.supported,
      get current() {
        return storage.featureLevel;
      },
      conflictWith: (peer, theirs) => this.#conflictWith(peer, theirs),
      onAccepted: (peer, theirs) => this.#onAccepted(peer, theirs),
    };
  }

  /** True once all members have been up, as far as this replica knows. */
  get isRecorded(): boolean {
    return this.#options.storage.featureLevel > 0;
  }

  /** True once the highest level of this build is recorded. */
  get isFinal(): boolean {
    return this.#options.storage.featureLevel === this.supported;
  }

  /** Runs at every tick, also before the bootstrap. */
  tick(nowMs: number): void {
    if (nowMs >= this.#settleByMs) this.#settle();
  }

  #settle(): void {
    this.settling = null;
    this.#onSettled();
  }

  get highestKnown(): number {
    return Math.max(this.current, ...[...this.#peers.values()].map(({ current }) => current));
  }

  get waitsFor(): readonly ReplicaId[] {
    if (this.current === this.supported) return [];
    return this.#others.filter((id) => !this.#options.transport.isUp(id) || this.#supportedBy(id) < this.supported);
  }

  get #others(): readonly ReplicaId[] {
    return this.#options.members().filter((id) => id !== this.#options.self);
  }

  #supportedBy(peer: ReplicaId): number {
    return this.#peers.get(peer)?.supported ?? 0;
  }

  #conflictWith(peer: string, theirs: FeatureLevels): string | null {
    const { clock, self } = this.#options;
    const text = conflict(self, this, peer, theirs) ?? conflict(peer, theirs, self, this);
    this.#refused.delete(peer);
    if (text !== null) this.#refused.set(peer, { text, atMs: clock.monotonicMs() });
    for (const oldest of this.#refused.keys()) if (this.#refused.size > REFUSED_MAX) this.#refused.delete(oldest);
    return text;
  }

  refusalOf(peer: ReplicaId): string | null {
    const refused = this.#refused.get(peer);
    return refused !== undefined && this.#options.clock.monotonicMs() - refused.atMs < REFUSED_MS ? refused.text : null;
  }

  #onAccepted(peer: ReplicaId, theirs: FeatureLevels): void {
    this.#peers.set(peer, theirs);
    if (theirs.supported <= this.current) this.#settle();
  }

  /** A local group has applied an entry or a snapshot of this level, so another replica has seen that all members support it. */
  onApplied(level: number): void {
    this.#applied = Math.max(this.#applied, level);
  }

  /**
   * `first` have just taken part in the bootstrap, so one that has disconnected since does not block. Empty for a replica that joins. Throws
   * storage_failed.
   */
  onBootstrapped(first: readonly ReplicaId[]): void {
    if (first.length > 0) this.#raise(this.#supportedByAll(first.filter((id) => id !== this.#options.self)));
  }

  /** The members have admitted this directory in place of a lost one, so all of them have been up. Throws storage_failed. */
  onAdmitted(): void {
    this.#raise(LOWEST_LEVEL);
  }

  /** Raises the level if that is possible now. Throws storage_failed. */
  check(): void {
    const reported = this.#others.map((id) => this.#peers.get(id)?.current ?? 0);
    this.#raise(Math.max(this.#applied, ...reported, this.#agreedNow()));
  }

  #agreedNow(): number {
    const { role, storage, transport } = this.#options;
    const others = this.#others;
    // A connected peer that is not a member may be about to become one.
    const connected = [...this.#peers.keys()].filter((id) => transport.isUp(id));
    // Replicas without storage have no bootstrap, and one that is down has no data that an older build would have to open.
    const skipsDisconnected = storage.folder === null && role() === 'leader';
    const isKnown = others.length === 0 || (role() !== null && others.every((id) => connected.includes(id)));
    return isKnown || skipsDisconnected ? this.#supportedByAll(connected) : 0;
  }

  #supportedByAll(peers: readonly ReplicaId[]): number {
    return Math.min(this.supported, ...peers.map((id) => this.#supportedBy(id)));
  }

  #raise(reached: number): void {
    const { logger, storage } = this.#options;
    if (reached <= storage.featureLevel) return;
    // A peer of the previous release may state a lower level until it has learned this one.
    const level = Math.max(reached, LOWEST_LEVEL);
    logger.info('feature_level_raised', { from: storage.featureLevel, to: level });
    storage.recordFeatureLevel(level);
    this.current = level;
    this.#settle();
    this.#options.onRaised();
  }
}

function conflict(
  newer: string,
  { current }: FeatureLevels,
  older: string,
  { supported }: FeatureLevels,
): string | null {
  if (current <= supported) return null;
  return (
    `replica ${newer} is at feature level ${current}, and the Kvorum version of replica ${older} supports levels up to ${supported}: ` +
    `start ${older} with the version that ${newer} runs`
  );
}
