import t from 'tap';
import { ScanCursors } from '../../../src/commands/scan-cursors.js';

t.test('a scan that waits goes on after any number of steps of others, also through its position', async (t) => {
  const cursors = new ScanCursors();
  const waiting = cursors.advance(0, 'k7');
  for (let from = 0, step = 0; step < 50_000; step++) from = cursors.advance(from, `k${step}`);
  t.equal(cursors.find(waiting), 'k7');
  for (let abandoned = 0; abandoned < 50_000; abandoned++) cursors.advance(0, `j${abandoned}`);
  t.equal(cursors.find(waiting), 'k7', 'nor do scans that were given up end it');
});

t.test('a cursor may be used again', async (t) => {
  const cursors = new ScanCursors();
  const first = cursors.advance(0, 'b');
  const second = cursors.advance(first, 'c');
  t.equal(cursors.find(first), 'b');
  t.equal(cursors.advance(second, null), 0);
  t.equal(cursors.find(second), 'c', 'also that of the last page');
  t.not(cursors.advance(0, 'c', '1,2'), second, 'a scan of other partitions has other cursors');
});

t.test('the memory of waiting scans is bounded: the oldest is forgotten', async (t) => {
  const cursors = new ScanCursors(10_000);
  const all = Array.from({ length: 100 }, (_, at) => cursors.advance(0, `key${at}`));
  const found = all.filter((cursor) => cursors.find(cursor) !== undefined);
  t.ok(found.length > 20 && found.length < 50, `${found.length} of 100 are kept`);
  t.strictSame(found, all.slice(-found.length), 'the newest ones');
});
