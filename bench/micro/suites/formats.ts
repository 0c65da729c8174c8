// An append message as the peer protocol's protobuf frame, and as JSON.

import { assert, assertDefined } from '../../../src/base/assert.js';
import { logIndex, type ReplicaId } from '../../../src/base/brand.js';
import { LIMITS } from '../../../src/base/limits.js';
import { decodeFrame, encodeFrames, type WireEnvelope } from '../../../src/wire/codec.js';
import { FrameDecoder } from '../../../src/wire/frame-decoder.js';
import type { BenchCase, BenchSuite } from '../harness.js';
import { appendRequest, entriesAfter, GROUP, payloadOf } from './entries.js';

interface Format {
  readonly name: string;
  encode(envelope: WireEnvelope): Buffer;
  decode(bytes: Buffer, route: { readonly from: ReplicaId; readonly to: ReplicaId }): WireEnvelope;
}

const decoder = new FrameDecoder();
decoder.bodyBytesMax = LIMITS.frameBytes;

export const PROTOBUF: Format = {
  name: 'protobuf',
  encode: (envelope) => Buffer.concat(encodeFrames([envelope]).buffers),
  decode: (bytes, { from, to }) => {
    decoder.feed(bytes);
    const body = decoder.next();
    assert(body !== null, 'the frame is whole');
    const { envelopes } = decodeFrame(body, { from, to }, decoder.ownsBody);
    assert(decoder.next() === null, 'there is one frame');
    return assertDefined(envelopes[0], 'the frame has an envelope');
  },
};

/** Payloads are base64. To favour JSON, there is no checksum, validation, replacer or reviver. */
const JSON_TEXT: Format = {
  name: 'JSON',
  encode: ({ group, message }) => {
    assert(message.type === 'appendRequest', 'only appends are compared');
    const entries = message.entries.map(({ index, kind, payload, term }) => {
      const base64 = Buffer.from(payload.buffer, payload.byteOffset, payload.length).toString('base64');
      return { index, term, kind, payload: base64 };
    });
    return Buffer.from(JSON.stringify({ group, message: { ...message, entries } }));
  },
  decode: (bytes) => {
    const envelope = JSON.parse(bytes.toString()) as { message: { entries: { payload: unknown }[] } };
    for (const entry of envelope.message.entries) entry.payload = Buffer.from(entry.payload as string, 'base64');
    return envelope as unknown as WireEnvelope;
  },
};

export const FORMATS = [PROTOBUF, JSON_TEXT] as const;

export function formatCase(
  format: Format,
  entries: number,
  bytes: number,
): BenchCase & { readonly frameBytes: number } {
  const previous = logIndex(1_000_000);
  const message = appendRequest(entriesAfter(previous, entries, Buffer.from(payloadOf(bytes))), previous);
  const envelope = { group: GROUP, message };
  const carry = (): WireEnvelope => format.decode(format.encode(envelope), message);
  return {
    name: `${format.name}, encode and decode ${entries} x ${bytes} B`,
    run: () => carry().message.type.length,
    check: () => PROTOBUF.encode(carry()).equals(PROTOBUF.encode(envelope)),
    work: { amount: entries, unit: 'entries' },
    frameBytes: format.encode(envelope).length,
  };
}

export const formatsSuite: BenchSuite = {
  name: 'replication/frames',
  batch: 'A batch is encoded as one append message, and decoded again. JSON carries the entries as base64.',
  create: () => ({ cases: [1, 16].flatMap((entries) => FORMATS.map((format) => formatCase(format, entries, 256))) }),
};
