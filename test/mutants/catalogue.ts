import { ADDRESS_MUTANTS } from './catalogue/addresses.js';
import { FLOOR_MUTANTS } from './catalogue/floors.js';
import { FOUNDING_MUTANTS } from './catalogue/founding.js';
import { PRIVATE_STATE_MUTANTS } from './catalogue/private-state.js';
import { RIGHTS_MUTANTS } from './catalogue/rights.js';
import { REPAIR_MUTANTS } from './catalogue/repair.js';
import type { Mutant } from './mutant.js';
import { APPLICATION_MUTANTS } from './catalogue/applications.js';
import { CONSENSUS_MUTANTS } from './catalogue/consensus.js';
import { DISK_MUTANTS } from './catalogue/disks.js';
import { DURABILITY_MUTANTS } from './catalogue/durability.js';
import { INVALIDATION_MUTANTS } from './catalogue/invalidation.js';
import { LEADERLESS_MUTANTS } from './catalogue/leaderless.js';
import { LEASE_MUTANTS } from './catalogue/leases.js';
import { LIFE_CYCLE_MUTANTS } from './catalogue/life-cycles.js';
import { LIGHT_MUTANTS } from './catalogue/light.js';
import { MEMBERSHIP_MUTANTS } from './catalogue/membership.js';
import { RECONCILER_MUTANTS } from './catalogue/reconciler.js';
import { FULL_SYNC_MUTANTS } from './catalogue/full-sync.js';
import { MERGING_MUTANTS } from './catalogue/merging.js';
import { ARCHIVE_MUTANTS } from './catalogue/archive.js';
import { REVERT_MUTANTS } from './catalogue/revert.js';
import { REWIND_CLIENT_MUTANTS } from './catalogue/rewind-clients.js';
import { CALM_MUTANTS } from './catalogue/calm.js';
import { MISSED_MUTANTS } from './catalogue/missed.js';
import { MIXED_MUTANTS } from './catalogue/mixed.js';
import { ORIGIN_MUTANTS } from './catalogue/origins.js';
import { READ_MUTANTS } from './catalogue/reads.js';
import { REDIS_MUTANTS } from './catalogue/redis.js';
import { REGRESSION_MUTANTS } from './catalogue/regressions.js';
import { RUN_STORE_MUTANTS } from './catalogue/runs.js';
import { SAFEGUARD_MUTANTS } from './catalogue/safeguards.js';
import { SEMISYNC_MUTANTS } from './catalogue/semisync.js';
import { SPLIT_MUTANTS } from './catalogue/splits.js';
import { STATE_MUTANTS } from './catalogue/state.js';
import { TRACKING_PROTOCOL_MUTANTS } from './catalogue/tracking-protocol.js';
import { TRANSFER_MUTANTS } from './catalogue/transfer.js';
import { UPGRADE_MUTANTS } from './catalogue/upgrades.js';
import { CACHE_MUTANTS } from './catalogue/caches.js';
import { ORDER_MUTANTS } from './catalogue/order.js';
import { HOST_MUTANTS } from './catalogue/hosts.js';

export type { Mutant } from './mutant.js';

/** Every known way in which the program could be wrong and seem right. */
export const MUTANTS: readonly Mutant[] = [
  ...DURABILITY_MUTANTS,
  ...RUN_STORE_MUTANTS,
  ...CONSENSUS_MUTANTS,
  ...READ_MUTANTS,
  ...MEMBERSHIP_MUTANTS,
  ...RECONCILER_MUTANTS,
  ...CALM_MUTANTS,
  ...STATE_MUTANTS,
  ...LEADERLESS_MUTANTS,
  ...ORIGIN_MUTANTS,
  ...FULL_SYNC_MUTANTS,
  ...MERGING_MUTANTS,
  ...SEMISYNC_MUTANTS,
  ...APPLICATION_MUTANTS,
  ...SPLIT_MUTANTS,
  ...MIXED_MUTANTS,
  ...FLOOR_MUTANTS,
  ...ARCHIVE_MUTANTS,
  ...REVERT_MUTANTS,
  ...REWIND_CLIENT_MUTANTS,
  ...UPGRADE_MUTANTS,
  ...REDIS_MUTANTS,
  ...MISSED_MUTANTS,
  ...LIGHT_MUTANTS,
  ...CACHE_MUTANTS,
  ...LEASE_MUTANTS,
  ...TRACKING_PROTOCOL_MUTANTS,
  ...INVALIDATION_MUTANTS,
  ...TRANSFER_MUTANTS,
  ...PRIVATE_STATE_MUTANTS,
  ...DISK_MUTANTS,
  ...REPAIR_MUTANTS,
  ...RIGHTS_MUTANTS,
  ...HOST_MUTANTS,
  ...FOUNDING_MUTANTS,
  ...ADDRESS_MUTANTS,
  ...LIFE_CYCLE_MUTANTS,
  ...SAFEGUARD_MUTANTS,
  ...ORDER_MUTANTS,
  ...REGRESSION_MUTANTS,
];

export function mutantOf(name: string): Mutant {
  const mutant = MUTANTS.find((candidate) => candidate.name === name);
  if (mutant === undefined) throw new Error(`there is no mutant ${name}`);
  return mutant;
}
