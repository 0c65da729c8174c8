import t from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import {
  ORDERED_KINDS,
  partitionOf,
  ScriptClient,
  startScriptCluster,
  writersOf,
} from '../../fixtures/script-clients.js';
import type { VirtualNode } from '../../fixtures/virtual-cluster.js';
import { connectTo } from '../../fixtures/virtual-redis.js';

t.setTimeout(300_000);

const NUMBERED = ['EVAL', "return redis.call('PUBLISH', 'c', redis.call('INCR', KEYS[1]))", '1', 'n'];
const say = (text: string): string[] => ['EVAL', "return redis.call('PUBLISH', 'c', ARGV[1])", '1', 'n', text];
const upTo = (count: number): string[] => Array.from({ length: count }, (_, at) => String(at + 1));

async function subscribe(node: VirtualNode, command = 'SUBSCRIBE c'): Promise<ScriptClient> {
  const client = new ScriptClient(node);
  await client.ask(command);
  return client;
}

const MERGING = { keyspaces: { default: { engine: 'causal', conflicts: 'merge' } } };

for (const [kind, topology] of Object.entries({ ...ORDERED_KINDS, merging: MERGING })) {
  t.test(`${kind}: a script counts the subscribers of the whole cluster`, async (t) => {
    const cluster = await startScriptCluster(t, { topology });
    const subscribers = await Promise.all(cluster.running.map((node) => subscribe(node)));
    await subscribe(cluster.node('n2'), 'PSUBSCRIBE c*');
    await subscribe(cluster.node('n3'), 'SSUBSCRIBE s');
    const reads = `redis.call('PUBSUB', 'NUMSUB', 'c')[2], redis.call('PUBSUB', 'NUMPAT'),
      redis.call('PUBSUB', 'CHANNELS', '?')[1], redis.call('PUBSUB', 'SHARDNUMSUB', 's')[2]`;
    const all = `return {redis.call('PUBLISH', 'c', 'x'), redis.call('SPUBLISH', 's', 'x'), ${reads}}`;
    const count = subscribers.length;
    const writers = (await writersOf(cluster, kind)).map((node) => new ScriptClient(node));
    for (const client of writers) {
      t.equal(await client.ask(['EVAL', all, '1', 'k']), `*6 :${count + 1} :1 :${count} :1 c :1`);
      t.equal(await client.ask(['EVAL_RO', `return {${reads}}`, '1', 'k']), `*4 :${count} :1 c :1`);
      t.equal(await client.ask('MULTI', 'SET k v', 'PUBLISH c x', 'EXEC'), `*2 +OK :${count + 1}`);
    }
    for (const [at, subscriber] of subscribers.entries()) {
      await subscriber.ask('UNSUBSCRIBE c');
      const counted = cluster.running.map(({ pubsub }) => pubsub.subscriptions.subscribers('channel', 'c'));
      t.strictSame(new Set(counted), new Set([count - at - 1]), 'no replica counts a client that has unsubscribed');
    }
  });

  t.test(`${kind}: the messages of one connection keep their order, however it publishes them`, async (t) => {
    const cluster = await startScriptCluster(t, { topology });
    const subscribers = await Promise.all(cluster.running.map((node) => subscribe(node)));
    const leader = kind === 'merging' ? null : await cluster.leader(partitionOf(cluster));
    for (const node of await writersOf(cluster, kind)) {
      const far = assertDefined(
        cluster.running.findLast((other) => other !== node && other !== leader),
        'a third replica runs',
      );
      // The third replica reads its links in an order of its own once it resumes.
      cluster.network.pause(far.id, true);
      const multi = (text: string): string[] => ['MULTI', 'SET n 0', `PUBLISH c ${text}`, 'EXEC'];
      const commands = [say('1'), 'PUBLISH c 2', say('3'), ...multi('4'), 'MULTI', 'PUBLISH c 5', 'EXEC', say('6')];
      const answered = new ScriptClient(node).all(...commands);
      await cluster.sleep(100);
      cluster.network.pause(far.id, false);
      await answered;
      await cluster.sleep(500);
      for (const { heard } of subscribers) t.strictSame(heard.splice(0), upTo(6), `published at ${node.id}`);
    }
  });
}

