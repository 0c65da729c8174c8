import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { arch, cpus, platform, release, totalmem } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { systemClock } from '../../base/clock.js';
import { VERSION } from '../../version.js';

/** The machine and build of a measurement, without which figures cannot be compared. */
export interface Machine {
  /** The time of the measurement in ISO 8601, UTC. */
  readonly date: string;
  readonly version: string;
  /** The generator's git commit, with `-dirty` for local changes; null outside a checkout. */
  readonly commit: string | null;
  readonly node: string;
  readonly cpu: string;
  readonly cores: number;
  readonly memoryGiB: number;
  readonly system: string;
}

export function describeMachine(): Machine {
  const processors = cpus();
  return {
    date: new Date(systemClock.wallMs()).toISOString(),
    version: VERSION,
    commit: commitOf(dirname(fileURLToPath(import.meta.url))),
    node: process.version,
    cpu: processors[0]?.model.trim() ?? 'unknown',
    cores: processors.length,
    memoryGiB: Math.round(totalmem() / 1024 ** 3),
    system: `${platform()} ${release()} ${arch()}`,
  };
}

/** The git commit of `directory`; null unless it is in a checkout of Kvorum itself. */
export function commitOf(directory: string): string | null {
  try {
    const root = git(directory, 'rev-parse', '--show-toplevel');
    const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { name?: unknown };
    return manifest.name === 'kvorum' ? git(directory, 'describe', '--always', '--dirty', '--exclude=*') : null;
  } catch {
    return null;
  }
}

function git(directory: string, ...args: string[]): string {
  return execFileSync('git', ['-C', directory, ...args], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
  }).trim();
}
