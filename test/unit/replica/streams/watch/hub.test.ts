import t from 'tap';
import type { Revision } from '../../../../../src/base/brand.js';
import type { KvorumError } from '../../../../../src/base/errors/error.js';
import type { Change } from '../../../../../src/state-machine/index.js';
import type { Filter } from '../../../../../src/replica/streams/watch/filter.js';
import { WatchHub, type Watch, type Watcher } from '../../../../../src/replica/streams/watch/hub.js';
import { FakeFeed } from '../../../../fixtures/fake-feed.js';
import * as fc from '../../../../fixtures/fast-check.js';

/** Takes so many revisions, and then nothing until it is told to. */
class Taker implements Watcher {
  readonly got: string[] = [];
  takes = Infinity;
  flushes = 0;
  ended: KvorumError | null = null;

  onChanges(changes: readonly Change[]): void {
    this.got.push(changes.map(({ item, key, revision }) => `${revision}${item === null ? '-' : '+'}${key}`).join(' '));
  }

  flush(): boolean {
    this.flushes++;
    return this.got.length < this.takes;
  }

  onCompacted(error: KvorumError): void {
    this.ended = error;
  }
}

/** Tasks of later turns run when `settle` is called. */
function setUp(): { feed: FakeFeed; hub: WatchHub; settle: () => void } {
  const feed = new FakeFeed();
  const tasks: (() => void)[] = [];
  const hub = new WatchHub(feed, (task) => void tasks.push(task));
  return {
    feed,
    hub,
    settle: () => {
      for (let task = tasks.shift(); task !== undefined; task = tasks.shift()) task();
    },
  };
}

const rev = (revision: number): Revision => revision as Revision;

t.test('a key, a prefix and everything', (t) => {
  const { feed, hub } = setUp();
  const takers = [new Taker(), new Taker(), new Taker()] as const;
  const filters: Filter[] = [{ key: 'ab' }, { prefix: 'a' }, { prefix: '' }];
  for (const [at, filter] of filters.entries()) hub.watch(filter, rev(1), takers[at] as Taker);
  feed.put('ab', 'b');
  feed.apply({
    operations: [
      { op: 'delete', key: 'ab' },
      { op: 'put', key: 'a', value: Buffer.of() },
      { op: 'put', key: 'c', value: Buffer.of() },
    ],
  });
  t.strictSame(takers[0].got, ['1+ab', '3-ab']);
  t.strictSame(takers[1].got, ['1+ab', '3-ab 3+a']);
  t.strictSame(takers[2].got, ['1+ab', '2+b', '3-ab 3+a 3+c'], 'what one command did comes at once');
  t.strictSame(
    takers.map(({ flushes }) => flushes),
    [2, 2, 2],
    'once in each turn',
  );
  t.end();
});

t.test('from an earlier revision on, or not at all when that was forgotten', (t) => {
  const { feed, hub, settle } = setUp();
  feed.put('a', 'b', 'a', 'b', 'a');
  feed.keep(3);
  const taker = new Taker();
  t.hasStrict(
    t.throws(() => hub.watch({ key: 'a' }, rev(2), taker)),
    {
      code: 'compacted',
      extra: { first_revision: 3, revision: 5 },
    },
  );
  t.equal(feed.listeners, 0, 'nothing is left behind');
  const watch = hub.watch({ key: 'a' }, rev(3), taker);
  t.equal(watch.position, 2);
  feed.put('a');
  settle();
  t.strictSame(taker.got, ['3+a', '5+a', '6+a']);
  t.equal(watch.position, 6);
  watch.end();
  feed.put('a');
  t.equal(taker.got.length, 3);
  t.equal(feed.listeners, 0);
  t.end();
});

t.test('one that does not keep up is left where it is, and told when that is forgotten', (t) => {
  const { feed, hub, settle } = setUp();
  const [slow, quick] = [new Taker(), new Taker()];
  slow.takes = 2;
  const watch = hub.watch({ prefix: '' }, rev(1), slow);
  hub.watch({ prefix: '' }, rev(1), quick);
  for (const key of ['a', 'b', 'c', 'd']) feed.put(key);
  t.strictSame(slow.got, ['1+a', '2+b']);
  t.equal(quick.got.length, 4);
  t.equal(watch.position, 2);
  slow.takes = 4;
  watch.resume();
  settle();
  t.strictSame(slow.got, ['1+a', '2+b', '3+c', '4+d']);
  feed.put('e', 'f');
  feed.keep(1);
  watch.resume();
  t.hasStrict(slow.ended, { code: 'compacted' });
  t.equal(quick.ended, null);
  t.end();
});

t.test('when a snapshot takes the place of the state, all watches end', (t) => {
  const { feed, hub } = setUp();
  const taker = new Taker();
  hub.watch({ prefix: '' }, rev(1), taker);
  feed.put('a');
  feed.replace();
  t.hasStrict(taker.ended, { code: 'compacted' });
  t.equal(feed.listeners, 0);
  t.end();
});

t.test('a command that deletes too many keys to tell them ends all watches, too', (t) => {
  const { feed, hub } = setUp();
  const taker = new Taker();
  hub.watch({ prefix: '' }, rev(1), taker);
  feed.put('a');
  feed.skip();
  t.strictSame(taker.got, ['1+a']);
  t.hasStrict(taker.ended, { code: 'compacted', extra: { first_revision: 3, revision: 2 } });
  const next = new Taker();
  hub.watch({ prefix: '' }, rev(3), next);
  feed.put('b');
  t.strictSame(next.got, ['3+b']);
  t.end();
});

t.test('whoever takes however much, each gets all changes of its keys once and in order', (t) => {
  const aKey = fc.constantFrom('a', 'aa', 'ab', 'b');
  const aFilter: fc.Arbitrary<Filter> = fc.oneof(
    aKey.map((key) => ({ key })),
    fc.constantFrom('', 'a', 'ab', 'c').map((prefix) => ({ prefix })),
  );
  const aStep = fc.oneof(
    fc.record({ put: fc.array(aKey, { minLength: 1, maxLength: 5 }) }),
    fc.record({ watch: aFilter, back: fc.nat(20) }),
    fc.record({ resume: fc.nat(5), takes: fc.nat(6) }),
  );
  fc.assert(
    fc.property(fc.array(aStep, { maxLength: 60 }), (steps) => {
      const { feed, hub, settle } = setUp();
      const log: string[] = [];
      const watches: { watch: Watch; taker: Taker; filter: Filter; from: number }[] = [];
      const resume = (at: number, takes: number): void => {
        const one = watches[at % Math.max(1, watches.length)];
        if (one === undefined) return;
        one.taker.takes = one.taker.got.length + takes;
        one.watch.resume();
      };
      for (const step of steps) {
        if ('put' in step) {
          log.push(...step.put);
          feed.put(...step.put);
        } else if ('watch' in step) {
          const from = Math.max(1, log.length + 1 - step.back);
          const taker = new Taker();
          watches.push({ watch: hub.watch(step.watch, rev(from), taker), taker, filter: step.watch, from });
        } else resume(step.resume, step.takes);
        settle();
      }
      for (const at of watches.keys()) resume(at, Infinity);
      settle();
      for (const { filter, from, taker, watch } of watches) {
        const wanted = log.flatMap((key, at) => {
          const isWatched = 'key' in filter ? key === filter.key : key.startsWith(filter.prefix);
          return isWatched && at + 1 >= from ? [`${at + 1}+${key}`] : [];
        });
        t.strictSame(taker.got, wanted);
        t.equal(watch.position, log.length);
      }
    }),
    { seed: 15, numRuns: 200 },
  );
  t.end();
});
