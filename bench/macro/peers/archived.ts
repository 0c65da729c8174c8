import { spawn, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import type { Overview } from '../../../src/transfer/archive/cluster/overview.js';
import { EXECUTABLE, kvorum, processesOf, type RunningSystem, type SystemSpec } from './systems.js';

/** Runs the command line in the heap that suffices for an archive of any size. */
export const SMALL_HEAP = ['--max-old-space-size=256', EXECUTABLE] as const;

/** Waits until the archive can restore the present moment. */
export async function caughtUp(target: string): Promise<Overview> {
  for (const now = new Date().toISOString(); ; await sleep(1000)) {
    const { status, stdout } = spawnSync(process.execPath, [EXECUTABLE, 'archive', 'show', target, '-o', 'json']);
    const overview = status === 0 ? (JSON.parse(stdout.toString()) as Overview) : null;
    if (overview !== null && (overview.restorable.at(-1)?.to ?? '') >= now) return overview;
  }
}

export async function startArchiver(
  target: string,
  { nodes = [] }: RunningSystem,
): Promise<Pick<RunningSystem, 'pids' | 'stop'>> {
  const args = [...SMALL_HEAP, 'archive', 'run', target, '--node', nodes.join(',')];
  const archiver = processesOf([spawn(process.execPath, args, { stdio: 'inherit' })]);
  await caughtUp(target);
  return archiver;
}

/** `kvorum-processes` with an archiver that writes to a directory. The archiver counts as one of its processes. */
export const archived: SystemSpec = {
  ...kvorum(3),
  name: 'kvorum-archived',
  start: async (folder, hasLeases) => {
    const target = join(folder, 'archive');
    const running = await kvorum(3).start(folder, hasLeases);
    const archiver = await startArchiver(target, running);
    const stop = async (): Promise<void> => {
      const { bytes, gaps, objects } = await caughtUp(target);
      process.stderr.write(`the archive has ${bytes} bytes in ${objects} objects, and ${gaps.length} gaps\n`);
      await archiver.stop();
      await running.stop();
    };
    return { ...running, pids: [...running.pids, ...archiver.pids], stop };
  },
};

const PIPELINE = 500;

export async function writeKeys(
  port: number,
  count: number,
  pair: (at: number) => readonly [string, Buffer | string],
): Promise<void> {
  const redis = new Redis(port, '127.0.0.1');
  for (let done = 0; done < count; done += PIPELINE)
    await Promise.all(
      Array.from({ length: Math.min(PIPELINE, count - done) }, (_, at) => redis.set(...pair(done + at))),
    );
  redis.disconnect();
}
