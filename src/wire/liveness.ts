import { frameOf } from './encode.js';
import { messageType } from './protobuf.js';

const FrameType = messageType('peer.PeerFrame');

/** A keep-alive frame. `sequence` counts up. */
export function encodePing(sequence: number, busy = false): Buffer {
  return frameOf(FrameType.encode({ ping: busy ? { sequence, busy } : { sequence } }).finish());
}

/** A frame that acknowledges everything received so far, in bytes. */
export function encodePong(receivedBytes: number): Buffer {
  return frameOf(FrameType.encode({ pong: { receivedBytes } }).finish());
}
