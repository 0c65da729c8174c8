import protobuf from 'protobufjs/light.js';
import { FORMER_ADDRESSES_MAX, STATEMENTS_MAX } from '../base/addresses.js';
import { isError } from '../base/errors/is-error.js';
import { NUMBER_CLAIMS_MAX } from '../base/databases.js';
import { LIMITS } from '../base/limits.js';
import { ElementCount } from './frame.js';
import { messageType, type MessageName, type Messages, type MessageType } from './protobuf.js';
import {
  FIRST_REPLICAS_MAX,
  DIRECTORY_ID_CHARS_MAX,
  FRAME_ENTRIES_MAX,
  INTRODUCED_MEMBERS_MAX,
  LAYOUTS_MAX,
  ORIGIN_BYTES_MAX,
  PEER_ADDRESS_BYTES_MAX,
  REPLICA_ID_BYTES_MAX,
  TAIL_QUORUMS_MAX,
} from './protocol.js';
import { FieldReader, LENGTH_DELIMITED, VARINT } from './varint.js';
import { WireError } from './wire-error.js';

type ElementsMax = { readonly [Name in MessageName]?: { readonly [Field in keyof Messages[Name]]?: number } };

/** Maximum lengths of repeated fields. Unlisted fields have the limit of a whole frame. */
const ELEMENTS_MAX: ElementsMax = {
  'peer.Hello': { layouts: LAYOUTS_MAX, listed: FIRST_REPLICAS_MAX },
  'peer.Formation': { replicas: FIRST_REPLICAS_MAX, members: INTRODUCED_MEMBERS_MAX },
  'peer.AddressBook': { statements: STATEMENTS_MAX },
  'peer.AddressStatement': { former: FORMER_ADDRESSES_MAX },
  'peer.NumberClaims': { claims: NUMBER_CLAIMS_MAX },
  'peer.Tail': { quorums: TAIL_QUORUMS_MAX },
  'peer.CompareRequest': { starts: LIMITS.termStarts },
  'peer.FetchResponse': { entries: LIMITS.appendEntries },
  'peer.NeedFullSync': { origins: LIMITS.origins },
  'peer.FullSyncEnd': { vector: LIMITS.origins },
  'peer.RebuildResponse': { vector: LIMITS.origins },
  'peer.ScrubItems': { leaves: LIMITS.scrubLeaves },
  'peer.ClientRead': { keys: LIMITS.batchOperations },
  'peer.ChangedKeys': { keys: LIMITS.batchOperations },
  'peer.ClientResult': { operations: LIMITS.batchOperations },
};
const ELEMENTS_MAX_OF = new Map<protobuf.Type, Readonly<Record<string, number>>>(
  Object.entries(ELEMENTS_MAX).map(([name, max]) => [messageType(name as MessageName), max]),
);

/** Maximum lengths of strings and bytes, by field name across all messages. */
const BYTES_MAX: Readonly<Record<string, number>> = {
  id: REPLICA_ID_BYTES_MAX,
  folder: DIRECTORY_ID_CHARS_MAX,
  history: DIRECTORY_ID_CHARS_MAX,
  retired: DIRECTORY_ID_CHARS_MAX,
  address: PEER_ADDRESS_BYTES_MAX,
  dials: PEER_ADDRESS_BYTES_MAX,
  peer: PEER_ADDRESS_BYTES_MAX,
  http: PEER_ADDRESS_BYTES_MAX,
  redis: PEER_ADDRESS_BYTES_MAX,
  region: REPLICA_ID_BYTES_MAX,
  origin: ORIGIN_BYTES_MAX,
  origins: ORIGIN_BYTES_MAX,
  about: REPLICA_ID_BYTES_MAX,
  askedAt: REPLICA_ID_BYTES_MAX,
  agreed: REPLICA_ID_BYTES_MAX,
  majority: REPLICA_ID_BYTES_MAX,
  differing: REPLICA_ID_BYTES_MAX,
  witnesses: REPLICA_ID_BYTES_MAX,
  key: LIMITS.keyBytesCeiling,
  keys: LIMITS.keyBytesCeiling,
};

/**
 * Decodes a peer message with protobufjs, which allocates without bounds, so lengths, numbers and element counts are
 * checked first (rule F7). Every field of the result is set, and bytes are views of `bytes`. Throws WireError.
 */
export function decodeChecked<Name extends MessageName>(
  type: MessageType<Name>,
  bytes: Uint8Array,
  elements = new ElementCount(),
): Messages[Name] {
  check(type, new FieldReader(bytes), elements);
  try {
    return type.toObject(type.decode(bytes), { defaults: true }) as Messages[Name];
  } catch (error) {
    throw new WireError('malformed', isError(error) ? error.message : 'not protobuf');
  }
}

/** Checks the limits of the message in [reader.at, reader.end). */
function check(type: protobuf.Type, reader: FieldReader, elements: ElementCount): void {
  const { end } = reader;
  const lengths = new Map<protobuf.Field, number>();
  while (reader.at < end) {
    const tag = reader.tag();
    const field = type.fieldsById[tag >>> 3];
    const wireType = tag & 7;
    if (field === undefined || (wireType !== VARINT && wireType !== LENGTH_DELIMITED)) {
      reader.skip(wireType);
      continue;
    }
    const max = ELEMENTS_MAX_OF.get(type)?.[field.name] ?? FRAME_ENTRIES_MAX;
    const length = lengths.get(field) ?? 0;
    if (field.repeated && wireType === LENGTH_DELIMITED && field.type in protobuf.types.packed) {
      lengths.set(field, length + checkPacked(field, reader, max - length));
      continue;
    }
    if (field.repeated) {
      elements.add(length, max, field.name);
      lengths.set(field, length + 1);
    }
    if (wireType === VARINT) checkNumber(field, reader.varint());
    else checkDelimited(field, reader, elements);
  }
}

function checkDelimited({ name, resolvedType }: protobuf.Field, reader: FieldReader, elements: ElementCount): void {
  const { end } = reader;
  const bytes = reader.length();
  if (resolvedType instanceof protobuf.Type) {
    reader.end = reader.at + bytes;
    check(resolvedType, reader, elements);
    reader.end = end;
    return;
  }
  if (bytes > (BYTES_MAX[name] ?? Infinity)) throw new WireError('out_of_range', `${name} of ${bytes} bytes`);
  reader.at += bytes;
}

/**
 * Checks a packed repeated field and returns its element count
 * (https://protobuf.dev/programming-guides/encoding/#packed).
 */
function checkPacked(field: protobuf.Field, reader: FieldReader, max: number): number {
  const { end } = reader;
  const bytes = reader.length();
  reader.end = reader.at + bytes;
  let count = 0;
  for (; reader.at < reader.end; count++) {
    if (count === max) throw new WireError('too_many_elements', `too many ${field.name} in a message`);
    checkNumber(field, reader.varint());
  }
  reader.end = end;
  return count;
}

/** Rejects uint32 values above 32 bits, which protobufjs would silently truncate. */
function checkNumber({ name, type }: protobuf.Field, value: number): void {
  if (type === 'uint32' && value > 0xffff_ffff) throw new WireError('out_of_range', `${name} above 2^32 - 1`);
}
