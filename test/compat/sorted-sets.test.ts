/** The last release and this version must store the same records for the same writes to large collections. */
import { setTimeout as sleep } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { createPrng } from '../../src/base/prng.js';
import { SUPPORTED_LEVEL } from '../../src/state-machine/supported-level.js';
import { TestCluster } from '../cluster/test-cluster.js';
import { FIRST_SEED } from '../fixtures/effort.js';
import { encodeRequest, RawClient } from '../fixtures/resp-wire.js';
import { retryUntil, until } from '../fixtures/until.js';
import { CURRENT_CLI, LAST_RELEASE, releasedCli, requireReleased } from './build.js';
import { digestsOf } from './digests.js';
import { LAST_LEVEL, PATIENCE_MS, restart } from './hosts.js';

t.setTimeout(900_000);

const RELEASED_CLI = releasedCli(requireReleased(LAST_RELEASE));
/** Enough for a tree of three levels. */
const MEMBERS = 5000;
const ROUNDS_PER_STEP = 15;
const PAUSE_MS = 100;

const cluster = await TestCluster.of(t, {
  settings: {
    timing: { electionTimeoutMs: [2000, 4000] },
    // The log is retained, and nothing is repaired, because a snapshot would hide a difference.
    storage: { checkpointBytes: 262_144, retainBytes: 64 * 1024 ** 2 },
    repair: { auto: false, scrubRateBytes: 64 * 1024 ** 2 },
  },
});

const random = createPrng(FIRST_SEED);
const memberOf = (number = random.between(0, MEMBERS)): string => `player:${number}`.padEnd(number % 40, '.');
const score = (): number => random.between(0, 2000);

function drawWrites(): string[] {
  return [
    `ZADD board ${score()} ${memberOf()} ${score()} ${memberOf()}`,
    `ZINCRBY board ${random.between(-50, 50)} ${memberOf()}`,
    `ZREM board ${memberOf()}`,
    `HSETEX sessions EX ${3600 + score()} FIELDS 1 ${memberOf(random.between(0, 500))} token`,
    `LPUSH jobs ${memberOf()}`,
  ];
}

/** Sends a pipeline, and resolves to whether all its commands have succeeded. */
async function send(id: string, lines: readonly string[]): Promise<boolean> {
  const client = await RawClient.open(cluster.replica(id).redisPort);
  client.send(Buffer.concat(lines.map((line) => encodeRequest(...line.split(' ')))));
  const replies = await client.replies(lines.length).finally(() => client.close());
  return replies.every((reply) => !reply.startsWith('-'));
}

const stopping = new AbortController();
t.teardown(() => stopping.abort());
let acknowledgedRounds = 0;

async function runLoad(): Promise<void> {
  for (let round = 0; !stopping.signal.aborted; round++) {
    const transaction = ['MULTI', 'ZREVRANGE board 0 9', ...drawWrites(), 'ZPOPMIN board', 'RPOP jobs', 'EXEC'];
    const lines = [...Array.from({ length: 10 }, drawWrites).flat(), ...transaction];
    if (await send(`n${1 + (round % 3)}`, lines).catch(() => false)) acknowledgedRounds++;
    await sleep(PAUSE_MS);
  }
}

/** Sums the series of each metric; NaN if it has none. */
async function metricsOf(id: string, ...names: readonly string[]): Promise<number[]> {
  const { text } = await cluster.ask(id, 'GET', '/metrics');
  return names.map((name) => {
    const series = [...text.matchAll(new RegExp(`^kvorum_${name}(?:\\{.*\\})? (\\S+)$`, 'gm'))];
    return series.length === 0 ? Number.NaN : series.reduce((sum, [, value]) => sum + Number(value), 0);
  });
}

async function reachLevel(level: number): Promise<void> {
  await retryUntil(
    `feature level ${level}`,
    async () => {
      return (await cluster.status('n1')).keyspaces[0]?.['feature_level'] === level;
    },
    { timeoutMs: PATIENCE_MS },
  );
}

/** Has a replica that has just restarted lead the keyspace, and compare all its pages with the peers' under load. */
async function compareAt(t: Test, id: string): Promise<void> {
  await retryUntil(
    `the leadership of ${id}`,
    async () => {
      const leader = await cluster.agreedLeader();
      if (leader !== id) await cluster.client(leader).transferLeader(id);
      return leader === id;
    },
    { timeoutMs: PATIENCE_MS },
  );
  const rounds = acknowledgedRounds + ROUNDS_PER_STEP;
  await until('further rounds', () => acknowledgedRounds >= rounds, { timeoutMs: PATIENCE_MS });
  const [before = 0] = await metricsOf(id, 'comparison_passes_total');
  // The first pass may have begun before those rounds.
  const ledGroups = await retryUntil(
    'a whole pass',
    async () => {
      const [passes = 0, groups] = await metricsOf(id, 'comparison_passes_total', 'raft_is_leader');
      return passes >= before + 2 ? groups : undefined;
    },
    { timeoutMs: PATIENCE_MS },
  );
  t.strictSame([await cluster.agreedLeader(), ledGroups], [id, 1], 'the passes are not those of the system group');
  for (const each of cluster.ids) {
    t.strictSame(await metricsOf(each, 'repair_groups', 'integrity_mismatch_total'), [0, 0], `${each} raises no alarm`);
  }
}

await cluster.startAll({ cli: RELEASED_CLI });
await reachLevel(LAST_LEVEL);
const pairs = Array.from({ length: MEMBERS }, (_, number) => `${score()} ${memberOf(number)}`);
await retryUntil('the members', async () => await send('n1', [`ZADD board ${pairs.join(' ')}`]), {
  timeoutMs: PATIENCE_MS,
});
const load = runLoad();

t.test('an upgraded leader agrees with two followers of the release', async (t) => {
  await restart(cluster, 'n1', CURRENT_CLI);
  await compareAt(t, 'n1');
});

t.test('a leader of the release agrees with two upgraded followers', async (t) => {
  await restart(cluster, 'n2', CURRENT_CLI);
  await restart(cluster, 'n3', RELEASED_CLI);
  await compareAt(t, 'n3');
});

t.test('the copies agree after the feature level has risen, and end with equal digests', async (t) => {
  await restart(cluster, 'n3', CURRENT_CLI);
  await reachLevel(SUPPORTED_LEVEL);
  await compareAt(t, 'n3');
  stopping.abort();
  await load;
  await cluster.stopAll('drain');
  for (const [group, digests] of await digestsOf(cluster)) t.equal(digests.size, 1, group);
});
