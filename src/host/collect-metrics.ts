import { parseGroupId, replicaOf } from '../base/brand.js';
import type { Metrics, MetricSink } from '../observe/metrics.js';
import type { OrderedGroupMember } from '../replica/groups/any-member.js';
import type { LeaderlessMember } from '../replica/groups/leaderless/member.js';
import type { SemisyncMember } from '../replica/groups/semisync/member.js';
import type { RaftMember } from '../replica/groups/raft/member.js';
import type { PubSubTransport } from '../replica/streams/pubsub/transport.js';
import type { Replica } from '../replica/loop/replica.js';
import type { HealthCheck } from '../replica/router.js';
import type { RunStats } from '../storage/runs/stats.js';
import type { ScrubStats, Storage } from '../storage/storage.js';
import type { Certificates } from '../tls/certificates.js';
import type { CertificateInfo } from '../tls/credentials.js';
import type { PeerLinkStatus, Transport } from '../transport/transport.js';

export interface MetricSources {
  readonly replica: Replica;
  readonly storage: Storage;
  readonly transport: Transport;
  readonly pubsub: PubSubTransport;
  readonly restarts: number;
  /** The replica's TLS certificates; null without TLS. */
  readonly certificates?: Pick<Certificates, 'infos'> | null;
  liveness(): readonly HealthCheck[];
  readiness(): readonly HealthCheck[];
}

/** Registers the collectors that read one replica's metrics at each scrape. */
export function collectReplicaMetrics(metrics: Metrics, sources: MetricSources): void {
  const { replica, storage, transport } = sources;
  const syncs = metrics.histogram('kvorum_wal_fsync_duration_seconds');
  replica.onLogSynced = (milliseconds) => syncs.observe(milliseconds / 1000);
  metrics.onScrape((sink) => {
    sink.set('kvorum_uptime_seconds', replica.uptimeMs() / 1000);
    sink.set('kvorum_restarts_total', sources.restarts);
    for (const check of sources.liveness()) setCheck(sink, 'liveness', check);
    for (const check of sources.readiness()) setCheck(sink, 'readiness', check);
    for (const member of replica.raftMembers) collectRaft(sink, member);
    for (const member of replica.semisyncMembers) collectSemisync(sink, member);
    for (const member of [...replica.raftMembers, ...replica.semisyncMembers]) collectOrdered(sink, member, storage);
    for (const member of replica.leaderlessMembers) {
      collectLeaderless(sink, member);
      const { keyspace } = parseGroupId(member.group);
      sink.set('kvorum_checkpoint_bytes', storage.checkpoint(member.group, 'none').bytes, { keyspace });
    }
    for (const link of transport.status()) collectLink(sink, link);
    for (const info of sources.certificates?.infos ?? []) collectCertificate(sink, info);
    if (storage.runStats !== undefined) collectRuns(sink, storage.runStats());
    collectRepair(sink, replica, storage);
    if (storage.scrubber !== undefined) collectScrubber(sink, storage.scrubber.stats);
    sink.set('kvorum_wal_appends_total', replica.stats.logAppends);
    sink.set('kvorum_wal_bytes', storage.log.bytes);
    sink.set('kvorum_wal_stalled_seconds', storage.log.stalledMs() / 1000);
    sink.set('kvorum_turns_total', replica.stats.turns);
    sink.set('kvorum_messages_total', replica.stats.messagesSent, { event: 'sent' });
    sink.set('kvorum_messages_total', replica.stats.messagesReceived, { event: 'received' });
    sink.set('kvorum_messages_total', replica.stats.messagesDropped, { event: 'dropped' });
    sink.set('kvorum_messages_total', replica.stats.messagesForeign, { event: 'foreign' });
    for (const [event, count] of Object.entries(sources.pubsub.counts())) {
      sink.set('kvorum_pubsub_messages_total', count, { event });
    }
    sink.set('kvorum_pubsub_subscriptions', sources.pubsub.pubsub.count);
  });
}

function collectRepair(sink: MetricSink, { repair }: Replica, storage: Storage): void {
  const { damaged, rebuilding, rebuilt } = repair.status();
  sink.set('kvorum_repair_groups', damaged.length, { state: 'damaged' });
  sink.set('kvorum_repair_groups', rebuilding.length, { state: 'rebuilding' });
  sink.set('kvorum_repair_rebuilt_total', rebuilt);
  sink.set('kvorum_comparison_passes_total', repair.comparison.passes);
  sink.set('kvorum_set_aside_bytes', storage.setAsideBytes);
}

