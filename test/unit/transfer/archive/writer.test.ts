import t, { type Test } from 'tap';
import { InvariantViolation } from '../../../../src/base/assert.js';
import { systemClock } from '../../../../src/base/clock.js';
import { KvorumError } from '../../../../src/base/errors/error.js';
import { DEFAULT_TUNING } from '../../../../src/transfer/archive/archiver.js';
import type { Chain } from '../../../../src/transfer/archive/contents.js';
import { readObject } from '../../../../src/transfer/archive/objects.js';
import { batchesOf, readSegment } from '../../../../src/transfer/archive/segments.js';
import { DirectoryTarget } from '../../../../src/transfer/archive/targets/directory-target.js';
import { ENDED, Tenure } from '../../../../src/transfer/archive/tenure.js';
import { ArchiveWriter } from '../../../../src/transfer/archive/writer.js';
import { testDirectory } from '../../../fixtures/test-directory.js';

const CURSOR = { group: 'g', index: 5, term: 1, termId: 1 };
const CHAIN = { kind: 'chain', id: 'c', cursor: CURSOR, firstSequence: 1, logBytes: 0, end: null } as Chain;

/** A tenure whose pauses end at once. */
function newTenure(): Tenure {
  const after = (_delayMs: number, task: () => void): (() => void) => {
    const handle = setImmediate(task);
    return () => clearImmediate(handle);
  };
  return new Tenure({ clock: systemClock, scheduler: { after }, onNotice: () => undefined });
}

function newWriter(t: Test): { readonly target: DirectoryTarget; readonly writer: ArchiveWriter } {
  const target = new DirectoryTarget(testDirectory(t));
  const options = { target, tenure: newTenure(), writer: 'w', isClaimed: () => true, tuning: DEFAULT_TUNING };
  const summary = { cluster: 'c', historyId: null, reports: 0, fromMs: 1, catalogMs: 0 };
  const contents = { summary, records: new Map(), segments: [{ writer: 'v', first: 1, last: 2 }] };
  const writer = new ArchiveWriter(
    options,
    { contents, damage: [], lastSequence: 2, fullSequence: 1, strays: [] },
    summary,
  );
  writer.putLater(CHAIN);
  return { target, writer };
}

t.test('a segment has the entries of a chain exactly up to its cursor', async (t) => {
  const { target, writer } = newWriter(t);
  const batch = { timeMs: 7, payload: Buffer.from('a') };
  const extended = writer.extend('c', { ...CURSOR, index: 8 }, [batch]);
  t.throws(() => writer.put(CHAIN, 0), InvariantViolation, 'an outdated record');
  t.throws(() => writer.putLater({ ...extended, cursor: { ...CURSOR, index: 9 } }), InvariantViolation, 'no entries');
  t.throws(() => writer.extend('c', CURSOR, []), InvariantViolation, 'backwards');
  t.throws(() => writer.extend('c', extended.cursor, [batch]), InvariantViolation, 'batches beyond the cursor');
  await writer.finish();
  const { blocks, records } = await readSegment(target, 'log/000000000003-w');
  t.strictSame(records, [{ ...CHAIN, cursor: { ...CURSOR, index: 8 }, logBytes: 3, lastSequence: 3 }]);
  t.strictSame(
    blocks.map((block) => [block.after, block.last, [...batchesOf(block)]]),
    [[5, 8, [batch]]],
  );
});

t.test('segment ranges are stored as arrays', async (t) => {
  const { target, writer } = newWriter(t);
  await writer.finish();
  const name = 'log/000000000003-w';
  t.matchStrict((await readObject(target, name)).toString(), /"segments":\[\["v",1,2\]\]/);
  t.strictSame((await readSegment(target, name)).segments, [{ writer: 'v', first: 1, last: 2 }]);
});

t.test('a step is retried after an outage, and not after a defect', async (t) => {
  const errors: Error[] = [new KvorumError('no_leader'), new Error('socket hang up')];
  const step = (): Promise<string> => {
    const error = errors.shift();
    return error === undefined ? Promise.resolve('done') : Promise.reject(error);
  };
  const tenure = newTenure();
  t.equal(await tenure.retry('a step', step), 'done');
  for (const defect of [new TypeError('x is not a function'), new InvariantViolation('broken')]) {
    errors.push(defect);
    t.equal(await tenure.retry('a step', step).catch((error: unknown) => error), defect);
  }
  t.equal(await tenure.retryWhile('a step', step, () => false), null, 'an unwanted step does not end the tenure');
  tenure.end();
  t.equal(await tenure.retry('a step', step).catch((error: unknown) => error), ENDED);
});
