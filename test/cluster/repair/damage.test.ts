import t, { type Test } from 'tap';
import { IS_LONG } from '../../fixtures/effort.js';
import { encodeRequest, RawClient } from '../../fixtures/resp-wire.js';
import { retryUntil } from '../../fixtures/until.js';
import { coldValue, VICTIM, type Exchange } from './busy-clients.js';
import { DamagedCluster, type Copy, type Harm, type Keyspaces } from './damaged-cluster.js';

const QUORUM = { reads: 'quorum', writes: 'quorum' };
const WHOLE: Keyspaces = {
  default: { engine: 'raft' },
  feed: { engine: 'semisync', writeQuorum: 1 },
  likes: { engine: 'lww' },
  carts: { engine: 'causal', ...QUORUM },
};

function each(keyspaces: Keyspaces, settings: object): Keyspaces {
  return Object.fromEntries(Object.entries(keyspaces).map(([name, own]) => [name, { ...own, ...settings }]));
}

const LAYOUTS: Readonly<Record<string, Keyspaces>> = {
  unpartitioned: WHOLE,
  ...(IS_LONG && {
    partitioned: each(WHOLE, { partitions: 2 }),
    placed: each(WHOLE, { partitions: 2, replicationFactor: 3 }),
    'without a system group': { default: { engine: 'lww', ...QUORUM }, carts: { engine: 'causal' } },
  }),
};

/** The cases without running clients. */
const FEW: Keyspaces = IS_LONG ? WHOLE : { default: { engine: 'raft' } };
const HOSTS = IS_LONG ? 'processes' : 'this thread';

type Case = readonly [harm: Harm, role: 'leader' | 'follower', state: 'running' | 'stopped'];

const CASES: readonly Case[] = IS_LONG
  ? (['leader', 'follower'] as const).flatMap((role): Case[] => [
      ['flipped byte', role, 'running'],
      ['flipped byte', role, 'stopped'],
      ['deleted table', role, 'running'],
      ['deleted table', role, 'stopped'],
      ['deleted manifest', role, 'stopped'],
    ])
  : [
      ['flipped byte', 'leader', 'running'],
      ['deleted table', 'follower', 'stopped'],
    ];

/** Damages the copies, and checks that they are rebuilt while the clients at all replicas notice nothing. */
async function repairs(
  t: Test,
  damaged: DamagedCluster,
  copies: readonly Copy[],
  [harm, , state]: Case,
): Promise<void> {
  const { cluster } = damaged;
  await damaged.flushed(copies);
  const rebuilt = await damaged.expectRebuilds(copies, state === 'stopped');
  const running = state === 'running' ? damaged.clients() : null;
  if (running === null) for (const id of new Set(copies.map((copy) => copy.id))) await cluster.kill(id);
  for (const copy of copies) await damaged.harm(copy, harm);
  await cluster.startAll();
  const clients = running ?? damaged.clients();
  await rebuilt().finally(() => clients.stop());
  t.strictSame(clients.wrong, [], 'no error and no wrong answer');
  for (const id of cluster.ids) {
    const isSound = async (): Promise<true | undefined> =>
      (await damaged.metric(id, 'kvorum_repair_groups')) === 0 || undefined;
    await retryUntil(`sound copies at ${id}`, isSound);
    t.notMatch(cluster.process(id).stderr, /replica_failed/);
  }
}

/** Overwrites VICTIM amid other writes of one pipeline, and checks every reply. */
async function overwritesInPipeline(t: Test, port: number, database: number, hasLeader: boolean): Promise<void> {
  const redis = await RawClient.open(port);
  t.teardown(() => redis.close());
  const [value, counter] = [coldValue(VICTIM), `count{${VICTIM}}`];
  const overwrite: readonly Exchange[] = hasLeader
    ? [
        [['INCR', counter], ':1'],
        [['SET', VICTIM, value], '+OK'],
        [['GET', counter], '$1\r\n1'],
        [['SETNX', VICTIM, 'other'], ':0'],
        [['INCR', `other-${counter}`], ':1'],
        [['DEL', `other-${counter}`], ':1'],
      ]
    : [
        [['SET', VICTIM, value], '+OK'],
        [['SET', counter, '1'], '+OK'],
      ];
  const exchanges: readonly Exchange[] = [
    ...overwrite,
    [['GET', counter], '$1\r\n1'],
    [['GET', VICTIM], `$${value.length}\r\n${value}`],
  ];
  await redis.ask('SELECT', String(database));
  await redis.ask('DEL', counter);
  redis.send(Buffer.concat(exchanges.map(([request]) => Buffer.from(encodeRequest(...request)))));
  for (const [request, reply] of exchanges) t.equal(await redis.reply(), `${reply}\r\n`, request.slice(0, 2).join(' '));
}

