import t from 'tap';
import type { ArchiveRecord, Contents } from '../../../../src/transfer/archive/contents.js';
import { expiryOf } from '../../../../src/transfer/archive/retention.js';

t.test('a window that begins in the gap of one keyspace keeps the copy of another', (t) => {
  const lifetime = { kind: 'lifetime', lineage: null, toMs: null } as const;
  const copyAt = (atMs: number) => ({
    kind: 'copy',
    id: `at ${atMs}`,
    keyspace: 'loose',
    atMs,
    blob: { name: `${atMs}` },
  });
  const records = [
    { ...lifetime, id: 'loose', keyspace: 'loose', hasLeader: false, fromMs: 0 },
    { ...lifetime, id: 'unseen', keyspace: 'unseen', hasLeader: true, fromMs: 450, toMs: 800 },
    ...[100, 390, 790].map(copyAt),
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
  t.end();
});
