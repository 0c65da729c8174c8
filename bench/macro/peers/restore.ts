// The size of an archive, and the time to restore it into a new cluster, with the archiver and the restore in a heap of 256 MiB.
// The log has the SETs and jobs of `--minutes` of light-load.ts, but they are sent as fast as possible, which batches them more.

import { spawn } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { join } from 'node:path';
import { checkUsage, numberArgument } from '../../arguments.js';
import { print } from '../output.js';
import { caughtUp, SMALL_HEAP, startArchiver, writeKeys } from './archived.js';
import { JobLoad } from './jobs.js';
import { withSystem } from './selection.js';
import { kvorum } from './systems.js';

checkUsage('[--mib 1024] [--value-bytes 1024] [--minutes 60]');

const MIB = numberArgument('mib', 1024);
const VALUE_BYTES = numberArgument('value-bytes', 1024);
const MINUTES = numberArgument('minutes', 60);
const LIGHT = { writes: 200 * 60 * MINUTES, jobs: 50 * 60 * MINUTES, keys: 5000, valueBytes: 256 } as const;

async function secondsOf(...args: readonly string[]): Promise<string> {
  const startMs = performance.now();
  const [exit] = (await once(
    spawn(process.execPath, [...SMALL_HEAP, ...args], { stdio: ['ignore', 2, 2] }),
    'exit',
  )) as [number];
  if (exit !== 0) throw new Error(`kvorum ${args.join(' ')} has failed`);
  return `${((performance.now() - startMs) / 1000).toFixed(1)} s`;
}

await withSystem(kvorum(1), async (running, folder) => {
  const target = join(folder, 'archive');
  await writeKeys(running.port, (MIB * 1024 * 1024) / VALUE_BYTES, (at) => [`data:${at}`, randomBytes(VALUE_BYTES)]);
  const archiver = await startArchiver(target, running);
  const before = await caughtUp(target);
  await writeKeys(running.port, LIGHT.writes, () => [
    `key:${randomInt(LIGHT.keys)}`,
    randomBytes(LIGHT.valueBytes / 2).toString('hex'),
  ]);
  const jobs = new JobLoad(running.port, 100);
  for (let done = 0; done < LIGHT.jobs;) done += (await jobs.run(1)).operations;
  await jobs.close();
  const { bytes, gaps } = await caughtUp(target);
  await archiver.stop();
  await running.stop();
  const verify = await secondsOf('archive', 'verify', target);
  const restore = await withSystem(kvorum(1), ({ nodes = [] }) =>
    secondsOf('restore', target, '--node', nodes.join(',')),
  );
  const megabytes = (size: number): string => `${Math.round(size / 1e6)} MB`;
  const row = {
    snapshot: megabytes(before.bytes),
    log: megabytes(bytes - before.bytes),
    gaps: gaps.length,
    verify,
    restore,
  };
  print([row], { mib: MIB, valueBytes: VALUE_BYTES, minutes: MINUTES });
});
