/** A subscriber that may have missed a message is disconnected, and no other one is. */
import t, { type Test } from 'tap';
import { LISTED_MAX } from '../../../src/kv/history.js';
import { ScriptClient, startScriptCluster } from '../../fixtures/script-clients.js';

t.setTimeout(300_000);

const SUBSCRIPTIONS = {
  plain: 'SUBSCRIBE plain',
  pattern: 'PSUBSCRIBE pl*',
  shard: 'SSUBSCRIBE plain',
  script: 'SUBSCRIBE script',
  events: 'SUBSCRIBE __keyevent@0__:set',
} as const;
const SCRIPT = ['EVAL', "return redis.call('PUBLISH', 'script', 'm')", '1', 'k'];
const ALL = ['plain', 'pattern', 'shard', 'script', 'events'];

/** Starts three replicas, with the leader and the publisher at n1, and the subscribers at n3. */
async function start(t: Test) {
  const cluster = await startScriptCluster(t, { hasDisks: true });
  await cluster.lead('n1');
  const connect = (id: string): ScriptClient => new ScriptClient(cluster.node(id));
  for (const { id } of cluster.running) await connect(id).ask('CONFIG SET notify-keyspace-events E$');
  const subscribers = new Map<string, ScriptClient>();
  for (const [name, command] of Object.entries(SUBSCRIPTIONS)) {
    subscribers.set(name, connect('n3'));
    await subscribers.get(name)?.ask(command);
  }
  const ofSentinel = { onDelivery: () => undefined, onGap: () => t.fail("Sentinel's events cross no link") };
  cluster.node('n3').pubsub.subscribe('channel', '+switch-master', ofSentinel);
  return {
    cluster,
    connect,
    publisher: connect('n1'),
    heard: (name: keyof typeof SUBSCRIPTIONS) => subscribers.get(name)?.heard,
    closedAfter: async (ms: number): Promise<string[]> => {
      await cluster.sleep(ms);
      return [...subscribers].flatMap(([name, { isClosed }]) => (isClosed ? [name] : []));
    },
  };
}

t.test('a broken link closes only the subscribers of a lost message', async (t) => {
  const { closedAfter, cluster, heard, publisher } = await start(t);
  await publisher.ask('PUBLISH plain before');
  cluster.network.drop('n1', 'n3');
  await publisher.ask(SCRIPT, 'SET key 1');
  cluster.network.cut('n1', 'n3');
  cluster.network.heal('n1', 'n3');
  t.strictSame(await closedAfter(2000), [], 'the backlog has what the link has lost');
  t.strictSame([heard('plain'), heard('script'), heard('events')], [['before'], ['m'], ['key']]);

  cluster.network.drop('n1', 'n3');
  await publisher.ask('SPUBLISH plain in-flight');
  await cluster.sleep(10);
  cluster.network.cut('n1', 'n3');
  await publisher.ask('PUBLISH plain unsent');
  await cluster.sleep(10);
  const later = { onDelivery: () => undefined, onGap: () => t.fail('the subscription is younger than the message') };
  cluster.node('n3').pubsub.subscribe('channel', 'plain', later);
  cluster.network.heal('n1', 'n3');
  await publisher.ask('PUBLISH other x');
  t.strictSame(await closedAfter(2000), ['plain', 'pattern', 'shard']);
});

t.test('a subscriber that a running peer has not acknowledged is closed when that peer returns', async (t) => {
  const { closedAfter, cluster, connect, publisher } = await start(t);
  const subscribe = async (channel: string): Promise<ScriptClient> => {
    const client = connect('n3');
    await client.ask(`SUBSCRIBE ${channel}`);
    return client;
  };
  cluster.network.pause('n2', true);
  const [late, later, ofSentinel] = [await subscribe('a'), await subscribe('b'), await subscribe('+sdown')];
  await connect('n2').ask('PUBLISH a lost', 'PUBLISH b lost');
  cluster.network.pause('n2', false);
  t.strictSame(
    [await closedAfter(2000), late.isClosed, later.isClosed, ofSentinel.isClosed],
    [[], true, true, false],
    'a late peer',
  );

  cluster.network.cut('n3', 'n1');
  const unsent = await subscribe('c');
  await publisher.ask('PUBLISH c lost');
  await cluster.sleep(2000);
  cluster.network.heal('n3', 'n1');
  t.strictSame([await closedAfter(2000), unsent.isClosed], [[], true], 'a link that is broken in one direction');

  await cluster.stop('n2');
  const spared = await subscribe('d');
  await cluster.start('n2');
  t.strictSame([await closedAfter(2000), spared.isClosed], [[], false], 'a peer that was not running');
});

