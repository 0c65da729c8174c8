/** What Redis clients see of a rewind. */
import t, { type Test } from 'tap';
import { REWIND_WAIT_MS } from '../../../../src/api/resp/rewind-wait.js';
import { stepRewind } from '../../../../src/api/revert-steps.js';
import { SYSTEM_GROUP } from '../../../../src/replica/control/metadata/records.js';
import { groupsOf } from '../../../../src/replica/routing/keyspace-admin.js';
import { SUPPORTED_LEVEL } from '../../../../src/state-machine/supported-level.js';
import { VirtualCluster, type VirtualNode } from '../../../fixtures/virtual-cluster.js';
import { connectTo, redisOf, type VirtualSocket } from '../../../fixtures/virtual-redis.js';

type Pipeline = readonly string[];

const REFUSED = '-REWINDING The keyspace is being rewound';
/** No replica that a test holds up is deposed, or times out. */
const TIMING = { electionTimeoutMs: [4000, 5000], requestTimeoutMs: 5000 };
const KEYS = Array.from({ length: 16 }, (_, n) => `k${n}`);

function hasClosed({ router }: VirtualNode): boolean {
  return groupsOf(router.keyspace('shop')!).some(({ reader }) => reader?.isRewinding);
}

/** A cluster with the keyspace `shop`, whose system group n1 leads. */
async function start(t: Test, shop: Readonly<Record<string, string | number>> = {}) {
  const cluster = await VirtualCluster.start(t, { topology: { timing: TIMING } });
  const { router } = await cluster.lead('n1', SYSTEM_GROUP);
  for (const node of cluster.running) redisOf(node);
  await cluster.until('the level', () =>
    cluster.running.every((each) => each.router.featureLevel!.current === SUPPORTED_LEVEL),
  );
  await router.system!.create('shop', shop);
  const isServed = ({ router: there }: VirtualNode): boolean => {
    const keyspace = there.keyspace('shop');
    return (
      keyspace !== undefined && groupsOf(keyspace).every((each) => each.isRemote || !each.can.order || each.leader())
    );
  };
  await cluster.until('the keyspace', () => cluster.running.every(isServed));
  await cluster.sleep(1000);
  const replies = async (socket: VirtualSocket, count: number): Promise<readonly string[]> => {
    const taken: string[] = [];
    await cluster.until(`${count} replies`, () => taken.push(...socket.take()) >= count || socket.isClosed);
    return taken;
  };
  const ask = (socket: VirtualSocket, ...commands: Pipeline): Promise<readonly string[]> => {
    socket.send(...commands);
    return replies(socket, commands.length);
  };
  const connect = async (name: string, keyspace = 'shop'): Promise<VirtualSocket> => {
    const socket = connectTo(cluster.node(name));
    await ask(socket, `SELECT ${keyspace}`);
    return socket;
  };
  const close = async (): Promise<void> => {
    const after = router.system!.rewind?.id ?? 0;
    await stepRewind(router, {
      step: 'close',
      after,
      owner: `${after}`,
      target: 't',
      atMs: 1,
      keyspaces: ['shop'],
      prefix: 'x',
    });
    await cluster.until('a closed partition', () => cluster.running.some(hasClosed));
    await cluster.sleep(10);
  };
  const open = (): Promise<unknown> => stepRewind(router, { step: 'open', id: router.system!.rewind!.id });
  /** Closes the keyspace, and sends the commands to a replica that has not heard of that yet. */
  const sendLate = async (name: string, socket: VirtualSocket, commands: Pipeline): Promise<number> => {
    await cluster.sleep(100); // The pause for an earlier rewind ends.
    cluster.network.pause(name, true);
    const closing = close();
    await cluster.until('a closed partition', () => cluster.running.some(hasClosed));
    const sentMs = cluster.nowMs;
    socket.send(...commands);
    await cluster.sleep(20);
    cluster.network.pause(name, false);
    await closing;
    await cluster.sleep(100);
    const isHolding = [...redisOf(cluster.node(name)).clients()].some(({ held }) => held.size > 0);
    // A leaderless member takes writes until its own replica has heard of the rewind.
    t.equal(isHolding, shop['engine'] !== 'causal', `${name} holds commands`);
    return sentMs;
  };
  const follower = ['n2', 'n3'].find((name) => cluster.node(name).router.keyspace('shop')!.leader()?.isSelf !== true)!;
  return { ask, close, cluster, connect, follower, open, replies, sendLate };
}

