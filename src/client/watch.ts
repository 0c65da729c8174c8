import type { EventSourceMessage } from 'eventsource-parser';
import { isKvorumError } from '../base/errors/error.js';
import { onAbort } from '../base/on-abort.js';
import { toItem, type Body, type GetResult } from './answers.js';
import type { Bytes } from './bytes.js';
import type { KeyPrefix } from './key-prefix.js';
import { idOf, isWithinState, partsAfter, rangesIn, type Named, type Part } from './watch-parts.js';
import { WatchStream } from './watch-stream.js';
import type { WatchTransport } from './watch-transport.js';

export interface WatchOptions {
  /** One key, or all keys that begin with `prefix` (empty: all keys). */
  readonly key?: Bytes;
  readonly prefix?: Bytes;
  /** Limits the watch to one partition, and after a split to its children. */
  readonly partition?: number;
  /**
   * The partition count that `partition` refers to; by default the current one. Setting it makes several watches
   * consistent even if a split happens between their starts.
   */
  readonly partitions?: number;
  /** Begin with the current state of the keys (see WatchEvent.synced). Ignored with `after`. */
  readonly state?: boolean;
  /** The first revision to deliver. By default the watch starts with the next write. */
  readonly from?: number;
  /** The event `id` or scan `position` after which the watch resumes. */
  readonly after?: string;
  /** A signal that cancels the watch, which rejects with its reason. */
  readonly signal?: AbortSignal;
  /** The timeout for the first connection. Reconnects are retried indefinitely. */
  readonly timeoutMs?: number;
}

/** The change of one key in one revision. */
export interface Change {
  /** `put` writes a string. `update` creates or changes a collection, whose item has a `type` and a `length`. */
  readonly type: 'put' | 'update' | 'delete' | 'expire';
  /** The key as text; null if it is not UTF-8 (use `keyBytes`). */
  readonly key: string | null;
  readonly keyBytes: Uint8Array;
  /** The item after a put or update; null for a delete or expiry. */
  readonly item: GetResult | null;
}

/** All changes of one revision to the watched keys. Only a flush of more than 10,000 keys may take several events. */
export interface WatchEvent {
  /** The event's position, for the `after` option of another watch. */
  readonly id: string;
  readonly revision: number;
  readonly changes: readonly Change[];
  /**
   * Set only on the events of the initial state, which carry puts and changes to keys already sent. True on the last of
   * them: the changes so far then add up to the state at its `id`.
   */
  readonly synced?: boolean;
}

/** The parameters of a watch. */
interface Start {
  readonly pathOf: (range: Named) => string;
  readonly named: Named;
  readonly keyPrefix: KeyPrefix;
  readonly after: string | undefined;
  readonly state: boolean;
  readonly isOfLease: boolean;
  readonly signal: AbortSignal | undefined;
  readonly timeoutMs: number;
}

/** A part that is being followed. It reads no further until the consumer has taken the events that it has received. */
interface Reader {
  readonly part: Part;
  readonly stream: WatchStream;
  readonly onEvents: (events: readonly EventSourceMessage[] | null) => void;
  events: readonly EventSourceMessage[];
  /** The index of the next event. */
  at: number;
}

type Result = IteratorResult<WatchEvent, undefined>;

const NO_EVENTS: readonly EventSourceMessage[] = [];
const DONE: Result = Object.freeze({ done: true, value: undefined });

/**
 * The changes of a key or prefix, in order within each partition. If a replica fails or ends the stream, or partitions
 * move or split, the watch resumes without gaps or duplicates.
 */
export class Watch implements AsyncIterableIterator<WatchEvent>, AsyncDisposable {
  /** Resolves once the watch is established, so that every later write is delivered. Rejects if it cannot start. */
  readonly ready: Promise<void>;
  readonly #requests: WatchTransport;
  readonly #start: Start;
  readonly #parts: Part[];
  readonly #streams = new Set<WatchStream>();
  /** The readers whose next event waits for the consumer, in the order of its arrival. */
  readonly #offering: Reader[] = [];
  /** The calls of `next` that wait for an event. */
  readonly #takers: ((result: Result | Promise<Result>) => void)[] = [];
  readonly #stopListening: readonly ((() => void) | undefined)[];
  /** No event is delivered before all parts have begun, since its id could not resume the others. */
  #isReady = false;
  #isClosed = false;
  /** The error that `next` has yet to throw. */
  #failure: { readonly error: unknown } | null = null;

  constructor(requests: WatchTransport, start: Start) {
    this.#requests = requests;
    this.#start = start;
    this.#parts = partsAfter(start.after, start.named);
    const close = (): void => this.close();
    this.#stopListening = [start.signal, requests.closing].map((signal) => signal && onAbort(signal, close));
    if (start.signal?.aborted === true) close();
    this.ready = this.#begin();
    this.ready.catch(() => undefined); // Avoid an unhandled rejection; `next` reports the same error.
  }

