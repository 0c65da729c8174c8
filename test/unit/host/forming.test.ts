import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { groupId, replicaId, type ReplicaId } from '../../../src/base/brand.js';
import { silentLogger } from '../../../src/base/logger.js';
import { loadTopology } from '../../../src/config/load.js';
import type { Topology } from '../../../src/config/topology.js';
import { startNode, type ReplicaNode } from '../../../src/host/node.js';
import { membershipsOf, statusOf } from '../../../src/replica/routing/keyspace-admin.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { CALM, campaign } from '../../fixtures/calm.js';
import { exactly } from '../../fixtures/patterns.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { THREAD_CLOCK } from '../../fixtures/thread-clock.js';
import { until } from '../../fixtures/until.js';

/** Forming a cluster, losing a disk and joining, over real sockets, as an operator sees it. */

const GROUP = groupId('default', 0);
const IDS = ['n1', 'n2', 'n3', 'n4'].map(replicaId);

interface Hosts {
  readonly dataDir: string;
  /** The topology file of one host: who is in it, and who joins. */
  readonly topology: (ids: readonly string[], joining?: string) => Topology;
  readonly start: (topology: Topology, id: string) => Promise<ReplicaNode>;
}

async function hosts(t: Test): Promise<Hosts> {
  const ports = await portsBelowEphemeral(IDS.length * 2);
  const dataDir = join(testDirectory(t), 'data');
  const nodes: ReplicaNode[] = [];
  t.teardown(async () => {
    for (const node of nodes) await node.close();
  });
  let incarnation = 0;
  return {
    dataDir,
    topology: (ids, joining) => {
      const replicas = ids.map((id) => {
        const at = IDS.indexOf(replicaId(id)) * 2;
        const [peer, http] = [ports[at], ports[at + 1]];
        return { id, peer: `127.0.0.1:${peer}`, http: `127.0.0.1:${http}`, joining: id === joining };
      });
      const settings = { keyspaces: { default: {} }, timing: CALM, repair: { auto: false } };
      const text = JSON.stringify({ cluster: 'c', dataDir, replicas, ...settings });
      return loadTopology({ text }).topology;
    },
    start: async (topology, id) => {
      const node = await startNode({
        topology,
        replica: replicaId(id),
        incarnation: ++incarnation,
        logger: silentLogger,
        clock: THREAD_CLOCK,
      });
      nodes.push(node);
      return node;
    },
  };
}

function fail(): never {
  throw new Error('it was started');
}

function leading(nodes: readonly ReplicaNode[]): Promise<ReplicaNode> {
  return until('a leader', () => {
    campaign(nodes);
    return nodes.find(({ router }) => router.defaultKeyspace.leader()?.isSelf === true);
  });
}

async function readyz(node: ReplicaNode): Promise<{ status: number; text: string }> {
  const response = await fetch(`${node.endpoints.http}/readyz?verbose`);
  return { status: response.status, text: await response.text() };
}

t.test('bootstrap, and a lost disk, as shown by /readyz and in answers to clients (rule M4)', async (t) => {
  const { dataDir, ...host } = await hosts(t);
  const three = host.topology(['n1', 'n2', 'n3']);
  const n1 = await host.start(three, 'n1');
  t.matchStrict(await readyz(n1), { status: 503, text: /\[-\]formation failed: waiting for n2, n3\n/ });
  await until('it refuses requests', () => n1.replica.admission.notBootstrapped);
  const early = await fetch(`${n1.endpoints.http}/kv/k`, { method: 'PUT', body: 'v' });
  t.equal(early.status, 503);
  t.matchStrict(await early.json(), { code: exactly('no_leader'), detail: /not formed yet: waiting for n2, n3/ });
  const n2 = await host.start(three, 'n2');
  const n3 = await host.start(three, 'n3');
  const leader = await leading([n1, n2, n3]);
  t.equal((await fetch(`${leader.endpoints.http}/kv/k`, { method: 'PUT', body: 'v' })).status, 201);

  await n3.close();
  rmSync(join(dataDir, 'n3'), { recursive: true });
  const wiped = await host.start(three, 'n3');
  await until('it is refused', () => wiped.router.readiness().find((check) => check.name === 'admission' && !check.ok));
  const answer = await readyz(wiped);
  t.equal(answer.status, 503);
  t.matchStrict(answer.text, /\[-\]formation failed: .*waiting for n1, n2/);
  t.matchStrict(
    answer.text,
    /\[-\]admission failed: replica n[12] knows replica n3 with another data directory: its disk was wiped/,
  );
  const read: unknown = await (await fetch(`${wiped.endpoints.http}/kv/a`)).json();
  t.matchStrict(read, {
    code: exactly('no_leader'),
    detail: /^n3 takes no part: replica n[12] knows replica n3 with another/,
  });
  t.equal((await fetch(`${wiped.endpoints.http}/livez`)).status, 200, 'a restart would not help');
  t.equal((await fetch(`${wiped.endpoints.http}/status`)).status, 200);
  const link = wiped.router.links().find(({ closedBy }) => (closedBy['foreign_folder'] ?? 0) > 0);
  t.ok(link !== undefined && !link.connected);
});

