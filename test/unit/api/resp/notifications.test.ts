import t from 'tap';
import { Notifications } from '../../../../src/api/resp/notifications.js';
import { eventFlags, Settings, shownFlags } from '../../../../src/api/resp/settings.js';
import type { CallRequest, Command, Operation } from '../../../../src/kv/types.js';
import { PubSub, type Delivery } from '../../../../src/replica/streams/pubsub/pubsub.js';
import type { Keyspace } from '../../../../src/replica/router.js';
import { FakeFeed } from '../../../fixtures/fake-feed.js';

const value = Buffer.from('1');

function call(line: string): Command {
  const [name = '', ...args] = line.split(' ');
  const list: CallRequest[] = [{ name, args: args.map((word) => Buffer.from(word)) }];
  return { operations: [], calls: { list, keyBytes: 100, valueBytes: 100 } };
}

/** The events that redis-server 7.0 publishes for the same commands. */
const OF_CALLS: readonly (readonly [line: string, ...events: string[]])[] = [
  ['set a 1', 'new a', 'set a'],
  ['setex a 100 1', 'set a', 'expire a'],
  ['set a 2 keepttl', 'set a'],
  ['incr a', 'incrby a'],
  ['decrby a 2', 'incrby a'],
  ['append a 1', 'append a'],
  ['setbit a 1 1', 'setbit a'],
  ['expire a 100', 'expire a'],
  ['persist a', 'persist a'],
  ['getex a ex 10', 'expire a'],
  ['getex a persist', 'persist a'],
  ['rename a c', 'new c', 'rename_from a', 'rename_to c'],
  ['rename c kvorum:move:value:1', 'new kvorum:move:value:1', 'rename_from c', 'rename_to kvorum:move:value:1'],
  ['rename kvorum:move:value:1 c', 'new c', 'rename_from kvorum:move:value:1', 'rename_to c'],
  ['copy c d', 'new d', 'copy_to d'],
  ['getdel d', 'del d'],
  ['mset c 1 b 2', 'set c', 'new b', 'set b'],
  ['del b c', 'del b', 'del c'],
  ['get a'],
];

function follow(flags: string): {
  readonly feed: FakeFeed;
  readonly take: () => string[];
  readonly notifications: Notifications;
} {
  const feed = new FakeFeed();
  const pubsub = new PubSub();
  const settings = new Settings();
  settings.notifyKeyspaceEvents = eventFlags(flags) ?? '';
  const notifications = new Notifications({
    databases: [undefined, { feed } as unknown as Keyspace],
    router: {},
    pubsub,
    settings,
    clients: () => [],
  });
  let received: string[] = [];
  const onDelivery = ({ channel, payload }: Delivery): void => {
    received.push(`${channel} ${Buffer.from(payload).toString('latin1')}`);
  };
  pubsub.subscribe('pattern', '*', { onDelivery });
  notifications.follow();
  const take = (): string[] => {
    const taken = received;
    received = [];
    return taken;
  };
  return { feed, take, notifications };
}

t.test('what a script or a transaction does has its events', async (t) => {
  const { feed, notifications, take } = follow('EAn');
  t.teardown(() => notifications.stop());
  const script = `redis.call('set', KEYS[1], 1) redis.call('incr', KEYS[1]) redis.pcall('incr', KEYS[1], 'x') return redis.call('get', KEYS[1])`;
  const list = (...lines: (readonly string[])[]): Command => ({
    operations: [],
    calls: {
      list: lines.map(([name = '', ...args]) => ({ name, args: args.map((word) => Buffer.from(word)) })),
      keyBytes: 100,
      valueBytes: 100,
    },
  });
  feed.apply(list(['eval', script, '1', 'a']));
  t.strictSame(
    take(),
    ['new a', 'set a', 'incrby a'].map((text) => `__keyevent@1__:${text}`),
  );
  feed.apply(list(['set', 'a', '5'], ['append', 'a', 'x'], ['incr', 'a'], ['del', 'a']));
  t.strictSame(
    take(),
    ['set a', 'append a', 'del a'].map((text) => `__keyevent@1__:${text}`),
  );
  feed.apply(list(['set', 'a', '5']), list(['del', 'a'], ['set', 'a', '6', 'ex', '100']));
  t.strictSame(
    take(),
    ['new a', 'set a', 'del a', 'new a', 'set a', 'expire a'].map((text) => `__keyevent@1__:${text}`),
  );
});

t.test('commands publish the events of redis-server', async (t) => {
  const { feed, notifications, take } = follow('EAn');
  t.teardown(() => notifications.stop());
  for (const [line, ...events] of OF_CALLS) {
    feed.apply(call(line));
    t.strictSame(
      take()
        .map((text) => text.replace('__keyevent@1__:', ''))
        .sort(),
      [...events].sort(),
      line,
    );
  }
});

t.test('writes of every protocol publish events, in the classes that are wanted', async (t) => {
  const { feed, notifications, take } = follow('K$');
  const apply = (...operations: readonly Operation[]): string[] => {
    feed.apply({ operations });
    return take();
  };
  t.strictSame(apply({ op: 'put', key: 'k\xff', value }), ['__keyspace@1__:k\xff set']);
  t.strictSame(apply({ op: 'increment', key: 'n', delta: 1n }, { op: 'append', key: 'a', value, maxBytes: 10 }), [
    '__keyspace@1__:n incrby',
    '__keyspace@1__:a append',
  ]);
  t.strictSame(apply({ op: 'delete', key: 'a' }), [], 'another class');
  notifications.stop();
  t.equal(feed.listeners, 0);
  t.strictSame(apply({ op: 'put', key: 'k', value }), []);
  const nothing = follow('A');
  t.equal(nothing.feed.listeners, 0, 'neither K nor E');
});

t.test('classes are shown as redis-server shows them', async (t) => {
  const cases = { KEA: 'AKE', Kg$: 'g$K', g$lshzxetdKE: 'AKE', AKEmn: 'AKEm', Kn: 'nK', mKE: 'KEm', '': '' };
  for (const [text, shown] of Object.entries(cases)) t.equal(shownFlags(eventFlags(text) ?? ''), shown, text);
  t.equal(eventFlags('Kq'), null);
});
