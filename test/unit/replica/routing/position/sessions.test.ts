import t from 'tap';
import { HeldRequests } from '../../../../../src/replica/held-requests.js';
import { replicaId, revision } from '../../../../../src/base/brand.js';
import type { KvorumError } from '../../../../../src/base/errors/error.js';
import { partitionOf } from '../../../../../src/base/hash-slot.js';
import { createPrng } from '../../../../../src/base/prng.js';
import type { Scheduler } from '../../../../../src/base/scheduler.js';
import { SessionTokens, type SentSession } from '../../../../../src/client/session-tokens.js';
import { RoutedKeyspace } from '../../../../../src/replica/routing/routed-keyspace.js';
import { PartitionedKeyspace } from '../../../../../src/replica/routing/partitioned/keyspace.js';
import { LineageTracker } from '../../../../../src/replica/routing/position/lineage-tracker.js';
import type { Consistency, RequestOptions } from '../../../../../src/replica/router.js';
import { SessionScope } from '../../../../../src/replica/routing/session/scope.js';
import { createSessionTokens } from '../../../../../src/replica/routing/session/token.js';
import { FakeKeyspace } from '../../../../fixtures/fake-keyspace.js';

const tokens = createSessionTokens({ cluster: 'local', keys: [{ id: 1, secret: new Uint8Array(32) }] });

/** Keyspace `k` at one replica, over fake groups. Timers run when the test says so. */
class Served {
  readonly keyspace: RoutedKeyspace;
  groups: FakeKeyspace[] = [];
  readonly #tracker: LineageTracker;
  readonly #timers = new Set<() => void>();
  #nextTurn = (): void => undefined;