const ORDERED = [
  ...KEYS.flatMap((key) => [`SET ${key} 1`, `INCR ${key}`]),
  ...KEYS.flatMap((key) => [
    `GET ${key}`,
    `APPEND ${key} 0`,
    `INCR ${key}`,
    `GET ${key}`,
    `SET ${key} 7`,
    `GET ${key}`,
  ]),
  `DEL ${KEYS.join(' ')}`,
];
const MIXED = [
  'SET {a}1 v PX 900000; SETEX {a}2 900 w; PING; GET {a}2; MULTI; APPEND {a}1 x; PING; GET {a}1; EXEC',
  'EVAL return(redis.call("APPEND",KEYS[1],ARGV[1])) 1 {a}1 y; SELECT default; SET other 1; GET other; SELECT shop',
  `SET k1 1; SET k2 2; DEL ${KEYS.join(' ')}; INCR k1`,
  'PERSIST {a}1; PERSIST {a}2; MGET {a}1 {a}2; WATCH {a}1; MULTI; DEL {a}1 {a}2; EXEC; DEL k1',
].flatMap((line) => line.split('; '));
const BLIND = Array.from({ length: 150 }, (_, n) => (n % 3 === 0 ? `SET k${n % 7} ${n}` : `GET k${(n - (n % 3)) % 7}`));

const SHAPES = [
  ['one partition', {}, [ORDERED, MIXED]],
  ['eight partitions', { partitions: 8 }, [ORDERED, MIXED]],
  ['partitions on other replicas', { partitions: 8, replicationFactor: 1 }, [ORDERED, MIXED]],
  ['semisync', { engine: 'semisync', partitions: 2 }, [ORDERED, MIXED]],
  ['leaderless', { engine: 'causal', conflicts: 'merge' }, [BLIND]],
  ['leaderless partitions on other replicas', { engine: 'lww', partitions: 4, replicationFactor: 1 }, [BLIND]],
] as const;

for (const [title, shop, pipelines] of SHAPES) {
  t.test(`${title}: a pipeline has the same replies with a rewind as without`, async (t) => {
    const { ask, close, cluster, connect, follower, open, replies, sendLate } = await start(t, shop);
    for (const pipeline of pipelines) {
      const expected = await ask(await connect('n1'), ...pipeline);
      t.strictSame(
        expected.filter((reply) => reply.startsWith('-')),
        [],
      );
      for (const [name, isLate] of [
        ['n1', false],
        [follower, true],
      ] as const) {
        const socket = await connect(name);
        if (isLate) await sendLate(name, socket, pipeline);
        else await close().then(() => socket.send(...pipeline));
        await cluster.sleep(500);
        const early = socket.take();
        if (!isLate) t.strictSame(early, []);
        await open();
        t.strictSame([...early, ...(await replies(socket, pipeline.length - early.length))], expected, name);
      }
    }
  });
}

t.test('reads and a WATCH that a rewind has refused are repeated', async (t) => {
  const { ask, cluster, connect, follower, open, replies, sendLate } = await start(t);
  const socket = await connect(follower);
  await ask(socket, 'SET a 1');
  await sendLate(follower, socket, ['GET a', 'WATCH a', 'MULTI', 'INCR a', 'EXEC', 'KEYS *']);
  await cluster.sleep(500);
  t.strictSame(socket.take(), []);
  await open();
  t.strictSame(await replies(socket, 6), ['1', '+OK', '+OK', '+QUEUED', '*1 :2', '*1 a']);
});

for (const [lateMs, expected, value] of [
  [1000, [':1', ':2'], 'ab'],
  [3000, [REFUSED, ':1'], 'b'],
] as const) {
  t.test(
    `no write is repeated behind a later one, at a replica that hears of the rewind ${lateMs} ms late`,
    async (t) => {
      const { ask, close, cluster, connect, follower, open, replies } = await start(t);
      const socket = await connect(follower);
      // The wait of this library outlasts the replica's delay.
      await ask(socket, 'CLIENT SETINFO LIB-NAME ioredis', 'SET warm up');
      cluster.network.pause(follower, true);
      await close();
      socket.send('APPEND log a');
      await cluster.sleep(50);
      const opening = open();
      await cluster.sleep(lateMs);
      socket.send('APPEND log b');
      await cluster.sleep(50);
      cluster.network.pause(follower, false);
      await opening;
      t.strictSame(await replies(socket, 2), expected);
      t.strictSame(await ask(socket, 'GET log'), [value]);
    },
  );
}

