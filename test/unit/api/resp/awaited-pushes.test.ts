/** A blocked client gets an acknowledged push, whichever replicas it, the pusher and the next writer use. */
import t, { type Test } from 'tap';
import { ScriptClient, startScriptCluster } from '../../../fixtures/script-clients.js';

const trimmed = (value: string): string[] => ['MULTI', `LPUSH k ${value}`, 'LTRIM k 0 0', 'EXEC'];
const script = (value: string): string[] => [
  'EVAL',
  "redis.call('DEL', 'k') redis.call('RPUSH', 'k', ARGV[1])",
  '1',
  'k',
  value,
];

async function start(t: Test, keyspace: object = {}) {
  const cluster = await startScriptCluster(t, { topology: { keyspaces: { default: keyspace } } });
  return { cluster, connect: (id: string) => new ScriptClient(cluster.node(id)) };
}

for (const keyspace of [{}, { partitions: 4, replicationFactor: 1 }]) {
  t.test(JSON.stringify(keyspace), async (t) => {
    const { cluster, connect } = await start(t, keyspace);
    const missed: string[] = [];
    for (const [waitsAt, pushesAt] of cluster.ids.flatMap((one) => cluster.ids.map((other) => [one, other] as const))) {
      const [waiter, pusher] = [connect(waitsAt), connect(pushesAt)];
      const deleting = (id: string) => () => pusher.ask('RPUSH k first').then(() => connect(id).ask('DEL k'));
      const races = {
        ...Object.fromEntries(cluster.ids.map((id) => [`DEL at ${id}`, deleting(id)])),
        transactions: () => pusher.ask(...trimmed('first'), ...trimmed('second')),
        scripts: () => pusher.ask(script('first'), script('second')),
      };
      for (const [name, race] of Object.entries(races)) {
        const popped = waiter.ask('BLPOP k 0.2');
        await cluster.sleep(20);
        await race();
        if ((await popped) !== '*2 k first') missed.push(`BLPOP at ${waitsAt}, push at ${pushesAt}, ${name}`);
        await pusher.ask('DEL k');
      }
    }
    t.strictSame(missed, []);
  });
}

for (const keyspace of [{}, { replicationFactor: 1 }]) {
  t.test(`a pipelined read in several steps follows the pop: ${JSON.stringify(keyspace)}`, async (t) => {
    const { cluster, connect } = await start(t, keyspace);
    const early: string[] = [];
    for (const [waitsAt, pushesAt] of cluster.ids.flatMap((one) => cluster.ids.map((other) => [one, other] as const))) {
      const [waiter, pusher] = [connect(waitsAt), connect(pushesAt)];
      for (const read of ['KEYS *', 'RANDOMKEY', 'OBJECT IDLETIME k']) {
        const ofNoKey = await pusher.ask(read);
        const popped = waiter.ask('BLPOP k 0');
        await cluster.sleep(20);
        const reply = await pusher.ask('RPUSH k job', read);
        if (reply !== ofNoKey) early.push(`BLPOP at ${waitsAt}, ${read} at ${pushesAt}: ${reply}`);
        await popped;
      }
    }
    t.strictSame(early, []);
  });
}

t.test('only a push that an idle worker awaits is held, and by a stalled replica only once', async (t) => {
  const { cluster, connect } = await start(t);
  await cluster.lead('n1');
  const [worker, pusher] = [connect('n3'), connect('n1')];
  const isHeld = async (): Promise<boolean> => {
    const pushed = pusher.ask('RPUSH k job');
    const isLate = await Promise.race([pushed.then(() => false), cluster.sleep(500).then(() => true)]);
    await pushed;
    return isLate;
  };
  const popped = worker.ask('BLPOP k 0');
  await cluster.sleep(20);
  await Promise.all([pusher.ask('RPUSH k job'), popped]);
  await cluster.sleep(20);
  cluster.network.pause('n3', true);
  t.equal(await isHeld(), false, 'the worker is busy');
  cluster.network.pause('n3', false);
  await pusher.ask('DEL k');
  await cluster.sleep(1000);
  void worker.ask('BLPOP k 0');
  await cluster.sleep(20);
  cluster.network.pause('n3', true);
  t.strictSame([await isHeld(), await isHeld()], [true, false]);
  cluster.network.pause('n3', false);
});
