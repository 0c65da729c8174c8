import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import t, { type Test } from 'tap';
import { testDirectory } from '../fixtures/test-directory.js';
import { until } from '../fixtures/until.js';
import { Server, writeTopology } from './program.js';

/** What ends a `kvorum start`, and what does not. One replica, which waits for the others: it serves nothing, and is there. */

const KVORUM = fileURLToPath(new URL('../../src/cli/kvorum.cjs', import.meta.url));

interface Started {
  readonly parent: ChildProcess;
  /** Of `kvorum start`. */
  readonly pid: number;
  readonly log: () => string;
}

/**
 * Runs a script by `sh -c`, as npm does, in a directory of its own; KVORUM in it stands for the program and its arguments. `npm`: with
 * npm's environment.
 */
async function shell(t: Test, folder: string, script: string, npm = false): Promise<Started> {
  const { file } = await writeTopology(folder);
  const command = script.replace('KVORUM', `'${process.execPath}' '${KVORUM}' start '${file}' --memory --replica n1`);
  const env = npm ? { npm_lifecycle_event: 'npx', npm_lifecycle_script: command } : {};
  const options = { env: { PATH: process.env['PATH'], ...env }, stdio: 'ignore', cwd: folder } as const;
  const parent = spawn('sh', ['-c', command], options);
  const log = (): string => (existsSync(join(folder, 'log')) ? readFileSync(join(folder, 'log'), 'utf8') : '');
  await until('the table', () => /stop {2}Ctrl-C/.test(log()));
  const pid = Number(
    existsSync(join(folder, 'pid'))
      ? readFileSync(join(folder, 'pid'), 'utf8')
      : readFileSync(`/proc/${parent.pid}/task/${parent.pid}/children`, 'utf8').split(' ')[0],
  );
  t.ok(pid > 1 && runs(pid), 'it runs');
  t.teardown(() => runs(pid) && process.kill(pid, 'SIGKILL'));
  return { parent, pid, log };
}

