import { Buffer } from 'node:buffer';
import { createParser, type EventSourceMessage } from 'eventsource-parser';
import { KvorumError } from '../base/errors/error.js';
import { NO_BODY } from '../base/multiplex-format.js';
import type { Body } from './answers.js';
import { CallError, type StreamAnswer, type TextStream } from './http.js';
import { parseObject, refusalOf, withoutAnswer } from './problems.js';
import { rangesIn } from './watch-parts.js';
import type { WatchEndpoint as Endpoint, WatchTransport } from './watch-transport.js';

const PAUSE_MS = 20;
const PAUSE_MS_MAX = 1000;
/** The least time for an attempt. A shorter one would only replace the last refusal by a timeout. */
const LAST_ATTEMPT_MS = 50;

export interface StreamOptions {
  readonly path: string;
  readonly state: boolean;
  readonly isOfLease: boolean;
  /** The timeout of the watch, of which each attempt gets a share. */
  readonly timeoutMs: number;
}

/**
 * The successive connections of one part of a watch. Each is opened as a read is sent: at one replica after another,
 * with a short first attempt, and with a backoff only once all have been asked.
 */
export class WatchStream {
  readonly #requests: WatchTransport;
  readonly #options: StreamOptions;
  /** The replica that serves the stream, or did so last. */
  #endpoint: Endpoint | null = null;
  /** The replicas that the last redirect has named. */
  #holders: readonly Endpoint[] = [];
  #text: TextStream | null = null;
  /** The events that the last chunk has completed. */
  #parsed: EventSourceMessage[] = [];
  readonly #parser = createParser({ onEvent: (event) => void this.#parsed.push(event) });
  /** The events that `open` has read ahead. */
  #first: readonly EventSourceMessage[] | null = null;
  #reading: ((events: readonly EventSourceMessage[] | null) => void) | null = null;
  #opening: AbortController | null = null;
  #isClosed = false;
  /** The replica that has ended the last connection for lack of history, which is asked last. */
  #compactedAt: Endpoint | null = null;

  constructor(requests: WatchTransport, options: StreamOptions) {
    this.#requests = requests;
    this.#options = options;
  }

