import type { Push } from '../../replica/client-orders.js';
import type { WriteCommand } from './commands/command.js';
import type { Request } from './request.js';
import { accessRequestOf } from './rights.js';

/** The memory of one connection's record, which also has to fit into one order: about 500 short keys. */
const BYTES_MAX = 64 * 1024;
const PUSH_BYTES = 100;

/** True for a command that only adds elements to its first argument. */
export function isPush({ name }: WriteCommand): boolean {
  return name === 'lpush' || name === 'rpush' || name === 'zadd' || name === 'xadd';
}

/** A connection's pushes to keys for which clients of other replicas wait (replica/streams/blocking/DESIGN.md). */
export class AwaitedPushes {
  readonly #pushes = new Map<string, Push>();
  #bytes = 0;

  get all(): readonly Push[] {
    return [...this.#pushes.values()];
  }

  add(keyspace: string, { name }: WriteCommand, request: Request): void {
    const key = request.byteString(1);
    const id = `${keyspace} ${key}`;
    const earlier = this.#pushes.get(id)?.supply ?? 0;
    if (earlier === 0) this.#bytes += PUSH_BYTES + id.length;
    this.#pushes.set(id, { keyspace, key, supply: earlier + (name === 'xadd' ? 1 : request.count - 2) });
  }

  /** True if the write has to wait until those clients are served. One without keys, such as EXEC, may change any key. */
  hold(keyspace: string, command: WriteCommand, request: Request): boolean {
    if (isPush(command)) return this.#bytes > BYTES_MAX;
    return accessRequestOf(command, request).keys?.some((key) => this.#pushes.has(`${keyspace} ${key}`)) ?? true;
  }
}
