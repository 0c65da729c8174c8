/** The requests of the key browser. Keys and prefixes are in the escaped notation of bytes.ts. */
import { hasLeader } from '../../../base/engines.js';
import { formatShortest } from '../../../lua/numbers.js';
import type { GrantView, KeyspaceView } from '../../../observe/cluster-view.js';
import { Problem, request, toProblem } from '../../shell/http.js';
import { clusterNowMs } from '../../shell/live.js';
import { escape, fromJson, percentEncode, toBase64, unescape } from './bytes.js';

export const KEYS_PER_PAGE = 50;
const ELEMENTS_PER_PAGE = 50;
/** The time that a replica may spend on counting the keys of a prefix. */
const COUNT_MS = 200;

export interface Collection {
  readonly type: 'hash' | 'list' | 'set' | 'zset' | 'stream';
  readonly length: number;
}

export interface Item {
  readonly key: string;
  /** The value of a string; empty for a collection. */
  readonly value: Uint8Array;
  readonly collection: Collection | null;
  readonly revision: number;
  /** Identifies the key's state: its revision, or in a leaderless keyspace its version and number of siblings. */
  readonly state: string;
  readonly expiresAtMs: number | null;
  /** Set if an owner renews the key, so that `expiresAtMs` is only the earliest expiry. */
  readonly lease: 'lock' | 'registration' | null;
  /** The concurrent values, newest first; empty in a keyspace without siblings, and in listings. */
  readonly siblings: readonly { readonly value: Uint8Array; readonly origin: string }[];
  /** The causal context with which a write replaces the siblings. */
  readonly context: string | null;
}

interface ValueJson {
  readonly value?: string | null;
  readonly value_base64?: string;
}

export interface ItemJson extends ValueJson {
  readonly key: string | null;
  readonly key_base64?: string;
  /** The type of a collection. A change of a watch has a `type` of its own, and names that one `value_type`. */
  readonly type?: string;
  readonly value_type?: string;
  readonly length?: number;
  readonly revision: number;
  readonly version?: number | string;
  readonly expires_at_ms?: number;
  readonly lease?: 'lock' | 'registration';
  readonly siblings?: readonly (ValueJson & { readonly origin: string })[];
  readonly context?: string | null;
}

export function itemOf(json: ItemJson): Item {
  const { context = null, expires_at_ms: expiresAtMs = null, length, revision, siblings = [], version } = json;
  const type = (json.value_type ?? json.type) as Collection['type'];
  return {
    key: escape(fromJson(json.key, json.key_base64)),
    value: fromJson(json.value, json.value_base64),
    collection: length === undefined ? null : { type, length },
    revision,
    state: typeof version === 'string' ? version : String(revision),
    expiresAtMs,
    lease: json.lease ?? null,
    siblings: siblings.map(({ origin, value, value_base64: base64 }) => ({ origin, value: fromJson(value, base64) })),
    context,
  };
}

/** Compares contents too: in a merging keyspace, a concurrent write can change a key without raising its version. */
export function isSameItem(one: Item | null, other: Item | null): boolean {
  if (one === null || other === null) return one === other;
  // The renewal of a lease is no change.
  const facts = ({ collection, expiresAtMs, lease, siblings, state }: Item): string =>
    [state, siblings.length, collection?.length, lease ?? expiresAtMs].join();
  return facts(one) === facts(other) && isSameBytes(one.value, other.value);
}

export function isSameBytes(one: Uint8Array, other: Uint8Array): boolean {
  return one === other || (one.length === other.length && one.every((byte, at) => byte === other[at]));
}

/** The keyspace that requests go to, and how they read. */
export interface Source {
  readonly keyspace: KeyspaceView;
  /** Whether reads use the serving replica's own copy, which needs no quorum and may be stale. */
  readonly isLocal: boolean;
  readonly grants: readonly GrantView[];
  /** The cluster time of the latest view. */
  readonly nowMs: number;
  /** Counts the presses of Refresh and the viewer's writes, each of which repeats all reads. */
  readonly refreshes: number;
}

