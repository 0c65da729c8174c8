import type { OriginId } from '../../base/brand.js';
import type { Dot } from '../../base/dot.js';

export type { Dot, Timestamp, Vector } from '../../base/dot.js';

/**
 * Terms of the leaderless engines (`lww`, `causal`).
 *
 * Every replica of a group accepts writes under an *origin*: its id and writer id. The writes of one turn form a
 * *batch*, the next position of its *origin log*. Every member keeps the logs of all origins without gaps (the prefix
 * property: a member that has (o, n) has (o, 1..n)). A version *vector*, one position per origin, therefore describes
 * all that a member has.
 */

/** The metadata of a batch, without its commands. */
export interface BatchHeader extends Dot {
  /** The origin's boot count when it wrote the batch; never decreases along its log. Stored as Entry.term. */
  readonly boot: number;
  /** Lamport counter of the batch's first command; command n (from 0) has `counter + n`. */
  readonly counter: number;
  /** Number of commands in the payload, each using one counter; at least 1. */
  readonly commands: number;
  /**
   * The origin's version vector at the time of writing, reduced to the entries that rose since its previous batch and
   * excluding the origin itself. In `causal` a batch is delivered after these dependencies (rule D1). In `lww` nothing
   * waits for them; they only tell an informed overwrite from one that lost a concurrent value.
   */
  readonly dependencies: readonly Dot[];
  /** The origin's cluster time in Unix milliseconds, for conflict logs and archives. Up to 0.9, a plain batch has its wall clock. */
  readonly wallMs: number;
}

/** One batch: header, and the commands as the origin encoded them (command.proto Batch), opaque to the engine. */
export interface OriginBatch extends BatchHeader {
  readonly payload: Uint8Array;
  /** The encoded header and payload, as stored and sent (batch-codec.ts). */
  readonly encoded: Uint8Array;
}

/** A batch on the wire. The receiver decodes the bytes and checks them against the stated position. */
export interface WireBatch {
  readonly origin: OriginId;
  readonly seq: number;
  readonly boot: number;
  readonly encoded: Uint8Array;
}
