import { Buffer } from 'node:buffer';
import type { ErrorCode } from '../../../base/errors/catalogue.js';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { shownKey } from '../../../base/visible.js';
import type { KeyString } from '../../../kv/types.js';
import { allEnded, type Command, type Replies } from './cluster.js';

/** The errors with which the cluster refuses a request for its size or content, so that a retry cannot succeed. */
const REFUSED_CONTENT: ReadonlySet<ErrorCode> = new Set([
  'bad_request',
  'command_failed',
  'empty_key',
  'headers_too_large',
  'key_too_large',
  'request_too_large',
  'too_many_operations',
  'value_too_large',
  'value_would_be_too_large',
] as const);

/** The bounds of one request, with room for the marker's calls and the JSON encoding. */
const REQUEST = { commands: LIMITS.batchOperations - 3, words: 100_000, bytes: LIMITS.requestBytes / 2 } as const;

const CONCURRENT_READS = 64;

/** The offset in each master's stream up to which a partition has applied its commands. */
export type Offsets = Readonly<Record<number, number>>;

/** The place of a command in the stream of a master. */
export interface Origin {
  readonly master: number;
  readonly offset: number;
}

export interface Write {
  readonly command: Command;
  /** The first key, which selects the partition and appears in errors. */
  readonly key: KeyString;
  /** Absent for an idempotent write of the importer's own. */
  readonly origin?: Origin;
  /** The source's command for errors, if `command` is a private call. */
  readonly name?: string;
}

/** A write whose value another partition provides, once that partition has applied the same command of the source. */
export interface Dependent {
  readonly origin: Origin;
  readonly after: Lane;
  readonly read: () => Promise<Write>;
}

/** A value that waits in its partition until another one has stored it. */
export interface Transit {
  readonly park: Command;
  readonly drop: Command;
  /** Reads the value's DUMP and its expiry. */
  read(): Promise<Replies>;
}

/** The partition of a lane. */
export interface LaneStore {
  readonly offsets: Offsets;
  /** As `Swapped.commit` (marker.ts). */
  commit(offsets: Offsets, commands: readonly Command[]): Promise<Replies>;
  transit(source: KeyString, origin: Origin, isCopy: boolean): Transit;
}

export function keyBytes(key: KeyString): Buffer {
  return Buffer.from(key, 'latin1');
}

/** The error for a command of the source that the cluster cannot apply. */
export function cannotApply(name: string, key: KeyString | undefined, why: string): KvorumError {
  const subject = `${name.toUpperCase()}${key === undefined ? '' : ` on the key ${shownKey(key)}`}`;
  return new KvorumError('data_left_out', `The source ran ${subject}, ${why}. To start over, add --overwrite`);
}

function bytesOf({ command }: Write): number {
  return command.reduce<number>((sum, word) => sum + (word instanceof Uint8Array ? word : String(word)).length, 0);
}

function checkReplies(writes: readonly Write[], replies: Replies): void {
  for (const [at, { command, key, name = command[0] }] of writes.entries()) {
    const reply = replies[at];
    if (isKvorumError(reply)) throw cannotApply(name, key, `which failed here with "${reply.message}"`);
  }
  const failure = replies.find(isKvorumError);
  if (failure !== undefined) throw failure;
}

/** The ordered writes to one partition. Each request commits the offsets together with their effects. */
export class Lane {
  readonly store: LaneStore;
  readonly #queue: (Write | Dependent)[] = [];

  constructor(store: LaneStore) {
    this.store = store;
  }

  hasApplied({ master, offset }: Origin): boolean {
    return offset <= (this.store.offsets[master] ?? -1);
  }

  /** Queues a write, unless the partition has applied it before a restart. */
  add(write: Write | Dependent): void {
    const { origin } = write;
    if (origin === undefined || !this.hasApplied(origin)) this.#queue.push(write);
  }

  get isFlushed(): boolean {
    return this.#queue.length === 0;
  }

  /** Commits the queue up to the first write that must wait for another partition. */
  async flush(): Promise<void> {
    for (;;) {
      let reads = 0;
      const end = this.#queue.findIndex(
        (each) => 'after' in each && (++reads > CONCURRENT_READS || !each.after.hasApplied(each.origin)),
      );
      const ready = this.#queue.splice(0, end === -1 ? Infinity : end);
      if (ready.length === 0) return;
      await this.#send(await allEnded(ready.map((each) => ('after' in each ? each.read() : Promise.resolve(each)))));
    }
  }

  async #send(writes: Write[]): Promise<void> {
    while (writes.length > 0) {
      let [words, bytes] = [0, 0];
      const end = writes.findIndex((write, at) => {
        words += write.command.length;
        bytes += bytesOf(write);
        return at > 0 && (at >= REQUEST.commands || words > REQUEST.words || bytes > REQUEST.bytes);
      });
      await this.#commit(writes.splice(0, end === -1 ? Infinity : end));
    }
  }

  async #commit(writes: readonly Write[]): Promise<void> {
    const offsets = { ...this.store.offsets };
    for (const { origin } of writes) if (origin !== undefined) offsets[origin.master] = origin.offset;
    const commands = writes.map(({ command }) => command);
    const replies = await this.store.commit(offsets, commands).catch((error: unknown) => {
      if (!isKvorumError(error) || !REFUSED_CONTENT.has(error.code)) throw error;
      const [first] = writes;
      if (first === undefined || writes.length > 1) return null;
      throw cannotApply(first.name ?? first.command[0], first.key, `which the cluster refuses: ${error.message}`);
    });
    if (replies === null) {
      // A refused request has no effect. Halving it either fits the budget, or isolates the command at fault.
      const half = writes.length >> 1;
      await this.#commit(writes.slice(0, half));
      return await this.#commit(writes.slice(half));
    }
    checkReplies(writes, replies);
  }
}
