import { assertDefined } from '../../../base/assert.js';
import type { Revision } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { ChangeFeed } from '../../change-feed.js';
import type { Keyspace, Seen } from '../../router.js';

/** The position of a watch in one group: it has all changes up to the revision. */
export type WatchPosition = Seen & { readonly revision: Revision };

/** The position at a revision, with the semisync epoch that reveals whether a forced promotion discards it later. */
export function positionAt(revision: Revision, { epoch }: Pick<Keyspace, 'epoch'>): WatchPosition {
  return epoch === undefined ? { revision } : { revision, epoch };
}

/** One watched group, opened after all previously acknowledged writes were applied here. */
export interface Opened {
  readonly group: Keyspace;
  readonly feed: ChangeFeed;
  readonly next: Revision;
}

/** Opens a group just after the position `after`, or if that is null at its current revision. */
export function openedAt(group: Keyspace, after: WatchPosition | null, feed = feedOf(group)): Opened {
  return { group, feed, next: ((after?.revision ?? feed.last) + 1) as Revision };
}

/** The refusal of a position that another feed of a merging group has issued; null for any other position. */
export function foreignPosition({ feed, name }: Keyspace, after: WatchPosition | null): KvorumError | null {
  if (feed?.identity === undefined || after === null) return null;
  if (after.revision === 0 || (after.epoch === feed.identity && after.revision <= feed.last)) return null;
  const detail = `Each replica applies the writes of ${name} in its own order, so a watch resumes only at the same replica, and not after a restart, a repair or a split. Start over with state=true`;
  return new KvorumError('compacted', detail, { extra: { first_revision: feed.first, revision: feed.last } });
}

function feedOf({ feed }: Keyspace): ChangeFeed {
  return assertDefined(feed, 'the group is on this replica');
}

/**
 * Opens a group after a read that confirms that this replica is a connected member, and that the position `after` was
 * not lost to a restore or a forced promotion. A null `after` starts at the current revision. A merging group is
 * opened locally, also while it is cut off.
 */
export function openGroup(
  group: Keyspace,
  after: WatchPosition | null,
  onOpened: (opened: Opened) => void,
  onError: (error: KvorumError) => void,
): void {
  const feed = feedOf(group);
  const waiter = {
    onReadable: () => onOpened(openedAt(group, after, feed)),
    onError: (_token: number, error: KvorumError) => onError(error),
  };
  if (!group.can.order) return group.read('one', waiter, 0);
  const seen = after === null ? {} : { seen: after };
  if (group.can.writeQuorum) group.read('bounded', waiter, 0, { ...seen, maxStalenessMs: 0, here: true });
  else group.read('linearizable', waiter, 0, seen);
}
