import { once } from 'node:events';
import t, { type Test } from 'tap';
import type { ErrorCode } from '../../../src/base/errors/catalogue.js';
import { KvorumError } from '../../../src/base/errors/error.js';
import { TIME_DRIFT_MAX } from '../../../src/base/time-drift.js';
import { queuedKey } from '../../../src/base/queued-key.js';
import type { Bytes } from '../../../src/client/bytes.js';
import type {
  Leased,
  LeaseRequest,
  LockContext,
  LockItem,
  LockRange,
  LockStore,
  LockWatch,
  LockWatchOptions,
  Renewal,
  RenewalResult,
} from '../../../src/client/lock-context.js';
import { acquire, holders, register, type Lock, type LockOptions } from '../../../src/client/lock.js';
import { NoSharedConnection } from '../../../src/client/multiplex.js';
import { exactly } from '../../fixtures/patterns.js';
import { VirtualTime } from '../lab/workload/virtual-time.js';

const DAY_MS = 86_400_000;

/** A keyspace on virtual time, whose own time runs as fast as it may. */
class Keyspace {
  readonly time = new VirtualTime();
  readonly items = new Map<string, LockItem & { readonly cancelExpiry: () => void }>();
  readonly watchers = new Set<(key: string) => void>();
  revision = 0;
  names = 0;

  get nowMs(): number {
    return this.time.clock.monotonicMs();
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.time.scheduler.after(ms, resolve));
  }

  put(key: string, value: string, ttlMs: number): Leased {
    const before = this.items.get(key);
    before?.cancelExpiry();
    const revision = ++this.revision;
    const cancelExpiry = this.time.scheduler.after(ttlMs / (1 + TIME_DRIFT_MAX), () => this.delete(key));
    const createRevision = before?.createRevision ?? revision;
    this.items.set(key, { key, keyBytes: Buffer.from(key), value, revision, createRevision, cancelExpiry });
    return { revision, result: before === undefined ? 'created' : 'replaced' };
  }

  /** Restarts the time to live of a key, or ends it with null. */
  expireIn(key: string, ttlMs: number | null): void {
    const item = this.items.get(key);
    if (item === undefined) return;
    item.cancelExpiry();
    const expire = (): void => this.delete(key);
    const cancelExpiry =
      ttlMs === null ? () => undefined : this.time.scheduler.after(ttlMs / (1 + TIME_DRIFT_MAX), expire);
    this.items.set(key, { ...item, cancelExpiry });
  }

  delete(key: string): void {
    this.items.get(key)?.cancelExpiry();
    if (this.items.delete(key)) for (const watcher of this.watchers) watcher(key);
  }

  clear(): void {
    for (const key of this.items.keys()) this.delete(key);
  }
}

class Client implements LockStore {
  readonly context: LockContext;
  readonly #keyspace: Keyspace;
  latencyMs = 2;
  /** Every call fails with this code, and has no effect. */
  failure: ErrorCode | null = null;
  /** The number of coming writes that take effect, and fail with `outcome_unknown`. */
  answersToLose = 0;
  hadContact = true;
  /** Without it the client takes locks with puts, as an election with a large value does. */
  hasLeases: boolean;
  /** True while the replica of the watches hangs. */
  isDeaf = false;
  /** False behind a proxy that passes no upgrade. */
  sharesConnection = true;
  /** True while the replica has no room for watches. */
  isFull = false;
  watches = 0;
  /** The sizes of the batches of reads. */
  readonly polls: number[] = [];
  readonly closing = new AbortController();
  /** The listed keys, and the sizes of the batches of renewals. */
  listed = 0;
  readonly batches: number[] = [];
  readonly #leases = new WeakMap<LeaseRequest, { revision: number }>();

  constructor(keyspace: Keyspace, hasLeases: boolean) {
    this.hasLeases = hasLeases;
    this.#keyspace = keyspace;
    const after = (delayMs: number, task: () => void): (() => void) => {
      if (delayMs >= 2 ** 31) throw new Error('Node would fire this timer at once');
      return keyspace.time.scheduler.after(delayMs, task);
    };
    this.context = {
      store: this,
      closing: this.closing.signal,
      clock: keyspace.time.clock,
      scheduler: { after },
      background: { after },
      uniqueName: () => String(keyspace.names++),
      hadContact: () => this.hadContact,
    };
  }

