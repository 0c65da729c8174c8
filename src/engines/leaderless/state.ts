import { assert } from '../../base/assert.js';
import type { OriginId, ReplicaId } from '../../base/brand.js';
import { LamportClock } from './clock.js';
import type {
  ReplicationWaitOutcome,
  LeaderlessCounters,
  LeaderlessEvent,
  LeaderlessOptions,
  Requirement,
  WriteOutcome,
} from './events.js';
import type { LeaderlessMessage } from './messages.js';
import { OriginBuffer } from './origin-buffer.js';
import { OriginLog } from './origin-log.js';
import type { Peer } from './peer.js';
import { Persistence } from './persistence.js';
import type { DeliveryPolicy } from './policy.js';
import type { Dot, OriginBatch, Vector } from './types.js';
import type { MutableVector } from './vector.js';

/** The local state of one origin: its log, reorder buffer and watermarks. */
export interface TrackedOrigin {
  readonly origin: OriginId;
  readonly log: OriginLog;
  readonly buffer: OriginBuffer;
  /** The salvaged batches by position; null if there are none. Peers may lack them. */
  salvaged: Map<number, OriginBatch> | null;
  /** The local stability matrix entry: all of the origin's writes up to this counter are durable here (rule G6). */
  watermark: number;
  /** The oldest and the newest announced watermark that the local log has not reached yet. */
  pendingWatermarks: { readonly seq: number; readonly counter: number }[];
  /** Tick before which a refused batch of this origin is not pulled again. */
  refusedUntilTick: number;
  /** The last batch that was refused for lying below the collection point; 0 if none. */
  lateSeq: number;
  /** The dependency that the origin's next batch waits for, or null. */
  waitsFor: Dot | null;
  /** Tick since which a peer is known to have more batches of this origin; null if none has. */
  lacksSinceTick: number | null;
  /** True if the origin's last new batch came from another region, which makes this member its relay. */
  fromRemoteRegion: boolean;
  /** True while the origin's next batch waits for the driver (`admits`). */
  isDeferred: boolean;
}

export type WriteEvent = Extract<LeaderlessEvent, { readonly type: 'write' }>;

export interface ReplicationWait {
  readonly id: number;
  readonly dots: readonly Dot[];
  readonly need: Requirement;
  /** Number of the last digest sent before the request; only answers to later digests postdate it. */
  readonly sinceRound: number;
}

export interface Outbox {
  messages: LeaderlessMessage[];
  deliver: OriginBatch[];
  written: WriteOutcome[];
  waitOutcomes: ReplicationWaitOutcome[];
  mismatch: ReplicaId | null;
  changed: boolean;
}

/** Whether this replica may write yet; see start.ts. */
export type Start =
  /** Waiting for peers' digests (rules G1, G6). A `fresh` origin has never written, and waits without time limit. */
  { readonly phase: 'waiting'; readonly fresh: boolean } | { readonly phase: 'done' };

export type Mutable<T> = { -readonly [K in keyof T]: T[K] };

/** The complete state of one leaderless member. Only the functions of this directory modify it. */
export interface LeaderlessState {
  readonly options: LeaderlessOptions;
  readonly policy: DeliveryPolicy;
  readonly self: ReplicaId;
  origin: OriginId;
  members: readonly ReplicaId[];
  membersHash: number;
  readonly peers: Map<ReplicaId, Peer>;
  /** All known origins in order of discovery, which is also their order in messages. */
  readonly origins: Map<OriginId, TrackedOrigin>;
  /** The version vector: the durable position of each origin. */
  readonly vector: MutableVector;
  readonly clock: LamportClock;
  readonly persistence: Persistence;
  readonly counters: Mutable<LeaderlessCounters>;

  tick: number;
  /** True from the tick that found nothing left to do until the next other event (quiescence.ts). */
  quiescent: boolean;
  /** True after an event or a gossip round; ticks alone bring a member no closer to quiescence. */
  quiescenceDirty: boolean;
  nextRoundTick: number;
  /** Peers to visit in the coming gossip rounds, taken from the end. */
  gossipOrder: ReplicaId[];
  round: number;
  /** The random initial value of `round`. Answers to numbers up to it belong to a previous run. */
  readonly roundsFrom: number;
  start: Start;
  /** True once every member has reported its position in the local origin during this run (start.ts). */
  ownOriginConfirmed: boolean;
  /** The maximum of the peers' first digests; the member is `behind` until its vector covers it. */
  readonly catchUpTarget: MutableVector;
  readonly parked: { readonly event: WriteEvent; readonly tick: number }[];
  parkedBytes: number;
  /** The dependencies that local batches have already stated in this run. */
  stated: MutableVector;
  /** The last watermark announced: all later local batches must have higher counters. */
  announced: number;

  readonly waits: Map<number, ReplicationWait>;
  waitsDirty: boolean;
  pullsDirty: boolean;
  stabilityDirty: boolean;
  /** Origins whose next batch waits for a dependency, by the origin of that dependency. */
  readonly waiters: Map<OriginId, Set<TrackedOrigin>>;

