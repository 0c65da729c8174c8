/** The replies that Redis clients get while their replica is removed. */
import assert from 'node:assert/strict';
import t, { type Test } from 'tap';
import { bareProbeResponse } from '../../../../../src/api/http/bare-probe.js';
import { membersDocument } from '../../../../../src/api/http/views/members.js';
import { hasLeft } from '../../../../../src/client/member-progress.js';
import type { MembersView } from '../../../../../src/client/members.js';
import { drainReplica, handOver } from '../../../../../src/host/shutdown.js';
import { SYSTEM_GROUP } from '../../../../../src/replica/control/metadata/records.js';
import type { RoutedKeyspace } from '../../../../../src/replica/routing/routed-keyspace.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { connectTo, type VirtualSocket } from '../../../../fixtures/virtual-redis.js';
import { change, holders, put, remove } from './support.js';

const IDS = ['n1', 'n2', 'n3'];
const KEYSPACES = {
  default: {},
  likes: { engine: 'lww', conflicts: 'merge' },
  parts: { partitions: 4 },
  feed: { engine: 'semisync', leader: 'n1', writeQuorum: 1 },
};
const NAMES = ['default', 'likes', 'parts', 'feed'] as const;
const REMOVED = '-CLUSTERDOWN n1 was removed from the cluster';

/** Three replicas, of which n1 leads. The Redis port of n<k> is 6100 + k. */
async function start(
  t: Test,
  name: keyof typeof KEYSPACES | 'all' = 'likes',
  api: object = {},
): Promise<VirtualCluster> {
  const replicas = [1, 2, 3].map((number) => ({ redis: `127.0.0.1:610${number}` }));
  const keyspaces = name === 'all' ? KEYSPACES : { default: {}, [name]: KEYSPACES[name] };
  const cluster = await VirtualCluster.start(t, {
    topology: { api, replicas, keyspaces },
  });
  await cluster.lead('n1');
  return cluster;
}

/** The reply; null if the replica has closed the connection without one. */
async function ask(cluster: VirtualCluster, socket: VirtualSocket, command: string): Promise<string | null> {
  if (!socket.isClosed) socket.send(command);
  const replies: string[] = [];
  await cluster.until(`a reply to ${command}`, () => replies.push(...socket.take()) > 0 || socket.isClosed);
  return replies[0] ?? null;
}

async function removeFirst(cluster: VirtualCluster): Promise<void> {
  assert.equal(await change(cluster, 'n2', remove('n1')), 'ok');
  await cluster.until('that n1 knows', async () => cluster.node('n1').replica.departure.stage === 'removed');
}

/** Connects as a Sentinel client does, which asks the sentinels in their order. */
function discover(cluster: VirtualCluster, keyspace: string): Promise<VirtualSocket> {
  return cluster.until(`a master of ${keyspace}`, async () => {
    for (const id of IDS) {
      const sentinel = connectTo(cluster.node(id));
      const reply = await ask(cluster, sentinel, `SENTINEL get-master-addr-by-name ${keyspace}`);
      sentinel.destroy();
      const [, number] = /610(\d)$/.exec(reply ?? '') ?? [];
      if (number === undefined) continue;
      const socket = connectTo(cluster.node(`n${number}`));
      if ((await ask(cluster, socket, `SELECT ${keyspace}`)) === '+OK') return socket;
    }
    return null;
  });
}

for (const keyspace of NAMES) {
  t.test(`a Sentinel client of ${keyspace} gets no error, and no write is lost or doubled`, async (t) => {
    const cluster = await start(t, keyspace);
    let socket = await discover(cluster, keyspace);
    const replies: string[] = [];
    let left = Infinity;
    const removal = removeFirst(cluster).then(() => (left = 5));
    while (left-- > 0) {
      const reply = await ask(cluster, socket, 'INCR n');
      if (reply === null) socket = await discover(cluster, keyspace);
      else replies.push(reply);
      await cluster.sleep(50);
    }
    await removal;
    t.strictSame(
      replies.filter((reply) => !reply.startsWith(':')),
      [],
    );
    await cluster.sleep(2000);
    t.equal(await ask(cluster, socket, 'GET n'), String(replies.length));
  });
}

