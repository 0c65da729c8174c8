import { replicaId, type ReplicaId } from '../base/brand.js';
import { decodeChecked } from './checked.js';
import { frameOf } from './encode.js';
import { messageType } from './protobuf.js';
import { WireError } from './wire-error.js';

const FrameType = messageType('peer.PeerFrame');
const SegmentType = messageType('peer.TunnelSegment');

/** The values of `TunnelSegment.Kind`, from 1. */
const KINDS = ['probe', 'probeReply', 'open', 'data', 'end', 'reset'] as const;

/** A part of a connection that runs through a third replica: see TunnelSegment in peer.proto. */
export interface TunnelSegment {
  readonly kind: (typeof KINDS)[number];
  /** The far end of the tunnel: the recipient, or, once `isForwarded`, the sender. */
  readonly peer: ReplicaId;
  readonly isForwarded: boolean;
  readonly tunnel: number;
  readonly offset: number;
  readonly data: Uint8Array;
}

/** Encodes a segment as a complete frame. */
export function encodeSegment(segment: TunnelSegment): Buffer {
  return frameOf(FrameType.encode({ segment: { ...segment, kind: KINDS.indexOf(segment.kind) + 1 } }).finish());
}

/** Decodes a TunnelSegment message, whose `data` is a view of `bytes`. Throws WireError. */
export function readSegment(bytes: Uint8Array): TunnelSegment {
  const segment = decodeChecked(SegmentType, bytes);
  const kind = KINDS[segment.kind - 1];
  if (kind === undefined || segment.peer === '')
    throw new WireError('protocol_violation', 'a tunnel segment is incomplete');
  return { ...segment, kind, peer: replicaId(segment.peer) };
}
