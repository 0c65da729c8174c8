import { keysOf } from '../../commands/table.js';
import { PROGRESS_ARGUMENTS } from '../../kv/command-fields.js';
import type { Consistency, Keyspace, ReadWaiter } from '../../replica/router.js';
import { GET } from './commands/calls.js';
import type { AnyReadCommand } from './commands/command.js';
import { inSession, type PlacedSession } from './placed-session.js';
import type { Request } from './request.js';
import { ownPartitions, type ShardedServer } from './shards.js';
import { touches } from './metadata.js';

/** Asks for the route's floor in a keyspace with a leader. A leaderless read brings its session instead. */
const MONOTONIC = { isMonotonic: true } as const;

/** The keys that a command reads, or undefined if it names none (SCAN, KEYS, DBSIZE, RANDOMKEY). */
export function keysRead(command: AnyReadCommand, request: Request): readonly string[] | undefined {
  if (command === GET) return [request.byteString(1)];
  const keys = command.queuedKeys ?? keysOf(command, request.argumentsAfter(0), request.onProgress);
  return keys.length > 0 ? keys : undefined;
}

/**
 * Starts a read. The keyspace is told the keys or the range only if it needs them: to choose partitions, to fetch from
 * other replicas, or to compare versions in a quorum read.
 */
export function readKeys(
  connection: ReadWaiter & {
    readonly keyspace: Keyspace;
    readonly request: Request;
    readonly server: ShardedServer;
    readonly noTouch: boolean;
  },
  consistency: Consistency,
  command: AnyReadCommand,
  state: unknown,
  token: number,
  session: PlacedSession | null,
): void {
  const { keyspace, request } = connection;
  const { can, isRemote, partitions } = keyspace;
  const isHere = partitions === undefined && isRemote !== true;
  if (isHere && (can.order || consistency === 'session' || consistency === 'one')) {
    keyspace.read(consistency, connection, token);
    return;
  }
  const keys = keysRead(command, request);
  const call = isHere ? undefined : command.call?.(state);
  const monotonic = can.order && MONOTONIC;
  if (keys !== undefined) {
    const progress = keys.length >= PROGRESS_ARGUMENTS && { onProgress: request.onProgress };
    const joined = session?.request(keys);
    const use = !touches(command, connection.noTouch) && { noTouch: true as const };
    const options = { keys, ...monotonic, ...use, ...(call && { call }), ...progress };
    return keyspace.read(consistency, joined?.waiter ?? connection, token, inSession(options, joined));
  }
  const range = command.range?.(state);
  const shard = command.coversShard === true ? ownPartitions(connection.server, keyspace) : undefined;
  const options = range === undefined ? shard : { ...shard, range, keysOnly: true as const };
  const scope = call ? { call } : options;
  const joined = session?.request();
  keyspace.read(
    consistency,
    joined?.waiter ?? connection,
    token,
    inSession(monotonic ? { ...scope, ...monotonic } : scope, joined),
  );
}
