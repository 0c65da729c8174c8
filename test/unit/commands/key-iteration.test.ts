import t from 'tap';
import { limitsOf } from '../../../src/commands/budget.js';
import { keyOfCursor } from '../../../src/commands/key-iteration.js';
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

/** Evicts a cursor, so that this replica knows it no better than another one does. */
function forget(cursor: string): void {
  const state = stateWith(namesOf('', 2500).flatMap((name) => [name, name + 'x'.repeat(1000)]));
  // Each scan is left unfinished, at a key of its own.
  const source = `for n = 0, 2499 do redis.call('scan', 0, 'count', 1, 'match', string.format('%06d*', n)) end`;
  runAtLeader(state, script(source), LIMITS);
  if (keyOfCursor(Number(cursor)) !== undefined) throw new Error('the cursor is still known');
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
  t.matchStrict(runAtLeader(state, call('scan', '7')), { error: /^ERR invalid cursor/ });
});

t.test('a replica that does not know a cursor finds its key, or starts over if that is gone', async (t) => {
  const names = namesOf('a', 30);
  const state = stateWith(names);
  const [cursor] = pageOf(state, '0');
  forget(cursor);
  const [next, second] = pageOf(state, cursor);
  t.strictSame(second, names.slice(10, 20));
  runAtLeader(state, call('del', names[20] as string));
  forget(next);
  t.strictSame(pageOf(state, next)[1], names.slice(0, 10));
});

t.test('among more than 100,000 keys, SCAN reads a page and KEYS all', async (t) => {
  const state = stateWith(namesOf('k', 101_001));
  t.strictSame(pageOf(state, '0', 'count', '2')[1], ['k000000', 'k000001']);
  t.strictSame(runAtLeader(state, script('return redis.call("keys", "*101000")'), LIMITS), ['k101000']);
});
