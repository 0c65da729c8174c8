/**
 * Records a killed cluster (killed-cluster.ts) with the build of a release:
 * `node dist/test/compat/pinned/record-cluster.js <release> [replaced|recovered]`. With `replaced`, all three founders are
 * replaced before the kills. With `recovered`, the cluster is recovered from one founder, and grows again. Without either,
 * the recording also holds a backup and its increment.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { assert, assertDefined } from '../../../src/base/assert.js';
import { addressesOf, replicaIds, type FaultNetwork } from '../../cluster/network.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { retryUntil } from '../../fixtures/until.js';
import { releasedCli, RELEASES, requireReleased, type Release } from '../build.js';
import { EVERY_ENGINE, PATIENCE_MS, SETTINGS } from '../hosts.js';
import { copyData, writeArchive } from './archive.js';
import {
  HASH,
  headersOf,
  keyOf,
  missingAt,
  send,
  USER,
  valueOf,
  type ClusterFacts,
  type Write,
} from './killed-cluster.js';

const release = assertDefined(
  RELEASES.find((commit) => commit === process.argv[2]),
  'the first argument is a release',
);
/** The number of replicas that each variant needs. */
const VARIANTS = new Map([
  [undefined, 3],
  ['replaced', 6],
  ['recovered', 5],
]);
const variant = process.argv[3];
const replicaCount = assertDefined(VARIANTS.get(variant), 'the second argument is a variant');
const cli = releasedCli(requireReleased(release));
const scratch = mkdtempSync(join(tmpdir(), 'kvorum-pinned-'));
const out = join(scratch, 'out');

function isSince(first: Release): boolean {
  return RELEASES.indexOf(release) >= RELEASES.indexOf(first);
}

/** 0.2 has introduced the system group, with users, created keyspaces and splits, and also scripts and backups. */
const IS_SINCE_0_2 = isSince('4495295b');
const HAS_COLLECTIONS = isSince('01c1362b');
const HAS_MERGING = isSince('8d7ca481');

const SCRIPT = "return redis.call('APPEND', KEYS[1], cjson.encode({ARGV[1], 2 * tonumber(ARGV[2])}))";
/** A write that gets no answer in this time counts as unacknowledged. */
const WRITE_MS = 1500;

/** 0.1 changes the members of `raft` keyspaces only. */
const keyspaces: Readonly<Record<string, { readonly engine: string; readonly conflicts?: string }>> =
  variant === 'replaced' && !IS_SINCE_0_2
    ? { default: { engine: 'raft' }, second: { engine: 'raft' } }
    : {
        ...EVERY_ENGINE,
        ...(HAS_MERGING && {
          counts: { engine: 'lww', conflicts: 'merge' },
          baskets: { engine: 'causal', conflicts: 'merge' },
        }),
      };
const access = { hasUser: false, settings: { storage: SETTINGS.storage, keyspaces } };
const replicas = replicaIds(replicaCount).map((id, at) => ({ id, joining: at >= 3 }));
const partitions = Object.fromEntries(Object.keys(keyspaces).map((name) => [name, 1]));
const writes: Write[] = [];
let lastNumber = 0;

/** Data directories record addresses. Nothing else listens at these, so a test that opens a recording disturbs nobody. */
function ownAddresses(): FaultNetwork {
  const hostOf = (id: string): string => `127.113.${10 * RELEASES.indexOf(release) + replicaCount}.${id.slice(1)}`;
  const ports = { peerPort: 7113, httpPort: 8113, redisPort: 6113 };
  return {
    places: replicas.map((replica) => ({ ...replica, ...ports, host: hostOf(replica.id), wrapper: [] })),
    dialled: (_, to) => `${hostOf(to)}:${ports.peerPort}`,
    cut: () => assert(false, 'the recorder cuts no link'),
    heal: async () => undefined,
    close: async () => undefined,
  };
}

const cluster = await TestCluster.create(join(scratch, 'cluster'), {
  network: ownAddresses(),
  settings: { ...SETTINGS, keyspaces },
});

/** Runs the command of the release, and repeats it while the cluster refuses. */
async function kvorum(...args: readonly string[]): Promise<void> {
  const env = { ...process.env, ...(access.hasUser && { KVORUM_USER: USER.name, KVORUM_PASSWORD: USER.password }) };
  const words = [cli, ...args, '--node', cluster.url(cluster.ids.at(-1) ?? '')];
  await retryUntil(args.join(' '), () => promisify(execFile)(process.execPath, words, { cwd: out, env }), {
    timeoutMs: PATIENCE_MS,
  });
}

