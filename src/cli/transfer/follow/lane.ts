import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import type { Command } from '../../../client/collections.js';
import type { KeyString } from '../../../kv/types.js';
import { shownKey } from '../key-limits.js';
import type { Checkpoint } from './checkpoint.js';
import { Fenced, type Marker, type Replies } from './marker.js';
import { rehearse } from './rehearsal.js';

/** The bounds of one request, with room for its JSON encoding. */
const REQUEST = { commands: LIMITS.batchOperations - 1, words: 100_000, bytes: LIMITS.requestBytes / 2 } as const;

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
}

/** A write whose value another partition provides, once that partition has applied the same command of the source. */
export interface Dependent {
  readonly origin: Origin;
  readonly after: Lane;
  readonly read: () => Promise<Write>;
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
  for (const [at, { command, key }] of writes.entries()) {
    const reply = replies[at];
    if (isKvorumError(reply)) throw cannotApply(command[0], key, `which failed here with "${reply.message}"`);
  }
}

/** The ordered writes to one partition. Each request commits the offsets together with their effects. */
export class Lane {
  /** True if a batch was committed whose replies, and so whose failed commands, are unknown. */
  hasLostReplies = false;
  readonly #marker: Marker<Offsets>;
  readonly #queue: (Write | Dependent)[] = [];
  /** Writes that an earlier run has committed, perhaps without reading their replies. */
  readonly #skipped: Write[] = [];
  #offsets: Offsets;

  private constructor(marker: Marker<Offsets>, offsets: Offsets) {
    this.#marker = marker;
    this.#offsets = offsets;
  }

  /** Rewrites the marker, which voids all requests of an earlier importer. */
  static async claim(marker: Marker<Offsets>, checkpoint: Checkpoint, resumes: boolean): Promise<Lane> {
    for (;;) {
      const stored = await marker.read();
      // Ownership is proved between the read and the swap, so a deposed importer cannot take the partition back.
      await checkpoint.save();
      const offsets = resumes ? (stored ?? {}) : {};
      try {
        await marker.commit(offsets);
        return new Lane(marker, offsets);
      } catch (error) {
        if (!(error instanceof Fenced)) throw error;
      }
    }
  }

  hasApplied({ master, offset }: Origin): boolean {
    return offset <= (this.#offsets[master] ?? -1);
  }

  /** Queues a write, unless the partition has applied it before a restart. */
  add(write: Write | Dependent): void {
    const { origin } = write;
    if (origin === undefined || !this.hasApplied(origin)) this.#queue.push(write);
    else if ('command' in write) this.#skipped.push(write);
  }

  get isFlushed(): boolean {
    return this.#queue.length + this.#skipped.length === 0;
  }

  /** Names a key of this partition that holds a value in transit. */
  transitKey({ master, offset }: Origin): KeyString {
    return `${this.#marker.key}:${master}:${offset}`;
  }

  /** Commits the queue up to the first write that must wait for another partition. */
  async flush(): Promise<void> {
    const skipped = this.#skipped.splice(0);
    if (skipped.length > 0) checkReplies(skipped, await rehearse(skipped.map(({ command }) => command)));
    for (;;) {
      let reads = 0;
      const end = this.#queue.findIndex(
        (each) => 'after' in each && (++reads > CONCURRENT_READS || !each.after.hasApplied(each.origin)),
      );
      const ready = this.#queue.splice(0, end === -1 ? Infinity : end);
      if (ready.length === 0) return;
      await this.#send(await Promise.all(ready.map((each) => ('after' in each ? each.read() : Promise.resolve(each)))));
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
    const offsets = { ...this.#offsets };
    for (const { origin } of writes) if (origin !== undefined) offsets[origin.master] = origin.offset;
    const commands = writes.map(({ command }) => command);
    const replies = await this.#marker.commit(offsets, commands).catch((error: unknown) => {
      if (!isKvorumError(error) || !/too_large|too_many|command_failed|bad_request|empty_key/.test(error.code))
        throw error;
      const [first] = writes;
      if (first === undefined || writes.length > 1) return null;
      throw cannotApply(first.command[0], first.key, `which the cluster refuses: ${error.message}`);
    });
    if (replies === null) {
      // A refused request has no effect. Halving it either fits the budget, or isolates the command at fault.
      const half = writes.length >> 1;
      await this.#commit(writes.slice(0, half));
      return await this.#commit(writes.slice(half));
    }
    this.#offsets = offsets;
    this.hasLostReplies ||= replies.length === 0;
    checkReplies(writes, replies.length === 0 ? await rehearse(commands) : replies);
  }

  /** Forgets the offsets, before a new snapshot. */
  async reset(): Promise<void> {
    this.#offsets = {};
    await this.#marker.commit(this.#offsets);
  }
}
