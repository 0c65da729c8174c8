/** The estimate by which a restore and a recovery raise revisions, so that fencing tokens keep increasing. */

/** The margin, which tolerates over two hours of clock skew, or of a replica's lag. */
const REVISION_MARGIN = 1_000_000_000;
/** An upper bound on one partition's average write rate: 100,000 per second. */
const REVISIONS_PER_MS = 100;

/** More revisions than one partition can have issued in this time. */
export function revisionsWithin(elapsedMs: number): number {
  return REVISION_MARGIN + REVISIONS_PER_MS * Math.max(0, Math.ceil(elapsedMs));
}
