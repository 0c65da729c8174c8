/** The load by cause, and the phases of slow requests. Each cause of a wait is injected on the virtual clock. */
import t, { type Test } from 'tap';
import { sampleCluster } from '../../../src/api/cluster-load.js';
import { largestKeys } from '../../../src/api/http/operations/largest-keys.js';
import { assertDefined } from '../../../src/base/assert.js';
import { PHASE_NAMES, type LoadView, type Measure, type Phases } from '../../../src/base/load-view.js';
import { formatLoad } from '../../../src/cli/commands/top.js';
import { heaviest, Table } from '../../../src/replica/load/tally.js';
import { encodeRequest } from '../../fixtures/resp-wire.js';
import { aheadBy } from '../../fixtures/replica/test-time.js';
import { VirtualCluster } from '../../fixtures/virtual-cluster.js';
import { connectTo, redisOf, type VirtualSocket } from '../../fixtures/virtual-redis.js';

/** The length of each injected delay. No election or timeout follows from it. */
const DELAY_MS = 200;
const TIMING = { heartbeatMs: 100, electionTimeoutMs: [2000, 4000], requestTimeoutMs: 10_000, diskStallMs: 10_000 };
/** A script that takes DELAY_MS wherever it runs. */
const SLOW_SCRIPT = "redis.call('INFO','cpu')";

/** A value that goes to the socket without a copy. */
const LARGE = 'v'.repeat(40_000);

type Words = string | readonly string[];

class Scene {
  readonly cluster: VirtualCluster;
  /** The replica of the client that sends SLOW_SCRIPT, which learns of a run elsewhere only after DELAY_MS. */
  waiting = 'n1';
  readonly #aheadMs = new Map<string, number>();

