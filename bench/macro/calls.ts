// Counts the JavaScript calls that one client's request causes in three replicas. The cluster runs in this thread on
// virtual time, so the counts are the same on every machine and under any load. They include ticks and heartbeats at the
// given rate of requests, but neither Node's own modules nor the simulated disks and links.

import { once } from 'node:events';
import { Session } from 'node:inspector/promises';
import { checkUsage, hasFlag, numberArgument } from '../arguments.js';
import { formatRows, print, type Row } from './output.js';

checkUsage('[--rate 250] [--requests 500] [--files]');
const rate = numberArgument('rate', 250);
const requests = numberArgument('requests', 500);

const KEYS = 100;
const VALUE = 'v'.repeat(256);
const LIMITER =
  "local n = redis.call('incr', KEYS[1]) if n == 1 then redis.call('pexpire', KEYS[1], 60000) end return n";
const DEFAULT_TIMING = { tickMs: 10, heartbeatMs: 50, electionTimeoutMs: [150, 300] };
const PRODUCT = /\/dist\/((?:src|native-like)\/(?!storage\/memory\/|lab\/).*)\.js$/;

// V8 counts only in functions that it compiles after this point, so the product is imported afterwards.
const session = new Session();
session.connect();
await session.post('Profiler.enable');
await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: false });
const { VirtualCluster } = await import('../../test/fixtures/virtual-cluster.js');
const { connectTo } = await import('../../test/fixtures/virtual-redis.js');

/** The calls of each function since the last call, by source file. */
async function takeCounts(): Promise<readonly { readonly file: string; readonly counts: readonly number[] }[]> {
  const { result } = await session.post('Profiler.takePreciseCoverage');
  return result.flatMap(({ functions, url }) => {
    const file = PRODUCT.exec(url)?.[1];
    return file === undefined
      ? []
      : { file: `${file}.ts`, counts: functions.map(({ ranges }) => ranges[0]?.count ?? 0) };
  });
}

function perRequest(counts: readonly number[]): number {
  return Math.round(counts.reduce((sum, count) => sum + count, 0) / requests);
}

const owner = {
  teardown: (): void => undefined,
  error: (error: unknown): never => {
    throw error;
  },
};
const topology = { timing: DEFAULT_TIMING, repair: { scrubRateBytes: 0 } };
const cluster = await VirtualCluster.start(owner, { hasDisks: true, topology });
const socket = connectTo(await cluster.leader());

async function ask(words: readonly string[]): Promise<string> {
  const written = once(socket, 'written');
  socket.send(words);
  await written;
  const [reply = '-no reply'] = socket.take();
  if (reply.startsWith('-')) throw new Error(`${words[0]}: ${reply}`);
  return reply;
}

async function run(count: number, wordsOf: (key: number) => readonly string[]): Promise<void> {
  for (let at = 0; at < count; at++) await Promise.all([ask(wordsOf(at % KEYS)), cluster.sleep(1000 / rate)]);
}

const sha = await ask(['SCRIPT', 'LOAD', LIMITER]);
await cluster.sleep(1000); // The system group, which stores the script, becomes quiescent.
const REQUESTS: Readonly<Record<string, (key: number) => readonly string[]>> = {
  SET: (key) => ['SET', `k${key}`, VALUE],
  GET: (key) => ['GET', `k${key}`],
  HSET: (key) => ['HSET', 'h', `f${key}`, 'v'],
  script: (key) => ['EVALSHA', sha, '1', `l${key}`],
};
const rows: Row[] = [];
for (const [request, wordsOf] of Object.entries(REQUESTS)) {
  await run(KEYS, wordsOf);
  await takeCounts();
  await run(requests, wordsOf);
  const all = await takeCounts();
  // A function is on the request's path if every request calls it.
  const onPath = all.map(({ counts }) => counts.filter((count) => count >= requests).length);
  rows.push({
    request,
    calls: perRequest(all.flatMap(({ counts }) => counts)),
    functions: onPath.reduce((sum, count) => sum + count, 0),
    files: onPath.filter((count) => count > 0).length,
  });
  if (!hasFlag('files')) continue;
  const files = all.map(({ counts, file }) => ({ [request]: file, calls: perRequest(counts) }));
  process.stdout.write(`${formatRows(files.filter(({ calls }) => calls > 0).sort((a, b) => b.calls - a.calls))}\n`);
}
await cluster.stopAll();
print(rows, { rate, requests });
