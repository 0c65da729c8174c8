// The rate of `archive changes`, the time of an undo, and the pause of a rewind of `--changed` keys among `--keys`. Each command has a heap of 256 MiB.
// The pause is also seen from outside, as the longest wait of a client that writes throughout.

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { checkUsage, numberArgument } from '../../arguments.js';
import { print } from '../output.js';
import { caughtUp, SMALL_HEAP, startArchiver, writeKeys } from './archived.js';
import { withSystem } from './selection.js';
import { kvorum } from './systems.js';

checkUsage('[--keys 1000000] [--changed 1000] [--value-bytes 100] [--listed 300000] [--replicas 3|1]');

const KEYS = numberArgument('keys', 1_000_000);
const CHANGED = numberArgument('changed', 1000);
const VALUE_BYTES = numberArgument('value-bytes', 100);
const LISTED = numberArgument('listed', 300_000);

/** Runs a command, and counts the lines of its output. */
async function timed(...args: readonly string[]): Promise<{ seconds: number; lines: number; last: string }> {
  const startMs = performance.now();
  const child = spawn(process.execPath, [...SMALL_HEAP, ...args], { stdio: ['ignore', 'pipe', 2] });
  let [lines, last] = [0, ''];
  child.stdout?.setEncoding('latin1').on('data', (text: string) => {
    lines += text.split('\n').length - 1;
    last = (last + text).slice(-1000);
  });
  const [exit] = (await once(child, 'close')) as [number];
  if (exit !== 0) throw new Error(`kvorum ${args.join(' ')} has failed`);
  return { seconds: (performance.now() - startMs) / 1000, lines, last };
}

async function moment(): Promise<string> {
  await sleep(600); // On a busy host, a time can include the writes of the next half second.
  const time = new Date().toISOString();
  await sleep(600);
  return time;
}

/** Writes until `work` ends, and resolves to the longest time between two successes. */
async function longestWaitMs(port: number, work: Promise<unknown>): Promise<number> {
  const [redis, ended] = [new Redis(port, '127.0.0.1'), new AbortController()];
  void Promise.allSettled([work]).then(() => ended.abort());
  let longestMs = 0;
  for (let lastMs = performance.now(); !ended.signal.aborted; await sleep(5)) {
    if ((await redis.set('probe', '1').catch(() => null)) === null) continue;
    longestMs = Math.max(longestMs, performance.now() - lastMs);
    lastMs = performance.now();
  }
  redis.disconnect();
  return longestMs;
}

await withSystem(kvorum(numberArgument('replicas', 3) === 1 ? 1 : 3), async (running, folder) => {
  const { nodes = [], port } = running;
  const [target, node] = [join(folder, 'archive'), ['--node', nodes.join(',')]];
  const write = (count: number): Promise<void> =>
    writeKeys(port, count, (at) => [`data:${Math.floor((at * KEYS) / count)}`, randomBytes(VALUE_BYTES)]);
  await write(KEYS);
  const archiver = await startArchiver(target, running);
  await caughtUp(target);

  const beforeUndo = await moment();
  await write(CHANGED);
  const undo = await timed('undo', target, '--since', beforeUndo, ...node);
  const beforeRewind = await moment();
  await write(CHANGED);
  const rewinding = timed('restore', target, '--at', beforeRewind, '--rewind', ...node);
  const [waitMs, rewind] = [await longestWaitMs(port, rewinding), await rewinding];
  const beforeList = await moment();
  await write(LISTED);
  await caughtUp(target);
  await archiver.stop();
  await running.stop();
  const changes = await timed('archive', 'changes', target, '--since', beforeList);
  const row = {
    undo: `${undo.seconds.toFixed(1)} s`,
    rewind: `${rewind.seconds.toFixed(1)} s`,
    closed: /closed for (.*? s)/.exec(rewind.last)?.[1] ?? '',
    'longest wait': `${(waitMs / 1000).toFixed(2)} s`,
    'changes/s': Math.round(changes.lines / changes.seconds),
  };
  print([row], { keys: KEYS, changed: CHANGED, valueBytes: VALUE_BYTES, listed: changes.lines });
});
