import { logIndex, replicaId, term, type GroupId, type LogIndex } from '../../base/brand.js';
import type { HardState } from '../../engines/raft/events.js';
import type { MembershipPair } from '../../engines/raft/membership.js';
import type { EntryKind } from '../../engines/raft/messages.js';
import { pairFromWire, pairToWire } from '../../wire/membership-codec.js';
import { messageType, type Fields, type Messages } from '../../wire/protobuf.js';
import { FORMAT_VERSION } from './format.js';
import { resetRecord, type StoredRecord } from './unit-encoder.js';

const UnitType = messageType('log.Unit');
/** Syntax of a log's name: `<keyspace>/<partition>`, optionally followed by an origin (see originLog). */
const GROUP = /^.+\/\d+(?:@.+~[^~]+)?$/s;
const KINDS: readonly EntryKind[] = ['noop', 'commands', 'membership', 'quorum'];

export interface EntryPosition {
  readonly index: LogIndex;
  readonly term: ReturnType<typeof term>;
}

export interface GroupHead {
  readonly group: GroupId;
  readonly hardState: HardState | null;
  readonly memberships: MembershipPair | null;
  readonly base: EntryPosition;
  readonly lastIndex: LogIndex;
}

export interface SegmentHeader {
  readonly formatVersion: number;
  readonly cluster: string;
  readonly replica: string;
  readonly firstSeq: number;
  readonly previous: { readonly lastSeq: number; readonly bytes: number; readonly lastCrc: number } | null;
  readonly groups: readonly GroupHead[];
  readonly createdBy: string;
}

export interface Unit {
  readonly header: SegmentHeader | null;
  /** The unit's records; entry payloads alias the bytes given to decodeUnit. */
  readonly records: readonly StoredRecord[];
}

/** Decodes the payload of a record with a valid checksum. Throws if this version does not understand it. */
export function decodeUnit(payload: Buffer): Unit {
  const unit = UnitType.decode(payload);
  return {
    header: unit.header ? decodeSegmentHeader(unit.header) : null,
    records: unit.records.map(decodeRecord),
  };
}

/** Converts a segment header to its protobuf fields. */
export function encodableHeader(header: SegmentHeader): Fields<'log.SegmentHeader'> {
  const groups = header.groups.map(({ hardState, memberships, ...head }) => {
    return { ...head, hardState: hardState && { ...hardState, ...(memberships && pairToWire(memberships)) } };
  });
  return { ...header, groups };
}

function decodeSegmentHeader(header: Messages['log.SegmentHeader']): SegmentHeader {
  const { cluster, createdBy, firstSeq, formatVersion, previous, replica } = header;
  // A newer format may give the same fields another meaning, so its group heads are not read.
  const groups = formatVersion <= FORMAT_VERSION ? header.groups : [];
  return {
    formatVersion,
    cluster,
    replica,
    firstSeq,
    previous: previous && { lastSeq: previous.lastSeq, bytes: previous.bytes, lastCrc: previous.lastCrc },
    groups: groups.map((head) => ({
      group: decodeGroup(head.group),
      ...decodeHardState(head.hardState),
      base: decodePosition(head.base),
      lastIndex: logIndex(head.lastIndex),
    })),
    createdBy,
  };
}

function decodeRecord(record: Messages['log.Record']): StoredRecord {
  const group = decodeGroup(record.group);
  if (record.entry) {
    const { entry } = record;
    const kind = KINDS[entry.kind];
    if (kind === undefined) throw new RangeError(`unknown entry kind ${entry.kind}`);
    const { index, payload } = entry;
    return { kind: 'entry', group, entry: { index: logIndex(index), term: term(entry.term), kind, payload } };
  }
  if (record.hardState) {
    const { hardState, memberships } = decodeHardState(record.hardState);
    if (hardState !== null) return { kind: 'hardState', group, hardState, memberships };
  }
  if (record.checkpoint) return { kind: 'checkpoint', group, ...decodePosition(record.checkpoint) };
  if (record.restart) return { kind: 'checkpoint', group, ...decodePosition(record.restart), replaces: true };
  if (record.reset === true) return resetRecord(group);
  if (record.cut) return { kind: 'cut', group, ...decodePosition(record.cut) };
  throw new RangeError(`a record of ${group} has no known body`);
}

function decodeHardState(value: Messages['log.HardState'] | null): {
  hardState: HardState | null;
  memberships: MembershipPair | null;
} {
  if (value === null) return { hardState: null, memberships: null };
  const { commit, vote } = value;
  return {
    hardState: { term: term(value.term), vote: vote === '' ? null : replicaId(vote), commit: logIndex(commit) },
    memberships: pairFromWire(value),
  };
}

function decodePosition(value: Messages['log.Position'] | null): EntryPosition {
  return { index: logIndex(value?.index ?? 0), term: term(value?.term ?? 0) };
}

function decodeGroup(value: string): GroupId {
  if (!GROUP.test(value)) throw new RangeError(`not a group id: '${value}'`);
  return value as GroupId;
}