function collectCertificate(sink: MetricSink, { authorityExpiresMs, expiresMs, port }: CertificateInfo): void {
  sink.set('kvorum_certificate_expiry_timestamp_seconds', expiresMs / 1000, { port, of: 'certificate' });
  if (authorityExpiresMs === null) return;
  sink.set('kvorum_certificate_expiry_timestamp_seconds', authorityExpiresMs / 1000, { port, of: 'authority' });
}

function setCheck(sink: MetricSink, type: string, { name, ok }: HealthCheck): void {
  sink.set('kvorum_healthcheck', ok ? 1 : 0, { type, name });
}

function collectRaft(sink: MetricSink, member: RaftMember): void {
  const { keyspace } = parseGroupId(member.group);
  const { stats } = member;
  const status = member.raft.status();
  sink.set('kvorum_raft_term', status.term, { keyspace });
  sink.set('kvorum_raft_elections_total', stats.elections, { keyspace });
  sink.set('kvorum_raft_read_index_total', stats.readRounds, { keyspace });
  for (const { peer, matchIndex } of status.progress) {
    sink.set('kvorum_raft_progress_lag_entries', status.lastIndex - matchIndex, { keyspace, peer });
  }
  collectMembership(sink, member, keyspace, status.voter);
}

function collectMembership(
  sink: MetricSink,
  { memberships, stats }: RaftMember,
  keyspace: string,
  voter: boolean,
): void {
  const { learners, outgoing, voters } = memberships.latest.membership;
  sink.set('kvorum_raft_voters', voters.length, { keyspace });
  sink.set('kvorum_raft_learners', learners.length, { keyspace });
  sink.set('kvorum_raft_is_voter', voter ? 1 : 0, { keyspace });
  sink.set('kvorum_raft_membership_joint', outgoing.length > 0 ? 1 : 0, { keyspace });
  const name = 'kvorum_raft_membership_changes_total';
  sink.set(name, stats.membershipChangesDone, { keyspace, result: 'done' });
  sink.set(name, stats.membershipChangesRefused, { keyspace, result: 'refused' });
  sink.set(name, stats.membershipChangesUnknown, { keyspace, result: 'unknown' });
}

function collectLink(sink: MetricSink, link: PeerLinkStatus): void {
  const { peer } = link;
  sink.set('kvorum_peer_connected', link.connected ? 1 : 0, { peer });
  sink.set('kvorum_peer_frames_total', link.sentFrames, { peer, direction: 'sent' });
  sink.set('kvorum_peer_frames_total', link.receivedFrames, { peer, direction: 'received' });
  sink.set('kvorum_peer_bytes_total', link.sentBytes, { peer, direction: 'sent' });
  sink.set('kvorum_peer_bytes_total', link.receivedBytes, { peer, direction: 'received' });
  sink.set('kvorum_peer_reconnects_total', link.reconnects, { peer });
  sink.set('kvorum_peer_queue_bytes', link.queuedBytes, { peer });
  for (const [reason, count] of Object.entries(link.closedBy)) {
    sink.set('kvorum_peer_closed_total', count, { peer, reason });
  }
}

