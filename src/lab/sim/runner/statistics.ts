import type { ClientStats } from '../clients/client.js';
import { createArchiveStatistics, type ArchiveStatistics } from '../clients/archive/statistics.js';
import { createRevertStatistics, type RevertStatistics } from '../clients/revert/statistics.js';
import { createMixedStatistics, type MixedStatistics } from '../clients/mixed/statistics.js';
import type { PlannedOrder } from '../plan/nemesis/stage.js';
import { createClientStats } from '../clients/workload.js';

/** Counters of one or more runs. They show that a run without violations exercised the system. */
export interface Statistics {
  runs: number;
  events: number;
  virtualMs: number;
  clients: ClientStats;
  /** The number of leaders elected. */
  elections: number;
  /** The number of elections that a different replica won. */
  leaderChanges: number;
  messages: number;
  checkpoints: number;
  snapshotsInstalled: number;
  membershipChanges: number;
  /** The number of keyspace splits, each of which doubles the partitions. */
  splits: number;
  /** The number of replicas that began with the previous release. */
  upgrades: number;
  transfers: number;
  crashes: number;
  powerLosses: number;
  pauses: number;
  cuts: number;
  /** The number of replicas that stopped themselves after a disk failure. */
  selfStops: number;
  refusedStarts: number;
  damagedDisks: number;
  /** Dropped fsyncs; power losses that exposed one (`lyingDisks`); and those that recovery detected (`liesNoticed`). */
  lostSyncs: number;
  lyingDisks: number;
  liesNoticed: number;
  /** The number of keys whose history exceeded the checker's budget. */
  undecidedKeys: number;
  readonly leaderless: LeaderlessStatistics;
  readonly semisync: SemisyncStatistics;
  readonly mixed: MixedStatistics;
  readonly archive: ArchiveStatistics;
  readonly revert: RevertStatistics;
  readonly repair: RepairStatistics;
  readonly members: MemberStatistics;
  readonly calm: CalmStatistics;
  /** The number of runs that ended inconclusively, on a fault outside the fault model. */
  excused: number;
  /** Runs with fewer than POOR_RUN_OPERATIONS acknowledged operations. */
  poorRuns: number;
}

export interface CalmStatistics {
  /** The completed operations. */
  readonly operations: Record<PlannedOrder['operation'], number>;
  /** The operations that began while another was running. */
  overlaps: number;
  /** The lasting faults that all clients have got around. */
  lastingFaults: number;
  reconnections: number;
  /** The messages that subscribers heard. */
  messages: number;
  /** The requests that took over a second. */
  pauses: number;
}

/** The completed membership changes of mixed worlds. */
export interface MemberStatistics {
  added: number;
  removed: number;
  replaced: number;
  withdrawn: number;
  /** The changes that ended before the faults did. */
  endedInFaults: number;
  /** The removed or replaced replicas whose hosts were lost. */
  deadRemoved: number;
  /** The replicas that left without a handover. */
  givenUp: number;
}

export interface RepairStatistics {
  wipes: number;
  /** The number of old data directories that came back. */
  returns: number;
  damagedFiles: number;
  /** The number of new incarnations that the cluster admitted. */
  replacements: number;
  groupsSetAside: number;
  /** The number of times that two of three disks were wiped at once. */
  outages: number;
  /** The number of runs in which every copy of a group was damaged. */
  beyondRepair: number;
  /** The number of starts without a disk that has the only copy of a partition. */
  unmounts: number;
  /** The number of runs whose cluster was built by membership changes. */
  grown: number;
}

export interface LeaderlessStatistics {
  gossipRounds: number;
  batchesSent: number;
  duplicates: number;
  /** The number of batches that arrived before their predecessors. */
  gaps: number;
  overflows: number;
  /** The number of batches and counters rejected as invalid. */
  rejected: number;
  fullSyncs: number;
  /** New writer ids of replicas whose disks were rolled back. */
  renewals: number;
  /** The number of values overwritten by a concurrent write. */
  conflicts: number;
  /** The number of requests that waited for their session's dependencies, and of those that timed out. */
  waits: number;
  waitsTimedOut: number;
  readRepairs: number;
  tombstonesCollected: number;
  wipes: number;
  rollbacks: number;
  /** The number of batches lost with the only disks that held them. */
  lostBatches: number;
  /** The number of state hashes compared with another of the same version vector. */
  rootsCompared: number;
  /** The number of session requests refused with 503 or 410. */
  refusals: number;
  /** The total gossip intervals from the end of writes until convergence, over all runs. */
  convergedRounds: number;
  /** Bytes of batches sent after faults ended (`healedBytes`), and bytes that members lacked then (`missingBytes`). */
  healedBytes: number;
  missingBytes: number;
  /** The number of keys compared with the specification of merging, and of those that had several types. */
  mergedKeys: number;
  typeConflicts: number;
}

