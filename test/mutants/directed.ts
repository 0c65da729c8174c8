import { FAULT_CLASSES } from '../../src/lab/sim/plan/faults.js';
import { HEALED_CLIENT_LINKS, HEALED_DISK, HEALED_LINKS } from '../../src/lab/sim/plan/healed.js';
import { PLAN_VERSION, type ClientPlan, type Plan, type Scalar } from '../../src/lab/sim/plan/plan.js';

/** A nemesis by name, with its options. */
export type Action = string | readonly [nemesis: string, options: Readonly<Record<string, Scalar>>];

export interface Setting extends Partial<Omit<Plan, 'knobs' | 'clients'>> {
  readonly knobs?: Partial<Plan['knobs']>;
  /** The behaviour of every client. */
  readonly client?: Partial<ClientPlan>;
  readonly clients?: number;
  /** The time from each action to the next, or to the end of the faults. */
  readonly everyMs?: number;
}

/** Builds a small, calm world of three Raft replicas in which only `actions` happen, one after the other. */
export function directed(actions: readonly Action[], setting: Setting = {}): Plan {
  const { client, clients = 2, everyMs = 1000, knobs, ...rest } = setting;
  return {
    version: PLAN_VERSION,
    seed: 1,
    engine: 'raft',
    replicas: 3,
    expected: 8,
    faults: FAULT_CLASSES.filter((each) => each !== 'clock' && each !== 'force'),
    knobs: {
      tickMs: 10,
      heartbeatMs: 20,
      electionTimeoutMs: [100, 200],
      diskStallMs: 1000,
      requestTimeoutMs: 1000,
      leaseReads: true,
      segmentBytes: 65_536,
      checkpointBytes: 1_048_576,
      retainBytes: 0,
      engineLimits: {},
      ...knobs,
    },
    network: HEALED_LINKS,
    disk: HEALED_DISK,
    clientLinks: HEALED_CLIENT_LINKS,
    clients: Array.from({ length: clients }, (_, at) => ({
      id: `c${at}`,
      seed: at,
      operations: 1000,
      keys: 1,
      mix: { put: 1, get: 2, append: 1, cas: 0, delete: 0, increment: 0 },
      reads: { linearizable: 1, lease: 1, stale: 0 },
      session: true,
      retry: 0.7,
      hedge: 0,
      thinkMeanMs: 40,
      timeoutMs: 400,
      loyalty: 0.5,
      paddingBytes: 0,
      ...client,
    })),
    nemeses: actions.map((action, at) => {
      const [nemesis, options] = typeof action === 'string' ? [action, {}] : action;
      return { atMs: 100 + at * everyMs, nemesis, seed: at, options };
    }),
    settled: true,
    safetyMs: 100 + actions.length * everyMs,
    livenessMs: 20_000,
    healAll: true,
    ...rest,
  };
}

/** A small cluster that repairs itself, in which only `actions` happen. */
export function repairing(actions: readonly Action[], { knobs, ...setting }: Setting = {}): Plan {
  const placed = { regions: 1, partitions: 1, perRegion: false };
  return directed(actions, { expected: 0, placed, knobs: { repairs: true, leaseReads: false, ...knobs }, ...setting });
}

/** A small cluster that repairs itself, whose replicas follow each other to new addresses. */
export function readdressing(actions: readonly Action[]): Plan {
  return repairing(actions, { knobs: { exchangesAddresses: true }, clients: 1, livenessMs: 5000 });
}

/** A small cluster that repairs itself, whose only clients are two busy leaderboards. */
export function leaderboards(actions: readonly Action[], setting: Setting = {}): Plan {
  const clients = [1, 2].map((seed) => ({ kind: 'leaderboard' as const, seed, fromMs: 0, thinkMeanMs: 40 }));
  const mixed = { isCreated: false, partitions: 1, clocksAheadMs: [0, 0, 0], clients };
  const knobs = { repairs: true, leaseReads: false };
  return directed(actions, { everyMs: 400, ...setting, expected: 0, clients: 0, knobs, mixed });
}

/** A small cluster without a read cache that repairs itself, whose only clients edit large strings. */
export function largeStrings(actions: readonly Action[], setting: Setting = {}): Plan {
  const clients = [1, 2].map((at) => ({
    kind: 'large-string' as const,
    seed: 2 * (setting.seed ?? 1) + at,
    fromMs: 0,
    thinkMeanMs: 60,
  }));
  const mixed = { isCreated: false, partitions: 1, clocksAheadMs: [0, 0, 0], clients };
  const knobs = { repairs: true, leaseReads: false, cacheBytes: 0 };
  return directed(actions, { everyMs: 400, ...setting, expected: 0, clients: 0, knobs, mixed });
}