/** Collects the metrics that Raft and semisync members have in common. */
function collectOrdered(sink: MetricSink, member: OrderedGroupMember, storage: Storage): void {
  const { keyspace } = parseGroupId(member.group);
  const { engine, reads, stats, writes } = member;
  sink.set(`kvorum_${engine}_leader_changes_total`, stats.leaderChanges, { keyspace });
  sink.set(`kvorum_${engine}_proposals_total`, stats.proposalsCommitted, { keyspace, result: 'committed' });
  sink.set(`kvorum_${engine}_proposals_total`, stats.proposalsRefused, { keyspace, result: 'refused' });
  sink.set(`kvorum_${engine}_proposals_total`, stats.proposalsUnknown, { keyspace, result: 'unknown' });
  sink.set(`kvorum_${engine}_proposals_pending`, writes.pendingBatches, { keyspace });
  sink.set(`kvorum_${engine}_reads_total`, stats.readsServed, { keyspace, result: 'served' });
  sink.set(`kvorum_${engine}_reads_total`, stats.readsRefused, { keyspace, result: 'refused' });
  sink.set(`kvorum_${engine}_reads_pending`, reads.pendingBatches, { keyspace });
  sink.set(`kvorum_${engine}_entries_applied_total`, stats.entriesApplied, { keyspace });
  sink.set('kvorum_commands_applied_total', stats.commandsApplied, { keyspace });
  sink.set('kvorum_compressed_bytes_total', stats.compressedFrom, { keyspace, size: 'before' });
  sink.set('kvorum_compressed_bytes_total', stats.compressedTo, { keyspace, size: 'after' });
  sink.set('kvorum_keys', member.reader.sizeEstimate ?? member.reader.size, { keyspace });
  sink.set('kvorum_revision', member.revision, { keyspace });
  sink.set('kvorum_integrity_mismatch_total', stats.integrityMismatches, { keyspace });
  sink.set('kvorum_checkpoint_index', member.checkpointIndex, { keyspace });
  sink.set('kvorum_checkpoint_bytes', storage.checkpoint(member.group).bytes, { keyspace });
  sink.set('kvorum_checkpoints_total', stats.checkpoints, { keyspace, result: 'ok' });
  sink.set('kvorum_checkpoints_total', stats.checkpointsFailed, { keyspace, result: 'failed' });
  sink.set('kvorum_checkpoint_seconds_total', stats.checkpointMs / 1000, { keyspace });
  sink.set('kvorum_write_stalls_total', stats.writeStalls, { keyspace });
  sink.set('kvorum_snapshots_total', stats.snapshotsSent, { keyspace, event: 'sent' });
  sink.set('kvorum_snapshots_total', stats.snapshotsReceived, { keyspace, event: 'received' });
  sink.set('kvorum_snapshots_total', stats.snapshotsFailed, { keyspace, event: 'failed' });
  const bound = member.evictor?.status;
  if (bound !== undefined) {
    sink.set('kvorum_cache_stored_bytes', bound.storedBytes, { keyspace });
    sink.set('kvorum_cache_max_bytes', bound.maxBytes, { keyspace });
  }
  sink.set('kvorum_evicted_keys_total', member.reader.evictedKeys ?? 0, { keyspace });
  const { core } = member;
  if (core === null) return; // No engine before the bootstrap, or on a replica that joined later.
  const { commitIndex, firstIndex, lastIndex, leader, role } = core;
  sink.set(`kvorum_${engine}_has_leader`, leader === null ? 0 : 1, { keyspace });
  sink.set(`kvorum_${engine}_is_leader`, role === 'leader' ? 1 : 0, { keyspace });
  sink.set(`kvorum_${engine}_commit_index`, commitIndex, { keyspace });
  sink.set(`kvorum_${engine}_applied_index`, member.appliedIndex, { keyspace });
  sink.set(`kvorum_${engine}_last_index`, lastIndex, { keyspace });
  sink.set(`kvorum_${engine}_first_index`, firstIndex, { keyspace });
}

/** Collects the metrics specific to a semisync member. */
function collectSemisync(sink: MetricSink, member: SemisyncMember): void {
  const { keyspace } = parseGroupId(member.group);
  const { core, stats } = member;
  const stalenessMs = member.stalenessMs();
  if (Number.isFinite(stalenessMs)) sink.set('kvorum_semisync_staleness_seconds', stalenessMs / 1000, { keyspace });
  sink.set('kvorum_semisync_not_enough_replicas_total', stats.refusedNotEnoughReplicas, { keyspace });
  sink.set('kvorum_semisync_quorum_changes_total', stats.quorumChanges, { keyspace });
  sink.set('kvorum_semisync_read_rounds_total', stats.readRounds, { keyspace });
  sink.set('kvorum_semisync_promotions_total', stats.promotionsDone, { keyspace, result: 'done' });
  sink.set('kvorum_semisync_promotions_total', stats.promotionsFailed, { keyspace, result: 'refused' });
  sink.set('kvorum_failover_discarded_total', stats.discardedAcked, { keyspace, acked: 'yes' });
  sink.set('kvorum_failover_discarded_total', stats.discardedUnacked, { keyspace, acked: 'no' });
  sink.set('kvorum_failover_discarded_total', stats.discardedUnsure, { keyspace, acked: 'unknown' });
  if (core === null) return; // No engine before the bootstrap, or on a replica that joined later.
  const status = core.status();
  sink.set('kvorum_semisync_epoch', status.term, { keyspace });
  sink.set('kvorum_semisync_write_quorum', status.writeQuorum, { keyspace });
  sink.set('kvorum_semisync_promises_required', status.promises, { keyspace });
  sink.set('kvorum_semisync_diverged', status.diverged ? 1 : 0, { keyspace });
  if (status.role !== 'leader') return;
  sink.set('kvorum_semisync_followers_available', status.available, { keyspace });
  for (const { durableIndex, peer, state } of status.followers) {
    sink.set('kvorum_semisync_follower_lag_entries', status.lastIndex - durableIndex, { keyspace, peer });
    sink.set('kvorum_semisync_follower_online', state === 'online' ? 1 : 0, { keyspace, peer });
  }
}

