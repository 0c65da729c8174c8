import { spawn, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import type { Overview } from '../../../src/transfer/archive/cluster/overview.js';
import { EXECUTABLE, kvorum, processesOf, type RunningSystem, type SystemSpec } from './systems.js';

const HEAP_FLAG = '--max-old-space-size=256';
/** Runs the command line in the heap that suffices for an archive of any size. */
export const SMALL_HEAP = [HEAP_FLAG, EXECUTABLE] as const;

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
  executable = EXECUTABLE,
): Promise<Pick<RunningSystem, 'pids' | 'stop'>> {
  const args = [HEAP_FLAG, executable, 'archive', 'run', target, '--node', nodes.join(',')];
  const archiver = processesOf([spawn(process.execPath, args, { stdio: 'inherit' })]);
  await caughtUp(target);
  return archiver;
}

/** `kvorum-processes` with an archiver of the same build, which writes to a directory and counts as one of its processes. */
export function archived(executable = EXECUTABLE): SystemSpec {
  const cluster = kvorum(3, { executable });
  const start: SystemSpec['start'] = async (folder, hasLeases) => {
    const target = join(folder, 'archive');
    const running = await cluster.start(folder, hasLeases);
    const archiver = await startArchiver(target, running, executable);
    const stop = async (): Promise<void> => {
      const { bytes, gaps, objects } = await caughtUp(target);
      process.stderr.write(`the archive has ${bytes} bytes in ${objects} objects, and ${gaps.length} gaps\n`);
      await archiver.stop();
      await running.stop();
    };
    return { ...running, pids: [...running.pids, ...archiver.pids], stop };
  };
  return { ...cluster, name: 'kvorum-archived', start };
}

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
