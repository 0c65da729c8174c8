import t from 'tap';
import { checkClock, REVISION_MAX, revisionFloor, totalRevision } from '../../../src/base/revision-floor.js';

const NOW_MS = Date.UTC(2027, 0);
/** The floor at NOW_MS. Tokens that users have stored rest on it, so no release may lower it. */
const FLOOR = 441_849_600_000_000;

t.test('the floor follows from the time alone, and rises by two million per second', async (t) => {
  t.strictSame(
    [0, 7, FLOOR - 1].map((known) => revisionFloor(NOW_MS, known)),
    [FLOOR, FLOOR, FLOOR],
  );
  t.equal(revisionFloor(NOW_MS + 1000.5, 0), FLOOR + 2_000_000);
});

t.test('the floor is above the estimate for a backup from 1970, and exact until 2085', async (t) => {
  for (const nowMs of [Date.UTC(2023, 0), NOW_MS, Date.UTC(2085, 0) - 1]) {
    t.ok(revisionFloor(nowMs, 0) > 100 * nowMs + 1000 * 1e9);
    t.ok(revisionFloor(nowMs, 0) < REVISION_MAX);
  }
});

t.test('a revision that has overtaken the floor is passed by a margin', async (t) => {
  t.equal(revisionFloor(NOW_MS, FLOOR), FLOOR + 2e6);
  t.equal(revisionFloor(NOW_MS - 2000, FLOOR), FLOOR + 4e6);
  t.equal(revisionFloor(NOW_MS - 86_400_000, FLOOR + 5), FLOOR + 5 + 1e9);
});

t.test('a clock that is certainly wrong uses up no revisions, and an operator is told', async (t) => {
  for (const year of [1970, 2085, 9999]) {
    t.equal(revisionFloor(Date.UTC(year, 0), 3), revisionFloor(Date.UTC(2023, 0), 0));
    t.equal(revisionFloor(Date.UTC(year, 0), FLOOR), FLOOR + 1e9);
    t.throws(() => checkClock(Date.UTC(year, 0), 'n1'), new RegExp(`clock of n1 shows the year ${year}`));
  }
  t.doesNotThrow(() => checkClock(NOW_MS, 'n1'));
});

t.test('the revision of a keyspace is the sum of small revisions, and stays exact at the floor', async (t) => {
  const total = (revisions: readonly number[]): number => totalRevision(revisions.map((revision) => ({ revision })));
  t.strictSame([total([]), total([3, 0, 1e9]), total([FLOOR])], [0, 1e9 + 3, FLOOR]);
  for (const each of [FLOOR, REVISION_MAX, 2 ** 52 - 2]) {
    const revisions = Array.from({ length: 4096 }, () => each);
    t.ok(Number.isSafeInteger(total(revisions)));
    t.equal(total(revisions.with(77, each + 1)), total(revisions) + 1);
  }
});
