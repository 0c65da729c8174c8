/**
 * A leader stays only where messages are much faster than election timeouts (Raft paper §5.6). On slow links, or on machines that
 * are short of processor time, one term would follow the other and nothing would be committed. So timeouts grow while terms are short, and
 * get back to what is configured when a leader stays.
 */

/** A term that lasts for so many of the longest timeouts is not short, and takes back what one short term did. */
const LASTING_TIMEOUTS = 10;
/** Leaders fail one after the other, too: so many short terms change nothing. */
const SHORT_TERMS_FREE = 3;
/** Each one after them doubles the timeouts, up to this. */
const FACTOR_MAX = 8;
const SHORT_TERMS_MAX = SHORT_TERMS_FREE + Math.log2(FACTOR_MAX);

function factorOf(shortTerms: number): number {
  return Math.min(FACTOR_MAX, 2 ** Math.max(0, shortTerms - SHORT_TERMS_FREE));
}

/** The short terms that a member has seen. */
export class Patience {
  readonly #lastingTicks: number;
  #shortTerms = 0;
  /** When the newest term began here. */
  #sinceTick = 0;

  constructor([, maxTicks]: readonly [min: number, max: number]) {
    this.#lastingTicks = LASTING_TIMEOUTS * maxTicks;
  }

  noteTerm(tick: number): void {
    const isShort = tick - this.#sinceTick < this.#lastingTicks * factorOf(this.#shortTerms);
    this.#shortTerms = isShort ? Math.min(this.#shortTerms + 1, SHORT_TERMS_MAX) : this.#left(tick);
    this.#sinceTick = tick;
  }

  /** The leader is gone, or the group is quiescent: that few ticks have passed in its term does not come from timeouts. */
  countAsLasting(tick: number): void {
    this.#sinceTick = Math.min(this.#sinceTick, tick - this.#lastingTicks * factorOf(this.#shortTerms));
  }

  /** By which timeouts are multiplied. */
  factor(tick: number): number {
    return factorOf(this.#left(tick));
  }

  #left(tick: number): number {
    let left = this.#shortTerms;
    let lastedTicks = tick - this.#sinceTick;
    for (; left > 0; left--) {
      lastedTicks -= this.#lastingTicks * factorOf(left);
      if (lastedTicks < 0) break;
    }
    return left;
  }
}
