import { InvariantViolation } from '../base/assert.js';
import { isNumberClaim } from '../base/databases.js';
import type { Entry } from '../engines/entry.js';
import { isValidMembership } from '../engines/semisync/members.js';
import { decodeChecked } from './checked.js';
import { ENTRY_KIND_VALUES, MESSAGE_FIELDS, type RareMessage, type RareName } from './envelope.js';
import { ElementCount, type Route } from './frame.js';
import { assertContiguous } from './frequent-encode.js';
import { checkDistinct, checkedOrigin } from './gossip-decode.js';
import { draft, place } from './log-decode.js';
import { messageType, type Messages, type MessageType } from './protobuf.js';
import { FRAME_ENTRIES_MAX, WRITE_QUORUM_MAX } from './protocol.js';
import { WireError } from './wire-error.js';

type EnvelopeFields = Messages['peer.Envelope'];

const { fieldsById } = messageType('peer.Envelope');

function typeOf(name: RareName): MessageType<'peer.Fenced'> {
  return fieldsById[MESSAGE_FIELDS[name]]?.resolvedType as MessageType<'peer.Fenced'>;
}

function encode(message: RareMessage): Uint8Array {
  const type = typeOf(message.type);
  if (message.type !== 'fetchResponse') return type.encode(message as object).finish();
  assertContiguous(message);
  const entries = message.entries.map((entry) => ({ ...entry, kind: ENTRY_KIND_VALUES[entry.kind] }));
  return type.encode({ ...message, entries } as object).finish();
}

/**
 * Encodes a message with protobufjs and counts its list elements. The result is validated as the receiver will, because
 * an invalid message would close the connection on every retry.
 */
export function encodeRare(message: RareMessage): { readonly bytes: Uint8Array; readonly elements: number } {
  const bytes = encode(message);
  const elements = new ElementCount();
  try {
    decodeRare(message.type, bytes, message, elements);
  } catch (error) {
    // The message exceeds any frame, so the transport drops it.
    if (elements.total === FRAME_ENTRIES_MAX) throw error;
    throw new InvariantViolation(`the receiver accepts a ${message.type}`, { cause: error });
  }
  return { bytes, elements: elements.total };
}

/** Decodes and validates a message with protobufjs. Throws WireError. */
export function decodeRare(
  type: RareName,
  bytes: Uint8Array,
  { from, to }: Route,
  elements: ElementCount,
): RareMessage {
  const fields: object = decodeChecked(typeOf(type), bytes, elements);
  const check = CHECKS[type] as ((fields: object) => object | void) | undefined;
  return { type, from, to, ...fields, ...check?.(fields) } as RareMessage;
}

/** Validators for the constraints in peer.proto. The fields that one returns replace the decoded ones. */
const CHECKS: { readonly [Name in RareName]?: (fields: NonNullable<EnvelopeFields[Name]>) => object | void } = {
  promiseResponse: checkTail,
  fetchResponse: placeEntries,
  needFullSync: ({ origins }) => origins.forEach(checkedOrigin),
  fullSyncRequest: ({ have }) => checkOrigins(have),
  fullSyncEnd: checkVector,
  scrubLeaves: checkVector,
  scrubItems: checkVector,
  rebuildResponse: checkVector,
  numberClaims: ({ claims }) => {
    if (!claims.every(isNumberClaim)) throw new WireError('protocol_violation', 'a database number out of range');
  },
};

function checkVector({ vector }: { readonly vector: readonly { readonly origin: string }[] }): void {
  checkOrigins(vector);
  checkDistinct(vector);
}

function checkOrigins(list: readonly { readonly origin: string }[]): void {
  for (const { origin } of list) checkedOrigin(origin);
}

function placeEntries({ entries, rejected, ...sent }: Messages['peer.FetchResponse']): { entries: readonly Entry[] } {
  if (rejected && entries.length > 0) throw new WireError('protocol_violation', 'entries with a refusal');
  const drafts = entries.map(({ kind, payload, term }) => draft(term, kind, payload));
  if (drafts.some(({ kind }) => kind === 'membership')) {
    throw new WireError('protocol_violation', 'a membership in a log of fixed members');
  }
  place(drafts, sent);
  return { entries: drafts };
}

/** Rejects impossible log tails, since promotions count promises by them. */
function checkTail({ tail, term }: Messages['peer.PromiseResponse']): { tail: object } {
  if (tail === null) throw new WireError('protocol_violation', 'a promise without a tail');
  const { commit, forcedTerm, lastIndex, lastTerm, quorums, writeQuorum } = tail;
  if (lastTerm > term) throw new WireError('protocol_violation', 'a log tail with a term above that of its sender');
  if (commit > lastIndex)
    throw new WireError('protocol_violation', 'a log tail whose commit index is beyond its last entry');
  if (forcedTerm > lastTerm) throw new WireError('protocol_violation', 'a forced epoch that the log has not reached');
  checkWriteQuorum(writeQuorum);
  let before = commit;
  for (const { index, forcedTerm: forced, writeQuorum: changed } of quorums) {
    if (index <= before || index > lastIndex) {
      throw new WireError('protocol_violation', `a write quorum at ${index}, after ${before} of ${lastIndex}`);
    }
    if (forced > forcedTerm)
      throw new WireError('protocol_violation', 'a quorum entry with a forced epoch above that of its log');
    checkWriteQuorum(changed);
    before = index;
  }
  const { isFloor, slotMin, ...known } = tail;
  const optional = { ...(slotMin > 0 && { slotMin }), ...(isFloor && { isFloor }) };
  return { tail: { ...withMembers(known), quorums: quorums.map(withMembers), ...optional } };
}

/** Validates `members`, or drops the field if it is absent, as in most groups. */
function withMembers(sent: { readonly members: Messages['peer.GroupMembers'] | null }): object {
  const { members, ...rest } = sent;
  if (members === null) return rest;
  if (!isValidMembership(members)) throw new WireError('protocol_violation', 'an invalid membership');
  return { ...rest, members };
}

function checkWriteQuorum(writeQuorum: number): void {
  if (writeQuorum > WRITE_QUORUM_MAX) throw new WireError('out_of_range', `a write quorum of ${writeQuorum}`);
}