function baseOf({ name }: KeyspaceView): string {
  return `keyspaces/${encodeURIComponent(name)}`;
}

function encoded(key: string): string {
  return percentEncode(unescape(key));
}

/** Browsers resolve the path segments `.` and `..`, even when percent-encoded, so these keys have no URL. */
function isDotSegment(key: string): boolean {
  return /^(?:%2e){1,2}$/.test(encoded(key));
}

/** The consistency of a listing. Leaderless keyspaces list only the local copy, and refuse higher default levels. */
function listingLevel({ isLocal, keyspace }: Source): string {
  return isLocal || !hasLeader(keyspace) ? '&consistency=one' : '';
}

export interface Page {
  readonly items: readonly Item[];
  readonly nextCursor: string | null;
}

async function scan(source: Source, query: string): Promise<Page> {
  const path = `${baseOf(source.keyspace)}/kv?${query}${listingLevel(source)}`;
  const page = await request<{ items: readonly ItemJson[]; next_cursor: string | null }>('GET', path);
  return { items: page.items.map(itemOf), nextCursor: page.next_cursor };
}

export function listKeys(source: Source, prefix: string, cursor: string | null): Promise<Page> {
  return scan(source, `prefix=${encoded(prefix)}&limit=${KEYS_PER_PAGE}${cursor === null ? '' : `&cursor=${cursor}`}`);
}

export interface Count {
  readonly count: number;
  /** False if the count stopped at its time limit. */
  readonly complete: boolean;
}

export function countKeys(source: Source, prefix: string): Promise<Count> {
  const query = `prefix=${encoded(prefix)}&max_ms=${COUNT_MS}${listingLevel(source)}`;
  return request('GET', `${baseOf(source.keyspace)}/range/count?${query}`);
}

export function watchPath(keyspace: KeyspaceView, prefix: string, after: string | null): string {
  return `${baseOf(keyspace)}/watch?prefix=${encoded(prefix)}${after === null ? '' : `&after=${encodeURIComponent(after)}`}`;
}

/** Reads a key; null if it does not exist. */
export async function readKey(
  { isLocal, keyspace }: Pick<Source, 'isLocal' | 'keyspace'>,
  key: string,
): Promise<Item | null> {
  const level = isLocal ? '?consistency=one' : '';
  // Only a GET returns siblings. It fails on a collection, which a keyspace with siblings cannot hold.
  if (keyspace.siblings && !isDotSegment(key)) {
    try {
      return itemOf(await request<ItemJson>('GET', `${baseOf(keyspace)}/kv/${encoded(key)}${level}`));
    } catch (error) {
      if (toProblem(error).code === 'key_not_found') return null;
      throw error;
    }
  }
  const body = { keys: [{ key_base64: toBase64(unescape(key)) }] };
  type Entries = { readonly entries: readonly [ItemJson & { readonly found: boolean }] };
  const [entry] = (await request<Entries>('POST', `${baseOf(keyspace)}/kv/mget${level}`, { body })).entries;
  return entry.found ? itemOf(entry) : null;
}

interface FieldJson extends ValueJson {
  readonly field?: string | null;
  readonly field_base64?: string;
}

interface ElementJson extends FieldJson {
  readonly member?: string | null;
  readonly member_base64?: string;
  readonly expires_at_ms?: number;
  readonly index?: number;
  readonly score?: number | string;
  readonly id?: string;
  readonly fields?: readonly FieldJson[];
}

export interface ElementRow {
  /** The index, score or id; null in a hash or set. */
  readonly label: string | null;
  /** The member, the value, or fields in alternation with their values. */
  readonly strings: readonly Uint8Array[];
  /** The expiry of a hash field; null if there is none. */
  readonly expiresAtMs: number | null;
}

export interface ElementPage {
  readonly rows: readonly ElementRow[];
  readonly nextCursor: string | null;
}

