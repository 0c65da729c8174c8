import type { IncomingMessage } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { isKvorumError, KvorumError } from '../base/errors/error.js';
import { toItem, type Body, type GetResult } from './answers.js';
import type { Bytes } from './bytes.js';
import { EventParser, type StreamEvent } from './event-stream.js';
import { parseObject, refusalOf } from './problems.js';
import type { OpenStream, Requests } from './requests.js';

/** Replicas say every 5 s that they are there. */
const SILENCE_MS = 15_000;
const PAUSE_MS = 20;
const PAUSE_MS_MAX = 1000;

export interface WatchOptions {
  /** One key, or all keys that begin with `prefix` (empty: all keys). */
  readonly key?: Bytes;
  readonly prefix?: Bytes;
  /** Only the keys of this partition, and after a split those of its halves: where no replica holds all keys. */
  readonly partition?: number;
  /** The number of partitions that `partition` refers to; the present one when absent. With it a split between the starts of two watches does no harm. */
  readonly partitions?: number;
  /** Begins with the keys as they are now: see `synced` of an event. Without effect beside `after`. */
  readonly state?: boolean;
  /** First revision of interest; what is written from now on when absent. */
  readonly from?: number;
  /** `id` of an event, or `position` of a listing: the watch goes on behind it. */
  readonly after?: string;
  /** Ends the watch, which rejects with the signal's reason. */
  readonly signal?: AbortSignal;
  /** For the first replica to be found. After that the watch waits for one as long as it takes. */
  readonly timeoutMs?: number;
}

/** What one revision did to one key. */
export interface Change {
  readonly type: 'put' | 'delete' | 'expire';
  /** Null when the key is not UTF-8: use `keyBytes`. */
  readonly key: string | null;
  readonly keyBytes: Uint8Array;
  /** As it was put; null: it was deleted, or has expired. */
  readonly item: GetResult | null;
}

/** Everything that one revision did to the keys that are watched. */
export interface WatchEvent {
  /** For `after` of another watch. */
  readonly id: string;
  readonly revision: number;
  readonly changes: readonly Change[];
  /**
   * Only in the events that bring the present state, as puts and as changes of keys that came before. True in the last of them: all changes so
   * far add up to the state at its `id`.
   */
  readonly synced?: boolean;
}

/** What a watch needs beside the replicas. */
interface Start {
  readonly path: string;
  readonly after: string | undefined;
  readonly state: boolean;
  readonly signal: AbortSignal | undefined;
  readonly timeoutMs: number;
}

interface Connection extends OpenStream {
  readonly events: AsyncIterable<StreamEvent>;
}

/**
 * The changes of a key or a prefix, in order. When a replica is gone, or ends the watch, it goes on at another one: nothing is missed, and nothing
 * comes twice.
 */
export class Watch implements AsyncIterableIterator<WatchEvent>, AsyncDisposable {
  /** The watch has begun: everything that is written from now on comes. Rejects when it could not begin. */
  readonly ready: Promise<void>;
  readonly #requests: Requests;
  readonly #start: Start;
  readonly #controller = new AbortController();
  readonly #events: AsyncGenerator<WatchEvent, void, undefined>;
  readonly #forget: () => void;
  #id: string | null;
  /** Replicas that have forgotten what comes next, since one of them knew it. */
  #compacted = 0;
  /** Replicas that were asked for the present state and do not know that option. */
  #older = 0;

