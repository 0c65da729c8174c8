/**
 * The one table of metrics. The registry, the types of what may be recorded and docs/metrics.md are made from it; a
 * test keeps them equal. Rules (style of Prometheus): base units, the unit in the name, `_total` for counters, labels
 * with few values: never a key, never a client's address. Every series also carries the label `replica`.
 */
export interface MetricSpec {
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  readonly labels: readonly string[];
}

interface Typed<Type extends MetricSpec['type'], Labels extends readonly string[]> {
  readonly type: Type;
  readonly help: string;
  readonly labels: Labels;
}

function counter<const Labels extends readonly string[]>(help: string, labels: Labels): Typed<'counter', Labels> {
  return { type: 'counter', help, labels };
}
function gauge<const Labels extends readonly string[]>(help: string, labels: Labels): Typed<'gauge', Labels> {
  return { type: 'gauge', help, labels };
}
function histogram<const Labels extends readonly string[]>(help: string, labels: Labels): Typed<'histogram', Labels> {
  return { type: 'histogram', help, labels };
}

export const METRICS = {
  // Metrics of the replica as a whole.
  kvorum_build_info: gauge('Always 1; the labels name the version of Kvorum and of Node.js', ['version', 'node']),
  kvorum_uptime_seconds: gauge('Time since the replica started', []),
  kvorum_restarts_total: counter('Times the supervisor started the replica again after a crash', []),
  kvorum_healthcheck: gauge('1 if the health check passes, else 0. `type` is liveness or readiness', ['type', 'name']),
  kvorum_warning: gauge('1 for each warning that GET /status shows', ['name']),
  kvorum_certificate_expiry_timestamp_seconds: gauge(
    'Expiry of the certificate of a port, in Unix seconds. `port` is http, redis or peer; `of` is certificate, ' +
      'or authority for its issuer',
    ['port', 'of'],
  ),
  // Client request metrics. `api` is http or resp.
  kvorum_client_requests_total: counter('Requests answered. `outcome` is ok, rejected (no effect) or unknown', [
    'api',
    'op',
    'outcome',
  ]),
  kvorum_client_request_duration_seconds: histogram('Request latency', ['api', 'op']),
  kvorum_client_refused_total: counter('Requests refused, by the code of docs/errors.md', ['api', 'code']),
  kvorum_sessions_dropped_total: counter(
    'Responses whose session token exceeded the size limit and omitted keyspaces',
    [],
  ),
  // Metrics of raft keyspaces.
  kvorum_raft_has_leader: gauge('1 when this member knows a leader', ['keyspace']),
  kvorum_raft_is_leader: gauge('1 when this member leads', ['keyspace']),
  kvorum_raft_term: gauge('Current term', ['keyspace']),
  kvorum_raft_commit_index: gauge('Highest log index known to be committed', ['keyspace']),
  kvorum_raft_applied_index: gauge('Highest log index applied to the state machine', ['keyspace']),
  kvorum_raft_last_index: gauge('Highest log index in the log', ['keyspace']),
  kvorum_raft_first_index: gauge('Lowest log index still in the log', ['keyspace']),
  kvorum_raft_leader_changes_total: counter('Leader changes this member has seen', ['keyspace']),
  kvorum_raft_elections_total: counter('Elections started by this member', ['keyspace']),
  kvorum_raft_proposals_total: counter(
    'Write batches proposed at this replica. `result` is committed, refused (no effect) or unknown',
    ['keyspace', 'result'],
  ),
  kvorum_raft_proposals_pending: gauge('Write batches awaiting a result', ['keyspace']),
  kvorum_raft_read_index_total: counter(
    'ReadIndex rounds started: all reads of one iteration of the event loop share one',
    ['keyspace'],
  ),
  kvorum_raft_reads_total: counter('Linearizable and lease reads. `result` is served or refused', [
    'keyspace',
    'result',
  ]),
  kvorum_raft_reads_pending: gauge('Read batches awaiting a result', ['keyspace']),
  kvorum_raft_progress_lag_entries: gauge('Leader only: replication lag of the follower, in entries', [
    'keyspace',
    'peer',
  ]),
  kvorum_raft_voters: gauge('Voters of the current membership', ['keyspace']),
  kvorum_raft_learners: gauge('Learners of the current membership', ['keyspace']),
  kvorum_raft_is_voter: gauge('1 when this member is a voter; 0 when it is a learner or was removed', ['keyspace']),
  kvorum_raft_membership_joint: gauge('1 during joint consensus', ['keyspace']),
  kvorum_raft_membership_changes_total: counter(
    'Membership changes requested at this replica. `result` is done, refused (no effect) or unknown',
    ['keyspace', 'result'],
  ),
  kvorum_raft_entries_applied_total: counter('Log entries applied', ['keyspace']),
  kvorum_commands_applied_total: counter('Client commands applied', ['keyspace']),
  kvorum_compressed_bytes_total: counter(
    'Bytes of write batches compressed at this replica. `size` is before or after; the difference is saved in ' +
      'every WAL and on every link',
    ['keyspace', 'size'],
  ),
  // Metrics of semisync keyspaces.
  kvorum_semisync_has_leader: gauge('1 when this member knows a leader', ['keyspace']),
  kvorum_semisync_is_leader: gauge('1 when this member leads', ['keyspace']),
  kvorum_semisync_epoch: gauge('The epoch: the highest ballot that this member has promised', ['keyspace']),
  kvorum_semisync_write_quorum: gauge(
    'Followers that must have the next write on their disks before it is acknowledged',
    ['keyspace'],
  ),
  kvorum_semisync_followers_available: gauge('Leader only: followers that could acknowledge a write now', ['keyspace']),
  kvorum_semisync_promises_required: gauge('Members that must promise for a promotion without loss', ['keyspace']),
  kvorum_semisync_diverged: gauge('1 while this member awaits a full sync after a forced promotion', ['keyspace']),
  kvorum_semisync_follower_lag_entries: gauge('Leader only: entries that the follower has not fsynced', [
    'keyspace',
    'peer',
  ]),
  kvorum_semisync_follower_online: gauge('Leader only: 1 when the follower counts as available', ['keyspace', 'peer']),
  kvorum_semisync_commit_index: gauge('Highest log index known to be acknowledged by a write quorum', ['keyspace']),
  kvorum_semisync_applied_index: gauge('Highest log index applied to the state machine', ['keyspace']),
  kvorum_semisync_last_index: gauge('Highest log index in the log', ['keyspace']),
  kvorum_semisync_first_index: gauge('Lowest log index still in the log', ['keyspace']),
  kvorum_semisync_staleness_seconds: gauge('Upper bound on the staleness of this member; absent while unknown', [
    'keyspace',
  ]),
  kvorum_semisync_leader_changes_total: counter('Leader changes this member has seen', ['keyspace']),
  kvorum_semisync_promotions_total: counter(
    'Promotions that operators requested at this replica. `result` is done or refused',
    ['keyspace', 'result'],
  ),
  kvorum_semisync_quorum_changes_total: counter('Changes of the write quorum that were applied here', ['keyspace']),
  kvorum_semisync_proposals_total: counter(
    'Write batches proposed at this replica. `result` is committed, refused (no effect) or unknown',
    ['keyspace', 'result'],
  ),
  kvorum_semisync_proposals_pending: gauge('Write batches awaiting a result', ['keyspace']),
  kvorum_semisync_not_enough_replicas_total: counter('Writes refused because too few followers were available', [
    'keyspace',
  ]),
  kvorum_semisync_read_rounds_total: counter(
    'Leadership confirmations for strong reads: all reads of one iteration of the event loop share one',
    ['keyspace'],
  ),
  kvorum_semisync_reads_total: counter('Reads at any level. `result` is served or refused', ['keyspace', 'result']),
  kvorum_semisync_reads_pending: gauge('Read batches awaiting a result', ['keyspace']),
  kvorum_semisync_entries_applied_total: counter('Log entries applied', ['keyspace']),
  kvorum_failover_discarded_total: counter(
    'Writes rolled back after a failover and saved in a lost-writes file. `acked` is yes if they were ' +
      'certainly acknowledged; unknown if they may have been (after a forced promotion) or the new log may ' +
      'contain them; else no',
    ['keyspace', 'acked'],
  ),
  // Metrics of leaderless keyspaces (lww, causal).
  kvorum_leaderless_ready: gauge('1 when this member has caught up after its start and takes writes', ['keyspace']),
  kvorum_leaderless_writes_total: counter(
    'Writes accepted at this replica. `result` is done, refused (no effect) or unknown (too few members ' +
      'confirmed in time)',
    ['keyspace', 'result'],
  ),
  kvorum_leaderless_writes_pending: gauge('Batches of writes that are not durable here yet', ['keyspace']),
  kvorum_leaderless_reads_total: counter('Reads at any level. `result` is served or refused', ['keyspace', 'result']),
  kvorum_leaderless_reads_pending: gauge('Reads that wait for other members', ['keyspace']),
  kvorum_read_repairs_total: counter('Read repairs: reads that found and updated stale members', ['keyspace']),
  kvorum_batches_applied_total: counter('Batches applied, of all origins', ['keyspace']),
  kvorum_origin_position: gauge('Position up to which the batches of an origin are applied here', [
    'keyspace',
    'origin',
  ]),
  kvorum_origin_behind_batches: gauge('Batches of an origin that other members have and this one does not', [
    'keyspace',
    'origin',
  ]),
  kvorum_causal_buffered_batches: gauge('Batches of an origin that were received and wait for earlier batches', [
    'keyspace',
    'origin',
  ]),
  kvorum_member_lag_batches: gauge('Batches written at this replica that the peer has not acknowledged', [
    'keyspace',
    'peer',
  ]),
  kvorum_member_phi: gauge(
    'Suspicion that the peer is down (phi accrual failure detector): -log10 of the probability of so long a silence',
    ['keyspace', 'peer'],
  ),
  kvorum_clock_ahead_seconds: gauge(
    'Offset of the wall clock of a replica from cluster time, by which keys expire; negative if behind',
    ['peer'],
  ),
  kvorum_lamport_counter: gauge('Lamport clock of this member', ['keyspace']),
  kvorum_clock_rejected_total: counter('Lamport counters of peers that were rejected because they were far too high', [
    'keyspace',
  ]),
  kvorum_batches_rejected_total: counter('Batches of peers that were rejected', ['keyspace']),
  kvorum_lww_conflicts_total: counter('Concurrent values that last-writer-wins discarded', ['keyspace']),
  kvorum_tombstones: gauge('Tombstones: deletes that are kept until every member has them', ['keyspace']),
  kvorum_tombstone_bytes: gauge('Memory used by tombstones', ['keyspace']),
  kvorum_tombstones_collected_total: counter('Tombstones removed because every member had them', ['keyspace']),
  kvorum_stable_counter: gauge('Lamport counter up to which everything is applied at every member', ['keyspace']),
  kvorum_stable_blocked: gauge('1 for a member that prevents the removal of tombstones', ['keyspace', 'peer']),
  kvorum_dependency_waits_total: counter(
    'Requests that waited until this replica had applied what their session had seen',
    ['keyspace'],
  ),
  kvorum_dependency_waiting: gauge('Requests that wait until this replica has applied what their session has seen', [
    'keyspace',
  ]),
  kvorum_dependency_wait_seconds_total: counter('Time that requests spent waiting for what their session had seen', [
    'keyspace',
  ]),
  kvorum_dependency_timeouts_total: counter('Requests that gave up waiting for what their session had seen', [
    'keyspace',
  ]),
  kvorum_gossip_total: counter(
    'Anti-entropy events. `event` is round, delta (messages with batches), batch, duplicate, gap or overflow',
    ['keyspace', 'event'],
  ),
  kvorum_gossip_bytes_total: counter('Bytes of batches sent to other members', ['keyspace']),
  kvorum_full_syncs_total: counter('Full syncs. `event` is sent, received or failed', ['keyspace', 'event']),
  kvorum_incarnations_total: counter(
    'New writer ids that this replica began because its data directory had been rolled back',
    ['keyspace'],
  ),
  kvorum_integrity_mismatch_total: counter(
    'Differences between members that replication cannot explain: disk corruption or a bug',
    ['keyspace'],
  ),
  kvorum_integrity_repaired_items_total: counter('Items replaced by the copy of another member', ['keyspace']),
  // The state machine.
  kvorum_keys: gauge('Live keys', ['keyspace']),
  kvorum_revision: gauge('Revision of the last change', ['keyspace']),
  // WAL, checkpoints and snapshots.
  kvorum_wal_fsync_duration_seconds: histogram('Latency from a WAL append to the completion of its fsync', []),
  kvorum_wal_appends_total: counter('WAL appends (group commits): at most one per iteration of the event loop', []),
  kvorum_wal_bytes: gauge('Size of the WAL on disk', []),
  kvorum_wal_stalled_seconds: gauge('Age of the oldest unfinished WAL fsync', []),
  kvorum_disk_free_bytes: gauge('Free space on the file system of the data directory', []),
  kvorum_backup_timestamp_seconds: gauge(
    'Time of the last snapshot that this replica has sent whole to a backup or an export; 0 if none since its start',
    [],
  ),
  kvorum_archive_lag_seconds: gauge(
    'Age of the latest time that the archive can restore; without one, the age of the archive',
    ['target'],
  ),
  kvorum_repair_groups: gauge('Groups whose local copy is not sound. `state` is damaged or rebuilding', ['state']),
  kvorum_comparison_passes_total: counter('Passes in which this replica has compared the copies of a group', []),
  kvorum_repair_rebuilt_total: counter('Groups that this replica has rebuilt from its peers', []),
  kvorum_set_aside_bytes: gauge('Size of the damaged or retired files that are kept for inspection', []),
  kvorum_checkpoint_index: gauge('Log index of the last durable checkpoint', ['keyspace']),
  kvorum_checkpoint_bytes: gauge('Size of the checkpoint on disk', ['keyspace']),
  kvorum_checkpoints_total: counter('Checkpoints written. `result` is ok or failed', ['keyspace', 'result']),
  kvorum_checkpoint_seconds_total: counter('Time spent writing checkpoints', ['keyspace']),
  kvorum_write_stalls_total: counter('Times that writes began to wait for a memtable flush', ['keyspace']),
  kvorum_cache_stored_bytes: gauge('Stored bytes of the local partitions of a keyspace with a bound', ['keyspace']),
  kvorum_cache_max_bytes: gauge('The share of these partitions in the bound', ['keyspace']),
  kvorum_evicted_keys_total: counter('Keys evicted from these partitions', ['keyspace']),
  kvorum_store_runs: gauge('Sorted runs in the checkpoints of all groups', []),
  kvorum_store_tables: gauge('Tables of these runs', []),
  kvorum_store_open_files: gauge('Open table files', []),
  kvorum_store_memory_bytes: gauge('Memory of table indexes, Bloom filters and small checkpoints', []),
  kvorum_store_garbage_bytes: gauge('Estimated size of the overwritten and deleted records on disk', []),
  kvorum_store_written_bytes_total: counter('Bytes written to tables. `cause` is flush or merge', ['cause']),
  kvorum_store_merge_steps_total: counter('Compaction steps. `result` is ok or failed', ['result']),
  kvorum_store_stalls_total: counter('Memtable flushes that waited for compaction', []),
  kvorum_scrub_bytes_total: counter('Bytes that the scrubber has read and verified', []),
  kvorum_scrub_passes_total: counter('Completed passes of the scrubber over the data directory', []),
  kvorum_scrub_damage_total: counter(
    'Damaged or missing files that the scrubber has found. `kind` is identity, segment, manifest or table',
    ['kind'],
  ),
  kvorum_snapshots_total: counter('Snapshots between replicas. `event` is sent, received or failed', [
    'keyspace',
    'event',
  ]),
  // Peer links.
  kvorum_peer_connected: gauge('1 while a link with the peer is up', ['peer']),
  kvorum_peer_frames_total: counter('Peer frames. `direction` is sent or received', ['peer', 'direction']),
  kvorum_peer_bytes_total: counter('Bytes of frames. `direction` is sent or received', ['peer', 'direction']),
  kvorum_peer_reconnects_total: counter('Reconnections of the peer link', ['peer']),
  kvorum_peer_closed_total: counter('Links closed or refused, by reason', ['peer', 'reason']),
  kvorum_peer_queue_bytes: gauge('Bytes queued for the peer', ['peer']),
  kvorum_messages_total: counter(
    'Protocol messages. `event` is sent, dropped (no link took it), received, or foreign (not a message of this engine)',
    ['event'],
  ),
  kvorum_pubsub_messages_total: counter(
    'Pub/sub messages. `event` is published (by clients of this replica), delivered (once per subscriber), ' +
      'sent (to another replica), received (from one), or dropped (the peer link was full)',
    ['event'],
  ),
  kvorum_pubsub_subscriptions: gauge('Subscriptions of the clients of this replica', []),
  kvorum_blocking_commands: gauge(
    'Blocking commands, such as BLPOP, that clients of this replica have in progress',
    [],
  ),
  // The event loop and memory of the replica's thread.
  kvorum_turns_total: counter('Event loop iterations that did work', []),
  kvorum_event_loop_lag_seconds: gauge(
    'Event loop lag over the last one to two minutes, sampled every 50 ms, or every 500 ms while the cluster ' +
      'is idle. `stat` is mean, p50, p99 or max',
    ['stat'],
  ),
  kvorum_event_loop_utilization_ratio: gauge(
    'Share of time the event loop was busy in the last one to two minutes',
    [],
  ),
  kvorum_heap_bytes: gauge('Memory of the thread. `kind` is used, total, external or array_buffers', ['kind']),
  kvorum_process_resident_bytes: gauge('Resident memory of the host process, all replicas together', []),
} as const satisfies Record<string, MetricSpec>;

