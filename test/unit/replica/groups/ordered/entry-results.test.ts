import t from 'tap';
import { revision } from '../../../../../src/base/brand.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import { LIMITS } from '../../../../../src/base/limits.js';
import type { CommandResult } from '../../../../../src/kv/types.js';
import { decodeResults, ResultEncoder } from '../../../../../src/replica/groups/ordered/entry-results.js';
import * as fc from '../../../../fixtures/fast-check.js';
import { exactly } from '../../../../fixtures/patterns.js';

const PLAIN: CommandResult = { revision: revision(2 ** 40), operations: [], error: null, duplicate: false };
const RESULTS: readonly CommandResult[] = [
  { ...PLAIN, replies: [[1, null, Uint8Array.of(0, 255)], { status: 'OK' }] },
  { ...PLAIN, error: 'session_conflict' },
  {
    ...PLAIN,
    duplicate: true,
    held: false,
    operations: [{ status: 'replaced', previous: null, integer: -(2n ** 63n), revision: revision(3) }],
  },
];

function encoded(): Uint8Array {
  const encoder = new ResultEncoder();
  for (const result of RESULTS) encoder.onResult(0, result);
  encoder.onPut(0, true, revision(2 ** 40));
  encoder.onFailed(0, new KvorumError('internal', 'the reason'));
  encoder.onClosed();
  return encoder.take();
}

t.test('every kind of result arrives as it was reported', async (t) => {
  const decoded = decodeResults(encoded());
  t.strictSame(decoded.slice(0, 4), [
    ...RESULTS.map((result) => ({ kind: 'result', result })),
    { kind: 'put', created: true, revision: 2 ** 40 },
  ]);
  t.matchStrict(decoded.slice(4), [
    { error: { code: exactly('internal'), message: exactly('the reason') } },
    { error: { code: exactly('not_member') } },
  ]);
});

t.test('results that would not fit a frame are not sent', async (t) => {
  const encoder = new ResultEncoder();
  const value = new Uint8Array(LIMITS.valueBytes);
  for (let at = 0; at < 4; at++) encoder.onResult(at, { ...PLAIN, replies: [value] });
  t.equal(encoder.take().length, 0);
});

t.test('changed bytes never throw', async (t) => {
  const bytes = encoded();
  const decodes = (at: number, byte: number): boolean => Array.isArray(decodeResults(bytes.with(at, byte)));
  t.doesNotThrow(() => fc.assert(fc.property(fc.nat(bytes.length - 1), fc.nat(255), decodes), { numRuns: 2000 }));
});
