import assert from 'node:assert/strict';
import t from 'tap';
import { KeyCounts } from '../../../../src/api/resp/key-counts.js';
import { systemClock } from '../../../../src/base/clock.js';
import { systemScheduler } from '../../../../src/base/scheduler.js';
import { FakeLeaderless } from '../../../fixtures/fake-leaderless.js';
import { Buffer } from 'node:buffer';
import type { Revision } from '../../../../src/base/brand.js';
import { stageCalls } from '../../../../src/commands/execute.js';
import { countPage, PAGE_KEYS } from '../../../../src/commands/expiry-count.js';
import { KvState } from '../../../../src/kv/state.js';
import type { KvReader } from '../../../../src/kv/types.js';
import { SUPPORTED_LEVEL } from '../../../../src/state-machine/supported-level.js';
import { MapBase } from '../../kv/support.js';

t.test('keys of a large keyspace are counted between other work', async (t) => {
  const likes = new FakeLeaderless('likes', 'lww');
  // The clock of this machine is an hour behind the cluster's time.
  const nowMs = systemClock.wallMs() + 3_600_000;
  const expiresAtMs = nowMs + 60_000;
  const keys = 12_000;
  const item = { source: new Uint8Array(0), start: 0, end: 0, createRevision: 1, modRevision: 1, version: 1 };
  const all = Array.from({ length: keys }, (_, at) => String(at).padStart(6, '0'));
  let slices = 0;
  const reader = {
    nowMs,
    size: keys,
    scan: ({ limit, start }: { readonly limit: number; readonly start: string }) => {
      slices++;
      const from = start === '' ? 0 : Number(start);
      const items = all.slice(from, from + limit).map((key) => {
        return [key, Number(key) % 3 === 0 ? { ...item, expiresAtMs } : item] as const;
      });
      return { items, next: all[from + limit] ?? null };
    },
  };
  likes.status = () => ({ ...new FakeLeaderless('likes', 'lww').status(), keys });
  let counted = (): void => undefined;
  const done = new Promise<void>((resolve) => (counted = resolve));
  likes.read = (_consistency, waiter, token) => {
    waiter.onReadable(token, reader as never);
    if (slices === 3) counted();
  };
  const counts = new KeyCounts({ clock: systemClock, scheduler: systemScheduler });
  t.strictSame([counts.refresh([likes]), counts.refresh([likes]), slices], [[], [], 1], 'one count runs at a time');
  t.hasStrict(counts.of([likes]), { keys, expiring: 4001 }, 'the first page gives an estimate');
  await done;
  t.strictSame(counts.of([likes]), { keys, expiring: 4000, leftMs: 4000 * 60_000, hashes: 0 });
  await Promise.all(counts.refresh([likes]));
  t.equal(slices, 3, 'a recent count is returned again');
});

t.test('a state with an expiry index is counted without a scan, in the memtables and in the checkpoint', async (t) => {
  const base = new MapBase();
  const state = new KvState(base, { revision: 0 as Revision, size: 0, timeMs: 1000 });
  const scanning = { nowMs: 0, scan: state.scan.bind(state) };
  state.scan = () => assert.fail('no scan');
  const check = (commands: string, expiring: number, hashes: number): void => {
    for (const [name = '', ...words] of commands.split(', ').map((command) => command.split(' '))) {
      const list = [{ name, args: words.map((word) => Buffer.from(word)) }];
      state.commit(
        stageCalls(state, { list, level: SUPPORTED_LEVEL, keyBytes: 99, valueBytes: 99 }, { wantsReplies: false }).tx,
      );
    }
    const page = countPage(state, '', PAGE_KEYS);
    t.hasStrict(page, { expiring, hashes, next: null }, commands);
    t.equal(page.leftMs, countPage({ ...scanning, nowMs: state.nowMs } as KvReader, '', PAGE_KEYS).leftMs);
  };
  check('set a x ex 10, set b x ex 20, set c x, set d x ex 1, hsetex h ex 5 fields 1 f v', 3, 1);
  const frozen = state.freeze();
  check('persist a, expire c 30, expire h 60', 4, 1);
  base.flush(frozen);
  state.thaw();
  state.begin(2000);
  check('expire b 40, set e x ex 50', 4, 1);
  check('flushall, set f x ex 5', 1, 0);
});

t.test('large values end a page early, and their count is not repeated at each call', async (t) => {
  const likes = new FakeLeaderless('likes', 'lww');
  const item = { source: new Uint8Array(0), start: 0, end: 0, createRevision: 1, modRevision: 1, version: 1 };
  const scans: boolean[] = [];
  const scan = ({ keysOnly, start }: { readonly keysOnly: boolean; readonly start: string }) => {
    scans.push(keysOnly);
    return { items: [[start, item]], next: start.length < 2 ? `${start}k` : null };
  };
  const turns: (() => void)[] = [];
  likes.status = () => ({ ...new FakeLeaderless('likes', 'lww').status(), keys: 3 });
  likes.read = (_consistency, waiter, token) => waiter.onReadable(token, { nowMs: 1, scan } as never);
  const counts = new KeyCounts({
    clock: systemClock,
    scheduler: { ...systemScheduler, nextTurn: (task) => void turns.push(task) },
  });
  t.strictSame([counts.refresh([likes]), scans], [[], [true]], 'one page per turn');
  while (turns.length > 0) turns.shift()?.();
  t.strictSame([counts.refresh([likes]), scans], [[], [true, true, true]]);
});
