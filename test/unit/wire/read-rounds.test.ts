import t from 'tap';
import type { GroupId } from '../../../src/base/brand.js';
import { LIMITS } from '../../../src/base/limits.js';
import { decodeFrame, encodeFrames, type WireEnvelope, type WireError } from '../../../src/wire/codec.js';
import { messageType, type Fields } from '../../../src/wire/protobuf.js';
import { FRAME_HEADER_BYTES } from '../../../src/wire/protocol.js';
import { heartbeat, ROUTE } from './arbitraries.js';

const PeerFrame = messageType('peer.PeerFrame');

function decoded(fields: Fields<'peer.Envelope'>): WireEnvelope {
  const body = PeerFrame.encode({ envelopes: [{ group: '~reads/0', ...fields }] }).finish();
  return decodeFrame(Buffer.from(body), ROUTE).envelopes[0] as WireEnvelope;
}

function refusalOf(fields: Fields<'peer.Envelope'>): string | null {
  try {
    decoded(fields);
    return null;
  } catch (error) {
    return (error as WireError).reason;
  }
}

t.test('a read round is bounded, and each of its positions names a group', async (t) => {
  const groups = Array.from({ length: LIMITS.readRoundGroups + 1 }, () => ({ group: 'a/0' }));
  const indexes = groups.map(() => 1);
  t.matchStrict(decoded({ readRoundRequest: { groups: groups.slice(1) } }), { message: { groups: { length: 1024 } } });
  t.equal(refusalOf({ readRoundRequest: { groups } }), 'too_many_elements');
  t.equal(refusalOf({ readRoundResponse: { indexes } }), 'too_many_elements');
  t.equal(refusalOf({ readRoundRequest: { groups: [{ term: 1 }] } }), 'protocol_violation');
  t.equal(refusalOf({ readRoundRequest: { groups: [{ group: 'a'.repeat(513) }] } }), 'out_of_range');
});

t.test('group ids that share a slot of the cache, or are not ASCII, stay distinct', async (t) => {
  const groups = ['Aa/0', 'BB/0', 'Aa/0', 'Aa/0', 'é/0', 'Ã©/0', 'é/0'] as GroupId[];
  const body = Buffer.concat(encodeFrames(groups.map((group) => heartbeat(1, group))).buffers);
  const { envelopes } = decodeFrame(body.subarray(FRAME_HEADER_BYTES), ROUTE);
  t.strictSame(
    envelopes.map(({ group }) => group),
    groups,
  );
});
