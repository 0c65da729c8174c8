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

function changesMember(changes: readonly Change[]): string {
  const listed = changes.map(({ hasExpired, item, key }) => {
    if (item !== null) return `{"type":"put",${keyMembers(key)},${itemMembers(item)}}`;
    return `{"type":"${hasExpired === true ? 'expire' : 'delete'}",${keyMembers(key)}}`;
  });
  return `"changes":[${listed.join(',')}]`;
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
  #blockedSinceMs: number | null = null;
  #ended = false;

  constructor(response: ServerResponse, requestId: string, watch: KeyspaceWatch) {
    this.#response = response;
    this.#requestId = requestId;
    this.#watch = watch;
    response.on('drain', () => {
      this.#blockedSinceMs = null;
      watch.resume();
    });
  }

  /** Since when the client takes nothing; null: it does. */
  get blockedSinceMs(): number | null {
    return this.#blockedSinceMs;
  }

  onChanges(id: string, changes: readonly Change[]): void {
    this.#text += `id: ${id}\ndata: ${documentOf(changes)}\n\n`;
  }

  onState(id: string, changes: readonly Change[], synced: boolean): void {
    const revision = changes.reduce((highest, change) => Math.max(highest, change.revision), 0);
    this.#text += `event: state\nid: ${id}\ndata: {"revision":${revision},${changesMember(changes)},"synced":${synced}}\n\n`;
  }

  onProgress(id: string, revision: number, synced: boolean): void {
    this.#text += `event: progress\nid: ${id}\ndata: {"revision":${revision}${synced ? '' : ',"synced":false'}}\n\n`;
  }

  flush(): boolean {
    if (this.#ended) return false;
    const text = this.#text;
    this.#text = '';
    if (text !== '' && !this.#response.write(text)) this.#blockedSinceMs ??= performance.now();
    return this.#blockedSinceMs === null;
  }

  /** The last event has the reason; the client may watch again from its last id on. */
  onEnd(reason: KvorumError): void {
    if (this.#ended) return;
    this.close();
    this.#response.end(`${this.#text}event: end\ndata: ${problemDocument(reason, this.#requestId)}\n\n`);
  }

  /** The client has left. */
  close(): void {
    this.#ended = true;
    this.#watch.close();
  }
}
