import type { ReplicaId } from '../../base/brand.js';
import type { Patience } from './patience.js';

interface Timers {
  readonly tick: number;
  readonly leader: ReplicaId | null;
  electionElapsed: number;
  readonly patience: Patience;
  readonly options: { readonly electionTicks: readonly [min: number, max: number] };
}

/**
 * The link to `peer` has closed. If that is the leader, its process has most likely ended, and the shortest election timeout counts as passed:
 * this member grants votes, and stands after what its own timeout is longer. A leader that is there after all is in touch with the others, which
 * refuse, and its next heartbeat starts the time anew.
 */
export function onLinkLost(timers: Timers, peer: ReplicaId): void {
  const { leader, options, patience, tick } = timers;
  if (peer !== leader) return;
  timers.electionElapsed = Math.max(timers.electionElapsed, options.electionTicks[0]);
  patience.countAsLasting(tick);
}
