import { latin1Slice } from '../../native-like/bytes/index.js';
import type { LogIndex, ReplicaId, Term } from '../base/brand.js';
import { unreachable } from '../base/assert.js';
import { LIMITS } from '../base/limits.js';
import type { Entry } from '../engines/entry.js';
import type { AppendRequest } from '../engines/raft/messages.js';
import { ENTRY_KINDS, REFUSALS, type FrequentMessage } from './envelope.js';
import { EMPTY, type Frame } from './frame.js';
import { RELAY_TO_MAX, REPLICA_ID_BYTES_MAX } from './protocol.js';
import { FieldReader, LENGTH_DELIMITED, VARINT } from './varint.js';
import { WireError } from './wire-error.js';

/** The `quiesce` flag, spread only into the few heartbeats that carry it. */
const QUIESCE = { quiesce: true } as const;
const WANTS_COMMIT = { wantsCommit: true } as const;

interface Scalars {
  /** Varint values, indexed by field number; 0 for absent fields. */
  readonly numbers: readonly number[];
  readonly payload: Uint8Array;
}

/** Reads a flat message in [reader.at, reader.end). `payloadField` is the number of its bytes field, or 0 for none. */
export function readScalars(frame: Frame, reader: FieldReader, payloadField: number): Scalars {
  const numbers = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
  let payload: Uint8Array = EMPTY;
  while (reader.at < reader.end) {
    const tag = reader.tag();
    const field = tag >>> 3;
    if ((tag & 7) === VARINT && field < numbers.length) numbers[field] = reader.varint();
    else if (tag === ((payloadField << 3) | LENGTH_DELIMITED)) {
      const length = reader.length();
      payload = frame.keep(reader.at, reader.at + length);
      reader.at += length;
    } else reader.skip(tag & 7);
  }
  return { numbers, payload };
}

/** Frequent messages of groups with a log; frequent-encode.ts writes them. */
type LogMessage = Exclude<Extract<FrequentMessage, { readonly term: Term }>, { readonly type: 'appendRequest' }>;

/**
 * Decodes a raft or semisync message in [reader.at, reader.end). Types shared by both engines get all fields; raft
 * ignores those of semisync.
 */
export function readLogMessage(frame: Frame, reader: FieldReader, type: LogMessage['type']): LogMessage {
  const payloadField = type === 'forwardProposal' ? 3 : type === 'snapshotChunk' ? 7 : 0;
  const { numbers, payload } = readScalars(frame, reader, payloadField);
  const { from, to } = frame.route;
  const term = numbers[1] as Term;
  const second = numbers[2] as number;
  const third = numbers[3] as number;
  const fourth = numbers[4] as number;
  const fifth = numbers[5] as number;
  const sixth = numbers[6] as number;
  switch (type) {
    case 'appendResponse':
      return {
        type,
        from,
        to,
        term,
        rejected: second !== 0,
        index: third as LogIndex,
        hintIndex: fourth as LogIndex,
        hintTerm: fifth as Term,
        diverged: sixth !== 0,
        ...(numbers[7] !== 0 && WANTS_COMMIT),
      };
    case 'heartbeat':
      return { type, from, to, term, commit: second as LogIndex, readRound: third, ...(fourth !== 0 && QUIESCE) };
    case 'heartbeatResponse':
      return {
        type,
        from,
        to,
        term,
        readRound: second,
        ...(third !== 0 && QUIESCE),
        ...(fifth !== 0 && { promiseMs: fifth }),
      };
    case 'readIndexRequest':
      return { type, from, to, term, id: second };
    case 'readIndexResponse':
      return { type, from, to, term, id: second, ok: third !== 0, index: fourth as LogIndex };
    case 'forwardProposal':
      return { type, from, to, term, id: second, kind: fourth === 0 ? 'commands' : 'membership', payload };
    case 'forwardProposalResponse': {
      const refused = REFUSALS[third];
      if (refused === undefined) throw new WireError('unknown_message', `refusal ${third}`);
      return { type, from, to, term, id: second, refused, index: fourth as LogIndex, entryTerm: fifth as Term };
    }
    case 'snapshotChunk': {
      const position = { index: third as LogIndex, indexTerm: fourth as Term, sequence: fifth, last: sixth !== 0 };
      const history = { replaces: numbers[8] !== 0, forcedTerm: numbers[9] as Term };
      return { type, from, to, term, streamId: second, ...position, ...history, data: payload };
    }
    case 'epochHeartbeat': {
      const [commit, acked, freshCommit] = [third as LogIndex, fourth as LogIndex, fifth as LogIndex];
      return { type, from, to, term, round: second, commit, acked, freshCommit, freshClock: sixth };
    }
    case 'epochHeartbeatResponse':
      return { type, from, to, term, round: second, clock: third };
    default:
      return unreachable(type);
  }
}