/** A small cluster that repairs itself, whose only client fills a cache. The client's seed draws a volatile policy. */
export function caching(actions: readonly Action[], setting: Setting = {}): Plan {
  const clients = [{ kind: 'cache' as const, seed: 1, fromMs: 0, thinkMeanMs: 40 }];
  const mixed = { isCreated: false, partitions: 1, clocksAheadMs: [0, 0, 0], clients };
  const knobs = { repairs: true, leaseReads: false };
  return directed(actions, { everyMs: 1000, ...setting, expected: 0, clients: 0, knobs, mixed });
}

/** A small cluster without faults, whose only client flushes a keyspace with partitions. Few of its flushes are in a transaction or script. */
export const FLUSHING: Plan = directed([], {
  expected: 0,
  clients: 0,
  safetyMs: 6000,
  knobs: { leaseReads: false },
  mixed: {
    isCreated: false,
    partitions: 1,
    clocksAheadMs: [0, 0, 0],
    clients: [{ kind: 'flush', seed: 1, fromMs: 0, thinkMeanMs: 10 }],
  },
});

/** A small cluster that repairs itself, whose only clients import a stream and move keys between databases. */
export function importing(actions: readonly Action[], setting: Setting = {}): Plan {
  const clients = (['import', 'databases'] as const).map((kind) => ({
    kind,
    seed: setting.seed ?? 1,
    fromMs: 0,
    thinkMeanMs: 60,
  }));
  const mixed = { isCreated: false, partitions: 1, clocksAheadMs: [0, 0, 0], clients };
  const knobs = { repairs: true, leaseReads: false };
  return directed(actions, { everyMs: 1000, ...setting, expected: 0, clients: 0, knobs, mixed });
}

/** A small cluster that repairs itself, whose only clients cache their reads. `copies` places the keyspace. */
export function tracking(actions: readonly Action[], setting: Setting = {}, copies?: number): Plan {
  const seeds = [1, 2, 3, 4, 5].map((at) => 10 * (setting.seed ?? 1) + at);
  const clients = seeds.map((seed) => ({ kind: 'tracking' as const, seed, fromMs: 0, thinkMeanMs: 150 }));
  const mixed = { isCreated: false, partitions: 1, clocksAheadMs: [], clients, ...(copies && { copies }) };
  const timing = { tickMs: 25, heartbeatMs: 50, electionTimeoutMs: [200, 400] as const };
  const knobs = { ...timing, repairs: true, leaseReads: false };
  return directed(actions, { ...setting, expected: 0, clients: 0, knobs, mixed });
}

/** A small cluster with distant replicas, whose only clients stream commands without a pause. `copies` places the keyspace. */
export function streaming(actions: readonly Action[], setting: Setting = {}, copies: number | null = 2): Plan {
  const seeds = [1, 2, 3, 4].map((at) => 10 * (setting.seed ?? 1) + at);
  const clients = seeds.map((seed) => ({ kind: 'stream' as const, seed, fromMs: 0, thinkMeanMs: 5 }));
  const mixed = { isCreated: false, partitions: 2, clocksAheadMs: [0, 0, 0], clients, ...(copies && { copies }) };
  const network = { ...HEALED_LINKS, delayMinMs: 4, delayMeanMs: 3 };
  const knobs = { requestTimeoutMs: 5000, leaseReads: false };
  return directed(actions, { everyMs: 700, network, knobs, ...setting, expected: 0, clients: 0, mixed });
}

/** Moves the partitions away from a replica, which then takes partitions again. */
export const MOVE: Action = ['drain', { target: 'any', backMs: 600 }];
/** Damages the copy of a running replica, which repairs it without a restart. */
export const DAMAGE: Action = [
  'damage',
  { target: 'follower', file: 'table', how: 'scatter', restartAfterMs: 600_000, isOfSystem: false },
];
export const TRANSFER: Action = ['transfer', { to: 'follower' }];

/** A partition with one copy. */
export const SINGLE: Setting = { placed: { regions: 1, partitions: 1, copies: 1, perRegion: false }, livenessMs: 5000 };

/** A partition with two copies. */
export const PAIR: Setting = { placed: { regions: 1, partitions: 1, copies: 2, perRegion: false }, livenessMs: 5000 };

/** Two copies, of which the leader's is damaged while it has entries that the follower lacks. */
export const DAMAGED_PAIR: Plan = repairing(
  [
    ['isolate', { target: 'leader', direction: 'both', durationMs: 300, silent: true }],
    ['damage', { target: 'leader', file: 'manifest', how: 'flip', restartAfterMs: 0, isOfSystem: false }],
  ],
  { ...PAIR, everyMs: 20, safetyMs: 1000, clients: 6, client: { thinkMeanMs: 5, operations: 100 } },
);

