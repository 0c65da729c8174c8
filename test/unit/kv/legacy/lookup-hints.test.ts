import { Buffer } from 'node:buffer';
import t from 'tap';
import { withTime } from '../../../../src/kv/batch-time.js';
import { compressBatch, sameCommands } from '../../../../src/kv/compressed-batch.js';
import { decodeBatch, validateBatch, type Command } from '../../../../src/state-machine/index.js';
import { batchOf, put } from '../support.js';

const set = (key: string, value = '1'): Command => ({ operations: [put(key, value)] });

const BATCH = batchOf(set('a'), set('new'));
/** BATCH as a leader of 0.4 has logged it. */
const HINTED = new Uint8Array(Buffer.from('3a0504020101010a080a061201611a01310a0a0a0812036e65771a0131', 'hex'));

t.test('a batch with hints is the same batch to its proposer, and no leader takes it from a peer', async (t) => {
  for (const entry of [HINTED, withTime(HINTED, 5)]) {
    t.ok(sameCommands(entry, BATCH));
    t.notOk(sameCommands(entry, batchOf(set('b'), set('new'))));
    t.strictSame(decodeBatch(entry), decodeBatch(BATCH));
    t.notOk(validateBatch(entry));
  }
  const isValidCompressed = (start: Uint8Array): boolean =>
    validateBatch(compressBatch(Buffer.concat([start, batchOf(set('b', 'x'.repeat(9000)))])) as Uint8Array);
  t.strictSame([BATCH, HINTED].map(isValidCompressed), [true, false]);
});