function collectLeaderless(sink: MetricSink, member: LeaderlessMember): void {
  const { keyspace } = parseGroupId(member.group);
  collectRequests(sink, member, keyspace);
  collectOrigins(sink, member, keyspace);
  collectState(sink, member, keyspace);
  collectGossip(sink, member, keyspace);
}

function collectRequests(
  sink: MetricSink,
  { reads, sessions, stats, writes }: LeaderlessMember,
  keyspace: string,
): void {
  sink.set('kvorum_leaderless_writes_total', stats.writesDone, { keyspace, result: 'done' });
  sink.set('kvorum_leaderless_writes_total', stats.writesRefused, { keyspace, result: 'refused' });
  sink.set('kvorum_leaderless_writes_total', stats.writesUnknown, { keyspace, result: 'unknown' });
  sink.set('kvorum_leaderless_writes_pending', writes.pendingBatches, { keyspace });
  sink.set('kvorum_leaderless_reads_total', stats.readsServed, { keyspace, result: 'served' });
  sink.set('kvorum_leaderless_reads_total', stats.readsRefused, { keyspace, result: 'refused' });
  sink.set('kvorum_leaderless_reads_pending', reads.pending, { keyspace });
  sink.set('kvorum_read_repairs_total', stats.readRepairs, { keyspace });
  sink.set('kvorum_dependency_waits_total', stats.dependencyWaits, { keyspace });
  sink.set('kvorum_dependency_waiting', sessions.waiting, { keyspace });
  sink.set('kvorum_dependency_wait_seconds_total', stats.dependencyWaitMs / 1000, { keyspace });
  sink.set('kvorum_dependency_timeouts_total', stats.dependencyTimeouts, { keyspace });
}

function collectOrigins(sink: MetricSink, member: LeaderlessMember, keyspace: string): void {
  const status = member.status();
  sink.set('kvorum_leaderless_ready', member.caughtUp ? 1 : 0, { keyspace });
  for (const [origin, seq] of status.vector) sink.set('kvorum_origin_position', seq, { keyspace, origin });
  for (const { origin, seq } of status.behind) sink.set('kvorum_origin_behind_batches', seq, { keyspace, origin });
  for (const { origin, seq } of status.buffered) sink.set('kvorum_causal_buffered_batches', seq, { keyspace, origin });
  const self = replicaOf(status.origin);
  for (const { id: peer, lag, phi } of status.members) {
    if (peer === self) continue;
    sink.set('kvorum_member_lag_batches', lag, { keyspace, peer });
    sink.set('kvorum_member_phi', phi, { keyspace, peer });
  }
  // Clock offsets are per peer, so this metric has no keyspace label.
  for (const [peer, aheadMs] of member.time.ahead()) sink.set('kvorum_clock_ahead_seconds', aheadMs / 1000, { peer });
  sink.set('kvorum_lamport_counter', status.counter, { keyspace });
  sink.set('kvorum_stable_counter', status.stable, { keyspace });
  for (const peer of status.stableBlockedBy) sink.set('kvorum_stable_blocked', 1, { keyspace, peer });
}

