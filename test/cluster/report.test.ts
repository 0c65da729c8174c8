import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import t, { type Test } from 'tap';
import { loadTopology } from '../../src/config/load.js';
import { createCluster, freePorts } from '../../src/host/cluster.js';
import { spawnCluster } from '../../src/lab/report/cluster.js';
import { PICTURE } from '../../src/lab/report/pictures.js';
import type { Summary } from '../../src/lab/report/summary.js';
import { invalidReasons } from '../../src/lab/report/verdicts.js';
import { TestAuthority } from '../fixtures/certificates.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { PASSWORD } from '../fixtures/users.js';

const EXECUTABLE = fileURLToPath(new URL('../../src/cli/kvorum.cjs', import.meta.url));
/** Few writes: what is looked at is that everything is measured and written, not how fast it is. */
const SMALL = ['--writes', '20', '--rounds', '2', '--sequential', '10'];

interface Ran {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

async function kvorumReport(args: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<Ran> {
  const child = spawn(process.execPath, [EXECUTABLE, 'report', ...args], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { ...process.env, ...env },
  });
  const [stdout, stderr] = [child.stdout, child.stderr].map((stream) => {
    const parts: string[] = [];
    stream.setEncoding('utf8').on('data', (text: string) => parts.push(text));
    return parts;
  });
  const [code] = (await once(child, 'close')) as [number | null];
  return { code, stdout: stdout?.join('') ?? '', stderr: stderr?.join('') ?? '' };
}

/** Ports stand for nothing here: a report moves the topology to free ones. */
function topologyFile(folder: string, name: string, replicas: readonly object[], keyspaces: object): string {
  const file = join(folder, name);
  const placed = replicas.map((replica, at) => ({
    peer: `127.0.0.1:${1001 + at * 3}`,
    http: `127.0.0.1:${1002 + at * 3}`,
    redis: `127.0.0.1:${1003 + at * 3}`,
    ...replica,
  }));
  // The warm-up saturates a busy machine, so the timing is as patient as that of configs/semisync.yaml.
  const timing = { heartbeatMs: 200, electionTimeoutMs: [2000, 4000], diskStallMs: 5000 };
  writeFileSync(file, JSON.stringify({ cluster: 'report', replicas: placed, keyspaces, timing }));
  return file;
}

function quorumTopology(folder: string): string {
  const followers = ['f1', 'f2'].map((id) => ({ id, delayMs: [2, 8] }));
  const keyspaces = { default: { engine: 'semisync', leader: 'lead', writeQuorum: 2 } };
  return topologyFile(folder, 'quorum.json', [{ id: 'lead' }, ...followers], keyspaces);
}

function summaryIn(folder: string): Summary {
  return JSON.parse(readFileSync(join(folder, 'perf_summary.json'), 'utf8')) as Summary;
}

/** 9 when the machine that runs the tests was too busy for valid figures. */
function exitCodeFor(folder: string): number {
  const { engines, quorum, replication } = summaryIn(folder);
  const reasons = [
    ...(quorum?.quorums.flatMap(invalidReasons) ?? []),
    ...(engines?.rows.flatMap(({ figures }) => figures.invalid) ?? []),
    ...(replication?.rows.flatMap(({ figures }) => figures.invalid) ?? []),
  ];
  return reasons.length === 0 ? 0 : 9;
}

function checkPicture(t: Test, file: string): void {
  const png = readFileSync(file);
  t.equal(png.subarray(0, 8).toString('latin1'), '\u0089PNG\r\n\u001a\n', `${file} is a PNG`);
  t.strictSame([png.readUInt32BE(16), png.readUInt32BE(20)], [PICTURE.width, PICTURE.height], 'of the right size');
}

function checkQuorums(t: Test, summary: Summary): void {
  const { quorum } = summary;
  t.hasStrict(quorum?.cluster, { leader: 'lead', followers: 2, keyspace: 'default' });
  t.matchStrict(quorum?.restored, { writeQuorum: 2, done: true });
  t.strictSame(
    quorum?.quorums.map(({ writeQuorum }) => writeQuorum),
    [1, 2],
  );
  for (const { concurrent, parity, sequential, writeQuorum } of quorum?.quorums ?? []) {
    t.matchStrict(concurrent, { count: 40, failed: 0, unknown: 0, errors: {} }, `W=${writeQuorum} at once`);
    t.matchStrict(sequential, { count: 10, failed: 0, unknown: 0, errors: {} }, `W=${writeQuorum} one by one`);
    t.hasStrict(parity, { inSync: true, keys: 20, followers: [{ comparedBy: 'values' }, { comparedBy: 'values' }] });
  }
}

function checkReplication(t: Test, { replication }: Summary): void {
  t.strictSame(
    replication?.rows.map(({ engine, replicas, valueBytes }) => `${engine} ${replicas} x ${valueBytes}`),
    ['1 x 256', '3 x 256', '3 x 4096'].flatMap((point) =>
      ['raft', 'semisync', 'causal', 'lww'].map((engine) => `${engine} ${point}`),
    ),
  );
  for (const row of replication?.rows ?? []) {
    const { figures, lag, peerBytesPerWrite, replicas, valueBytes } = row;
    if (figures.invalid.length > 0) continue;
    const name = JSON.stringify(row);
    t.ok(figures.count > 0, name);
    t.equal(lag === null, replicas === 1, `a lag needs another replica: ${name}`);
    t.ok((peerBytesPerWrite ?? -1) >= (replicas - 1) * valueBytes, `each other replica receives each value: ${name}`);
  }
}

t.test('kvorum report starts its clusters, measures, draws, and leaves nothing behind', async (t) => {
  const folder = testDirectory(t);
  const out = join(folder, 'reports');
  const replicas = ['n1', 'n2', 'n3'].map((id) => ({ id }));
  const engines = topologyFile(folder, 'engines.json', replicas, {
    default: { engine: 'raft' },
    feed: { engine: 'semisync', leader: 'n1', writeQuorum: 1 },
    carts: { engine: 'causal' },
    likes: { engine: 'lww' },
  });
  const args = [...SMALL, '--out', out, '--topology', quorumTopology(folder), '--engines-topology', engines];
  const ran = await kvorumReport([
    ...args,
    '--seconds',
    '0.3',
    '--repeat',
    '1',
    '--replicas',
    '1,3',
    '--value-bytes',
    '256,4096',
  ]);
  t.matchStrict(ran.stdout, /W {2}expected ms/, ran.stderr);
  t.equal(ran.code, exitCodeFor(out), ran.stderr);
  t.strictSame(
    readdirSync(out).toSorted(),
    ['engines.png', 'perf_summary.json', 'quorum_vs_latency.png', 'replicas.png', 'value_sizes.png'],
    'and nothing else',
  );
  const summary = summaryIn(out);
  checkQuorums(t, summary);
  for (const { deviation, expectedMs, sequential, undelayed, writeQuorum } of summary.quorum?.quorums ?? []) {
    t.ok(Math.abs((expectedMs ?? 0) - (2 + (6 * writeQuorum) / 3)) < 0.05, `expected: ${expectedMs}`);
    t.equal(undelayed?.count, 10);
    t.ok((sequential.meanMs ?? 0) > 2, 'nothing is answered before the shortest delay');
    t.type(deviation?.percent, 'number');
  }
  t.strictSame(
    summary.engines?.rows.map(({ engine, shape }) => `${engine}, ${shape}`),
    ['1 client', '50 clients', '50 clients x 16 in flight'].flatMap((shape) =>
      ['raft', 'semisync', 'causal', 'lww'].map((engine) => `${engine}, ${shape}`),
    ),
  );
  for (const { engine, figures } of summary.engines?.rows ?? []) {
    t.ok(figures.count > 0 && figures.failed + figures.unknown === 0, `${engine}: ${JSON.stringify(figures)}`);
  }
  checkReplication(t, summary);
  for (const { cost, spread, warmUp } of [...(summary.engines?.rows ?? []), ...(summary.replication?.rows ?? [])]) {
    t.matchStrict(
      { cost, spread, warmUp },
      { cost: { serverUs: Number }, spread: { samples: 1 }, warmUp: { first: Object } },
    );
  }
  for (const name of ['quorum_vs_latency', 'engines', 'replicas', 'value_sizes'])
    checkPicture(t, join(out, `${name}.png`));
});

t.test('a cluster is started on other ports when another process takes one of those that were chosen', async (t) => {
  const folder = testDirectory(t);
  const other = createServer().listen(0, '127.0.0.1');
  await once(other, 'listening');
  t.teardown(() => other.close());
  const taken = (other.address() as AddressInfo).port;
  let chosen = 0;
  const choosePorts = async (count: number): Promise<readonly number[]> => {
    const free = await freePorts(count);
    return chosen++ === 0 ? free.with(1, taken) : free;
  };
  await using cluster = await spawnCluster(quorumTopology(folder), { delays: false, parent: folder, choosePorts });
  t.equal(chosen, 2);
  t.equal((await fetch(`${cluster.nodes[0]}/livez`)).status, 200);
});

t.test('SPAWN_CLUSTER=0: a cluster that is running, asked at a follower; its write quorum is restored', async (t) => {
  const folder = testDirectory(t);
  const file = quorumTopology(folder);
  await using cluster = await spawnCluster(file, { delays: true, parent: folder });
  const [leader, follower = ''] = cluster.nodes;
  const out = join(folder, 'reports');
  const ran = await kvorumReport([...SMALL, '--out', out], { SPAWN_CLUSTER: '0', KVORUM_URL: follower });
  t.equal(ran.code, exitCodeFor(out), ran.stderr);
  const summary = summaryIn(out);
  checkQuorums(t, summary);
  t.equal(summary.engines, null, 'one engine is nothing to compare');
  t.matchStrict(summary.quorum?.cluster, { spawned: false, delaysMs: null }, 'its delays are unknown');
  t.equal(summary.quorum?.quorums[0]?.expectedMs, null);
  t.notOk(existsSync(join(out, 'engines.png')));
  checkPicture(t, join(out, 'quorum_vs_latency.png'));
  const status = (await (await fetch(`${leader}/admin/replica-status`)).json()) as { leader: { write_quorum: number } };
  t.equal(status.leader.write_quorum, 2);
});

t.test('it measures a cluster with TLS and users', async (t) => {
  const folder = testDirectory(t, { password: `${PASSWORD}\n` });
  const authority = new TestAuthority(folder);
  const topology = JSON.parse(readFileSync(quorumTopology(folder), 'utf8')) as { replicas: { id: string }[] };
  const ports = await freePorts(9);
  const replicas = topology.replicas.map(({ id }) => {
    const [peer, http, redis] = ports.splice(0, 3).map((port) => `127.0.0.1:${port}`);
    return { id, peer, http, redis };
  });
  const tls = { ...authority.files('all', { name: 'kvorum' }), clients: 'required' };
  const auth = { passwordFile: join(folder, 'password') };
  const text = JSON.stringify({ ...topology, replicas, tls, auth, memory: true });
  await using cluster = await createCluster({ topology: loadTopology({ text }).topology });
  const { cert, key } = authority.files('app', { purpose: 'client', hosts: [] });
  const out = join(folder, 'reports');
  const args = [...SMALL, '--out', out, '--ca', authority.ca, '--cert', cert, '--key', key];
  const env = { SPAWN_CLUSTER: '0', KVORUM_URL: cluster.nodes[1]?.endpoints.http ?? '' };
  t.matchStrict(await kvorumReport(args, env), { code: 2, stderr: /Authentication required/ });
  const login = ['--user', 'admin', '--password-file', join(folder, 'password')];
  const ran = await kvorumReport([...args, ...login], env);
  t.equal(ran.code, exitCodeFor(out), ran.stderr);
  checkQuorums(t, summaryIn(out));
});
