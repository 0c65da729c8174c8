import t, { type Test } from 'tap';
import { assertDefined } from '../../../../src/base/assert.js';
import { replicaId } from '../../../../src/base/brand.js';
import type { BoundOptions } from '../../../../src/base/eviction.js';
import { RaftMember } from '../../../../src/replica/groups/raft/member.js';
import { SemisyncMember } from '../../../../src/replica/groups/semisync/member.js';
import { VirtualCluster } from '../../../fixtures/virtual-cluster.js';
import { controlOf, found, put } from '../control/members/support.js';

const IDS = ['n1', 'n2', 'n3'];
const KEY_BYTES = 100;
const CACHE = { maxBytes: 100 * KEY_BYTES, eviction: 'allkeys-lru' } as const;

function keysOf(tag: string, count: number): string[] {
  return Array.from({ length: count }, (_, at) => `{${tag}}${at}`.padEnd(KEY_BYTES - 26, '.'));
}

function membersAt(cluster: VirtualCluster, id: string): (RaftMember | SemisyncMember)[] {
  return [...controlOf(cluster, id).replica.members.values()]
    .filter((member) => member instanceof RaftMember || member instanceof SemisyncMember)
    .filter(({ group }) => group.startsWith('pages'));
}

/** Writes keys of KEY_BYTES each, and returns how many of them the replica has a while later. */
async function keptOf(cluster: VirtualCluster, id: string, keys: readonly string[]): Promise<number> {
  await Promise.all(keys.map((key) => put(cluster, id, 'pages', key)));
  await cluster.sleep(4000);
  return keys.filter((key) => membersAt(cluster, id).some(({ reader }) => reader.has(key))).length;
}

/** Finds a hash tag whose partition the replica leads. */
async function tagLedBy(cluster: VirtualCluster, id: string): Promise<string> {
  for (const tag of 'abcdefghijklmnopqrstuvwxyz') {
    await put(cluster, id, 'pages', tag);
    if (membersAt(cluster, id).some((member) => leaderOf(member) === id && member.reader.has(tag))) return tag;
  }
  throw new Error(`${id} leads no partition`);
}

function leaderOf(member: RaftMember | SemisyncMember): string | null | undefined {
  return (member instanceof RaftMember ? member.raft : member.core)?.leader;
}

function storedAt(cluster: VirtualCluster, id: string): number {
  return assertDefined(controlOf(cluster, id).replica.accounts.of('pages').status, 'it has a bound').storedBytes;
}

/** Returns the cluster, the leader of its system group, and the two other replicas. */
async function start(t: Test, options: object): Promise<[VirtualCluster, string, string, string]> {
  const cluster = await found(t, { pages: { partitions: 4, replicationFactor: 3, ...options } });
  await cluster.sleep(5000);
  const first = assertDefined(controlOf(cluster, 'n1').replica.system?.member.raft.leader, 'there is a leader');
  const [second = '', third = ''] = IDS.filter((id) => id !== first);
  return [cluster, first, second, third];
}

type Change = (
  cluster: VirtualCluster,
  id: string,
  bound: Required<Omit<BoundOptions, 'boundScripts'>>,
) => Promise<unknown>;
const alter: Change = (cluster, id, bound) => controlOf(cluster, id).system.setBound('pages', bound);
const configSet: Change = (cluster, id, { eviction, maxBytes }) =>
  controlOf(cluster, id).system.settings.store(
    Object.entries({ maxmemory: maxBytes, 'maxmemory-policy': eviction }).map(([name, value]) => ({
      name,
      value: String(value),
      origin: replicaId(id),
      overrides: null,
    })),
  );

for (const [change, to, waitMs] of [
  [alter, { maxBytes: 1000 * KEY_BYTES, eviction: 'noeviction' }, 5000],
  [alter, { ...CACHE, eviction: 'noeviction' }, 0],
  [configSet, { ...CACHE, maxBytes: 1000 * KEY_BYTES }, 0],
] as const) {
  t.test(`a leader that misses ${change.name} ${waitMs} ms after a cut does not evict by its old bound`, async (t) => {
    const [cluster, first, second] = await start(t, {});
    await change(cluster, first, CACHE);
    const tag = await tagLedBy(cluster, second);
    // The link is half-open: only the other end notices the cut.
    assertDefined(controlOf(cluster, second).replica.system, 'it has one').member.onPeerDown = () => undefined;
    cluster.network.cut(first, second);
    await cluster.sleep(waitMs);
    await change(cluster, first, to);
    t.equal(await keptOf(cluster, second, keysOf(tag, 300)), 300);
    cluster.isolate(second, false);
    await cluster.sleep(5000);
    const stored = (): number[] => IDS.map((id) => storedAt(cluster, id));
    t.ok(Math.min(...stored()) >= 300 * KEY_BYTES, 'nor while it catches up');
    await change(cluster, first, CACHE);
    await cluster.sleep(3000);
    t.ok(Math.max(...stored()) <= CACHE.maxBytes, 'eviction resumes');
  });
}

for (const options of [{ replicationFactor: 1 }, { replicationFactor: 3 }, { engine: 'semisync' }]) {
  t.test(`the last known size of an unreachable partition evicts nothing: ${JSON.stringify(options)}`, async (t) => {
    const [cluster, , one, other] = await start(t, { ...CACHE, ...options });
    const [deleted, kept] = [keysOf(await tagLedBy(cluster, one), 80), keysOf(await tagLedBy(cluster, other), 70)];
    t.equal(await keptOf(cluster, one, deleted), 80);
    cluster.network.cut(one, other);
    const pages = assertDefined(controlOf(cluster, one).router.keyspace('pages'), 'it exists');
    const operations = deleted.map((key) => ({ op: 'delete', key }) as const);
    await new Promise((resolve, onError) =>
      pages.submit({ operations }, { onPut: resolve, onResult: resolve, onError }, 0),
    );
    t.equal(await keptOf(cluster, other, kept), 70);
    await cluster.sleep(4000);
    t.ok(storedAt(cluster, other) < CACHE.maxBytes, 'the size is withdrawn');
  });
}

for (const replicationFactor of [1, 3]) {
  t.test(
    `a full cache of ${replicationFactor} copies takes writes and evicts without the system group's leader`,
    async (t) => {
      const [cluster, first, second] = await start(t, { ...CACHE, replicationFactor });
      const tag = await tagLedBy(cluster, second);
      await keptOf(cluster, first, keysOf(await tagLedBy(cluster, first), 90));
      cluster.isolate(first);
      const outcomes = new Set<string>();
      for (const key of keysOf(tag, 200)) {
        outcomes.add(await put(cluster, second, 'pages', key));
        await cluster.sleep(40);
      }
      t.strictSame([...outcomes], ['ok']);
      t.ok(storedAt(cluster, second) <= 1.05 * CACHE.maxBytes);
    },
  );
}

t.test('a member that is back in contact counts again, although its group has gone idle', async (t) => {
  const timing = { tickMs: 10, heartbeatMs: 50, electionTimeoutMs: [150, 300] };
  const cluster = await VirtualCluster.start(t, { topology: { timing, keyspaces: { pages: CACHE } } });
  const { id } = await cluster.follower();
  await keptOf(cluster, id, keysOf('a', 10));
  cluster.isolate(id);
  await cluster.sleep(8000);
  cluster.isolate(id, false);
  await cluster.sleep(8000);
  t.equal(storedAt(cluster, id), 10 * KEY_BYTES);
});
