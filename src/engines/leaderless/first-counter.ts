import { replicaOf } from '../../base/brand.js';
import type { GossipDigest } from './messages.js';
import type { LeaderlessState } from './state.js';

/** The counters left to a group of half the size, which is the largest that new members can outnumber. */
const COUNTERS_PER_DOUBLING = 2 ** 35;

/** Scales the wall clock to stay within the clock jump that peers admit, until about the year 2070. */
const MS_PER_COUNTER = 8;

/**
 * The counter that the first write of a seemingly new group must exceed. A member that has not reported may hold an older
 * history, and would refuse a batch at or below its collection point (rule G6). That history may have begun in the same
 * way, so the result rises with the size of the group and with the time.
 */
export function firstCounterFloor(state: LeaderlessState, wallMs: number): number {
  if ([...state.peers.values()].every(({ hadClockZero }) => hadClockZero)) return 0;
  const doublings = Math.ceil(Math.log2(state.peers.size + 1));
  const floor = doublings * COUNTERS_PER_DOUBLING + Math.max(0, wallMs) / MS_PER_COUNTER;
  return Math.floor(Math.min(floor, state.options.limits.clockJump / 2));
}

/** Notes the members without a history. A digest's watermarks name all members whose clocks its sender has received. */
export function noteClocks({ clock, peers }: LeaderlessState, { watermarks }: GossipDigest): void {
  if (clock.value > 0) return;
  for (const { origin } of watermarks) {
    const peer = peers.get(replicaOf(origin));
    if (peer !== undefined) peer.hadClockZero = true;
  }
}
