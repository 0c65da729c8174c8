import { readFileSync } from 'node:fs';

/** The unit of the times in /proc. */
const CLOCK_TICK_MS = 10;

/** The CPU time of a process; 0 without /proc. */
export function cpuMsOf(pid: number | undefined): number {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    const [user, system] = stat
      .slice(stat.lastIndexOf(')') + 2)
      .split(' ')
      .slice(11);
    return (Number(user) + Number(system)) * CLOCK_TICK_MS;
  } catch {
    return 0;
  }
}

/**
 * Returns a probe for a run that begins now. The run hangs once it has used `cpuMsMax`, or no CPU time since the last probe. By wall
 * time, a busy machine would make any mutant look noticed.
 */
export function hangProbe(cpuMs: () => number, cpuMsMax: number): () => boolean {
  const beganMs = cpuMs();
  let lastMs = beganMs;
  return () => {
    const beforeMs = lastMs;
    lastMs = cpuMs();
    return lastMs === beforeMs || lastMs - beganMs >= cpuMsMax;
  };
}
