import t from 'tap';
import { keptCommand } from '../../../../src/replica/routing/kept-command.js';

t.test('a held command keeps its own bytes, and not the pipeline around them', async (t) => {
  const received = new Uint8Array(65_536).fill(7);
  const value = received.subarray(10, 12);
  const list = [{ name: 'rpush', args: Array.from({ length: 300 }, () => value) }];
  const { calls, operations } = keptCommand({
    operations: [{ op: 'put', key: 'k', value }],
    calls: { list, keyBytes: 1, valueBytes: 2 },
  });
  received.fill(0);
  const kept = [
    ...operations.flatMap((each) => ('value' in each ? [each.value] : [])),
    ...(calls?.list[0]?.args ?? []),
  ];
  t.strictSame([kept.length, ...new Set(kept.map((each) => each.join()))], [301, '7,7']);
  t.strictSame([kept[0]?.buffer.byteLength, kept[1]?.buffer.byteLength], [2, 2]);
});