  lock(options: LockOptions = {}): Promise<Lock> {
    return acquire(this.context, 'lock', 'job', options);
  }

  async #travel(): Promise<void> {
    await this.#keyspace.sleep(this.latencyMs);
    if (this.failure !== null) throw new KvorumError(this.failure);
  }

  async lease(request: LeaseRequest, onSending: () => void): Promise<{ revision: number }> {
    if (!this.hasLeases) throw new KvorumError('value_too_large');
    onSending();
    await this.#travel();
    const key = request.isQueued ? queuedKey(text(request.key), this.#keyspace.revision + 1) : text(request.key);
    const result = this.#leases.get(request) ?? this.#keyspace.put(key, text(request.value), request.ttlMs);
    this.#leases.set(request, result);
    if (this.answersToLose-- > 0) throw new KvorumError('outcome_unknown');
    return result;
  }

  async renew(renewals: readonly Renewal[]): Promise<RenewalResult[]> {
    await this.#travel();
    if (renewals.some(({ key }) => key === 'revoked')) throw new KvorumError('forbidden');
    this.batches.push(renewals.length);
    const results = renewals.map(({ key, revision, ttlMs }) => {
      if (this.#keyspace.items.get(text(key))?.revision !== revision) return 'gone';
      this.#keyspace.expireIn(text(key), ttlMs);
      return 'renewed';
    });
    if (this.answersToLose-- > 0) throw new KvorumError('outcome_unknown');
    return results;
  }

  keyBytes(key: Bytes): number {
    return key.length;
  }

  async put(...[key, value, options]: Parameters<LockStore['put']>): Promise<{ revision: number }> {
    await this.#travel();
    if (this.#keyspace.items.get(key)?.revision !== options.ifRevision) throw new KvorumError('precondition_failed');
    const result = this.#keyspace.put(key, text(value), options.ttlMs);
    if (this.answersToLose-- > 0) throw new KvorumError('outcome_unknown');
    return result;
  }

  async get(key: string | Uint8Array): Promise<LockItem | null> {
    await this.#travel();
    return this.#keyspace.items.get(Buffer.from(key).toString()) ?? null;
  }

  mget(keys: readonly Bytes[]): Promise<(LockItem | null)[]> {
    this.polls.push(keys.length);
    return Promise.all(keys.map((key) => this.get(key)));
  }

  async delete(key: Bytes, { ifRevision }: { readonly ifRevision?: number }): Promise<void> {
    await this.#travel();
    const { revision } = this.#keyspace.items.get(text(key)) ?? {};
    if (ifRevision !== undefined && ifRevision !== revision) throw new KvorumError('precondition_failed');
    this.#keyspace.delete(text(key));
  }

  async *entries({ end = '\xff', limit, reverse = false }: LockRange): AsyncGenerator<LockItem> {
    await this.#travel();
    const { items } = this.#keyspace;
    const keys = [...items.keys()].filter((key) => key < end).sort();
    const page = (reverse ? keys.reverse() : keys).slice(0, limit).map((key) => items.get(key) as LockItem);
    this.listed += page.length;
    yield* page;
  }

  /** Reports the first change that the keyspace announces, and ends. */
  watch({ isOwn, key, signal }: LockWatchOptions): LockWatch {
    if (isOwn === true && !this.sharesConnection) throw new NoSharedConnection();
    this.watches++;
    if (this.isFull) throw new KvorumError('busy');
    const { watchers } = this.#keyspace;
    const { items } = this.#keyspace;
    let notify = (_item: LockItem | null): void => undefined;
    const gone = new Promise<LockItem | null>((resolve) => (notify = resolve));
    const watcher = (deleted: string): void => {
      if (this.isDeaf) return;
      if (key === undefined || Buffer.from(key).toString() === deleted) notify(items.get(deleted) ?? null);
    };
    watchers.add(watcher);
    signal?.addEventListener('abort', () => watchers.delete(watcher));
    return {
      ready: this.#travel(),
      close: () => void watchers.delete(watcher),
      async *[Symbol.asyncIterator]() {
        yield { changes: [{ item: await gone }] };
      },
    };
  }
}

function text(bytes: Bytes): string {
  return Buffer.from(bytes).toString();
}

type Scenario = (t: Test, keyspace: Keyspace, a: Client, b: Client) => Promise<void>;

function scenarioWith(hasLeases: boolean, name: string, run: Scenario): void {
  void t.test(name, async (t) => {
    const keyspace = new Keyspace();
    await keyspace.time.run(run(t, keyspace, new Client(keyspace, hasLeases), new Client(keyspace, hasLeases)));
  });
}

function scenario(name: string, run: Scenario): void {
  scenarioWith(true, name, run);
  scenarioWith(false, `${name}, with puts`, run);
}

for (const ttlMs of [100, 20_000]) {
  scenario(`a holder that is cut off is told before the next one holds: ${ttlMs} ms`, async (t, _, a, b) => {
    a.latencyMs = b.latencyMs = 0;
    const first = await a.lock({ ttlMs });
    a.failure = 'cannot_connect';
    await b.lock();
    t.matchStrict(first.lost.reason, { code: exactly('lock_lost'), message: /not renewed in time/ });
  });
}

scenario('a waiter whose key was deleted queues again', async (t, keyspace, a, b) => {
  await a.lock();
  const waiting = b.lock();
  await keyspace.sleep(100);
  keyspace.clear();
  const second = await waiting;
  t.equal(keyspace.items.get(second.key)?.createRevision, second.token);
  await t.rejects(a.lock({ timeoutMs: 0 }), { code: exactly('lock_timeout') });
});

scenario('a lock of 24 days has one key, and notices within seconds that it is gone', async (t, keyspace, a) => {
  t.throws(() => a.lock({ ttlMs: 30 * DAY_MS }), { code: exactly('usage') });
  const lock = await a.lock({ ttlMs: 24 * DAY_MS });
  await keyspace.sleep(60_000);
  t.strictSame([lock.lost.aborted, keyspace.items.size], [false, 1]);
  keyspace.clear();
  await keyspace.sleep(5100);
  t.matchStrict(lock.lost.reason, { code: exactly('lock_lost'), message: /deleted/ });
});

scenario('a time to live below the time of a write is named, and the attempts end', async (t, keyspace, a) => {
  a.latencyMs = 80;
  const tooShort = { code: exactly('lock_timeout'), message: /ttlMs is 30 .* takes 80 ms/ };
  await t.rejects(a.lock({ ttlMs: 30, timeoutMs: 500 }), tooShort);
  t.equal(keyspace.nowMs, 500);
  await t.rejects(a.lock({ ttlMs: 30 }), tooShort);
  t.ok(keyspace.revision < 20);
});

scenario('timeoutMs and signal hold while a write hangs, and its key is removed', async (t, keyspace, a) => {
  a.latencyMs = 9000;
  await t.rejects(a.lock({ ttlMs: DAY_MS, timeoutMs: 1 }), {
    code: exactly('lock_timeout'),
    message: /had not answered/,
  });
  t.equal(keyspace.nowMs, 1);
  const controller = new AbortController();
  keyspace.time.at(500, () => controller.abort(new Error('enough')));
  await t.rejects(a.lock({ ttlMs: DAY_MS, signal: controller.signal }), { message: exactly('enough') });
  t.equal(keyspace.nowMs, 500);
  await keyspace.sleep(20_000);
  t.strictSame([keyspace.revision, keyspace.items.size], [2, 0]);
});

scenario('a lock and an observer wait for a leader as long as it takes', async (t, keyspace, a) => {
  a.failure = 'no_leader';
  keyspace.time.at(120_000, () => (a.failure = null));
  await t.rejects(a.lock({ timeoutMs: 0 }), { code: exactly('no_leader') });
  const observed = holders(a.context, 'lock', 'job', undefined).next();
  t.equal((await a.lock()).lost.aborted, false);
  t.equal((await observed).done, false);
});

scenario('a wrong address and a refusal end the call', async (t, _, a) => {
  a.hadContact = false;
  for (const code of ['cannot_connect', 'unknown_keyspace'] as const) {
    a.failure = code;
    await t.rejects(a.lock(), { code: exactly(code) });
  }
});

scenario('writes whose answers are lost leave one key, which is held', async (t, keyspace, a) => {
  a.answersToLose = 2;
  const lock = await a.lock();
  a.answersToLose = 1;
  await keyspace.sleep(30_000);
  t.strictSame([lock.token, lock.lost.aborted, keyspace.items.size], [1, false, 1]);
});

scenario('timeoutMs 0 takes a free lock, and leaves no key behind a held one', async (t, keyspace, a, b) => {
  const lock = await a.lock({ timeoutMs: 0 });
  await t.rejects(b.lock({ timeoutMs: 0 }), { code: exactly('lock_timeout'), message: /not free/ });
  t.strictSame([...keyspace.items.keys()], [lock.key]);
});

scenario('a release that fails is repeated', async (t, keyspace, a) => {
  const lock = await a.lock({ ttlMs: DAY_MS });
  a.failure = 'no_leader';
  await lock.release();
  a.failure = null;
  await keyspace.sleep(2000);
  t.equal(keyspace.items.size, 0);
});

scenario('a dropped keyspace ends the holder and the waiter', async (t, keyspace, a, b) => {
  const lock = await a.lock({ ttlMs: DAY_MS });
  const waiting = b.lock({ ttlMs: DAY_MS });
  await keyspace.sleep(100);
  a.failure = b.failure = 'unknown_keyspace';
  await Promise.all([once(lock.lost, 'abort'), t.rejects(waiting, { code: exactly('unknown_keyspace') })]);
  t.hasStrict(lock.lost.reason, { code: 'lock_lost', cause: { code: 'unknown_keyspace' } });
  t.ok(keyspace.nowMs < 5100);
});

for (const afterMs of [7, 50]) {
  scenario(`a waiter goes on when the key before it is created anew after ${afterMs} ms`, async (t, keyspace, _, b) => {
    const key = 'lock:{job}:other';
    keyspace.put(key, '', DAY_MS);
    const waiting = b.lock({ timeoutMs: 1000 });
    await keyspace.sleep(afterMs);
    keyspace.items.delete(key);
    keyspace.put(key, '', DAY_MS);
    for (const watcher of keyspace.watchers) watcher(key);
    t.equal((await waiting).token, 2);
  });
}

scenario('waiters whose watches hang hold up the queue for one second', async (t, keyspace, a, b) => {
  const lock = await a.lock();
  b.isDeaf = true;
  const served = Array.from({ length: 5 }, async () => (await b.lock()).release());
  await keyspace.sleep(100);
  const last = a.lock();
  await keyspace.sleep(5000);
  await lock.release();
  const releasedMs = keyspace.nowMs;
  await Promise.all([...served, last]);
  t.ok(keyspace.nowMs - releasedMs < 1100, `${keyspace.nowMs - releasedMs} ms`);
});

scenarioWith(
  true,
  'a waiter and an observer list one key for each step, however long the queue is',
  async (t, keyspace, a, b) => {
    const lock = await a.lock();
    const stop = new AbortController();
    const seen: (number | null)[] = [];
    const observed = (async (): Promise<void> => {
      for await (const leader of holders(b.context, 'lock', 'job', stop.signal)) {
        if (seen.push(leader?.token ?? null) > 1 && leader === null) return;
      }
    })();
    const served = Array.from({ length: 200 }, async () => {
      await using _held = await a.lock();
      await keyspace.sleep(20);
    });
    await keyspace.sleep(100);
    t.strictSame([a.listed, b.listed], [200, 1]);
    await lock.release();
    await Promise.all([...served, observed]);
    t.strictSame([a.listed, b.listed], [200, 201]);
    t.strictSame(seen, [...Array.from({ length: 201 }, (_, at) => at + 1), null]);
  },
);

scenarioWith(
  true,
  'clients with puts and with queued leases hold a lock in turn, in the order of their arrival',
  async (t, keyspace, a, b) => {
    b.hasLeases = false;
    const events: string[] = [];
    const served: Promise<void>[] = [];
    const arrivals = [a, b, a, a, b, b, a, b];
    for (const [at, client] of arrivals.entries()) {
      const hold = async (): Promise<void> => {
        await using lock = await client.lock();
        const { value } = await holders(a.context, 'lock', 'job', undefined).next();
        events.push(`${at} holds: ${value?.token === lock.token}`);
        await keyspace.sleep(200);
        events.push(`${at} ends`);
      };
      served.push(hold());
      await keyspace.sleep(10);
    }
    await Promise.all(served);
    t.strictSame(
      events,
      arrivals.flatMap((_, at) => [`${at} holds: true`, `${at} ends`]),
    );
  },
);

scenarioWith(
  true,
  'a waiter that gives up without an answer finds its queued key, and deletes it',
  async (t, keyspace, a) => {
    a.answersToLose = 1;
    await t.rejects(a.lock({ timeoutMs: 0, ttlMs: DAY_MS }), { code: exactly('outcome_unknown') });
    await keyspace.sleep(100);
    t.strictSame([keyspace.revision, keyspace.items.size], [1, 0]);
  },
);

scenarioWith(true, 'a thousand registrations of any age share a few renewals', async (t, keyspace, a) => {
  for (let at = 0; at < 1000; at++) await register(a.context, `service/${at}`, '', {});
  await keyspace.sleep(10_000);
  a.batches.length = 0;
  await keyspace.sleep(10_000);
  t.strictSame([a.batches.reduce((sum, size) => sum + size), keyspace.items.size], [3000, 1000]);
  t.ok(a.batches.length <= 18, `${a.batches.length} batches`);
});

scenarioWith(
  true,
  'a registration that outlasts an outage reports it, and is still renewed',
  async (t, keyspace, a) => {
    const registration = await register(a.context, 'service', '', {});
    a.failure = 'no_leader';
    keyspace.expireIn('service', null);
    await once(registration.lost, 'abort');
    t.equal(keyspace.nowMs, 9000);
    await keyspace.sleep(60_000);
    a.failure = null;
    keyspace.expireIn('service', 2000);
    await keyspace.sleep(60_000);
    t.equal(keyspace.items.size, 1);
    await registration.release();
    t.equal(keyspace.items.size, 0);
  },
);

scenarioWith(
  true,
  'a registration that was replaced is lost, and its release spares the successor',
  async (t, keyspace, a, b) => {
    const first = await register(a.context, 'service', 'a', {});
    await register(b.context, 'service', 'b', {});
    await once(first.lost, 'abort');
    t.matchStrict(first.lost.reason, { code: exactly('lock_lost'), message: /replaced/ });
    await first.release();
    t.equal(keyspace.items.get('service')?.value, 'b');
  },
);

scenarioWith(true, 'the refusal of one key ends no other lease of its batch', async (t, keyspace, a) => {
  const all = await Promise.all(['a', 'b', 'revoked', 'c'].map((key) => register(a.context, key, '', {})));
  await keyspace.sleep(30_000);
  t.strictSame(
    all.map(({ lost }) => lost.aborted),
    [false, false, true, false],
  );
});

scenario('a holder learns at once that its key is gone, and a short hold opens no watch', async (t, keyspace, a) => {
  const brief = await a.lock();
  await keyspace.sleep(90);
  await brief.release();
  await keyspace.sleep(1000);
  t.equal(a.watches, 0);
  for (const [heldMs, toldMs] of [
    [0, 120],
    [1000, 0],
  ] as const) {
    const lock = await a.lock({ ttlMs: DAY_MS });
    await keyspace.sleep(heldMs);
    keyspace.clear();
    await keyspace.sleep(toldMs + 1);
    t.matchStrict(lock.lost.reason, { code: exactly('lock_lost'), message: /deleted/ });
  }
  t.equal(keyspace.watchers.size, 0);
});

scenario('where a watch would cost a connection, a holder reads its key', async (t, keyspace, a) => {
  a.sharesConnection = false;
  const lock = await a.lock({ ttlMs: DAY_MS });
  await keyspace.sleep(11_000);
  keyspace.clear();
  await keyspace.sleep(300);
  t.matchStrict(lock.lost.reason, { code: exactly('lock_lost'), message: /deleted/ });
});

scenario('a holder whose watch is refused reads its key, and seldom asks again', async (t, keyspace, a) => {
  a.isFull = true;
  const lock = await a.lock({ ttlMs: DAY_MS });
  await keyspace.sleep(6000);
  keyspace.clear();
  await keyspace.sleep(300);
  t.strictSame([lock.lost.aborted, a.watches], [true, 2]);
});

for (const [kind, count, toldMs, keysPerSecond] of [
  ['lock', 2000, 550, 4096],
  ['registration', 20, 300, 64],
  ['registration', 1000, 5100, 0],
] as const) {
  scenarioWith(true, `each of ${count} ${kind}s learns of its deletion, at a bounded cost`, async (t, keyspace, a) => {
    a.entries = async function* (): AsyncGenerator<LockItem> {
      yield* []; // Each lock is free.
    };
    const take = (at: number): Promise<{ readonly lost: AbortSignal }> =>
      kind === 'lock'
        ? acquire(a.context, kind, `${at}`, { ttlMs: DAY_MS })
        : register(a.context, `${at}`, '', { ttlMs: DAY_MS });
    const all = await Promise.all(Array.from({ length: count }, (_, at) => take(at)));
    await keyspace.sleep(1200);
    t.equal(keyspace.watchers.size, 4);
    t.ok(a.polls.reduce((sum, size) => sum + size, 0) <= keysPerSecond);
    t.ok(a.polls.length <= 16 && Math.max(...a.polls) <= 512);
    const keys = [...keyspace.items.keys()];
    for (const at of [10, count / 2 + 1, count - 1]) keyspace.delete(keys[at] ?? '');
    await keyspace.sleep(toldMs);
    t.equal(all.filter(({ lost }) => lost.aborted).length, 3);
  });
}

scenarioWith(true, 'the reason of a loss shows a later close', async (t, keyspace, a) => {
  const { lost } = await register(a.context, 'service', '', {});
  keyspace.clear();
  await once(lost, 'abort');
  const reason = lost.reason as KvorumError;
  t.equal(reason.extra, undefined);
  a.closing.abort();
  t.strictSame(reason.extra, { closed: true });
});

scenarioWith(true, 'a few watches tell a thousand registrations of a flush', async (t, keyspace, a) => {
  const all = await Promise.all(Array.from({ length: 1000 }, (_, at) => register(a.context, `s/${at}`, '', {})));
  await keyspace.sleep(1000);
  t.equal(keyspace.watchers.size, 4);
  keyspace.clear();
  await keyspace.sleep(120);
  t.equal(all.filter(({ lost }) => lost.aborted).length, 1000);
});

scenarioWith(true, 'registering again deletes nothing, however late the answer is', async (t, keyspace, a) => {
  const deleted: string[] = [];
  keyspace.watchers.add((key) => deleted.push(key));
  const first = await register(a.context, 'service', '', {});
  a.failure = 'outcome_unknown';
  keyspace.expireIn('service', null);
  await once(first.lost, 'abort');
  keyspace.time.at(30_000, () => (a.failure = null));
  const second = await register(a.context, 'service', '', {});
  await keyspace.sleep(30_000);
  t.strictSame([second.lost.aborted, keyspace.items.get('service')?.revision, deleted], [false, second.revision, []]);
  a.latencyMs = 500;
  await t.rejects(register(a.context, 'service', '', { timeoutMs: 100 }), { code: exactly('lock_timeout') });
  await keyspace.sleep(3000);
  t.strictSame(deleted, [], 'nor if the call is given up');
});