/** Removes n1 while `step` repeats. Returns the replies that are no integers. */
async function errorsDuringRemoval(cluster: VirtualCluster, step: () => Promise<string | null>): Promise<string[]> {
  const replies = [await step()];
  let left = Infinity;
  const removal = removeFirst(cluster).finally(() => (left = 5));
  while (left-- > 0) {
    replies.push(await step());
    await cluster.sleep(100);
  }
  await removal;
  return replies.flatMap((reply) => (reply?.startsWith(':') === true ? [] : (reply ?? 'closed')));
}

/** Sends INCR on a new connection. */
async function incrementAt(cluster: VirtualCluster, id: string, keyspace: string, key = 'n'): Promise<string | null> {
  const socket = connectTo(cluster.node(id));
  await ask(cluster, socket, `SELECT ${keyspace}`);
  const reply = await ask(cluster, socket, `INCR ${key}`);
  socket.destroy();
  return reply;
}

t.test('a client that needs a second to reach the named master gets no error', async (t) => {
  const cluster = await start(t);
  const removal = removeFirst(cluster);
  await cluster.until('the departure', () => cluster.node('n1').replica.departure.stage !== 'staying');
  await cluster.sleep(1000);
  for (const keyspace of ['default', 'likes']) t.equal(await incrementAt(cluster, 'n1', keyspace), ':1');
  await removal;
});

t.test('the clients of a load balancer get no error while two probes fail', async (t) => {
  const cluster = await start(t);
  const { router, time } = cluster.node('n1');
  let failures = 0;
  const probe = (): void => {
    if (bareProbeResponse('GET /readyz HTTP/1.1\r\n', router)?.endsWith('ok') !== true) failures++;
  };
  probe();
  t.teardown(time.scheduler.every(2000, probe));
  t.equal(failures, 0);
  t.strictSame(await errorsDuringRemoval(cluster, () => incrementAt(cluster, failures < 2 ? 'n1' : 'n2', 'likes')), []);
});

t.test('a pipeline that was received before the dismissal is answered whole', async (t) => {
  const cluster = await start(t);
  const socket = connectTo(cluster.node('n1'));
  const operator = connectTo(cluster.node('n1'));
  await ask(cluster, operator, 'CLIENT PAUSE 60000 WRITE');
  socket.send('PING', 'INCR n', 'INCR n');
  const removal = removeFirst(cluster);
  await cluster.until('the dismissal', () => operator.isClosed);
  await ask(cluster, connectTo(cluster.node('n1')), 'CLIENT UNPAUSE');
  await removal;
  t.strictSame(socket.take(), ['+PONG', ':1', ':2']);
});

for (const keyspace of NAMES) {
  t.test(`a cluster client of ${keyspace} is redirected before the fence, and never in a circle`, async (t) => {
    const cluster = await start(t, keyspace, { redisCluster: true });
    const masters = new Map<string, string>();
    const increment = async (key: string, redirections = 0): Promise<string | null> => {
      const reply = await incrementAt(cluster, masters.get(key) ?? 'n1', keyspace, key);
      const [, number] = /^-MOVED .*(\d)$/.exec(reply ?? '') ?? [];
      if (number === undefined || redirections === 2) return reply;
      masters.set(key, `n${number}`);
      return increment(key, redirections + 1);
    };
    let count = 0;
    t.strictSame(await errorsDuringRemoval(cluster, () => increment('abcd'.charAt(count++ % 4))), []);
  });
}

for (const [title, api] of [
  ['omits a leaving replica', { redisStandalone: false }],
  ['omits a leaving replica in cluster mode', { redisCluster: true }],
] as const) {
  t.test(`CLUSTER SLOTS ${title}`, async (t) => {
    const cluster = await start(t, 'likes', api);
    const removal = removeFirst(cluster);
    await cluster.until('the departure', () =>
      cluster.running.every(({ replica }) => replica.departure.departing.length > 0),
    );
    for (const id of ['n1', 'n2']) {
      const socket = connectTo(cluster.node(id));
      await ask(cluster, socket, 'SELECT likes');
      t.equal((await ask(cluster, socket, 'CLUSTER SLOTS'))?.includes(':6101'), false, id);
    }
    await removal;
  });
}

