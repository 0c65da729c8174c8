import { latin1Write, varintSize } from '../../native-like/bytes/index.js';
import { assert, unreachable } from '../base/assert.js';
import { LIMITS } from '../base/limits.js';
import type { Entry } from '../engines/entry.js';
import type { GossipDigest } from '../engines/leaderless/messages.js';
import type { ReadRoundMessage } from '../engines/messages.js';
import { ENTRY_KIND_VALUES, REFUSALS, type FrequentMessage } from './envelope.js';
import { standalone, type FrameWriter, type MessageSize } from './frame-writer.js';
import { LENGTH_DELIMITED } from './varint.js';

/** A message that carries entries of a log, which follow its prevIndex. */
interface WithEntries {
  readonly term: number;
  readonly prevIndex: number;
  readonly entries: readonly Entry[];
}

/**
 * A visitor over the peer.proto fields of hot-path messages, for which protobufjs is several times slower and copies
 * payloads. Each message is described once, for both measuring and writing, so that the two cannot disagree. A test
 * checks both against peer.proto.
 */
interface Fields {
  /** A varint field, omitted when 0 as in proto3. */
  number(field: number, value: number | boolean): void;
  /** A string field in latin1: origins, group ids and hashes are ASCII, and keys are byte strings. */
  text(field: number, text: string): void;
  /** A nested message of a text (field 1), numbers (2, 3, 4) and a payload (4). */
  row(field: number, text: string, second: number, third?: number, fourth?: number, payload?: Uint8Array): void;
  /** A nested message of dots (field 1). */
  dots(field: number, dots: readonly { readonly origin: string; readonly seq: number }[]): void;
  /** A packed repeated field of varints, omitted when empty. */
  packed(field: number, values: readonly number[]): void;
  payload(field: number, bytes: Uint8Array): void;
  entries(field: number, message: WithEntries): void;
}

function describe(message: FrequentMessage, to: Fields): void {
  switch (message.type) {
    case 'appendRequest':
      return describeAppend(message, to);
    case 'appendResponse':
      to.number(1, message.term);
      to.number(2, message.rejected);
      to.number(3, message.index);
      to.number(4, message.hintIndex);
      to.number(5, message.hintTerm);
      to.number(6, message.diverged ?? false);
      if ('wantsCommit' in message) to.number(7, message.wantsCommit ?? false);
      return;
    case 'heartbeat':
      to.number(1, message.term);
      to.number(2, message.commit);
      to.number(3, message.readRound);
      return to.number(4, message.quiesce ?? false);
    case 'heartbeatResponse':
      to.number(1, message.term);
      to.number(2, message.readRound);
      to.number(3, message.quiesce ?? false);
      return to.number(5, message.promiseMs ?? 0);
    case 'readIndexRequest':
      to.number(1, message.term);
      return to.number(2, message.id);
    case 'readIndexResponse':
      to.number(1, message.term);
      to.number(2, message.id);
      to.number(3, message.ok);
      return to.number(4, message.index);
    case 'forwardProposal':
      to.number(1, message.term);
      to.number(2, message.id);
      to.number(4, message.kind === 'membership');
      return to.payload(3, message.payload);
    case 'forwardProposalResponse':
      to.number(1, message.term);
      to.number(2, message.id);
      to.number(3, REFUSALS.indexOf(message.refused));
      to.number(4, message.index);
      return to.number(5, message.entryTerm);
    case 'readRoundRequest':
    case 'readRoundResponse':
      return describeReadRound(message, to);
    case 'snapshotChunk':
      return describeChunk(message, to);
    case 'epochHeartbeat':
      to.number(1, message.term);
      to.number(2, message.round);
      to.number(3, message.commit);
      to.number(4, message.acked);
      to.number(5, message.freshCommit);
      return to.number(6, message.freshClock);
    case 'epochHeartbeatResponse':
      to.number(1, message.term);
      to.number(2, message.round);
      return to.number(3, message.clock);
    case 'gossipDigest':
      return describeDigest(message, to);
    case 'gossipDelta':
    case 'gossipAck':
    case 'fullSyncItems':
    case 'versionProbe':
    case 'versionAnswer':
    case 'clientRequest':
    case 'clientAnswer':
    case 'published':
      return describeOther(message, to);
    default:
      unreachable(message);
  }
}

type Other = Extract<
  FrequentMessage,
  {
    type:
      | 'gossipDelta'
      | 'gossipAck'
      | 'fullSyncItems'
      | 'versionProbe'
      | 'versionAnswer'
      | 'clientRequest'
      | 'clientAnswer'
      | 'published';
  }
>;

