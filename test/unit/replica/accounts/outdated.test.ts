import t from 'tap';
import { assertDefined } from '../../../../src/base/assert.js';
import { replicaId } from '../../../../src/base/brand.js';
import { RaftMember } from '../../../../src/replica/groups/raft/member.js';
import { GrowingCluster } from '../control/members/cluster.js';

const IDS = ['n1', 'n2', 'n3'];
const KEY_BYTES = 100;
const CACHE = { maxBytes: 100 * KEY_BYTES, eviction: 'allkeys-lru' } as const;

function keysOf(tag: string, count: number): string[] {
  return Array.from({ length: count }, (_, at) => `{${tag}}${at}`.padEnd(KEY_BYTES - 26, '.'));
}

function membersAt(cluster: GrowingCluster, id: string): RaftMember[] {
  return [...cluster.at(id).replica.members.values()]
    .filter((member) => member instanceof RaftMember)
    .filter(({ group }) => group.startsWith('pages'));
}

/** Writes keys of KEY_BYTES each, and returns how many of them the replica has a while later. */
async function keptOf(cluster: GrowingCluster, id: string, keys: readonly string[]): Promise<number> {
  await Promise.all(keys.map((key) => cluster.put(id, 'pages', key)));
  await cluster.sleep(1500);
  return keys.filter((key) => membersAt(cluster, id).some(({ reader }) => reader.has(key))).length;
}

/** Finds a hash tag whose partition the replica leads. */
async function tagLedBy(cluster: GrowingCluster, id: string): Promise<string> {
  for (const tag of 'abcdefghijklmnopqrstuvwxyz') {
    await cluster.put(id, 'pages', tag);
    if (membersAt(cluster, id).some(({ raft, reader }) => raft.leader === id && reader.has(tag))) return tag;
  }
  throw new Error(`${id} leads no partition`);
}

t.test('a leader without a link to the leader of the system group does not evict by its old bound', async (t) => {
  const cluster = await GrowingCluster.found(t, { pages: { ...CACHE, partitions: 4, replicationFactor: 3 } });
  await cluster.sleep(5000);
  const first = assertDefined(cluster.at('n1').replica.system?.member.raft.leader, 'there is a leader');
  const second = replicaId(first === 'n1' ? 'n2' : 'n1');
  const tag = await tagLedBy(cluster, second);
  cluster.cut(first, second);
  await cluster.sleep(5000);
  await cluster.at(first).system.setBound('pages', { maxBytes: 1000 * KEY_BYTES, eviction: 'noeviction' });
  t.equal(await keptOf(cluster, second, keysOf(tag, 300)), 300);
  cluster.isolate(second, false);
  await cluster.sleep(10_000);
  const stored = (): number[] => IDS.map((id) => cluster.at(id).replica.accounts.of('pages').status?.storedBytes ?? 0);
  t.ok(Math.min(...stored()) >= 300 * KEY_BYTES, 'nor while it catches up');
  await cluster.at(first).system.setBound('pages', CACHE);
  await cluster.sleep(3000);
  t.ok(Math.max(...stored()) <= CACHE.maxBytes, 'eviction resumes');
});

for (const replicationFactor of [1, 3]) {
  t.test(`the last known size of an unreachable partition evicts nothing (${replicationFactor} copies)`, async (t) => {
    const cluster = await GrowingCluster.found(t, { pages: { ...CACHE, partitions: 4, replicationFactor } });
    await cluster.sleep(5000);
    const [one = '', other = ''] = IDS.filter((id) => cluster.at(id).replica.system?.member.raft.leader !== id);
    const [deleted, kept] = [keysOf(await tagLedBy(cluster, one), 80), keysOf(await tagLedBy(cluster, other), 70)];
    t.equal(await keptOf(cluster, one, deleted), 80);
    cluster.cut(one, other);
    const pages = assertDefined(cluster.at(one).keyspaces.keyspace('pages'), 'it exists');
    const operations = deleted.map((key) => ({ op: 'delete', key }) as const);
    await new Promise((resolve, onError) =>
      pages.submit({ operations }, { onPut: resolve, onResult: resolve, onError }, 0),
    );
    await cluster.sleep(8000);
    t.equal(await keptOf(cluster, other, kept), 70);
  });
}
