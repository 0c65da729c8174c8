import { Buffer } from 'node:buffer';
import t, { type Test } from 'tap';
import type { Revision } from '../../../../../src/base/brand.js';
import { LEASES_LEVEL } from '../../../../../src/kv/feature-level.js';
import type { CommandResult } from '../../../../../src/kv/types.js';
import type { AnyMember } from '../../../../../src/replica/groups/any-member.js';
import type { Keyspace } from '../../../../../src/replica/router.js';
import { SimulatedFileSystem } from '../../../../../src/storage/memory/simulated-file-system.js';
import { Caller } from '../../../../fixtures/replica/caller.js';
import { converged, prepareRaft, startRaft, startSemisync } from '../../../../fixtures/replica/engine-clusters.js';
import { call, run, script, submit } from '../../../../fixtures/replica/scripts.js';
import { MIB } from '../../../../fixtures/replica/small-disks.js';
import type { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';

const TTL_MS = 3000;
const OUTAGE_MS = 2 * TTL_MS;
/** The time for an election, and for the tick and the entry that remove a key. */
const LATE_MS = 700;

async function register(keyspace: Keyspace, key: string): Promise<Revision> {
  const put = { op: 'put', key, value: Buffer.from('v'), ttlMs: TTL_MS, isLock: true, lease: 'registered' } as const;
  return (
    (await submit(keyspace, {
      operations: [put],
      level: LEASES_LEVEL,
      session: { clientId: key, seq: 1 },
    })) as CommandResult
  ).revision;
}

/** Resolves to the status of a renewal, or to the code of its error. */
async function renew(keyspace: Keyspace, key: string, revision: Revision): Promise<string | undefined> {
  const outcome = await submit(keyspace, {
    operations: [{ op: 'renew', key, revision, ttlMs: TTL_MS }],
    level: LEASES_LEVEL,
  });
  return outcome instanceof Error ? outcome.code : outcome?.operations[0]?.status;
}

type Cluster = VirtualCluster<AnyMember>;

function leading(cluster: Cluster): Promise<Keyspace> {
  return cluster.until('a leader that commits', async () => {
    const keyspace = cluster.running.find((node) => node.keyspace.leader()?.isSelf === true)?.keyspace;
    return keyspace && (await renew(keyspace, 'none', 1 as Revision)) === 'absent' && keyspace;
  });
}

async function has(keyspace: Keyspace, key: string): Promise<boolean> {
  const outcome = await new Caller().read(keyspace, key, keyspace.engine === 'raft' ? 'linearizable' : 'strong');
  if (!outcome.ok) throw new Error(outcome.code);
  return outcome.value !== null;
}

const OUTAGES: Readonly<Record<string, (cluster: Cluster, leader: string) => Promise<void>>> = {
  async 'both followers are down'(cluster, leader) {
    const others = cluster.ids.filter((id) => id !== leader);
    for (const id of others) await cluster.stop(id);
    await cluster.sleep(OUTAGE_MS);
    for (const id of others) await cluster.start(id);
  },
  async 'all replicas are down'(cluster) {
    await cluster.stopAll();
    await cluster.sleep(OUTAGE_MS);
    await cluster.startAll();
  },
};

const ENGINES: Readonly<Record<string, (t: Test) => Promise<unknown>>> = {
  raft: (t) => startRaft(t, { hasDisks: true }),
  semisync: (t) => startSemisync(t),
  'semisync without failover': (t) => startSemisync(t, { keyspace: { promotion: 'manual' } }),
};

for (const [engine, start] of Object.entries(ENGINES)) {
  for (const [name, outage] of Object.entries(OUTAGES)) {
    t.test(
      `${engine}: while ${name}, a registration loses no time, and a dead owner's key goes afterwards`,
      async (t) => {
        const cluster = (await start(t)) as Cluster;
        const before = await leading(cluster);
        const revision = await register(before, 'alive');
        await register(before, 'dead');
        await run(before, call('set', 'plain', 'v', 'px', String(TTL_MS)));
        await cluster.sleep(TTL_MS / 3);
        await outage(cluster, before.leader()?.id ?? '');
        const keyspace = await leading(cluster);
        await cluster.sleep(TTL_MS / 2);
        t.strictSame([await has(keyspace, 'dead'), await has(keyspace, 'plain')], [true, false]);
        t.equal(await renew(keyspace, 'alive', revision), 'found');
        await cluster.sleep(TTL_MS / 2 + LATE_MS);
        t.strictSame([await has(keyspace, 'alive'), await has(keyspace, 'dead')], [true, false]);
        await converged(cluster);
      },
    );
  }

  t.test(`${engine}: in an idle group a registration ends on time`, async (t) => {
    const cluster = (await start(t)) as Cluster;
    const keyspace = await leading(cluster);
    await register(keyspace, 'first');
    await cluster.sleep(3 * TTL_MS);
    await register(keyspace, 'dead');
    await cluster.sleep(TTL_MS - 100);
    t.ok(await has(keyspace, 'dead'));
    await cluster.sleep(200);
    t.notOk(await has(keyspace, 'dead'));
  });
}

for (const at of ['leader', 'follower'] as const) {
  t.test(`a renewal at the ${at} passes the scripts that wait in the leader's queue`, async (t) => {
    const cluster = await startRaft(t);
    const { keyspace } = await cluster[at]();
    const revision = await register(keyspace, 'lease');
    /** Writes 1 MiB, so that each run ends a slice. */
    const heavy = script(`redis.call('SET', 'large', string.rep('x', ${2 ** 20})) return redis.call('INCR', 'n')`);
    const answers: string[] = [];
    const scripts = Array.from({ length: 20 }, async () => answers.push(await run(keyspace, heavy)));
    await cluster.until('the first script', () => answers.length > 0);
    t.equal(await renew(keyspace, 'lease', revision), 'found');
    t.ok(answers.length < 10, `${answers.length} scripts came first`);
    await Promise.all(scripts);
    t.strictSame(
      answers,
      Array.from({ length: 20 }, (_, each) => String(each + 1)),
    );
    await converged(cluster);
    t.equal(new Set(cluster.running.map(({ member }) => member.digest())).size, 1);
  });
}

t.test('while the disks are too full for renewals, a script is answered after few entries', async (t) => {
  const cluster = prepareRaft(t, { hasDisks: true, storage: { compression: 'none' } });
  for (const id of cluster.ids) {
    // More downtime accrues during each commit.
    const later = (complete: () => () => void): void => void cluster.time.scheduler.after(2, () => complete()());
    cluster.disks.set(id, new SimulatedFileSystem({ hooks: { fault: () => null, later, onDurable: () => undefined } }));
    cluster.diskOf(id).capacityBytes = 16 * MIB;
  }
  await cluster.startAll();
  await cluster.ready();
  const leader = await cluster.leader();
  const { keyspace, member } = leader;
  const revision = await register(keyspace, 'lease');
  const followers = cluster.running.filter((node) => node !== leader);
  for (const { id } of followers) cluster.diskOf(id).capacityBytes -= cluster.diskOf(id).freeBytes - MIB / 2;
  await cluster.until('a refusal', async () => (await renew(keyspace, 'lease', revision)) === 'disk_full');
  const before = member.raft.lastIndex;
  for (let round = 0; round < 5; round++) {
    await cluster.sleep(TTL_MS / 2);
    t.equal(await run(keyspace, script("return redis.call('exists', 'lease')")), 'disk_full');
  }
  const entries = member.raft.lastIndex - before;
  t.ok(entries < 30, `${entries} entries`);
  t.ok(await has(keyspace, 'lease'));
});

t.test('without a leader, renewals keep no other write from being answered', async (t) => {
  const cluster = await startRaft(t);
  const { id, keyspace } = await cluster.follower();
  for (const other of cluster.ids) if (other !== id) await cluster.stop(other);
  await cluster.until('that the leader is forgotten', () => keyspace.leader() === null);
  const outcomes: unknown[] = [];
  void submit(keyspace, { operations: [{ op: 'delete', key: 'k' }] }).then((outcome) => outcomes.push(outcome));
  for (let round = 0; round < 10; round++) {
    void renew(keyspace, 'lease', 1 as Revision);
    await cluster.sleep(500);
  }
  t.hasStrict(outcomes, [{ code: 'no_leader' }]);
});
