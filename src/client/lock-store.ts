import { Buffer } from 'node:buffer';
import { KvorumError, isKvorumError } from '../base/errors/error.js';
import { toWriteResult } from './answers.js';
import { bytesMember, percentEncode, toBytes, type Bytes } from './bytes.js';
import { CallSlots, type Session, type WriterId } from './call-slots.js';
import type { KeyPrefix } from './key-prefix.js';
import {
  historiesOf,
  type Leased,
  type LeaseRequest,
  type LockStore,
  type Renewal,
  type RenewalResult,
} from './lock-context.js';
import { notKvorum } from './problems.js';
import { HISTORY, LANE, type Lane, type Requests } from './requests.js';
import { FORGOTTEN } from './retry-policy.js';

/** The leases that are created at once. They leave half of their lane to the waiters whose turn it is. */
const CREATIONS_MAX = 128;

/** The client's ordinary calls, which pass the options LANE and HISTORY on. `put` adds the lock mark. */
type Calls = Pick<LockStore, 'delete' | 'entries' | 'get' | 'mget' | 'put' | 'watch'>;

export interface HttpLockStoreOptions {
  readonly calls: Calls;
  readonly requests: Requests;
  /** The path of the keyspace. */
  readonly root: string;
  readonly keyPrefix: KeyPrefix;
  readonly timeoutMs: number;
}

/** The calls of leases over HTTP, each in its lane. */
export class HttpLockStore implements LockStore {
  readonly #options: HttpLockStoreOptions;
  readonly #creations = new CallSlots(CREATIONS_MAX);
  /** The sessions of the creations whose outcome is unknown. */
  readonly #unsettled = new WeakMap<LeaseRequest, Session>();

  constructor(options: HttpLockStoreOptions) {
    this.#options = options;
  }

  async lease(request: LeaseRequest, onSending: () => void): Promise<Leased> {
    const writer = await this.#creations.take(this.#options.timeoutMs, undefined);
    try {
      onSending();
      return await this.#create(request, writer).catch((error: unknown) => {
        if (!isKvorumError(error) || !FORGOTTEN.has(error.code)) throw error;
        this.#unsettled.delete(request);
        writer.renew();
        return this.#create(request, writer);
      });
    } finally {
      this.#creations.done(writer);
    }
  }

  async #create(request: LeaseRequest, writer: WriterId): Promise<Leased> {
    const { keyPrefix, requests, root } = this.#options;
    const { isQueued, ttlMs, value } = request;
    const session = this.#unsettled.get(request) ?? writer.next();
    const key = keyPrefix.key(request.key);
    const path = `${root}/kv/${percentEncode(key)}/lease`;
    const once = { client_id: session.clientId, seq: session.seq };
    const body = { ...bytesMember('value', toBytes(value)), ttl_ms: ttlMs, ...(isQueued && { queued: true }), ...once };
    try {
      const call = { kind: 'write', method: 'POST', path, body, keys: [key], forLeader: true, isNamed: true } as const;
      const answer = await requests.call(call, inLane('queue', {}));
      const { history } = answer;
      return { ...toWriteResult(answer), ...(typeof history === 'string' && { history }) };
    } catch (error) {
      if (!isKvorumError(error)) throw error;
      if (error.spec.retry === 'outcome-unknown') {
        // The server remembers only the last write of a client id, so the slot gives this one up.
        this.#unsettled.set(request, session);
        writer.renew();
      }
      if (error.code !== 'route_not_found' || !key.includes('/')) throw error;
      const detail =
        'A proxy has decoded the %2F of a slash in the key. It must pass paths unchanged: in nginx, use proxy_pass without a final slash';
      throw new KvorumError('route_not_found', detail, { cause: error });
    }
  }

  async renew(renewals: readonly Renewal[], timeoutMs: number): Promise<readonly RenewalResult[]> {
    const { keyPrefix, requests, root } = this.#options;
    const entries = renewals.map(({ key, revision, ttlMs }) => ({
      ...bytesMember('key', keyPrefix.key(key)),
      revision,
      ttl_ms: ttlMs,
    }));
    // A renewal is retried like a read, since a repetition does no harm. It waits for no session.
    const call = {
      kind: 'read',
      method: 'POST',
      path: `${root}/kv/renew`,
      body: { entries },
      keys: [],
      forLeader: true,
    } as const;
    const { results } = await requests.call(call, inLane('renewal', { timeoutMs, [HISTORY]: historiesOf(renewals) }));
    if (!Array.isArray(results)) throw notKvorum(requests.base, 'no results');
    return results as readonly RenewalResult[];
  }

  keyBytes(key: Bytes): number {
    const { key: text, key_base64: base64 } = bytesMember('key', this.#options.keyPrefix.key(key));
    return Buffer.byteLength(JSON.stringify(text ?? base64));
  }

  readonly put: Calls['put'] = (key, value, { history, ...options }) =>
    this.#options.calls.put(
      key,
      value,
      inLane(options.ifAbsent === true ? 'queue' : 'renewal', { ...options, [HISTORY]: history }),
    );

  readonly get: Calls['get'] = (key, options) => this.#options.calls.get(key, inLane('queue', options));

  readonly mget: Calls['mget'] = (keys, options) => this.#options.calls.mget(keys, inLane('queue', options));

  readonly delete: Calls['delete'] = (key, { history, ...options }) =>
    this.#options.calls.delete(key, inLane('release', { ...options, [HISTORY]: history }));

  readonly entries: Calls['entries'] = (options) => this.#options.calls.entries(inLane('queue', options));

  readonly watch: Calls['watch'] = ({ isOwn, ...options }) =>
    this.#options.calls.watch(isOwn === true ? inLane('renewal', options) : options);
}

function inLane<Options extends object>(lane: Lane, options: Options): Options & { readonly [LANE]: Lane } {
  return { ...options, [LANE]: lane };
}
