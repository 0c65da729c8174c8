import { Buffer } from 'node:buffer';
import { assert } from '../../../base/assert.js';
import { CALLS } from '../../../commands/table.js';
import { equalsIgnoringCase } from '../request.js';
import { createAclCommand } from './acl.js';
import { CROSS_KEYSPACE_COMMANDS } from './cross-keyspace.js';
import { commandOf, GET, SET } from './calls.js';
import { CLIENT } from './client.js';
import { ASKING, CLUSTER } from './cluster.js';
import type { RespCommand } from './command.js';
import { CONFIG } from './config.js';
import { CONNECTION_COMMANDS, HTTP_WORDS } from './connection.js';
import { DEBUG } from './debug.js';
import { DIAGNOSTICS } from './diagnostics.js';
import { FUNCTION_CALLS } from './function-calls.js';
import { FUNCTION } from './functions.js';
import { HANDSHAKE_COMMANDS } from './handshake.js';
import { HOTKEYS } from './hot-keys.js';
import { INFO } from './info.js';
import { createCommandCommand } from './introspection.js';
import { ITERATION_COMMANDS } from './iteration.js';
import { MEMORY } from './memory.js';
import { OBJECT } from './object.js';
import { PUBSUB_COMMANDS } from './pubsub.js';
import { REFUSED } from './refused.js';
import { ROLE } from './role.js';
import { SCRIPT_COMMANDS } from './scripts.js';
import { SENTINEL } from './sentinel.js';
import { TRANSACTION_COMMANDS } from './transactions.js';
import { WAIT, WAITAOF } from './wait.js';

const BUCKETS = 256;
/** An upper bound for command names. Longer words are not looked up. */
const NAME_BYTES_MAX = 20;

/** Finds commands by the bytes of their name, in any case, without making a string of them. */
export class CommandRegistry {
  readonly all: readonly RespCommand[];
  readonly #byName = new Map<string, RespCommand>();
  readonly #buckets: RespCommand[][] = Array.from({ length: BUCKETS }, () => []);

  /** `hidden` commands are found but not listed. */
  constructor(commands: readonly RespCommand[], hidden: readonly RespCommand[]) {
    this.all = [...commands, createCommandCommand(this), createAclCommand(this)];
    for (const command of [...this.all, ...hidden]) {
      const { name } = command;
      assert(!this.#byName.has(name), `one command is named ${name}`);
      assert(/^[a-z:_-]+$/.test(name) && name.length <= NAME_BYTES_MAX, `${name} can be found by its bytes`);
      this.#byName.set(name, command);
      this.#buckets[hashName(Buffer.from(name), 0, name.length)]?.push(command);
    }
  }

  find(name: string): RespCommand | undefined {
    return this.#byName.get(name);
  }

  findBytes(buffer: Uint8Array, start: number, end: number): RespCommand | undefined {
    if (end - start > NAME_BYTES_MAX) return undefined;
    const bucket = this.#buckets[hashName(buffer, start, end)] as RespCommand[];
    for (let at = 0; at < bucket.length; at++) {
      const command = bucket[at] as RespCommand;
      if (equalsIgnoringCase(buffer, start, end, command.name)) return command;
    }
    return undefined;
  }
}

/** Hashes a name case-insensitively by setting bit 5. The final comparison resolves collisions of other bytes. */
function hashName(buffer: Uint8Array, start: number, end: number): number {
  let hash = end - start;
  for (let at = start; at < end; at++) hash = (hash * 31 + ((buffer[at] as number) | 32)) & (BUCKETS - 1);
  return hash;
}

/** Commands that add a shortcut, cursors or several keyspaces to what their definition does. */
const EXTENDED: readonly RespCommand[] = [GET, SET, OBJECT, ...ITERATION_COMMANDS, ...CROSS_KEYSPACE_COMMANDS];
const DERIVED = [...CALLS.values()].filter((spec) => !EXTENDED.some(({ name }) => name === spec.name)).map(commandOf);

export const COMMANDS = new CommandRegistry(
  [
    ...CONNECTION_COMMANDS,
    ...HANDSHAKE_COMMANDS,
    ...EXTENDED,
    ...DERIVED,
    CLIENT,
    CLUSTER,
    ASKING,
    CONFIG,
    INFO,
    ROLE,
    WAIT,
    WAITAOF,
    ...PUBSUB_COMMANDS,
    ...TRANSACTION_COMMANDS,
    ...SCRIPT_COMMANDS,
    FUNCTION,
    ...FUNCTION_CALLS,
    ...DIAGNOSTICS,
    HOTKEYS,
    DEBUG,
    MEMORY,
  ],
  [...HTTP_WORDS, SENTINEL, ...REFUSED],
);