function kindsOf(keyspace: string): readonly Write['kind'][] {
  const { engine, conflicts } = keyspaces[keyspace] ?? {};
  const hasLeader = engine === 'raft' || engine === 'semisync';
  return [
    ...(['put', 'put', 'put', 'deleted'] as const),
    ...(hasLeader && IS_SINCE_0_2 ? (['script'] as const) : []),
    ...((hasLeader && HAS_COLLECTIONS) || conflicts === 'merge' ? (['field', 'increment'] as const) : []),
  ];
}

async function isAcknowledged(id: string, write: Write): Promise<boolean> {
  const { keyspace, kind, number } = write;
  const key = keyOf(write);
  if (kind === 'put' || kind === 'deleted') {
    const url = `${cluster.url(id)}/keyspaces/${keyspace}/kv/${key}`;
    const headers = { 'content-type': 'text/plain', ...headersOf(access.hasUser) };
    const put = await fetch(url, { method: 'PUT', headers, body: valueOf(write) ?? 'gone' });
    await put.arrayBuffer();
    if (!put.ok || kind === 'put') return put.ok;
    const context = put.headers.get('x-kvorum-context');
    const deleted = await fetch(url, {
      method: 'DELETE',
      headers: { ...headersOf(access.hasUser), ...(context !== null && { 'x-kvorum-context': context }) },
    });
    await deleted.arrayBuffer();
    return deleted.ok;
  }
  const words = {
    script: ['EVAL', SCRIPT, '1', key, keyspace, String(number)],
    field: ['HSET', HASH, key, valueOf(write) ?? ''],
    increment: ['INCRBY', key, String(number)],
  }[kind];
  const [reply = ''] = await send(cluster, id, access, keyspace, [words]);
  return reply.startsWith(':');
}

/** Writes to a keyspace through one running member after another, while `goesOn` holds for the number of acknowledgements. */
async function writeWhile(keyspace: string, goesOn: (acknowledged: number) => boolean): Promise<void> {
  const kinds = kindsOf(keyspace);
  for (let turn = 0, acknowledged = 0; goesOn(acknowledged); turn++) {
    const ids = cluster.ids.filter((id) => cluster.process(id).running);
    const write: Write = { keyspace, kind: kinds[turn % kinds.length] ?? 'put', number: ++lastNumber };
    const id = ids[(turn + Math.floor(turn / kinds.length)) % ids.length] ?? '';
    const timeout = new Promise<boolean>((resolve) => setTimeout(resolve, WRITE_MS, false).unref());
    if (!(await Promise.race([isAcknowledged(id, write).catch(() => false), timeout]))) continue;
    writes.push(write);
    acknowledged++;
  }
}

/** Has each keyspace acknowledge `count` writes. */
async function write(count: number): Promise<void> {
  const endMs = Date.now() + PATIENCE_MS;
  const goesOn = (keyspace: string, acknowledged: number): boolean => {
    assert(Date.now() < endMs, `${keyspace} takes writes`);
    return acknowledged < count;
  };
  await Promise.all(Object.keys(partitions).map((name) => writeWhile(name, (done) => goesOn(name, done))));
}

/** Kills a replica while every keyspace is being written to, once `count` more writes are acknowledged. */
async function killUnderLoad(id: string, count: number): Promise<void> {
  const wanted = writes.length + count;
  const load = Object.keys(partitions).map((name) => writeWhile(name, () => cluster.process(id).running));
  // The last replica of a cluster with only `raft` keyspaces acknowledges nothing.
  const endMs = Date.now() + WRITE_MS;
  await retryUntil('writes', () => writes.length >= wanted || Date.now() > endMs);
  await cluster.kill(id);
  await Promise.all(load);
}

async function untilReplicated(): Promise<void> {
  for (const id of cluster.ids) {
    await retryUntil(`all writes at ${id}`, async () => {
      const missing = await missingAt(cluster, id, access, writes);
      assert(missing.length === 0, `${missing.length} are missing, such as ${JSON.stringify(missing[0])}`);
      return true;
    });
  }
}

