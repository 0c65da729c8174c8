import t from 'tap';
import { NO_ADDRESSES, type AddressStatement } from '../../../src/base/addresses.js';
import { replicaId } from '../../../src/base/brand.js';
import { decodeFrame, encodeStatements } from '../../../src/wire/codec.js';
import { decodeHello, encodeHello, encodeHistory, listingOf } from '../../../src/wire/handshake.js';
import { FRAME_HEADER_BYTES } from '../../../src/wire/protocol.js';
import { exactly } from '../../fixtures/patterns.js';
import { ROUTE } from './arbitraries.js';

const STATEMENT: AddressStatement = {
  id: replicaId('n2'),
  version: 7,
  current: { peer: 'b:1', http: 'b:2', redis: 'b:3', region: 'eu' },
  former: [{ ...NO_ADDRESSES, peer: 'a:1' }],
};

function bodyOf(...statements: readonly AddressStatement[]): Buffer {
  return encodeStatements(statements).subarray(FRAME_HEADER_BYTES);
}

t.test('the bytes of version 11', async (t) => {
  const hex = '32240a220a026e3210071a130a03623a311203623a321a03623a332202657522050a03613a31';
  t.equal(bodyOf(STATEMENT).toString('hex'), hex);
  t.strictSame(decodeFrame(Buffer.from(hex, 'hex'), ROUTE).statements, [STATEMENT]);
  const names = { cluster: 'c', from: 'n1', to: 'n2', folder: null, versions: { min: 3, max: 11 } };
  const hello = encodeHello({ ...names, startNumber: 1, nonce: new Uint8Array(16), toMember: true });
  t.equal(hello.subarray(-2).toString('hex'), '7801');
  t.equal(decodeHello(hello.subarray(FRAME_HEADER_BYTES)).toMember, true);
});

t.test('a Hello tells the revision 0 of the declarations from none', async (t) => {
  const names = { cluster: 'c', from: 'n1', to: 'n2', folder: null, versions: { min: 3, max: 12 } };
  const decoded = [{}, { declarationsRevision: 0 }, { declarationsRevision: 2 ** 40 }].map((fields) => {
    const frame = encodeHello({ ...names, startNumber: 1, nonce: new Uint8Array(16), ...fields });
    return decodeHello(frame.subarray(FRAME_HEADER_BYTES)).declarationsRevision;
  });
  t.strictSame(decoded, [undefined, 0, 2 ** 40]);
});

t.test('statements are complete and bounded', async (t) => {
  const refuses = (reason: string, body: Buffer): unknown =>
    t.throws(() => decodeFrame(body, ROUTE), { name: exactly('WireError'), reason: exactly(reason) });
  refuses('protocol_violation', Buffer.from('32060a040a026e32', 'hex'));
  refuses('too_many_elements', bodyOf(...Array.from({ length: 129 }, () => STATEMENT)));
  refuses('too_many_elements', bodyOf({ ...STATEMENT, former: Array.from({ length: 9 }, () => NO_ADDRESSES) }));
  refuses('out_of_range', bodyOf({ ...STATEMENT, current: { ...NO_ADDRESSES, http: 'h'.repeat(260) } }));
});

t.test('the bytes of a history id, and of a topology in a Hello', async (t) => {
  const notice = encodeHistory('ab').subarray(FRAME_HEADER_BYTES);
  t.strictSame([notice.toString('hex'), decodeFrame(notice, ROUTE).history], ['3a040a026162', 'ab']);
  const names = { cluster: 'c', from: 'n1', to: 'n2', folder: null, versions: { min: 3, max: 13 } };
  const bodyWith = (fields: object): Buffer =>
    encodeHello({ ...names, startNumber: 1, nonce: new Uint8Array(16), ...fields }).subarray(FRAME_HEADER_BYTES);
  const body = bodyWith({ history: 'ab', listed: [1, 2] });
  t.equal(body.subarray(-10).toString('hex'), '8a010261629201020102');
  t.strictSame([decodeHello(body).history, decodeHello(body).listed], ['ab', [1, 2]]);
  t.equal(listingOf('n1', 'db1:7101'), 575_178_131);
  t.throws(() => decodeHello(bodyWith({ history: 'a'.repeat(65) })), {
    name: exactly('WireError'),
    reason: exactly('out_of_range'),
  });
  t.throws(() => decodeHello(bodyWith({ listed: Array(65).fill(1) })), {
    name: exactly('WireError'),
    reason: exactly('too_many_elements'),
  });
});