t.test('a full send queue closes the subscribers of the dropped messages, before a later one', async (t) => {
  const { closedAfter, cluster, heard, publisher } = await start(t);
  await publisher.ask('SPUBLISH plain first');
  cluster.network.pause('n3', true);
  const { stats } = cluster.node('n1').transport;
  let sent = 0;
  while (stats.dropped === 0) await publisher.ask(['SPUBLISH', 'plain', `${'x'.repeat(1_000_000)} ${sent++}`]);
  cluster.network.pause('n3', false);
  await cluster.sleep(1);
  await publisher.ask('SPUBLISH plain later');
  t.strictSame(await closedAfter(2000), ['shard']);
  t.equal(heard('shard')?.at(-1), String(sent - 2));

  cluster.network.pause('n3', true);
  for (const { dropped } = stats; stats.dropped === dropped;)
    await publisher.ask(['PUBLISH', 'plain', 'x'.repeat(1_000_000)]);
  await publisher.ask(SCRIPT);
  cluster.network.pause('n3', false);
  t.strictSame(await closedAfter(2000), ALL, "a script's message");
});

t.test('too many channels to list close every subscriber', async (t) => {
  const { closedAfter, cluster, publisher } = await start(t);
  const flood = (): Promise<string> =>
    publisher.ask('PING', ...Array.from({ length: 100 }, (_, at) => `PUBLISH ${'c'.repeat(1000)}${at} x`));
  await flood();
  await cluster.sleep(2000);
  cluster.network.cut('n1', 'n3');
  cluster.network.heal('n1', 'n3');
  t.strictSame(await closedAfter(500), [], 'unless they precede the break');
  cluster.network.cut('n1', 'n3');
  await flood();
  cluster.network.heal('n1', 'n3');
  t.strictSame(await closedAfter(500), ALL);
});

for (const [what, write, atMs, closed] of [
  ['a message that has left the backlog', SCRIPT, 0, ALL],
  ['an event that nobody has produced', 'SET key 1', 31_000, ['events']],
] as const) {
  t.test(`${what} closes the subscribers`, async (t) => {
    const { closedAfter, cluster, publisher } = await start(t);
    cluster.network.cut('n1', 'n3');
    await cluster.sleep(atMs);
    await publisher.ask(write);
    await cluster.sleep(31_000 - atMs);
    cluster.network.heal('n1', 'n3');
    t.strictSame(await closedAfter(2000), closed);
  });
}

t.test('a replica that stays cut off closes its subscribers', async (t) => {
  const { closedAfter, cluster } = await start(t);
  cluster.isolate('n3');
  t.strictSame([await closedAfter(25_000), await closedAfter(10_000)], [[], ALL]);
});

t.test('the end of a peer closes subscribers only if it may have lost their messages', async (t) => {
  const { closedAfter, cluster, connect, heard, publisher } = await start(t);
  const crash = async (id: string): Promise<void> => {
    cluster.isolate(id);
    await cluster.stop(id);
    cluster.isolate(id, false);
  };
  await connect('n2').ask('PUBLISH plain last');
  await cluster.stop('n2');
  await cluster.sleep(35_000);
  await cluster.start('n2');
  t.strictSame([await closedAfter(2000), heard('plain')], [[], ['last']], 'an ordinary restart');

  await publisher.ask(SCRIPT);
  await crash('n1');
  await cluster.sleep(2000);
  await cluster.start('n1');
  t.strictSame(await closedAfter(2000), [], 'the crash of a peer that has sent no plain message');

  await connect('n2').ask('PUBLISH plain first');
  await crash('n2');
  t.strictSame(await closedAfter(2000), ['plain', 'pattern', 'shard', 'script'], 'the crash of a publisher');
});

t.test('the writes around a flush of many keys have their events', async (t) => {
  const { closedAfter, heard, publisher } = await start(t);
  await publisher.ask(['EVAL', `for at = 0, ${LISTED_MAX} do redis.call('SADD', at, 1) end`, '0']);
  await publisher.ask('SET before 1', 'MULTI', 'FLUSHDB', 'SET within 1', 'EXEC', 'SET after 1');
  t.strictSame([await closedAfter(500), heard('events')], [[], ['before', 'within', 'after']]);
});
