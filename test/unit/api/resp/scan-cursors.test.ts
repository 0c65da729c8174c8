import t from 'tap';
import { ScanCursors } from '../../../../src/api/resp/scan-cursors.js';
import { openRespSession } from '../../../fixtures/resp-session.js';

function cursorOf(reply: string): string {
  return /^\*2\r\n\$\d+\r\n(\d+)\r\n/.exec(reply)?.[1] ?? reply;
}

t.test('a cursor of another replica, or of before a restart, is refused', async (t) => {
  const [one, other] = [await openRespSession(t), await openRespSession(t)];
  for (const { client } of [one, other]) {
    for (let at = 0; at < 50; at++) await client.ask('SET', `key${at}`, 'v');
    // Both have handed out as many cursors.
    for (let cursor = '0', step = 0; step < 4; step++)
      cursor = cursorOf(await client.ask('SCAN', cursor, 'COUNT', '5'));
  }
  const cursor = cursorOf(await one.client.ask('SCAN', '0', 'COUNT', '5'));
  t.matchStrict(cursor, /^[1-9]\d*$/);
  t.ok(Number.isSafeInteger(Number(cursor)), 'a number for clients that know doubles only');
  t.matchStrict(await other.client.ask('SCAN', cursor), /^-ERR invalid cursor: .*another replica.*before a restart/);
  t.matchStrict(await one.client.ask('SCAN', cursor, 'COUNT', '100'), /^\*2\r\n\$1\r\n0\r\n\*45\r\n/);
});

t.test('a scan that waits goes on after any number of steps of others', (t) => {
  const cursors = new ScanCursors();
  const waiting = cursors.add('default', 'm', 0);
  for (let from = 0, step = 0; step < 50_000; step++) from = cursors.add('default', `k${step}`, from);
  t.equal(cursors.find(waiting, 'default'), 'm');
  t.equal(cursors.find(waiting, 'other'), undefined, 'a cursor is of one keyspace');
  for (let abandoned = 0; abandoned < 50_000; abandoned++) cursors.add('default', `k${abandoned}`, 0);
  t.equal(cursors.find(waiting, 'default'), 'm', 'nor do scans that were given up end it');
  t.end();
});

t.test('a cursor may be used again', (t) => {
  const cursors = new ScanCursors();
  const first = cursors.add('default', 'b', 0);
  const second = cursors.add('default', 'c', first);
  t.equal(cursors.find(first, 'default'), 'b');
  t.not(cursors.add('default', 'c', first), second);
  t.equal(cursors.find(second, 'default'), 'c');
  cursors.pass(second);
  t.equal(cursors.find(second, 'default'), 'c', 'also that of the last page');
  t.end();
});

t.test('the memory of waiting scans is bounded: the oldest is refused as too old', (t) => {
  const cursors = new ScanCursors(10_000);
  const all = Array.from({ length: 100 }, (_, at) => cursors.add('default', `key${at}`, 0));
  const found = all.filter((cursor) => cursors.find(cursor, 'default') !== undefined);
  t.ok(found.length > 20 && found.length < 50, `${found.length} of 100 are kept`);
  t.strictSame(found, all.slice(-found.length), 'the newest ones');
  t.end();
});