t.test('a long rewind refuses a whole pipeline after one wait, and leaves the connection open', async (t) => {
  const { ask, cluster, connect, follower, open, sendLate } = await start(t);
  const [socket, patient] = [await connect(follower), await connect(follower)];
  await ask(patient, 'CLIENT SETINFO LIB-NAME node-redis');
  const increments = Array.from({ length: 15_000 }, () => 'INCR n');
  const sentMs = await sendLate(follower, socket, [
    ...increments,
    'PING',
    'WATCH n',
    'MOVE n 0',
    'MULTI',
    'INCR n',
    'EXEC',
  ]);
  patient.send('INCR other');
  const fresh = connectTo(cluster.node(follower));
  const greeted = await ask(fresh, 'SELECT shop', 'PING', 'HELLO 2', 'INFO persistence', 'SELECT default', 'SET k v');
  t.strictSame(
    greeted.filter((reply) => reply.startsWith('-')),
    [],
  );
  await cluster.sleep(sentMs + REWIND_WAIT_MS - 100 - cluster.nowMs);
  t.strictSame(socket.take(), []);
  // The rest of a pipeline that back-pressure has kept in the socket.
  await cluster.sleep(150);
  socket.send('INCR n');
  await cluster.sleep(100);
  const aborted = `-EXECABORT Transaction discarded because of: ${REFUSED.slice(1)}`;
  t.strictSame(socket.take(), [
    ...increments.map(() => REFUSED),
    '+PONG',
    REFUSED,
    REFUSED,
    '+OK',
    '+QUEUED',
    aborted,
    REFUSED,
  ]);
  await cluster.sleep(1000);
  socket.send('INCR n');
  await cluster.sleep(1000);
  t.strictSame([socket.take(), patient.take()], [[], []], 'a later command waits anew');
  await open();
  await cluster.sleep(200);
  t.strictSame([socket.take(), patient.take()], [[':1'], [':1']]);
});

t.test('a transaction does not run behind a WATCH that has waited in vain', async (t) => {
  const { ask, close, connect, open } = await start(t);
  const socket = await connect('n1');
  await close();
  t.strictSame(await ask(socket, 'WATCH a'), [REFUSED]);
  await open();
  t.matchStrict((await ask(socket, 'MULTI', 'SET a 1', 'EXEC'))[2], /^-EXECABORT .*a WATCH before it has failed$/);
});

t.test('the commands of a client that has left do not run, since it may have sent them again', async (t) => {
  const { ask, cluster, connect, follower, open, sendLate } = await start(t);
  const [held, waiting] = [await connect(follower), await connect(follower)];
  await sendLate(follower, held, ['INCR n', 'INCR n']);
  waiting.send('INCR n', 'INCR n');
  await cluster.sleep(100);
  for (const socket of [held, waiting]) socket.destroy();
  await cluster.sleep(10);
  t.equal(redisOf(cluster.node(follower)).clientCount, 0);
  await open();
  t.strictSame(await ask(await connect(follower), 'INCR n'), [':1']);
});

for (const shop of [{}, { replicationFactor: 1 }]) {
  t.test(`blocking commands keep their connections and timeouts: ${JSON.stringify(shop)}`, async (t) => {
    const { ask, close, cluster, connect, open } = await start(t, shop);
    const earlier = await Promise.all(cluster.ids.map((name) => connect(name)));
    const later = await Promise.all(cluster.ids.map((name) => connect(name)));
    for (const socket of earlier) socket.send('BLPOP jobs 0');
    await cluster.sleep(100);
    await close();
    for (const socket of later) socket.send('BLPOP jobs 1', 'XREAD BLOCK 500 STREAMS s $', 'BLPOP jobs 0');
    await cluster.sleep(950);
    t.strictSame(
      later.flatMap((socket) => socket.take()),
      [],
    );
    await cluster.sleep(800);
    for (const socket of later) t.strictSame(socket.take(), ['*-1', '*-1']);
    await cluster.sleep(25_000);
    await open();
    await ask(await connect('n1'), 'RPUSH jobs j j j j j j');
    await cluster.sleep(500);
    for (const socket of [...earlier, ...later]) t.strictSame([socket.isClosed, socket.take()], [false, ['*2 jobs j']]);
  });
}

t.test('a blocking pop does not overtake the writes before it', async (t) => {
  const { ask, cluster, connect, follower, open, replies, sendLate } = await start(t);
  const socket = await connect(follower);
  for (let delayMs = 300; delayMs < 350; delayMs += 5) {
    await ask(socket, 'DEL jobs', 'RPUSH jobs old');
    await sendLate(follower, socket, ['LPUSH jobs new', 'BLPOP jobs 0']);
    await cluster.sleep(delayMs);
    await open();
    t.strictSame(await replies(socket, 2), [':2', '*2 jobs new']);
  }
});

t.test('commands from another database wait for the closed one', async (t) => {
  const { ask, close, cluster, connect, open, replies } = await start(t);
  const socket = await connect('n2', 'default');
  await ask(socket, 'MSET a 1 b 2');
  for (const [command, reply, left] of [
    ['MOVE a shop', ':1', ':1'],
    ['COPY b b DB shop', ':1', ':1'],
    ['FLUSHALL', '+OK', ':0'],
  ] as const) {
    await close();
    socket.send(command, 'DBSIZE');
    await cluster.sleep(1000);
    t.strictSame(socket.take(), []);
    await open();
    t.strictSame(await replies(socket, 2), [reply, left], command);
  }
  await ask(socket, 'SET a 1');
  await close();
  socket.send('MOVE a shop', 'MOVE a shop', 'GET a');
  await cluster.sleep(REWIND_WAIT_MS + 300);
  t.strictSame(socket.take(), [REFUSED, REFUSED, '1']);
});
