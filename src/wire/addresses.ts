import type { Addresses, AddressStatement } from '../base/addresses.js';
import { replicaId } from '../base/brand.js';
import { decodeChecked } from './checked.js';
import { frameOf } from './encode.js';
import { messageType, type Messages } from './protobuf.js';
import { WireError } from './wire-error.js';

const FrameType = messageType('peer.PeerFrame');
const BookType = messageType('peer.AddressBook');

/** Encodes address statements as a complete frame. */
export function encodeStatements(statements: readonly AddressStatement[]): Buffer {
  return frameOf(FrameType.encode({ addresses: { statements } }).finish());
}

/** Decodes an AddressBook message. Throws WireError. */
export function readStatements(bytes: Uint8Array): readonly AddressStatement[] {
  return decodeChecked(BookType, bytes).statements.map(({ current, former, id, version }) => {
    if (id === '' || !current) throw new WireError('protocol_violation', 'an address statement is incomplete');
    return { id: replicaId(id), version, current: readAddresses(current), former: former.map(readAddresses) };
  });
}

function readAddresses({ http, peer, redis, region }: Messages['peer.Addresses']): Addresses {
  return { peer: peer || null, http: http || null, redis: redis || null, region: region || null };
}
