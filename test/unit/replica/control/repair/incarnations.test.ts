import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import {
  continues,
  currentDirectoryId,
  HELD_MS,
  isRetired,
  obstacleTo,
  replaced,
  type Replacements,
} from '../../../../../src/replica/control/repair/incarnations.js';

const [n1, n2] = [replicaId('n1'), replicaId('n2')];
const NONE: Replacements = { table: { epoch: 0, replicas: [] }, rebuilding: null, recent: [], revision: null };

/** Replaces the directory of n1 `count` times, a second apart: f0 by f1, and so on. */
function replacedTimes(count: number, prefix = 'f'): Replacements {
  let record = NONE;
  for (let at = 1; at <= count; at++)
    record = replaced(record, { id: n1, folder: `${prefix}${at}`, before: [`${prefix}${at - 1}`] }, 1000 * at);
  return record;
}

t.test('only directories that were replaced count as retired', async (t) => {
  const { table } = replacedTimes(2);
  t.equal(currentDirectoryId(table, 'n1'), 'f2');
  t.strictSame(
    ['f0', 'f1', 'f2', 'other', null].map((folder) => isRetired(table, 'n1', folder)),
    [true, true, false, false, false],
  );
  t.strictSame([currentDirectoryId(table, 'n2'), isRetired(table, 'n2', 'f0')], [null, false]);
});

t.test('a table is adopted only if it continues the known one', async (t) => {
  const known = replacedTimes(2).table;
  t.ok(continues(replacedTimes(3).table, known));
  t.ok(continues(replacedTimes(100).table, known), 'also when the known directory is no longer remembered');
  t.notOk(continues(known, known));
  t.notOk(continues(replacedTimes(1).table, known));
  t.notOk(continues(replacedTimes(3, 'g').table, known), 'the table of another cluster');
});

t.test('one replica is replaced at a time, and one that keeps coming back empty is held', async (t) => {
  const once = replacedTimes(1);
  t.matchStrict(obstacleTo(once, n2, [n1, n2], 2000), /n1 is still being rebuilt/);
  t.equal(obstacleTo(once, n2, [n2], 2000), null, 'a removed replica blocks no other');
  t.equal(obstacleTo(once, n1, [n1, n2], 2000), null, 'the disk may be lost again during the rebuild');
  const often = { ...replacedTimes(3), rebuilding: null };
  t.matchStrict(obstacleTo(often, n1, [n1, n2], 4000), /is held until 1970-01-01T01:00:01/);
  t.equal(obstacleTo(often, n2, [n1, n2], 4000), null);
  t.equal(obstacleTo(often, n1, [n1, n2], HELD_MS + 1000), null);
});
