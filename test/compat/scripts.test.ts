/** A cluster of release 4495295b is upgraded replica by replica while clients run scripts. */
import { setTimeout as sleep } from 'node:timers/promises';
import t from 'tap';
import { TestCluster } from '../cluster/test-cluster.js';
import { exactly } from '../fixtures/patterns.js';
import { RawClient } from '../fixtures/resp-wire.js';
import { retryUntil } from '../fixtures/until.js';
import { CURRENT_CLI, releasedCli, requireReleased } from './build.js';
import { digestsOf } from './digests.js';
import { PATIENCE_MS, restart, SETTINGS } from './hosts.js';

t.setTimeout(900_000);

const RELEASED_CLI = releasedCli(requireReleased('4495295b'));
const FIRST = ['n1', 'n2', 'n3'];
const KEYSPACES = ['default', 'feed'];
/** Acknowledged scripts of each keyspace between two steps of the upgrade. */
const SCRIPTS_PER_STEP = 20;
const PAUSE_MS = 40;

/** The stored time differs between the feature levels, so replicas that disagreed on the level would diverge. */
const SCRIPT = `
  redis.call('INCR', 'run:' .. ARGV[1])
  redis.call('SET', 'time:' .. ARGV[1], string.format('%d', 1735689600000))
  return { redis.call('INCR', 'count'), redis.call('GET', 'time:' .. ARGV[1]) }`;
const [WRONG_TIME, RIGHT_TIME] = ['-2147483648', '1735689600000'];

const cluster = await TestCluster.of(t, {
  replicas: [...FIRST, 'n4'].map((id) => ({ id, joining: id === 'n4' })),
  settings: { ...SETTINGS, storage: { ...SETTINGS.storage, checkpointBytes: 262_144 } },
});

/** Sends one command on a connection of its own. A replica that is down answers with an empty reply. */
async function ask(id: string, keyspace: string, ...words: readonly string[]): Promise<string> {
  const client = await RawClient.open(cluster.replica(id).redisPort).catch(() => null);
  try {
    await client?.ask('SELECT', keyspace);
    return (await client?.ask(...words)) ?? '';
  } catch {
    return '';
  } finally {
    client?.close();
  }
}

interface Run {
  readonly id: number;
  readonly count: number;
  readonly time: string;
}

/** Runs SCRIPT in one keyspace, at one replica after another. */
class ScriptLoad {
  readonly keyspace: string;
  readonly acknowledged: Run[] = [];
  sent = 0;
  readonly #stopping = new AbortController();
  readonly #done: Promise<void>;

  constructor(keyspace: string) {
    this.keyspace = keyspace;
    this.#done = this.#run();
  }

  async #run(): Promise<void> {
    while (!this.#stopping.signal.aborted) {
      const id = this.sent++;
      const reply = await ask(FIRST[id % FIRST.length] ?? '', this.keyspace, 'EVAL', SCRIPT, '0', String(id));
      const [, count, time] = /^\*2\r\n:(\d+)\r\n\$\d+\r\n(.*)\r\n$/.exec(reply) ?? [];
      if (time !== undefined) this.acknowledged.push({ id, count: Number(count), time });
      await sleep(PAUSE_MS);
    }
  }

  /** Resolves to the times that the next scripts have computed. */
  async nextTimes(): Promise<readonly string[]> {
    const { sent } = this;
    const next = (): Run[] => this.acknowledged.filter(({ id }) => id >= sent);
    await retryUntil(`scripts in ${this.keyspace}`, () => next().length >= SCRIPTS_PER_STEP, {
      timeoutMs: PATIENCE_MS,
    });
    return next().map(({ time }) => time);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#done;
  }
}

async function nextTimes(): Promise<readonly string[]> {
  return [...new Set((await Promise.all(loads.map((load) => load.nextTimes()))).flat())];
}

