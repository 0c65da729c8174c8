import { Buffer } from 'node:buffer';
import type { ServerResponse } from 'node:http';
import type { KvorumError } from '../../base/errors/error.js';
import type { Change } from '../../kv/index.js';
import type { KeyspaceWatch, WatchSink } from '../../replica/watch/keyspace-watch.js';
import { keyMembers } from './bytes.js';
import { itemMembers } from './item-view.js';
import { problemDocument } from './problem.js';

/** How long a browser waits before it watches again. */
const RETRY_MS = 500;

/** The same changes go to all who watch the same. */
const documents = new WeakMap<readonly Change[], string>();

/** Events with more bytes of keys and values are encoded as the client takes them: JSON makes up to six characters of a byte. */
const AT_ONCE_BYTES = 16 * 1024;

function changeJson({ hasExpired, item, key }: Change): string {
  if (item !== null) return `{"type":"put",${keyMembers(key)},${itemMembers(item)}}`;
  return `{"type":"${hasExpired === true ? 'expire' : 'delete'}",${keyMembers(key)}}`;
}

function changesMember(changes: readonly Change[]): string {
  return `"changes":[${changes.map(changeJson).join(',')}]`;
}

function isLarge(changes: readonly Change[]): boolean {
  return (
    changes.reduce((sum, { item, key }) => sum + key.length + (item === null ? 0 : item.end - item.start), 0) >
    AT_ONCE_BYTES
  );
}

function* piecesOf(head: string, changes: readonly Change[]): Generator<string> {
  yield `${head}"changes":[`;
  for (const [at, change] of changes.entries()) yield `${at === 0 ? '' : ','}${changeJson(change)}`;
  yield ']';
}

function documentOf(changes: readonly Change[]): string {
  const known = documents.get(changes);
  if (known !== undefined) return known;
  const text = `{"revision":${changes[0]?.revision ?? 0},${changesMember(changes)}}`;
  documents.set(changes, text);
  return text;
}

/**
 * A watch as server-sent events (HTML, section 9.2). What the client does not take stays in the history of the groups, and is not
 * kept here.
 */
export class WatchStream implements WatchSink {
  readonly #response: ServerResponse;
  readonly #requestId: string;
  readonly #watch: KeyspaceWatch;
  #text = `retry: ${RETRY_MS}\n`;
  /** Large events, each with the text before it. They are sent before `#text`. */
  readonly #unsent: Iterator<string>[] = [];
  #blockedSinceMs: number | null = null;
  #ended = false;

  constructor(response: ServerResponse, requestId: string, watch: KeyspaceWatch) {
    this.#response = response;
    this.#requestId = requestId;
    this.#watch = watch;
    response.on('drain', () => {
      this.#blockedSinceMs = null;
      if (this.flush()) watch.resume();
    });
  }

  /** Since when the client takes nothing; null: it does. */
  get blockedSinceMs(): number | null {
    return this.#blockedSinceMs;
  }

  onChanges(id: string, changes: readonly Change[]): void {
    if (isLarge(changes))
      return this.#defer(`id: ${id}\ndata: {"revision":${changes[0]?.revision ?? 0},`, changes, '}\n\n');
    this.#text += `id: ${id}\ndata: ${documentOf(changes)}\n\n`;
  }

  #defer(head: string, changes: readonly Change[], tail: string): void {
    this.#unsent.push(piecesOf(this.#text + head, changes));
    this.#text = tail;
  }

  onState(id: string, changes: readonly Change[], synced: boolean): void {
    const revision = changes.reduce((highest, change) => Math.max(highest, change.revision), 0);
    const head = `event: state\nid: ${id}\ndata: {"revision":${revision},`;
    const tail = `,"synced":${synced}}\n\n`;
    if (isLarge(changes)) return this.#defer(head, changes, tail);
    this.#text += head + changesMember(changes) + tail;
  }

  onProgress(id: string, revision: number, synced: boolean): void {
    this.#text += `event: progress\nid: ${id}\ndata: {"revision":${revision}${synced ? '' : ',"synced":false'}}\n\n`;
  }

  flush(): boolean {
    if (this.#ended) return false;
    for (let event = this.#unsent[0]; event !== undefined; event = this.#unsent[0]) {
      if (this.#blockedSinceMs !== null) return false;
      const piece = event.next();
      if (piece.done === true) this.#unsent.shift();
      else this.#write(piece.value);
    }
    const text = this.#text;
    this.#text = '';
    if (text !== '') this.#write(text);
    return this.#blockedSinceMs === null;
  }

  /** As bytes: a string would stay on the heap until the client has taken it. */
  #write(text: string): void {
    if (!this.#response.write(Buffer.from(text))) this.#blockedSinceMs ??= performance.now();
  }

  /** The last event has the reason; the client may watch again from its last id on. */
  onEnd(reason: KvorumError): void {
    if (this.#ended) return;
    this.close();
    // Clients discard an event that is cut off, and watch again from the one before it.
    if (this.#unsent.length > 0) return void this.#response.end();
    this.#response.end(`${this.#text}event: end\ndata: ${problemDocument(reason, this.#requestId)}\n\n`);
  }

  /** The client has left. */
  close(): void {
    this.#ended = true;
    this.#watch.close();
  }
}
