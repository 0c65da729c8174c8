import t from 'tap';
import type { GroupId } from '../../../../src/base/brand.js';
import { exportedGroups } from '../../../../src/transfer/export/exported-groups.js';
import type { PlacedRecord } from '../../../../src/replica/control/metadata/records.js';

t.test('a data directory exports its present partitions, and names those that it lacks', async (t) => {
  const split = { config: { name: 'carts', partitions: 4 }, created: 7, database: 1000, isSplit: true };
  const groups = ['~system/0', 'default/0', 'carts~7/0', 'carts~7x4/0', 'carts~7x4.2/3', 'dropped~9/0'] as GroupId[];
  const { current, leftOut } = exportedGroups(
    groups,
    [split as unknown as PlacedRecord],
    [
      { name: 'default', partitions: 1 },
      { name: 'unwritten', engine: 'lww', partitions: 2 },
    ],
  );
  t.strictSame([...current], ['default/0', 'carts~7x4/0', 'carts~7x4.2/3']);
  t.matchStrict(leftOut, [
    { text: /^carts~7\/0, which is left over/ },
    { text: /^partitions 1, 2 of carts/ },
    { text: /^dropped~9/ },
  ]);
  t.equal(leftOut.length, 3);
});
