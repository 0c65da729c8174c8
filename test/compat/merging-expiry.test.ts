/** A cluster of release 8d7ca481 is upgraded replica by replica, under merging writes to keys that expire. */
import { setTimeout as sleep } from 'node:timers/promises';
import t from 'tap';
import { loadTopology } from '../../src/config/load.js';
import { createCluster } from '../../src/host/cluster.js';
import { isLeaderless } from '../../src/replica/groups/any-member.js';
import { SUPPORTED_LEVEL } from '../../src/state-machine/supported-level.js';
import { TestCluster } from '../cluster/test-cluster.js';
import { untilReplies } from '../fixtures/merging-cluster.js';
import { talkTo } from '../fixtures/redis-connections.js';
import { retryUntil } from '../fixtures/until.js';
import { CURRENT_CLI, releasedCli, requireReleased } from './build.js';
import { PATIENCE_MS, restart, SETTINGS } from './hosts.js';

t.setTimeout(900_000);

const RELEASED_CLI = releasedCli(requireReleased('8d7ca481'));
const DEADLINE_MS = 4_102_444_800_000;
/** The rounds that count in one window's key, which all writers create at about the same time. */
const WINDOW = 10;
const keyspaces = { default: { engine: 'lww', conflicts: 'merge' }, votes: {} };
const cluster = await TestCluster.of(t, { settings: { ...SETTINGS, keyspaces } });
let rounds = 0;

function commandsOf(round: number): string[] {
  const window = `window:${Math.floor(round / WINDOW)}`;
  return [
    'INCR total',
    'HINCRBY hash f 1',
    'ZINCRBY zset 1 m',
    `SADD set ${round}`,
    `HINCRBY ${window} f 1`,
    ...['total', 'hash', 'zset', 'set', window].map((key) => `EXPIRE ${key} 3600`),
    'INCR brief',
    'PEXPIRE brief 40 NX',
    `SADD briefs ${round}`,
    'PEXPIRE briefs 40 NX',
  ];
}

/** Writes at the replicas until `work` is done, and for some rounds more. */
async function writeDuring(ids: readonly string[], work: () => Promise<unknown>): Promise<void> {
  const end = { round: Infinity };
  const write = async (id: string): Promise<void> => {
    const talk = await talkTo(t, cluster, id);
    await untilReplies(talk, { 'HSET probe f 1': ':0' });
    while (rounds < end.round) {
      const replies = await talk('MULTI', ...commandsOf(rounds++), 'EXEC');
      if (!/^\*\d+ [^-]*$/.test(replies.at(-1) ?? '')) throw new Error(`${id}: ${replies.join()}`);
      await sleep(20);
    }
  };
  await Promise.all([...ids.map(write), work().finally(() => (end.round = rounds + 10 * WINDOW))]);
}

t.test('totals are exact, and the data of the release keeps its deadline', async (t) => {
  await cluster.startAll({ cli: RELEASED_CLI });
  await writeDuring(cluster.ids, () => cluster.ready());
  const first = await talkTo(t, cluster, 'n1');
  await first(`SET old 5 PXAT ${DEADLINE_MS}`, 'HSET cart milk 1', `PEXPIREAT cart ${DEADLINE_MS}`);
  for (const id of cluster.ids) {
    const others = cluster.ids.filter((other) => other !== id);
    await writeDuring(others, () => restart(cluster, id, CURRENT_CLI));
    await writeDuring(cluster.ids, () => cluster.ready());
  }
  const last = await talkTo(t, cluster, 'n3');
  t.strictSame(await last('INCR old', 'HSET cart tea 1'), [':6', ':1']);
  const windows = Array.from({ length: Math.ceil(rounds / WINDOW) }, (_, at): [string, string] => [
    `HGET window:${at} f`,
    String(Math.min(WINDOW, rounds - at * WINDOW)),
  ]);
  for (const id of cluster.ids) {
    await untilReplies(await talkTo(t, cluster, id), {
      'MGET total old': `*2 ${rounds} 6`,
      'HGET hash f': `${rounds}`,
      'ZSCORE zset m': `${rounds}`,
      'SCARD set': `:${rounds}`,
      'HLEN cart': ':2',
      'PEXPIRETIME old': `:${DEADLINE_MS}`,
      'PEXPIRETIME cart': `:${DEADLINE_MS}`,
      'EXISTS brief briefs': ':0',
      ...Object.fromEntries(windows),
    });
    t.pass(`${id} has all ${rounds} rounds`);
  }
});

t.test('the release refuses the directories, whose digests are equal', async (t) => {
  for (const id of cluster.ids) await cluster.drain(id);
  await t.rejects(cluster.start('n3', { cli: RELEASED_CLI }));
  t.matchStrict(cluster.process('n3').stderr, new RegExp(`feature level ${SUPPORTED_LEVEL}`));
  const { topology } = loadTopology({ file: cluster.file('n1') });
  await using opened = await createCluster({ topology: { ...topology, local: topology.replicas.map(({ id }) => id) } });
  const members = opened.nodes.flatMap(({ replica }) => [...replica.members.values()].filter(isLeaderless));
  await retryUntil(
    'equal digests',
    () => {
      return new Set(members.map(({ kv }) => `${kv.digest()} ${kv.root().hash}`)).size === 1;
    },
    { timeoutMs: PATIENCE_MS },
  );
  t.strictSame(
    members.map(({ kv }) => kv.merged.hasGenerations),
    [true, true, true],
  );
});
