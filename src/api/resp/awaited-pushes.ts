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

/** True for a write that may add elements to one of its keys. */
export function mayPush(command: RespCommand): boolean {
  const call = ALL_CALLS.get(command.name);
  return (
    command.group === 'scripting' || command.name === 'exec' || call?.creates === true || call?.removes === 'moves'
  );
}

/** A connection's unanswered pushes to keys for which clients wait (replica/streams/blocking/DESIGN.md). */
export class AwaitedPushes {
  #pushes: (Push & { readonly slot: number })[] = [];
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#pushes.length === 0;
  }

  add(keyspace: string, key: KeyString, command: RespCommand, request: Request, slot: number): void {
    this.#pushes.push({ keyspace, key, supply: isPush(command) ? request.count - 2 : UNKNOWN_SUPPLY, slot });
    this.#bytes += PUSH_BYTES + key.length;
  }

  /** Removes the pushes that have their outcome, and sums them up by key. */
  takeSettled(isPending: (slot: number) => boolean): readonly Push[] {
    const settled = new Map<string, Push>();
    this.#pushes = this.#pushes.filter(({ key, keyspace, slot, supply }) => {
      if (isPending(slot)) return true;
      const id = `${keyspace} ${key}`;
      settled.set(id, { keyspace, key, supply: Math.min((settled.get(id)?.supply ?? 0) + supply, UNKNOWN_SUPPLY) });
      this.#bytes -= PUSH_BYTES + key.length;
      return false;
    });
    return [...settled.values()];
  }

  /** True if the command has to wait until those clients are served. One without keys, such as EXEC, may use any key. */
  hold(keyspace: string, command: RespCommand, request: Request): boolean {
    if (isPush(command)) return this.#bytes > BYTES_MAX;
    const { keys, range, takesKeys } = accessRequestOf(command, request);
    if (!takesKeys || range !== undefined || command.group === 'scripting') return true;
    const pushed = new Set(this.#pushes.flatMap((push) => (push.keyspace === keyspace ? push.key : [])));
    return keys.some((key) => pushed.has(key));
  }
}