export function readAppendRequest(frame: Frame, messageReader: FieldReader): AppendRequest {
  let reader = messageReader;
  let term = 0;
  let prevIndex = 0;
  let prevTerm = 0;
  let commit = 0;
  let isNotice = false;
  let leader: ReplicaId | null = null;
  const relayTo: ReplicaId[] = [];
  const entries: Draft[] = [];
  while (reader.at < reader.end) {
    const startsAt = reader.at;
    const tag = reader.tag();
    if (tag === ((5 << 3) | LENGTH_DELIMITED)) {
      if (entries.length === 0) {
        // One copy for all entries: between their payloads lie only a few bytes.
        reader = new FieldReader(frame.keep(startsAt, reader.end));
        reader.tag();
      }
      frame.add(entries.length, LIMITS.appendEntries, 'entries');
      entries.push(readEntry(reader));
    } else if (tag === 1 << 3) term = reader.varint();
    else if (tag === 2 << 3) prevIndex = reader.varint();
    else if (tag === 3 << 3) prevTerm = reader.varint();
    else if (tag === 4 << 3) commit = reader.varint();
    else if (tag === 8 << 3) isNotice = reader.varint() !== 0;
    else if (tag === ((6 << 3) | LENGTH_DELIMITED)) leader = readReplica(reader);
    else if (tag === ((7 << 3) | LENGTH_DELIMITED)) {
      frame.add(relayTo.length, RELAY_TO_MAX, 'followers');
      relayTo.push(readReplica(reader));
    } else reader.skip(tag & 7);
  }
  const { from, to } = frame.route;
  const request = {
    type: 'appendRequest',
    from,
    to,
    term,
    prevIndex,
    prevTerm,
    commit,
    entries: entries as readonly Entry[],
  } as AppendRequest & { isNotice?: boolean };
  if (isNotice) request.isNotice = true;
  place(entries, request);
  if (leader === null && relayTo.length === 0) return request;
  return { ...request, ...(leader !== null && { leader }), ...(relayTo.length > 0 && { relayTo }) };
}

function readReplica(reader: FieldReader): ReplicaId {
  const length = reader.length();
  if (length === 0 || length > REPLICA_ID_BYTES_MAX) throw new WireError('out_of_range', `an id of ${length} bytes`);
  const id = latin1Slice(reader.buffer, reader.at, reader.at + length);
  reader.at += length;
  return id as ReplicaId;
}

/** An entry whose index is not known yet. */
export type Draft = { -readonly [Field in keyof Entry]: Entry[Field] };

function readEntry(reader: FieldReader): Draft {
  const { end } = reader;
  const length = reader.length();
  reader.end = reader.at + length;
  let term = 0;
  let kind = 0;
  let payload: Uint8Array = EMPTY;
  while (reader.at < reader.end) {
    const tag = reader.tag();
    if (tag === 1 << 3) term = reader.varint();
    else if (tag === 2 << 3) kind = reader.varint();
    else if (tag === ((3 << 3) | LENGTH_DELIMITED)) payload = reader.bytes();
    else reader.skip(tag & 7);
  }
  reader.end = end;
  return draft(term, kind, payload);
}

/** Builds an entry without its index. Throws WireError for an unknown kind. */
export function draft(term: number, kind: number, payload: Uint8Array): Draft {
  const name = ENTRY_KINDS[kind] ?? null;
  if (name === null) throw new WireError('unknown_message', `entry kind ${kind}`);
  return { index: 0 as LogIndex, term: term as Term, kind: name, payload };
}

interface LogPosition {
  readonly term: number;
  readonly prevIndex: number;
  readonly prevTerm: number;
}

/**
 * Assigns entry indexes, and checks that terms never decrease or exceed the leader's (Raft paper §5.3). Throws
 * WireError.
 */
export function place(entries: readonly Draft[], { prevIndex, prevTerm, term }: LogPosition): void {
  if (!Number.isSafeInteger(prevIndex + entries.length)) throw new WireError('out_of_range', 'an index above 2^53 - 1');
  let index = prevIndex;
  let last = prevTerm;
  for (const entry of entries) {
    if (entry.term < last || entry.term === 0) {
      throw new WireError('protocol_violation', `entry of term ${entry.term} after ${last}`);
    }
    last = entry.term;
    entry.index = ++index as LogIndex;
  }
  if (last > term) throw new WireError('protocol_violation', `entry of term ${last} from a leader of term ${term}`);
}
