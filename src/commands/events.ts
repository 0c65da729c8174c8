/** Names the keyspace events of the changes in a history. */
import { EXPIRED_EVENT, type Cause, type Change } from '../kv/history.js';
import type { KeyNotice, Operation } from '../kv/types.js';
import { EVENT } from './values.js';

function isCreation({ item, revision }: Change): boolean {
  return item?.createRevision === revision;
}

/** The events of operations, which equal those of the commands that have them as their form. */
function* eventsOfOperations(operations: readonly Operation[], changes: readonly Change[]): Generator<KeyNotice> {
  const changed = new Set(changes.map(({ key }) => key));
  const absent = new Set(changes.filter(isCreation).map(({ key }) => key));
  for (const operation of operations) {
    const { key, op } = operation;
    if (op === 'get' || !changed.has(key)) continue;
    if (op === 'delete') {
      if (!absent.has(key)) yield [EVENT.del, key];
      absent.add(key);
      continue;
    }
    if (absent.delete(key)) yield [EVENT.created, key];
    yield [op === 'put' ? EVENT.set : op === 'append' ? EVENT.append : EVENT.incrby, key];
    if (op === 'put' && (operation.ttlMs ?? operation.expiresAtMs) !== undefined) yield [EVENT.expire, key];
  }
}

/** The keyspace events of one revision, in their order. Without a cause they are inferred from the changes. */
export function eventsOf(changes: readonly Change[], cause: Cause | null): Iterable<KeyNotice> {
  if (cause !== null) return 'events' in cause ? cause.events : eventsOfOperations(cause.operations, changes);
  return changes.flatMap((change): KeyNotice[] => {
    const { hasExpired, item, key } = change;
    if (item === null) return [[hasExpired === true ? EXPIRED_EVENT : EVENT.del, key]];
    // The change of a collection does not tell which command caused it.
    const events = item.type === undefined ? [EVENT.set] : [];
    return (isCreation(change) ? [EVENT.created, ...events] : events).map((event) => [event, key]);
  });
}