  /**
   * Opens a connection that continues after `id`, and throws if no replica will serve it, or none has by `untilMs`.
   * Returns the position at which the stream begins. Without it, a connection that broke before the first event would be
   * resumed from a later position.
   */
  async open(id: string | null, untilMs: number): Promise<string | null> {
    const opening = (this.#opening = new AbortController());
    if (this.#isClosed) opening.abort();
    try {
      return await this.#openAnywhere(id, untilMs, opening.signal);
    } finally {
      this.#opening = null;
    }
  }

  async #openAnywhere(id: string | null, untilMs: number, signal: AbortSignal): Promise<string | null> {
    const asked = new Set(this.#compactedAt === null ? [] : [this.#compactedAt]);
    // The last `compacted`, and the number of such answers. Another replica may still have the history.
    let compacted: KvorumError | null = null;
    let answers = 0;
    /** A redirect that has named several partitions. */
    let divisible: Body | null = null;
    for (let pauses = 0, timeouts = 0, endpoint = this.#choose(asked); ;) {
      signal.throwIfAborted();
      asked.add(endpoint);
      const error = await this.#attempt(endpoint, id, { signal, timeouts, untilMs });
      if (error === null) return id ?? startOf(this.#first);
      signal.throwIfAborted();
      if (isFinal(error) || this.#yieldsTo(error)) throw error;
      if (error.code === 'read_timeout') timeouts++;
      if (error.code === 'compacted') compacted = error;
      if (error === compacted) answers++;
      if ((rangesIn(error.extra)?.length ?? 0) > 1) divisible = error.extra ?? null;
      endpoint = this.#choose(asked);
      const isRoundOver = asked.has(endpoint);
      // The holders of all partitions may be down or lack their history, while each partition has a holder that serves.
      if (isRoundOver && divisible !== null)
        throw new KvorumError('crosses_partitions', undefined, { extra: divisible });
      if (isRoundOver && compacted !== null && answers >= this.#replicas) throw compacted;
      const pauseMs = isRoundOver ? Math.min(PAUSE_MS * 2 ** pauses++, PAUSE_MS_MAX) : 0;
      if (this.#requests.time.nowMs() + pauseMs + LAST_ATTEMPT_MS > untilMs) throw compacted ?? error;
      if (!isRoundOver) continue;
      asked.clear();
      await this.#requests.time.sleep(pauseMs, signal);
      endpoint = this.#choose(asked);
    }
  }

  /** A holder whose watch finds no room polls instead. It does not compete for that room, or turn other calls from the leader. */
  #yieldsTo({ code }: KvorumError): boolean {
    return this.#options.isOfLease && code === 'busy';
  }

  /** The number of replicas that may have the stream's history. */
  get #replicas(): number {
    return this.#holders.length > 0 ? this.#holders.length : this.#requests.replicas;
  }

  /** Prefers the last replica, at which alone a merging keyspace resumes, then the holders, then the order of reads. */
  #choose(asked: ReadonlySet<Endpoint>): Endpoint {
    const readers = this.#requests.readers(this.#options.isOfLease);
    const last = this.#endpoint === null ? [] : [this.#endpoint];
    const left = [...last, ...this.#holders, ...readers].filter((endpoint) => !asked.has(endpoint));
    return left.find(({ isFailing }) => !isFailing) ?? left[0] ?? readers[0];
  }

  /** Returns null if the stream is open, and otherwise the reason. */
  async #attempt(
    endpoint: Endpoint,
    id: string | null,
    { signal, timeouts, untilMs }: { signal: AbortSignal; timeouts: number; untilMs: number },
  ): Promise<KvorumError | null> {
    const { isOfLease, path, timeoutMs: totalMs } = this.#options;
    const headers = { accept: 'text/event-stream', ...(id !== null && { 'last-event-id': id }) };
    const hasOthers = this.#holders.length > 1 || this.#requests.replicas > 1;
    const limits = { hasOthers, timeouts, totalMs, untilMs };
    let answer: StreamAnswer;
    try {
      answer = await this.#requests.follow(endpoint, { path, headers, signal, isOfLease }, limits);
    } catch (error) {
      if (!(error instanceof CallError)) throw error;
      if (!signal.aborted) this.#requests.avoid(endpoint);
      return withoutAnswer(endpoint.base, false, error).error;
    }
    if (answer.stream === null) return this.#refused(endpoint, answer);
    endpoint.succeeded(answer.servedBy);
    this.#endpoint = endpoint;
    this.#text = answer.stream;
    this.#parser.reset();
    if (this.#isClosed) this.close();
    return id === null ? await this.#awaitStart() : null;
  }

  #refused(endpoint: Endpoint, answer: StreamAnswer): KvorumError {
    const document = parseObject(answer.body);
    if (answer.status === 307 && answer.location !== null) {
      const named = document?.['holders_http'];
      const urls = (Array.isArray(named) ? named.map(String) : [answer.location]).filter((url) => URL.canParse(url));
      this.#holders = urls.map((url) => this.#requests.endpointAt(new URL(url).origin));
      if (endpoint === this.#endpoint) this.#endpoint = null;
      const detail = `${endpoint.base} does not hold the keys, and no replica that does answers`;
      return new KvorumError('not_member', detail, { extra: document ?? {} });
    }
    const { error, noAnswer } = refusalOf(endpoint.base, false, answer, document);
    if (noAnswer || (isOfReplica(error) && !this.#yieldsTo(error))) this.#requests.avoid(endpoint);
    return error;
  }

  /** Reads the first event of a new watch. Returns the reason if the watch has not begun. */
  async #awaitStart(): Promise<KvorumError | null> {
    const events = await new Promise<readonly EventSourceMessage[] | null>((resolve) => this.read(resolve));
    const [first] = events ?? [];
    if (first !== undefined && first.event !== 'end') {
      this.#first = events;
      return null;
    }
    this.#text?.close();
    if (first?.event === 'end') return this.#problem(first);
    return new KvorumError('watch_ended', 'The connection broke before the watch had begun');
  }

  /** Passes the next events, at once or when there are some; null once the connection has broken. */
  read(then: (events: readonly EventSourceMessage[] | null) => void): void {
    const first = this.#first;
    this.#first = null;
    this.#reading = then;
    if (first !== null || this.#text === null) then(first);
    else this.#text.read(this.#onText);
  }

  readonly #onText = (text: string | null): void => {
    if (text === null) return this.#reading?.(null);
    this.#parsed = [];
    this.#parser.feed(text);
    if (this.#parsed.length === 0) this.#text?.read(this.#onText);
    else this.#reading?.(this.#parsed);
  };

  /** Ends a connection that has broken, or has sent the event `end`. Throws if the watch cannot go on. */
  async leave(end: EventSourceMessage | null): Promise<void> {
    this.#text?.close();
    const error = end === null ? null : this.#problem(end);
    if (error !== null && isFinal(error)) throw error;
    const endpoint = this.#endpoint;
    if (endpoint !== null && (error === null || isOfReplica(error))) this.#requests.avoid(endpoint);
    this.#compactedAt = error?.code === 'compacted' ? endpoint : null;
    await this.#requests.time.sleep(PAUSE_MS);
  }

  close(): void {
    this.#isClosed = true;
    this.#opening?.abort();
    this.#text?.close();
  }

  #problem(end: EventSourceMessage): KvorumError {
    const document = dataOf(end);
    const answer = { status: Number(document?.['status']), body: NO_BODY, session: null, servedBy: null };
    return refusalOf(this.#endpoint?.base ?? this.#requests.base, false, answer, document).error;
  }
}

function dataOf({ data }: EventSourceMessage): ReturnType<typeof parseObject> {
  return parseObject(Buffer.from(data));
}

function startOf(events: readonly EventSourceMessage[] | null): string | null {
  const first = events?.[0];
  return first?.event === 'progress' ? (first.id ?? null) : null;
}

function isFinal({ code, spec }: KvorumError): boolean {
  return spec.retry === 'never' || code === 'internal';
}

/** Whether an error is a reason for all requests to avoid the replica. */
function isOfReplica({ code, spec }: KvorumError): boolean {
  return code === 'no_leader' || code === 'busy' || (spec.retry === 'elsewhere' && code !== 'compacted');
}