  constructor(partitions: number, created = 1) {
    const scheduler: Scheduler = {
      nextTurn: (task) => void (this.#nextTurn = task),
      after: (_delayMs, task) => {
        this.#timers.add(task);
        return () => void this.#timers.delete(task);
      },
      every: () => () => undefined,
    };
    const lineage = { history: { cluster: 'aa', created }, partitions, isSplit: false };
    this.#tracker = new LineageTracker(lineage, {
      name: 'k',
      scheduler,
      waitMs: 1,
      hasIdentity: true,
    });
    this.keyspace = new RoutedKeyspace(this.#target(partitions, ''), {
      scheduler,
      heldRequests: new HeldRequests(scheduler),
      holdMs: 1,
      lineage: this.#tracker,
    });
  }

  #target(partitions: number, suffix: string): PartitionedKeyspace {
    this.groups = Array.from({ length: partitions }, (_, at) =>
      Object.assign(new FakeKeyspace(`k/${at}`, replicaId('n1'), []), { scope: `k/${at}${suffix}` }),
    );
    return new PartitionedKeyspace({ name: 'k' }, this.groups);
  }

  split(): void {
    const partitions = 2 * this.groups.length;
    this.keyspace.release(this.#target(partitions, `x${partitions}`));
    this.#tracker.follow({ ...this.#tracker.current, partitions, isSplit: true });
    this.#nextTurn();
  }

  expire(): void {
    for (const task of this.#timers) task();
  }

  groupOf(key: string): FakeKeyspace {
    return this.groups[partitionOf(key, this.groups.length)] as FakeKeyspace;
  }

  /** The token after a write of `key` at this revision. */
  written(scope: SessionScope, key: string, at: number): string {
    scope.optionsFor(this.keyspace);
    scope.observeWrite(this.keyspace, key, { revision: revision(at) });
    return scope.header();
  }

  /** Resolves to the refusal, or null. */
  read(
    key: string,
    options: RequestOptions | undefined,
    consistency: Consistency = 'stale',
  ): Promise<KvorumError | null> {
    return new Promise((resolve) => {
      const waiter = { onReadable: () => resolve(null), onError: (_: number, error: KvorumError) => resolve(error) };
      this.keyspace.read(consistency, waiter, 0, { ...options, keys: [key] });
    });
  }

  optionsOf(token: string | undefined): RequestOptions | undefined {
    return new SessionScope(tokens, token ?? null).optionsFor(this.keyspace);
  }
}

function fresh(): SessionScope {
  return new SessionScope(tokens, null);
}

// Hash slots of a to d: 15495, 3300, 7365 and 11298. Of two partitions a and d are in 1; of four c is in 1.
t.test('a write that is held during a split gets the revision of its own parent partition', async (t) => {
  const served = new Served(2);
  const scope = fresh();
  served.written(scope, 'a', 2500);
  const options = served.optionsOf(served.written(scope, 'c', 5));
  served.keyspace.hold();
  const waiter = { onPut: () => undefined, onResult: () => undefined, onError: () => t.fail('refused') };
  for (const key of ['c', 'd']) served.keyspace.submit({ operations: [{ op: 'delete', key }] }, waiter, 0, options);
  served.split();
  t.strictSame(served.groupOf('c').options[0]?.seen, { revision: 5 });
  t.strictSame(served.groupOf('d').options[0]?.seen, { revision: 2500 });
});

t.test('a token of a later layout waits for the split, or is refused', async (t) => {
  const [ahead, behind] = [new Served(2), new Served(2)];
  ahead.split();
  const token = ahead.written(fresh(), 'a', 9);
  const refused = behind.read('a', behind.optionsOf(token));
  behind.expire();
  t.hasStrict(await refused, { code: 'dependencies_not_satisfied' });
  t.strictSame(behind.groupOf('a').reads, []);
  const served = behind.read('a', behind.optionsOf(token));
  behind.split();
  t.equal(await served, null);
  t.strictSame(behind.groupOf('a').options[0]?.seen, { revision: 9 });
});

t.test('a token of another history is refused once, and goes on in other keyspaces', async (t) => {
  const [old, created] = [new Served(2, 1), new Served(2, 5)];
  const before = fresh();
  before.observe('other', { revision: revision(3) });
  const scope = new SessionScope(tokens, old.written(before, 'a', 9));
  t.hasStrict(await created.read('b', scope.optionsFor(created.keyspace)), {
    code: 'causal_history_lost',
    extra: { new_history: 'aa.5' },
  });
  t.strictSame(Object.fromEntries(tokens.decode(scope.header())), { other: { revision: 3 } });
  const newer = old.read('a', old.optionsOf(created.written(fresh(), 'a', 1)));
  old.expire();
  t.hasStrict(await newer, { code: 'dependencies_not_satisfied' }, 'a replica that has missed the new creation');
});

t.test('a local read of a session with unlisted writes is bounded by their age', async (t) => {
  const served = new Served(2);
  await served.read('a', { unlistedMs: 70 });
  await served.read('a', { unlistedMs: 70 }, 'linearizable');
  t.strictSame(served.groupOf('a').reads, ['bounded', 'linearizable']);
  t.matchStrict(served.groupOf('a').options[0], { maxStalenessMs: 70 });
});

/** The session scope that a replica derives from a request's headers. */
function scopeOf({ headers }: SentSession): SessionScope {
  const scope = new SessionScope(tokens, headers['x-kvorum-session'] ?? null);
  scope.isIncremental = headers['prefer']?.includes('session-increment') === true;
  return scope;
}

for (const partitions of [2, 64, 2048]) {
  t.test(
    `a client forgets none of 256 concurrent writes to ${partitions} partitions, also across a split`,
    async (t) => {
      const prng = createPrng(partitions);
      const served = new Served(partitions);
      const client = new SessionTokens(null);
      const written = new Map<string, number>();
      for (let round = 0; round < 3; round++) {
        const answers = Array.from({ length: 256 }, (_, at) => {
          const key = `key${256 * round + at}`;
          const sent = client.forRequest([key]);
          written.set(key, written.size + 1);
          return { sent, order: prng.float(), session: served.written(scopeOf(sent), key, written.size) };
        });
        for (const { sent, session } of answers.sort((one, other) => one.order - other.order)) {
          client.received(sent, { session, servedBy: 'n1' });
        }
        if (round === 1) served.split();
      }
      const handedOn = client.header ?? '';
      const forgotten = [...written].filter(([key, at]) => {
        const sent = client.forRequest([key]);
        return sent.tokens.length !== 1 || (scopeOf(sent).seenAt(served.keyspace, key)?.revision ?? 0) < at;
      });
      t.strictSame(forgotten, [], 'one token for each request');
      t.ok(handedOn.length <= 8194);
      t.equal(
        served.optionsOf(handedOn)?.unlistedMs,
        partitions > 2 ? 0 : undefined,
        'a session that is handed on says what it lacks',
      );
      const { headers } = client.forRequest(undefined);
      t.ok((headers['x-kvorum-session']?.length ?? 0) <= 8192);
      t.equal(
        /session-unlisted=\d+;at=n1/.test(headers['prefer'] ?? ''),
        partitions > 2,
        'a listing reports what does not fit',
      );
    },
  );
}

t.test('a client reports what a replica has dropped, and hands that on', async (t) => {
  const client = new SessionTokens(null);
  client.received(client.forRequest(undefined), { session: fresh().header(), isSessionDropped: true, servedBy: 'n1' });
  t.matchStrict(new SessionTokens(client.header).forRequest(['a']).headers['prefer'], /session-unlisted=\d+$/);
  client.forget();
  t.strictSame(client.forRequest(['a']).headers, { prefer: 'session-increment' });
});

t.test('a client keeps every token of older replicas until an answer has merged it', async (t) => {
  const client = new SessionTokens(null);
  const nothing = client.forRequest(['a']);
  for (let at = 1; at <= 100; at++) {
    const session = tokens.encode(new Map([[`k/${at % 16}`, { revision: revision(at) }]]));
    client.received(nothing, { session, servedBy: 'n1' });
  }
  for (let round = 0; round < 2; round++) {
    const sent = client.forRequest(['a']);
    client.received(sent, { session: scopeOf(sent).header(), servedBy: 'n1' });
  }
  const revisions = [...tokens.decode(client.header ?? '').values()].map((seen) => seen.revision ?? 0);
  t.strictSame([revisions.length, Math.min(...revisions)], [16, 85]);
});
