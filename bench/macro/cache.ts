import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { spawn } from 'node:child_process';
import { Redis } from 'ioredis';
import { silentLogger } from '../../src/base/logger.js';
import { createPrng } from '../../src/base/prng.js';
import { loadTopology } from '../../src/config/load.js';
import { freePorts } from '../../src/host/cluster.js';
import { Launcher } from '../../src/host/launcher.js';
import { until } from '../../test/fixtures/until.js';
import { checkUsage, hasFlag, numberArgument } from '../arguments.js';
import { print, type Row } from './output.js';
import { directoryBytes } from './processes.js';

/**
 * A cache-aside load with Zipf-distributed reads, until ten times the bound is written: through all three replicas of a raft
 * cache on disk, and then the same reads at a valkey-server that holds as many keys. Exits with 1 if a write fails, the stored bytes
 * exceed the bound by a tenth, or the hit rate is 5 points below Valkey's.
 */
checkUsage('[--mib 64] [--value-bytes 2000] [--lfu]');

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const MIB = 1024 * 1024;
const BOUND = numberArgument('mib', 64) * MIB;
const VALUE_BYTES = numberArgument('value-bytes', 2000);
const POLICY = hasFlag('lfu') ? 'allkeys-lfu' : 'allkeys-lru';
const KEYS = Math.round((20 * BOUND) / VALUE_BYTES);
const SKEW = 0.9;
const PIPELINE = 100;
const PROGRESS_READS = 20_000;
const POLL_MS = 50;
/** Values are slices of this, so that neither the log nor a table can compress them. */
const NOISE = randomBytes(16 * MIB + VALUE_BYTES);

interface Load {
  reads: number;
  writes: number;
  failed: number;
  seconds: number;
}

/** Hot keys are adjacent, which is the hard case for a hand that sweeps in key order. */
function keyOf(rank: number): string {
  return `page:${String(rank).padStart(9, '0')}`;
}

function valueOf(write: number): Buffer {
  const start = (write * VALUE_BYTES) % (16 * MIB);
  return NOISE.subarray(start, start + VALUE_BYTES);
}

async function load(clients: readonly Redis[], isDone: (load: Load) => boolean): Promise<Load> {
  const [prng, startMs] = [createPrng(1), performance.now()];
  const draw = (): string =>
    keyOf(Math.floor((1 + (prng.uint32() / 2 ** 32) * (KEYS ** (1 - SKEW) - 1)) ** (1 / (1 - SKEW))));
  const counts: Load = { reads: 0, writes: 0, failed: 0, seconds: 0 };
  const run = async (client: Redis): Promise<void> => {
    while (!isDone(counts)) {
      const keys = Array.from({ length: PIPELINE }, draw);
      counts.reads += PIPELINE;
      if (counts.reads % PROGRESS_READS === 0)
        process.stderr.write(
          `${Math.round((counts.writes * VALUE_BYTES) / MIB)} MiB written, ${counts.failed} failed\n`,
        );
      const values = await Promise.all(keys.map((key) => client.getBuffer(key)));
      const missed = keys.filter((_, at) => values[at] === null);
      await Promise.all(missed.map((key) => client.set(key, valueOf(counts.writes++)).catch(() => counts.failed++)));
    }
  };
  await Promise.all(clients.map(run));
  return { ...counts, seconds: (performance.now() - startMs) / 1000 };
}

function connect(port: number | undefined): Redis {
  return new Redis(Number(port), '127.0.0.1', { enableAutoPipelining: true });
}

async function memoryField(client: Redis, pattern: RegExp): Promise<number> {
  return Number(pattern.exec(await client.info('memory'))?.[1]);
}