function runs(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

t.test('it drains when npm, or its shell, is ended while it waits', async (t) => {
  const { log, parent, pid } = await shell(t, testDirectory(t), 'KVORUM > log 2>&1; true', true);
  parent.kill('SIGTERM');
  await until('its end', () => !runs(pid));
  t.matchStrict(log(), /^npm has ended: draining/m);
});

t.test('it drains when npm is killed, and the shell between them is not', async (t) => {
  const folder = testDirectory(t);
  const { file } = await writeTopology(folder);
  // npm's part is played by a shell that starts the one which the script runs in.
  const script = `'${process.execPath}' '${KVORUM}' start '${file}' --memory --replica n1 > '${folder}/log' 2>&1; true`;
  const env = { PATH: process.env['PATH'], npm_lifecycle_event: 'db', npm_lifecycle_script: script };
  const npm = spawn('sh', ['-c', 'sh -c "$npm_lifecycle_script"; true'], { env, stdio: 'ignore' });
  const log = (): string => (existsSync(join(folder, 'log')) ? readFileSync(join(folder, 'log'), 'utf8') : '');
  await until('the table', () => /stop {2}Ctrl-C/.test(log()));
  npm.kill('SIGKILL');
  t.ok(await until('it drains', () => /^npm has ended: draining/m.test(log())));
});

t.test('it goes on without the shell that has put it into the background', async (t) => {
  const folder = testDirectory(t, { 'by-shell': {}, 'by-npm': {}, nohup: {}, setsid: {}, waited: {} });
  const detached = [
    await shell(t, join(folder, 'by-shell'), 'KVORUM > log 2>&1 & echo $! > pid'),
    await shell(t, join(folder, 'by-npm'), 'KVORUM > log 2>&1 & echo $! > pid', true),
    await shell(t, join(folder, 'nohup'), 'nohup KVORUM > log 2>&1 & echo $! > pid', true),
    await shell(t, join(folder, 'setsid'), 'setsid KVORUM > log 2>&1 & echo $! > pid', true),
  ];
  for (const { parent } of detached) if (parent.exitCode === null) await once(parent, 'exit');
  // One that its parent waits for notices that the parent has ended: by then the others would have noticed it, too.
  const waited = await shell(t, join(folder, 'waited'), 'KVORUM > log 2>&1; true', true);
  waited.parent.kill('SIGTERM');
  await until('it drains', () => /^npm has ended: draining/m.test(waited.log()));
  for (const { log, pid } of detached) {
    t.ok(runs(pid), 'it is still there');
    t.notMatch(log(), /draining/);
    process.kill(pid, 'SIGTERM');
    await until('its end', () => !runs(pid));
  }
});

t.test('SIGHUP of a service manager stops no server, with or without tls', async (t) => {
  const started = await shell(t, testDirectory(t), 'setsid KVORUM > log 2>&1 & echo $! > pid');
  process.kill(started.pid, 'SIGHUP');
  await until('the reload', () => /^SIGHUP: /m.test(started.log()));
  t.matchStrict(started.log(), /^SIGHUP: looking at the certificates/m);
  t.ok(runs(started.pid));
});

t.test('a terminal that closes drains the server', async (t) => {
  const folder = testDirectory(t);
  const { file } = await writeTopology(folder);
  const command = `exec '${process.execPath}' '${KVORUM}' start '${file}' --memory --replica n1 > log 2>&1`;
  const terminal = spawn('script', ['-qec', `echo $$ > pid; ${command}`, '/dev/null'], { cwd: folder });
  t.teardown(() => void terminal.kill('SIGKILL'));
  const read = (name: string): string =>
    existsSync(join(folder, name)) ? readFileSync(join(folder, name), 'utf8') : '';
  await until('its start', () => read('log').includes('http://'));
  const ended = once(terminal, 'exit');
  process.kill(Number(read('pid')), 'SIGHUP');
  await until('the drain', () => /^SIGHUP: draining/m.test(read('log')));
  if (runs(Number(read('pid')))) process.kill(Number(read('pid')), 'SIGHUP'); // A terminal sends it more than once.
  t.strictSame(await ended, [0, null]);
  t.notMatch(read('log'), /stopped at once/);
});

t.test('SIGHUP does nothing to a server that nohup has started', async (t) => {
  const { file } = await writeTopology(testDirectory(t));
  const server = await new Server([file, '--memory', '--replica', 'n1'], { _: '/usr/bin/nohup' }).ready();
  t.teardown(() => server.kill());
  server.signal('SIGHUP');
  server.signal('SIGTERM');
  t.equal(await server.ended(), 0);
  t.matchStrict(server.stderr, /^SIGTERM: draining/m);
  t.notMatch(server.stderr, /^SIGHUP/m);
});

t.test('SIGUSR1 opens no debugger, and SIGUSR2 ends nothing', async (t) => {
  const { file } = await writeTopology(testDirectory(t));
  const server = await new Server([file, '--memory', '--replica', 'n1']).ready();
  t.teardown(() => server.kill());
  for (const signal of ['SIGUSR1', 'SIGUSR2', 'SIGTERM'] as const) server.signal(signal);
  t.equal(await server.ended(), 0);
  t.notMatch(server.stderr, /Debugger|inspector/);
});

t.test('a Ctrl-C that npm passes on as well is one Ctrl-C', async (t) => {
  const { file } = await writeTopology(testDirectory(t));
  const env = { npm_lifecycle_event: 'start' };
  const server = await new Server([file, '--memory', '--replica', 'n1'], env).ready();
  t.teardown(() => server.kill());
  server.signal('SIGINT');
  await server.until('stderr', /draining/);
  server.signal('SIGINT');
  t.equal(await server.ended(), 0);
});

t.test('a second signal ends the process though a thread hangs in the system', async (t) => {
  // Not in the fixtures: programs that walk the project, such as prettier, would read it.
  const folder = mkdtempSync(join(tmpdir(), 'kvorum-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const { dataDir, file } = await writeTopology(folder);
  mkdirSync(join(dataDir, 'n1'), { recursive: true });
  // A program that opens a pipe for writing waits until another one reads it, which then waits for bytes that never come.
  const pipe = join(dataDir, 'n1', 'IDENTITY');
  execFileSync('mkfifo', [pipe]);
  const writer = spawn('sh', ['-c', 'exec 3> "$0"; echo opened; exec sleep 600', pipe], {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  t.teardown(() => writer.kill());
  const server = new Server([file, '--replica', 'n1']);
  t.teardown(() => server.kill());
  await once(writer.stdout, 'data');
  server.signal('SIGTERM');
  await server.until('stderr', /draining/);
  server.signal('SIGTERM');
  await server.ended();
  t.matchStrict(server.stderr, /^stopped at once$/m);
});
