/**
 * The leaderless writes that only a retired data directory has, as when its disk was merely unmounted. The writes stay in
 * `set-aside`: the peers may have collected the tombstones of later deletes, so writing them again could revive deleted keys.
 */
import { replicaOf, type ReplicaId } from '../../../base/brand.js';
import type { Logger } from '../../../base/logger.js';
import { isLeaderless, type AnyMember } from '../../groups/any-member.js';

const DETAIL =
  'The returned data directory may hold writes that no other replica has: `kvorum export` reads its entry in set-aside';

/** Logs each group with local writes that peers may lack. Call it before the directory is set aside. */
export function warnOfUnsentWrites(self: ReplicaId, members: Iterable<AnyMember>, logger: Logger): void {
  for (const member of members) {
    if (isLeaderless(member) && member.core.unreplicated().some(({ origin }) => replicaOf(origin) === self))
      logger.warn('writes_not_returned', { group: member.group, detail: DETAIL });
  }
}