  stable: number;
  /** Covers every write up to `stable`. A member that has it has missed no collected tombstone. */
  stableVector: Vector;
  collectedTo: number;
  /** Counter of the last `collect` effect, up to which the driver collects tombstones. */
  collecting: number;
  collectUnderway: boolean;
  readonly retired: Set<OriginId>;

  renewing: { readonly reason: string; readonly above: readonly OriginId[]; requested: boolean } | null;
  /** The full sync in progress, or null. `received` is its vector once all chunks have arrived. */
  sync: {
    readonly from: ReplicaId;
    readonly whole: boolean;
    requested: boolean;
    received: Vector | null;
    isInstalling: boolean;
  } | null;
  /** Tick of the last failed full sync, from which each peer's backoff runs; null for no backoff. */
  syncFailedTick: number | null;
  /** True if the next full sync must fetch the whole state (see `fullSync` in events.ts). */
  syncWhole: boolean;
  /** Signature of the last status reported in `changed`; every tick marks it for rechecking. */
  lastSignature: string;
  signatureStale: boolean;
  outbox: Outbox;
}

export function emptyOutbox(): Outbox {
  return { messages: [], deliver: [], written: [], waitOutcomes: [], mismatch: null, changed: false };
}

export function noCounters(): Mutable<LeaderlessCounters> {
  return {
    rounds: 0,
    deltasSent: 0,
    batchesSent: 0,
    bytesSent: 0,
    duplicates: 0,
    gaps: 0,
    overflows: 0,
    rejectedCounters: 0,
    rejectedBatches: 0,
    fullSyncsStarted: 0,
    fullSyncsDone: 0,
    renewals: 0,
    mismatches: 0,
  };
}

/** Creates an empty member state, which recovery.ts then fills. */
export function createState(options: LeaderlessOptions, policy: DeliveryPolicy): LeaderlessState {
  const { recovered } = options;
  assert(options.engine === policy.engine, 'an engine is made with its own policy');
  const roundsFrom = options.prng.uint32() + 1;
  assert(
    options.gossipTicks >= 1 && options.startGraceTicks >= 0 && options.tickMs > 0,
    'the gossip, grace and tick intervals are valid',
  );
  return {
    options,
    policy,
    self: options.self,
    origin: options.origin,
    members: [],
    membersHash: 0,
    peers: new Map(),
    origins: new Map(),
    vector: new Map(),
    clock: new LamportClock(Math.max(recovered.counter, recovered.collectedTo), options.limits, options.tickMs),
    persistence: new Persistence(),
    counters: noCounters(),
    tick: 0,
    quiescent: false,
    quiescenceDirty: true,
    nextRoundTick: 0,
    gossipOrder: [],
    round: roundsFrom,
    roundsFrom,
    start: { phase: 'waiting', fresh: options.fresh },
    ownOriginConfirmed: false,
    catchUpTarget: new Map(),
    parked: [],
    parkedBytes: 0,
    stated: new Map(),
    announced: 0,
    waits: new Map(),
    waitsDirty: false,
    pullsDirty: false,
    stabilityDirty: true,
    waiters: new Map(),
    stable: recovered.collectedTo,
    stableVector: new Map(recovered.applied),
    collectedTo: recovered.collectedTo,
    collecting: recovered.collectedTo,
    collectUnderway: false,
    retired: new Set(recovered.retired),
    renewing: null,
    sync: null,
    syncFailedTick: null,
    syncWhole: false,
    lastSignature: '',
    signatureStale: true,
    outbox: emptyOutbox(),
  };
}

/** Returns the state of `origin`, creating it if it is new; null if the limit on origins is reached. */
export function trackOrigin(state: LeaderlessState, origin: OriginId): TrackedOrigin | null {
  const known = state.origins.get(origin);
  if (known !== undefined) return known;
  if (state.origins.size >= state.options.limits.origins) return null;
  return addOrigin(state, new OriginLog(origin, 0, 0));
}

export function addOrigin(state: LeaderlessState, log: OriginLog): TrackedOrigin {
  const { bufferedBatches, bufferedBytes } = state.options.limits;
  const here: TrackedOrigin = {
    origin: log.origin,
    log,
    buffer: new OriginBuffer(log.accepted, bufferedBatches, bufferedBytes),
    salvaged: null,
    watermark: 0,
    pendingWatermarks: [],
    refusedUntilTick: 0,
    lateSeq: 0,
    waitsFor: null,
    lacksSinceTick: null,
    fromRemoteRegion: false,
    isDeferred: false,
  };
  state.origins.set(log.origin, here);
  if (log.durable > 0) state.vector.set(log.origin, log.durable);
  return here;
}

export function acceptedOf(state: LeaderlessState, origin: OriginId): number {
  return state.origins.get(origin)?.log.accepted ?? 0;
}

export function isSyncing(state: LeaderlessState): boolean {
  return state.sync !== null || state.start.phase === 'waiting';
}
