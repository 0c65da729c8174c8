/** A cluster of the last release is upgraded replica by replica, while scripts read the time and publish. */
import t, { type Test } from 'tap';
import { TestCluster } from '../cluster/test-cluster.js';
import { RawClient } from '../fixtures/resp-wire.js';
import { retryUntil } from '../fixtures/until.js';
import { shown } from '../fixtures/virtual-redis.js';
import { CURRENT_CLI, LAST_RELEASE, releasedCli, requireReleased } from './build.js';
import { LAST_LEVEL, PATIENCE_MS, restart } from './hosts.js';

t.setTimeout(600_000);

const IDS = ['n1', 'n2', 'n3'];
const SCRIPT = `
  local n, time = redis.call('INCR', 'n'), redis.call('TIME')
  return {n, redis.call('PUBLISH', 'c', n), time[1] * 1000000 + time[2]}`;

const cluster = await TestCluster.of(t, { replicas: IDS.map((id) => ({ id })) });
await cluster.startAll({ cli: releasedCli(requireReleased(LAST_RELEASE)) });
await cluster.ready();

interface Run {
  readonly number: number;
  readonly receivers: number;
  readonly timeUs: number;
}

/** Runs scripts at `ids` until `work` has ended, with a subscriber at each. Checks that every message arrives once. */
async function during(t: Test, ids: readonly string[], work: () => Promise<unknown>) {
  const open = (id: string): Promise<RawClient> => RawClient.open(cluster.replica(id).redisPort);
  const subscribers = await Promise.all(ids.map(open));
  for (const subscriber of subscribers) await subscriber.ask('SUBSCRIBE', 'c');
  const runs: Run[] = [];
  const progress = { isWorking: true };
  const call = async (id: string): Promise<void> => {
    const client = await open(id);
    for (let count = 0; progress.isWorking || count < 20; count++) {
      const reply = shown(await client.ask('EVAL', SCRIPT, '0'));
      const [number = 0, receivers = 0, timeUs = 0] = reply.split(' :').slice(1).map(Number);
      if (number === 0) t.fail(`${id} answers ${reply}`);
      runs.push({ number, receivers, timeUs });
    }
    client.close();
  };
  await Promise.all([work().finally(() => (progress.isWorking = false)), ...[...ids, ...ids].map(call)]);
  runs.sort((a, b) => a.number - b.number);
  const heard: number[][] = [];
  for (const subscriber of subscribers) {
    const numbers = (await subscriber.replies(runs.length)).map((reply) => Number(shown(reply).split(' ').at(-1)));
    t.strictSame(
      numbers.toSorted((a, b) => a - b),
      runs.map(({ number }) => number),
    );
    t.equal(shown(await subscriber.ask('UNSUBSCRIBE')), '*3 unsubscribe c :0', 'no further message has come');
    subscriber.close();
    heard.push(numbers);
  }
  return { runs, heard };
}

function assertUpgraded(t: Test, { heard, runs }: Awaited<ReturnType<typeof during>>): void {
  const numbers = runs.map(({ number }) => number);
  for (const each of heard) t.strictSame(each, numbers, 'the messages are in commit order');
  t.strictSame(new Set(runs.map(({ receivers }) => receivers)), new Set([heard.length]));
  t.strictSame(
    runs.filter(({ timeUs }, at) => timeUs <= (runs[at - 1]?.timeUs ?? 0)),
    [],
    'the time rises',
  );
}

async function lead(to: string): Promise<void> {
  await retryUntil(
    `that ${to} leads`,
    async () => {
      const leader = await cluster.agreedLeader();
      if (leader !== to) await cluster.client(leader).transferLeader(to);
      return leader === to;
    },
    { timeoutMs: PATIENCE_MS },
  );
}

const without = (id: string): string[] => IDS.filter((other) => other !== id);

t.test('no message is lost or doubled while the first replica is upgraded and takes the lead', async (t) => {
  await during(t, without('n1'), () => restart(cluster, 'n1', CURRENT_CLI));
  await during(t, IDS, () => lead('n1'));
});

t.test('an upgraded leader serves the clients of older replicas', async (t) => {
  assertUpgraded(t, await during(t, IDS, () => Promise.resolve()));
  assertUpgraded(t, await during(t, without('n2'), () => restart(cluster, 'n2', CURRENT_CLI)));
});

t.test('the lead returns to an older replica', async (t) => {
  await during(t, IDS, () => lead('n3'));
  await during(t, IDS, () => lead('n2'));
});

t.test('the last upgrade and the rise of the level disturb nothing', async (t) => {
  const upgrade = async (): Promise<void> => {
    await restart(cluster, 'n3', CURRENT_CLI);
    const isRaised = async (): Promise<boolean> =>
      Number((await cluster.status('n2')).feature_level?.current) > LAST_LEVEL;
    await retryUntil('the rise of the level', isRaised, { timeoutMs: PATIENCE_MS });
    await lead('n1');
  };
  assertUpgraded(t, await during(t, without('n3'), upgrade));
});
