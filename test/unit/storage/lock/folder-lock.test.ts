import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { chmodSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Worker } from 'node:worker_threads';
import t, { type Test } from 'tap';
import { takeProcessLock } from '../../../../src/storage/lock/process-lock.js';
import { nodeFileSystem } from '../../../../src/storage/node-file-system.js';
import { exactly } from '../../../fixtures/patterns.js';
import { testDirectory } from '../../../fixtures/test-directory.js';

const MODULE = JSON.stringify(new URL('../../../../src/storage/node-file-system.js', import.meta.url).href);
const DATA_DIRECTORY = JSON.stringify(new URL('../../../../src/storage/data-directory.js', import.meta.url).href);

/** Says `held` or the reason why not, and keeps the lock until its input ends. */
const HOLDER = `
  const { nodeFileSystem } = await import(${MODULE});
  const { lockDataDirectory } = await import(${DATA_DIRECTORY});
  let lock = null;
  try {
    lock = await lockDataDirectory(nodeFileSystem, process.argv[1].replace(/.LOCK$/, ''));
    console.log('held');
  } catch (error) {
    console.log(error.code + ' ' + error.message);
  }
  process.stdin.resume().on('end', () => process.exit(0));
`;

/** A process id namespace of its own, as a container has: the process in it is number 1. */
const CONTAINER = spawnSync('which', ['unshare'], { encoding: 'utf8' }).stdout.trim();
const IN_CONTAINER = ['--pid', '--fork', '--kill-child', '--mount-proc'];
const canUnshare = spawnSync(CONTAINER, [...IN_CONTAINER, 'true']).status === 0;

interface Holder {
  readonly process: ChildProcess;
  readonly said: string;
  readonly ended: Promise<unknown>;
}

async function hold(path: string, { container = false, searchPath = process.env['PATH'] ?? '' } = {}): Promise<Holder> {
  const node = [process.execPath, '--input-type=module', '-e', HOLDER, path];
  const child = spawn(
    container ? CONTAINER : process.execPath,
    container ? [...IN_CONTAINER, ...node] : node.slice(1),
    {
      stdio: ['pipe', 'pipe', 'inherit'],
      env: { PATH: searchPath },
    },
  );
  const ended = new Promise((resolve) => child.once('exit', resolve));
  const said = await new Promise<string>((resolve) => child.stdout.once('data', (bytes) => resolve(String(bytes))));
  return { process: child, said: said.trim(), ended };
}

async function kill(holder: Holder): Promise<void> {
  holder.process.kill('SIGKILL');
  await holder.ended;
}

function lockFile(t: Test): string {
  return join(testDirectory(t), 'LOCK');
}

/** The lock file of a directory that 0.1 can open. */
function oldLockFile(t: Test): string {
  const dir = testDirectory(t);
  writeFileSync(join(dir, 'IDENTITY'), JSON.stringify({ formatVersion: 1, cluster: 'test', replica: 'n1' }));
  return join(dir, 'LOCK');
}

for (const container of canUnshare ? [false, true] : [false]) {
  const where = container ? 'in two containers, each process 1' : 'on one host';
  t.test(`without flock(1), ${where}: held once, and free after kill -9`, async (t) => {
    const path = lockFile(t);
    const without = { container, searchPath: '/nowhere' };
    const first = await hold(path, without);
    t.equal(first.said, 'held');
    const second = await hold(path, without);
    t.matchStrict(
      second.said,
      container
        ? /^data_dir_locked .*held by process 1 of another container/
        : /^data_dir_locked .*held by process \d+$/,
    );
    // One of them has flock(1), the other has not: an update from one image to another.
    const third = await hold(path, { container });
    t.matchStrict(third.said, /^data_dir_locked/);
    for (const refused of [second, third]) await kill(refused);
    t.matchStrict(
      (await hold(path, without).then(killed)).said,
      /^data_dir_locked/,
      'those who were refused took nothing away',
    );
    await kill(first);
    t.equal((await hold(path, without).then(killed)).said, 'held');
  });
}

async function killed(holder: Holder): Promise<Holder> {
  await kill(holder);
  return holder;
}

t.test('a running process is no holder because a file left behind names it', async (t) => {
  const path = oldLockFile(t);
  writeFileSync(path, `${process.ppid}\n`);
  for (const searchPath of [process.env['PATH'] ?? '', '/nowhere']) {
    t.equal((await hold(path, { searchPath }).then(killed)).said, 'held');
  }
});