async function measureKvorum(dataDir: string): Promise<Load & { keys: number; stored: number; disk: number }> {
  const ports = await freePorts(6);
  const replicas = [0, 1, 2].map((at) => ({
    id: `n${at + 1}`,
    peer: `127.0.0.1:${ports[at + 3]}`,
    redis: `127.0.0.1:${ports[at]}`,
  }));
  const keyspaces = { default: { maxBytes: BOUND, eviction: POLICY } };
  const timing = { electionTimeoutMs: [1500, 3000] };
  const { topology } = loadTopology({
    text: JSON.stringify({ cluster: 'cache', dataDir, replicas, keyspaces, timing }),
  });
  const launcher = new Launcher({ topology, logger: silentLogger });
  await launcher.start();
  await launcher.until(() => [...launcher.replicas.values()].every(({ state }) => state === 'ready'));
  const [observer, clients] = [connect(ports[0]), ports.slice(0, 3).map(connect)];
  try {
    for (const client of clients)
      await until('a leader', async () => (await client.del('none').catch(() => null)) !== null);
    // The bound takes effect once the new cluster has reached its feature level.
    await until(
      'the stored bytes in INFO',
      async () => !Number.isNaN(await memoryField(observer, /stored_bytes=(\d+)/)),
    );
    const loading = load(clients, ({ writes }) => writes * VALUE_BYTES >= 10 * BOUND);
    const peak = { stored: 0, disk: 0 };
    while ((await Promise.race([loading, sleep(POLL_MS, null)])) === null) {
      peak.stored = Math.max(peak.stored, await memoryField(observer, /stored_bytes=(\d+)/));
      peak.disk = Math.max(peak.disk, directoryBytes(dataDir) / replicas.length);
    }
    return { ...(await loading), ...peak, keys: await observer.dbsize() };
  } finally {
    for (const client of [observer, ...clients]) client.disconnect();
    await launcher.stop();
  }
}

/** Sets `maxmemory` to what `keys` keys take, and runs the load on the emptied server. */
async function measureValkey(keys: number, reads: number): Promise<Load & { keys: number }> {
  const [port] = await freePorts(1);
  const server = spawn('valkey-server', ['--port', String(port), '--bind', '127.0.0.1', '--save', '']);
  process.once('exit', () => server.kill('SIGKILL'));
  await new Promise<void>((resolve) =>
    server.stdout.on('data', (chunk: Buffer) => String(chunk).includes('Ready to accept') && resolve()),
  );
  const [admin, clients] = [connect(port), [port, port, port].map(connect)];
  for (let at = 0; at < keys; at += PIPELINE)
    await Promise.all(Array.from({ length: PIPELINE }, (_, step) => admin.set(keyOf(at + step), valueOf(step))));
  const bytes = await memoryField(admin, /used_memory:(\d+)/);
  await admin.flushall('SYNC');
  await admin.config('SET', 'maxmemory', bytes, 'maxmemory-policy', POLICY);
  const result = { ...(await load(clients, (counts) => counts.reads >= reads)), keys: await admin.dbsize() };
  for (const client of [admin, ...clients]) client.disconnect();
  server.kill();
  return result;
}

function hitPercent({ reads, writes }: Load): number {
  return 100 * (1 - writes / reads);
}

function rowOf(system: string, result: Load & { keys: number }): Row {
  const { failed, keys, reads, seconds } = result;
  const rates = { 'hit rate %': hitPercent(result).toFixed(1), 'reads/s': Math.round(reads / seconds) };
  return { system, keys, ...rates, 'failed writes': failed };
}

mkdirSync(join(ROOT, '.out'), { recursive: true });
const folder = mkdtempSync(join(ROOT, '.out/cache-'));
try {
  const kvorum = await measureKvorum(folder);
  const valkey = await measureValkey(kvorum.keys, kvorum.reads);
  const peaks = {
    'peak stored / bound': (kvorum.stored / BOUND).toFixed(3),
    'peak disk per replica / bound': (kvorum.disk / BOUND).toFixed(1),
  };
  print([{ ...rowOf('Kvorum', kvorum), ...peaks }, rowOf('Valkey', valkey)], { policy: POLICY, boundMiB: BOUND / MIB });
  const holds = kvorum.failed === 0 && kvorum.stored <= 1.1 * BOUND && hitPercent(kvorum) >= hitPercent(valkey) - 5;
  if (!holds) process.exitCode = 1;
} finally {
  rmSync(folder, { recursive: true, force: true });
}
