/** What the commands of hashes, sets and sorted sets share: whole reads, iteration with a cursor, random members. */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import type { Prng } from '../base/prng.js';
import { POSITIONS, type EntryPage } from '../kv/collections/member-table.js';
import { ALLOCATION_WORK } from '../kv/collections/meter.js';
import { CommandAborted } from '../kv/containment.js';
import { recentString } from '../kv/recent-strings.js';
import type { Reply } from '../lua/reply.js';
import { integerOf, LLONG_MAX, wordOf } from './arguments.js';
import type { Arguments } from './definition.js';
import { compiledPattern, parseScan, type ScanRequest } from './matching.js';
import { isError, NOT_AN_INTEGER, SYNTAX_ERROR, type ErrorReply } from './replies.js';
import { REPLY_TOO_LARGE, ReplyRoom } from './reply-limit.js';
import { integer, key, optional, pattern, type Argument } from './syntax.js';
import type { Transaction } from './transaction.js';

/** The largest COUNT of one call. COUNT is a hint, and this many pairs fit into a reply. */
const SCAN_COUNT_MAX = 50_000n;
/** Work units for an element of a random sample. */
const SAMPLED_WORK = 20;
/** Work units for matching a scanned member and formatting its value. */
const SCANNED_WORK = 150;
/** The pattern elements that a glob matcher advances in one step. */
const GLOB_WORD_ELEMENTS = 32;
/** Work units per byte of a pattern for building its automaton. */
const GLOB_COMPILE_WORK = 64;
const EMPTY = new Uint8Array(0);

/** Collects `partOf` each element for the reply of a read. Gives up early, since a collection may exceed the memory. */
export function collect<T, Part extends Reply>(
  tx: Transaction,
  pages: Iterable<readonly T[]>,
  partOf: (element: T) => Part,
  room = new ReplyRoom(tx),
): Part[] | ErrorReply {
  const parts: Part[] = [];
  for (const page of pages) {
    for (const element of page) {
      tx.budget.chargeLocal(ALLOCATION_WORK);
      const part = partOf(element);
      if (!room.take(part)) return REPLY_TOO_LARGE;
      parts.push(part);
    }
  }
  return parts;
}

/** The heap of an open collection that a call keeps as one of its operands. */
export const OPERAND_HEAP_BYTES = 800;

/** The fewest members in the result of a union or a difference, judging by the lengths of its operands. */
export type LengthMin = (lengths: readonly number[]) => number;

export const longest: LengthMin = (lengths) => lengths.reduce((most, length) => Math.max(most, length));
export const surplus: LengthMin = (lengths) => lengths.reduce((left, length) => left - length);

/** The arguments of HSCAN, SSCAN and ZSCAN. */
export const SCAN_ARGUMENTS: readonly Argument[] = [
  key('RO access'),
  integer('cursor'),
  optional(pattern('pattern', 'MATCH')),
  optional(integer('count', 'COUNT')),
];

export interface Scannable<T> {
  /** Reads a page. A collection that Redis would keep as a listpack or intset is one page, with cursor 0. */
  page(cursor: number, count: number): EntryPage<T>;
}

/** The options that leave the values out of a page, with the command that has each. */
const OMITTING = { novalues: 'HSCAN', noscores: 'ZSCAN' } as const;
/** The feature level that introduced those options. */
const OMITTING_LEVEL = 3;
/** The feature level from which a cursor that is no position begins the scan again, instead of ending it. */
const FOREIGN_CURSOR_LEVEL = 10;

/** The string that follows each member in a page, unless the call has `option`. */
export interface ScannedValues<T> {
  readonly option: keyof typeof OMITTING;
  readonly of: (entry: T) => Uint8Array;
}

/** Parses the cursor and options of SCAN, without TYPE, and with the command's option that omits values. */
function parseMemberScan(
  tx: Transaction,
  args: Arguments,
  own: keyof typeof OMITTING | undefined,
): (ScanRequest & { readonly omitsValues: boolean }) | ErrorReply {
  const shared = args.slice(0, 1);
  let omitsValues = false;
  let refusal: ErrorReply | null = null;
  for (let at = 1; at < args.length && refusal === null; at++) {
    const word = wordOf(args[at]);
    if (word === 'type') refusal = SYNTAX_ERROR;
    else if ((word !== 'novalues' && word !== 'noscores') || tx.level < OMITTING_LEVEL)
      shared.push(...args.slice(at, ++at + 1));
    else if (word === own) omitsValues = true;
    else refusal = { error: `ERR ${word.toUpperCase()} option can only be used in ${OMITTING[word]}` };
  }
  const request = parseScan(shared, tx.level);
  return isError(request) ? request : (refusal ?? { ...request, omitsValues });
}

