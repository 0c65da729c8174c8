import type { GroupId } from '../base/brand.js';
import { PEER_CAPABILITY, PROTOCOL_VERSIONS, RELEASE_0_2, versionSupports } from '../base/releases.js';
import type { Entry, EntryKind } from '../engines/entry.js';
import { isReadRoundMessage, isRelayed, type EngineMessage } from '../engines/messages.js';
import type { ForwardProposalResponse } from '../engines/raft/messages.js';
import { enumNames, messageType } from './protobuf.js';
import { hasCompressed } from './uncompressed.js';

/** A message and its group. Duplicates the transport's Envelope, which this lower layer cannot import. */
export interface WireEnvelope {
  readonly group: GroupId;
  readonly message: EngineMessage;
}

export type MessageName = EngineMessage['type'];

const { fieldsArray } = messageType('peer.Envelope');
const messages = fieldsArray.filter(({ partOf }) => partOf !== null);
/** The field numbers of Envelope.message in peer.proto, keyed by the engines' message type names. */
export const MESSAGE_FIELDS = Object.fromEntries(messages.map(({ id, name }) => [name, id])) as Readonly<
  Record<MessageName, number>
>;
/** Message type names, indexed by field number. */
export const MESSAGE_NAMES: readonly (MessageName | undefined)[] = Array.from(
  { length: 1 + Math.max(...messages.map(({ id }) => id)) },
  (_, field) => messages.find(({ id }) => id === field)?.name as MessageName | undefined,
);

/** Message types with hand-written codecs: those sent in most turns, or carrying bulk state. Others use protobufjs. */
const FREQUENT = [
  'appendRequest',
  'appendResponse',
  'heartbeat',
  'heartbeatResponse',
  'readIndexRequest',
  'readIndexResponse',
  'forwardProposal',
  'forwardProposalResponse',
  'snapshotChunk',
  'epochHeartbeat',
  'epochHeartbeatResponse',
  'gossipDigest',
  'gossipDelta',
  'gossipAck',
  'fullSyncItems',
  'versionProbe',
  'versionAnswer',
  'clientRequest',
  'clientAnswer',
  'published',
  'readRoundRequest',
  'readRoundResponse',
] as const satisfies readonly MessageName[];
export type FrequentName = (typeof FREQUENT)[number];
export type FrequentMessage = Extract<EngineMessage, { readonly type: FrequentName }>;
export type RareName = Exclude<MessageName, FrequentName>;
export type RareMessage = Extract<EngineMessage, { readonly type: RareName }>;
const frequent: ReadonlySet<MessageName> = new Set(FREQUENT);

export function isFrequentName(name: MessageName): name is FrequentName {
  return frequent.has(name);
}

export function isFrequent(message: EngineMessage): message is FrequentMessage {
  return frequent.has(message.type);
}

/** The first field of Envelope.message that release 0.1 does not know. */
const FORWARDING_FIELD_FIRST = 34;

/** True when a peer that speaks `version` understands the message: an unknown one would cost the connection. */
export function isSupportedIn(version: number, { message }: WireEnvelope): boolean {
  if (version >= PROTOCOL_VERSIONS.max) return true;
  if (
    !versionSupports(version, PEER_CAPABILITY.termIds) &&
    (message.type === 'compareRequest' || message.type === 'compareResponse')
  )
    return false;
  if (!versionSupports(version, PEER_CAPABILITY.numberClaims) && message.type === 'numberClaims') return false;
  if (!versionSupports(version, PEER_CAPABILITY.healthReports) && message.type === 'healthReport') return false;
  if (!versionSupports(version, PEER_CAPABILITY.progressReports) && message.type === 'progress') return false;
  if (!versionSupports(version, PEER_CAPABILITY.drains) && message.type === 'drain') return false;
  if (
    !versionSupports(version, PEER_CAPABILITY.sizeReports) &&
    (message.type === 'sizeReport' || message.type === 'sizeQuery')
  )
    return false;
  if (!versionSupports(version, PEER_CAPABILITY.keyUses) && message.type === 'keyUses') return false;
  if (!versionSupports(version, PEER_CAPABILITY.diskReports) && message.type === 'diskReport') return false;
  if (!versionSupports(version, PEER_CAPABILITY.repair) && MESSAGE_FIELDS[message.type] >= MESSAGE_FIELDS.incarnations)
    return false;
  if (!versionSupports(version, PEER_CAPABILITY.readRounds) && isReadRoundMessage(message)) return false;
  return version >= RELEASE_0_2.protocol || isKnownToFirstRelease(message);
}

function isKnownToFirstRelease(message: EngineMessage): boolean {
  if (MESSAGE_FIELDS[message.type] >= FORWARDING_FIELD_FIRST || isRelayed(message)) return false;
  return !(message.type === 'appendRequest' && message.entries.some(changesMembers)) && !hasCompressed(message);
}

/** Whether a quorum entry also changes the members. Release 0.1 only knows the one-byte write quorum. */
function changesMembers({ kind, payload }: Entry): boolean {
  return kind === 'quorum' && payload.length > 1;
}

/** EntryKind of peer.proto; 0 is never sent. */
export const ENTRY_KIND_VALUES: Readonly<Record<EntryKind, number>> = {
  noop: 1,
  commands: 2,
  membership: 3,
  quorum: 4,
};
export const ENTRY_KINDS = [null, ...Object.keys(ENTRY_KIND_VALUES)] as readonly (EntryKind | null)[];
/** Refusal names, indexed by enum value; null means accepted. */
export const REFUSALS = [
  null,
  ...enumNames('peer.ForwardProposalResponse.Refusal').slice(1),
] as readonly ForwardProposalResponse['refused'][];
