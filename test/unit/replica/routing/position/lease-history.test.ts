import t from 'tap';
import { toKvorumError } from '../../../../../src/base/errors/error.js';
import type { Keyspace, Lineage } from '../../../../../src/replica/router.js';
import { checkLeaseHistories, withLeaseHistory } from '../../../../../src/replica/routing/position/lease-history.js';
import { LineageTracker } from '../../../../../src/replica/routing/position/lineage-tracker.js';

function lineageWith(cluster: string | null, created: number, more: Partial<Lineage> = {}): Lineage {
  return { history: { cluster, created }, partitions: 1, isSplit: false, ...more };
}

function after(...recoveries: readonly (readonly [string, number])[]): Partial<Lineage> {
  return { recoveries: recoveries.map(([cluster, revision]) => ({ cluster, revision })) };
}

function trackerOf(lineage: Lineage): LineageTracker {
  const scheduler = { after: () => () => undefined };
  return new LineageTracker(lineage, {
    name: 'app',
    scheduler,
    waitMs: 1,
    hasIdentity: true,
  });
}

const keyspaceOf = (lineage: LineageTracker): Keyspace => ({ name: 'app', lineage }) as unknown as Keyspace;

t.test('a lease is refused where its keyspace or cluster was replaced, and not after a recovery', (t) => {
  const LOST = 'causal_history_lost';
  const AHEAD = 'dependencies_not_satisfied';
  for (const [where, lineage, code] of [
    ['its own history', lineageWith('aa', 7), null],
    ['a recreated keyspace', lineageWith('aa', 9), LOST],
    ['another cluster', lineageWith('bb', 7), LOST],
    ['a replica that has missed the creation', lineageWith('aa', 3), AHEAD],
    ['a replica without the identity', lineageWith(null, 7), AHEAD],
    ['after the recovery of a partition', lineageWith('aa', 9, { creation: 7 }), null],
    ['after two recoveries, with the lease between them', lineageWith('aa', 9, { creation: 3 }), null],
    ['a recreated keyspace after a recovery', lineageWith('aa', 12, { creation: 9 }), LOST],
    ['a recovered cluster', lineageWith('bb', 7, after(['aa', 7])), null],
    ['a survivor that has missed the creation, and repeats it', lineageWith('bb', 7, after(['aa', 4])), LOST],
    ['the same with an earlier revision', lineageWith('bb', 6, after(['aa', 4])), LOST],
    ['a survivor that has an older keyspace of the name', lineageWith('bb', 3, after(['aa', 4])), LOST],
    ['a cluster that was recovered twice', lineageWith('cc', 7, after(['aa', 7], ['bb', 20])), null],
    ['a keyspace that only the second recovery has kept', lineageWith('cc', 7, after(['bb', 20])), LOST],
    ['a creation that was repeated between two recoveries', lineageWith('cc', 7, after(['aa', 4], ['bb', 20])), LOST],
    ['a recreated keyspace in a recovered cluster', lineageWith('bb', 9, after(['aa', 7])), LOST],
  ] as const) {
    let found = null;
    try {
      checkLeaseHistories('aa.7', keyspaceOf(trackerOf(lineage)));
    } catch (error) {
      found = toKvorumError(error).code;
    }
    t.equal(found, code, where);
  }
  t.end();
});

t.test("a lease at a cluster's first start waits for the identity", (t) => {
  const tracker = trackerOf(lineageWith(null, 0));
  const named: string[] = [];
  withLeaseHistory(keyspaceOf(tracker), (history) => named.push(history));
  t.strictSame(named, []);
  tracker.follow(lineageWith('aa', 0));
  t.strictSame(named, ['aa.0']);
  t.end();
});