/**
 * Runs HSCAN, SSCAN or ZSCAN. Redis checks the cursor, then the key, and the options only if the key exists, so `open`
 * is called in between.
 */
export function scanMembers<T extends { readonly member: Uint8Array }>(
  tx: Transaction,
  args: Arguments,
  open: () => Scannable<T> | null,
  values?: ScannedValues<T>,
): Reply {
  const start = parseScan(args.slice(1, 2), tx.level);
  if (isError(start)) return start;
  const collection = open();
  if (collection === null) return [latin1ToBytes('0'), []];
  const request = parseMemberScan(tx, args.slice(1), values?.option);
  if (isError(request)) return request;
  const valueOf = request.omitsValues ? undefined : values?.of;
  const count = Number(request.count < SCAN_COUNT_MAX ? request.count : SCAN_COUNT_MAX);
  const isForeign = request.cursor >= POSITIONS && tx.level >= FOREIGN_CURSOR_LEVEL;
  const { cursor, entries } = collection.page(isForeign ? 0 : request.cursor, count);
  const matches = meteredMatcher(tx, request.pattern);
  const found: Reply[] = [];
  for (const entry of entries) {
    tx.budget.chargeLocal(SCANNED_WORK);
    if (!matches(entry.member)) continue;
    found.push(entry.member);
    if (valueOf !== undefined) found.push(valueOf(entry));
  }
  return [latin1ToBytes(String(cursor)), found];
}

function meteredMatcher(tx: Transaction, glob: string | null): (member: Uint8Array) => boolean {
  if (glob === null || glob === '*') return () => true;
  tx.budget.charge(GLOB_COMPILE_WORK * glob.length);
  const { matches } = compiledPattern(glob);
  const stepsPerByte = Math.ceil(glob.length / GLOB_WORD_ELEMENTS);
  return (member) => {
    tx.budget.charge(stepsPerByte * member.length);
    // In Redis only the pattern `*`, which is not matched at all, and the empty pattern accept the empty string.
    return member.length === 0 ? glob === '' : matches(recentString(member, 0, member.length));
  };
}

export interface RandomRequest {
  /** The number of elements; negative if they may repeat. */
  readonly count: number;
  readonly withValues: boolean;
}

/** Parses `key count [option]` of HRANDFIELD, ZRANDMEMBER and SRANDMEMBER, which has no option. */
export function parseRandomCount(args: Arguments, option?: 'withvalues' | 'withscores'): RandomRequest | ErrorReply {
  if (option === undefined && args.length > 2) return SYNTAX_ERROR;
  const count = integerOf(args[1]);
  if (count === null) return NOT_AN_INTEGER;
  if (count < -LLONG_MAX) {
    return { error: `ERR value is out of range, value must between ${-LLONG_MAX} and ${LLONG_MAX}` };
  }
  const withValues = args.length === 3;
  if (args.length > 3 || (withValues && wordOf(args[2]) !== option)) return SYNTAX_ERROR;
  if (withValues && (count < -LLONG_MAX / 2n || count > LLONG_MAX / 2n)) return { error: 'ERR value is out of range' };
  return { count: Number(count), withValues };
}

export interface Population<T> {
  readonly length: number;
  /** All elements, in the order of a reply that has them all. */
  all(): readonly T[];
  /** Draws `count` elements, at least one. Distinct elements are fewer than `length`. */
  sample(random: Prng, count: number, isDistinct: boolean): readonly T[];
}

/** The elements that a read with the `count` of `parseRandomCount` returns. */
export function randomMembers<T>(tx: Transaction, population: Population<T> | null, count: number): readonly T[] {
  if (population === null || count === 0) return [];
  const length = count < 0 ? -count : Math.min(count, population.length);
  tx.budget.charge(SAMPLED_WORK * length);
  // The objects of a long reply may exhaust a small heap, however short its strings are.
  if (!new ReplyRoom(tx).mayTake(length, EMPTY)) throw new CommandAborted(REPLY_TOO_LARGE.error);
  if (count >= population.length) return population.all();
  return population.sample(tx.random, length, count > 0);
}
