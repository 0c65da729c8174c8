import t from 'tap';
import type { ArchiveRecord, Contents, Span } from '../../../../src/transfer/archive/contents.js';
import { expiryOf } from '../../../../src/transfer/archive/retention.js';

t.test('a window that begins in the gap of one keyspace keeps the chain of another', (t) => {
  const lifetime = { kind: 'lifetime', lineage: null, toMs: null } as const;
  const chainOf = ([fromMs, toMs]: Span) => ({
    kind: 'chain',
    id: `at ${fromMs}`,
    place: { keyspace: 'loose', partition: 0, partitions: 1 },
    snapshot: { name: `${fromMs}` },
    fromMs,
    toMs,
    end: toMs < 1000 ? 'renewed' : null,
  });
  const records = [
    { ...lifetime, id: 'loose', keyspace: 'loose', hasLeader: false, fromMs: 0 },
    { ...lifetime, id: 'unseen', keyspace: 'unseen', hasLeader: true, fromMs: 450, toMs: 800 },
    ...(
      [
        [100, 390],
        [390, 790],
        [790, 1000],
      ] as const
    ).map(chainOf),
  ] as ArchiveRecord[];
  const contents: Contents = {
    summary: { cluster: 'c', historyId: null, reports: 1, fromMs: 100, catalogMs: 1000 },
    records: new Map(records.map((record) => [record.id, record])),
    segments: [],
  };
  t.strictSame(
    expiryOf(contents, 500, 1000)?.expired.map(({ id }) => id),
    ['at 100'],
  );
  const startOf = (...unseen: Span[]): number | undefined =>
    expiryOf({ ...contents, summary: { ...contents.summary, unseen } }, 100, 1000)?.fromMs;
  t.strictSame(
    [startOf(), startOf([200, 900]), startOf([850, 950]), startOf([700, 820], [850, 950]), startOf([150, 990])],
    [900, 900, 800, 680, undefined],
    'the window does not count unseen time',
  );
  t.end();
});
