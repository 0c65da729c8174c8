import type { CompressionStats } from '../../../kv/compressed-batch.js';
import type { CheckpointStats } from './checkpointer.js';

/** The counters of one member. src/observe reads them at each scrape, so counting costs only an addition. */
export interface MemberStats extends CheckpointStats, CompressionStats {
  proposalsCommitted: number;
  proposalsRefused: number;
  proposalsUnknown: number;
  entriesApplied: number;
  commandsApplied: number;
  readsServed: number;
  readRounds: number;
  readsRefused: number;
  leaderChanges: number;
  elections: number;
  membershipChangesDone: number;
  membershipChangesRefused: number;
  membershipChangesUnknown: number;
  snapshotsSent: number;
  snapshotsReceived: number;
  snapshotsFailed: number;
  /** The bytes of all snapshot chunks received. */
  transferBytesReceived: number;
  /** The comparisons in which the copies differed without a majority. */
  integrityMismatches: number;
}

export function createMemberStats(): MemberStats {
  return {
    proposalsCommitted: 0,
    proposalsRefused: 0,
    proposalsUnknown: 0,
    entriesApplied: 0,
    commandsApplied: 0,
    readsServed: 0,
    readRounds: 0,
    readsRefused: 0,
    leaderChanges: 0,
    elections: 0,
    membershipChangesDone: 0,
    membershipChangesRefused: 0,
    membershipChangesUnknown: 0,
    checkpoints: 0,
    checkpointMs: 0,
    checkpointsFailed: 0,
    writeStalls: 0,
    snapshotsSent: 0,
    snapshotsReceived: 0,
    snapshotsFailed: 0,
    transferBytesReceived: 0,
    integrityMismatches: 0,
    compressedFrom: 0,
    compressedTo: 0,
  };
}

export interface ReplicaStats {
  turns: number;
  logAppends: number;
  messagesSent: number;
  messagesDropped: number;
  messagesReceived: number;
  /** Received messages that were dropped because they belong to another engine than their group's. */
  messagesForeign: number;
}

export function createReplicaStats(): ReplicaStats {
  return {
    turns: 0,
    logAppends: 0,
    messagesSent: 0,
    messagesDropped: 0,
    messagesReceived: 0,
    messagesForeign: 0,
  };
}
