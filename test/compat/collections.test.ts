/** A cluster of the last release is upgraded replica by replica while clients change collections. */
import { setTimeout as sleep } from 'node:timers/promises';
import t from 'tap';
import { SUPPORTED_LEVEL } from '../../src/state-machine/supported-level.js';
import { TestCluster } from '../cluster/test-cluster.js';
import { RawClient } from '../fixtures/resp-wire.js';
import { retryUntil, until } from '../fixtures/until.js';
import { CURRENT_CLI, LAST_RELEASE, releasedCli, requireReleased } from './build.js';
import { digestsOf } from './digests.js';
import { LAST_LEVEL, PATIENCE_MS, restart, SETTINGS } from './hosts.js';

t.setTimeout(900_000);

const RELEASED_CLI = releasedCli(requireReleased(LAST_RELEASE));
const KEYSPACES = ['default', 'feed'];
/** Acknowledged rounds of each keyspace between two steps of the upgrade. */
const ROUNDS_PER_STEP = 15;
/** Pads the elements, so that the collections are unpacked early. */
const PADDING = 'x'.repeat(200);

const SCRIPT = `
  redis.call('ZADD', 'scores', ARGV[1], ARGV[2])
  redis.call('XADD', 'events', 'MAXLEN', 40, '*', 'job', ARGV[2])
  redis.call('SET', 'scratch', 1)
  redis.call('DEL', 'absent', 'scratch')
  return redis.call('HINCRBY', 'runs', ARGV[1], 1)`;

const cluster = await TestCluster.of(t, { settings: SETTINGS });

/** Sends commands on a connection of their own, and returns the last reply; empty if the replica is down. */
async function ask(id: string, keyspace: string, ...commands: readonly (readonly string[])[]): Promise<string> {
  const client = await RawClient.open(cluster.replica(id).redisPort).catch(() => null);
  try {
    let reply = '';
    for (const words of [['SELECT', keyspace], ...commands]) reply = (await client?.ask(...words)) ?? '';
    return reply;
  } catch {
    return '';
  } finally {
    client?.close();
  }
}

const stopping = new AbortController();
t.teardown(() => stopping.abort());

/** Runs plain commands, a transaction and a script in each round, at one replica after another. */
async function runLoad(keyspace: string, acknowledged: string[]): Promise<void> {
  for (let round = 0; !stopping.signal.aborted; round++) {
    const [id, job] = [String(round), `${round}${PADDING}`];
    const reply = await ask(
      cluster.ids[round % cluster.ids.length] ?? '',
      keyspace,
      ['LPUSH', 'wait', job, job],
      ['MULTI'],
      ['LMOVE', 'wait', 'active', 'RIGHT', 'LEFT'],
      ['SADD', 'members', job, `${job}.`],
      ['SPOP', 'members'],
      ['COPY', 'scores', 'copy', 'REPLACE'],
      ['EXEC'],
      ['EVAL', SCRIPT, '0', id, job],
    );
    if (reply === ':1\r\n') acknowledged.push(id);
    else await sleep(100); // A replica is starting, and needs the processor.
  }
}

await cluster.startAll({ cli: RELEASED_CLI });
const acknowledged = KEYSPACES.map((): string[] => []);
const loads = KEYSPACES.map((keyspace, at) => runLoad(keyspace, acknowledged[at] ?? []));

async function moreRounds(): Promise<void> {
  const targets = acknowledged.map(({ length }) => length + ROUNDS_PER_STEP);
  await until('further rounds', () => acknowledged.every(({ length }, at) => length >= (targets[at] ?? 0)), {
    timeoutMs: PATIENCE_MS,
  });
}

t.test('the level rises with the last replica, and an upgraded one can go back until then', async (t) => {
  for (const [id, cli] of [
    ['n1', CURRENT_CLI],
    ['n2', CURRENT_CLI],
    ['n1', RELEASED_CLI],
    ['n3', CURRENT_CLI],
    ['n1', CURRENT_CLI],
  ] as const) {
    await moreRounds();
    t.matchStrict(await cluster.status('n2'), { feature_level: { current: LAST_LEVEL } });
    await restart(cluster, id, cli);
  }
  await retryUntil(
    'the raised groups',
    async () => {
      const { keyspaces } = await cluster.status('n2');
      return keyspaces.every((keyspace) => keyspace['feature_level'] === SUPPORTED_LEVEL);
    },
    { timeoutMs: PATIENCE_MS },
  );
  await moreRounds();
});

t.test('each acknowledged script has run once', async (t) => {
  stopping.abort();
  await Promise.all(loads);
  for (const [at, keyspace] of KEYSPACES.entries()) {
    const ids = acknowledged[at] ?? [];
    const leader = (await cluster.status('n1')).keyspaces.find((each) => each.keyspace === keyspace)?.leader ?? '';
    t.equal(
      await ask(leader, keyspace, ['HMGET', 'runs', ...ids]),
      `*${ids.length}\r\n${'$1\r\n1\r\n'.repeat(ids.length)}`,
    );
  }
});

t.test('the replicas end with equal digests', async (t) => {
  await cluster.stopAll('drain');
  for (const [group, digests] of await digestsOf(cluster)) t.equal(digests.size, 1, group);
});
