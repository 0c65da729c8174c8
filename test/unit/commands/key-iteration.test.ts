import t from 'tap';
import { limitsOf } from '../../../src/commands/budget.js';
import { cursorOf, scanCursors } from '../../../src/commands/scan-cursors.js';
import type { KvState } from '../../../src/kv/state.js';
import { CollectionState } from '../../fixtures/collection-state.js';
import { call, script } from '../../fixtures/replica/scripts.js';
import { runAtLeader } from './leader.js';

type Page = readonly [cursor: string, keys: readonly string[]];

const LIMITS = limitsOf({ timeMs: 60_000, heapBytes: 2 ** 30 });

function namesOf(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, n) => `${prefix}${String(n).padStart(6, '0')}`);
}

function stateWith(names: readonly string[]): KvState {
  const { state } = new CollectionState();
  for (let at = 0; at < names.length; at += 10_000) {
    runAtLeader(state, call('mset', ...names.slice(at, at + 10_000).flatMap((name) => [name, 'x'])), LIMITS);
  }
  return state;
}

/** One page per run of a script, which passes the cursor through a Lua number. */
function pageOf(state: KvState, cursor: string, ...options: readonly string[]): Page {
  const source = 'return redis.call("scan", tostring(tonumber(ARGV[1])), unpack(ARGV, 2))';
  return runAtLeader(state, script(source, cursor, ...options), LIMITS) as Page;
}

/** The cursor that another replica has returned for a key. */
function foreign(key = ''): string {
  if (scanCursors.find(cursorOf(key)) !== undefined) throw new Error('the cursor is known');
  return String(cursorOf(key));
}

t.test('a script deletes more keys by pattern than unpack takes', async (t) => {
  const state = stateWith([...namesOf('page:', 9000), 'other', 'zebra']);
  const purge = `
    local cursor, deleted = '0', 0
    repeat
      local page = redis.call('scan', cursor, 'match', 'page:*', 'count', 200)
      cursor = page[1]
      if #page[2] > 0 then deleted = deleted + redis.call('del', unpack(page[2])) end
    until cursor == '0'
    return deleted`;
  t.equal(runAtLeader(state, script(purge), LIMITS), 9000);
  t.equal(state.size, 2);
});

t.test('a cursor continues in a later script, and each key is returned once', async (t) => {
  const names = namesOf('k', 2500);
  const state = stateWith(names);
  runAtLeader(state, call('sadd', 'set', 'member'));
  const pages: (readonly string[])[] = [];
  let cursor = '0';
  do {
    const page = pageOf(state, cursor, 'count', '1200', 'type', 'string');
    pages.push(page[1]);
    [cursor] = page;
  } while (cursor !== '0');
  t.strictSame(
    pages.map(({ length }) => length),
    [1200, 1200, 100],
  );
  t.equal(pages.flat().join(), names.join());
  t.equal(pageOf(state, '0')[1].length, 10, 'the default COUNT');
  t.strictSame(pageOf(state, '344')[1], names.slice(0, 10), 'a cursor of Redis begins again');
});

t.test('a replica that does not know a cursor finds its key, or starts over if that is gone', async (t) => {
  const names = namesOf('a', 30);
  const state = stateWith(names);
  t.strictSame(pageOf(state, foreign(names[10]))[1], names.slice(10, 20));
  runAtLeader(state, call('del', names[25] as string));
  t.strictSame(pageOf(state, foreign(names[25]))[1], names.slice(0, 10));
});

t.test('among more than 100,000 keys, SCAN reads a page and KEYS all', async (t) => {
  const state = stateWith(namesOf('k', 101_001));
  t.strictSame(pageOf(state, '0', 'count', '2')[1], ['k000000', 'k000001']);
  t.strictSame(runAtLeader(state, script('return redis.call("keys", "*101000")'), LIMITS), ['k101000']);
  t.strictSame(pageOf(state, foreign('k100900'), 'count', '1')[1], ['k000000'], 'a far cursor begins again');
  scanCursors.advance(0, 'k100800');
  t.strictSame(pageOf(state, foreign('k100830'))[1][0], 'k100830', 'unless it is a few pages beyond a recent one');
});
