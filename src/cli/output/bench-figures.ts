// The cells that `kvorum bench` and `kvorum report` print beside a rate, in plain ASCII.

import type { Disturbance } from '../../lab/workload/disturbance.js';
import { percentOf, type Spread } from '../../lab/workload/spread.js';
import type { WarmUp } from '../../lab/workload/warm-up.js';

export function formatSpread(spread: Spread | null): string {
  const percent = spread === null ? null : percentOf(spread);
  return percent === null ? '-' : `+-${percent} %`;
}

export function formatCpu(us: number | null): string {
  return us === null ? '-' : us.toFixed(1);
}

export function formatMarks(warmUp: WarmUp | null, disturbance: Disturbance | null): string {
  const marks = [
    ...(warmUp?.isWarm === false ? ['COLD'] : []),
    ...(disturbance?.isDisturbed === true ? ['DISTURBED'] : []),
  ];
  return marks.join(', ') || '-';
}
