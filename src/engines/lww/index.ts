import type { LeaderlessOptions } from '../leaderless/events.js';
import { createLeaderless } from '../leaderless/index.js';
import type { Leaderless } from '../leaderless/leaderless.js';
import type { DeliveryPolicy } from '../leaderless/policy.js';
import { causalPolicy } from '../causal/index.js';

/** Last-writer-wins delivery: a batch waits only for the earlier batches of its own origin. */
export const lwwPolicy: DeliveryPolicy = {
  engine: 'lww',
  waitsFor: () => null,
};

/** The batches that `isCausal` selects also wait for their dependencies. */
export function createLww(options: LeaderlessOptions, isCausal?: (payload: Uint8Array) => boolean): Leaderless {
  return createLeaderless(options, {
    engine: 'lww',
    waitsFor: (batch, position) =>
      (isCausal?.(batch.payload) === true ? causalPolicy : lwwPolicy).waitsFor(batch, position),
  });
}
