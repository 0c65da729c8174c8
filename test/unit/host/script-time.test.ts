import t, { type Test } from 'tap';
import { RisingClock } from '../../../src/base/rising-clock.js';
import {
  ORDERED_KINDS,
  partitionOf,
  ScriptClient,
  startScriptCluster,
  writersOf,
} from '../../fixtures/script-clients.js';

t.setTimeout(300_000);

const TIME = ['EVAL', "return redis.call('TIME')", '1', 'k'];
const READ_TIME = ['EVAL_RO', ...TIME.slice(1)];
const LIBRARY = "#!lua name=l\nredis.register_function('now', function() return redis.call('TIME') end)";
/** Appends the time to a list, which so has the order of the partition. */
const NOTE = ['EVAL', "local t = redis.call('TIME') redis.call('RPUSH', KEYS[1], t[1] .. '.' .. t[2])", '1', 'k'];

/** All times in some replies, in microseconds. */
function timesIn(...replies: readonly string[]): number[] {
  return [...replies.join(' ').matchAll(/(\d{10})[ .](\d+)/g)].map(([, s, us]) => Number(s) * 1e6 + Number(us));
}

function assertRises(test: Test, times: readonly number[], count: number, what: string): void {
  const backwards = times.filter((time, at) => time <= (times[at - 1] ?? 0));
  test.strictSame({ count: times.length, backwards }, { count, backwards: [] }, what);
}

t.test('a clock that is ahead of its source runs slower, until the source has caught up', async (t) => {
  let atMs = 0;
  const clock = new RisingClock({ monotonicMs: () => atMs });
  t.strictSame([clock.read(5), clock.read(5), clock.read(4), clock.read(5, 105_000)], [5000, 5001, 5002, 105_001]);
  atMs = 100;
  t.equal(clock.read(105), 195_001);
  atMs = 2000;
  t.equal(clock.read(2005), 2_005_000);
});

for (const [kind, topology] of Object.entries(ORDERED_KINDS)) {
  t.test(`${kind}: each script sees a later time, also at a new leader and after a restart`, async (t) => {
    const cluster = await startScriptCluster(t, { topology, hasDisks: true });
    // Virtual time stands nearly still, so a millisecond has more scripts than microseconds.
    const burst = async (count: number): Promise<void> => {
      const clients = (await writersOf(cluster, kind)).map((node) => new ScriptClient(node));
      const each = Array.from({ length: count / clients.length }, () => NOTE);
      await Promise.all(clients.map((client) => client.all(...each)));
    };
    await burst(1500);
    const leader = await cluster.leader(partitionOf(cluster));
    // A caller that was told a later time moves the partition's clock an hour ahead.
    const caller = { database: 0, rights: null, toldUs: (leader.router.nowMs() + 3_600_000) * 1000 };
    const list = [{ name: 'eval', args: NOTE.slice(1).map((word) => Buffer.from(word)), script: { sha: 'a', caller } }];
    await new Promise((resolve) => {
      const waiter = { onPut: resolve, onResult: resolve, onError: resolve };
      leader.keyspace.submit({ operations: [], calls: { list, keyBytes: 99, valueBytes: 99 } }, waiter, 0);
    });
    await cluster.lead((await cluster.follower(partitionOf(cluster))).id, partitionOf(cluster));
    await burst(15);
    for (const { replica } of cluster.running) await replica.members.get(partitionOf(cluster))?.checkpointNow();
    await cluster.stopAll();
    await cluster.startAll();
    await cluster.ready();
    await burst(15);
    const times = timesIn(await new ScriptClient(await cluster.leader(partitionOf(cluster))).ask('LRANGE k 0 -1'));
    assertRises(t, times, 1531, 'in the order of the log');
    t.equal(times[1500], caller.toldUs + 1);
  });
}

const MERGING = { keyspaces: { default: { engine: 'causal', conflicts: 'merge' }, ordered: {} } };

for (const [kind, topology] of Object.entries({ ...ORDERED_KINDS, merging: MERGING })) {
  t.test(`${kind}: a connection's time never goes back, although the clocks differ`, async (t) => {
    const cluster = await startScriptCluster(t, {
      topology,
      setup: (name, { clock }) => ({
        clock: {
          ...clock,
          monotonicMs: () => clock.monotonicMs(),
          wallMs: () => clock.wallMs() + 300 * Number(name[1]),
        },
      }),
    });
    for (const node of await writersOf(cluster, kind)) {
      const client = new ScriptClient(node);
      await client.ask(['FUNCTION', 'LOAD', 'REPLACE', LIBRARY]);
      const replies: string[] = [];
      const rounds = [['TIME', TIME, 'TIME'], ['FCALL now 1 k'], [READ_TIME], ['MULTI', 'TIME', TIME, 'TIME', 'EXEC']];
      for (const round of [...rounds, ['TIME']]) replies.push(...(await client.all(...round)));
      assertRises(t, timesIn(...replies), 9, `at ${node.id}`);
    }
  });
}

t.test('the time stands still in a script, unless the script waits for it', async (t) => {
  const cluster = await startScriptCluster(t, { topology: { replicas: 1 } });
  const client = new ScriptClient(cluster.node('n1'));
  const now = "local function now() local t = redis.call('TIME') return t[1] * 1e6 + t[2] end local start = now()";
  t.equal(await client.ask(['EVAL', `${now} for i = 1, 100 do now() end return now() - start`, '0']), ':0');
  t.equal(await client.ask(['EVAL', `${now} while now() < start + 2000 do end return 1`, '0']), ':1');
});

t.test('a time that is ahead expires no key', async (t) => {
  const cluster = await startScriptCluster(t, { topology: { replicas: 1 } });
  const node = cluster.node('n1');
  const client = new ScriptClient(node);
  await client.ask('SET k v PX 5000');
  node.replica.raftMember(cluster.group).reader.scriptClock?.raise((node.router.nowMs() + 60_000) * 1000);
  const [seen = 0] = timesIn(await client.ask(TIME));
  t.ok(seen > (node.router.nowMs() + 59_000) * 1000);
  t.equal(await client.ask('GET k'), 'v');
  assertRises(t, [seen, ...timesIn(await client.ask('TIME'))], 2, 'the connection stays ahead');
  const [other = 0] = timesIn(await new ScriptClient(node).ask('TIME'));
  t.ok(other < seen, 'another connection gets the cluster time');
});
