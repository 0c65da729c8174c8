import { crc32 } from '../base/crc32.js';
import { varintSize } from '../../native-like/bytes/index.js';
import { writeFrameHeader } from '../../native-like/frame-scan/index.js';
import { assert, assertDefined } from '../base/assert.js';
import { LIMITS } from '../base/limits.js';
import type { EngineMessage } from '../engines/messages.js';
import { isFrequent, MESSAGE_FIELDS, type FrequentMessage, type WireEnvelope } from './envelope.js';
import { FrameWriter, standalone, type MessageSize } from './frame-writer.js';
import { frequentSize, writeFrequent } from './frequent-encode.js';
import { groupField } from './group-ids.js';
import { messageType, type Messages } from './protobuf.js';
import { FRAME_BODY_BYTES_MAX, FRAME_BODY_BYTES_TARGET, FRAME_ENTRIES_MAX, FRAME_HEADER_BYTES } from './protocol.js';
import { encodeRare } from './rare-messages.js';
import { WireError } from './wire-error.js';

export { INLINE_PAYLOAD_BYTES } from './frame-writer.js';

/** The tag of field 1 of PeerFrame, which is length-delimited. */
const ENVELOPE_TAG = (1 << 3) | 2;

/** The buffers to write to the socket, in order. Payloads are the caller's own buffers and must never change. */
export interface EncodedFrames {
  readonly buffers: readonly Uint8Array[];
  readonly bytes: number;
  readonly frames: number;
}

/** An envelope with the sizes that the lengths on the wire need. */
interface Part {
  readonly message: EngineMessage;
  readonly group: Uint8Array;
  readonly tag: number;
  /** The size of the message, plus its bytes if protobufjs had to encode it to measure it. */
  readonly size: MessageSize & { readonly encoded?: Uint8Array };
  readonly bodyBytes: number;
  /** `bodyBytes` plus the envelope's tag and length. */
  readonly bytes: number;
}

function measure(message: EngineMessage): Part['size'] {
  if (isFrequent(message)) return frequentSize(message);
  const { bytes: encoded, elements } = encodeRare(message);
  return { bytes: encoded.length, standalone: standalone(encoded), elements, encoded };
}

function partOf({ group: id, message }: WireEnvelope): Part {
  const group = groupField(id);
  const tag = (MESSAGE_FIELDS[message.type] << 3) | 2;
  const size = measure(message);
  const bodyBytes = group.length + varintSize(tag) + varintSize(size.bytes) + size.bytes;
  return { message, group, tag, size, bodyBytes, bytes: 1 + varintSize(bodyBytes) + bodyBytes };
}

/** The encoded size of an envelope, by which send queues are bounded. */
export function envelopeBytes(envelope: WireEnvelope): number {
  return partOf(envelope).bytes;
}

/** One frame's worth of envelopes: [from, to) of the list. */
interface FramePlan {
  readonly to: number;
  readonly bodyBytes: number;
  readonly standaloneBytes: number;
  readonly parts: readonly Part[];
}

function plan(envelopes: readonly WireEnvelope[], from: number): FramePlan {
  let bodyBytes = 0;
  let standaloneTotal = 0;
  let entries = 0;
  const parts: Part[] = [];
  let to = from;
  for (; to < envelopes.length && to - from < LIMITS.frameEnvelopes; to++) {
    const part = partOf(assertDefined(envelopes[to], 'the list has no holes'));
    const { bytes, message, size } = part;
    if (bytes > FRAME_BODY_BYTES_MAX) throw new WireError('frame_too_large', `${message.type} of ${bytes} bytes`);
    if (size.elements > FRAME_ENTRIES_MAX) throw new WireError('too_many_elements', `${message.type} is too long`);
    entries += size.elements;
    const full = bodyBytes + bytes > FRAME_BODY_BYTES_TARGET || entries > FRAME_ENTRIES_MAX;
    if (full && to > from) break;
    bodyBytes += bytes;
    standaloneTotal += size.standalone;
    parts.push(part);
  }
  return { to, bodyBytes, standaloneBytes: standaloneTotal, parts };
}

function writeFrame(frame: FramePlan): readonly Uint8Array[] {
  const writer = new FrameWriter(FRAME_HEADER_BYTES + frame.bodyBytes - frame.standaloneBytes);
  for (const { bodyBytes, group, message, size, tag } of frame.parts) {
    writer.meta[writer.at++] = ENVELOPE_TAG;
    writer.varint(bodyBytes);
    writer.bytes(group);
    writer.varint(tag);
    writer.varint(size.bytes);
    if (size.encoded !== undefined) writer.bytes(size.encoded);
    else writeFrequent(writer, message as FrequentMessage);
  }
  writer.flush();
  assert(writer.at === writer.meta.length, 'the frame has the planned size');
  finishFrame(writer.buffers, writer.meta, frame.bodyBytes);
  return writer.buffers;
}

/** Fills in the header, which is the first 12 bytes of the first buffer. */
function finishFrame(buffers: readonly Uint8Array[], head: Buffer, bodyBytes: number): void {
  let crc = 0;
  for (const buffer of buffers) {
    crc = crc32(buffer === buffers[0] ? buffer.subarray(FRAME_HEADER_BYTES) : buffer, crc);
  }
  writeFrameHeader(head, 0, bodyBytes, crc);
}

/**
 * Encodes envelopes as frames, starting a new one at 4 MiB, 4096 envelopes or 16 Ki entries. Payloads above 4 KiB are
 * not copied. Throws WireError `frame_too_large` if one message exceeds a frame (an entry beyond the request limits),
 * and InvariantViolation for messages that the protocol forbids.
 */
export function encodeFrames(envelopes: readonly WireEnvelope[]): EncodedFrames {
  assert(envelopes.length > 0, 'a frame carries at least one envelope');
  const buffers: Uint8Array[] = [];
  let bytes = 0;
  let frames = 0;
  for (let from = 0; from < envelopes.length; frames++) {
    const frame = plan(envelopes, from);
    for (const buffer of writeFrame(frame)) buffers.push(buffer);
    bytes += FRAME_HEADER_BYTES + frame.bodyBytes;
    from = frame.to;
  }
  return { buffers, bytes, frames };
}

/** A frame around a body that is already protobuf: handshakes, pings and pongs. */
export function frameOf(body: Uint8Array): Buffer {
  assert(body.length <= FRAME_BODY_BYTES_MAX, 'the body fits a frame');
  const frame = Buffer.allocUnsafe(FRAME_HEADER_BYTES + body.length);
  frame.set(body, FRAME_HEADER_BYTES);
  writeFrameHeader(frame, 0, body.length, crc32(body));
  return frame;
}

const FrameType = messageType('peer.PeerFrame');

/** A keep-alive frame. `sequence` counts up. */
export function encodePing(sequence: number, busy = false): Buffer {
  return frameOf(FrameType.encode({ ping: busy ? { sequence, busy } : { sequence } }).finish());
}

/** A frame that acknowledges everything received so far, in bytes. */
export function encodePong(receivedBytes: number): Buffer {
  return frameOf(FrameType.encode({ pong: { receivedBytes } }).finish());
}

export function encodeBlocked(blocked: Messages['peer.Blocked']): Buffer {
  return frameOf(FrameType.encode({ blocked }).finish());
}
