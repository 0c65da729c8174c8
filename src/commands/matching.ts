// Pattern matching and argument parsing for KEYS and SCAN, shared by transactions and plain requests.

import { globMatcher, type GlobMatcher } from '../base/glob.js';
import { LIMITS } from '../base/limits.js';
import { REDIS_7_4_LEVEL } from '../kv/feature-level.js';
import { afterPrefix } from '../kv/prefix.js';
import type { Item, KeyString, KvReader, ScanOptions } from '../kv/types.js';
import { integerOf, stringOf, wordOf } from './arguments.js';
import { type ErrorReply, NOT_AN_INTEGER, SYNTAX_ERROR } from './replies.js';

/** The limit for the keys in one reply, which cannot be sent in parts. */
export const KEYS_BYTES_MAX = 2 * LIMITS.requestBytes;
/** Bounds the stack of the regular expression. A shorter prefix only widens a scan. */
const ESCAPED_PREFIX_BYTES_MAX = 4096;
const ULONG_MAX = 2n ** 64n - 1n;

/** The type of a key as TYPE names it. */
export function typeOf(item: Item | null): string {
  return item === null ? 'none' : (item.type ?? 'string');
}

/** The literal prefix of a pattern, which every matching key has. */
function literalPrefix(pattern: string, endsAtEscape: boolean): string {
  const plain = /^[^*?[\\]*/.exec(pattern)?.[0] ?? '';
  if (endsAtEscape || pattern[plain.length] !== '\\') return plain;
  const rest = pattern.slice(plain.length, plain.length + ESCAPED_PREFIX_BYTES_MAX);
  return plain + (/^(?:[^*?[\\]|\\.)*/s.exec(rest)?.[0] ?? '').replaceAll(/\\(.)/gs, '$1');
}

/**
 * The scan range that contains all keys that may match the pattern. The prefix of a logged call ends at the first
 * escape, because the keys that it visits decide its charges.
 */
export function candidates(pattern: string, isLogged = false): ScanOptions {
  const prefix = literalPrefix(pattern, isLogged);
  return {
    start: prefix,
    end: afterPrefix(prefix),
    limit: LIMITS.scanKeys,
    maxBytes: LIMITS.scanBytes,
    keysOnly: true,
  };
}

/** The work of matching a key: one step per byte for every 32 bytes of the pattern. */
export function matchWork(glob: string, keyBytes: number): number {
  return keyBytes * (1 + (Math.min(glob.length, keyBytes) >> 5));
}

export interface CompiledPattern {
  readonly glob: string;
  readonly range: ScanOptions;
  readonly matches: GlobMatcher;
}

/** A longer pattern is not kept, because its table takes 32 times its size. */
const KEPT_PATTERN_BYTES_MAX = 4096;
/** The last patterns, newest first: each page of a scan repeats its pattern, and loops may be nested. */
let recentPatterns: readonly CompiledPattern[] = [];

export function compiledPattern(glob: string): CompiledPattern {
  for (const recent of recentPatterns) if (recent.glob === glob) return recent;
  const compiled = { glob, range: candidates(glob), matches: globMatcher(glob) };
  if (glob.length <= KEPT_PATTERN_BYTES_MAX) recentPatterns = [compiled, ...recentPatterns.slice(0, 3)];
  return compiled;
}

interface MatchOptions {
  readonly isLogged?: boolean;
  readonly passedMax?: number;
  readonly type?: string | null;
  /** Called before a key is added to the result. It may throw to end the listing. */
  readonly onFound?: (key: KeyString) => void;
}

/**
 * Lists the matching keys in order. `too_large` means that they exceed KEYS_BYTES_MAX, or that more than `passedMax`
 * keys had to be read. `incomplete` means that the reader holds only part of the range.
 */
export function matchingKeys(
  reader: Pick<KvReader, 'onProgress' | 'scan'>,
  pattern: string,
  { isLogged, onFound, passedMax = Infinity, type = null }: MatchOptions = {},
): KeyString[] | 'too_large' | 'incomplete' {
  const range = candidates(pattern, isLogged);
  const matches = globMatcher(pattern);
  const found: KeyString[] = [];
  let bytes = 0;
  let passed = 0;
  for (let start: KeyString | null = range.start; start !== null;) {
    const page = reader.scan({ ...range, start });
    if (page.items.length === 0 && page.next !== null) return 'incomplete';
    for (const [key, item] of page.items) {
      if (key.length > LIMITS.shortKeyBytes) reader.onProgress?.();
      if (!matches(key) || (type !== null && typeOf(item) !== type)) continue;
      onFound?.(key);
      found.push(key);
      bytes += key.length;
      if (bytes > KEYS_BYTES_MAX) return 'too_large';
    }
    passed += page.items.length;
    start = page.next;
    if (start !== null && passed >= passedMax) return 'too_large';
  }
  return found;
}

export interface ScanRequest {
  readonly cursor: number;
  /** The MATCH pattern, or null for all keys. */
  readonly pattern: string | null;
  readonly count: bigint;
  /** The option TYPE in lower case, or null for all types. */
  readonly type: string | null;
}

/** Parses a cursor. Redis 7.0 does so with strtoul: an empty text is 0, and a negative number wraps around at 2^64. */
function parseCursor(text: string, level: number): number | null {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  if (level >= REDIS_7_4_LEVEL && (text === '' || /^-[1-9]/.test(text))) return null;
  if (level >= REDIS_7_4_LEVEL && /^\s+\d+$/.test(text)) return parseCursor(text.trimStart(), level);
  if (!/^([+-]?\d+)?$/.test(text)) return null;
  const digits = text.replace(/^[+-]?0*/, '');
  if (digits.length > String(ULONG_MAX).length) return null;
  const value = BigInt(digits);
  if (value > ULONG_MAX) return null;
  return Number(text.startsWith('-') && value > 0n ? ULONG_MAX + 1n - value : value);
}

/** Parses the arguments of SCAN: cursor [MATCH pattern] [COUNT count] [TYPE type]. */
export function parseScan(args: readonly Uint8Array[], level = REDIS_7_4_LEVEL): ScanRequest | ErrorReply {
  const cursor = parseCursor(stringOf(args[0]), level);
  if (cursor === null) return { error: 'ERR invalid cursor' };
  let pattern: string | null = null;
  let count = 10n;
  let type: string | null = null;
  for (let at = 1; at < args.length; at += 2) {
    const word = wordOf(args[at]);
    if (word === 'novalues' && level >= REDIS_7_4_LEVEL)
      return { error: 'ERR NOVALUES option can only be used in HSCAN' };
    if (at + 1 >= args.length) return SYNTAX_ERROR;
    if (word === 'count') {
      const given = integerOf(args[at + 1]);
      if (given === null) return NOT_AN_INTEGER;
      if (given < 1n) return SYNTAX_ERROR;
      count = given;
    } else if (word === 'match') pattern = stringOf(args[at + 1]);
    else if (word === 'type') type = wordOf(args[at + 1]);
    else return SYNTAX_ERROR;
  }
  return { cursor, pattern, count, type };
}