/** A write is the first to meet the damage: over HTTP at a follower, and over the Redis protocol at the leader. */
async function overwrites(t: Test, damaged: DamagedCluster, keyspaces: Keyspaces, role: Case[1]): Promise<void> {
  const { cluster } = damaged;
  const copies = await damaged.copiesAt(role);
  await damaged.flushed(copies);
  const rebuilt = await damaged.expectRebuilds(copies, false);
  for (const [database, copy] of copies.entries()) {
    const path = `/keyspaces/${copy.keyspace}/kv/${VICTIM}`;
    const hasLeader = ['raft', 'semisync'].includes(keyspaces[copy.keyspace]?.engine ?? '');
    await damaged.harm(copy, 'flipped byte');
    if (role === 'leader') await overwritesInPipeline(t, cluster.replica(copy.id).redisPort, database, hasLeader);
    else {
      const { status, text } = await cluster.ask(copy.id, 'PUT', path, { value: coldValue(VICTIM) });
      t.equal(status, 200, `${copy.keyspace}: ${text}`);
    }
    t.equal((await cluster.ask(copy.id, 'GET', path)).status, 200);
  }
  await rebuilt();
  for (const id of cluster.ids) t.notMatch(cluster.process(id).stderr, /replica_failed/);
}

for (const [layout, keyspaces] of Object.entries(LAYOUTS)) {
  t.test(`damaged copies are rebuilt: ${layout}`, async (t) => {
    const damaged = await DamagedCluster.start(t, keyspaces);
    const { ids } = damaged.cluster;
    const flipped: Case = ['flipped byte', 'follower', 'running'];
    for (const one of CASES) {
      await t.test(`${one[0]} at the ${one[2]} ${one[1]}`, async (t) =>
        repairs(t, damaged, await damaged.copiesAt(one[1]), one),
      );
    }
    if (IS_LONG) {
      const spread = damaged.names.map((keyspace, at) => ({ keyspace, id: ids[at % ids.length] ?? '' }));
      await t.test('different groups at different replicas', (t) => repairs(t, damaged, spread, flipped));
      const twice = spread.flatMap((sound) => ids.filter((id) => id !== sound.id).map((id) => ({ ...sound, id })));
      await t.test('each group at two of three replicas', (t) => repairs(t, damaged, twice, flipped));
    }
    for (const role of ['follower', 'leader'] as const) {
      await t.test(`writes that meet the damage at a ${role} get their results`, (t) =>
        overwrites(t, damaged, keyspaces, role),
      );
    }
  });
}

t.test('the same data damaged everywhere is reported, and the intact keys are served', async (t) => {
  const damaged = await DamagedCluster.start(t, FEW, { hosts: HOSTS });
  const { cluster, names } = damaged;
  const copies = names.flatMap((keyspace) => cluster.ids.map((id) => ({ keyspace, id })));
  await damaged.flushed(copies);
  await cluster.stopAll('drain');
  for (const copy of copies) await damaged.harm(copy, 'flipped byte');
  // Only the scrubber of n1 comes to the damage in time, and its peers are unaware of theirs.
  for (const id of ['n2', 'n3']) await cluster.start(id, { settings: { repair: { auto: true, scrubRateBytes: 1 } } });
  await cluster.startAll();
  for (const id of cluster.ids) {
    const isReported = async (): Promise<true | undefined> =>
      (await damaged.damagedGroups(id)) === names.length || undefined;
    await retryUntil(`the report of ${id}`, isReported);
  }
  for (const { id, keyspace } of copies) {
    const path = `/keyspaces/${keyspace}/kv`;
    t.equal((await cluster.ask(id, 'GET', `${path}/${VICTIM}`)).body['code'], 'checkpoint_corrupt');
    t.equal((await cluster.ask(id, 'GET', `${path}/cold-40`)).body['value'], coldValue('cold-40'));
    t.ok((await cluster.ask(id, 'PUT', `${path}/new`, { value: '1' })).status < 300);
  }
  const redis = await RawClient.open(cluster.replica('n1').redisPort);
  t.teardown(() => redis.close());
  t.matchStrict(await redis.ask('GET', VICTIM), /^-ERR .*wrong checksum/);
  t.matchStrict(await redis.ask('EVAL', "return redis.call('GET', KEYS[1])", '1', VICTIM), /^-ERR .*wrong checksum/);
  t.equal(await redis.ask('STRLEN', 'cold-40'), ':4200\r\n');
  for (const id of cluster.ids) t.notOk(damaged.hasSetAside(id));
});

t.test('without repair.auto, other replicas answer the reads that meet the damage', async (t) => {
  const damaged = await DamagedCluster.start(t, FEW, { hosts: HOSTS, auto: false });
  const { cluster } = damaged;
  const copies = await damaged.copiesAt('leader');
  await damaged.flushed(copies);
  for (const [database, copy] of copies.entries()) {
    const before = await damaged.damagedGroups(copy.id);
    await damaged.harm(copy, 'flipped byte');
    const redis = await RawClient.open(cluster.replica(copy.id).redisPort);
    t.teardown(() => redis.close());
    await redis.ask('SELECT', String(database));
    await retryUntil('a read of the damaged block', async () => {
      const reply = await redis.ask('GET', VICTIM);
      if (!reply.includes(coldValue(VICTIM))) t.fail(reply);
      return (await damaged.damagedGroups(copy.id)) > before;
    });
    const { body } = await cluster.ask(copy.id, 'GET', `/keyspaces/${copy.keyspace}/kv/${VICTIM}`);
    t.equal(body['value'], coldValue(VICTIM));
    t.notOk(damaged.hasSetAside(copy.id));
  }
});
