/**
 * The rack rule of client writes: W followers count only in W racks other than the leader's, or in all other racks if the
 * members have fewer. The rule only delays commits, so promotions, which count members, stay safe whatever racks a leader knows.
 */
import { indexAfter, type LogIndex } from '../../base/brand.js';
import { byRack, type Racks } from '../racks.js';
import { followersIn } from './active-members.js';
import type { PlacedQuorum } from './messages.js';
import type { Progress } from './progress.js';
import type { SemisyncState } from './state.js';

/** For each rack that the write quorum needs, the highest value among its followers. */
function neededRacks(
  state: SemisyncState,
  racks: Racks,
  config: PlacedQuorum,
  valueOf: (each: Progress) => number,
): number[] {
  const { self } = state;
  const values = new Map(followersIn(state, config).map((each) => [each.peer, valueOf(each)]));
  return byRack([self, ...values.keys()], racks)
    .filter((rack) => !rack.includes(self))
    .map((rack) => Math.max(...rack.map((peer) => values.get(peer) ?? 0)))
    .sort((one, other) => other - one)
    .slice(0, config.writeQuorum);
}

/** The number of followers that satisfy `holds`, but below the write quorum by each rack that is missing. */
export function countByRacks(state: SemisyncState, config: PlacedQuorum, holds: (each: Progress) => boolean): number {
  const count = followersIn(state, config).filter(holds).length;
  const { racks } = state.options;
  if (racks?.areShared !== true) return count;
  const missing = neededRacks(state, racks, config, (each) => Number(holds(each))).filter(
    (value) => value === 0,
  ).length;
  return missing === 0 ? count : Math.min(count, config.writeQuorum - missing);
}

/**
 * Lowers `upTo` to the last entry before the first write after `from` that is in too few racks. Other entries need only
 * their number of followers, so that an operator can lower the write quorum, or replace the members of a lost rack.
 */
export function limitByRacks(state: SemisyncState, config: PlacedQuorum, from: LogIndex, upTo: LogIndex): LogIndex {
  const { racks } = state.options;
  if (racks?.areShared !== true) return upTo;
  const spread = Math.min(upTo, ...neededRacks(state, racks, config, ({ match }) => match));
  let last = Math.max(from, spread) as LogIndex;
  while (last < upTo && state.log.at(indexAfter(last)).kind !== 'commands') last = indexAfter(last);
  return last;
}
