import t from 'tap';
import { toBatchResult, toWriteResult } from '../../../src/client/answers.js';

t.test('a write at a level shows which replicas have it', async (t) => {
  const written = { result: 'created', revision: 3 };
  const counts = { level: 'each_quorum', required: 2, acks: 3 };
  const regions = { eu: 2, us: 1 };
  t.strictSame(toWriteResult({ ...written, ...counts, acks_by_region: regions }), {
    ...written,
    ...counts,
    acksByRegion: regions,
  });
  t.strictSame(toWriteResult({ ...written, ...counts }), { ...written, ...counts }, 'where only the leader knows');
  t.strictSame(toWriteResult(written), written);
  const batch = { revision: 3, results: [] };
  t.strictSame(toBatchResult({ ...batch, ...counts }), { ...batch, ...counts });
});
