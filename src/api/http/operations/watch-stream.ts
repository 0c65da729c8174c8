import { Buffer } from 'node:buffer';
import type { ServerResponse } from 'node:http';
import type { KvorumError } from '../../../base/errors/error.js';
import { performance } from '../../../base/timers.js';
import { collectionLength } from '../../../kv/collections/header.js';
import type { Change } from '../../../state-machine/index.js';
import type { OpenedWatch, WatchSink } from '../../../replica/streams/watch/keyspace-watch.js';
import { UNCOUNTED_BYTES, type StreamBudgets } from '../middleware/buffer-budget.js';
import { keyMembers, valueChunks } from '../format/bytes.js';
import { itemMembers, revisionMembers } from '../views/item.js';
import { problemDocument } from '../format/problem.js';

/** The reconnection delay that the stream announces to browsers. */
const RETRY_MS = 500;

/** Encoded events, shared by all watches that receive the same changes. */
const documents = new WeakMap<readonly Change[], string>();

/** Larger events are encoded incrementally, as the client reads them: JSON can expand a byte to six characters. */
const EAGER_BYTES = 16 * 1024;
/** Value bytes that are encoded in one step, and characters collected for one write. A multiple of 3, for base64. */
const CHUNK_BYTES = 24 * 1024;

/** A change of a collection is no `put`, which a client that knows only strings would read as an empty value. */
function changeJson({ hasExpired, item, key }: Change): string {
  if (item?.type !== undefined) {
    const collection = `"value_type":"${item.type}","length":${collectionLength(item)}`;
    return `{"type":"update",${keyMembers(key)},${collection},${revisionMembers(item)}}`;
  }
  if (item !== null) return `{"type":"put",${keyMembers(key)},${itemMembers(item)}}`;
  return `{"type":"${hasExpired === true ? 'expire' : 'delete'}",${keyMembers(key)}}`;
}

function changesMember(changes: readonly Change[]): string {
  return `"changes":[${changes.map(changeJson).join(',')}]`;
}

function bytesOf(changes: readonly Change[]): number {
  return changes.reduce((sum, { item, key }) => sum + key.length + (item === null ? 0 : item.end - item.start), 0);
}

function* chunksOf(head: string, changes: readonly Change[]): Generator<string> {
  let text = `${head}"changes":[`;
  for (const [at, change] of changes.entries()) {
    const { item, key } = change;
    if (at > 0) text += ',';
    if (item === null || item.type !== undefined || item.end - item.start <= CHUNK_BYTES) text += changeJson(change);
    else {
      yield `${text}{"type":"put",${keyMembers(key)},`;
      yield* valueChunks(item, CHUNK_BYTES);
      text = `,${revisionMembers(item)}}`;
    }
    if (text.length < CHUNK_BYTES) continue;
    yield text;
    text = '';
  }
  yield `${text}]`;
}

function documentOf(changes: readonly Change[]): string {
  const known = documents.get(changes);
  if (known !== undefined) return known;
  const text = `{"revision":${changes[0]?.revision ?? 0},${changesMember(changes)}}`;
  documents.set(changes, text);
  return text;
}

/**
 * Sends a watch as server-sent events (HTML, section 9.2). Changes that a slow client has not read stay in the history
 * of the groups, and are not buffered here.
 */
export class WatchStream implements WatchSink {
  readonly #response: ServerResponse;
  readonly #requestId: string;
  readonly #watch: OpenedWatch;
  readonly #budgets: StreamBudgets;
  #text = `retry: ${RETRY_MS}\n`;
  /** Queued output that precedes `#text`: large events, and long runs of small ones. */
  readonly #unsent: Iterator<string>[] = [];
  #blockedSinceMs: number | null = null;
  /**
   * Bytes of unsent pages of the initial state. Unlike changes, they are not shared with the history and other watches.
   */
  #stateBytes = 0;
  /** Bytes charged to the client's buffer budget while it is not reading. */
  #countedBytes = 0;
  #ended = false;

