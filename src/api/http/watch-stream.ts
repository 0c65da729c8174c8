import type { ServerResponse } from 'node:http';
import type { Revision } from '../../base/brand.js';
import type { KvorumError } from '../../base/errors/error.js';
import type { Change } from '../../kv/index.js';
import type { Keyspace } from '../../replica/router.js';
import type { Watch, Watcher } from '../../replica/watch/hub.js';
import { keyMembers } from './bytes.js';
import { itemMembers } from './item-view.js';
import { problemDocument } from './problem.js';
import { positionText } from './watch-position.js';

/** How long a browser waits before it watches again. */
const RETRY_MS = 500;

/** The same changes go to all who watch the same. */
const documents = new WeakMap<readonly Change[], string>();

function documentOf(changes: readonly Change[]): string {
  const known = documents.get(changes);
  if (known !== undefined) return known;
  const listed = changes.map(({ hasExpired, item, key }) => {
    if (item !== null) return `{"type":"put",${keyMembers(key)},${itemMembers(item)}}`;
    return `{"type":"${hasExpired === true ? 'expire' : 'delete'}",${keyMembers(key)}}`;
  });
  const text = `{"revision":${changes[0]?.revision ?? 0},"changes":[${listed.join(',')}]}`;
  documents.set(changes, text);
  return text;
}

/**
 * A watch as server-sent events (HTML, section 9.2): one per revision, whose id says where the watch stands in all groups that
 * it concerns. What the client does not take stays in the history of the groups, and is not kept here.
 */
export class WatchStream {
  readonly #response: ServerResponse;
  readonly #requestId: string;
  readonly #groups: readonly Keyspace[];
  readonly #positions: string[];
  readonly #watches: Watch[] = [];
  #text = `retry: ${RETRY_MS}\n`;
  #blockedSinceMs: number | null = null;
  #ended = false;

  constructor(response: ServerResponse, requestId: string, groups: readonly Keyspace[]) {
    this.#response = response;
    this.#requestId = requestId;
    this.#groups = groups;
    this.#positions = groups.map(() => '0');
    response.on('drain', () => this.#onDrain());
  }

  /** Since when the client takes nothing; null: it does. */
  get blockedSinceMs(): number | null {
    return this.#blockedSinceMs;
  }

  /** Watches of the groups, in their order. */
  begin(watches: readonly Watch[]): void {
    this.#watches.push(...watches);
    this.progress();
  }

  watcher(at: number): Watcher {
    const group = this.#groups[at] as Keyspace;
    return {
      onChanges: (changes) => {
        this.#positions[at] = positionText(changes[0]?.revision ?? (0 as Revision), group);
        this.#text += `id: ${this.#positions.join(',')}\ndata: ${documentOf(changes)}\n\n`;
      },
      flush: () => this.#flush(),
      onCompacted: (error) => this.end(error),
    };
  }

  /** Notifies the client that it has all up to here, and that the connection is alive. */
  progress(): void {
    if (this.#blockedSinceMs !== null || this.#ended) return;
    const revisions = this.#watches.map(({ position }) => position);
    for (const [at, revision] of revisions.entries()) {
      this.#positions[at] = positionText(revision, this.#groups[at] as Keyspace);
    }
    const revision = revisions.reduce((sum, one) => sum + one, 0);
    this.#text += `event: progress\nid: ${this.#positions.join(',')}\ndata: {"revision":${revision}}\n\n`;
    this.#flush();
  }

  #flush(): boolean {
    if (this.#ended) return false;
    const text = this.#text;
    this.#text = '';
    if (text !== '' && !this.#response.write(text)) this.#blockedSinceMs ??= performance.now();
    return this.#blockedSinceMs === null;
  }

  #onDrain(): void {
    this.#blockedSinceMs = null;
    for (const watch of this.#watches) watch.resume();
  }

  /** The last event has the reason; the client may watch again from its last id on. */
  end(reason: KvorumError): void {
    if (this.#ended) return;
    this.close();
    this.#response.end(`${this.#text}event: end\ndata: ${problemDocument(reason, this.#requestId)}\n\n`);
  }

  /** The client has left. */
  close(): void {
    this.#ended = true;
    for (const watch of this.#watches) watch.end();
  }
}