  /**
   * The current position: the `id` of the last event, or a later one if nothing changed since. Null before the start.
   */
  get id(): string | null {
    return idOf(this.#parts);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<Result> {
    if (this.#isClosed) return this.#last();
    return new Promise((resolve) => {
      this.#takers.push(resolve);
      this.#deliver();
    });
  }

  return(): Promise<Result> {
    this.close();
    return Promise.resolve(DONE);
  }

  /** Ends the watch, and a loop over it. */
  close(): void {
    this.#isClosed = true;
    for (const stop of this.#stopListening) stop?.();
    for (const stream of this.#streams) stream.close();
    this.#offering.length = 0;
    for (const taker of this.#takers.splice(0)) taker(this.#last());
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.close();
    return Promise.resolve();
  }

  async #last(): Promise<Result> {
    const failure = this.#failure;
    this.#failure = null;
    this.#start.signal?.throwIfAborted();
    if (failure !== null) throw failure.error;
    return DONE;
  }

  #fail(error: unknown): void {
    if (this.#isClosed) return;
    this.#failure = { error };
    this.close();
  }

  async #begin(): Promise<void> {
    const untilMs = this.#requests.time.nowMs() + this.#start.timeoutMs;
    try {
      await Promise.all(this.#parts.map((part) => this.#launch(part, untilMs)));
    } catch (error) {
      this.#fail(error);
      this.#start.signal?.throwIfAborted();
      throw error;
    }
    this.#isReady = true;
    this.#deliver();
  }

  /** Opens a part, and leaves it running. */
  async #launch(part: Part, untilMs: number): Promise<void> {
    const { isOfLease, named, pathOf, state, timeoutMs } = this.#start;
    const stream = new WatchStream(this.#requests, { path: pathOf(part.range ?? named), state, timeoutMs, isOfLease });
    this.#streams.add(stream);
    if (this.#isClosed) stream.close();
    if (await this.#open(part, stream, untilMs)) this.#follow(part, stream);
  }

  /** Opens the stream of a part. Returns false if smaller parts have taken its place. */
  async #open(part: Part, stream: WatchStream, untilMs: number): Promise<boolean> {
    try {
      part.id = await stream.open(part.id, untilMs);
      return true;
    } catch (error) {
      if (!isKvorumError(error) || error.code !== 'crosses_partitions') throw error;
      const ranges = rangesIn(error.extra) ?? [];
      const parts = ranges.map((range) => ({ range, id: part.id }));
      if (parts.length < 2) throw error;
      this.#streams.delete(stream);
      this.#parts.splice(this.#parts.indexOf(part), 1, ...parts);
      await Promise.all(parts.map((one) => this.#launch(one, untilMs)));
      return false;
    }
  }

  #follow(part: Part, stream: WatchStream): void {
    const onEvents: Reader['onEvents'] = (events) => {
      reader.events = events ?? NO_EVENTS;
      reader.at = 0;
      if (events === null) void this.#reopen(reader, null);
      else this.#advance(reader);
      this.#deliver();
    };
    const reader: Reader = { part, stream, onEvents, events: NO_EVENTS, at: 0 };
    stream.read(onEvents);
  }

  /** Goes to a reader's next event with changes, and offers that to the consumer. */
  #advance(reader: Reader): void {
    const { events, part } = reader;
    if (this.#isClosed) return;
    for (let event = events[reader.at]; event !== undefined; event = events[++reader.at]) {
      const { event: name = 'message' } = event;
      if (name === 'message' || name === 'state') return void this.#offering.push(reader);
      if (name === 'end') return void this.#reopen(reader, event);
      part.id = event.id ?? part.id;
    }
    reader.events = NO_EVENTS;
    reader.stream.read(reader.onEvents);
  }

  async #reopen({ onEvents, part, stream }: Reader, end: EventSourceMessage | null): Promise<void> {
    if (this.#isClosed) return;
    try {
      await stream.leave(end);
      if (await this.#open(part, stream, Infinity)) stream.read(onEvents);
    } catch (error) {
      this.#fail(error);
    }
  }

  #deliver(): void {
    while (this.#isReady && this.#takers.length > 0) {
      const reader = this.#offering.shift();
      const event = reader?.events[reader.at++];
      if (reader === undefined || event === undefined) return;
      try {
        const value = this.#take(reader.part, event);
        this.#takers.shift()?.({ done: false, value });
      } catch (error) {
        this.#fail(error);
      }
      this.#advance(reader);
    }
  }

  #take(part: Part, event: EventSourceMessage): WatchEvent {
    const { changes, revision, synced } = JSON.parse(event.data) as Body;
    const own = (changes as readonly Body[]).map((change) => toChange(this.#start.keyPrefix.strip(change)));
    part.id = event.id ?? part.id;
    const taken = { id: this.id ?? '', revision: Number(revision), changes: own };
    // The initial state lasts until the last part has sent its own.
    if (part.range !== null && this.#parts.some(isWithinState)) return { ...taken, synced: false };
    return typeof synced === 'boolean' ? { ...taken, synced } : taken;
  }
}

function toChange(body: Body): Change {
  const type = body['type'] as Change['type'];
  const item = toItem(type === 'update' ? { ...body, type: body['value_type'] } : body);
  return { type, key: item.key, keyBytes: item.keyBytes, item: type === 'put' || type === 'update' ? item : null };
}
