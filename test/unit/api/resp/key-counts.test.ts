import t from 'tap';
import { KeyCounts } from '../../../../src/api/resp/key-counts.js';
import { systemClock } from '../../../../src/base/clock.js';
import { systemScheduler } from '../../../../src/base/scheduler.js';
import { FakeLeaderless } from '../../../fixtures/fake-leaderless.js';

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