t.test('one topology has another address of a replica: both sides name the difference', async (t) => {
  const { ...host } = await hosts(t);
  const three = host.topology(['n1', 'n2', 'n3']);
  const [spare] = host.topology(['n4']).replicas;
  const other = {
    ...three,
    replicas: three.replicas.map((replica) =>
      replica.id === 'n3' && spare !== undefined ? { ...replica, peer: spare.peer } : replica,
    ),
  };
  const n1 = await host.start(three, 'n1');
  const n2 = await host.start(three, 'n2');
  const n3 = await host.start(other, 'n3');
  const difference = /n1 dials n3 at 127.0.0.1:(\d+), and .*; the topology of n3 says 127.0.0.1:(?!\1)/;
  const failed = (node: ReplicaNode, name: string): Promise<unknown> =>
    until(`${node.id} reports it`, () =>
      node.router.readiness().find((check) => check.name === name && !check.ok && difference.test(check.detail)),
    );
  await failed(n1, 'formation');
  await failed(n3, 'addresses');
  await failed(n3, 'formation');
  t.matchStrict((await readyz(n3)).text, difference);
  await n3.close();
  const moved = await host.start(three, 'n3');
  await leading([n1, n2, moved]);
  t.matchStrict(moved.router.readiness(), [
    {},
    {},
    {},
    {},
    {},
    { name: exactly('addresses'), ok: true, detail: /^no / },
  ]);
});

t.test('a replica that joins is let in where it was added, and its disk is known once it votes', async (t) => {
  const { dataDir, ...host } = await hosts(t);
  const three = host.topology(['n1', 'n2', 'n3']);
  const nodes = [await host.start(three, 'n1'), await host.start(three, 'n2'), await host.start(three, 'n3')];
  const leader = await leading(nodes);
  await fetch(`${leader.endpoints.http}/kv/k`, { method: 'PUT', body: 'v' });
  const four = host.topology(['n1', 'n2', 'n3', 'n4']); // Without `joining` for n4: n4 finds that out.
  let n4 = await host.start(four, 'n4');
  await until('no replica knows it', () => n4.router.links().every(({ closedBy }) => closedBy['unknown_replica']));
  const [, , , config] = four.replicas;
  const member = {
    id: replicaId('n4'),
    folder: null,
    peer: `127.0.0.1:${config?.peer.listen.port}`,
    http: null,
    redis: null,
    region: null,
  };
  const { defaultKeyspace } = leader.router;
  await leader.replica.raftMember(groupId('default', 0)).changeMembership({ op: 'add', member });
  await until('it has everything', () => statusOf(n4.router.defaultKeyspace).keys === 1);
  await n4.close();
  rmSync(join(dataDir, 'n4'), { recursive: true });
  n4 = await host.start(four, 'n4');
  await until(
    'it has everything again: nothing but its log was lost',
    () => statusOf(n4.router.defaultKeyspace).keys === 1,
  );
  await leader.replica
    .raftMember(groupId('default', 0))
    .changeMembership({ op: 'promote', replica: member.id, untilCaughtUp: true });
  const folderOf = (id: ReplicaId): string | null | undefined =>
    membershipsOf(defaultKeyspace).committed.membership.members.find((info) => info.id === id)?.folder;
  t.matchStrict(folderOf(member.id), /^[0-9a-f]{32}$/);
  await until('n4 is ready', () => n4.router.readiness().every(({ ok }) => ok));

  await n4.close();
  const again = await host.start(host.topology(['n1', 'n2', 'n3', 'n4']), 'n4');
  await until('it is back, without `joining` in its file', () => again.router.readiness().every(({ ok }) => ok));
  await again.close();
  rmSync(join(dataDir, 'n4'), { recursive: true });
  const wiped = await host.start(four, 'n4');
  await until('refused', () => wiped.router.readiness().find((check) => check.name === 'admission' && !check.ok));
  t.matchStrict(wiped.router.links(), [{ connected: false }, { connected: false }, { connected: false }]);
});

t.test(
  '--join does not give a wiped disk its vote back, even where no replica knows its data directory (rule M4)',
  async (t) => {
    const { dataDir, ...host } = await hosts(t);
    const three = host.topology(['n1', 'n2', 'n3']);
    const start = async (...ids: string[]): Promise<ReplicaNode[]> => {
      const started: ReplicaNode[] = [];
      for (const id of ids) started.push(await host.start(three, id));
      return started;
    };
    const first = await start('n1', 'n2', 'n3');
    await leading(first);
    for (const node of first) await node.close();
    for (const id of ['n1', 'n2']) forgetFormation(join(dataDir, id));
    rmSync(join(dataDir, 'n3'), { recursive: true });
    const [n1 = fail()] = await start('n1');
    const n3 = await host.start(host.topology(['n1', 'n2', 'n3'], 'n3'), 'n3');
    await until('it reports the refusal', () =>
      n3.router.readiness().find(({ detail }) => /n3, which joins with an empty/.test(detail)),
    );
    await until('n1 counts on it in vain', () => n1.replica.raftMember(GROUP).raft.role === 'pre-candidate');
    t.notOk(n1.router.defaultKeyspace.leader(), 'one disk of three');
    const [n2 = fail()] = await start('n2');
    await leading([n1, n2]);
    t.ok(n1.replica.admission.accepts(IDS[1] as ReplicaId), 'those that kept their disks have exchanged their state');
  },
);

/** The data directory as an older version leaves it. */
function forgetFormation(folder: string): void {
  const path = join(folder, 'IDENTITY');
  const {
    folder: _name,
    formation: _formation,
    checksum: _checksum,
    ...old
  } = JSON.parse(readFileSync(path, 'utf8')) as Record<string, unknown>;
  writeFileSync(path, JSON.stringify(old));
  // The system group's first checkpoint, which may exist by now, names the data directories too. Its log is still whole.
  rmSync(join(folder, 'checkpoint'), { recursive: true, force: true });
}