t.test('a leaving leader that does not hand over stays the master, and keeps its clients', async (t) => {
  const cluster = await start(t);
  const socket = await discover(cluster, 'default');
  cluster.node('n1').router.leaving = true;
  await cluster.sleep(10_000);
  t.equal(await ask(cluster, socket, 'INCR n'), ':1');
  t.equal(await ask(cluster, socket, 'SENTINEL get-master-addr-by-name default'), '*2 127.0.0.1 6101');
  t.equal(await ask(cluster, socket, 'SENTINEL get-master-addr-by-name likes'), '*2 127.0.0.1 6102');
});

t.test('a removed replica keeps no client', async (t) => {
  const cluster = await start(t, 'all');
  const connect = (): VirtualSocket => connectTo(cluster.node('n1'));
  const [subscriber, blocked, tracking] = [connect(), connect(), connect()];
  await ask(cluster, subscriber, 'SUBSCRIBE news');
  for (const command of ['HELLO 3', 'CLIENT TRACKING ON', 'GET k']) await ask(cluster, tracking, command);
  blocked.send('BLPOP jobs 0');
  await removeFirst(cluster);
  t.strictSame(
    [subscriber, blocked, tracking].map(({ isClosed }) => isClosed),
    [true, true, true],
  );
  t.equal(await ask(cluster, connect(), 'SUBSCRIBE +switch-master'), '*3 subscribe +switch-master :1');
  for (const command of ['SUBSCRIBE +sdown news', 'PSUBSCRIBE *', 'SSUBSCRIBE news'])
    t.equal(await ask(cluster, connect(), command), null, command);
  for (const command of ['PUBLISH news x', 'SET k v']) {
    const socket = connect();
    t.equal(await ask(cluster, socket, command), REMOVED);
    await cluster.until('the end of the connection', () => socket.isClosed);
  }
  const operator = connect();
  t.equal(await ask(cluster, operator, 'PING'), '+PONG');
  for (const name of Object.keys(KEYSPACES))
    t.equal(await ask(cluster, operator, `SENTINEL get-master-addr-by-name ${name}`), '*-1');
});

/** Sends a write that n1 holds, as during a split. The returned function releases it 1.5 s later, and gives its reply. */
async function heldWrite(cluster: VirtualCluster): Promise<() => Promise<string>> {
  const keyspace = cluster.node('n1').keyspace as RoutedKeyspace;
  const socket = connectTo(cluster.node('n1'));
  assert.equal(await ask(cluster, socket, 'INCR n'), ':1');
  keyspace.hold();
  socket.send('INCR n');
  return async () => {
    await cluster.sleep(1500);
    keyspace.release(keyspace.target);
    return cluster.until('the reply', () => socket.take()[0] ?? null);
  };
}

t.test('the fence waits for a write that is held at the dismissal', async (t) => {
  const cluster = await start(t, 'default');
  const { departure } = cluster.node('n1').replica;
  const removal = removeFirst(cluster);
  await cluster.until('the departure', () => departure.stage === 'leaving');
  const release = await heldWrite(cluster);
  await cluster.until('the dismissal', () => departure.stage === 'dismissing');
  t.equal(await release(), ':2');
  await removal;
});

t.test('a shutdown runs a write that is held as the ports drain', async (t) => {
  const cluster = await start(t, 'default');
  const release = await heldWrite(cluster);
  const events: string[] = [];
  const drainPorts = async (): Promise<number> => events.push(await release());
  void drainReplica({ ...cluster.node('n1'), ...cluster.time, drainPorts }).then(() => events.push('drained'));
  await cluster.until('the shutdown', () => events.length === 2);
  t.strictSame(events, [':2', 'drained']);
});

for (const [leaver, stayer] of [
  ['n2', 'n3'],
  ['n3', 'n2'],
] as const) {
  t.test(`a shutdown hands over to ${stayer} while ${leaver} is being removed`, async (t) => {
    const cluster = await start(t, 'default');
    const { keyspace, member, router, topology } = cluster.node('n1');
    const removal = change(cluster, 'n1', remove(leaver));
    await cluster.until('the departure', () => router.departure.departing.length > 0);
    const { term } = member.raft;
    void handOver(topology, router, keyspace);
    t.strictSame([await removal, member.raft.leader, member.raft.term], ['ok', stayer, term + 1]);
  });
}

