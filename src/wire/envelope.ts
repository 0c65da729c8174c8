import type { GroupId } from '../base/brand.js';
import type { EntryKind } from '../engines/entry.js';
import type { EngineMessage } from '../engines/messages.js';
import type { ForwardProposalResponse } from '../engines/raft/messages.js';
import { enumNames, messageType } from './protobuf.js';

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
