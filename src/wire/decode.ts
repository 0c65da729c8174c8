import type { AddressStatement } from '../base/addresses.js';
import { unreachable } from '../base/assert.js';
import type { GroupId } from '../base/brand.js';
import { LIMITS } from '../base/limits.js';
import { readStatements } from './addresses.js';
import { decodeChecked } from './checked.js';
import {
  isFrequentName,
  MESSAGE_NAMES,
  type FrequentMessage,
  type FrequentName,
  type MessageName,
  type WireEnvelope,
} from './envelope.js';
import { readFormation, type WireFormation } from './formation.js';
import { Frame, type Route } from './frame.js';
import {
  readClientMessage,
  readFullSyncItems,
  readGossipAck,
  readGossipDelta,
  readGossipDigest,
  readVersionAnswer,
  readVersionProbe,
} from './gossip-decode.js';
import { readGroupId } from './group-ids.js';
import { readAppendRequest, readLogMessage } from './log-decode.js';
import { messageType, type Messages } from './protobuf.js';
import { decodeRare } from './rare-messages.js';
import { readRoundRequest, readRoundResponse } from './read-round-decode.js';
import { readSegment, type TunnelSegment } from './tunnel.js';
import { FieldReader, LENGTH_DELIMITED } from './varint.js';
import { WireError } from './wire-error.js';

export type { Route } from './frame.js';

export interface DecodedFrame {
  readonly envelopes: readonly WireEnvelope[];
  /** The ping's sequence, or null. */
  readonly ping: number | null;
  /** Set if the ping reports a busy sender. */
  readonly busy?: true;
  /** Set if the sender's event loop is blocked. */
  readonly blocked?: Messages['peer.Blocked'];
  /** The byte count acknowledged by a pong, or null. */
  readonly pong: number | null;
  /** The frame's last Formation message, or null. */
  readonly formation: WireFormation | null;
  readonly statements?: readonly AddressStatement[];
  /** The id in a HistoryNotice. */
  readonly history?: string;
  readonly segment?: TunnelSegment;
}

const PingType = messageType('peer.Ping');
const BlockedType = messageType('peer.Blocked');
const PongType = messageType('peer.Pong');
const HistoryType = messageType('peer.HistoryNotice');
const NO_ENVELOPES: readonly WireEnvelope[] = [];

/**
 * Decodes and validates a frame body, atomically. Any forbidden input throws WireError, and nothing else, before more
 * is allocated than the limits allow (rule F7).
 *
 * Callers may retain payloads indefinitely. Payloads point into the body only if `ownsBody` (the body is alone in its
 * buffer) and their message is at least half of it. Otherwise the message is copied once, so that a small entry never
 * pins a large socket buffer.
 */
export function decodeFrame(body: Buffer, route: Route, ownsBody = false): DecodedFrame {
  const frame = new Frame(body, ownsBody, route);
  let envelopes: WireEnvelope[] | null = null;
  let ping: Messages['peer.Ping'] | null = null;
  let blocked: Messages['peer.Blocked'] | null = null;
  let pong: number | null = null;
  let formation: WireFormation | null = null;
  let statements: readonly AddressStatement[] | null = null;
  let history = '';
  let segment: TunnelSegment | null = null;
  const reader = new FieldReader(body);
  while (reader.at < body.length) {
    const tag = reader.tag();
    const field = tag >>> 3;
    if (field < 1 || field > 8 || (tag & 7) !== LENGTH_DELIMITED) {
      reader.skip(tag & 7);
    } else if (field === 1) {
      envelopes ??= [];
      if (envelopes.length === LIMITS.frameEnvelopes) {
        throw new WireError('too_many_elements', `more than ${LIMITS.frameEnvelopes} envelopes`);
      }
      envelopes.push(readEnvelope(frame, reader));
    } else {
      const bytes = reader.bytes();
      if (field === 2) ping = decodeChecked(PingType, bytes);
      else if (field === 3) pong = decodeChecked(PongType, bytes).receivedBytes;
      else if (field === 5) blocked = decodeChecked(BlockedType, bytes);
      else if (field === 6) statements = readStatements(bytes);
      else if (field === 7) history = decodeChecked(HistoryType, bytes).id;
      else if (field === 8) segment = readSegment(bytes);
      else formation = readFormation(bytes);
    }
  }
  const decoded = { envelopes: envelopes ?? NO_ENVELOPES, ping: ping?.sequence ?? null, pong, formation };
  if (statements !== null) return { ...decoded, statements };
  if (segment !== null) return { ...decoded, segment };
  if (history !== '') return { ...decoded, history };
  if (blocked !== null) return { ...decoded, blocked };
  return ping?.busy === true ? { ...decoded, busy: true } : decoded;
}

function readEnvelope(frame: Frame, reader: FieldReader): WireEnvelope {
  const frameEnd = reader.end;
  const length = reader.length();
  const end = reader.at + length;
  reader.end = end;
  let group = '';
  let type: MessageName | null = null;
  let start = 0;
  let stop = 0;
  while (reader.at < end) {
    const tag = reader.tag();
    const field = tag >>> 3;
    const name = MESSAGE_NAMES[field];
    if ((tag & 7) !== LENGTH_DELIMITED || (name === undefined && field !== 1)) {
      if (name !== undefined) throw new WireError('malformed', `field ${field} of an envelope is not a message`);
      reader.skip(tag & 7);
      continue;
    }
    const bytes = reader.length();
    if (name === undefined) {
      group = readGroupId(frame.body, reader.at, bytes);
    } else {
      if (type !== null) throw new WireError('protocol_violation', 'two messages in one envelope');
      type = name;
      start = reader.at;
      stop = start + bytes;
    }
    reader.at += bytes;
  }
  if (group === '') throw new WireError('protocol_violation', 'an envelope without a group');
  if (type === null) throw new WireError('unknown_message', 'an envelope without a message that is known here');
  reader.at = start;
  reader.end = stop;
  const message = isFrequentName(type)
    ? readFrequent(frame, reader, type)
    : decodeRare(type, frame.keep(start, stop), frame.route, frame);
  reader.at = end;
  reader.end = frameEnd;
  return { group: group as GroupId, message };
}

/** Reads the message [reader.at, reader.end). */
function readFrequent(frame: Frame, reader: FieldReader, type: FrequentName): FrequentMessage {
  switch (type) {
    case 'appendRequest':
      return readAppendRequest(frame, reader);
    case 'appendResponse':
    case 'heartbeat':
    case 'heartbeatResponse':
    case 'readIndexRequest':
    case 'readIndexResponse':
    case 'forwardProposal':
    case 'forwardProposalResponse':
    case 'snapshotChunk':
    case 'epochHeartbeat':
    case 'epochHeartbeatResponse':
      return readLogMessage(frame, reader, type);
    case 'readRoundRequest':
      return readRoundRequest(frame, reader);
    case 'readRoundResponse':
      return readRoundResponse(frame, reader);
    case 'gossipDigest':
      return readGossipDigest(frame, reader);
    case 'gossipDelta':
      return readGossipDelta(frame, reader);
    case 'gossipAck':
      return readGossipAck(frame, reader);
    case 'fullSyncItems':
      return readFullSyncItems(frame, reader);
    case 'versionProbe':
      return readVersionProbe(frame, reader);
    case 'versionAnswer':
      return readVersionAnswer(frame, reader);
    case 'clientRequest':
    case 'clientAnswer':
    case 'published':
      return readClientMessage(frame, reader, type);
    default:
      return unreachable(type);
  }
}
