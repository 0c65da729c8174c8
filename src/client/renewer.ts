import { KvorumError } from '../base/errors/error.js';
import { isTransient, perContext, type LockContext, type Renewal } from './lock-context.js';

/** Timers stand still while the machine is suspended, so the deadlines are checked this often. */
const DEADLINE_CHECK_MS = 250;
/** The size of one request. A replica takes a body of up to 16 KiB even when its buffers are full. */
const BATCH_BYTES = 15 * 1024;
/** The JSON of one renewal besides its key. */
const RENEWAL_BYTES = 56;

/** A lease as its renewer sees it. */
export interface RenewedLease {
  /** The entry in a batch of renewals; null for a lease that `rewrite` renews. */
  readonly renewal: Renewal | null;
  readonly intervalMs: number;
  /** The timeout of the next renewal. */
  readonly attemptMs: number;
  /** When `check` aborts `lost`; Infinity once that has happened. */
  readonly deadlineMs: number;
  check(): void;
  rewrite(): void;
  onRenewed(sentMs: number): void;
  /** The key is gone, or has another revision. */
  onRefused(): void;
  onFailed(error: unknown): void;
}

/** Renews the leases of one client together, and checks their deadlines, with one timer. */
export class Renewer {
  readonly #context: LockContext;
  /** The time of each lease's next renewal; Infinity while one is in flight. */
  readonly #dueMs = new Map<RenewedLease, number>();
  readonly #hurried = new WeakSet<RenewedLease>();
  #timer: { readonly atMs: number; readonly isBackground: boolean; readonly cancel: () => void } | null = null;

  constructor(context: LockContext) {
    this.#context = context;
  }

  /** Schedules the next renewal of a lease, and checks its deadline from now on. */
  schedule(lease: RenewedLease, wantedMs: number): void {
    const dueMs = this.#hurried.delete(lease) ? this.#context.clock.monotonicMs() : wantedMs;
    this.#dueMs.set(lease, dueMs);
    this.#wakeAt(Math.min(dueMs, lease.deadlineMs), lease.deadlineMs === Infinity);
  }

  /** Renews a lease at once, or right after the renewal in flight, whose answer may be outdated. */
  hurry(lease: RenewedLease): void {
    const dueMs = this.#dueMs.get(lease);
    if (dueMs === Infinity) this.#hurried.add(lease);
    else if (dueMs !== undefined) this.schedule(lease, this.#context.clock.monotonicMs());
  }

  remove(lease: RenewedLease): void {
    if (!this.#dueMs.delete(lease) || this.#dueMs.size > 0) return;
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** Only a lease that is not lost keeps the process running. */
  #wakeAt(wantedMs: number, isLost: boolean): void {
    const { background, clock, scheduler } = this.#context;
    const timer = this.#timer;
    const nowMs = clock.monotonicMs();
    const atMs = Math.min(wantedMs, nowMs + DEADLINE_CHECK_MS, timer?.atMs ?? Infinity);
    const isBackground = isLost && (timer?.isBackground ?? true);
    if (timer?.atMs === atMs && timer.isBackground === isBackground) return;
    timer?.cancel();
    const cancel = (isBackground ? background : scheduler).after(Math.max(0, Math.ceil(atMs - nowMs)), this.#run);
    this.#timer = { atMs, isBackground, cancel };
  }

  readonly #run = (): void => {
    this.#timer = null;
    const nowMs = this.#context.clock.monotonicMs();
    let isDue = false;
    for (const [lease, dueMs] of this.#dueMs) {
      if (lease.deadlineMs <= nowMs) lease.check();
      isDue ||= dueMs <= nowMs;
    }
    if (isDue) this.#renewDue(nowMs);
    let [nextMs, firstDeadlineMs] = [Infinity, Infinity];
    for (const [{ deadlineMs }, dueMs] of this.#dueMs) {
      nextMs = Math.min(nextMs, dueMs, deadlineMs);
      firstDeadlineMs = Math.min(firstDeadlineMs, deadlineMs);
    }
    if (this.#dueMs.size > 0) this.#wakeAt(nextMs, firstDeadlineMs === Infinity);
  };

  /** A lease that is due soon joins the others, so that leases of any age come to share their requests. */
  #renewDue(nowMs: number): void {
    let batch: RenewedLease[] = [];
    let bytes = 0;
    for (const [lease, dueMs] of this.#dueMs) {
      const { intervalMs, renewal } = lease;
      if (dueMs > nowMs + (renewal === null ? 0 : intervalMs / 2)) continue;
      this.#dueMs.set(lease, Infinity);
      if (renewal === null) {
        lease.rewrite();
        continue;
      }
      const renewalBytes = RENEWAL_BYTES + this.#context.store.keyBytes(renewal.key);
      if (batch.length > 0 && bytes + renewalBytes > BATCH_BYTES) {
        void this.#renew(batch);
        [batch, bytes] = [[], 0];
      }
      batch.push(lease);
      bytes += renewalBytes;
    }
    if (batch.length > 0) void this.#renew(batch);
  }

  async #renew(leases: readonly RenewedLease[]): Promise<void> {
    const { clock, store } = this.#context;
    const sentMs = clock.monotonicMs();
    const renewals = leases.map(({ renewal }) => renewal as Renewal);
    try {
      const results = await store.renew(renewals, Math.min(...leases.map(({ attemptMs }) => attemptMs)));
      for (const [at, lease] of leases.entries()) {
        if (results[at] === 'renewed') lease.onRenewed(sentMs);
        else if (results[at] === 'gone') lease.onRefused();
        else lease.onFailed(new KvorumError('outcome_unknown'));
      }
    } catch (error) {
      if (leases.length === 1 || isTransient(this.#context, error)) {
        for (const lease of leases) lease.onFailed(error);
        return;
      }
      // The refusal may concern one key, such as one whose rights were revoked.
      const half = leases.length >> 1;
      await Promise.all([this.#renew(leases.slice(0, half)), this.#renew(leases.slice(half))]);
    }
  }
}

export const renewerOf = perContext((context) => new Renewer(context));
