import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import t from 'tap';
import { createCluster } from '../../src/host/cluster.js';
import { run, type Outcome } from './program.js';

const KVORUM = fileURLToPath(new URL('../../src/cli/kvorum.cjs', import.meta.url));

const cluster = await createCluster({ replicas: 1 });
t.teardown(() => cluster.close());
const leader = await cluster.leader();
const kv = cluster.client(leader);
const env = { PATH: process.env['PATH'] ?? '', KVORUM_NODE: leader.endpoints.http ?? '' };
const kvorum = (...args: string[]): Promise<Outcome> => run(args, { env });

interface Running {
  kill(signal: NodeJS.Signals): void;
  /** Settles when kvorum and every process that shares its output have ended. */
  readonly outcome: Promise<Outcome>;
}

/** Starts kvorum, and resolves at its first output on stderr. */
async function start(...args: string[]): Promise<Running> {
  const child = spawn(process.execPath, [KVORUM, ...args], { env, stdio: ['ignore', 'pipe', 'pipe'] });
  let stderr = '';
  child.stderr.setEncoding('utf8').on('data', (more: string) => (stderr += more));
  const outcome = Promise.all([text(child.stdout), once(child, 'close')]).then(([stdout, [exit]]) => ({
    stdout,
    stderr,
    exit: exit as number | null,
  }));
  await once(child.stderr, 'data');
  return { kill: (signal) => void child.kill(signal), outcome };
}

t.test('counters, times to live and ranges', async (t) => {
  await kv.mput(['a:1', 'a:2', 'a:\n', 'b'].map((key) => [key, '7'] as const));
  t.matchStrict(await kvorum('incr', 'b', '-9'), { exit: 0, stdout: /^-2\n$/ });
  t.matchStrict(await kvorum('expire', 'b', '600000'), { exit: 0 });
  t.ok((await kv.get('b'))?.expiresAtMs);
  t.matchStrict(await kvorum('expire', 'none', '--never'), { exit: 7 });
  t.equal((await kvorum('count', 'a:')).stdout, '3\n');
  t.equal((await kvorum('scan', 'a:', '--reverse', '--keys-only')).stdout, 'a:2\na:1\na:\\n\n');
  t.matchStrict(await kvorum('del', '--prefix', ''), { exit: 2 });
  t.equal((await kvorum('del', '--prefix', 'a:')).stdout, 'deleted 3 keys\n');
  t.equal(await kv.count(), 1);
});

t.test('watch prints a line per change, without control characters', async (t) => {
  const { outcome } = await start('watch', '--prefix', 'w', '--count', '2');
  const { revision } = await kv.put('w\t', '\u001b[2J');
  await kv.delete('w\t');
  t.equal((await outcome).stdout, `put\t${revision}\tw\\t\t\\x1b[2J\ndelete\t${revision + 1}\tw\\t\n`);
});

t.test('call, get, scan and watch show collections, without control characters', async (t) => {
  const { outcome } = await start('watch', 'h', '--count', '1');
  t.equal((await kvorum('call', 'hset', 'h', 'a\t', '\u001b[2J', 'b', '-1')).stdout, '2\n');
  t.matchStrict((await outcome).stdout, /^update\t\d+\th\t\(hash of 2\)\n$/);
  const lines = 'a\\t\t\\x1b[2J\nb\t-1\n';
  t.equal((await kvorum('call', 'hgetall', 'h')).stdout, lines);
  t.equal((await kvorum('get', 'h')).stdout, lines);
  const json: unknown = JSON.parse((await kvorum('get', 'h', '-o', 'json')).stdout);
  t.hasStrict(json, { type: 'hash', length: 2, elements: [{ field: 'a\t' }, { field: 'b', value: '-1' }] });
  t.matchStrict(await kvorum('get', 'h', '--raw'), { exit: 6, stdout: /^$/ });
  t.matchStrict((await kvorum('scan', 'h')).stdout, /^h +\(hash of 2\)/m);
});

t.test('lock runs a command, and exits as it does', async (t) => {
  const script = 'echo "$KVORUM_LOCK_KEY $KVORUM_LOCK_TOKEN"; exit 42';
  t.matchStrict(await kvorum('lock', 'a', '--', 'sh', '-c', script), { exit: 42, stdout: /^lock:\{a\}:\S+ \d+\n$/ });
  t.matchStrict(await kvorum('lock', 'a', '--', './no-such-command'), { exit: 127 });
  t.matchStrict(await kvorum('lock', 'a', '--', `${KVORUM}/below-a-file`), { exit: 126, stderr: /ENOTDIR/ });
  t.equal(await kv.count({ prefix: 'lock:' }), 0);
});

t.test('a signal goes to the command, which holds the lock until it has ended', async (t) => {
  const script = 'trap "exit 3" TERM; echo ready >&2; while :; do sleep 1; done';
  const holder = await start('lock', 'b', '--', 'sh', '-c', script);
  t.matchStrict(await kvorum('lock', 'b', '--try', '--', 'echo', 'ran'), { exit: 6, stdout: /^$/ });
  holder.kill('SIGTERM');
  t.matchStrict(await holder.outcome, { exit: 3 });
  t.equal(await kv.count({ prefix: 'lock:' }), 0);
});

t.test('the command and its children end with the lock, and with kvorum', async (t) => {
  const script = 'trap "" TERM; sleep 600 & echo ready >&2; wait';
  const losing = await start('lock', 'c', '--ttl', '3000', '--', 'sh', '-c', script);
  await kv.deleteRange({ prefix: 'lock:{c}' });
  t.matchStrict(await losing.outcome, { exit: 6, stderr: /lock_lost/ });
  // A signal that kvorum has passed on shows that it has told its watchdog of the command.
  const echo = 'trap "echo ready >&2" WINCH; sleep 600 & kill -s WINCH $PPID; while :; do wait; done';
  const killed = await start('lock', 'd', '--', 'sh', '-c', echo);
  killed.kill('SIGKILL');
  t.matchStrict(await killed.outcome, { exit: null });
});
