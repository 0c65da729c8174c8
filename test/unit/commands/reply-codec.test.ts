import t from 'tap';
import { decodeReplies, encodeReplies } from '../../../src/commands/reply-codec.js';
import type { Reply } from '../../../src/commands/types.js';
import { DecodeError } from '../../../src/kv/decode-error.js';
import * as fc from '../../fixtures/fast-check.js';

const bytes = fc.uint8Array({ maxLength: 5 });
const text = bytes.map((raw) => Buffer.from(raw).toString('latin1'));
const PLAIN = { noNullPrototype: true };
const { reply } = fc.letrec<{ reply: Reply }>((tie) => ({
  reply: fc.oneof(
    { depthSize: 'small', withCrossShrink: true },
    fc.constant<Reply>(null),
    fc.double({ noNaN: true }),
    fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
    bytes,
    fc.record({ status: text }, PLAIN),
    fc.record({ error: text }, PLAIN),
    fc.array(tie('reply'), { maxLength: 3 }),
    fc.record({ double: fc.double({ noNaN: true }) }, PLAIN),
    fc.record({ set: fc.array(tie('reply'), { maxLength: 2 }) }, PLAIN),
    fc.constant<Reply>({ nullArray: true }),
    fc
      .array(fc.tuple(tie('reply'), tie('reply')), { maxLength: 2 })
      .chain((pairs) => fc.constantFrom<Reply>({ map: pairs }, { pairs }, { keyed: pairs })),
  ),
}));

t.test('replies decode to what was encoded', async (t) => {
  fc.assert(
    fc.property(fc.array(reply, { maxLength: 4 }), (replies) => {
      if (!t.strictSame(decodeReplies(encodeReplies(replies)), replies)) throw new Error('they differ');
    }),
    { numRuns: 50 },
  );
});

t.test('replies may stand anywhere in a larger Buffer, as messages from other replicas do', async (t) => {
  const replies = [3, 0.5, -7n, 'x'].map((each) => (typeof each === 'string' ? Buffer.from(each) : each));
  const encoded = encodeReplies(replies);
  const larger = Buffer.concat([Buffer.alloc(3, 1), encoded, Buffer.alloc(2, 1)]);
  t.strictSame(decodeReplies(larger.subarray(3, 3 + encoded.length)), replies);
});

t.test('bytes that are no replies are refused', async (t) => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 40 }), (raw) => {
      try {
        decodeReplies(raw);
      } catch (error) {
        if (!(error instanceof DecodeError)) throw error;
      }
    }),
  );
  let nested: Reply = null;
  for (let depth = 0; depth < 200; depth++) nested = [nested];
  t.throws(() => decodeReplies(encodeReplies([nested])), DecodeError);
});
