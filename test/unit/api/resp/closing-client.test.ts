import { Buffer } from 'node:buffer';
import { once } from 'node:events';
import t, { type Test } from 'tap';
import { assertDefined } from '../../../../src/base/assert.js';
import { openRespSession } from '../../../fixtures/resp-session.js';
import { encodeRequest, RawClient } from '../../../fixtures/resp-wire.js';
import { until } from '../../../fixtures/until.js';
import { startVirtualRedis, type VirtualOptions, type VirtualSocket } from '../../../fixtures/virtual-redis.js';

const CLOSES: Readonly<Record<string, (socket: VirtualSocket) => void>> = {
  'a half-close': (socket) => socket.emit('end'),
  'a reset': (socket) => socket.emit('error'),
};

const KEYSPACES = {
  raft: { engine: 'raft' },
  semisync: { engine: 'semisync' },
  partitioned: { engine: 'raft', partitions: 4 },
  merging: { engine: 'lww', conflicts: 'merge' },
};

async function start(t: Test, options: VirtualOptions = {}) {
  const { connectTo, nodes, sleep } = await startVirtualRedis(t, options);
  await sleep(3000);
  const node = nodes.find(({ keyspace }) => keyspace.leader()?.isSelf === true) ?? nodes[0];
  const connect = (): VirtualSocket => connectTo(node as NonNullable<typeof node>);
  const control = connect();
  const ask = async (...commands: readonly string[]): Promise<string[]> => {
    control.send(...commands);
    await sleep(500);
    return control.take();
  };
  const clients = async (): Promise<number> =>
    Number(/connected_clients:(\d+)/.exec((await ask('INFO clients'))[0] ?? '')?.[1]);
  return { ask, clients, connect, node: assertDefined(node, 'a replica runs'), sleep };
}

for (const [kind, keyspace] of Object.entries(KEYSPACES)) {
  t.test(`a pipeline outlives its client in a ${kind} keyspace`, async (t) => {
    const keyspaces = { default: keyspace, other: { engine: 'raft' } };
    const { ask, clients, connect, sleep } = await start(t, { replicas: 3, keyspaces });
    const script = ['EVAL', 'return redis.call("INCR", KEYS[1])', '1', 'n'];
    const round = [
      'INCR n',
      'PUBLISH c m',
      'GET n',
      'MULTI',
      'INCR n',
      'EXEC',
      'SELECT 1',
      'INCR n',
      'SELECT 0',
      script,
    ];
    for (const [how, close] of Object.entries(CLOSES)) {
      const socket = connect();
      socket.send(...round, ...round, 'WAIT 0 0', ...round);
      close(socket);
      await sleep(3000);
      const counts = await ask('GET n', 'DEL n', 'SELECT 1', 'GETDEL n', 'SELECT 0');
      t.strictSame([counts, await clients()], [['9', ':1', '+OK', '3', '+OK'], 1], how);
    }
  });
}

for (const [how, close] of Object.entries(CLOSES)) {
  t.test(`after ${how}`, async (t) => {
    const { ask, clients, connect, sleep } = await start(t, { limits: { connections: 3 } });
    const sendAndClose = (...commands: readonly string[]): VirtualSocket => {
      const socket = connect();
      socket.send(...commands);
      close(socket);
      return socket;
    };
    for (const [what, pipeline, count] of [
      ['a pop that finds an element is no end', ['INCR n', 'RPUSH l a', 'BLPOP l 0', 'INCR n'], '2'],
      ['a pop that blocks is the end', ['INCR n', 'BLPOP l 0', 'INCR n'], '1'],
      ['a WAIT that blocks is the end', ['INCR n', 'WAIT 5 0', 'INCR n'], '1'],
      ['QUIT is the end', ['INCR n', 'PUBLISH c m', 'QUIT', 'INCR n'], '1'],
      ['an open transaction is discarded', ['INCR n', 'PUBLISH c m', 'MULTI', 'INCR n'], '1'],
      ['a subscriber leaves', ['INCR n', 'SUBSCRIBE c'], '1'],
    ] as const) {
      sendAndClose(...pipeline);
      await sleep(3000);
      t.strictSame([await ask('GETDEL n', 'EXISTS l'), await clients()], [[count, ':0'], 1], what);
    }

    await ask('RPUSH l a');
    sendAndClose('BLPOP l 0', 'INCR n');
    await sleep(500);
    t.strictSame(await ask('GETDEL n', 'EXISTS l'), ['1', ':0'], 'a pop that has begun goes on');

    await ask('CLIENT PAUSE 100000 WRITE');
    sendAndClose('INCR n', 'INCR n');
    sendAndClose('CLIENT SETNAME victim', 'INCR killed');
    t.strictSame(connect().take(), ['-ERR max number of clients reached'], 'closed connections count');
    const [, id] = /id=(\d+) (?:(?!id=).)*name=victim/.exec((await ask('CLIENT LIST'))[0] ?? '') ?? [];
    await ask(`CLIENT KILL ID ${id}`, 'CLIENT UNPAUSE');
    t.strictSame([await ask('GET n', 'EXISTS killed'), await clients()], [['2', ':0'], 1], 'a pause only delays');
  });
}