async function useSystemGroup(): Promise<void> {
  await kvorum('keyspace', 'create', 'orders', '--engine', 'raft');
  partitions['orders'] = 1;
  await write(7);
  await kvorum('keyspace', 'split', 'default');
  partitions['default'] = 2;
  const { status, text } = await cluster.ask('n1', 'POST', '/admin/users', USER);
  assert(status === 201, text);
  access.hasUser = true;
}

async function add(id: string): Promise<void> {
  const { http, peer, redis } = addressesOf(cluster.replica(id));
  await cluster.start(id, { cli });
  await kvorum('member', 'add', id, '--peer', peer, '--http', http, '--redis', redis, '--promote');
  cluster.replica(id).stage = 'member';
}

/** The survivor n2 has every write, so the recovery loses none. */
async function recoverAndGrow(): Promise<void> {
  await untilReplicated();
  await cluster.stopAll('kill');
  for (const id of ['n1', 'n3']) cluster.replica(id).stage = 'removed';
  await promisify(execFile)(process.execPath, [cli, 'recover', join(cluster.dataDir, 'n2'), '--yes']);
  await cluster.start('n2', { cli });
  for (const id of ['n4', 'n5']) await add(id);
}

async function replaceFounders(): Promise<void> {
  for (const [at, founder] of replicaIds(3).entries()) {
    await add(`n${at + 4}`);
    await kvorum('member', 'remove', founder);
    cluster.replica(founder).stage = 'removed';
    await write(4);
    await untilReplicated();
    await cluster.drain(founder);
  }
}

/** Returns the number of writes that the backups hold. */
async function takeBackups(): Promise<number> {
  await untilReplicated();
  await kvorum('backup', 'full.backup');
  await write(7);
  await untilReplicated();
  await kvorum('backup', 'increment.backup', '--since', 'full.backup');
  return writes.length;
}

/** Writes until each member has a checkpoint of each keyspace. */
async function writeCheckpoints(): Promise<void> {
  const hasCheckpoint = (id: string, keyspace: string): boolean =>
    readdirSync(join(cluster.dataDir, id, 'checkpoint'), { recursive: true, encoding: 'utf8' }).some(
      (path) => path.startsWith(keyspace) && /\/(MANIFEST|gen-\d+\.mdb)$/.test(path),
    );
  do await write(10);
  while (!cluster.ids.every((id) => Object.keys(partitions).every((keyspace) => hasCheckpoint(id, keyspace))));
}

/** The leader of `feed`, or else of `default`, is killed last, and so keeps entries that were never committed. */
async function killOneAfterAnother(): Promise<readonly string[]> {
  const { body } = await cluster.ask(cluster.ids[0] ?? '', 'GET', '/status', undefined, headersOf(access.hasUser));
  const views = body['keyspaces'] as readonly { readonly keyspace: string; readonly leader: string }[];
  const last = assertDefined((views.find(({ keyspace }) => keyspace === 'feed') ?? views[0])?.leader, 'a leader');
  const [first = '', second = ''] = cluster.ids.filter((id) => id !== last);
  await killUnderLoad(first, 20);
  await write(30);
  await killUnderLoad(second, 20);
  await killUnderLoad(last, 20);
  return [first, second, last];
}

try {
  mkdirSync(out);
  await cluster.startAll({ cli });
  await write(14);
  if (IS_SINCE_0_2) await useSystemGroup();
  if (variant === 'replaced') await replaceFounders();
  if (variant === 'recovered') await recoverAndGrow();
  await writeCheckpoints();
  const savedWrites = IS_SINCE_0_2 && variant === undefined ? await takeBackups() : null;
  const killed = await killOneAfterAnother();
  for (const id of killed) copyData(join(cluster.dataDir, id), join(out, 'data', id));
  const facts: ClusterFacts = { ...access, replicas, killed, partitions, writes, savedWrites };
  writeFileSync(join(out, 'facts.json'), JSON.stringify(facts));
  const path = writeArchive(`clusters/${release}${variant === undefined ? '' : `-${variant}`}`, out);
  process.stdout.write(`${path}: ${writes.length} writes\n`);
} catch (error) {
  process.stderr.write(cluster.stderr);
  throw error;
} finally {
  await cluster.close();
  rmSync(scratch, { recursive: true });
}
