/**
 * Records the cluster of reverts.ts with a release's replicas, archiver and commands:
 * `node dist/test/compat/pinned/record-reverts.js <release>`. It needs a release with `undo`, which came with 0.10.
 */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { assert, assertDefined } from '../../../src/base/assert.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { retryUntil } from '../../fixtures/until.js';
import { releasedCli, RELEASES, requireReleased } from '../build.js';
import { copyData, writeArchive } from './archive.js';
import { callsOf } from './calls.js';
import { converse, FAR_MS } from './content.js';
import { USER } from './killed-cluster.js';
import {
  asAdmin,
  CLOSED,
  dataOf,
  LOGIN,
  NUMBERED,
  PASSWORD,
  REVERT_SETTINGS,
  rightsOf,
  type RevertFacts,
} from './reverts.js';

/** Longer than the lag of the cluster's clock and the gossip of a write, so that a moment lies between two steps. */
const MARGIN_MS = 1500;
/** Kills the command when it asks to open the keyspaces, which is after its last write. */
const KILL_AT_OPEN =
  '--import=data:text/javascript,{const{prototype:socket}=process.getBuiltinModule(`net`).Socket,{write}=socket;' +
  'socket.write=function(...args){if(/revert.open/.test(args[0]))process.kill(process.pid,9);return(write.apply(this,args))}}';

const release = assertDefined(
  RELEASES.find((commit) => commit === process.argv[2]),
  'the argument is a release',
);
const cli = releasedCli(requireReleased(release));
const scratch = mkdtempSync(join(tmpdir(), 'kvorum-pinned-'));
const out = join(scratch, 'out');
const cluster = await TestCluster.create(join(scratch, 'three'), { settings: REVERT_SETTINGS });
const node = ['--node', cluster.url('n1')];
const exports: Record<string, RevertFacts['exports'][string]> = {};