for (const timeoutMs of [2000, 5000, 8000]) {
  t.test(`a removal ends within ${timeoutMs} ms despite probes and a busy client`, async (t) => {
    const cluster = await start(t);
    const { departure } = cluster.node('n1').replica;
    t.teardown(cluster.time.scheduler.every(500, () => departure.onProbe()));
    departure.onDismissal(
      () => undefined,
      () => true,
    );
    t.equal(await change(cluster, 'n2', remove('n1'), timeoutMs), 'ok');
  });
}

t.test('the fence refuses forwarded writes, and the removal waits for those in flight', async (t) => {
  const keyspaces = { default: {}, placed: { engine: 'lww', replicationFactor: 1 } };
  const cluster = await VirtualCluster.start(t, { topology: { replicas: 5, keyspaces } });
  const holder = holders(cluster, 'n1');
  const [leaver = '', leader = ''] = cluster.ids.filter((id) => id !== holder);
  for (const group of [cluster.group, SYSTEM_GROUP]) await cluster.lead(leader, group);
  const { departure } = cluster.node(leaver).replica;
  const removal = change(cluster, leader, remove(leaver));
  await cluster.until('the dismissal', () => departure.stage === 'dismissing');
  cluster.network.pause(holder, true);
  const early = put(cluster, leaver, 'placed', 'early');
  await cluster.sleep(2500);
  const late = put(cluster, leaver, 'placed', 'late');
  cluster.network.pause(holder, false);
  t.strictSame(await Promise.all([early, late, removal]), ['ok', 'draining', 'ok']);
});

t.test('a replica that learns of its removal from a refusal lists itself as removed', async (t) => {
  const cluster = await start(t, 'default');
  const { router } = cluster.node('n3');
  cluster.isolate('n3');
  t.equal(await change(cluster, 'n1', remove('n3')), 'ok');
  await cluster.sleep(1000);
  cluster.isolate('n3', false);
  await cluster.until('the refusal', () => router.departure.stage === 'removed');
  t.equal(hasLeft(membersDocument(router) as unknown as MembersView, 'n3'), true);
});

t.test('two leavers turn unready together, and are gone within 10 s', async (t) => {
  const cluster = await VirtualCluster.start(t, { topology: { replicas: 5 } });
  const leavers = ['n4', 'n5'];
  const probe = (): unknown[] =>
    leavers.map((id) => bareProbeResponse('GET /readyz HTTP/1.1\r\n', cluster.node(id).router)?.endsWith('ok'));
  t.teardown(cluster.time.scheduler.every(1000, probe));
  const startMs = cluster.nowMs;
  const removals = Promise.all(leavers.map((id) => change(cluster, 'n1', remove(id), 16_000)));
  await cluster.sleep(1000);
  t.strictSame(probe(), [false, false]);
  t.strictSame(await removals, ['ok', 'ok']);
  t.ok(cluster.nowMs - startMs < 10_000, `${cluster.nowMs - startMs} virtual ms`);
});

t.test('the removal of a probed replica gives a proxy its notice, and without a timeout ends within 5 s', async (t) => {
  for (const hasDefaultTimeout of [true, false]) {
    const cluster = await VirtualCluster.start(t);
    t.teardown(cluster.time.scheduler.every(1000, () => cluster.node('n3').router.departure.onProbe()));
    const startMs = cluster.nowMs;
    let noticeMs = 0;
    cluster.node('n3').router.departure.onDismissal(() => (noticeMs ||= cluster.nowMs - startMs));
    t.equal(await change(cluster, 'n1', { op: 'remove', id: cluster.node('n3').id, hasDefaultTimeout }, 16_000), 'ok');
    const tookMs = cluster.nowMs - startMs;
    t.ok(noticeMs >= (hasDefaultTimeout ? 3800 : 5000), `a notice of ${noticeMs} virtual ms`);
    t.ok(hasDefaultTimeout ? tookMs < 5000 : tookMs > 5000, `${tookMs} virtual ms`);
  }
});

t.test('a replica that is only listed is no sentinel, and names no databases at its start', async (t) => {
  const replicas = [1, 2, 3].map((number) => ({ redis: `127.0.0.1:610${number}`, joining: number === 3 }));
  const cluster = await VirtualCluster.start(t, { topology: { replicas } });
  const reply = await ask(cluster, connectTo(cluster.node('n1')), 'SENTINEL SENTINELS default');
  t.strictSame([reply?.includes('6102'), reply?.includes('6103')], [true, false]);
  t.strictSame((await cluster.start('n3')).router.describeDatabases(), []);
});
