import t from 'tap';
import { ReplyWriter } from '../../../../src/api/resp/reply-writer.js';
import * as fc from '../../../fixtures/fast-check.js';

const STORED = Buffer.from(Array.from({ length: 100_000 }, (_, at) => at % 251));

t.test('a large stored value goes to the socket without a copy', async (t) => {
  const out = new ReplyWriter();
  out.stored(STORED, 10, 90_010);
  out.ok();
  t.equal(out.length, 90_015);
  const [header, value, rest, ...more] = out.takeParts();
  t.strictSame([String(header), String(rest), more], ['$90000\r\n', '\r\n+OK\r\n', []]);
  t.equal(value?.buffer, STORED.buffer);
  t.equal(out.length, 0);
});

t.test('lending a value gives the bytes of copying it, also around a rewind', async (t) => {
  const step = fc.oneof(
    fc.record({ bytes: fc.oneof(fc.nat(100), fc.nat(STORED.length)), isRewound: fc.boolean() }),
    fc.constantFrom('take', 'takeCopy', 'takeParts'),
  );
  const property = fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
    const [lending, copying] = [new ReplyWriter(), new ReplyWriter()];
    return [...steps, 'takeParts' as const].every((each) => {
      if (typeof each === 'string') {
        const sent = Buffer.concat([lending[each]()].flat());
        lending.giveBack();
        return sent.equals(copying.takeCopy());
      }
      const marks = [lending.mark, copying.mark] as const;
      lending.stored(STORED, 0, each.bytes);
      copying.bulk(STORED, 0, each.bytes);
      if (each.isRewound) {
        lending.rewind(marks[0]);
        copying.rewind(marks[1]);
      }
      return lending.length === copying.length;
    });
  });
  fc.assert(property);
  t.pass('all sequences');
});
