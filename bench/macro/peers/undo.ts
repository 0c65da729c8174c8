// The rate of `archive changes`, the time of an undo, and the pause of a rewind of `--changed` keys among `--keys`. Each command has a heap of 256 MiB.
// The pause is also seen from outside, as the longest wait of a client that writes throughout.
// With `--flush`, `--rate` or `--link-ms` only a rewind is measured: of a FLUSHDB, under `--rate` writes a second, with the archive behind that round trip.

import { spawn } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { checkUsage, hasFlag, numberArgument } from '../../arguments.js';
import { print } from '../output.js';
import { caughtUp, SMALL_HEAP, startArchiver, writeKeys } from './archived.js';
import { startDistantBucket } from './distant-bucket.js';
import { withSystem } from './selection.js';
import { kvorum } from './systems.js';

checkUsage(
  '[--keys 1000000] [--changed 1000] [--value-bytes 100] [--listed 300000] [--replicas 3|1] [--flush] [--rate 5000] [--link-ms 300]',
);

const KEYS = numberArgument('keys', 1_000_000);
const CHANGED = numberArgument('changed', 1000);
const VALUE_BYTES = numberArgument('value-bytes', 100);
const LISTED = numberArgument('listed', 300_000);
const RATE = hasFlag('rate') ? numberArgument('rate', 0) : 0;
const LINK_MS = hasFlag('link-ms') ? numberArgument('link-ms', 0) : 0;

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

/** Sets random keys at `RATE` until `work` ends, and resolves to the successes per second. A write that is a second late is left out. */
async function writeUntil(port: number, work: Promise<unknown>): Promise<number> {
  const [redis, ended, startMs] = [new Redis(port, '127.0.0.1'), new AbortController(), performance.now()];
  void Promise.allSettled([work]).then(() => ended.abort());
  let [due, pending, done] = [0, 0, 0];
  for (; !ended.signal.aborted; await sleep(5)) {
    for (; due < (RATE * (performance.now() - startMs)) / 1000; due++) {
      if (pending === RATE) continue;
      pending++;
      void redis.set(`data:${randomInt(KEYS)}`, randomBytes(VALUE_BYTES), (error) => {
        pending--;
        done += Number(error === null);
      });
    }
  }
  redis.disconnect();
  return (1000 * done) / (performance.now() - startMs);
}

async function rewindAlone(
  target: string,
  port: number,
  node: readonly string[],
  mistake: () => Promise<unknown>,
): Promise<void> {
  const bucket = LINK_MS === 0 ? null : await startDistantBucket(target, LINK_MS);
  Object.assign(process.env, bucket?.env);
  const before = await moment();
  await mistake();
  const rewinding = timed('restore', bucket?.address ?? target, '--at', before, '--rewind', ...node);
  const [rewind, waitMs, rate] = await Promise.all([
    rewinding,
    longestWaitMs(port, rewinding),
    writeUntil(port, rewinding),
  ]);
  bucket?.close();
  const row = {
    rewind: `${rewind.seconds.toFixed(1)} s`,
    closed: /closed for (.*? s)/.exec(rewind.last)?.[1] ?? '',
    'longest wait': `${(waitMs / 1000).toFixed(2)} s`,
    'writes/s': Math.round(rate),
  };
  const counts = { restored: Number(/(\d+) keys restored/.exec(rewind.last)?.[1]), requests: bucket?.requests() };
  print([row], {
    keys: KEYS,
    valueBytes: VALUE_BYTES,
    flush: hasFlag('flush'),
    rate: RATE,
    linkMs: LINK_MS,
    ...counts,
  });
}

async function flush(port: number): Promise<void> {
  const redis = new Redis(port, '127.0.0.1');
  await redis.flushdb();
  redis.disconnect();
}

await withSystem(kvorum(numberArgument('replicas', 3) === 1 ? 1 : 3), async (running, folder) => {
  const { nodes = [], port } = running;
  const [target, node] = [join(folder, 'archive'), ['--node', nodes.join(',')]];
  const write = (count: number): Promise<void> =>
    writeKeys(port, count, (at) => [`data:${Math.floor((at * KEYS) / count)}`, randomBytes(VALUE_BYTES)]);
  await write(KEYS);
  const archiver = await startArchiver(target, running);
  await caughtUp(target);
  if (hasFlag('flush') || RATE + LINK_MS > 0) {
    const mistake = (): Promise<void> => (hasFlag('flush') ? flush(port) : write(CHANGED));
    return await rewindAlone(target, port, node, mistake).finally(() => archiver.stop());
  }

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
