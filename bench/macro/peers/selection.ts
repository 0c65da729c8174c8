import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { argument } from '../../arguments.js';
import { OUTPUT } from '../engine-load.js';
import { archived } from './archived.js';
import { etcd, kvorum, kvorumOn, otherKvorum, redis, valkey, type RunningSystem, type SystemSpec } from './systems.js';

/** The usage of a program that calls `chosenSystems`. */
export const SYSTEM_OPTIONS = '[--only kvorum,valkey] [--other <directories of builds>] [--node <executables>]';

/**
 * The builds of `--other`, this build on each Node.js of `--node`, and the installed systems that `--only` names.
 * Without `--only`: this build and `peers`, with Redis in place of a missing Valkey. Beside `kvorum-archived` alone,
 * the other builds get an archiver too.
 */
export function chosenSystems(peers: readonly SystemSpec[]): SystemSpec[] {
  const systemOf = argument('only') === 'kvorum-archived' ? archived : undefined;
  const others = [
    ...(argument('other')
      ?.split(',')
      .map((folder) => otherKvorum(folder, systemOf)) ?? []),
    ...(argument('node')?.split(',').map(kvorumOn) ?? []),
  ];
  const defaults = [kvorum(1), ...peers.map((spec) => (spec === valkey && spec.version() === null ? redis : spec))];
  const names = [
    ...(argument('only')?.split(',') ?? defaults.map(({ name }) => name)),
    ...others.map(({ name }) => name),
  ];
  const known = [kvorum(1), kvorum(3), archived(), ...others, valkey, redis, etcd];
  const systems = known.filter((spec) => names.includes(spec.name) && spec.version() !== null);
  for (const name of names) {
    if (!systems.some((spec) => spec.name === name)) process.stderr.write(`${name} is not installed: left out\n`);
  }
  return systems;
}

/** Runs `measure` against a system that starts empty, and removes the system's data afterwards. */
export async function withSystem<Running extends Pick<RunningSystem, 'stop'>, T>(
  spec: { start(folder: string): Promise<Running> },
  measure: (running: Running, folder: string) => Promise<T>,
): Promise<T> {
  const folder = mkdtempSync(join(OUTPUT, 'peers-'));
  const running = await spec.start(folder);
  try {
    return await measure(running, folder);
  } finally {
    await running.stop();
    rmSync(folder, { recursive: true, force: true });
  }
}
