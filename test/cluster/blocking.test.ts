import t from 'tap';
import { CALM } from '../fixtures/calm.js';
import { effort } from '../fixtures/effort.js';
import { RawClient } from '../fixtures/resp-wire.js';
import { retryUntil } from '../fixtures/until.js';
import { launch, leaderOf } from './supervised.js';

const JOBS_PER_CLIENT = effort(30, 200);
const CLIENTS_PER_REPLICA = 3;

t.test('producers and workers at both followers see no error while the leader is killed', async (t) => {
  // The long waits keep a busy machine from failing requests that wait for the election.
  const { cluster, launcher } = await launch(t, { ...CALM, requestTimeoutMs: 30_000 });
  await launcher.untilServing();
  const leader = await leaderOf(launcher);
  const ports = cluster.replicas.filter(({ id }) => id !== leader.id).map(({ redisPort }) => redisPort);
  const [pushed, popped, errors]: [string[], string[], string[]] = [[], [], []];
  const open = async (port: number): Promise<RawClient> => {
    const client = await RawClient.open(port);
    t.teardown(() => client.close());
    await retryUntil('feature level 2', async () => (await client.ask('LLEN', 'q')).startsWith(':'));
    return client;
  };
  const produce = async (client: RawClient, name: number): Promise<void> => {
    for (let job = 0; job < JOBS_PER_CLIENT; job++) {
      const element = `job-${name}-${job}`;
      // A write that has waited too long for a leader is refused without effect.
      let reply = await client.ask('LPUSH', 'q', element);
      while (reply.startsWith('-CLUSTERDOWN')) reply = await client.ask('LPUSH', 'q', element);
      if (reply.startsWith(':')) pushed.push(element);
      else errors.push(reply);
    }
  };
  const work = async (client: RawClient): Promise<void> => {
    for (;;) {
      const reply = await client.ask('BRPOP', 'q', '0');
      const element = /job-[\d-]+/.exec(reply)?.[0];
      if (element === undefined) return void (reply.endsWith('stop\r\n') || errors.push(reply));
      if (popped.push(element) === JOBS_PER_CLIENT) void leader.kill();
    }
  };
  const places = ports.flatMap((port) => Array.from({ length: CLIENTS_PER_REPLICA }, () => port));
  const [producers, workers] = [await Promise.all(places.map(open)), await Promise.all(places.map(open))];
  const working = Promise.all(workers.map(work));
  await Promise.all(producers.map(produce));
  await producers[0]?.ask('LPUSH', 'q', ...workers.map(() => 'stop'));
  await working;
  t.strictSame(errors, []);
  t.strictSame(popped.sort(), pushed.sort());
  await launcher.untilServing();
});
