/**
 * The fields of INFO about mechanisms that Kvorum lacks, such as forks, RDB files, defragmentation and PSYNC, by section.
 * redis_exporter, Datadog's check or Telegraf reads each one. The values are those of a Redis that has not used the mechanism.
 */

type Constants = readonly (readonly [name: string, value: string | number])[];

function all(value: string | number, names: string): Constants {
  return names.split(/\s+/).map((name) => [name, value]);
}

export const CONSTANT_FIELDS: Readonly<Record<string, Constants>> = {
  Server: [...all(0, 'redis_build_id io_threads_active'), ...all(10, 'hz configured_hz')],
  Memory: all(
    0,
    `active_defrag_running lazyfree_pending_objects lazyfreed_objects allocator_muzzy mem_not_counted_for_evict
    mem_replication_backlog mem_total_replication_buffers mem_clients_slaves mem_aof_buffer
    mem_overhead_db_hashtable_rehashing`,
  ),
  Persistence: [
    ...all(
      0,
      `async_loading rdb_bgsave_in_progress rdb_saves rdb_last_cow_size rdb_last_load_keys_expired
      rdb_last_load_keys_loaded aof_rewrite_in_progress aof_rewrite_scheduled aof_pending_rewrite aof_last_cow_size
      aof_buffer_length aof_pending_bio_fsync aof_delayed_fsync module_fork_in_progress module_fork_last_cow_size`,
    ),
    ...all(-1, 'rdb_last_bgsave_time_sec rdb_current_bgsave_time_sec'),
    ...all(-1, 'aof_last_rewrite_time_sec aof_current_rewrite_time_sec'),
    ...all('ok', 'rdb_last_bgsave_status aof_last_bgrewrite_status'),
  ],
  Stats: [
    ...all(
      0,
      `sync_full sync_partial_ok sync_partial_err expired_time_cap_reached_count expire_cycle_cpu_milliseconds
      latest_fork_usec migrate_cached_sockets slave_expires_tracked_keys active_defrag_hits active_defrag_misses
      active_defrag_key_hits active_defrag_key_misses unexpected_error_replies dump_payload_sanitizations
      io_threaded_reads_processed io_threaded_writes_processed reply_buffer_shrinks reply_buffer_expands`,
    ),
    ['expired_stale_perc', '0.00'],
  ],
  Replication: [
    ['second_repl_offset', -1],
    ...all(0, 'repl_backlog_active repl_backlog_size repl_backlog_first_byte_offset repl_backlog_histlen'),
  ],
  CPU: all('0.000000', 'used_cpu_sys_children used_cpu_user_children'),
};