t.test('a version that wrote its process id and kept the file open holds it', async (t) => {
  const path = oldLockFile(t);
  const script = `
    const fd = require('node:fs').openSync(process.argv[1], 'a+');
    require('node:fs').writeSync(fd, process.pid + '\\n');
    console.log('open');
    process.stdin.resume();
  `;
  const older = spawn(process.execPath, ['-e', script, path], { stdio: ['pipe', 'pipe', 'inherit'] });
  const ended = new Promise((resolve) => older.once('exit', resolve));
  await new Promise((resolve) => older.stdout.once('data', resolve));
  const refused = await hold(path, { searchPath: '/nowhere' }).then(killed);
  t.matchStrict(refused.said, new RegExp(`held by process ${older.pid}`));
  older.kill('SIGKILL');
  await ended;
  t.equal((await hold(path, { searchPath: '/nowhere' }).then(killed)).said, 'held');
});

t.test('in a directory that 0.1 can open, its lock and this one exclude each other', async (t) => {
  const path = oldLockFile(t);
  const older = spawn('flock', ['-x', path, '-c', 'echo locked; cat'], { stdio: ['pipe', 'pipe', 'inherit'] });
  await new Promise((resolve) => older.stdout.once('data', resolve));
  t.matchStrict((await hold(path).then(killed)).said, /^data_dir_locked .*held by another process$/);
  older.stdin.end();
  await new Promise((resolve) => older.once('exit', resolve));
  const holder = await hold(path);
  t.strictSame([holder.said, spawnSync('flock', ['-xn', path, 'true']).status], ['held', 1]);
  await kill(holder);
});

t.test('when locking fails that is reported, and no process is named', async (t) => {
  const path = oldLockFile(t);
  const programs = join(dirname(path), 'bin');
  mkdirSync(programs);
  writeFileSync(join(programs, 'flock'), '#!/bin/sh\necho "flock: 3: No locks available" >&2\nexit 71\n');
  chmodSync(join(programs, 'flock'), 0o755);
  const { said } = await hold(path, { searchPath: `${programs}:/bin:/usr/bin` }).then(killed);
  t.matchStrict(said, /^storage_failed .*cannot be locked.*status 71: flock: 3: No locks available/);
  t.notMatch(said, /held by/);
});

t.test('of many that start at once, one at most holds it, and one does in the end', async (t) => {
  const path = lockFile(t);
  const all = await Promise.all(Array.from({ length: 6 }, () => hold(path, { searchPath: '/nowhere' })));
  const holders = all.filter(({ said }) => said === 'held');
  t.ok(holders.length <= 1, `${holders.length} hold it`);
  for (const holder of all) await kill(holder);
  t.equal((await hold(path, { searchPath: '/nowhere' }).then(killed)).said, 'held');
});

t.test('another thread is refused, and a thread that ended gives it back', async (t) => {
  const path = lockFile(t);
  const script = `
    const { parentPort, workerData } = require('node:worker_threads');
    import(${MODULE}).then(({ nodeFileSystem }) => {
      globalThis.lock = nodeFileSystem.lockSync(workerData);
      parentPort.postMessage('held');
      setInterval(() => undefined, 1000);
    });
  `;
  const worker = new Worker(script, { eval: true, workerData: path });
  await new Promise((resolve) => worker.once('message', resolve));
  t.throws(() => nodeFileSystem.lockSync(path), { code: exactly('data_dir_locked'), message: /held by this process/ });
  t.matchStrict(
    (await hold(path, { searchPath: '/nowhere' }).then(killed)).said,
    /^data_dir_locked/,
    'it is still held',
  );
  await worker.terminate();
  nodeFileSystem.lockSync(path).release();
});

t.test('what the power left of a new lock is no obstacle', async (t) => {
  const path = lockFile(t);
  nodeFileSystem.lockSync(path).release();
  for (const bytes of [Buffer.alloc(8192), Buffer.alloc(0), Buffer.from('nonsense'.repeat(1000))]) {
    writeFileSync(`${path}.mdb`, bytes);
    writeFileSync(`${path}.mdb-lock`, bytes);
    nodeFileSystem.lockSync(path).release();
  }
  t.equal(statSync(path).mode & 0o777, 0o600);
  t.equal(statSync(`${path}.mdb`).mode & 0o777, 0o600);
});

t.test('a flipped bit in a meta page of the lock is no obstacle', async (t) => {
  const path = `${lockFile(t)}.mdb`;
  takeProcessLock(path)?.();
  const blank = readFileSync(path);
  for (const at of [0, blank.length / 2].flatMap((page) => [page + 45, page + 149, page + 152])) {
    writeFileSync(path, Buffer.from(blank).fill((blank[at] ?? 0) ^ 1, at, at + 1));
    takeProcessLock(path)?.();
    t.ok(readFileSync(path).equals(blank), `at byte ${at}`);
  }
});