function collectState(sink: MetricSink, member: LeaderlessMember, keyspace: string): void {
  const { kv, reader, stats } = member;
  sink.set('kvorum_batches_applied_total', stats.batchesApplied, { keyspace });
  sink.set('kvorum_commands_applied_total', stats.commandsApplied, { keyspace });
  sink.set('kvorum_compressed_bytes_total', stats.compressedFrom, { keyspace, size: 'before' });
  sink.set('kvorum_compressed_bytes_total', stats.compressedTo, { keyspace, size: 'after' });
  sink.set('kvorum_keys', reader.size, { keyspace });
  sink.set('kvorum_revision', reader.revision, { keyspace });
  sink.set('kvorum_lww_conflicts_total', kv.overwritten(0).total, { keyspace });
  sink.set('kvorum_tombstones', kv.tombstones.count, { keyspace });
  sink.set('kvorum_tombstone_bytes', kv.tombstones.bytes, { keyspace });
  sink.set('kvorum_tombstones_collected_total', stats.tombstonesCollected, { keyspace });
  sink.set('kvorum_checkpoint_index', member.checkpoint.count, { keyspace });
  sink.set('kvorum_checkpoints_total', stats.checkpoints, { keyspace, result: 'ok' });
  sink.set('kvorum_checkpoints_total', stats.checkpointsFailed, { keyspace, result: 'failed' });
  sink.set('kvorum_checkpoint_seconds_total', stats.checkpointMs / 1000, { keyspace });
  sink.set('kvorum_write_stalls_total', stats.writeStalls, { keyspace });
}

function collectGossip(sink: MetricSink, member: LeaderlessMember, keyspace: string): void {
  const { counters } = member.status();
  const { stats } = member;
  sink.set('kvorum_gossip_total', counters.rounds, { keyspace, event: 'round' });
  sink.set('kvorum_gossip_total', counters.deltasSent, { keyspace, event: 'delta' });
  sink.set('kvorum_gossip_total', counters.batchesSent, { keyspace, event: 'batch' });
  sink.set('kvorum_gossip_total', counters.duplicates, { keyspace, event: 'duplicate' });
  sink.set('kvorum_gossip_total', counters.gaps, { keyspace, event: 'gap' });
  sink.set('kvorum_gossip_total', counters.overflows, { keyspace, event: 'overflow' });
  sink.set('kvorum_gossip_bytes_total', counters.bytesSent, { keyspace });
  sink.set('kvorum_clock_rejected_total', counters.rejectedCounters, { keyspace });
  sink.set('kvorum_batches_rejected_total', counters.rejectedBatches, { keyspace });
  sink.set('kvorum_full_syncs_total', stats.fullSyncsSent, { keyspace, event: 'sent' });
  sink.set('kvorum_full_syncs_total', stats.fullSyncsReceived, { keyspace, event: 'received' });
  sink.set('kvorum_full_syncs_total', stats.fullSyncsFailed, { keyspace, event: 'failed' });
  sink.set('kvorum_incarnations_total', counters.renewals, { keyspace });
  sink.set('kvorum_integrity_mismatch_total', stats.integrityMismatches, { keyspace });
  sink.set('kvorum_integrity_repaired_items_total', stats.itemsRepaired, { keyspace });
}

function collectScrubber(sink: MetricSink, { bytes, damaged, passes }: ScrubStats): void {
  sink.set('kvorum_scrub_bytes_total', bytes);
  sink.set('kvorum_scrub_passes_total', passes);
  for (const [kind, count] of Object.entries(damaged)) sink.set('kvorum_scrub_damage_total', count, { kind });
}

function collectRuns(sink: MetricSink, stats: RunStats): void {
  sink.set('kvorum_store_runs', stats.runs);
  sink.set('kvorum_store_tables', stats.tables);
  sink.set('kvorum_store_open_files', stats.openFiles);
  sink.set('kvorum_store_memory_bytes', stats.memoryBytes);
  sink.set('kvorum_store_garbage_bytes', stats.garbageBytes);
  sink.set('kvorum_store_written_bytes_total', stats.flushedBytes, { cause: 'flush' });
  sink.set('kvorum_store_written_bytes_total', stats.mergedBytes, { cause: 'merge' });
  sink.set('kvorum_store_merge_steps_total', stats.mergeSteps, { result: 'ok' });
  sink.set('kvorum_store_merge_steps_total', stats.mergesFailed, { result: 'failed' });
  sink.set('kvorum_store_stalls_total', stats.stalls);
}
