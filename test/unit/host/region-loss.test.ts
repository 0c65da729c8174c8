import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { partitionOf } from '../../../src/base/hash-slot.js';
import type { Keyspace } from '../../../src/replica/router.js';
import { statusOf } from '../../../src/replica/routing/keyspace-admin.js';
import { projectRoot } from '../../fixtures/project-root.js';
import { ENGINES, startRegions, type Engine, type RegionCluster } from '../../fixtures/region-cluster.js';
import { retryUntil, until } from '../../fixtures/until.js';

/** By level and engine: what docs/guarantees.md says is left without a region. */
function documented(): ReadonlyMap<string, Readonly<Record<Engine, string>>> {
  const text = readFileSync(join(projectRoot(), 'docs/guarantees.md'), 'utf8');
  const section = text.slice(text.indexOf('\n## Losing a region'), text.indexOf('\n## Deletes'));
  return new Map(
    section
      .split('\n')
      .filter((line) => line.startsWith('| `'))
      .flatMap((line) => {
        const [levels = '', ordered = '', leaderless = ''] = line
          .split('|')
          .slice(1, -1)
          .map((cell) => cell.trim().replaceAll('`', ''));
        const cells = { raft: ordered, semisync: ordered, causal: leaderless, lww: leaderless };
        return levels.split(', ').map((level) => [level, cells] as const);
      }),
  );
}

interface Available {
  readonly keyspace: string;
  readonly reads: readonly string[];
  readonly writes: readonly string[];
}

async function available(cluster: RegionCluster, id: string): Promise<readonly Available[]> {
  return (await cluster.call(id, 'GET', '/admin/regions')).json['keyspaces'] as readonly Available[];
}

t.test('what is left of each engine when one of three regions is lost', async (t) => {
  const cluster = await startRegions(t, ['a1', 'b1', 'c1']);
  const before = await available(cluster, 'b1');
  t.ok(
    before.every(({ writes }) => writes.includes('all')),
    'with all regions there is everything',
  );
  // The leader of one keyspace at least is in it.
  await cluster.lose('a');
  const survivors = ['b1', 'c1'];
  const isSettled = (keyspace: Keyspace): boolean => {
    const { engine } = statusOf(keyspace);
    const leader = keyspace.leader();
    if (keyspace.can.order && (leader === null || !survivors.includes(leader.id))) return false;
    if (engine.engine === 'raft')
      return engine.progress.every(({ peer, recentlyActive }) => peer !== 'a1' || !recentlyActive);
    if (engine.engine === 'semisync') return engine.role !== 'leader' || engine.available === 1;
    return engine.members.filter(({ alive, id }) => alive && id === 'a1').length === 0;
  };
  await until('that the others lead, and miss it', () =>
    survivors.every((id) => cluster.node(id).router.keyspaces.every(isSettled)),
  );
  const shown = await available(cluster, 'b1');
  for (const [level, cells] of documented()) {
    const asked = level.replace('<ms>', '1');
    for (const engine of ENGINES) {
      const key = `/${encodeURIComponent(level)}`;
      await cluster.ask('b1', 'PUT', engine, key, { value: '0' });
      const put = await cluster.ask('b1', 'PUT', engine, `${key}?consistency=${asked}`, { value: '1' });
      const got = await cluster.ask('b1', 'GET', engine, `${key}?consistency=${asked}`);
      const left = [...(got.status === 200 ? ['reads'] : []), ...(put.status < 300 ? ['writes'] : [])];
      const words = left.length === 0 ? 'nothing' : left.join(' and ');
      t.equal(words, cells[engine], `${engine} ${level}: ${JSON.stringify([put.json, got.json])}`);
      if (put.status >= 500) t.hasStrict(put.json, { code: 'not_enough_replicas' }, 'nothing was written');
      const listed = shown.find(({ keyspace }) => keyspace === (engine === 'raft' ? 'default' : engine));
      t.equal(listed?.writes.includes(level), left.includes('writes'), `/admin/regions: writes, ${engine} ${level}`);
      t.equal(listed?.reads.includes(level), left.includes('reads'), `/admin/regions: reads, ${engine} ${level}`);
    }
  }
});

t.test('the same, with partitions on one replica of each region, through a replica that holds only some', async (t) => {
  const placed = { partitions: 2, replicasPerRegion: 1 };
  const cluster = await startRegions(t, ['a1', 'a2', 'b1', 'b2', 'c1', 'c2'], {
    keyspaces: {
      default: { engine: 'raft', ...placed },
      semisync: { engine: 'semisync', writeQuorum: 1, ...placed },
      causal: { engine: 'causal', ...placed },
      lww: { engine: 'lww', ...placed },
    },
  });
  const keys = [0, 1].map((partition) => keyIn(partition));
  await cluster.lose('a');
  for (const [level, cells] of documented()) {
    const asked = level.replace('<ms>', '1');
    for (const engine of ENGINES) {
      for (const key of keys) {
        /** Once the others lead, and miss the region. */
        const cell = async (): Promise<string> => {
          const put = await cluster.ask('b1', 'PUT', engine, `/${key}?consistency=${asked}`, { value: '1' });
          const got = await cluster.ask('b1', 'GET', engine, `/${key}?consistency=${asked}`);
          const left = [...(got.status === 200 ? ['reads'] : []), ...(put.status < 300 ? ['writes'] : [])];
          return left.length === 0 ? 'nothing' : left.join(' and ');
        };
        await retryUntil(`${engine} ${level}: ${cells[engine]}`, async () => (await cell()) === cells[engine]);
      }
      const keyspace = engine === 'raft' ? 'default' : engine;
      // Leadership is rebalanced after the loss, and a partition between two leaders lists no write level.
      const listed = await retryUntil(`leaders of ${keyspace}`, async () =>
        (await available(cluster, 'b1')).find((each) => each.keyspace === keyspace && each.writes.length > 0),
      );
      t.equal(listed.writes.includes(level), cells[engine].includes('writes'), `writes, ${engine} ${level}`);
      t.equal(listed.reads.includes(level), cells[engine].includes('reads'), `reads, ${engine} ${level}`);
    }
  }
});

function keyIn(partition: number): string {
  for (let at = 0; ; at++) if (partitionOf(`k${at}`, 2) === partition) return `k${at}`;
}