  private constructor(t: Test, keyspaces: object, replicas: number) {
    this.cluster = new VirtualCluster(t, {
      hasDisks: true,
      topology: { replicas, keyspaces, timing: TIMING },
      setup: (id, time) => aheadBy(time, () => this.#aheadMs.get(id) ?? 0),
    });
  }

  static async start(t: Test, keyspace: object = {}, replicas = 3): Promise<Scene> {
    const scene = new Scene(t, { default: keyspace }, replicas);
    await scene.cluster.startAll();
    await scene.cluster.ready();
    if (Object.keys(keyspace).length === 0) await scene.cluster.lead('n1');
    for (const node of scene.cluster.running) {
      redisOf(node);
      const { scriptReplica } = node.router;
      const run = assertDefined(scriptReplica.serverCommand, 'the Redis port is open');
      scriptReplica.serverCommand = (...args) => (scene.#onScript(node.id), run(...args));
    }
    return scene;
  }

  #onScript(id: string): void {
    const { cluster, waiting } = this;
    this.block(id);
    if (id === waiting) return;
    cluster.network.pause(waiting, true);
    void cluster.sleep(DELAY_MS).then(() => cluster.network.pause(waiting, false));
  }

  /** Lets time pass at a replica without an iteration of its event loop. */
  block(id: string): void {
    this.#aheadMs.set(id, (this.#aheadMs.get(id) ?? 0) + DELAY_MS);
  }

  async connect(id: string, name: string): Promise<VirtualSocket> {
    const socket = connectTo(this.cluster.node(id));
    await this.ask(socket, ['CLIENT', 'SETNAME', name]);
    return socket;
  }

  async replies(socket: VirtualSocket, count: number): Promise<string[]> {
    const replies: string[] = [];
    await this.cluster.until('the replies', () => replies.push(...socket.take()) >= count);
    return replies;
  }

  ask(socket: VirtualSocket, ...commands: readonly Words[]): Promise<string[]> {
    socket.send(...commands);
    return this.replies(socket, commands.length);
  }

  /** The view of a sample during which `act` runs. */
  async sample(act: () => Promise<unknown>, by: Measure = 'time', seconds = 1): Promise<LoadView> {
    const view = sampleCluster(this.cluster.node('n1').router, { by, limit: 64, seconds });
    await this.cluster.sleep(20);
    await act();
    return await view;
  }
}

/** Asserts that one phase has the injected delay, and that no other has any of it. */
function waited(t: Test, view: LoadView, command: string, phase: keyof Phases): void {
  const slow = assertDefined(
    view.slowest.find((request) => request.command === command),
    `${command} is slow`,
  );
  const delays = PHASE_NAMES.map((name) => [name, Math.round((4 * slow[name]) / DELAY_MS) / 4]);
  t.strictSame(
    delays,
    PHASE_NAMES.map((name) => [name, Number(name === phase)]),
    `${command} has waited in ${phase}`,
  );
  t.equal(Math.round(10 * Math.abs(PHASE_NAMES.reduce((sum, name) => sum + slow[name], 0) - slow.total_ms)), 0);
}

t.test('requests count once, for their client, at whichever replica they arrive', async (t) => {
  const scene = await Scene.start(t, { partitions: 4, replicationFactor: 1 });
  const [shop, pooled, mail] = [
    await scene.connect('n2', 'shop'),
    await scene.connect('n3', 'shop'),
    await scene.connect('n1', 'mail'),
  ];
  const view = await scene.sample(async () => {
    await scene.ask(shop, `SET cart:1 ${LARGE}`, 'GET cart:1', 'GET cart:1', 'SET cart:2 d');
    await scene.ask(pooled, 'GET cart:1');
    await scene.ask(mail, 'MULTI', 'RPUSH bull:mail:wait a', 'EXEC');
  }, 'requests');
  const counts = <Row extends { requests: number }>(rows: readonly Row[], name: (row: Row) => string): object =>
    Object.fromEntries(rows.map((row) => [name(row), row.requests]));
  t.strictSame(
    counts(view.clients, ({ name, replicas }) => `${name} ${replicas.join(' ')}`),
    { 'shop n2 n3': 5, 'mail n1': 3 },
  );
  t.strictSame(
    counts(view.commands, ({ command }) => command),
    { get: 3, set: 2, multi: 1, rpush: 1, exec: 1 },
  );
  t.strictSame(
    counts(view.keys, ({ key }) => key),
    { 'cart:1': 4, 'cart:2': 1, 'bull:mail:wait': 1 },
  );
  t.strictSame(
    counts(view.prefixes, ({ prefix }) => prefix),
    { 'cart:': 5, 'bull:': 1, 'bull:mail:': 1 },
  );
  t.strictSame(
    counts(view.users, ({ user }) => user),
    { default: 8 },
  );
  const gets = view.commands.find(({ command }) => command === 'get');
  t.equal(gets?.bytes, 3 * (encodeRequest('GET', 'cart:1').length + `$${LARGE.length}\r\n${LARGE}\r\n`.length));
  t.strictSame(view.unanswered, []);
});

for (const [where, keyspace] of Object.entries({
  'at the leader': {},
  'at the holder of a partition': { partitions: 4, replicationFactor: 1 },
  'in a merging keyspace': { engine: 'lww', conflicts: 'merge' },
})) {
  t.test(`the time of an execution ${where} counts for the client`, async (t) => {
    const scene = await Scene.start(t, keyspace);
    for (const id of ['n1', 'n2', 'n3']) {
      const client = await scene.connect(id, id);
      scene.waiting = id;
      for (const command of ['eval', 'eval_ro']) {
        const view = await scene.sample(() => scene.ask(client, `${command} ${SLOW_SCRIPT} 1 k`));
        const times = [...view.clients, ...view.keys].map(({ time_ms: ms }) => Math.round(ms / 50) * 50);
        t.strictSame(times, [DELAY_MS, DELAY_MS], `${command} at ${id}`);
        waited(t, view, command, 'executing_ms');
      }
    }
  });
}

t.test('a slow request says where it waited', async (t) => {
  const scene = await Scene.start(t);
  const { cluster } = scene;
  const [client, other] = [await scene.connect('n1', 'client'), await scene.connect('n1', 'other')];
  const held = (hold: () => () => void, ...commands: string[]): Promise<LoadView> =>
    scene.sample(async () => {
      const release = hold();
      client.send(...commands);
      await cluster.sleep(DELAY_MS);
      release();
      await scene.replies(client, commands.length);
    });
  const holdDisks = (): (() => void) => {
    const releases = cluster.ids.map((id) => cluster.diskOf(id).holdSyncs());
    return () => releases.forEach((release) => release());
  };
  const pause = (isPaused: boolean): void => ['n2', 'n3'].forEach((id) => cluster.network.pause(id, isPaused));
  const holdPeers = (): (() => void) => (pause(true), () => pause(false));

  const disk = await held(holdDisks, 'SET k v', 'PING');
  waited(t, disk, 'ping', 'connection_ms');
  waited(t, disk, 'set', 'disk_ms');
  t.hasStrict(
    disk.slowest.find(({ command }) => command === 'set'),
    { name: 'client', user: 'default', replica: 'n1', key: 'k', keyspace: 'default' },
  );
  t.equal(Math.round(disk.total.time_ms), 0, 'waiting is no load');
  waited(t, await held(holdPeers, 'SET k v'), 'set', 'quorum_ms');
  waited(t, await held(holdPeers, 'GET k'), 'get', 'quorum_ms');

  const blocked = await scene.sample(() => scene.ask(client, `BLPOP list ${DELAY_MS / 1000}`, 'GET k'));
  waited(t, blocked, 'get', 'connection_ms');
  t.strictSame([blocked.slowest.length, Math.round(blocked.total.time_ms)], [1, 0], 'BLPOP is neither slow nor load');
  waited(t, await scene.sample(() => scene.ask(client, `EVAL ${SLOW_SCRIPT} 0`, 'SET k v')), 'set', 'connection_ms');
  waited(t, await scene.sample(() => scene.ask(client, `EVAL ${SLOW_SCRIPT} 0`, 'PING')), 'ping', 'connection_ms');

  const stalled = await scene.sample(() => {
    client.send('SET k v');
    scene.block('n1');
    return scene.replies(client, 1);
  });
  waited(t, stalled, 'set', 'event_loop_ms');
  const victim = await scene.sample(() =>
    Promise.all([scene.ask(other, `EVAL ${SLOW_SCRIPT} 0`), scene.ask(client, 'SET k v')]),
  );
  waited(t, victim, 'set', 'event_loop_ms');
  t.equal(victim.clients[0]?.name, 'other', 'the cause ranks before its victim');
  const unread = await scene.sample(() => (scene.block('n1'), scene.ask(client, 'PING')));
  t.strictSame(
    unread.slowest.map((slow) => [slow.command, Math.round(slow.total_ms), Math.round(slow.unread_ms / 50) * 50]),
    [['ping', 0, DELAY_MS]],
  );
});

t.test('viewers do not disturb each other, and counting ends by itself', async (t) => {
  const scene = await Scene.start(t);
  const { cluster } = scene;
  const client = await scene.connect('n2', 'client');
  const outer = await scene.sample(
    async () => {
      await scene.ask(client, 'PING');
      t.equal((await scene.sample(() => scene.ask(client, 'PING', 'PING'))).total.requests, 2);
      await cluster.sleep(1500);
      await scene.ask(client, 'PING');
    },
    'time',
    3,
  );
  t.equal(outer.total.requests, 4);
  void sampleCluster(cluster.node('n1').router, { by: 'time', limit: 1, seconds: 1 });
  await cluster.sleep(100);
  await cluster.stop('n1');
  await cluster.sleep(2500);
  t.strictSame(
    cluster.running.map(({ router: { load, share } }) => [load.isOn, load.timeline, share.reportsTimes]),
    [
      [false, null, false],
      [false, null, false],
    ],
  );
});

t.test('a viewer too many is refused, and not shown an idle cluster', async (t) => {
  const { router } = (await Scene.start(t)).cluster.node('n1');
  const sample = (): Promise<LoadView> => sampleCluster(router, { by: 'time', limit: 1, seconds: 1 });
  const admitted = Array.from({ length: 16 }, sample);
  await t.rejects(sample(), { code: /^busy$/ });
  await Promise.all(admitted);
  t.equal((await sample()).replicas.length, 3);
});

t.test('a narrow terminal shows the client of a slow request, and its longest phase', async (t) => {
  const scene = await Scene.start(t, {}, 1);
  const client = await scene.connect('n1', 'reports');
  const view = await scene.sample(() => scene.ask(client, ['EVAL', SLOW_SCRIPT, '0']));
  const lines = formatLoad(view, 'time', 80).split('\n');
  t.matchStrict(lines.at(-1), /^ +[\d.]+ {2}executing {2}eval +reports \(.*\) +n1 +-$/);
  t.equal(Math.max(...lines.map(({ length }) => length)) <= 80, true);
});

for (const keyspace of [
  { engine: 'raft' },
  { engine: 'raft', partitions: 4, replicationFactor: 1 },
  { engine: 'semisync', leader: 'n1', writeQuorum: 1 },
  { engine: 'causal' },
  { engine: 'lww', conflicts: 'merge' },
]) {
  t.test(`the largest keys are found in ${JSON.stringify(keyspace)}`, async (t) => {
    const scene = await Scene.start(t, keyspace);
    await scene.ask(await scene.connect('n1', 'client'), 'SET a 1', ['SET', 'b', LARGE], 'SET c 1234567890123');
    await scene.cluster.sleep(1000);
    const { keys } = await largestKeys(scene.cluster.node('n2').router.defaultKeyspace, '');
    t.strictSame(
      keys.map(({ key }) => key),
      ['b', 'c', 'a'],
    );
  });
}

t.test('a replica that is down is named', async (t) => {
  const cluster = await VirtualCluster.start(t);
  await cluster.stop('n3');
  await cluster.sleep(1000);
  const view = await sampleCluster(cluster.node('n1').router, { by: 'time', limit: 1, seconds: 1 });
  t.strictSame(view.unanswered, [{ replica: 'n3', reason: 'it is not connected' }]);
});

t.test('keys stay text, and no secret is shown', async (t) => {
  const scene = await Scene.start(t, {}, 1);
  const client = await scene.connect('n1', '<b>');
  const view = await scene.sample(async () => {
    for (const key of ['a\n\x1b[2J\\', 'x'.repeat(1000)]) await scene.ask(client, ['GET', key]);
    client.emit('data', Buffer.from('*2\r\n$3\r\nGET\r\n$4\r\n\xc3\xa9\xff\xc3\r\n', 'latin1'));
    await scene.replies(client, 1);
    scene.block('n1');
    await scene.ask(client, 'AUTH hunter2', 'HELLO 2 AUTH me hunter2', 'hunter2', 'CLIENT hunter2', 'GET a hunter2');
  });
  t.strictSame(view.keys.map(({ key }) => key).sort(), ['a\\n\\x1b[2J\\\\', `${'x'.repeat(256)}...`, 'é\\xff\\xc3']);
  t.equal(view.slowest.length, 5);
  t.notMatch(JSON.stringify(view), /hunter2/);
});

t.test('a greedy client comes first although cheap requests are sampled', async (t) => {
  const scene = await Scene.start(t, {}, 1);
  const clients = await Promise.all(Array.from({ length: 100 }, (_, at) => scene.connect('n1', `c${at}`)));
  const pings = (count: number): string[] => Array.from({ length: count }, () => 'PING');
  const view = await scene.sample(
    () => Promise.all(clients.map((client, at) => scene.ask(client, ...pings(at === 70 ? 4000 : 160)))),
    'requests',
  );
  t.equal(view.clients[0]?.name, 'c70');
  t.equal(Math.round(view.total.requests / 5000), 4);
});

t.test('a pause of the thread during a sampled request is not held against its client', async (t) => {
  const { load } = (await Scene.start(t, {}, 1)).cluster.node('n1').router;
  const window = load.open();
  const set = {
    protocol: 'redis',
    user: '',
    address: '',
    command: 'set',
    keyspace: '',
    keyCount: 0,
    bytes: 0,
  } as const;
  const count = (name: string, timeMs: number): void =>
    load.count({ ...set, keys: [], weight: 10, name, timeMs }, null);
  for (let at = 0; at < 100; at++) count('greedy', 0.002);
  count('unlucky', 5);
  t.matchStrict(heaviest(window.report().tables.clients, 'time', 1)[0]?.[0], /greedy$/);
});

t.test('a table keeps the heavy rows of each measure among a million distinct ones', async (t) => {
  const table = new Table();
  let rowsMax = 0;
  table.add('slow', 1000, 1, 1);
  table.add('large', 0, 1, 1e6);
  for (let at = 0; at < 1e6; at++) {
    table.add(at % 100 === 0 && at > 5e5 ? 'frequent' : `k${at}`, at % 100 === 0 ? 0 : 0.01, 1, 0);
    rowsMax = Math.max(rowsMax, table.rows.size);
  }
  t.equal(rowsMax, 4096);
  t.strictSame([...table.top(1).keys()], ['slow', 'frequent', 'large']);
});

t.test('a session of HOTKEYS covers all replicas, and ends after its DURATION', async (t) => {
  const scene = await Scene.start(t);
  const [first, second] = [await scene.connect('n1', 'first'), await scene.connect('n2', 'second')];
  t.strictSame(await scene.ask(first, 'HOTKEYS START METRICS 1 NET COUNT 1 DURATION 2', 'GET a'), ['+OK', '$-1']);
  await scene.ask(second, 'GET a', 'GET b');
  await scene.cluster.stop('n3');
  await scene.cluster.sleep(3500);
  await scene.ask(second, 'GET a');
  t.matchStrict(await scene.ask(second, 'HOTKEYS GET', 'HOTKEYS STOP'), [
    /tracking-active :0 .* total-net-bytes :75 by-net-bytes \*2 a :50 unanswered-replicas \*1 n3$/,
    /^\$-1$/,
  ]);
  t.equal(scene.cluster.node('n2').router.load.isOn, false);
});

t.test('HOTKEYS GET names a replica that has missed START, and leaves out its earlier session', async (t) => {
  const scene = await Scene.start(t);
  const { cluster } = scene;
  const [first, third] = [await scene.connect('n1', 'first'), await scene.connect('n3', 'third')];
  await scene.ask(third, 'HOTKEYS START METRICS 1 NET', 'GET earlier');
  await scene.ask(third, 'HOTKEYS STOP');
  await cluster.sleep(1000);
  cluster.isolate('n3');
  await cluster.sleep(10_000);
  t.strictSame(await scene.ask(first, 'HOTKEYS START METRICS 1 NET', 'GET a'), ['+OK', '$-1']);
  cluster.isolate('n3', false);
  await cluster.sleep(10_000);
  t.matchStrict(await scene.ask(third, 'HOTKEYS GET'), [/ by-net-bytes \*2 a :\d+ unanswered-replicas \*1 n3$/]);
});

t.test('HOTKEYS GET names a replica without a session', async (t) => {
  const scene = await Scene.start(t);
  const first = await scene.connect('n1', 'first');
  t.strictSame(await scene.ask(first, 'HOTKEYS GET'), ['$-1']);
  await scene.ask(first, 'HOTKEYS START METRICS 1 NET');
  redisOf(await scene.cluster.restart('n3'));
  await scene.cluster.sleep(3000);
  t.matchStrict(await scene.ask(first, 'HOTKEYS GET'), [/tracking-active :1 .* unanswered-replicas \*1 n3$/]);
});

t.test('a pause of the thread during a small SET is not held against its client', async (t) => {
  const scene = await Scene.start(t, {}, 1);
  const client = await scene.connect('n1', 'unlucky');
  const { stats } = redisOf(scene.cluster.node('n1'));
  const count = stats.commandRate.count.bind(stats.commandRate);
  stats.commandRate.count = (nowMs) => (scene.block('n1'), count(nowMs));
  const view = await scene.sample(() => scene.ask(client, 'SET k v'));
  t.equal(view.total.time_ms, 0.5);
});

t.test('a refused HOTKEYS START leaves no session, and keeps the running one', async (t) => {
  const scene = await Scene.start(t);
  const { cluster } = scene;
  await scene.ask(await scene.connect('n1', 'first'), 'HOTKEYS START METRICS 1 NET DURATION 600');
  await cluster.stop('n3');
  await cluster.start('n3');
  await cluster.sleep(3000);
  t.matchStrict(await scene.ask(await scene.connect('n3', 'second'), 'HOTKEYS START METRICS 1 CPU'), [/in progress$/]);
  await cluster.sleep(2000);
  t.strictSame(
    ['n1', 'n2', 'n3'].map((id) => cluster.node(id).router.load.isOn),
    [true, true, false],
  );
});
