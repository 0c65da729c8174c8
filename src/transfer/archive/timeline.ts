/** Gives the batches of a chain their times in the archive (FORMAT.md, "Time"). */
import type { Chain, Span } from './contents.js';
import { deletionIn, deletionInDelta, type FoundDeletion } from './deletions.js';
import { UNTIMED, type LoggedBatch, type LogPage } from './source.js';

/** The end of a gap that goes on. */
const OPEN = Number.MAX_SAFE_INTEGER;
/** Correct clocks agree within this time (replica/groups/common/TIME.md). */
export const SKEW_MS_MAX = 2000;

export type ChainTimes = Pick<Chain, 'fromMs' | 'gaps' | 'lastMs' | 'toMs'>;

export interface TimedPage {
  readonly times: ChainTimes;
  readonly batches: readonly LoggedBatch[];
  readonly deletions: readonly FoundDeletion[];
}

export function hasOpenGap({ gaps = [] }: Pick<Chain, 'gaps'>): boolean {
  return gaps.at(-1)?.[1] === OPEN;
}

function opened(gaps: readonly Span[], fromMs: number): readonly Span[] {
  return hasOpenGap({ gaps }) ? gaps : [...gaps, [fromMs, OPEN]];
}

/** Ends an open gap just before `knownMs`. */
function closed(gaps: readonly Span[], knownMs: number): readonly Span[] {
  const [fromMs = 0, toMs] = gaps.at(-1) ?? [];
  if (toMs !== OPEN) return gaps;
  return [...gaps.slice(0, -1), ...(fromMs < knownMs ? [[fromMs, knownMs - 1] as const] : [])];
}

/**
 * Times the batches of the chain's next page. `passedMs` is a time that had passed before the page was asked for.
 *
 * A batch is not earlier than the one before, and later than a time for which the chain was complete without it. A deletion
 * gets the next millisecond, so that a time lies between it and all earlier writes. The time of a write is unknown if its
 * batch has no timestamp, if the timestamp is far behind the chain, or if the replica's clock is far behind `passedMs`. A gap then lasts until the next
 * known time.
 *
 * A group's time never goes back, so it stays far ahead after fast clocks were corrected. The time of the read then stands in
 * for the timestamp, but only if the previous read was recent.
 *
 * Without a leader, an old timestamp is that of a member that was unreachable. Its write counts from its arrival, and opens no gap.
 */
export function timePage(chain: ChainTimes, page: LogPage, passedMs: number): TimedPage {
  const isClockBehind = page.nowMs < passedMs - SKEW_MS_MAX;
  const hasLeader = page.cursor.vector === undefined;
  const earliestMs = Math.max(UNTIMED.level, hasLeader ? Math.max(chain.fromMs, chain.toMs) - SKEW_MS_MAX : 0);
  const latestMs = page.nowMs + SKEW_MS_MAX;
  const wasJustRead = page.nowMs - Math.max(chain.fromMs, chain.toMs) <= SKEW_MS_MAX;
  const isTrusted = (stampMs: number): boolean =>
    stampMs > earliestMs && (Math.max(stampMs, page.groupMs) <= latestMs || wasJustRead) && !isClockBehind;
  const deletions: FoundDeletion[] = [];
  let { gaps = [], lastMs } = chain;
  const batches = page.batches.map(({ payload, timeMs }): LoggedBatch => {
    const [isKnown, stampMs, writtenMs] = [isTrusted(timeMs), Math.min(timeMs, page.nowMs), lastMs];
    lastMs = Math.max(isKnown ? Math.ceil(stampMs) : 0, chain.toMs + 1, lastMs);
    if (stampMs === UNTIMED.level) return { payload, timeMs: lastMs };
    const deletion = hasLeader ? deletionIn(payload) : deletionInDelta(payload);
    // The time just before a deletion stays restorable even in a gap, since the deletion's place in the log defines it.
    if (isKnown || deletion !== null) gaps = closed(gaps, lastMs);
    if (deletion !== null) deletions.push({ stampMs, ...deletion, writtenMs, beforeMs: lastMs++ });
    if (!isKnown) gaps = opened(gaps, lastMs);
    return { payload, timeMs: lastMs };
  });
  const isComplete = page.completeMs > 0 && !isClockBehind;
  // Further batches may have the time of the last one.
  const toMs = Math.max(chain.toMs, isComplete ? Math.floor(page.completeMs) : lastMs - 1);
  if (isComplete) gaps = closed(gaps, toMs);
  // A snapshot has no write that is later than the first read after it, or with a leader than a timestamp after it.
  const isDated = isComplete || page.batches.some(({ timeMs }) => isTrusted(timeMs));
  const snapshotMs = !hasLeader ? page.nowMs : isComplete ? toMs : lastMs;
  const fromMs = chain.fromMs > 0 || !isDated ? chain.fromMs : Math.max(snapshotMs, passedMs);
  return { times: { fromMs, toMs, lastMs, gaps: gaps.length > 0 ? gaps : undefined }, batches, deletions };
}
