import { randomBytes } from 'node:crypto';
import { systemClock, type Clock } from '../base/clock.js';
import { elapsedMsOf } from '../base/suspensions.js';
import { isKvorumError } from '../base/errors/error.js';
import { backgroundScheduler, systemScheduler, type Scheduler } from '../base/scheduler.js';
import { unlessAborted } from './abort.js';
import type { Bytes } from './bytes.js';

const BACKOFF_MS = 20;
const BACKOFF_MS_MAX = 1000;

/** The key of a lock holder or waiter, as read from the store. */
export interface LockItem {
  readonly key: string | null;
  readonly keyBytes: Uint8Array;
  readonly value: string | null;
  readonly revision: number;
  readonly createRevision: number | null;
}

/** Yields the changes of each revision; `item` is null for a key that was deleted or has expired. */
export interface LockWatch extends AsyncIterable<{ readonly changes: readonly { readonly item: LockItem | null }[] }> {
  readonly ready: Promise<void>;
  close(): void;
}

interface Read {
  readonly consistency: 'strong';
  readonly signal?: AbortSignal;
}

/** A lease to create. The key of a queued one gets its revision appended (base/queued-key.ts). */
export interface LeaseRequest {
  readonly key: Bytes;
  readonly value: Bytes;
  readonly ttlMs: number;
  readonly isQueued: boolean;
}

/** Names the history that created a lease. In a keyspace or cluster that has been replaced since, the write fails with `causal_history_lost`. */
export interface InHistory {
  readonly history?: string | undefined;
}

/** A lease that was created. */
export interface Leased extends InHistory {
  readonly revision: number;
  /** `replaced` if the key existed. */
  readonly result?: string;
}

export interface Renewal extends InHistory {
  readonly key: Bytes;
  readonly revision: number;
  readonly ttlMs: number;
}

/** `unknown`: the partition of the lease has not answered. */
export type RenewalResult = 'renewed' | 'gone' | 'unknown';

/** The calls that leases use, none of which waits behind the client's other calls. They fail with a KvorumError. */
export interface LockStore {
  /**
   * Creates a lease. Calls with the same `request` object take effect once. `onSending` ends the
   * wait behind other leases, and may throw to withdraw the call.
   */
  lease(request: LeaseRequest, onSending: () => void): Promise<Leased>;
  /** Renews leases that `lease` has created. */
  renew(renewals: readonly Renewal[], timeoutMs: number): Promise<readonly RenewalResult[]>;
  /** The bytes that a key takes in a request. */
  keyBytes(key: Bytes): number;
  /** Writes the key of a lock with the lock mark and a condition. */
  put(
    key: string,
    value: Bytes,
    options: InHistory & {
      readonly ttlMs: number;
      readonly ifAbsent?: boolean;
      readonly ifRevision?: number;
      readonly timeoutMs?: number;
    },
  ): Promise<{ readonly revision: number }>;
  get(key: Bytes, options: Read): Promise<LockItem | null>;
  mget(keys: readonly Bytes[], options: Read): Promise<readonly (LockItem | null)[]>;
  delete(key: Bytes, options: InHistory & { readonly ifRevision?: number }): Promise<unknown>;
  entries(options: Read & LockRange): AsyncIterable<LockItem>;
  watch(options: LockWatchOptions): LockWatch;
}

export interface LockWatchOptions {
  readonly key?: Uint8Array;
  readonly prefix?: string;
  readonly signal?: AbortSignal;
  /** Set for the key of a held lease. The watch then fails with NoSharedConnection where it would cost a connection. */
  readonly isOwn?: boolean;
}

export interface LockRange {
  readonly prefix: string;
  readonly end?: string;
  readonly reverse?: boolean;
  readonly limit?: number;
}

/**
 * The dependencies of leases, injected so that tests and the simulator can run them on virtual time. The leases of one
 * context share their renewals.
 */
export interface LockContext {
  readonly store: LockStore;
  /** A signal that is aborted when the client is closed. */
  readonly closing: AbortSignal;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** Timers that keep the process running: those of a holder and of a waiter. */
  readonly scheduler: Pick<Scheduler, 'after'>;
  /** Timers that do not keep the process running, for retrying the delete of a released key. */
  readonly background: Pick<Scheduler, 'after'>;
  /** Returns a name that no other holder or waiter has. */
  uniqueName(): string;
  /** Whether a replica has ever answered the client. Until then a failed connection is taken for a wrong address. */
  hadContact(): boolean;
}

/** The histories of a batch of renewals, joined by commas; undefined if none has one. */
export function historiesOf(renewals: readonly Renewal[]): string | undefined {
  const histories = new Set(renewals.flatMap(({ history }) => history ?? []));
  return histories.size === 0 ? undefined : [...histories].join(',');
}

export function systemLockContext(
  store: LockStore,
  requests: { readonly closing: AbortSignal; readonly hadContact: boolean },
): LockContext {
  return {
    store,
    closing: requests.closing,
    clock: { monotonicMs: elapsedMsOf(systemClock) },
    scheduler: systemScheduler,
    background: backgroundScheduler,
    uniqueName: () => randomBytes(9).toString('base64url'),
    hadContact: () => requests.hadContact,
  };
}

/** Whether a call that failed with `error` may succeed later, for example when there is a leader again. */
export function isTransient(context: LockContext, error: unknown): boolean {
  if (!isKvorumError(error) || error.code === 'internal') return false;
  if (error.code === 'cannot_connect') return context.hadContact();
  return error.spec.retry !== 'never';
}

/** The exponential backoff after `failures` consecutive failures. */
export function backoffMs(failures: number): number {
  return Math.min(BACKOFF_MS * 2 ** failures, BACKOFF_MS_MAX);
}

export async function pause(
  { scheduler }: Pick<LockContext, 'scheduler'>,
  delayMs: number,
  signal: AbortSignal,
): Promise<void> {
  let cancel: (() => void) | undefined;
  try {
    await unlessAborted(new Promise((resolve) => (cancel = scheduler.after(delayMs, resolve))), signal);
  } finally {
    cancel?.();
  }
}

/** Returns a function that gives each context its own value, which `create` makes at the first use. */
export function perContext<Value>(create: (context: LockContext) => Value): (context: LockContext) => Value {
  const values = new WeakMap<LockContext, Value>();
  return (context) => {
    const value = values.get(context) ?? create(context);
    values.set(context, value);
    return value;
  };
}
