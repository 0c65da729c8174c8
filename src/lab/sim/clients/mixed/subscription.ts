import type { KvorumError } from '../../../../base/errors/error.js';
import { pick } from '../../plan/random.js';
import type { SimProcess } from '../../world/types.js';
import type { ClientParts } from './client.js';
import type { WatchMessage, WatchRequest } from './messages.js';

/** Connection lifetimes. The client then disconnects, as a proxy or restart would cause, and resumes by event id. */
const CONNECTION_MS = [150, 600, 2000, 5000] as const;
/** Timeout for the first message on a connection. */
const OPEN_MS = 1000;
const PAUSE_MS = 30;

export interface Subscriber {
  /** Called when a replica accepts the watch, initially or on resumption. */
  onOpened(opened: Extract<WatchMessage, { type: 'opened' }>): void;
  onEvent(event: Extract<WatchMessage, { type: 'event' }>): void;
  onState?(page: Extract<WatchMessage, { type: 'state' }>): void;
  /** Called when the watch ends for good. */
  onEnded(error: KvorumError): void;
}

/** A watch that moves between replicas with its last event id, following the rules of the real client. */
export class Subscription {
  readonly #parts: ClientParts;
  readonly #watched: Omit<WatchRequest, 'lastId'>;
  readonly #subscriber: Subscriber;
  #lastId: string | null = null;
  /** The history that issued the last id. */
  #history = 0;
  /** The current connection's opening message, held until the first id arrives, which starts the watch. */
  #opened: Extract<WatchMessage, { type: 'opened' }> | null = null;
  #compacted = 0;
  #disconnect: () => void = () => undefined;
  #cancelTimer: () => void = () => undefined;

  constructor(parts: ClientParts, watched: Omit<WatchRequest, 'lastId'>, subscriber: Subscriber) {
    this.#parts = parts;
    this.#watched = watched;
    this.#subscriber = subscriber;
    this.#connect();
  }

  close(): void {
    this.#disconnect();
    this.#cancelTimer();
    this.#disconnect = () => undefined;
  }

  #connect(): void {
    const { cluster, connection, prng } = this.#parts;
    const to = pick(prng, cluster.replicas);
    this.#connectAfter(OPEN_MS);
    if (connection.isCutOff) return;
    const request = { ...this.#watched, lastId: this.#lastId };
    this.#disconnect = cluster.watch(to, request, (message) => this.#onMessage(to, message));
  }

  #connectAfter(delayMs: number): void {
    this.#cancelTimer();
    this.#cancelTimer = this.#parts.cluster.after(delayMs, () => {
      this.close();
      this.#connect();
    });
  }

  #onMessage(from: SimProcess, message: WatchMessage): void {
    const { cluster, connection, prng } = this.#parts;
    cluster.trace?.(connection.name, `${from.id}: watch: ${describe(message)}`);
    if (message.type === 'failed') return this.#onFailed(message.error);
    if (message.type === 'opened') {
      this.#opened = message;
      return this.#connectAfter(pick(prng, CONNECTION_MS));
    }
    const opened = this.#opened;
    this.#opened = null;
    this.#lastId = message.id;
    this.#history = opened?.history ?? this.#history;
    this.#compacted = 0;
    if (opened !== null) this.#subscriber.onOpened(opened);
    if (message.type === 'event') this.#subscriber.onEvent(message);
    else if (message.type === 'state') this.#subscriber.onState?.(message);
  }

  /** Reconnects or ends the watch. After `compacted`, another replica may still hold the changes. */
  #onFailed(error: KvorumError): void {
    const { cluster } = this.#parts;
    this.close();
    const isFinal =
      error.code === 'compacted' ? ++this.#compacted >= cluster.replicas.length : error.spec.retry === 'never';
    if (isFinal) this.#subscriber.onEnded(error);
    else this.#connectAfter(PAUSE_MS);
  }
}

function describe(message: WatchMessage): string {
  if (message.type === 'failed') return `${message.error.code}: ${message.error.message}`;
  if (message.type === 'opened') return `opened with ${message.partitions} partitions (history ${message.history})`;
  const keys = 'changes' in message ? message.changes.map(({ key }) => key) : [];
  return [message.type, message.id, ...keys].join(' ');
}