async function kvorum(words: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<string> {
  const options = { cwd: out, env: { ...process.env, ...LOGIN, ...env }, maxBuffer: 1 << 28 };
  return (await promisify(execFile)(process.execPath, [cli, ...words], options)).stdout;
}

async function write(id: string, name: string, commands: string): Promise<void> {
  const refusal = (await asAdmin(cluster, id, `CLIENT SETNAME ${name}; ${commands}`)).find((it) => it.startsWith('-'));
  assert(refusal === undefined, `every request succeeds, unlike ${refusal}`);
}

async function moment(): Promise<string> {
  await sleep(MARGIN_MS);
  const at = new Date().toISOString();
  await sleep(MARGIN_MS);
  return at;
}

/** Records the export of this moment, once the archive holds it. */
async function recordExport(step: string): Promise<string> {
  const at = await moment();
  exports[step] = { at, text: await retryUntil('the export', () => kvorum(['export', 'target', '--at', at])) };
  return at;
}

/** The string `paged` has several pages, and causes a checkpoint. */
function writesOf(round: number): string {
  const ordered = `MSET price:1 ${round} price:2 2${round}; PEXPIREAT price:2 ${FAR_MS}; ZADD index ${round} m${round}
    MULTI; HINCRBY stock apples 3; HSET stock round ${round}; EXEC
    APPEND paged ${`round-${round}.`.repeat(9000)}; SETRANGE paged ${16_380 * round} across-two-pages`;
  const merged = `INCRBY visits 7; SET title t${round}; HINCRBY cart apples 2; ZADD best GT ${round % 2} ann; ZADD best LT ${round} bob`;
  return `${ordered}; SELECT 1; ${ordered}; SELECT 2; ${merged}; SELECT 3; ${merged}; SELECT 4; SET title t${round}`;
}

async function createUsers(): Promise<void> {
  const { status, text } = await cluster.ask('n1', 'POST', '/admin/users', USER);
  assert(status === 201, text);
  await write('n1', 'setup', `ACL SETUSER shop on >${PASSWORD} ~price:* &news:* +@string +publish`);
  writeFileSync(join(scratch, 'password'), PASSWORD);
  await kvorum(['user', 'create', 'archiver', '--role', 'backup', '--new-password-file', '../password', ...node]);
}

async function undoAndRewind(): Promise<void> {
  await write('n1', 'web', `${writesOf(1)}; SELECT 0; SET moved here; MOVE moved 1`);
  await write('n2', 'app', 'SELECT 2; INCRBY visits 1; SELECT 3; HINCRBY cart pears 1');
  const since = await recordExport('written');
  await write('n3', 'deploy', 'SET price:1 wrong; SET price:3 wrong; DEL stock; SETRANGE paged 40000 wrong');
  await recordExport('deployed');
  await kvorum(['undo', 'target', '--since', since, '--by', 'deploy', ...node]);
  await recordExport('undone');
  await write('n1', 'web', writesOf(2));
  const before = await recordExport('before the flush');
  await write('n1', 'operator', [0, 1, 2, 3].map((database) => `SELECT ${database}; FLUSHDB`).join(';'));
  await write('n1', 'web', 'SET newer 1; SELECT 2; INCRBY visits 1');
  await recordExport('flushed');
  await kvorum(['restore', 'target', '--at', before, '--rewind', ...node]);
  await recordExport('rewound');
  await write('n1', 'web', writesOf(3));
}

async function recordNumbers(): Promise<void> {
  for (const settings of NUMBERED) {
    const lone = await TestCluster.create(join(scratch, 'numbered'), { replicas: 1, settings });
    await lone.startAll({ cli });
    await converse(lone, 'n1', callsOf('SELECT 1; SET database 1'));
    await lone.close();
    copyData(lone.dataDir, join(out, 'numbered/data'));
  }
}

mkdirSync(out);
await cluster.startAll({ cli });
await createUsers();
await write('n1', 'web', writesOf(0));
const archiver = spawn(process.execPath, [cli, 'archive', 'run', 'target', ...node], {
  cwd: out,
  env: { ...process.env, KVORUM_USER: 'archiver', KVORUM_PASSWORD: PASSWORD },
  stdio: 'inherit',
});
try {
  await retryUntil('the first snapshots', async () => (await kvorum(['export', 'target'])) !== '');
  const first = await recordExport('begun');
  await undoAndRewind();
  const last = await recordExport('last');
  const span = ['--since', first, '--until', last];
  const changes = await kvorum(['archive', 'changes', 'target', ...span, '-o', 'json']);
  const [data, rights] = [await dataOf(cluster), await rightsOf(cluster)];
  await kvorum(['backup', 'full.backup', ...node]);
  copyData(join(out, 'target'), join(scratch, 'target'));

  await write('n1', 'web', 'SELECT 1; SET price:1 abandoned; SET newer 1; SELECT 2; INCRBY visits 100');
  const rewind = ['restore', 'target', '--at', last, '--rewind', '--keyspace', ...CLOSED, ...node];
  const signal = await kvorum(rewind, { NODE_OPTIONS: KILL_AT_OPEN }).catch((error: unknown) => Object(error).signal);
  assert(signal === 'SIGKILL', 'the rewind is killed');
  await cluster.stopAll('kill');
  copyData(cluster.dataDir, join(out, 'data'));
  writeFileSync(
    join(out, 'facts.json'),
    JSON.stringify({ exports, span, changes, data, rights } satisfies RevertFacts),
  );
} finally {
  archiver.kill('SIGKILL');
  await once(archiver, 'close');
  await cluster.close();
}
// The sample is the archive from before the unfinished rewind, whose newest state can be restored.
rmSync(join(out, 'target'), { recursive: true });
copyData(join(scratch, 'target'), join(out, 'target'));
await recordNumbers();
process.stdout.write(`${writeArchive(`archives/${release}-reverts`, out)}\n`);
rmSync(scratch, { recursive: true });