  constructor(response: ServerResponse, requestId: string, watch: OpenedWatch, budgets: StreamBudgets) {
    this.#response = response;
    this.#requestId = requestId;
    this.#watch = watch;
    this.#budgets = budgets;
    response.on('drain', () => {
      this.#blockedSinceMs = null;
      this.#count(0);
      this.#resume();
    });
    response.once('close', () => {
      this.#close();
      this.#count(0);
    });
  }

  readonly #resume = (): void => {
    if (this.flush()) this.#watch.resume();
  };

  /** The time at which the client stopped reading; null while it reads. */
  get blockedSinceMs(): number | null {
    return this.#blockedSinceMs;
  }

  onChanges(id: string, changes: readonly Change[]): void {
    if (bytesOf(changes) > EAGER_BYTES)
      return this.#defer(`id: ${id}\ndata: {"revision":${changes[0]?.revision ?? 0},`, changes, '}\n\n');
    this.#append(`id: ${id}\ndata: ${documentOf(changes)}\n\n`);
  }

  #append(event: string): void {
    this.#text += event;
    if (this.#text.length < 2 * CHUNK_BYTES) return;
    this.#unsent.push([this.#text].values());
    this.#text = '';
  }

  #defer(head: string, changes: readonly Change[], tail: string): void {
    this.#unsent.push(chunksOf(this.#text + head, changes));
    this.#text = tail;
  }

  onState(id: string, changes: readonly Change[], synced: boolean): void {
    const revision = changes.reduce((highest, change) => Math.max(highest, change.revision), 0);
    const head = `event: state\nid: ${id}\ndata: {"revision":${revision},`;
    const tail = `,"synced":${synced}}\n\n`;
    const bytes = bytesOf(changes);
    if (bytes <= EAGER_BYTES) return this.#append(head + changesMember(changes) + tail);
    this.#stateBytes += bytes;
    this.#defer(head, changes, tail);
  }

  onProgress(id: string, revision: number, synced: boolean): void {
    this.#text += `event: progress\nid: ${id}\ndata: {"revision":${revision}${synced ? '' : ',"synced":false'}}\n\n`;
  }

  flush(): boolean {
    if (this.#ended) return false;
    const { turn } = this.#budgets;
    for (let event = this.#unsent[0]; event !== undefined; event = this.#unsent[0]) {
      if (this.#blockedSinceMs !== null || !turn.admits(this.#resume)) return false;
      const piece = event.next();
      if (piece.done === true) this.#unsent.shift();
      else turn.spend(this.#write(piece.value));
    }
    this.#stateBytes = 0;
    const text = this.#text;
    this.#text = '';
    if (text !== '') this.#write(text);
    return this.#blockedSinceMs === null;
  }

  /**
   * Writes text as a Buffer, since a string would stay on the heap until the client reads it. Returns the byte count.
   */
  #write(text: string): number {
    const bytes = Buffer.from(text);
    if (this.#response.write(bytes)) return bytes.length;
    this.#blockedSinceMs ??= performance.now();
    const { buffers, holder } = this.#budgets;
    const heldBytes = this.#response.writableLength + this.#stateBytes;
    if (buffers.isOverrun(holder)) this.#response.destroy();
    else if (heldBytes > UNCOUNTED_BYTES) this.#count(heldBytes);
    return bytes.length;
  }

  #count(bytes: number): void {
    this.#budgets.buffers.count(this.#budgets.holder, bytes - this.#countedBytes);
    this.#countedBytes = bytes;
  }

  /** Ends the stream with an event that gives the reason. The client may resume from its last id. */
  onEnd(reason: KvorumError): void {
    if (this.#ended) return;
    this.#close();
    // Clients discard a truncated event, and resume from the one before it.
    if (this.#unsent.length > 0) return void this.#response.end();
    this.#response.end(`${this.#text}event: end\ndata: ${problemDocument(reason, this.#requestId)}\n\n`);
  }

  #close(): void {
    this.#ended = true;
    this.#watch.close();
  }
}
