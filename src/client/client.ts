import { KvorumError } from '../base/errors/error.js';
import { LIMITS } from '../base/limits.js';
import { AdminClient } from './admin.js';
import {
  toBatchResult,
  toItem,
  toListedKey,
  toWriteResult,
  type BatchResult,
  type Body,
  type CollectionType,
  type GetResult,
  type ListedKey,
  type WriteResult,
} from './answers.js';
import { bytesMember, nameOf, percentEncode, toBytes, valueBytes } from './bytes.js';
import type { Bytes, Value } from './bytes.js';
import { commandJson, toElementPage, toReply, toReplyOrError } from './collections.js';
import type { Command, ElementPage, Elements, Reply } from './collections.js';
import { CONNECT, type ConnectOptions } from './connect-options.js';
import { KeyPrefix, type KeyRange } from './key-prefix.js';
import type { Level, ReadConsistency } from './levels.js';
import { systemLockContext, type LockContext } from './lock-context.js';
import { HttpLockStore } from './lock-store.js';
import {
  acquire,
  holders,
  register,
  tryAcquire,
  type ElectionOptions,
  type Leader,
  type Lock,
  type LockOptions,
  type RegisterOptions,
  type Registration,
} from './lock.js';
import { checkOptions, ttlOf, type CallOptions, type OptionName } from './options.js';
import { notKvorum } from './problems.js';
import { defined, query } from './query.js';
import { LANE, Requests, type ClusterRequest } from './requests.js';
import { SessionTokens } from './session-tokens.js';
import type { Session } from './call-slots.js';
import { authorizationOf } from './users.js';
import { Watch, type WatchOptions } from './watch.js';
import { toTxnResult, txnBody, type Txn, type TxnCondition, type TxnResult } from './txn.js';

export type { BatchResult, CollectionType, GetResult, ListedKey, WriteResult } from './answers.js';
export type { Bytes, Value } from './bytes.js';
export type { ConnectOptions } from './connect-options.js';
export type { TlsOptions } from './http.js';
export type { KeyRange } from './key-prefix.js';
export type { Level, ReadConsistency } from './levels.js';
export type { ElectionOptions, Leader, Lock, LockOptions, RegisterOptions, Registration } from './lock.js';
export type { CallOptions } from './options.js';
export type { Session } from './call-slots.js';
export type { Change, Watch, WatchEvent, WatchOptions } from './watch.js';
export type { Txn, TxnCondition, TxnOperation, TxnResult } from './txn.js';

/** The default call timeout: longer than a replica takes to answer `outcome_unknown`. */
const TIMEOUT_MS = 10_000;
/** Items that `entries` asks for at a time. */
const PAGE_ITEMS = 1000;
/** The share of a call's timeout for which a replica counts or deletes before it answers: half of a first attempt. */
const WALK_SHARE = 0.1;
const WALK_MS_MAX = 1000;

export interface ReadOptions extends CallOptions {
  /** The read consistency level. Defaults to the keyspace's. */
  readonly consistency?: ReadConsistency;
}

export interface BatchOptions extends CallOptions {
  /** At-most-once across clients and restarts: the same (clientId, seq) may be sent again and is applied once. */
  readonly session?: Session;
  /** The write consistency level, for which the result counts acknowledgements. Defaults to the keyspace's. */
  readonly consistency?: Level;
}

export interface WriteOptions extends BatchOptions {
  /** Write only if the key is absent. Excludes `ifRevision`. */
  readonly ifAbsent?: boolean;
  /** Write only if the key has this revision; 0 means absent. */
  readonly ifRevision?: number;
  /** The value's time to live. */
  readonly ttlMs?: number;
  /** The `context` of a previously read item, whose siblings this write replaces. Only in keyspaces with siblings. */
  readonly context?: string;
}

export interface IncrOptions extends BatchOptions {
  /** The time to live of a counter that this call creates. An existing counter keeps its expiry. */
  readonly ttlMs?: number;
}

export type ExpireOptions = Omit<BatchOptions, 'session'>;

export interface CountOptions extends ReadOptions, KeyRange {}

export interface DeleteRangeOptions extends ExpireOptions, KeyRange {
  /** Deletes every key of the keyspace, or below the client's `keyPrefix`. Excludes the bounds. */
  readonly all?: boolean;
}

