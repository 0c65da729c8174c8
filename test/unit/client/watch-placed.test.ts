/** Watches of a prefix in a placed keyspace, whose partitions move apart and split. */
import t from 'tap';
import { connect, type Watch, type WatchEvent } from '../../../src/client/client.js';
import { partsAfter } from '../../../src/client/watch-parts.js';
import { Nodes } from '../../fixtures/nodes.js';
import { exactly } from '../../fixtures/patterns.js';
import { retryUntil, until } from '../../fixtures/until.js';

const IDS = ['n1', 'n2', 'n3'];
const KEYS = Array.from({ length: 24 }, (_, at) => `k:${at}`);

/** The values that each key has taken, as a watch reports them. */
class Histories {
  readonly values = new Map<string | null, number[]>(KEYS.map((key) => [key, []]));
  readonly events: WatchEvent[] = [];

  add(event: WatchEvent): void {
    this.events.push(event);
    for (const { item, key } of event.changes) this.values.get(key)?.push(Number(item?.value));
  }

  async readTo(watch: Watch, last: number): Promise<this> {
    while ([...this.values.values()].some((values) => values.at(-1) !== last)) {
      this.add((await watch.next()).value as WatchEvent);
    }
    return this;
  }
}

function everyKeyHas(first: number, last: number): Histories['values'] {
  return new Map(KEYS.map((key) => [key, Array.from({ length: last - first + 1 }, (_, at) => first + at)]));
}

t.test('a watch follows its keys through moves and splits', { timeout: 180_000 }, async (t) => {
  const nodes = await Nodes.create(t, { timing: { electionTimeoutMs: [500, 1000] } }, IDS);
  await nodes.start(...IDS);
  const urls = IDS.map((id) => nodes.node(id).endpoints.http ?? '');
  using kv = connect({ nodes: urls, keyspace: 'placed', timeoutMs: 60_000 });
  using bound = connect({ node: urls[2] ?? '', keyspace: 'placed', timeoutMs: 60_000 });
  const rebalance = async (options: object): Promise<void> => {
    await retryUntil('the plan', () => kv.rebalance(options));
    await until('the moves', async () => (await kv.rebalanceProgress()).done);
  };
  let round = 0;
  const write = async (): Promise<void> => {
    const value = String(++round);
    await Promise.all(KEYS.map((key) => kv.put(key, value)));
  };
  const whileWriting = async (work: Promise<unknown>): Promise<void> => {
    const done = work.then(() => true);
    do await write();
    while (!(await Promise.race([done, new Promise((resolve) => setTimeout(resolve, 50, false))])));
  };
  await kv.createKeyspace('placed', { partitions: 4, replicationFactor: 2 });
  await rebalance({ drain: ['n3'] });

  await t.test('a watch of one partition may be retried while the replica knows none of its holders', async (t) => {
    const { router } = nodes.node('n3');
    t.intercept(router, 'replicas', { value: router.replicas.filter(({ id }) => id === 'n3') });
    const response = await fetch(`${urls[2]}/keyspaces/placed/watch?key=k`);
    t.hasStrict(await response.json(), { code: 'not_member' });
  });

  const watches = [kv.watch({ prefix: 'k:' }), bound.watch({ prefix: 'k:' })];
  await Promise.all(watches.map(({ ready }) => ready));
  t.matchStrict(watches[0]?.id, /^[\d,]+@\S+$/, 'one replica holds all');
  const LAST = 1_000_000;
  const following = Promise.all(watches.map((watch) => new Histories().readTo(watch, LAST)));
  await whileWriting(rebalance({ undrain: ['n3'] }));
  await whileWriting(retryUntil('the split', () => kv.splitKeyspace('placed')));
  await whileWriting(rebalance({ drain: ['n1'] }));
  await whileWriting(rebalance({ undrain: ['n1'] }));
  await Promise.all(KEYS.map((key) => kv.put(key, String(LAST))));
  const expected = new Map([...everyKeyHas(1, round)].map(([key, values]) => [key, [...values, LAST]]));
  for (const { values } of await following) t.strictSame(values, expected);
  const after = watches[0]?.id ?? '';
  t.matchStrict(after, /^0\/[48]=\S+( \d\/[48]=\S+)+$/, 'the watch was divided');

  await t.test('the id of any event resumes all parts', async (t) => {
    const first = round + 1;
    await write();
    await write();
    const seen = new Histories();
    for (let id = after; seen.events.length < 2 * KEYS.length; id = seen.events.at(-1)?.id ?? '') {
      await using watch = bound.watch({ prefix: 'k:', after: id });
      for (let count = 0; count < 8; count++) seen.add((await watch.next()).value as WatchEvent);
    }
    t.strictSame(seen.values, everyKeyHas(first, round));
    const cut = after.slice(0, after.lastIndexOf(' '));
    await t.rejects(kv.watch({ prefix: 'k:', after: cut }).ready, { code: exactly('bad_request') });
  });

  await t.test('the state is synced once, when all parts have sent theirs', async (t) => {
    const seen = new Histories();
    for (let after: string | undefined; seen.events.at(-1)?.synced !== true; after = seen.events.at(-1)?.id) {
      await using watch = kv.watch({ prefix: 'k:', state: true, ...(after !== undefined && { after }) });
      seen.add((await watch.next()).value as WatchEvent);
    }
    t.strictSame(seen.values, everyKeyHas(round, round));
    t.strictSame(
      seen.events.map(({ synced }) => synced),
      [...Array<boolean>(7).fill(false), true],
    );
  });

  await t.test('plain events are refused or redirected as before, with the partitions and all holders', async (t) => {
    const plain = await fetch(`${urls[2]}/keyspaces/placed/watch?prefix=`);
    t.hasStrict(await plain.json(), { code: 'crosses_partitions', partitions: 8, watched: [0, 1, 2, 3, 4, 5, 6, 7] });
    const [view] = await kv.placement('placed');
    const partition = view?.partitions.find(({ replicas }) => !replicas.includes('n3'))?.partition;
    const moved = await fetch(`${urls[2]}/keyspaces/placed/watch?prefix=&partition=${partition}`, {
      redirect: 'manual',
    });
    t.hasStrict(await moved.json(), { replica: 'n1', holders_http: urls.slice(0, 2), watched: [partition] });
  });
});

t.test('the parts of an id must add up to the watched keys', (t) => {
  const count = (id: string, partition?: number, partitions?: number): number =>
    partsAfter(id, { partition, partitions }).length;
  t.strictSame([count('0/2=a 2/4=b 3/4=c'), count('2/4=a 3/4=b', 1, 2), count('2/4=a 3/4=b', 1)], [3, 2, 2]);
  for (const id of ['0/2=a 3/4=c', '0/2=a 2/4=b', '1/2=a 0/2=b', '0/2=a 0/2=a 1/2=b', '2/4=a 3/4=b', '0/0=a 1/0=b']) {
    t.strictSame(partsAfter(id, { partition: undefined, partitions: undefined }), [{ range: null, id }]);
  }
  t.end();
});
