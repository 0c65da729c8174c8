import { ALL_CALLS } from '../../commands/table.js';
import type { KeyString } from '../../kv/types.js';
import type { Push } from '../../replica/client-orders.js';
import type { RespCommand } from './commands/command.js';
import type { Request } from './request.js';
import { accessRequestOf } from './rights.js';

/** The memory of one connection's record, which also has to fit into one order: about 500 short keys. */
const BYTES_MAX = 64 * 1024;
const PUSH_BYTES = 100;
/** Stands for a number of elements that only the command's run shows, so that every waiting client gets an attempt. */
const UNKNOWN_SUPPLY = 2 ** 31;

/** True for a command that only adds elements to its first argument. */
function isPush({ name }: RespCommand): boolean {
  return name === 'lpush' || name === 'rpush' || name === 'zadd' || name === 'xadd';
}

function isScriptOrTransaction({ group, name }: RespCommand): boolean {
  return group === 'scripting' || name === 'exec';
}

/** True for a write that may add elements to one of its keys. */
export function mayPush(command: RespCommand): boolean {
  const call = ALL_CALLS.get(command.name);
  return isScriptOrTransaction(command) || call?.creates === true || call?.removes === 'moves';
}

/** A connection's pushes to keys for which clients of other replicas wait (replica/streams/blocking/DESIGN.md). */
export class AwaitedPushes {
  readonly #pushes = new Map<string, Push>();
  #bytes = 0;
  #areAllOfScripts = true;

  get all(): readonly Push[] {
    return [...this.#pushes.values()];
  }

  add(keyspace: string, key: KeyString, command: RespCommand, request: Request): void {
    const id = `${keyspace} ${key}`;
    const earlier = this.#pushes.get(id)?.supply ?? 0;
    if (earlier === 0) this.#bytes += PUSH_BYTES + id.length;
    const added = isPush(command) ? request.count - 2 : UNKNOWN_SUPPLY;
    this.#pushes.set(id, { keyspace, key, supply: Math.min(earlier + added, UNKNOWN_SUPPLY) });
    this.#areAllOfScripts &&= isScriptOrTransaction(command);
  }

  /** True if the write has to wait until those clients are served. One without keys, such as EXEC, may change any key. */
  hold(keyspace: string, command: RespCommand, request: Request): boolean {
    // Each script of a job queue names the key that idle workers wait for, and a wait would cost each job two commits.
    if (isPush(command) || (this.#areAllOfScripts && isScriptOrTransaction(command))) return this.#bytes > BYTES_MAX;
    return accessRequestOf(command, request).keys?.some((key) => this.#pushes.has(`${keyspace} ${key}`)) ?? true;
  }
}
