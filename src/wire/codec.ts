/**
 * The codec of the peer protocol (peer.proto). Most messages go through protobufjs, after their counts and lengths are
 * checked (checked.ts). Hot-path messages have hand-written codecs, which are faster and copy no payloads; a test
 * checks them against peer.proto.
 */
export { decodeFrame, type DecodedFrame, type Route } from './decode.js';
export {
  encodeFrames,
  encodePing,
  encodeBlocked,
  encodePong,
  envelopeBytes,
  frameOf,
  INLINE_PAYLOAD_BYTES,
  type EncodedFrames,
} from './encode.js';
export type { WireEnvelope } from './envelope.js';
export { encodeStatements } from './addresses.js';
export { encodeFormation, type WireFormation } from './formation.js';
export { WireError, type WireErrorReason } from './wire-error.js';
