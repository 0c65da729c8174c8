/** The decisions by which the importer spares its source, and notices a failover. Pure; ../README.md has the reasons. */
import type { CheckpointState } from '../applier/checkpoint.js';
import type { Info } from '../../shared/redis.js';
import { numberIn } from '../redis/source-memory.js';
import type { Position } from './context.js';

/** The heartbeat of a link. It confirms no byte, so neither WAIT nor FAILOVER finds the importer up to date. */
export const ACKNOWLEDGEMENT = ['REPLCONF', 'ACK', '0'] as const;
/** Valkey withholds a snapshot with expiring hash fields from a replica of unknown version. Redis refuses the option. */
export const VERSION_ANNOUNCEMENT = ['REPLCONF', 'version', '9.0.0'] as const;
/**
 * Sent once the snapshot has begun, because Valkey's CLUSTER SETSLOT waits for each replica of version 8 or later. The final ACK
 * suppresses the reply, for which the master would close the link.
 */
export const VERSION_WITHDRAWAL = ['REPLCONF', 'version', '7.2.0', 'ACK', '0'] as const;

const SNAPSHOT_PAUSE_MS = { min: 2000, max: 300_000 } as const;
/** Sentinel reads INFO every 10 s, and demotes a former master 8 s after it has seen one. */
const DEMOTION_MS = 20_000;
/** A replica acknowledges every second, and its lag is rounded. */
const LAG_SECONDS_MAX = 2;
/** The earlier sources whose synchronizations are remembered. */
const SERVERS_MAX = 256;
const CHANGES = 'rdb_changes_since_last_save';

/** The pause before another snapshot, which costs the source a fork. It doubles, unless the last copy has lasted. */
export function snapshotPauseMs(lastPauseMs: number, followedMs: number): number {
  const { max, min } = SNAPSHOT_PAUSE_MS;
  return followedMs > max ? min : Math.max(min, Math.min(max, 2 * lastPauseMs));
}

/** Predicts the answer to PSYNC, since a master that cannot continue forks at once. */
export function continuationOf(
  info: Info,
  { offset, replicationId }: Omit<Position, 'database'>,
): 'continues' | 'other history' | 'beyond backlog' {
  if (!info.has('master_replid')) return 'continues';
  const isInherited = info.get('master_replid2') === replicationId && offset < numberIn(info, 'second_repl_offset');
  if (info.get('master_replid') !== replicationId && !isInherited) return 'other history';
  return offset + 1 < numberIn(info, 'repl_backlog_first_byte_offset') ? 'beyond backlog' : 'continues';
}

/** The successful calls of a command, according to INFO commandstats. */
function callsOf(stats: Info, command: string): number {
  const [, calls = 0, failed = 0] =
    /^calls=(\d+)(?:.*,failed_calls=(\d+))?/.exec(stats.get(`cmdstat_${command}`) ?? '') ?? [];
  return Number(calls) - Number(failed);
}

/** Whether clients wait for replicas. Some take the number from `connected_slaves`, which includes a direct link. */
export function usesWait(stats: Info): boolean {
  return callsOf(stats, 'wait') + callsOf(stats, 'waitaof') > 0;
}

/** Whether a replica has its master's data and stream. A writable one may have keys of its own. */
export function canRelay(master: Info, replica: Info, from?: Omit<Position, 'database'>): boolean {
  return (
    replica.get('master_link_status') === 'up' &&
    replica.get('master_replid') === master.get('master_replid') &&
    replica.get('slave_read_only') === '1' &&
    !replica.has('shutdown_in_milliseconds') &&
    (from === undefined || continuationOf(replica, from) === 'continues')
  );
}

function hostOf(name = '', port = ''): string {
  return `${name.includes(':') ? `[${name}]` : name}:${port}`;
}

/** The master of a replica. */
export function masterIn(info: Info): string {
  return hostOf(info.get('master_host'), info.get('master_port'));
}

/** Whether each replica that could be promoted is in contact with the master, by host. Importers announce no port. */
export function replicasIn(info: Info): ReadonlyMap<string, boolean> {
  const replicas = new Map<string, boolean>();
  for (const [field, value] of info) {
    const [, ip, port, lag] = /^ip=([\w.:-]+),port=([1-9]\d*),.*\blag=(\d+)/.exec(value) ?? [];
    if (/^slave\d+$/.test(field) && ip !== undefined) replicas.set(hostOf(ip, port), Number(lag) <= LAG_SECONDS_MAX);
  }
  return replicas;
}

