/** A cluster of release 01c1362b is upgraded replica by replica while clients change collections. */
import { setTimeout as sleep } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { SUPPORTED_LEVEL } from '../../src/state-machine/supported-level.js';
import { TestCluster } from '../cluster/test-cluster.js';
import { RawClient } from '../fixtures/resp-wire.js';
import { retryUntil, until } from '../fixtures/until.js';
import { CURRENT_CLI, releasedCli, requireReleased } from './build.js';
import { digestsOf } from './digests.js';
import { PATIENCE_MS, restart, SETTINGS } from './hosts.js';

t.setTimeout(900_000);

const RELEASED_CLI = releasedCli(requireReleased('01c1362b'));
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

const LIBRARY = "#!lua name=a\nserver.register_function('f', function() return server.call('INCR', 'calls') end)";

/** An upgraded replica refuses functions below their level, and answers the rest of FUNCTION like the release. */
async function checkNoFunctions(t: Test, id: string): Promise<void> {
  t.matchStrict(await ask(id, 'default', ['FUNCTION', 'LOAD', LIBRARY]), /^-ERR .*FUNCTION LOAD needs feature level 3/);
  t.matchStrict(await ask(id, 'default', ['FCALL', 'f', '0']), /^-ERR FCALL needs feature level 3/);
  for (const line of ['LIST', 'LIST x', 'STATS', 'FLUSH', 'FLUSH SYNC x', 'DELETE a', 'KILL']) {
    const words = ['FUNCTION', ...line.split(' ')];
    t.equal(await ask(id, 'default', words), await ask('n3', 'default', words), line);
  }
}

const SET_FIELD = ['HSETEX', 'session', 'PX', '1', 'FIELDS', '1', 'token', 'secret'];
const ADD_PLACE = ['GEOADD', 'places', '13.361389', '38.115556', 'Palermo'];

/** An upgraded replica refuses expiring fields and geo commands below their level, also in a script. */
async function checkNoLaterCommands(t: Test, id: string): Promise<void> {
  for (const words of [SET_FIELD, ADD_PLACE]) {
    t.matchStrict(await ask(id, 'default', words), new RegExp(`^-ERR ${words[0]} needs feature level 3`));
    t.matchStrict(await ask(id, 'default', ['EVAL', 'return redis.call(unpack(ARGV))', '0', ...words]), /^-ERR /);
  }
  t.equal(await ask(id, 'default', ['DEL', 'session', 'places']), ':0\r\n');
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
    t.matchStrict(await cluster.status('n2'), { feature_level: { current: 2 } });
    await restart(cluster, id, cli);
    if (id !== 'n2') continue;
    await checkNoFunctions(t, id);
    await checkNoLaterCommands(t, id);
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

t.test('functions run once the level has risen', async (t) => {
  t.equal(await ask('n1', 'default', ['FUNCTION', 'LOAD', LIBRARY]), '$1\r\na\r\n');
  for (const [at, id] of cluster.ids.entries())
    t.equal(await ask(id, 'default', ['FCALL', 'f', '0']), `:${at + 1}\r\n`);
});

t.test('fields expire and geo commands run once the level has risen', async (t) => {
  t.equal(await ask('n1', 'default', ['HSET', 'session', 'user', 'ada'], SET_FIELD), ':1\r\n');
  t.equal(await ask('n2', 'default', ADD_PLACE), ':1\r\n');
  const search = ['GEOSEARCHSTORE', 'near', 'places', 'FROMLONLAT', '15', '37', 'BYRADIUS', '200', 'km', 'STOREDIST'];
  t.equal(await ask('n3', 'default', search), ':1\r\n');
  await retryUntil(
    'the expired field',
    async () => {
      return (await ask('n3', 'default', ['HKEYS', 'session'])) === '*1\r\n$4\r\nuser\r\n';
    },
    { timeoutMs: PATIENCE_MS },
  );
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