async function allRaised(ids: readonly string[]): Promise<void> {
  for (const id of ids) {
    await retryUntil(
      `the groups of ${id} are raised`,
      async () => {
        const { feature_level: level, keyspaces } = await cluster.status(id);
        const isRaised = (current: unknown): boolean => current !== 0 && current === level?.supported;
        return [level?.current, ...keyspaces.map((keyspace) => keyspace['feature_level'])].every(isRaised);
      },
      { timeoutMs: PATIENCE_MS },
    );
  }
}

await cluster.startAll({ cli: RELEASED_CLI });
const loads = KEYSPACES.map((keyspace) => new ScriptLoad(keyspace));
t.teardown(() => Promise.all(loads.map((load) => load.stop())));

t.test('the level stays 0 while one replica is old or down, and an upgraded replica can go back', async (t) => {
  t.strictSame(await nextTimes(), [WRONG_TIME]);
  for (const [id, cli] of [
    ['n1', CURRENT_CLI],
    ['n1', RELEASED_CLI],
    ['n1', CURRENT_CLI],
    ['n2', CURRENT_CLI],
  ] as const) {
    await restart(cluster, id, cli);
    t.strictSame(await nextTimes(), [WRONG_TIME], `after a restart of ${id}`);
  }
  await cluster.drain('n3');
  t.strictSame(await nextTimes(), [WRONG_TIME], 'without n3');
  const keyspaces = KEYSPACES.map((keyspace) => ({ keyspace, feature_level: 0 }));
  for (const id of ['n1', 'n2'])
    t.hasStrict(await cluster.status(id), { feature_level: { current: 0, waits_for: ['n3'] }, keyspaces });
  t.matchStrict(
    await ask('n1', 'default', 'LPUSH', 'list', 'x'),
    /^-ERR LPUSH needs feature level 2.* \(waiting for n3\)/,
  );
});

t.test('the level rises with the last replica', async (t) => {
  await restart(cluster, 'n3', CURRENT_CLI);
  await allRaised(FIRST);
  t.strictSame(await nextTimes(), [RIGHT_TIME]);
  t.equal(await ask('n3', 'default', 'LPUSH', 'list', 'x'), ':1\r\n');
});

t.test('no acknowledged script is lost, and none has run twice', async (t) => {
  for (const load of loads) {
    await load.stop();
    const { acknowledged, keyspace, sent } = load;
    const leader = (await cluster.status('n1')).keyspaces.find((each) => each.keyspace === keyspace)?.leader ?? '';
    const reply = await ask(leader, keyspace, 'MGET', 'count', ...Array.from({ length: sent }, (_, id) => `run:${id}`));
    const [count, ...runs] = [...reply.matchAll(/\$(?:-1|\d+\r\n(\d+))/g)].map(([, value]) => Number(value ?? 0));
    t.strictSame(
      acknowledged.filter(({ id }) => runs[id] !== 1),
      [],
      `${keyspace}: each acknowledged script has run once`,
    );
    t.strictSame([Math.max(...runs), count], [1, runs.filter((run) => run === 1).length], 'each script has run whole');
    t.equal(new Set(acknowledged.map((run) => run.count)).size, acknowledged.length, 'no two saw the same count');
  }
});

t.test('a replica of the release is not added, but one of this version is', async (t) => {
  const add = (): Promise<Response> =>
    fetch(`${cluster.url('n1')}/admin/members`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ id: 'n4', promote: true }),
    });
  const reason = /replica n1 is at feature level \d+, and the Kvorum version of replica n4 supports levels up to 0/;
  await cluster.start('n4', { cli: RELEASED_CLI });
  await retryUntil('n4 reports the refusal', async () => reason.test(JSON.stringify(await cluster.status('n4'))), {
    timeoutMs: PATIENCE_MS,
  });
  t.matchStrict(await (await add()).json(), { code: exactly('unsupported_operation'), detail: reason });
  await cluster.drain('n4');
  await cluster.start('n4');
  await retryUntil('n4 is added', async () => (await add()).ok, { timeoutMs: PATIENCE_MS });
  await allRaised(['n4']);
});

t.test('the replicas end with equal digests', async (t) => {
  await cluster.stopAll('drain');
  for (const [group, digests] of await digestsOf(cluster)) t.equal(digests.size, 1, group);
});
