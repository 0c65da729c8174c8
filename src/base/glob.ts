import { byteAt } from '../../native-like/bytes/index.js';

/** Tests one byte string against a pattern. */
export type GlobMatcher = (text: string) => boolean;

const STAR = 0x2a;
const QUESTION_MARK = 0x3f;
const OPEN = 0x5b;
const BACKSLASH = 0x5c;
const BYTE_VALUES = 256;

/**
 * Compiles a Redis pattern (`*`, `?`, `[a-c]`, `[^x]`, `\` escapes) for byte strings. Compile once and match many texts.
 *
 * An element is a part of the pattern that consumes one byte. A match never backtracks: it takes one step per byte of the text for every 32
 * elements between two stars. The table takes 1 KiB per 32 elements, and is built when a text is long enough to match.
 */
export function globMatcher(pattern: string, ignoreCase = false): GlobMatcher {
  const wanted = ignoreCase ? pattern.toLowerCase() : pattern;
  let elements = 0;
  for (let at = 0; at < wanted.length; at = endOfElement(wanted, at, null)) {
    if (wanted.charCodeAt(at) !== STAR) elements++;
  }
  let automaton: Automaton | null = null;
  return (text) => {
    if (text.length < elements) return false;
    automaton ??= new Automaton(wanted, elements);
    return automaton.matches(ignoreCase ? text.toLowerCase() : text);
  };
}

/** Returns the position after the element or star at `at`. Marks the bytes that the element accepts in `accepted`, which is all zeros. */
function endOfElement(pattern: string, at: number, accepted: Uint8Array | null): number {
  const code = pattern.charCodeAt(at);
  if (code === OPEN) return endOfClass(pattern, at + 1, accepted);
  const literal = code === BACKSLASH && at + 1 < pattern.length ? at + 1 : at;
  if (code === QUESTION_MARK) accepted?.fill(1);
  else if (accepted !== null) accepted[pattern.charCodeAt(literal)] = 1;
  return literal + 1;
}

function endOfClass(pattern: string, start: number, accepted: Uint8Array | null): number {
  const isNegated = pattern[start] === '^';
  const mark = isNegated ? 0 : 1;
  if (isNegated) accepted?.fill(1);
  let at = isNegated ? start + 1 : start;
  for (; at < pattern.length && pattern[at] !== ']'; at++) {
    const isEscaped = pattern[at] === '\\' && at + 1 < pattern.length;
    if (isEscaped) at++;
    const from = pattern.charCodeAt(at);
    if (!isEscaped && pattern[at + 1] === '-' && at + 2 < pattern.length) {
      at += 2;
      const to = pattern.charCodeAt(at);
      accepted?.fill(mark, Math.min(from, to), Math.max(from, to) + 1);
    } else if (accepted !== null) accepted[from] = mark;
  }
  return at + 1;
}

/** The Shift-And algorithm of Baeza-Yates and Gonnet. State n means "the first n elements have matched", and is bit n of a set of 32-bit words. */
class Automaton {
  readonly #last: number;
  readonly #words: number;
  /**
   * Bit sets in one array: the states that each byte value may enter, the states with a star, and the active states.
   */
  readonly #bits: Int32Array;

  constructor(pattern: string, elements: number) {
    const words = (elements >>> 5) + 1;
    const bits = new Int32Array((BYTE_VALUES + 2) * words);
    const add = (row: number, state: number): void => {
      const word = row * words + (state >>> 5);
      bits[word] = (bits[word] as number) | (1 << state);
    };
    const accepted = new Uint8Array(BYTE_VALUES);
    for (let at = 0, state = 0; at < pattern.length;) {
      if (pattern.charCodeAt(at) === STAR) {
        add(BYTE_VALUES, state);
        at++;
        continue;
      }
      at = endOfElement(pattern, at, accepted.fill(0));
      state++;
      for (let byte = accepted.indexOf(1); byte !== -1 && byte < BYTE_VALUES; byte++) {
        if (accepted[byte] === 1) add(byte, state);
      }
    }
    this.#last = elements;
    this.#words = words;
    this.#bits = bits;
  }

  matches(text: string): boolean {
    const bits = this.#bits;
    const words = this.#words;
    const stars = BYTE_VALUES * words;
    const active = stars + words;
    const lastBit = 1 << this.#last;
    const finalStar = (bits[active - 1] as number) & lastBit;
    if (words === 1) return this.#matchesShort(text, lastBit, finalStar);
    bits.fill(0, active);
    bits[active] = 1;
    // Only the words from `low` to `high` hold active states.
    let low = 0;
    let high = 0;
    for (let at = 0; at < text.length; at++) {
      if (((bits[active + words - 1] as number) & finalStar) !== 0) return true;
      const row = (text.charCodeAt(at) & 0xff) * words;
      if (high + 1 < words && (bits[active + high] as number) < 0) high++;
      let carry = 0;
      let any = 0;
      for (let word = low; word <= high; word++) {
        const before = bits[active + word] as number;
        const looping = before & (bits[stars + word] as number);
        const after = (((before << 1) | carry) & (bits[row + word] as number)) | looping;
        bits[active + word] = after;
        carry = before >>> 31;
        any |= after;
        // A star stays active, so it can do whatever the states before it could.
        if (looping !== 0) low = word;
      }
      if (any === 0) return false;
      while (bits[active + low] === 0) low++;
      while (bits[active + high] === 0) high--;
    }
    return ((bits[active + words - 1] as number) & lastBit) !== 0;
  }

  /** `matches` for the usual pattern, whose states fit into one word. */
  #matchesShort(text: string, lastBit: number, finalStar: number): boolean {
    const bits = this.#bits;
    const stars = bits[BYTE_VALUES] as number;
    const { length } = text;
    let active = 1;
    for (let at = 0; at < length && active !== 0 && (active & finalStar) === 0; at++)
      active = ((active << 1) & (bits[byteAt(text, at) & 0xff] as number)) | (active & stars);
    return (active & lastBit) !== 0;
  }
}
