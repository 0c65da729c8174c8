import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { LoadGenerator } from '../../src/lab/workload/run.js';
import { hasFlushed } from '../../src/lab/workload/servers.js';
import { argument, checkUsage } from '../arguments.js';
import { settingsOf, SHAPES } from './engine-load.js';
import { print } from './output.js';
import { kvorum } from './peers/systems.js';
import { processorUs } from './processes.js';
import { generated, warm, WARM_UP_OPTION } from './rounds.js';

/**
 * Where the processor time of three raft replicas goes, the kernel and V8's threads included. Needs Linux perf, and the right to see the
 * kernel's stacks.
 */
checkUsage(`[--seconds 8] ${WARM_UP_OPTION}`);

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const SECONDS = Number(argument('seconds') ?? 8);
const run = promisify(execFile);

/** A sample counts for the first of these that is on its stack. A function that V8 has inlined counts for its caller. */
const PARTS = Object.entries({
  'compiling JavaScript': /compiler::|Compiler::/,
  'collecting garbage': /Scaveng|Marking|MarkCompact|Sweep|Evacuat|CollectGarbage/,
  checkpoints: /inSlices|#changesOf|mdb_|\/lmdb\//,
  'sockets, in the kernel': /tcp_|sock_/,
  'log files, in the kernel': /ext4|sys_fdatasync|sys_pwrite/,
  'waking threads, in the kernel': /epoll|futex|eventfd|schedule/,
  checksums: /crc32/,
  'keys: looking up, applying, replies': /#held |JS:.find |applyBatch |onReadable |JS:.serve /,
  'parsing requests, batching': /#process |JS:.dispatch /,
  'Raft, frames, streams, event loop': /(?:)/,
});

/** Percent of the samples, by part. */
async function sharesOf(file: string): Promise<Record<string, string>> {
  const { stdout } = await run('perf', ['script', '-i', file, '-F', 'ip,sym'], { maxBuffer: 2 ** 29 });
  const stacks = stdout.split('\n\n').filter((stack) => stack.trim() !== '');
  const found = stacks.map((stack) => PARTS.find(([, pattern]) => pattern.test(stack))?.[0]);
  const share = (part: string): number => (100 * found.filter((name) => name === part).length) / found.length;
  return Object.fromEntries(PARTS.map(([part]) => [part, `${share(part).toFixed(0)} %`]));
}

mkdirSync(join(ROOT, '.out'), { recursive: true });
const folder = mkdtempSync(join(ROOT, '.out/profile-'));
const nodeFlags = ['--perf-basic-prof-only-functions', '--no-logfile-per-isolate', `--logfile=${folder}/v8.log`];
const cluster = await kvorum(1, { nodeFlags }).start(folder);
const generator = new LoadGenerator(1);
const { nodes = [], pids, port } = cluster;
const [pid = 0] = pids;
const endpoints = [{ host: '127.0.0.1', port, name: 'leader' }];

async function profile(shape: (typeof SHAPES)[number], readShare: number): Promise<Record<string, string>> {
  const settings = { ...settingsOf('default', shape, readShare, SECONDS), warmUpSeconds: 0 };
  const file = join(folder, 'perf.data');
  await generator.run({ ...settings, seconds: 1 }, endpoints); // Each concurrency takes paths of its own.
  const beforeUs = processorUs(pid);
  const [{ operations }] = await Promise.all([
    generator.run(settings, endpoints),
    run('perf', ['record', '-g', '-F', '999', '-o', file, '-p', String(pid), '--', 'sleep', String(SECONDS)]),
  ]);
  const usedUs = processorUs(pid) - beforeUs;
  return {
    'µs per operation': (usedUs / operations).toFixed(1),
    'cores in use': (usedUs / SECONDS / 1e6).toFixed(2),
    ...(await sharesOf(file)),
  };
}

try {
  const servers = { pids, hasFlushed: () => hasFlushed(nodes, null, 'default') };
  for (const reads of [0, 1]) {
    await warm([
      generated('kvorum', generator, servers, settingsOf('default', SHAPES[2], reads, 1), async () => endpoints),
    ]);
  }
  const columns: [name: string, cells: Record<string, string>][] = [];
  for (const shape of SHAPES) {
    columns.push([`write, ${shape.name}`, await profile(shape, 0)]);
    if (shape.pipeline > 1) columns.push([`read, ${shape.name}`, await profile(shape, 1)]);
  }
  const rows = Object.keys(columns[0]?.[1] ?? {}).map((part) => ({
    part,
    ...Object.fromEntries(columns.map(([name, cells]) => [name, cells[part] ?? ''])),
  }));
  print(rows, { what: 'profile', seconds: SECONDS });
} finally {
  await generator.close();
  await cluster.stop();
  rmSync(folder, { recursive: true, force: true });
  rmSync(`/tmp/perf-${pid}.map`, { force: true }); // Where V8 names its functions for perf.
}