export interface SemisyncStatistics {
  quorumChanges: number;
  quorumRefusals: number;
  /** The number of promotions by an operator. `forced` counts those with too few promises. */
  promotions: number;
  promotionsRefused: number;
  forced: number;
  /** The number of epochs begun. */
  epochs: number;
  /** Entries that leaders have committed. */
  commits: number;
  /** The number of runs in which acknowledged writes may have been lost. */
  lossyRuns: number;
  /** The number of acknowledged entries lost to forced promotions or damaged disks. */
  lost: number;
  /** The number of entries reported as discarded. `left` counts those that had been durable. */
  discarded: number;
  left: number;
  /** The number of times that a member began to replace its whole log. */
  rebuilds: number;
  reads: number;
  boundedReads: number;
  /** The number of `not_enough_replicas` errors. The next three fields count other error codes. */
  notEnough: number;
  tooStale: number;
  unconfirmed: number;
  historiesLost: number;
  /** The number of state digests compared within a history. */
  digests: number;
}

/** A run with fewer acknowledged operations counts as poor, because it can hardly find a bug. */
export const POOR_RUN_OPERATIONS = 10;

export function createStatistics(): Statistics {
  return {
    runs: 0,
    events: 0,
    virtualMs: 0,
    clients: createClientStats(),
    elections: 0,
    leaderChanges: 0,
    messages: 0,
    checkpoints: 0,
    snapshotsInstalled: 0,
    membershipChanges: 0,
    splits: 0,
    upgrades: 0,
    transfers: 0,
    crashes: 0,
    powerLosses: 0,
    pauses: 0,
    cuts: 0,
    selfStops: 0,
    refusedStarts: 0,
    damagedDisks: 0,
    lostSyncs: 0,
    lyingDisks: 0,
    liesNoticed: 0,
    undecidedKeys: 0,
    leaderless: createLeaderlessStatistics(),
    semisync: {
      quorumChanges: 0,
      quorumRefusals: 0,
      promotions: 0,
      promotionsRefused: 0,
      forced: 0,
      epochs: 0,
      commits: 0,
      lossyRuns: 0,
      lost: 0,
      discarded: 0,
      left: 0,
      rebuilds: 0,
      reads: 0,
      boundedReads: 0,
      notEnough: 0,
      tooStale: 0,
      unconfirmed: 0,
      historiesLost: 0,
      digests: 0,
    },
    mixed: createMixedStatistics(),
    archive: createArchiveStatistics(),
    revert: createRevertStatistics(),
    repair: {
      wipes: 0,
      returns: 0,
      damagedFiles: 0,
      replacements: 0,
      groupsSetAside: 0,
      outages: 0,
      beyondRepair: 0,
      unmounts: 0,
      grown: 0,
    },
    members: { added: 0, removed: 0, replaced: 0, withdrawn: 0, endedInFaults: 0, deadRemoved: 0, givenUp: 0 },
    calm: createCalmStatistics(),
    excused: 0,
    poorRuns: 0,
  };
}

function createCalmStatistics(): CalmStatistics {
  const operations = { restart: 0, readdress: 0, add: 0, remove: 0, replace: 0, split: 0, move: 0, transfer: 0 };
  return { operations, overlaps: 0, lastingFaults: 0, reconnections: 0, messages: 0, pauses: 0 };
}

function createLeaderlessStatistics(): Statistics['leaderless'] {
  return {
    gossipRounds: 0,
    batchesSent: 0,
    duplicates: 0,
    gaps: 0,
    overflows: 0,
    rejected: 0,
    fullSyncs: 0,
    renewals: 0,
    conflicts: 0,
    waits: 0,
    waitsTimedOut: 0,
    readRepairs: 0,
    tombstonesCollected: 0,
    wipes: 0,
    rollbacks: 0,
    lostBatches: 0,
    rootsCompared: 0,
    refusals: 0,
    convergedRounds: 0,
    healedBytes: 0,
    missingBytes: 0,
    mergedKeys: 0,
    typeConflicts: 0,
  };
}

/** The number of operations with a definite result, including reads. */
export function acknowledged({ clients }: Statistics): number {
  return clients.ok + clients.mismatch;
}

export function addStatistics(into: Statistics, from: Statistics): void {
  addNumbers(into as unknown as Record<string, unknown>, from as unknown as Record<string, unknown>);
}

function addNumbers(into: Record<string, unknown>, from: Readonly<Record<string, unknown>>): void {
  for (const [name, value] of Object.entries(from)) {
    if (typeof value === 'number') into[name] = Number(into[name]) + value;
    else addNumbers(into[name] as Record<string, unknown>, value as Record<string, unknown>);
  }
}