function describeOther(message: Other, to: Fields): void {
  switch (message.type) {
    case 'gossipDelta':
      assert(message.batches.length <= LIMITS.deltaBatches, 'a delta holds at most LIMITS.deltaBatches batches');
      for (const { origin, seq, boot, encoded } of message.batches) {
        assert(seq > 0 && boot > 0 && encoded.length > 0, 'a batch has a position, a boot and bytes');
        to.row(1, origin, seq, boot, 0, encoded);
      }
      return to.number(2, message.more);
    case 'gossipAck':
      for (const { origin, seq } of message.positions) to.row(1, origin, seq);
      return;
    case 'fullSyncItems':
      to.number(1, message.id);
      to.number(2, message.position);
      return to.payload(3, message.items);
    case 'versionProbe':
      assert(message.keys.length <= LIMITS.probeKeys, 'a probe asks for at most LIMITS.probeKeys keys');
      to.number(1, message.id);
      for (const key of message.keys) to.text(2, key);
      return;
    case 'versionAnswer':
      assert(message.versions.length <= LIMITS.probeKeys, 'a probe asks for at most LIMITS.probeKeys keys');
      to.number(1, message.id);
      for (const dots of message.versions) to.dots(2, dots);
      return;
    case 'clientRequest':
    case 'clientAnswer':
    case 'published':
      to.number(1, message.id);
      return to.payload(2, message.body);
    default:
      unreachable(message);
  }
}

function describeAppend(message: Extract<FrequentMessage, { type: 'appendRequest' }>, to: Fields): void {
  to.number(1, message.term);
  to.number(2, message.prevIndex);
  to.number(3, message.prevTerm);
  to.number(4, message.commit);
  to.entries(5, message);
  if ('leader' in message) to.text(6, message.leader ?? '');
  if ('relayTo' in message) for (const id of message.relayTo ?? []) to.text(7, id);
  if ('isNotice' in message) to.number(8, message.isNotice ?? false);
}

function describeReadRound(message: ReadRoundMessage, to: Fields): void {
  const { length } = message.type === 'readRoundRequest' ? message.groups : message.indexes;
  assert(length <= LIMITS.readRoundGroups, 'a read round has at most LIMITS.readRoundGroups groups');
  to.number(1, message.id);
  if (message.type === 'readRoundResponse') to.packed(2, message.indexes);
  else for (const { group, index, term } of message.groups) to.row(2, group, term, index);
}

type SnapshotChunk = Extract<FrequentMessage, { type: 'snapshotChunk' }>;

function describeChunk(message: SnapshotChunk, to: Fields): void {
  to.number(1, message.term);
  to.number(2, message.streamId);
  to.number(3, message.index);
  to.number(4, message.indexTerm);
  to.number(5, message.sequence);
  to.number(6, message.last);
  if ('replaces' in message) {
    to.number(8, message.replaces);
    to.number(9, message.forcedTerm);
  }
  to.payload(7, message.data);
}

function describeDigest(message: GossipDigest, to: Fields): void {
  assert(message.vector.length <= LIMITS.origins, 'a vector has at most LIMITS.origins origins');
  assert(message.watermarks.length <= LIMITS.origins, 'a row has at most LIMITS.origins origins');
  to.text(1, message.origin);
  to.number(2, message.boot);
  to.number(3, message.respond);
  for (const { origin, seq, boot, first } of message.vector) to.row(4, origin, seq, boot, first);
  to.number(5, message.counter);
  for (const { origin, counter } of message.watermarks) to.row(6, origin, counter);
  to.number(7, message.creditBytes);
  to.number(8, message.syncing);
  if (message.root !== null) to.row(9, message.root.hash, message.root.collectedTo);
  to.number(10, message.clock);
  for (const { origin, seq } of message.pull) to.row(11, origin, seq);
  to.number(12, message.round);
  to.number(13, message.answers);
  for (const origin of message.pending) to.text(14, origin);
  to.number(15, message.wallMs ?? 0);
  to.number(16, message.timeMs ?? 0);
  to.number(17, message.membersHash ?? 0);
}

const NO_PAYLOAD = new Uint8Array(0);
/** The first field number with a two-byte tag. Only varint fields are numbered that high. */
const TWO_BYTE_TAGS = 16;

function numberBytes(value: number): number {
  if (value === 0) return 0;
  assert(value > 0 && Number.isSafeInteger(value), 'numbers on the wire are safe non-negative integers');
  return 1 + varintSize(value);
}

/** A field of `bytes` bytes, with its tag and length. */
export function delimitedBytes(bytes: number): number {
  return 1 + varintSize(bytes) + bytes;
}

function payloadBytes({ length }: Uint8Array): number {
  return length === 0 ? 0 : delimitedBytes(length);
}

function rowBytes(text: string, second: number, third: number, fourth: number, payload: Uint8Array): number {
  const numbers = numberBytes(second) + numberBytes(third) + numberBytes(fourth);
  return delimitedBytes(text.length) + numbers + payloadBytes(payload);
}

function dotsBytes(dots: readonly { readonly origin: string; readonly seq: number }[]): number {
  let bytes = 0;
  for (const { origin, seq } of dots) bytes += delimitedBytes(rowBytes(origin, seq, 0, 0, NO_PAYLOAD));
  return bytes;
}

