import { Buffer } from 'node:buffer';
import t from 'tap';
import { revision, term } from '../../../../../src/base/brand.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import type { ChangeObserver } from '../../../../../src/kv/dotted/types.js';
import type { Item } from '../../../../../src/kv/types.js';
import { LocalChanges } from '../../../../../src/replica/groups/leaderless/changes.js';
import { WatchHub, type Watch } from '../../../../../src/replica/streams/watch/hub.js';
import { exactly } from '../../../../fixtures/patterns.js';

/** A feed over a state in which a key that is a number has a value of that many bytes. */
class Stage {
  observer: ChangeObserver | null = null;
  merges = true;
  readonly heard: string[] = [];
  readonly feed = new LocalChanges({
    identity: term(7),
    bytesMax: 100_000,
    beginsEmpty: false,
    nowMs: () => 0,
    merges: () => this.merges,
    reader: () => ({ get: itemOf }),
    observe: (observer) => void (this.observer = observer),
  });
  readonly hub = new WatchHub(this.feed, (task) => task());

  write(...keys: readonly string[]): void {
    this.feed.beforeBatch(Buffer.of());
    for (const key of keys) this.observer?.onCommand([key], []);
    this.feed.announce();
  }

  watch(after = this.feed.last): Watch {
    return this.hub.watch({ prefix: '' }, revision(after + 1), {
      onChanges: (changes) => this.heard.push(...changes.map(({ hasExpired, key }) => (hasExpired ? `${key}!` : key))),
      flush: () => true,
      onCompacted: ({ code }) => this.heard.push(code),
    });
  }
}

function itemOf(key: string): Item | undefined {
  if (key === 'damaged') throw new KvorumError('checkpoint_corrupt');
  const end = Number(key);
  const at = revision(1);
  return end > 0
    ? { source: Buffer.alloc(end), start: 0, end, createRevision: at, modRevision: at, version: 1 }
    : undefined;
}

t.test('a feed records only while a watch runs or can resume', async (t) => {
  const stage = new Stage();
  t.equal(stage.observer, null);
  t.throws(() => stage.watch(revision(0)), { code: exactly('compacted') }, 'the state was not empty');
  const first = stage.watch();
  const { position } = first;
  first.end();
  stage.write('1', '2');
  stage.watch(position).end();
  t.strictSame(stage.heard, ['1', '2']);
  const { last } = stage.feed;
  stage.write('60000', '60000');
  t.equal(stage.observer, null);
  t.throws(() => stage.watch(last), { code: exactly('compacted') });
});

t.test('a listener hears nothing before the member merges, and everything from then on', async (t) => {
  const stage = new Stage();
  stage.merges = false;
  stage.watch();
  stage.write('1');
  stage.merges = true;
  stage.write('2');
  t.strictSame(stage.heard, ['2']);
});

t.test('a running watch gets a turn that exceeds the history', async (t) => {
  const stage = new Stage();
  stage.watch();
  const keys = ['90000', '300000', '90001', '1'];
  stage.write(...keys);
  t.strictSame(stage.heard, keys);
});

t.test('a change that cannot be recorded ends the watch', async (t) => {
  for (const key of ['damaged', String(2 ** 25)]) {
    const stage = new Stage();
    stage.watch();
    stage.write(key, '1');
    t.strictSame(stage.heard, ['compacted'], key);
  }
});

t.test(
  'plain items are reported when they are written or expire, unless they were absent before and after',
  async (t) => {
    const stage = new Stage();
    stage.watch();
    stage.observer?.onItem('1', 'absent');
    stage.observer?.onItem('session', 'expired');
    stage.observer?.onItem('tombstone', 'absent');
    stage.observer?.onItem('deleted', 'present');
    stage.write();
    t.strictSame(stage.heard, ['1', 'session!', 'deleted']);
  },
);