export interface EntriesOptions extends CountOptions {
  /** Lists from the last key of the range to the first. */
  readonly reverse?: boolean;
  /** The maximum total number of items. Unlimited by default. */
  readonly limit?: number;
}

export interface ScanOptions extends EntriesOptions {
  /** The maximum number of keys in the page. Defaults to 1000. */
  readonly limit?: number;
  readonly cursor?: string;
}

export interface ScanResult<Item = GetResult> {
  readonly items: readonly Item[];
  /** The `cursor` for the next page; null after the last one. */
  readonly cursor: string | null;
  /** The revision at which the page was read. */
  readonly revision: number;
  /**
   * The `after` value for a watch that continues from this page. Null in leaderless keyspaces.
   */
  readonly position: string | null;
}

export interface ElementOptions extends ReadOptions {
  /** The number of elements in the page, which is a hint for a hash or set. Defaults to 1000. */
  readonly limit?: number;
  readonly cursor?: string;
}

export interface CommandOptions extends ReadOptions {
  /** Declares that no command writes, so that the call is retried like a read. The replica refuses one that does. */
  readonly readOnly?: boolean;
}

const CALL = ['signal', 'timeoutMs'] as const satisfies OptionName[];
const READ = [...CALL, 'consistency'] as const satisfies OptionName[];
const RANGE = [...READ, 'prefix', 'start', 'end'] as const satisfies OptionName[];
const LISTING = [...RANGE, 'limit', 'reverse'] as const satisfies OptionName[];
const BATCH = [...CALL, 'session', 'consistency'] as const satisfies OptionName[];
const WRITE = [...BATCH, 'ifAbsent', 'ifRevision', 'ttlMs', 'context'] as const satisfies OptionName[];
const LOCK = ['ttlMs', 'timeoutMs', 'signal'] as const satisfies OptionName[];

/** Consistency levels that any replica serves as well as the leader. */
const LOCAL: ReadonlySet<string | undefined> = new Set([
  'stale',
  'follower',
  'eventual',
  'one',
  'local_one',
  'session',
]);

/**
 * A client of a cluster. Every failure is a KvorumError with the server's code. Calls are retried, where safe, until
 * their timeout; a write whose outcome cannot be determined fails with `outcome_unknown`.
 */
export class KvorumClient extends AdminClient implements Disposable {
  /** The path of the keyspace, with which the paths of its routes begin; empty for the default one. */
  readonly #root: string;
  readonly #keyPrefix: KeyPrefix;
  readonly #timeoutMs: number;
  /** The session tokens; null if sessions are disabled. */
  readonly #session: SessionTokens | null;
  #leases: LockContext | null = null;

  /** Creates a client. Throws `usage` without a valid HTTP address. */
  constructor(options: ConnectOptions) {
    checkOptions('connect', options, CONNECT, { session: 'token', token: 'password' });
    const { keyspace, name, node, nodes, retryWrites = true, session, timeoutMs = TIMEOUT_MS, tls } = options;
    if ((node === undefined) === (nodes === undefined)) {
      const detail = "connect takes the address of one replica or of several: { node: 'http://…' } or { nodes: [...] }";
      throw new KvorumError('usage', detail);
    }
    const tokens = session === false ? null : new SessionTokens(typeof session === 'string' ? session : null);
    const failover = nodes !== undefined;
    const shared = { failover, keyspace, name, timeoutMs, retryWrites, tokens, tls };
    super(new Requests({ ...shared, nodes: nodes ?? [node ?? ''], authorization: authorizationOf(options) }));
    this.#root = keyspace === undefined ? '' : `/keyspaces/${percentEncode(toBytes(keyspace))}`;
    this.#keyPrefix = new KeyPrefix(options.keyPrefix);
    this.#timeoutMs = timeoutMs;
    this.#session = tokens;
  }

  /** The session token, for the `session` option of another client. Null before any response, or if disabled. */
  get sessionToken(): string | null {
    return this.#session?.header ?? null;
  }

  /** Resets the session, for example after `causal_history_lost`. */
  forgetSession(): void {
    this.#session?.forget();
  }

  /** Reads a string. Resolves to null if the key does not exist, and fails with `wrong_type` for a collection. */
  async get(key: Bytes, options: ReadOptions = {}): Promise<GetResult | null> {
    checkOptions('get', options, READ);
    const { consistency } = options;
    const stored = this.#keyPrefix.key(key);
    const path = `${this.#path(stored)}${query({ consistency })}`;
    const body = await nullWhenAbsent(
      this.requests.call({ ...read('GET', path, consistency), keys: [stored] }, options),
    );
    return body === null ? null : this.#item(body);
  }

