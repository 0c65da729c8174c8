import t from 'tap';
import type { ReplicaId, Revision } from '../../../../../src/base/brand.js';
import {
  decodePlainPutAnswer,
  decodePlainWrite,
  encodePlainPutAnswer,
  encodePlainWrite,
} from '../../../../../src/replica/routing/forwarding/plain-write.js';
import { BatchBuilder } from '../../../../../src/state-machine/index.js';
import { decodeChecked } from '../../../../../src/wire/checked.js';
import { WireError } from '../../../../../src/wire/codec.js';
import { messageType } from '../../../../../src/wire/protobuf.js';
import { effort } from '../../../../fixtures/effort.js';
import { bytes } from '../../../../fixtures/replica/caller.js';
import * as fc from '../../../../fixtures/fast-check.js';

const RequestType = messageType('peer.ClientRequestBody');
const AnswerType = messageType('peer.ClientAnswerBody');

function built(valueBytes: number): BatchBuilder {
  const builder = new BatchBuilder();
  builder.addPut(bytes('key'), bytes('v'.repeat(valueBytes)));
  return builder;
}

const number = fc.oneof(fc.nat(300), fc.maxSafeNat());
const id = fc.constantFrom('n1', 'a'.repeat(64)) as fc.Arbitrary<ReplicaId>;
const valueBytes = fc.oneof(fc.nat(150), fc.integer({ min: 16_280, max: 16_390 }));
const request = fc.tuple(fc.nat(150), id).map(([length, askedAt]) => encodePlainWrite(built(length), askedAt));
const answer = fc
  .tuple(fc.boolean(), number, number)
  .map(([created, revision, epoch]) => encodePlainPutAnswer(created, revision as Revision, epoch));

/** `body` with one byte changed, and cut or extended. */
function damaged(body: fc.Arbitrary<Uint8Array>): fc.Arbitrary<Buffer> {
  const parts = fc.tuple(body, fc.nat(24), fc.nat(255), fc.nat(2), fc.uint8Array({ maxLength: 2 }));
  return parts.map(([whole, at, byte, cut, extra]) => {
    const changed = Buffer.from(whole);
    changed[at] = byte;
    return Buffer.concat([changed.subarray(0, changed.length - cut), extra]);
  });
}

/** The result of `decode`, or null if it throws WireError. */
function unlessRefused<T>(decode: () => T): T | null {
  try {
    return decode();
  } catch (error) {
    if (error instanceof WireError) return null;
    throw error;
  }
}

t.test('a plain write is a ClientRequestBody with the batch, as older versions read it', async (t) => {
  fc.assert(
    fc.property(valueBytes, id, (length, askedAt) => {
      const batch = Buffer.from(built(length).take());
      const builder = built(length);
      const body = encodePlainWrite(builder, askedAt);
      const readers = [decodeChecked(RequestType, body).write, { askedAt, ...decodePlainWrite(body) }];
      return (
        builder.count === 0 && readers.every((read) => read?.askedAt === askedAt && batch.equals(read.batch ?? body))
      );
    }),
  );
  t.pass();
});

t.test('the answer to a put comes back as it was sent', async (t) => {
  const revision = (2 ** 53 - 1) as Revision;
  t.strictSame(decodePlainPutAnswer(encodePlainPutAnswer(true, revision, 0)), { kind: 'put', created: true, revision });
  t.matchStrict(decodePlainPutAnswer(encodePlainPutAnswer(false, revision, 300)), {
    created: false,
    revision,
    epoch: 300,
  });
});

t.test('whatever the decoders accept means the same to protobufjs', async (t) => {
  const numRuns = effort(2000, 20_000);
  fc.assert(
    fc.property(damaged(request), (body) => {
      const ours = unlessRefused(() => decodePlainWrite(body));
      if (ours === null) return true;
      const { write } = decodeChecked(RequestType, body);
      return write?.askedAt === ours.options.askedAt && Buffer.from(ours.batch).equals(write.batch);
    }),
    { numRuns },
  );
  fc.assert(
    fc.property(fc.oneof(answer, damaged(answer)), (body) => {
      const ours = unlessRefused(() => decodePlainPutAnswer(body));
      if (ours === null) return true;
      const { epoch, put } = decodeChecked(AnswerType, body);
      return put?.created === ours.created && put.revision === ours.revision && epoch === (ours.epoch ?? 0);
    }),
    { numRuns },
  );
  t.pass();
});
