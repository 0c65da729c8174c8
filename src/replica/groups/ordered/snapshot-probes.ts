/**
 * A peer link with a full queue drops frames. A snapshot sender that gets no acknowledgement therefore sends a probe:
 * its newest chunk without the data. The receiver acknowledges the probe if it has stored that chunk, and otherwise
 * asks for a retransmission. Links keep their order, so a link that is only slow never carries a chunk twice.
 */
import type { SnapshotChunk } from '../../../engines/raft/messages.js';

/** The `sequence` of the refusal that asks for the unacknowledged chunks again, and does not end the stream. */
export const RETRANSMIT: number = 2 ** 31 - 1;

export function probeOf<Chunk extends SnapshotChunk>(chunk: Chunk): Chunk {
  return { ...chunk, last: false, data: new Uint8Array(0) };
}

export function isProbe({ data, last }: SnapshotChunk): boolean {
  return data.length === 0 && !last;
}
