/**
 * The scripts of SCRIPT LOAD, replicated in the system group so that they outlive restarts and are known for every
 * keyspace. A load waits for a quorum only. A replica that misses a script catches up with the group before it
 * answers NOSCRIPT.
 *
 *     script/<sha>   the source
 *     scripts        written by each flush: scripts with a lower revision are void
 *
 * Loads are unconditional puts, so they never conflict. The leader deletes void scripts, and evicts the oldest ones.
 */
import type { Revision } from '../../../base/brand.js';
import type { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import type { Item, KeyString, KvReader, Operation } from '../../../kv/types.js';
import type { ScriptCache } from '../../../lua/cache.js';
import type { Script } from '../../../lua/index.js';
import type { Keyspace } from '../../keyspace.js';
import type { LimitWait, ScriptControl } from '../../system-control.js';

const PREFIX = 'script/';
const FLUSH_KEY = 'scripts';
/** Bounds of the stored scripts. The leader scans them all to evict, which must take only milliseconds. */
export const LOADED_SCRIPTS = { count: 5000, bytes: 16 * 1024 * 1024 } as const;

export interface LoadedScriptsOptions {
  /** The system group, for requests. */
  readonly store: Pick<Keyspace, 'leader' | 'read' | 'submit'>;
  /** This replica's member of the system group. */
  readonly member: { readonly reader: KvReader; readonly caughtUp: boolean };
  readonly cache: ScriptCache;
  /** Resolves when every connected replica has applied what this one has. */
  readonly awaitPropagation: () => Promise<unknown>;
  /** Resolves to the sources among `hashes` that peers have cached, if their system group has reached `minRevision`. */
  readonly cachedAtPeers: (hashes: readonly string[], minRevision: number) => Promise<readonly Uint8Array[]>;
  readonly bounds?: { readonly count: number; readonly bytes: number };
}

export class LoadedScripts implements ScriptControl {
  readonly #options: LoadedScriptsOptions;
  /** The revision of the last flush that has cleared the local cache. */
  #followedFlush: number;
  /** The last request to the system group failed. */
  #hasFailed = false;
  /** The revision at which the leader last found nothing to evict. */
  #checkedRevision = -1;
  #isEvicting = false;

  constructor(options: LoadedScriptsOptions) {
    this.#options = options;
    this.#followedFlush = this.#flushRevision;
  }

  /** Without a quorum only the first request waits in vain, so that keyspaces which still have theirs are not held up. */
  get #isReachable(): boolean {
    return !this.#hasFailed || this.#options.store.leader() !== null;
  }

  get #flushRevision(): number {
    return this.#options.member.reader.get(FLUSH_KEY)?.modRevision ?? 0;
  }

  #itemOf(sha: string): Item | undefined {
    if (!isSha(sha)) return undefined;
    const item = this.#options.member.reader.get(PREFIX + sha);
    return item !== undefined && item.modRevision > this.#flushRevision ? item : undefined;
  }

  has(sha: string): boolean {
    return this.#itemOf(sha) !== undefined;
  }

  fetch(sha: string): boolean {
    const item = this.#itemOf(sha);
    if (item !== undefined) this.#options.cache.add(item.source.subarray(item.start, item.end), sha);
    return item !== undefined;
  }

  async find(hashes: readonly string[], limit: LimitWait = (wait) => wait): Promise<void> {
    const { cache, cachedAtPeers } = this.#options;
    const flushRevision = this.#flushRevision;
    const [sources] = await Promise.all([cachedAtPeers(hashes.filter(isSha), flushRevision), limit(this.catchUp())]);
    if (flushRevision === this.#flushRevision) for (const source of sources) cache.add(source);
    for (const sha of hashes) this.fetch(sha);
  }

  /** Resolves when every acknowledged load is applied here, or the attempt has failed. Null: there is no quorum. */
  catchUp(): Promise<void> | null {
    if (!this.#isReachable) return null;
    return new Promise((resolve) => {
      const end = (hasFailed: boolean): void => {
        this.#hasFailed = hasFailed;
        resolve();
      };
      this.#options.store.read('linearizable', { onReadable: () => end(false), onError: () => end(true) }, 0);
    });
  }

  load({ sha, source }: Script): Promise<void> | null {
    // A replica that lags may not have seen a flush of the script.
    const isStored = this.#options.member.caughtUp && this.has(sha);
    if (isStored || !this.#isReachable || source.length > LIMITS.valueBytesCeiling) return null;
    const put = (): Promise<void> => this.#submit([{ op: 'put', key: PREFIX + sha, value: source }]);
    // The second attempt outlasts a failover.
    return put()
      .catch(put)
      .catch(() => undefined);
  }

  async flush(): Promise<void> {
    // The delete finds no key. It gives the command the form of a removal, which a full disk accepts.
    await this.#submit([
      { op: 'put', key: FLUSH_KEY, value: new Uint8Array(0) },
      { op: 'delete', key: PREFIX },
    ]);
    await this.#options.awaitPropagation();
  }

  /** Runs when the system group has applied something. */
  follow(): void {
    const revision = this.#flushRevision;
    if (revision !== this.#followedFlush) this.#options.cache.clear();
    this.#followedFlush = revision;
  }

  /** Runs periodically at the leader of the system group. Evicted scripts stay in the local caches. */
  async evict(): Promise<void> {
    const { revision } = this.#options.member.reader;
    if (this.#isEvicting || revision === this.#checkedRevision) return;
    const surplus = this.#surplus();
    if (surplus.length === 0) {
      this.#checkedRevision = revision;
      return;
    }
    this.#isEvicting = true;
    // The conditions protect a script that is loaded again meanwhile. A failure is retried at the next call.
    const deletes = surplus.slice(-LIMITS.batchOperations).map(deleteIfUnchanged);
    await this.#submit(deletes).catch(() => undefined);
    this.#isEvicting = false;
  }

  /** Void scripts and those beyond the bounds, newest first. */
  #surplus(): readonly Stored[] {
    const { bounds = LOADED_SCRIPTS, member } = this.#options;
    const flushRevision = this.#flushRevision;
    let bytes = 0;
    return storedScripts(member.reader)
      .toSorted((one, other) => other.revision - one.revision)
      .filter((script, newer) => {
        bytes += script.bytes;
        return script.revision < flushRevision || newer >= bounds.count || bytes > bounds.bytes;
      });
  }

  #submit(operations: readonly Operation[]): Promise<void> {
    return new Promise((resolve, reject) => {
      const onDone = (): void => {
        this.#hasFailed = false;
        resolve();
      };
      const onError = (_token: number, error: KvorumError): void => {
        this.#hasFailed = true;
        reject(error);
      };
      this.#options.store.submit({ operations }, { onPut: onDone, onResult: onDone, onError }, 0);
    });
  }
}

function isSha(text: string): boolean {
  return /^[0-9a-f]{40}$/.test(text);
}

interface Stored {
  readonly key: KeyString;
  readonly revision: Revision;
  readonly bytes: number;
}

function storedScripts(reader: KvReader): readonly Stored[] {
  const found: Stored[] = [];
  for (let start: string | null = PREFIX; start !== null;) {
    const page = reader.scan({ start, end: `${PREFIX}~`, limit: LIMITS.scanKeys, maxBytes: LIMITS.scanBytes });
    for (const [key, item] of page.items) found.push({ key, revision: item.modRevision, bytes: item.end - item.start });
    start = page.next;
  }
  return found;
}

function deleteIfUnchanged({ key, revision }: Stored): Operation {
  return { op: 'delete', key, condition: { kind: 'revision', revision } };
}