  /** Reads several keys from one state, in the order of `keys`. Missing keys give null. */
  async mget(keys: readonly Bytes[], options: ReadOptions = {}): Promise<(GetResult | null)[]> {
    checkOptions('mget', options, READ);
    const { consistency } = options;
    const list = this.#storedKeys('mget', keys);
    const body = { keys: keyList(list) };
    if (body.keys.length === 0) return [];
    const request = {
      ...read('POST', `${this.#root}/kv/mget${query({ consistency })}`, consistency),
      body,
      keys: list,
    };
    const { entries } = await this.requests.call(request, options);
    if (!Array.isArray(entries)) throw notKvorum(this.requests.base, 'no entries');
    return (entries as readonly Body[]).map((entry) => (entry['found'] === true ? this.#item(entry) : null));
  }

  /** Writes a key. An object or array is stored as JSON text, which the item's `json()` parses. */
  async put(key: Bytes, value: Value, options: WriteOptions = {}): Promise<WriteResult> {
    checkOptions('put', options, WRITE);
    return await this.#put(key, value, options, conditions(options));
  }

  async #put(
    key: Bytes,
    value: Value,
    options: WriteOptions,
    headers: Readonly<Record<string, string>>,
  ): Promise<WriteResult> {
    const stored = this.#keyPrefix.key(key);
    const path = `${this.#path(stored)}${levelOf(options)}`;
    const body = { ...bytesMember('value', valueBytes(value)), ...writeBody(options) };
    const request = { ...write('PUT', path, body, options), keys: [stored] };
    return toWriteResult(await this.requests.call({ ...request, headers }, options));
  }

  /** Writes several keys atomically. A leaderless keyspace needs `conflicts: merge`. */
  async mput(
    entries: Iterable<
      readonly [Bytes, Value] | { readonly key: Bytes; readonly value: Value; readonly ttlMs?: number }
    >,
    options: BatchOptions = {},
  ): Promise<BatchResult> {
    checkOptions('mput', options, BATCH);
    let bytes = 0;
    const keys: Bytes[] = [];
    const list = Array.from(listOf('mput', entries), (entry) => {
      const [key, value] = 'key' in entry ? [entry.key, entry.value] : entry;
      const [keyPart, valuePart] = [this.#keyPrefix.key(key), valueBytes(value)];
      keys.push(keyPart);
      bytes += keyPart.length + valuePart.length;
      if (bytes > LIMITS.requestBytes) {
        throw new KvorumError('request_too_large', `A batch has at most ${LIMITS.requestBytes} bytes: split it`);
      }
      const expiry = 'key' in entry ? defined({ ttl_ms: ttlOf('An entry of mput', entry) }) : {};
      return { ...bytesMember('key', keyPart), ...bytesMember('value', valuePart), ...expiry };
    });
    if (list.length === 0) return { revision: 0, results: [] };
    const request = write(
      'POST',
      `${this.#root}/kv/mput${levelOf(options)}`,
      { entries: list, ...writeBody(options) },
      options,
    );
    return toBatchResult(await this.requests.call({ ...request, keys }, options));
  }

  /** Deletes a key. Resolves to null if it did not exist. */
  async delete(key: Bytes, options: WriteOptions = {}): Promise<WriteResult | null> {
    checkOptions('delete', options, WRITE);
    const stored = this.#keyPrefix.key(key);
    const request = write('DELETE', `${this.#path(stored)}${levelOf(options)}`, writeBody(options), options);
    const conditional = { ...request, keys: [stored], headers: conditions(options) };
    const body = await nullWhenAbsent(this.requests.call(conditional, options));
    return body === null ? null : toWriteResult(body);
  }

  /** Deletes several keys atomically. A leaderless keyspace needs `conflicts: merge`. */
  async mdelete(keys: readonly Bytes[], options: BatchOptions = {}): Promise<BatchResult> {
    checkOptions('mdelete', options, BATCH);
    return await this.#deleteStored(this.#storedKeys('mdelete', keys), options);
  }

  async #deleteStored(list: readonly Bytes[], options: BatchOptions): Promise<BatchResult> {
    const body = { keys: keyList(list), ...writeBody(options) };
    if (body.keys.length === 0) return { revision: 0, results: [] };
    const request = write('POST', `${this.#root}/kv/mdelete${levelOf(options)}`, body, options);
    return toBatchResult(await this.requests.call({ ...request, keys: list }, options));
  }

  /**
   * Sets `value` if the current one is `expected` (null: absent). Fails with `cas_mismatch` otherwise, with the current
   * value in the error's `extra`.
   */
  async cas(
    key: Bytes,
    expected: Value | null,
    value: Value,
    options: BatchOptions & Pick<WriteOptions, 'ttlMs'> = {},
  ): Promise<WriteResult> {
    checkOptions('cas', options, [...BATCH, 'ttlMs']);
    const expectation = expected === null ? { expected: null } : bytesMember('expected', valueBytes(expected));
    const body = { ...expectation, ...bytesMember('value', valueBytes(value)), ...writeBody(options) };
    const stored = this.#keyPrefix.key(key);
    const request = write('POST', `${this.#path(stored)}/cas${levelOf(options)}`, body, options);
    return toWriteResult(await this.requests.call({ ...request, keys: [stored] }, options));
  }

  /**
   * Adds to a signed 64-bit counter atomically, and resolves to the sum. An absent key counts as 0. Counters beyond
   * 2^53 need a bigint as `by`. A leaderless keyspace needs `conflicts: merge`. It does not deduplicate, so
   * there an increment is not sent again after `outcome_unknown`.
   */
  incr(key: Bytes, by?: number, options?: IncrOptions): Promise<number>;
  incr(key: Bytes, by: bigint, options?: IncrOptions): Promise<bigint>;
  async incr(key: Bytes, by: number | bigint = 1, options: IncrOptions = {}): Promise<number | bigint> {
    checkOptions('incr', options, [...BATCH, 'ttlMs']);
    if (typeof by !== 'bigint' && !Number.isSafeInteger(by)) {
      throw new KvorumError('usage', `incr adds a whole number or a bigint, not ${nameOf(by)}`);
    }
    const stored = this.#keyPrefix.key(key);
    const body = { by: String(by), ...writeBody(options) };
    const request = write('POST', `${this.#path(stored)}/incr${levelOf(options)}`, body, options);
    const answer = await this.requests.call({ ...request, keys: [stored], isOnce: true }, options);
    const sum = String(answer['value']);
    if (typeof by === 'bigint') return BigInt(sum);
    if (Number.isSafeInteger(Number(sum))) return Number(sum);
    const detail = `The increment has taken effect, but a number cannot hold the sum ${sum}: call incr with a bigint`;
    throw new KvorumError('usage', detail, { extra: { value: sum } });
  }

  /**
   * Sets or renews the time to live of a key, without sending its value. Resolves to false if the key does not exist.
   * A leaderless keyspace needs `conflicts: merge`.
   */
  async expire(key: Bytes, ttlMs: number, options: ExpireOptions = {}): Promise<boolean> {
    checkOptions('expire', { ttlMs: ttlMs ?? null }, ['ttlMs']);
    return await this.#changeExpiry('expire', key, { ttl_ms: ttlMs }, options);
  }

  /** Removes the time to live of a key. Resolves to false if the key does not exist. */
  persist(key: Bytes, options: ExpireOptions = {}): Promise<boolean> {
    return this.#changeExpiry('persist', key, {}, options);
  }

  async #changeExpiry(call: 'expire' | 'persist', key: Bytes, body: Body, options: ExpireOptions): Promise<boolean> {
    checkOptions(call, options, READ);
    const stored = this.#keyPrefix.key(key);
    const request = write('POST', `${this.#path(stored)}/${call}${levelOf(options)}`, body, options);
    const answer = this.requests.call({ ...request, keys: [stored], isUnnamed: true }, options);
    return (await nullWhenAbsent(answer)) !== null;
  }