for (const [kind, topology] of Object.entries(ORDERED_KINDS)) {
  t.test(`${kind}: messages arrive once and in commit order, across handovers and a restart`, async (t) => {
    const cluster = await startScriptCluster(t, { topology, hasDisks: true });
    const burst = async (): Promise<void> => {
      const clients = (await writersOf(cluster, kind)).map((node) => new ScriptClient(node));
      const run = async (client: ScriptClient): Promise<void> => {
        for (let left = 30 / clients.length; left > 0; left--) await client.ask(NUMBERED);
      };
      await Promise.all(clients.map(run));
    };
    const subscribers = await Promise.all(cluster.running.map((node) => subscribe(node)));
    await burst();
    await cluster.sleep(10);
    const late = await subscribe(await cluster.follower(partitionOf(cluster)));
    await cluster.lead((await cluster.follower(partitionOf(cluster))).id, partitionOf(cluster));
    await burst();
    await cluster.sleep(1000);
    for (const { heard } of subscribers) t.strictSame(heard, upTo(60));
    t.strictSame(late.heard, upTo(60).slice(30));

    await cluster.stopAll();
    await cluster.startAll();
    const early = await Promise.all(cluster.running.map((node) => subscribe(node)));
    await cluster.ready();
    await burst();
    await cluster.sleep(1000);
    for (const { heard } of early) t.strictSame(heard, upTo(90).slice(60), 'the replay of the log publishes nothing');
  });

  t.test(`${kind}: a message outlasts a leader that has committed it and not sent it`, async (t) => {
    const cluster = await startScriptCluster(t, { topology });
    const leader = await cluster.leader(partitionOf(cluster));
    const others = cluster.running.filter((node) => node !== leader);
    const subscribers = await Promise.all(others.map((node) => subscribe(node)));
    await cluster.sleep(10);
    const caller = new ScriptClient(leader);
    await caller.ask(NUMBERED);
    leader.transport.publish = () => undefined;
    await caller.all(NUMBERED, NUMBERED);
    await cluster.sleep(10);
    const late = await subscribe(assertDefined(others[0], 'a follower runs'));
    if (kind === 'semisync')
      await cluster.lead((await cluster.follower(partitionOf(cluster))).id, partitionOf(cluster));
    await cluster.stop(leader.id);
    await new ScriptClient(await cluster.leader(partitionOf(cluster))).ask(NUMBERED);
    await cluster.sleep(1000);
    for (const { heard } of subscribers) t.strictSame(heard, upTo(4));
    t.strictSame(late.heard, ['4'], 'a later subscription gets no earlier message');
  });
}

t.test("a message outlasts its caller's replica", async (t) => {
  const cluster = await startScriptCluster(t, {});
  const [leader, follower] = [await cluster.leader(partitionOf(cluster)), await cluster.follower(partitionOf(cluster))];
  const subscriber = await subscribe(leader);
  const caller = new ScriptClient(follower);
  await caller.ask(NUMBERED);
  cluster.network.pause(follower.id, true);
  void caller.all(NUMBERED, 'MULTI', 'INCR n', 'PUBLISH c 3', 'EXEC');
  await cluster.sleep(600);
  await cluster.stop(follower.id);
  t.equal(await new ScriptClient(leader).ask('GET n'), '3');
  t.strictSame(subscriber.heard, upTo(3));
});

t.test('a script calls commands about the server, at the replica that runs it', async (t) => {
  const cluster = await startScriptCluster(t, {});
  const client = new ScriptClient(await cluster.follower(partitionOf(cluster)));
  const evaluate = (body: string): Promise<string> => client.ask(['EVAL', `return ${body}`, '0']);
  t.equal(await evaluate("redis.call('COMMAND', 'COUNT')"), await client.ask('COMMAND COUNT'));
  t.equal(await evaluate("redis.call('COMMAND', 'INFO', 'get')"), await client.ask('COMMAND INFO get'));
  t.equal(await evaluate("redis.call('SLOWLOG', 'RESET')"), '+OK');
  t.matchStrict(await evaluate("redis.call('INFO', 'memory')"), /^# Memory used_memory:\d+ /);
  t.matchStrict(await evaluate("redis.pcall('CONFIG', 'SET', 'maxmemory', '1')"), /^-ERR This Redis command is not/);
});

t.test('a client gets its own message after the reply of its script or transaction', async (t) => {
  const cluster = await startScriptCluster(t, {});
  for (const node of cluster.running) {
    const socket = connectTo(node);
    socket.send('HELLO 3', 'SUBSCRIBE c');
    await cluster.sleep(500);
    socket.take();
    socket.send(say('a'));
    await cluster.sleep(500);
    socket.send('MULTI', 'PUBLISH c b', 'SET k v', 'EXEC');
    await cluster.sleep(500);
    t.strictSame(socket.take(), [':1', '>3 message c a', '+OK', '+QUEUED', '+QUEUED', '*2 :1 +OK', '>3 message c b']);
    socket.destroy();
  }
});

t.test('a client that subscribes during a slow commit gets the message', async (t) => {
  const cluster = await startScriptCluster(t, { topology: { timing: { electionTimeoutMs: [3000, 6000] } } });
  const [leader, follower] = [await cluster.leader(), await cluster.follower()];
  const others = cluster.running.filter((node) => node !== leader);
  for (const { id } of others) cluster.network.pause(id, true);
  const answered = new ScriptClient(follower).ask(NUMBERED);
  await cluster.sleep(900);
  const subscriber = new ScriptClient(follower);
  const subscribed = subscriber.ask('SUBSCRIBE c');
  await cluster.sleep(10);
  for (const { id } of others) cluster.network.pause(id, false);
  await Promise.all([answered, subscribed]);
  await cluster.sleep(500);
  t.strictSame(subscriber.heard, ['1']);
});