function stringsOf(json: ElementJson): readonly Uint8Array[] {
  if (json.fields !== undefined) return json.fields.flatMap(stringsOf);
  if (json.member !== undefined) return [fromJson(json.member, json.member_base64)];
  const value = fromJson(json.value, json.value_base64);
  return json.field === undefined ? [value] : [fromJson(json.field, json.field_base64), value];
}

export async function listElements(source: Source, key: string, cursor: string | null): Promise<ElementPage> {
  if (isDotSegment(key)) throw unaddressable();
  const query = `limit=${ELEMENTS_PER_PAGE}${cursor === null ? '' : `&cursor=${cursor}`}${listingLevel(source)}`;
  const path = `${baseOf(source.keyspace)}/kv/${encoded(key)}/elements?${query}`;
  const page = await request<{ elements: readonly ElementJson[]; next_cursor: string | null }>('GET', path);
  const rows = page.elements.map((json) => {
    const label = json.index ?? (typeof json.score === 'number' ? formatShortest(json.score) : json.score) ?? json.id;
    return {
      label: label === undefined ? null : String(label),
      strings: stringsOf(json),
      expiresAtMs: json.expires_at_ms ?? null,
    };
  });
  return { rows, nextCursor: page.next_cursor };
}

function unaddressable(): Problem {
  return new Problem(0, 'unsupported_operation', 'A browser cannot address this key: use the CLI');
}

/** A put, or with null a delete. A `ttlMs` of null means no expiry. */
export type Change = { readonly value: Uint8Array; readonly ttlMs: number | 'unchanged' | null } | null;

/** The key has changed since it was read, so nothing was written. */
export class Conflict extends Error {
  /** The key's present state; null if it does not exist, and undefined if it cannot be read. */
  readonly current: Item | null | undefined;

  constructor(current: Item | null | undefined) {
    super('The key has changed');
    this.current = current;
  }
}

/** Changes a key if it is still in the state `base`, where null means absent. Rejects with a Conflict or a Problem. */
export async function changeKey(keyspace: KeyspaceView, key: string, base: Item | null, change: Change): Promise<void> {
  const read = (): Promise<Item | null> => readKey({ keyspace, isLocal: false }, key);
  if (hasLeader(keyspace)) {
    const name = toBase64(unescape(key));
    const body = { if: [{ key_base64: name, revision: base?.revision ?? 0 }], command: commandOf(name, change) };
    const { succeeded } = await request<{ succeeded: boolean }>('POST', `${baseOf(keyspace)}/commands`, { body });
    // The write was refused, whatever happens to this read.
    if (!succeeded) throw new Conflict(await read().catch(() => undefined));
    return;
  }
  if (isDotSegment(key)) throw unaddressable();
  // Without a leader there is no atomic comparison. This check finds only the writes that have reached this replica.
  const current = await read();
  if (!isSameItem(current, base)) throw new Conflict(current);
  const ttlMs = change?.ttlMs === 'unchanged' ? timeLeftMs(current) : (change?.ttlMs ?? null);
  const body = {
    ...(change !== null && { value_base64: toBase64(change.value) }),
    ...(ttlMs !== null && { ttl_ms: ttlMs }),
    ...(typeof base?.context === 'string' && { context: base.context }),
  };
  await request(change === null ? 'DELETE' : 'PUT', `${baseOf(keyspace)}/kv/${encoded(key)}`, { body });
}

function commandOf(keyBase64: string, change: Change): readonly unknown[] {
  const key = { base64: keyBase64 };
  if (change === null) return ['DEL', key];
  const { ttlMs, value } = change;
  const expiry = ttlMs === null ? [] : ttlMs === 'unchanged' ? ['KEEPTTL'] : ['PX', ttlMs];
  return ['SET', key, { base64: toBase64(value) }, ...expiry];
}

function timeLeftMs(item: Item | null): number | null {
  const expiresAtMs = item?.expiresAtMs ?? null;
  return expiresAtMs === null ? null : Math.max(1, expiresAtMs - clusterNowMs());
}
