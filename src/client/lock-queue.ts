/**
 * The queue of a lock: the keys under its prefix, in the order of their tokens. Queued keys sort in that order, so one
 * read finds a neighbour. The random keys of elections with large values sort before them, and are listed.
 */
import { QUEUED_DIGITS, QUEUED_MARK } from '../base/queued-key.js';
import { Scope } from './abort.js';
import type { Lease } from './lease.js';
import { perContext, type LockContext, type LockItem, type LockRange, type LockStore } from './lock-context.js';

/** How often the first of a client's waiters for a lock reads its predecessor, in case its watch is at a hung replica. */
const POLL_MS = 1000;

/** Ends the watch of a waiter that is awake. One error serves all, since none is reported. */
const WOKEN = new Error('the wait is over');

export function tokenOf({ createRevision, revision }: LockItem): number {
  return createRevision ?? revision;
}

function isQueued({ key }: LockItem, prefix: string): boolean {
  return key?.length === prefix.length + 1 + QUEUED_DIGITS && key[prefix.length] === QUEUED_MARK;
}

async function firstOf(store: LockStore, range: LockRange, signal: AbortSignal): Promise<LockItem | null> {
  for await (const item of store.entries({ ...range, limit: 1, consistency: 'strong', signal })) return item;
  return null;
}

/** The key that precedes a lease in its queue; null if the lease is the first. */
export async function predecessorOf(
  store: LockStore,
  prefix: string,
  lease: Pick<Lease, 'isQueued' | 'key' | 'token'>,
  signal: AbortSignal,
): Promise<LockItem | null> {
  if (lease.isQueued) {
    const nearest = await firstOf(store, { prefix, end: lease.key, reverse: true }, signal);
    if (nearest === null || isQueued(nearest, prefix)) return nearest;
  }
  let before: LockItem | null = null;
  const range = { prefix, ...(lease.isQueued && { end: lease.key }) };
  for await (const item of store.entries({ ...range, consistency: 'strong', signal })) {
    if (tokenOf(item) < lease.token && (before === null || tokenOf(item) > tokenOf(before))) before = item;
  }
  return before;
}

/** The key that holds a lock; null if the queue is empty. */
export async function headOf(store: LockStore, prefix: string, signal: AbortSignal): Promise<LockItem | null> {
  const first = await firstOf(store, { prefix }, signal);
  if (first === null || isQueued(first, prefix)) return first;
  let head: LockItem | null = null;
  for await (const item of store.entries({ prefix, consistency: 'strong', signal })) {
    if (head === null || tokenOf(item) < tokenOf(head)) head = item;
    if (isQueued(item, prefix)) break;
  }
  return head;
}

/** A retried put can recreate an expired key with no event in between. The new key has a later token. */
function isGone(awaited: LockItem, item: LockItem | null): boolean {
  return item === null || tokenOf(item) !== tokenOf(awaited);
}

/** Waits until a key of a queue is gone. */
export async function untilGone(store: LockStore, awaited: LockItem, signal: AbortSignal): Promise<void> {
  const key = awaited.keyBytes;
  const watch = store.watch({ key, signal });
  try {
    await watch.ready;
    if (isGone(awaited, await store.get(key, { consistency: 'strong', signal }))) return;
    for await (const { changes } of watch) if (changes.some(({ item }) => isGone(awaited, item))) return;
  } finally {
    watch.close();
  }
}

/** Waits until an empty queue has had a key. */
export async function untilJoined(store: LockStore, prefix: string, signal: AbortSignal): Promise<void> {
  const watch = store.watch({ prefix, signal });
  try {
    await watch.ready;
    if ((await firstOf(store, { prefix }, signal)) === null) await watch[Symbol.asyncIterator]().next();
  } finally {
    watch.close();
  }
}

interface Waiting {
  readonly before: LockItem;
  readonly wake: () => void;
}

/** The waiters of one client for one lock. */
interface Line {
  readonly waiting: Set<Waiting>;
  cancelPoll: () => void;
}

/**
 * Wakes the waiters of one client. A watch at a hung or partitioned replica stays silent for long, and its waiter, which
 * renews elsewhere, would hold up the queue. So the first waiter for each lock also polls, and a release wakes the client's next one.
 */
export class Waiters {
  readonly #context: LockContext;
  readonly #lines = new Map<string, Line>();
  readonly #byAwaitedKey = new Map<string | null, Waiting>();

  constructor(context: LockContext) {
    this.#context = context;
  }

  /** Waits until the predecessor `before` is gone. */
  async untilGone(prefix: string, before: LockItem, signal: AbortSignal): Promise<void> {
    using scope = new Scope(signal);
    let wake: () => void = () => undefined;
    const woken = new Promise<void>((resolve) => (wake = resolve));
    const waiting = { before, wake };
    const line = this.#lines.get(prefix) ?? this.#open(prefix);
    line.waiting.add(waiting);
    this.#byAwaitedKey.set(before.key, waiting);
    try {
      await Promise.race([untilGone(this.#context.store, before, scope.signal), woken]);
    } finally {
      scope.abort(WOKEN);
      if (this.#byAwaitedKey.get(before.key) === waiting) this.#byAwaitedKey.delete(before.key);
      line.waiting.delete(waiting);
      if (line.waiting.size === 0) {
        line.cancelPoll();
        this.#lines.delete(prefix);
      }
    }
  }

  readonly onDeleted = (key: string): void => this.#byAwaitedKey.get(key)?.wake();

  #open(prefix: string): Line {
    const line: Line = { waiting: new Set(), cancelPoll: () => undefined };
    this.#lines.set(prefix, line);
    this.#pollLater(line);
    return line;
  }

  #pollLater(line: Line): void {
    line.cancelPoll = this.#context.scheduler.after(POLL_MS, () => void this.#poll(line));
  }

  async #poll(line: Line): Promise<void> {
    const { before, wake } = [...line.waiting].reduce((a, b) => (tokenOf(b.before) < tokenOf(a.before) ? b : a));
    // The watch reports an error that lasts.
    const item = await this.#context.store.get(before.keyBytes, { consistency: 'strong' }).catch(() => before);
    if (line.waiting.size > 0) this.#pollLater(line);
    if (isGone(before, item)) wake();
  }
}

export const waitersOf = perContext((context) => new Waiters(context));
