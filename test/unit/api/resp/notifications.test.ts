import t, { type Test } from 'tap';
import { eventFlags, shownFlags } from '../../../../src/api/resp/settings.js';
import type { CallRequest, Command, Operation } from '../../../../src/kv/types.js';
import type { Delivery } from '../../../../src/replica/streams/pubsub/pubsub.js';
import { submitted } from '../../../../src/api/resp/keyspace-promises.js';
import { ScriptClient, startScriptCluster } from '../../../fixtures/script-clients.js';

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

/** Starts a replica, and returns the function that applies commands and resolves to their events. */
async function follow(t: Test, flags: string): Promise<(...commands: readonly Command[]) => Promise<string[]>> {
  const node = (await startScriptCluster(t, { topology: { replicas: 1 } })).node('n1');
  await new ScriptClient(node).ask(`CONFIG SET notify-keyspace-events ${flags}`);
  const received: string[] = [];
  const onDelivery = ({ channel, payload }: Delivery): void => {
    received.push(`${channel} ${Buffer.from(payload).toString('latin1')}`);
  };
  node.pubsub.subscribe('pattern', '*', { onDelivery });
  return async (...commands) => {
    await Promise.all(commands.map((command) => submitted(node.keyspace, command)));
    return received.splice(0);
  };
}

t.test('what a script or a transaction does has its events', async (t) => {
  const apply = await follow(t, 'EAn');
  const script = `redis.call('set', KEYS[1], 1) redis.call('incr', KEYS[1]) redis.pcall('incr', KEYS[1], 'x') return redis.call('get', KEYS[1])`;
  const list = (...lines: (readonly string[])[]): Command => ({
    operations: [],
    calls: {
      list: lines.map(([name = '', ...args]) => ({ name, args: args.map((word) => Buffer.from(word)) })),
      keyBytes: 100,
      valueBytes: 100,
    },
  });
  const onChannels = (...events: string[]): string[] => events.map((text) => `__keyevent@0__:${text}`);
  t.strictSame(await apply(list(['eval', script, '1', 'a'])), onChannels('new a', 'set a', 'incrby a'));
  t.strictSame(
    await apply(list(['set', 'a', '5'], ['append', 'a', 'x'], ['incr', 'a'], ['del', 'a'])),
    onChannels('set a', 'append a', 'del a'),
  );
  t.strictSame(
    await apply(list(['set', 'a', '5']), list(['del', 'a'], ['set', 'a', '6', 'ex', '100'])),
    onChannels('new a', 'set a', 'del a', 'new a', 'set a', 'expire a'),
  );
});

t.test('commands publish the events of redis-server', async (t) => {
  const apply = await follow(t, 'EAn');
  for (const [line, ...events] of OF_CALLS) {
    const published = await apply(call(line));
    t.strictSame(published.map((text) => text.replace('__keyevent@0__:', '')).sort(), [...events].sort(), line);
  }
});

t.test('writes of every protocol publish events, in the classes that are wanted', async (t) => {
  const run = await follow(t, 'K$');
  const apply = (...operations: readonly Operation[]): Promise<string[]> => run({ operations });
  t.strictSame(await apply({ op: 'put', key: 'k\xff', value }), ['__keyspace@0__:k\xff set']);
  t.strictSame(await apply({ op: 'increment', key: 'n', delta: 1n }, { op: 'append', key: 'a', value, maxBytes: 10 }), [
    '__keyspace@0__:n incrby',
    '__keyspace@0__:a append',
  ]);
  t.strictSame(await apply({ op: 'delete', key: 'a' }), [], 'another class');
  t.strictSame(await (await follow(t, 'A'))(call('set a 1')), [], 'neither K nor E');
});

t.test('classes are shown as redis-server shows them', async (t) => {
  const cases = { KEA: 'AKE', Kg$: 'g$K', g$lshzxetdKE: 'AKE', AKEmn: 'AKEm', Kn: 'nK', mKE: 'KEm', '': '' };
  for (const [text, shown] of Object.entries(cases)) t.equal(shownFlags(eventFlags(text) ?? ''), shown, text);
  t.equal(eventFlags('Kq'), null);
});