export type MetricName = keyof typeof METRICS;

/**
 * Metrics that are aggregated over partitions by maximum or minimum instead of the sum: flags, and numbers that are not
 * amounts. Partitions share their keyspace's series because hundreds of series would slow scrapes and swamp dashboards.
 * An alert such as `kvorum_raft_has_leader == 0` thus fires for any one partition.
 */
export const ACROSS_PARTITIONS: { readonly [Name in MetricName]?: 'highest' | 'lowest' } = {
  kvorum_raft_has_leader: 'lowest',
  kvorum_raft_term: 'highest',
  kvorum_raft_voters: 'lowest',
  kvorum_raft_learners: 'highest',
  kvorum_raft_is_voter: 'lowest',
  kvorum_raft_membership_joint: 'highest',
  kvorum_semisync_has_leader: 'lowest',
  kvorum_semisync_epoch: 'highest',
  kvorum_semisync_write_quorum: 'highest',
  kvorum_semisync_followers_available: 'lowest',
  kvorum_semisync_promises_required: 'highest',
  kvorum_semisync_diverged: 'highest',
  kvorum_semisync_follower_online: 'lowest',
  kvorum_semisync_staleness_seconds: 'highest',
  kvorum_leaderless_ready: 'lowest',
  kvorum_member_phi: 'highest',
  kvorum_clock_ahead_seconds: 'highest',
  kvorum_lamport_counter: 'highest',
  kvorum_stable_counter: 'lowest',
  kvorum_stable_blocked: 'highest',
};

type NamesOf<Type extends MetricSpec['type']> = {
  [Name in MetricName]: (typeof METRICS)[Name]['type'] extends Type ? Name : never;
}[MetricName];

export type HistogramName = NamesOf<'histogram'>;
/** Metrics whose value is read at each scrape. */
export type SampledName = NamesOf<'counter' | 'gauge'>;

export type LabelsOf<Name extends MetricName> = Readonly<Record<(typeof METRICS)[Name]['labels'][number], string>>;
/** The labels as an optional argument: left out for a metric that has none. */
export type LabelsArgument<Name extends MetricName> = (typeof METRICS)[Name]['labels'] extends readonly []
  ? []
  : [labels: LabelsOf<Name>];