export function repeated(times: number, action: Action): Action[] {
  return Array.from({ length: times }, () => action);
}

/** Impatient clients that rarely write, so that some stay with a deposed leader while others find the new one. */
export const READERS: Setting = {
  clients: 6,
  client: { mix: { put: 1, get: 8, append: 0, cas: 0, delete: 0, increment: 0 }, thinkMeanMs: 30, timeoutMs: 30 },
};

/** Slow fsyncs, which keep entries uncommitted for long. */
export const SLOW_DISKS: Setting = { disk: { syncMeanMs: 20, slowTail: 0 } };

/** A last-writer-wins group whose clients use the level `one`. */
export const LEADERLESS: Setting = {
  engine: 'lww',
  expected: 0,
  leaderless: { conflicts: 'lww', gossipMs: 50, sessionWaitMs: 200, limits: {} },
  client: {
    mix: { put: 1, get: 1, append: 0, cas: 0, delete: 0, increment: 0 },
    session: false,
    leaderless: { reads: { one: 1, quorum: 0, all: 0 }, writes: { one: 1, quorum: 0, all: 0 }, expiry: 0, blind: 0 },
  },
};

/** Busy clients read at a quorum what they write at the level `one`, while slow fsyncs keep it from the other disks. */
export const QUORUM_READERS: Setting = {
  ...LEADERLESS,
  ...SLOW_DISKS,
  clients: 4,
  client: {
    ...LEADERLESS.client,
    thinkMeanMs: 10,
    leaderless: { reads: { one: 0, quorum: 1, all: 0 }, writes: { one: 1, quorum: 0, all: 0 }, expiry: 0, blind: 0 },
  },
};

/** Clients that run transactions and scripts on shared keys, and watch them. */
export const TRANSACTIONS: Setting = {
  clients: 0,
  transacting: { clients: 4, rounds: 100, tags: 1, keys: 2, watchers: 4, seed: 1 },
};

/** The setting of a semisync group whose clients use one read level. */
export function semisyncReading(level: 'strong' | 'bounded'): Setting {
  const reads = { leader: 0, strong: 0, follower: 0, bounded: 0, [level]: 1 };
  return {
    engine: 'semisync',
    expected: 0,
    semisync: { writeQuorum: 1, promotion: 'auto', allowAsync: false, maxLagMs: 1000, sessionWaitMs: 200 },
    ...READERS,
    client: { ...READERS.client, semisync: { reads, boundMs: 40, tokens: false } },
  };
}

/** A small cluster with two sessions, in which all `actions` begin at once. `copies` places the keyspace. */
export function changing(actions: readonly Action[], setting: Setting = {}, copies?: number): Plan {
  const clients = [1, 2].map((seed) => ({ kind: 'session' as const, seed, fromMs: 0, thinkMeanMs: 60 }));
  const mixed = { isCreated: false, partitions: 1, clocksAheadMs: [], clients, ...(copies && { copies }) };
  const knobs = {
    tickMs: 25,
    heartbeatMs: 50,
    electionTimeoutMs: [200, 400] as const,
    exchangesAddresses: true,
    ...setting.knobs,
  };
  const times = { everyMs: 0, safetyMs: 1500, livenessMs: 8000 };
  return directed(actions, { ...times, ...setting, knobs, expected: 0, clients: 0, mixed });
}

const ORDER = { isDetached: false, withdrawsAfter: 0 };

export function replacement(options: Readonly<Record<string, Scalar>> = {}): Action {
  return ['replace-member', { ...ORDER, startMs: 0, target: 'leader', isDead: false, ...options }];
}

/** A replica is cut off when its removal is recorded, and goes on acknowledging writes at level `one`. */
export const CUT_OFF_LEAVER: Plan = changing(
  [
    ['isolate-in-change', { steps: 1, target: 'subject', direction: 'both', durationMs: 4000, silent: false }],
    ['remove-member', { ...ORDER, target: 'any', isDead: false }],
  ],
  { ...LEADERLESS, replicas: 4, safetyMs: 2500 },
);

/** A joining replica gets the system group's log one entry at a time. */
export const LATE_JOINER: Plan = changing([['add-member', { ...ORDER, isDetached: true, startMs: 100 }]], {
  ...LEADERLESS,
  safetyMs: 500,
  knobs: { engineLimits: { appendEntries: 1, inflightMessages: 1 } },
});

/** A small archived cluster, in which an operator undoes and rewinds beside `actions`. */
export function reverting(actions: readonly Action[], setting: Setting = {}): Plan {
  const archive = { seed: 2, archivers: 1, keepMs: 600_000, reverts: true };
  const mixed = { isCreated: false, partitions: 1, clocksAheadMs: [], clients: [], archive };
  return directed(actions, { expected: 0, clients: 0, mixed, ...setting });
}