  /** Runs an atomic compare-then-else transaction. Not available in leaderless keyspaces. */
  async txn(txn: Txn, options: BatchOptions = {}): Promise<TxnResult> {
    checkOptions('txn', options, BATCH);
    const path = `${this.#root}/txn${levelOf(options)}`;
    const request = write('POST', path, { ...txnBody(txn, this.#keyPrefix), ...writeBody(options) }, options);
    const keys = [txn.if, txn.then, txn.else].flatMap((part) => part?.map(({ key }) => this.#keyPrefix.key(key)) ?? []);
    return toTxnResult(await this.requests.call({ ...request, keys }, options), this.#keyPrefix);
  }

  /** Reads a page of a hash, list, set, sorted set or stream. Resolves to null if the key does not exist. */
  async scanElements(key: Bytes, options: ElementOptions = {}): Promise<ElementPage | null> {
    checkOptions('scanElements', options, [...READ, 'limit', 'cursor']);
    const { consistency, cursor, limit } = options;
    const stored = this.#keyPrefix.key(key);
    const request = read('GET', `${this.#path(stored)}/elements${query({ limit, cursor, consistency })}`, consistency);
    const body = await nullWhenAbsent(this.requests.call({ ...request, keys: [stored] }, options));
    return body === null ? null : toElementPage(this.#keyPrefix.strip(body));
  }

  /**
   * Iterates over a collection: `for await (const { field, value } of client.elements(key, 'hash'))`. Each page is read
   * from one state; later pages may be newer. Fails with `wrong_type` if the key holds another type.
   */
  async *elements<Type extends CollectionType>(
    key: Bytes,
    type: Type,
    options: ReadOptions = {},
  ): AsyncGenerator<Elements[Type], void, undefined> {
    checkOptions('elements', options, READ);
    for (let page = await this.scanElements(key, options); page !== null;) {
      if (page.type !== type) throw new KvorumError('wrong_type', `The key holds a ${page.type}, not a ${type}`);
      yield* page.elements as readonly Elements[Type][];
      page = page.cursor === null ? null : await this.scanElements(key, { ...options, cursor: page.cursor });
    }
  }

  /**
   * Runs a Redis data command: `await client.command(['HSET', key, field, value])`. It is not deduplicated, so a write
   * is not sent again after `outcome_unknown`. A leaderless keyspace needs `conflicts: merge`.
   */
  async command(command: Command, options: CommandOptions = {}): Promise<Reply> {
    return toReply((await this.#runCommands('command', commandJson(command), options))['reply']);
  }

  /** Runs commands atomically, as MULTI does. A command that fails has an error as its reply, and undoes no other. */
  async commands(commands: readonly Command[], options: CommandOptions = {}): Promise<(Reply | KvorumError)[]> {
    const list = Array.from(listOf('commands', commands), commandJson);
    if (list.length === 0) return [];
    const { replies } = await this.#runCommands('commands', list, options);
    if (!Array.isArray(replies)) throw notKvorum(this.requests.base, 'no replies');
    return replies.map(toReplyOrError);
  }

  /** Like `commands`, if `condition` holds; otherwise nothing runs, and the result is null. */
  async commandsIf(
    condition: TxnCondition,
    commands: readonly Command[],
    options: CommandOptions = {},
  ): Promise<(Reply | KvorumError)[] | null> {
    const list = Array.from(listOf('commandsIf', commands), commandJson);
    const guard = { if: txnBody({ if: [condition] }, this.#keyPrefix)['if'] };
    const { replies, succeeded } = await this.#runCommands('commands', list, options, guard);
    if (succeeded === false) return null;
    if (succeeded !== true || !Array.isArray(replies))
      throw notKvorum(this.requests.base, 'no outcome of the condition');
    return replies.map(toReplyOrError);
  }

  #runCommands(
    call: 'command' | 'commands',
    json: readonly unknown[],
    options: CommandOptions,
    guard: Body = {},
  ): Promise<Body> {
    checkOptions(call, options, [...READ, 'readOnly']);
    const { consistency, readOnly = false } = options;
    const path = `${this.#root}/commands${query({ consistency })}`;
    const body = { [call]: json, ...guard, ...this.#keyPrefix.member };
    const request: ClusterRequest = readOnly
      ? { ...read('POST', path, consistency), body: { ...body, read_only: true } }
      : { ...write('POST', path, body, {}), isUnnamed: true, isOnce: true };
    return this.requests.call(request, options);
  }

  /** Reads one page of keys in byte order. A page is empty only at the end. */
  async scan(options: ScanOptions = {}): Promise<ScanResult> {
    checkOptions('scan', options, [...LISTING, 'cursor']);
    const page = await this.#filledPage(options, false);
    return { ...page, items: page.items.map((item) => this.#item(item)) };
  }

  /** Like `scan`, but without the values. */
  async scanKeys(options: ScanOptions = {}): Promise<ScanResult<ListedKey>> {
    checkOptions('scanKeys', options, [...LISTING, 'cursor']);
    const page = await this.#filledPage(options, true);
    return { ...page, items: page.items.map((item) => toListedKey(this.#keyPrefix.strip(item))) };
  }

  async #filledPage(options: ScanOptions, keysOnly: boolean): Promise<ScanResult<Body>> {
    let page = await this.#page(options, keysOnly);
    const { position } = page;
    // A page may be empty mid-range, because a replica skips only a bounded number of expired keys per request.
    while (page.items.length === 0 && page.cursor !== null)
      page = await this.#page({ ...options, cursor: page.cursor }, keysOnly);
    return { ...page, position };
  }

  async #page(
    options: ScanOptions,
    keysOnly: boolean,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<ScanResult<Body>> {
    const { consistency, cursor, limit, reverse = false } = options;
    const flags = { reverse: flag(reverse), keys_only: flag(keysOnly) };
    const asked = query({ ...this.#keyPrefix.range(options), limit, cursor, consistency, ...flags });
    const request = { ...read('GET', `${this.#root}/kv${asked}`, consistency), headers };
    const { items, next_cursor, position, revision } = await this.requests.call(request, options);
    if (!Array.isArray(items)) throw notKvorum(this.requests.base, 'a page without items');
    return {
      items: items as readonly Body[],
      cursor: typeof next_cursor === 'string' ? next_cursor : null,
      revision: Number(revision),
      position: typeof position === 'string' ? position : null,
    };
  }

  /**
   * Iterates over items in key order: `for await (const { key, value } of client.entries({ prefix }))`. Each page is
   * read from one state; later pages may be newer.
   */
  entries(options: EntriesOptions = {}): AsyncGenerator<GetResult, void, undefined> {
    checkOptions('entries', options, LISTING);
    return itemsOf((page) => this.scan(page), options);
  }

  /** Like `entries`, but without the values. */
  keys(options: EntriesOptions = {}): AsyncGenerator<ListedKey, void, undefined> {
    checkOptions('keys', options, LISTING);
    return itemsOf((page) => this.scanKeys(page), options);
  }

  /** Counts the keys of a range. A large range is counted page by page, and `timeoutMs` applies to each request. */
  async count(options: CountOptions = {}): Promise<number> {
    checkOptions('count', options, RANGE);
    const request = (asked: string): ClusterRequest =>
      read('GET', `${this.#root}/range/count${asked}`, options.consistency);
    return await this.#walk(request, 'count', options);
  }

  /**
   * Deletes the keys of a range, and resolves to their number. It is not atomic: the keys are listed and deleted page
   * by page, and `timeoutMs` applies to each request. After a failure some keys may be gone.
   */
  async deleteRange(options: DeleteRangeOptions): Promise<number> {
    checkOptions('deleteRange', options, [...RANGE, 'all']);
    // A bound that is present but undefined or empty usually comes from an unset variable.
    const bounds = (['prefix', 'start', 'end'] as const).filter((name) => name in options);
    if (bounds.some((name) => (options[name] ?? '').length === 0) || (options.all === true) === bounds.length > 0) {
      throw new KvorumError('usage', 'deleteRange takes a prefix, start or end that is not empty, or all: true alone');
    }
    // A retry of DELETE /range could run late, and delete keys written after this call. Listing here and deleting by
    // name is exactly once, wherever there is a leader to deduplicate.
    let deleted = 0;
    for (let cursor: string | null | undefined; cursor !== null;) {
      const listing = { ...options, consistency: 'strong', limit: PAGE_ITEMS, ...(cursor && { cursor }) } as const;
      const headers: Record<string, string> = cursor === undefined ? { 'x-kvorum-deleting': 'true' } : {};
      const page: ScanResult<Body> | null = await this.#page(listing, true, headers).catch(nullWhenLeaderless);
      if (page === null) return deleted + (await this.#deleteWithoutLeader(options));
      const keys = page.items.map((item) => toItem(item).keyBytes);
      const { results } = await this.#deleteStored(keys, options);
      deleted += results.filter((result) => result === 'deleted').length;
      cursor = page.cursor;
    }
    return deleted;
  }

  #deleteWithoutLeader(options: DeleteRangeOptions): Promise<number> {
    const all = options.all === true && this.#keyPrefix.isEmpty ? '&all=true' : '';
    const request = (asked: string): ClusterRequest => ({
      ...write('DELETE', `${this.#root}/range${asked}${all}`, {}, options),
      isUnnamed: true,
    });
    return this.#walk(request, 'deleted', options);
  }

  /** Repeats a request for a range with each cursor, and adds up the `member` of the responses. */
  async #walk(
    requestFor: (query: string) => ClusterRequest,
    member: 'count' | 'deleted',
    options: CountOptions,
  ): Promise<number> {
    const { consistency, timeoutMs = this.#timeoutMs } = options;
    const shared = { ...this.#keyPrefix.range(options), consistency };
    const maxMs = Math.min(Math.ceil(timeoutMs * WALK_SHARE), WALK_MS_MAX);
    let total = 0;
    for (let cursor: string | undefined; ;) {
      const answer = await this.requests.call(requestFor(query({ ...shared, cursor, max_ms: maxMs })), options);
      const { [member]: keys, next_cursor: next } = answer;
      if (typeof keys !== 'number') throw notKvorum(this.requests.base, 'no number of keys');
      total += keys;
      if (typeof next !== 'string') return total;
      cursor = next;
    }
  }

  /**
   * Watches a key or prefix for changes: `for await (const { changes } of client.watch({ prefix }))`. Not available in
   * leaderless keyspaces.
   */
  watch(options: WatchOptions): Watch {
    checkOptions('watch', options, [
      'key',
      'prefix',
      'partition',
      'partitions',
      'from',
      'after',
      'state',
      'signal',
      'timeoutMs',
    ]);
    const {
      after,
      from,
      key,
      partition,
      partitions,
      prefix,
      signal,
      state = false,
      timeoutMs = this.#timeoutMs,
    } = options;
    const keyPrefix = this.#keyPrefix;
    const filter = keyPrefix.filter(key, prefix);
    return new Watch(this.requests, {
      pathOf: (range) => `${this.#root}/watch${query({ ...filter, ...range, from, state: flag(state) })}`,
      named: { partition, partitions },
      keyPrefix,
      after,
      state,
      isOfLease: LANE in options,
      signal,
      timeoutMs,
    });
  }

  /** The context of all leases since the client was last closed. */
  #lockContext(): LockContext {
    const { requests } = this;
    if (this.#leases?.closing === requests.closing) return this.#leases;
    const store = new HttpLockStore({
      requests,
      root: this.#root,
      keyPrefix: this.#keyPrefix,
      timeoutMs: this.#timeoutMs,
      calls: {
        put: (key, value, options) =>
          this.#put(key, value, options, { ...conditions(options), 'x-kvorum-lock': 'true' }),
        get: (key, options) => this.get(key, options),
        mget: (keys, options) => this.mget(keys, options),
        delete: (key, options) => this.delete(key, options),
        entries: (options) => this.entries(options),
        watch: (options) => this.watch(options),
      },
    });
    return (this.#leases = systemLockContext(store, requests));
  }

  /**
   * Writes a key that lives as long as this client renews it, replacing any earlier value. Renewals reach no watcher, and
   * an outage of the cluster does not count against `ttlMs`.
   */
  async register(key: Bytes, value: Value, options: RegisterOptions = {}): Promise<Registration> {
    checkOptions('register', options, LOCK);
    this.#keyPrefix.key(key);
    const copy = typeof key === 'string' ? key : Uint8Array.from(toBytes(key));
    return await register(this.#lockContext(), copy, Uint8Array.from(valueBytes(value)), options);
  }

  /** Waits for the lock, and keeps it until it is released. */
  async lock(name: string, options: LockOptions = {}): Promise<Lock> {
    checkOptions('lock', options, LOCK, { timeoutMs: 'waitMs' });
    return await acquire(this.#lockContext(), 'lock', name, options);
  }

  /** Takes the lock if it is free, and resolves to null otherwise. */
  async tryLock(name: string, options: Omit<LockOptions, 'timeoutMs'> = {}): Promise<Lock | null> {
    checkOptions('tryLock', options, ['ttlMs', 'signal']);
    return await tryAcquire(this.#lockContext(), name, options);
  }

  /** Campaigns in an election, and resolves once this client leads. It leads until `release`. */
  async elect(name: string, options: ElectionOptions = {}): Promise<Lock> {
    checkOptions('elect', options, [...LOCK, 'value'], { timeoutMs: 'waitMs' });
    return await acquire(this.#lockContext(), 'election', name, options);
  }

  /** Yields the current leader of an election and each successor; null while there is none. */
  leaders(name: string, { signal }: Pick<CallOptions, 'signal'> = {}): AsyncGenerator<Leader | null, void, undefined> {
    return holders(this.#lockContext(), 'election', name, signal);
  }

  /** Closes all connections and aborts calls in progress. Idle connections never keep the process alive. */
  close(): void {
    this.requests.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #path(stored: Buffer): string {
    return `${this.#root}/kv/${percentEncode(stored)}`;
  }

  #storedKeys(call: string, keys: readonly Bytes[]): readonly Buffer[] {
    return Array.from(listOf(call, keys), (key) => this.#keyPrefix.key(key));
  }

  #item(body: Body): GetResult {
    return toItem(this.#keyPrefix.strip(body));
  }
}

/** Turns a leaderless keyspace's refusal of a strong read into null. */
function nullWhenLeaderless(error: unknown): null {
  if (error instanceof KvorumError && error.code === 'unsupported_consistency') return null;
  throw error;
}

/**
 * Creates a client; connections are opened on demand. A string argument is the `node` option. Throws `usage` for an
 * invalid address or unknown options.
 */
export function connect(options: ConnectOptions | string): KvorumClient {
  return new KvorumClient(typeof options === 'string' ? { node: options } : options);
}

function read(
  method: ClusterRequest['method'],
  path: string,
  consistency: ReadConsistency | undefined,
): ClusterRequest {
  const forLeader = !LOCAL.has(consistency) && consistency?.startsWith('bounded') !== true;
  return { kind: 'read', method, path, forLeader };
}

function write(method: ClusterRequest['method'], path: string, body: Body, { session }: BatchOptions): ClusterRequest {
  return { kind: 'write', method, path, body, forLeader: true, isNamed: session !== undefined };
}

function levelOf({ consistency }: BatchOptions): string {
  return query({ consistency });
}

/** A boolean query parameter, which is omitted when false. */
function flag(isSet = false): 'true' | undefined {
  return isSet ? 'true' : undefined;
}

async function nullWhenAbsent(answer: Promise<Body>): Promise<Body | null> {
  try {
    return await answer;
  } catch (error) {
    if (error instanceof KvorumError && error.code === 'key_not_found') return null;
    throw error;
  }
}

/** Iterates over the items of all pages, up to `limit`. */
async function* itemsOf<Item>(
  scan: (options: ScanOptions) => Promise<ScanResult<Item>>,
  { limit = Infinity, ...range }: EntriesOptions,
): AsyncGenerator<Item, void, undefined> {
  let left = limit;
  for (let cursor: string | null | undefined; cursor !== null && left > 0;) {
    const page = await scan({ ...range, limit: Math.min(PAGE_ITEMS, left), ...(cursor !== undefined && { cursor }) });
    yield* page.items;
    left -= page.items.length;
    cursor = page.cursor;
  }
}

function keyList(keys: readonly Bytes[]): readonly (string | Body)[] {
  return keys.map((key) => {
    const member = bytesMember('key', toBytes(key));
    return member['key'] ?? member;
  });
}

/** Checks that an argument is iterable. Strings are rejected, since iterating their characters is never intended. */
function listOf<T>(call: string, list: Iterable<T>): Iterable<T> {
  if (typeof list === 'object' && list !== null && Symbol.iterator in list) return list;
  throw new KvorumError('usage', `${call} takes a list, not ${nameOf(list)}`);
}

function writeBody({ context, session, ttlMs }: WriteOptions): Body {
  const once = session === undefined ? {} : { client_id: session.clientId, seq: session.seq };
  return { ...once, ...defined({ ttl_ms: ttlMs, context }) };
}

function conditions({ ifAbsent, ifRevision }: WriteOptions): Record<string, string> {
  if (ifAbsent === true && ifRevision !== undefined) {
    throw new KvorumError('bad_request', 'A key cannot be absent and at a revision: ifAbsent or ifRevision');
  }
  if (ifAbsent === true || ifRevision === 0) return { 'if-none-match': '*' };
  return ifRevision === undefined ? {} : { 'if-match': `"${ifRevision}"` };
}