for (const [how, close] of Object.entries(CLOSES)) {
  t.test(`a pop whose check is delayed takes no element that is pushed after ${how}`, async (t) => {
    const { cluster, connectTo, nodes, sleep } = await startVirtualRedis(t, { replicas: 3 });
    await sleep(3000);
    const leader = assertDefined(
      nodes.find(({ keyspace }) => keyspace.leader()?.isSelf === true),
      'a replica leads',
    );
    const follower = assertDefined(
      nodes.find((node) => node !== leader),
      'a replica follows',
    );
    const [pusher, worker] = [connectTo(leader), connectTo(follower)];
    cluster.isolate(follower.id);
    worker.send('BRPOP jobs 0');
    await sleep(10);
    close(worker);
    await sleep(60);
    cluster.isolate(follower.id, false);
    pusher.send('LPUSH jobs a');
    await sleep(3000);
    pusher.send('LLEN jobs');
    await sleep(500);
    t.strictSame([pusher.take(), worker.take()], [[':1', ':1'], []]);
  });
}

const POPS = [
  ['BLPOP jobs 0', 'RPUSH jobs a', 'LLEN jobs', ':1'],
  ['BLMOVE jobs {jobs}:busy LEFT LEFT 0', 'RPUSH jobs a', 'LLEN jobs', ':1'],
  ['BLMPOP 0 1 jobs LEFT', 'RPUSH jobs a', 'LLEN jobs', ':1'],
  ['BZPOPMIN ranks 0', 'ZADD ranks 1 a', 'ZCARD ranks', ':1'],
  ['XREADGROUP GROUP g c BLOCK 0 STREAMS s >', 'XADD s * f v', 'XPENDING s g - + 9', '*0'],
] as const;

for (const partitions of [1, 4]) {
  t.test(`with ${partitions} partitions, a pop that an outage has delayed takes no later push`, async (t) => {
    const keyspaces = { default: { engine: 'raft', partitions } };
    const { cluster, connectTo, sleep } = await startVirtualRedis(t, { replicas: 3, keyspaces });
    const pusher = connectTo(cluster.node('n1'));
    const ask = async (...commands: readonly string[]): Promise<string[]> => {
      pusher.send(...commands);
      await sleep(1200);
      return pusher.take();
    };
    await ask('XGROUP CREATE s g $ MKSTREAM');
    for (const [pop, push, count, untouched] of POPS) {
      for (const before of [[], ['INCR done']]) {
        for (const group of cluster.node('n1').replica.members.keys()) await cluster.lead('n1', group);
        const [worker, other] = [connectTo(cluster.node('n3')), connectTo(cluster.node('n3'))];
        if (partitions === 1) await ask(push);
        cluster.isolate('n3');
        // With one partition the worker's replica still sees an element, and so attempts to take it.
        if (partitions === 1) pusher.send('DEL jobs', 'DEL ranks', 'XTRIM s MAXLEN 0');
        await sleep(10);
        pusher.take();
        worker.send(...before, pop);
        other.send('INCR beside');
        await sleep(10);
        worker.emit('end');
        await sleep(60);
        await ask(push);
        cluster.isolate('n3', false);
        await sleep(2000);
        t.strictSame(
          [await ask(count, 'GETDEL done', 'GETDEL beside'), worker.take(), worker.isClosed],
          [[untouched, before.length > 0 ? '1' : '$-1', '1'], before.length > 0 ? [':1'] : [], true],
          [...before, pop].join('; '),
        );
        await ask('DEL jobs', 'DEL ranks', 'XTRIM s MAXLEN 0');
      }
    }
  });
}

t.test('a pop and its close, which a stalled replica reads together, take no later push', async (t) => {
  const { ask, connect, node } = await start(t);
  await ask('RPUSH jobs later');
  const { clock } = node.time;
  const monotonicMs = clock.monotonicMs.bind(clock);
  t.capture(clock, 'monotonicMs', () => monotonicMs() + 1000);
  const worker = connect();
  worker.send('BLPOP jobs 0');
  await new Promise(setImmediate);
  worker.emit('end');
  t.strictSame([await ask('LLEN jobs'), worker.take(), worker.isClosed], [[':1'], [], true]);
});

t.test('input that the replica has not read yet is run after its replies have failed', async (t) => {
  const { client, server } = await openRespSession(t);
  const pairs = 2000;
  const pair = Buffer.concat([encodeRequest('INCR', 'n'), encodeRequest('PUBLISH', 'c', 'm'.repeat(120))]);
  const closing = await RawClient.open(server.address.port);
  await client.ask('CLIENT', 'PAUSE', '100000', 'WRITE');
  // The pipeline exceeds the input that a waiting connection buffers, so the socket pauses before the end.
  closing.socket.end(Buffer.concat(Array.from({ length: pairs }, () => pair)));
  await once(closing.socket, 'finish');
  await until('a full query buffer', async () => /qbuf=[23]\d{5} /.test(await client.ask('CLIENT', 'LIST')));
  closing.socket.destroy();
  await client.ask('CLIENT', 'UNPAUSE');
  await until('the end', async () => (await client.ask('INFO', 'clients')).includes('connected_clients:1\r'));
  t.equal(await client.ask('GET', 'n'), `$4\r\n${pairs}\r\n`);
});