  constructor(requests: Requests, start: Start) {
    this.#requests = requests;
    this.#start = start;
    this.#id = start.after ?? null;
    const abort = (): void => this.#controller.abort();
    const ends = [start.signal, requests.closing];
    for (const signal of ends) signal?.addEventListener('abort', abort, { once: true });
    this.#forget = () => {
      for (const signal of ends) signal?.removeEventListener('abort', abort);
    };
    if (start.signal?.aborted === true) abort();
    const first = this.#connect(performance.now() + start.timeoutMs);
    this.ready = first.then(() => undefined);
    this.ready.catch(() => undefined); // `next` rejects as well.
    this.#events = this.#follow(first);
  }

  /** Where it stands: `id` of the last event, or a later one when nothing has changed since. Null: it has not begun. */
  get id(): string | null {
    return this.#id;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<WatchEvent, undefined>> {
    try {
      const { done, value } = await this.#events.next();
      if (done !== true) return { done: false, value };
    } catch (error) {
      this.close();
      const { signal } = this.#start;
      signal?.throwIfAborted();
      if (!this.#controller.signal.aborted || isKvorumError(error)) throw error;
    }
    this.#start.signal?.throwIfAborted();
    return { done: true, value: undefined };
  }

  return(): Promise<IteratorResult<WatchEvent, undefined>> {
    this.close();
    return Promise.resolve({ done: true, value: undefined });
  }

  /** Ends the watch, and a loop over it. */
  close(): void {
    this.#forget();
    this.#controller.abort();
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.close();
    return Promise.resolve();
  }

  async *#follow(first: Promise<Connection>): AsyncGenerator<WatchEvent, void, undefined> {
    const { signal } = this.#controller;
    for (let answer = await first; !signal.aborted; answer = await this.#connect(Infinity)) {
      try {
        for await (const event of answer.events) {
          if (event.name === 'end') throw this.#problem(event);
          this.#id = event.id ?? this.#id;
          this.#compacted = 0;
          if (event.name === 'message' || event.name === 'state') yield toEvent(event);
        }
        answer.broken();
      } catch (error) {
        if (isKvorumError(error)) await this.#pause(error, 0);
        if (!isKvorumError(error) || error.spec.retry !== 'safe') answer.broken();
      } finally {
        answer.response.destroy();
      }
    }
  }

  /**
   * A watch has begun when it knows its first id: without it, a connection that breaks before the first event is read would be replaced by
   * one that begins later.
   */
  async #begin(answer: OpenStream): Promise<Connection> {
    const events = eventsOf(answer.response);
    if (this.#id !== null) return { ...answer, events };
    const { value: first } = await events.next().catch(() => ({ value: undefined }));
    // A replica of an older version ignores `state`, and would send changes only.
    const isOlder =
      this.#start.state && first?.name === 'progress' && parseObject(Buffer.from(first.data))?.['synced'] !== false;
    if (first !== undefined && !isOlder) {
      if (first.name === 'progress') this.#id = first.id;
      return { ...answer, events: following(first, events) };
    }
    answer.response.destroy();
    this.#controller.signal.throwIfAborted();
    answer.broken();
    if (!isOlder) throw new KvorumError('watch_ended', 'The connection broke before the watch had begun');
    const code = ++this.#older < this.#requests.replicas ? 'watch_ended' : 'unsupported_operation';
    throw new KvorumError(code, 'A watch with state needs a newer version of Kvorum: upgrade the replicas');
  }

  async #connect(untilMs: number): Promise<Connection> {
    const { signal } = this.#controller;
    for (let pauses = 0; ; pauses++) {
      signal.throwIfAborted();
      const headers = { accept: 'text/event-stream', ...(this.#id !== null && { 'last-event-id': this.#id }) };
      try {
        const answer = await this.#requests.follow(this.#start.path, headers, { signal, timeoutMs: SILENCE_MS });
        return await this.#begin(this.#untilClosed(answer));
      } catch (error) {
        if (!isKvorumError(error) || performance.now() >= untilMs) throw error;
        await this.#pause(error, pauses);
      }
    }
  }

  #untilClosed(answer: OpenStream): OpenStream {
    const { response } = answer;
    const { signal } = this.#controller;
    const destroy = (): void => void response.destroy();
    signal.addEventListener('abort', destroy, { once: true });
    response.once('close', () => signal.removeEventListener('abort', destroy));
    if (signal.aborted) destroy();
    return answer;
  }

  /** Throws the error when it is no use to try again. */
  async #pause(error: KvorumError, pauses: number): Promise<void> {
    const { signal } = this.#controller;
    signal.throwIfAborted();
    if (error.code === 'compacted' && ++this.#compacted >= this.#requests.replicas) throw error;
    if (error.spec.retry === 'never' || error.code === 'internal') throw error;
    await sleep(Math.min(PAUSE_MS * 2 ** pauses, PAUSE_MS_MAX), undefined, { signal });
  }

  #problem({ data }: StreamEvent): KvorumError {
    const document = parseObject(Buffer.from(data));
    const status = Number(document?.['status']);
    const answer = { status, body: Buffer.of(), session: null, servedBy: null };
    return refusalOf(this.#requests.base, false, answer, document).error;
  }
}

async function* eventsOf(response: IncomingMessage): AsyncGenerator<StreamEvent, void, undefined> {
  const parser = new EventParser();
  for await (const piece of response.setEncoding('utf8') as AsyncIterable<string>) yield* parser.push(piece);
}

async function* following(
  first: StreamEvent,
  rest: AsyncIterable<StreamEvent>,
): AsyncGenerator<StreamEvent, void, undefined> {
  yield first;
  yield* rest;
}

function toEvent({ data, id }: StreamEvent): WatchEvent {
  const { changes, revision, synced } = JSON.parse(data) as Body;
  const event = { id: id ?? '', revision: Number(revision), changes: (changes as readonly Body[]).map(toChange) };
  return typeof synced === 'boolean' ? { ...event, synced } : event;
}

function toChange(body: Body): Change {
  const type = body['type'] as Change['type'];
  const item = toItem(body);
  return { type, key: item.key, keyBytes: item.keyBytes, item: type === 'put' ? item : null };
}
