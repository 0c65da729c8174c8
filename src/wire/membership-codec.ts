import { replicaId, logIndex, type ReplicaId } from '../base/brand.js';
import { isError } from '../base/errors/is-error.js';
import {
  UNKNOWN_MEMBERSHIP,
  type MemberInfo,
  type Membership,
  type MembershipChange,
  type MembershipCodec,
  type MembershipPair,
  type PlacedMembership,
} from '../engines/raft/membership.js';
import { messageType, type Fields, type Messages } from './protobuf.js';
import { WireError } from './wire-error.js';

const MembershipType = messageType('log.Membership');
const ChangeType = messageType('log.MembershipChange');

/** Memberships as log.proto describes them: in entries, in the log's hard state, in checkpoints and in messages. */
export const membershipCodec: MembershipCodec = {
  encode: (membership) => MembershipType.encode(membership).finish(),
  decode: (bytes) => fromWire(decoded(() => MembershipType.decode(bytes))),
  encodeChange: (change) => ChangeType.encode(changeToWire(change)).finish(),
  decodeChange: (bytes) => changeFromWire(decoded(() => ChangeType.decode(bytes))),
};

export function placedFromWire(placed: Messages['log.PlacedMembership'] | null): PlacedMembership {
  const membership = placed?.membership;
  return { index: logIndex(placed?.index ?? 0), membership: membership ? fromWire(membership) : UNKNOWN_MEMBERSHIP };
}

/** Encodes the committed and latest membership. `latest` is omitted in the usual case that they are equal. */
export function pairToWire({
  committed,
  latest,
}: MembershipPair): Pick<Fields<'log.HardState'>, 'committed' | 'latest'> {
  return { committed, latest: latest.index === committed.index ? null : latest };
}

export function pairFromWire(hardState: Messages['log.HardState']): MembershipPair | null {
  if (hardState.committed === null) return null;
  const committed = placedFromWire(hardState.committed);
  return { committed, latest: hardState.latest === null ? committed : placedFromWire(hardState.latest) };
}

function fromWire(wire: Messages['log.Membership']): Membership {
  return {
    voters: ids(wire.voters),
    outgoing: ids(wire.outgoing),
    learners: ids(wire.learners),
    removed: ids(wire.removed),
    members: wire.members.map(infoFromWire),
  };
}

function infoFromWire({ id, folder, peer, http, redis, region }: Messages['log.MemberInfo']): MemberInfo {
  const text = (value: string): string | null => (value === '' ? null : value);
  return {
    id: idOf(id),
    folder: text(folder),
    peer: text(peer),
    http: text(http),
    redis: text(redis),
    region: text(region),
  };
}

function changeToWire(change: MembershipChange): Fields<'log.MembershipChange'> {
  if (change.op === 'add') return { add: change.member };
  return change.op === 'promote' ? { promote: change } : { remove: change.replica };
}

function changeFromWire({ add, promote, remove }: Messages['log.MembershipChange']): MembershipChange {
  if (add) return { op: 'add', member: infoFromWire(add) };
  if (promote) return { op: 'promote', replica: idOf(promote.replica), folder: promote.folder || null };
  if (remove) return { op: 'remove', replica: idOf(remove) };
  throw new WireError('unknown_message', 'a change of membership that is not known here');
}

function ids(values: readonly string[]): ReplicaId[] {
  return values.map(idOf);
}

function idOf(value: string): ReplicaId {
  if (value === '') throw new WireError('protocol_violation', 'a replica id is empty');
  return replicaId(value);
}

/** Converts the various errors that protobufjs throws for malformed input into WireError. */
function decoded<T>(decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    throw new WireError('malformed', isError(error) ? error.message : 'not protobuf');
  }
}