export interface Observation {
  readonly info: Info;
  /** The INFO of each replica that has lost contact, by host. `down`: a host that was no successor at its last answer refuses connections. */
  readonly departed: ReadonlyMap<string, Info | 'down' | 'silent'>;
  readonly hasSentinel: boolean;
  readonly watchedMs: number;
}

/** `demoted`: the server replicates `host`. `superseded`: `host` was promoted. `doubtful`: `host` may have been. */
export type Standing =
  | { readonly kind: 'master' }
  | { readonly kind: 'undecided'; readonly reason: string }
  | { readonly kind: 'demoted' | 'superseded' | 'doubtful'; readonly host: string };

/** Whether a server is still the master. An import finishes only with `master`. */
export function standingOf({ departed, hasSentinel, info, watchedMs }: Observation): Standing {
  if ((info.get('master_failover_state') ?? 'no-failover') !== 'no-failover')
    return { kind: 'undecided', reason: 'runs a FAILOVER, which needs a replica other than the importer' };
  if (info.get('role') !== 'master') return { kind: 'demoted', host: masterIn(info) };
  for (const [host, other] of departed) {
    if (typeof other === 'string' || other.get('master_replid') === info.get('master_replid')) continue;
    // A server that has restarted empty has neither an earlier replication id nor keys.
    const hasHistory =
      /[^0]/.test(other.get('master_replid2') ?? '') || [...other.keys()].some((field) => /^db\d+$/.test(field));
    if (other.get('role') === 'master' && hasHistory) return { kind: 'superseded', host };
    if (other.get('master_link_status') === 'up') return { kind: 'superseded', host: masterIn(other) };
  }
  for (const [host, other] of departed) if (other === 'silent') return { kind: 'doubtful', host };
  if (hasSentinel && replicasIn(info).size + departed.size === 0 && watchedMs < DEMOTION_MS)
    return { kind: 'undecided', reason: 'has no replica, so Sentinel may be about to demote it' };
  return { kind: 'master' };
}

type Evidence = Pick<CheckpointState, 'ownSyncs' | 'suspects'>;

/** The synchronizations that may have served a replica. Replicas send PSYNC, whereas tools such as `redis-cli --rdb` send SYNC. */
function syncsOf(info: Info): number {
  const all = numberIn(info, 'sync_full') + numberIn(info, 'sync_partial_ok');
  return info.has('cmdstat_sync') ? Math.min(all, callsOf(info, 'psync')) : all;
}

/**
 * Accounts for a PSYNC of the importer, which `info` precedes. At an import's first one, a master becomes a suspect if it has
 * served replicas other than importers and has none left: it names no former replica, so none can be asked.
 * `server` is the INFO of the relay, if one has taken the PSYNC.
 */
export function afterSync({ ownSyncs = {}, suspects = {} }: Evidence, info: Info, server = info): Evidence {
  const [id, serverId] = [info.get('run_id') ?? '', server.get('run_id') ?? ''];
  const { [serverId]: own = 0, ...others } = ownSyncs;
  const isAbandoned = syncsOf(info) > (ownSyncs[id] ?? 0) && replicasIn(info).size === 0;
  return {
    // CONFIG RESETSTAT lowers the server's count.
    ownSyncs: {
      ...Object.fromEntries(Object.entries(others).slice(-SERVERS_MAX)),
      [serverId]: Math.min(own, syncsOf(server)) + 1,
    },
    suspects: { [id]: isAbandoned ? numberIn(info, CHANGES) : null, ...suspects },
  };
}

/** Clears a suspect that has taken a write, since applications still use it. A save only lowers its count of changes. */
export function afterReading({ suspects = {} }: Evidence, info: Info): Evidence {
  const id = info.get('run_id') ?? '';
  const [before, changes] = [suspects[id] ?? null, numberIn(info, CHANGES)];
  return before === null ? {} : { suspects: { ...suspects, [id]: changes > before ? null : changes } };
}

/** Whether a replica of this master may have been promoted before the import. */
export function isSuspect({ suspects }: Evidence, info: Info): boolean {
  return typeof suspects?.[info.get('run_id') ?? ''] === 'number';
}

/** Whether a client has written between two readings. Unlike the offset, the count excludes expiries and pings. */
export function hasWritten(before: Info, after: Info): boolean {
  return [CHANGES, 'rdb_last_save_time'].some((field) => before.get(field) !== after.get(field));
}