function packedBytes(values: readonly number[]): number {
  let bytes = 0;
  for (const value of values) bytes += varintSize(value);
  return bytes;
}

/** The encoded size of an entry: term, kind and payload, each with its tag. */
function entryBytes({ payload, term }: Entry): number {
  return 1 + varintSize(term) + 2 + payloadBytes(payload);
}

/**
 * Asserts that entries are contiguous (rule A7). A gap would corrupt the follower's log, which is why the wire format
 * has no per-entry index.
 */
export function assertContiguous({ entries, prevIndex, term }: WithEntries): void {
  assert(entries.length <= LIMITS.appendEntries, 'a message holds at most LIMITS.appendEntries entries');
  let index: number = prevIndex;
  for (const entry of entries) {
    index++;
    assert(entry.index === index, 'the entries of a message are contiguous from prevIndex + 1');
    assert(entry.term > 0 && entry.term <= term, 'an entry has a term, and none later than its leader');
  }
}

/** The visitor that computes a message's size. */
class Measure implements Fields {
  bytes = 0;
  standalone = 0;
  elements = 0;

  number(field: number, value: number | boolean): void {
    if (value === 0 || value === false) return;
    const bytes = numberBytes(Number(value));
    this.bytes += field >= TWO_BYTE_TAGS ? bytes + 1 : bytes;
  }

  text(_field: number, text: string): void {
    this.elements++;
    this.bytes += delimitedBytes(text.length);
  }

  row(_field: number, text: string, second: number, third = 0, fourth = 0, payload = NO_PAYLOAD): void {
    this.elements++;
    this.bytes += delimitedBytes(rowBytes(text, second, third, fourth, payload));
    this.standalone += standalone(payload);
  }

  dots(_field: number, dots: readonly { readonly origin: string; readonly seq: number }[]): void {
    this.elements += 1 + dots.length;
    this.bytes += delimitedBytes(dotsBytes(dots));
  }

  packed(_field: number, values: readonly number[]): void {
    this.elements += values.length;
    if (values.length > 0) this.bytes += delimitedBytes(packedBytes(values));
  }

  payload(_field: number, bytes: Uint8Array): void {
    this.bytes += payloadBytes(bytes);
    this.standalone += standalone(bytes);
  }

  entries(_field: number, message: WithEntries): void {
    assertContiguous(message);
    this.elements += message.entries.length;
    for (const entry of message.entries) {
      this.bytes += delimitedBytes(entryBytes(entry));
      this.standalone += standalone(entry.payload);
    }
  }
}

class Writing implements Fields {
  private readonly writer: FrameWriter;

  constructor(writer: FrameWriter) {
    this.writer = writer;
  }

  number(field: number, value: number | boolean): void {
    const number = Number(value);
    if (number === 0) return;
    this.writer.varint(field << 3);
    this.writer.varint(number);
  }

  text(field: number, text: string): void {
    const { writer } = this;
    this.head(field, text.length);
    writer.at = latin1Write(writer.meta, writer.at, text);
  }

  row(field: number, text: string, second: number, third = 0, fourth = 0, payload = NO_PAYLOAD): void {
    this.head(field, rowBytes(text, second, third, fourth, payload));
    this.text(1, text);
    this.number(2, second);
    this.number(3, third);
    this.number(4, fourth);
    this.payload(4, payload);
  }

  dots(field: number, dots: readonly { readonly origin: string; readonly seq: number }[]): void {
    this.head(field, dotsBytes(dots));
    for (const { origin, seq } of dots) this.row(1, origin, seq);
  }

  packed(field: number, values: readonly number[]): void {
    if (values.length > 0) this.head(field, packedBytes(values));
    for (const value of values) this.writer.varint(value);
  }

  /** Writes log entries. A message may have hundreds, so their one-byte tags and kinds are written inline. */
  entries(field: number, { entries }: WithEntries): void {
    const { writer } = this;
    const { meta } = writer;
    for (const entry of entries) {
      this.head(field, entryBytes(entry));
      meta[writer.at++] = 1 << 3;
      writer.varint(entry.term);
      meta[writer.at++] = 2 << 3;
      meta[writer.at++] = ENTRY_KIND_VALUES[entry.kind];
      this.payload(3, entry.payload);
    }
  }

  payload(field: number, bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.head(field, bytes.length);
    this.writer.bytes(bytes);
  }

  private head(field: number, length: number): void {
    this.writer.meta[this.writer.at++] = (field << 3) | LENGTH_DELIMITED;
    this.writer.varint(length);
  }
}

export function frequentSize(message: FrequentMessage): MessageSize {
  const measure = new Measure();
  describe(message, measure);
  return measure;
}

export function writeFrequent(writer: FrameWriter, message: FrequentMessage): void {
  describe(message, new Writing(writer));
}
