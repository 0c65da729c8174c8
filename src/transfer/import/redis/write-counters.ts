/** Tells from INFO whether a Redis server has taken a write between two moments. That needs no right beyond `+info`. */
import { RedisConnection, type RedisAddress } from '../../shared/redis.js';

export interface WriteCounters {
  /** Names the process and its last save, which resets `changes`. */
  readonly epoch: string;
  /** Undefined if the server does not tell. */
  readonly changes: string | undefined;
  /** The calls of each command; null if the server does not tell. */
  readonly calls: ReadonlyMap<string, string> | null;
  /** True for a replica whose link to its primary is down. Its counters stand still, whatever the primary takes. */
  readonly isCutOff: boolean;
  /** The replication id of a replica. Another one can mean a full sync, which replaces all keys and moves no counter. */
  readonly followed: string | undefined;
  /** The revisions and clocks of a Kvorum replica's keyspaces. Its other counters miss the writes of the other replicas' clients. */
  readonly revisions: string;
}

export type Stillness = 'still' | 'written' | 'cut off' | 'unknown';

export async function writeCountersOf(address: RedisAddress, silenceMs: number): Promise<WriteCounters> {
  const redis = await RedisConnection.open(address, silenceMs);
  try {
    const info = await redis.info();
    const stats = (await redis.ifAllowed((connection) => connection.info('commandstats'))) ?? '';
    const calls = [...stats.matchAll(/^cmdstat_(\S+?):calls=(\d+)/gm)].map(
      ([, name = '', count = '']) => [name, count] as const,
    );
    return {
      epoch: ['run_id', 'rdb_saves', 'rdb_last_save_time'].map((name) => info.get(name)).join(),
      changes: info.get('rdb_changes_since_last_save'),
      calls: calls.length === 0 ? null : new Map(calls),
      isCutOff: info.get('master_link_status') === 'down',
      followed: info.get('role') === 'slave' ? info.get('master_replid') : undefined,
      revisions: [...info]
        .flatMap(([name, text]) =>
          name.startsWith('keyspace_') ? (/\b(revision|clock)=\d+/.exec(text)?.[0] ?? []) : [],
        )
        .join(),
    };
  } finally {
    redis.close();
  }
}

/**
 * Either counter can show that nothing was written, and neither always does: the changes begin anew at a save and include the
 * expiry of hash fields, and the calls include those that changed nothing, such as the pops of idle workers.
 */
export async function stillnessOf(before: WriteCounters, after: WriteCounters): Promise<Stillness> {
  if (before.isCutOff || after.isCutOff || before.followed !== after.followed) return 'cut off';
  if (before.revisions !== after.revisions) return 'written';
  const areComparable = before.changes !== undefined && before.epoch === after.epoch;
  // A server that makes each write durable, such as Kvorum, always reports 0 changes.
  const isCounting = before.changes !== '0' || after.calls === null;
  if (areComparable && isCounting && before.changes === after.changes) return 'still';
  if (before.calls === null || after.calls === null) return areComparable ? 'written' : 'unknown';
  const called = [...before.calls.keys(), ...after.calls.keys()].filter(
    (name) => before.calls?.get(name) !== after.calls?.get(name),
  );
  // Imported lazily: the module loads the whole Redis service.
  const { mayWrite } = await import('./redis-usage.js');
  return called.some(mayWrite) ? 'written' : 'still';
}
