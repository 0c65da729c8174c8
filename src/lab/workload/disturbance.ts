/** The machine's CPU time since boot, summed over its cores. */
export interface MachineTime {
  /** All time, idle time included. */
  readonly totalUs: number;
  readonly userUs: number;
  /** The time for which the hypervisor ran other guests. */
  readonly stealUs: number;
}

/** The shares of the machine's CPU time that a measurement did not have for itself. */
export interface Disturbance {
  /** The user time of other processes; null if it cannot be told from that of the servers. */
  readonly others: number | null;
  readonly steal: number;
  readonly isDisturbed: boolean;
}

/** Limit on the sum of both shares. A smaller loss is within the spread of undisturbed runs. */
export const DISTURBANCE_MAX = 0.1;
/** proc(5) reports CPU time in ticks of 10 ms, whatever the kernel's timer frequency. */
export const TICK_US = 10_000;
/** The least CPU time that is judged: in fewer ticks, rounding alone could exceed the limit. */
const JUDGED_US_MIN = 50 * TICK_US;

/** Parses the first line of Linux's /proc/stat; returns null for any other text. */
export function parseMachineTime(text: string): MachineTime | null {
  // The guest times after these eight fields are part of the user times already.
  const fields = /^cpu((?: +\d+){8})/.exec(text)?.[1]?.trim().split(/ +/);
  if (fields === undefined) return null;
  const times = fields.map((ticks) => Number(ticks) * TICK_US);
  const [user = 0, nice = 0] = times;
  return { totalUs: times.reduce((sum, us) => sum + us), userUs: user + nice, stealUs: times[7] ?? 0 };
}

/**
 * Judges the interval between two readings, in which the generator and the local servers had `ownUserUs` of user time.
 * System time is ignored, because the kernel's threads spend theirs on the load's own fsyncs and packets. Returns null
 * for an interval that is too short.
 */
export function disturbanceOf(before: MachineTime, after: MachineTime, ownUserUs: number | null): Disturbance | null {
  const totalUs = after.totalUs - before.totalUs;
  if (totalUs < JUDGED_US_MIN) return null;
  const shareOf = (us: number): number => Math.round((1000 * Math.max(0, us)) / totalUs) / 1000;
  const others = ownUserUs === null ? null : shareOf(after.userUs - before.userUs - ownUserUs);
  const steal = shareOf(after.stealUs - before.stealUs);
  return { others, steal, isDisturbed: (others ?? 0) + steal > DISTURBANCE_MAX };
}
