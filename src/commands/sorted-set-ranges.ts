/** The commands that read, count, store or remove a range of a sorted set: by rank, by score or by member. */
import { compareMembers, SCORED_HEAP_BYTES, SortedSet } from '../kv/collections/sorted-set.js';
import { integerOf, looseDoubleOf, wordOf } from './arguments.js';
import type { Arguments, Definition, ReadRange, Run } from './definition.js';
import { RangeReply } from './range-reply.js';
import { isError, NOT_AN_INTEGER, SYNTAX_ERROR, type ErrorReply } from './replies.js';
import { keepAll, membersReply, openSortedSet, storeSortedSet } from './sorted-set-values.js';
import { block, double, integer, key, oneOf, optional, string, word } from './syntax.js';

type RangeKind = 'rank' | 'score' | 'lex';

/** Consecutive ranks, from the lowest upwards. */
interface Span {
  readonly first: number;
  readonly count: number;
}

/** The direction of a read, and its LIMIT. A negative offset selects nothing, and a negative limit all that follows. */
interface Window {
  readonly reverse: boolean;
  readonly offset: number;
  readonly limit: number;
}

/** Finds the ranks of a parsed range in a set. */
type Range = (set: SortedSet, window: Window) => Span;
type ParseRange = (min: Uint8Array, max: Uint8Array) => Range | ErrorReply;

const NOTHING: Span = { first: 0, count: 0 };
const WHOLE: Window = { reverse: false, offset: 0, limit: -1 };

const OPEN = 0x28;
const CLOSED = 0x5b;
const PLUS = 0x2b;
const MINUS = 0x2d;

/** Applies a window to the ranks [start, end). */
function spanWithin(start: number, end: number, { limit, offset, reverse }: Window): Span {
  const available = end - start - offset;
  if (offset < 0 || available <= 0) return NOTHING;
  const count = limit < 0 ? available : Math.min(limit, available);
  return { first: reverse ? end - offset - count : start + offset, count };
}

const parseRankRange: ParseRange = (min, max) => {
  const start = integerOf(min);
  const stop = integerOf(max);
  if (start === null || stop === null) return NOT_AN_INTEGER;
  return ({ length }, { reverse }) => {
    const from = Math.max(Number(start) + (start < 0n ? length : 0), 0);
    const end = Math.min(Number(stop) + (stop < 0n ? length : 0) + 1, length);
    return from < end ? { first: reverse ? length - end : from, count: end - from } : NOTHING;
  };
};

const parseScoreRange: ParseRange = (min, max) => {
  const isMinOpen = min[0] === OPEN;
  const isMaxOpen = max[0] === OPEN;
  const low = looseDoubleOf(isMinOpen ? min.subarray(1) : min);
  const high = looseDoubleOf(isMaxOpen ? max.subarray(1) : max);
  if (low === null || high === null) return { error: 'ERR min or max is not a float' };
  return (set, window) => spanWithin(set.countBelow(low, isMinOpen), set.countBelow(high, !isMaxOpen), window);
};

/** One end of a lexicographic range. `-` and `+` are open ends below and above all members. */
interface LexBound {
  readonly member: Uint8Array | -1 | 1;
  readonly isOpen: boolean;
}

function parseLexBound(bound: Uint8Array): LexBound | null {
  const [first, second = 0] = bound;
  if (first === OPEN || first === CLOSED) return { member: bound.subarray(1), isOpen: first === OPEN };
  return (first === PLUS || first === MINUS) && second === 0 ? { member: first === PLUS ? 1 : -1, isOpen: true } : null;
}

const parseLexRange: ParseRange = (min, max) => {
  const low = parseLexBound(min);
  const high = parseLexBound(max);
  if (low === null || high === null) return { error: 'ERR min or max not valid string range item' };
  return (set, window) => {
    const { score } = set.at(0);
    if (score !== set.at(set.length - 1).score) return searchLexRange(set, low, high, window);
    const rankOf = ({ member }: LexBound, orEqual: boolean): number => {
      if (typeof member === 'number') return member < 0 ? 0 : set.length;
      return set.countBefore({ member, score }, orEqual);
    };
    return spanWithin(rankOf(low, low.isOpen), rankOf(high, !high.isOpen), window);
  };
};

/**
 * A lexicographic range of a set with different scores, whose members need not be in byte order. Redis leaves the
 * result unspecified; this linear search finds what it finds in a listpack.
 */
function searchLexRange(set: SortedSet, low: LexBound, high: LexBound, { limit, offset, reverse }: Window): Span {
  const { length } = set;
  const [near, far, direction] = reverse ? [high, low, -1] : [low, high, 1];
  /** Tells whether the member `step` places from the starting end lies on the inner side of a bound. */
  const isInside = (step: number, { isOpen, member: bound }: LexBound, inward: number): boolean => {
    const { member } = set.at(reverse ? length - 1 - step : step);
    const order = inward * (typeof bound === 'number' ? -bound : compareMembers(member, bound));
    return isOpen ? order > 0 : order >= 0;
  };
  if (offset < 0 || !isInside(length - 1, near, direction) || !isInside(0, far, -direction)) return NOTHING;
  let start = 0;
  while (!isInside(start, near, direction)) start++;
  if (!isInside(start, far, -direction)) return NOTHING;
  start += offset;
  let end = start;
  while (end < length && end - start !== limit && isInside(end, far, -direction)) end++;
  return end === start ? NOTHING : { first: reverse ? length - end : start, count: end - start };
}

const PARSERS: Readonly<Record<RangeKind, ParseRange>> = {
  rank: parseRankRange,
  score: parseScoreRange,
  lex: parseLexRange,
};

interface RangeRequest extends Window {
  readonly range: Range;
  readonly withScores: boolean;
}

/** What a command's name decides. ZRANGE and ZRANGESTORE leave kind and direction to their options. */
interface RangeForm {
  readonly kind?: RangeKind;
  readonly reverse?: boolean;
  /** True if a destination precedes the key. */
  readonly stores?: boolean;
}

function parseRangeRequest(args: Arguments, form: RangeForm): RangeRequest | ErrorReply {
  const boundsAt = form.stores === true ? 2 : 1;
  let { kind, reverse } = form;
  let withScores = false;
  let { limit, offset } = WHOLE;
  for (let at = boundsAt + 2; at < args.length; at++) {
    const option = wordOf(args[at]);
    if (option === 'withscores' && form.stores !== true) withScores = true;
    else if (option === 'limit' && at + 2 < args.length) {
      const skipped = integerOf(args[++at]);
      const taken = integerOf(args[++at]);
      if (skipped === null || taken === null) return NOT_AN_INTEGER;
      offset = Number(skipped);
      limit = Number(taken);
    } else if (option === 'rev' && reverse === undefined) reverse = true;
    else if (option === 'bylex' && kind === undefined) kind = 'lex';
    else if (option === 'byscore' && kind === undefined) kind = 'score';
    else return SYNTAX_ERROR;
  }
  kind ??= 'rank';
  reverse ??= false;
  if (limit !== -1 && kind === 'rank') {
    return { error: 'ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX' };
  }
  if (withScores && kind === 'lex') {
    return { error: 'ERR syntax error, WITHSCORES not supported in combination with BYLEX' };
  }
  const from = args[boundsAt] as Uint8Array;
  const to = args[boundsAt + 1] as Uint8Array;
  const range = reverse && kind !== 'rank' ? PARSERS[kind](to, from) : PARSERS[kind](from, to);
  return isError(range) ? range : { range, reverse, offset, limit, withScores };
}

function rangeRead(form: RangeForm): Pick<Definition, 'readRange' | 'run'> {
  const run: Run = (tx, args) => {
    const request = parseRangeRequest(args, form);
    if (isError(request)) return request;
    const set = openSortedSet(tx, args[0]);
    if (set === null) return [];
    const { count, first } = request.range(set, request);
    return membersReply(tx, set.range(first, count, request.reverse), request.withScores);
  };
  const readRange: ReadRange = (tx, args) => {
    const request = parseRangeRequest(args, form);
    if (isError(request)) return request;
    const set = openSortedSet(tx, args[0]);
    if (set === null) return new RangeReply('list', tx.budget);
    const reply = new RangeReply(request.withScores ? 'pairs' : 'list', tx.budget);
    const { count, first } = request.range(set, request);
    set.emit(reply, first, count, request.reverse, request.withScores);
    return reply;
  };
  return { run, readRange };
}

const zrangestore: Run = (tx, args) => {
  const request = parseRangeRequest(args, { stores: true });
  if (isError(request)) return request;
  const set = openSortedSet(tx, args[1]);
  const { count, first } = set === null ? NOTHING : request.range(set, request);
  SortedSet.expectLoad(tx.budget, count, SCORED_HEAP_BYTES);
  return storeSortedSet(tx, args[0], keepAll(tx, set?.range(first, count) ?? []), 'zrangestore');
};

/** Counts the members of a range. With `event`, removes them too. */
function countRange(kind: RangeKind, event?: string): Run {
  return (tx, args) => {
    const range = PARSERS[kind](args[1] as Uint8Array, args[2] as Uint8Array);
    if (isError(range)) return range;
    const set = openSortedSet(tx, args[0]);
    if (set === null) return 0;
    const { count, first } = range(set, WHOLE);
    if (event !== undefined && count > 0) {
      set.removeRange(first, count);
      tx.store(set.collection, event);
    }
    return count;
  };
}

const SOURCE = key('RO access');
const LIMIT = optional(block('offset_count', [integer('offset'), integer('count')], 'LIMIT'));
const RANGE_OPTIONS = [optional(oneOf('sortby', [word('BYSCORE'), word('BYLEX')])), optional(word('REV')), LIMIT];
const WITHSCORES = optional(word('WITHSCORES'));

export const RANGE_DEFINITIONS: readonly Definition[] = [
  {
    name: 'zrange',
    level: 2,
    since: '1.2.0',
    summary: 'Return the members of a sorted set in a range of ranks, scores or members',
    flags: ['readonly'],
    arguments: [SOURCE, string('start'), string('stop'), ...RANGE_OPTIONS, WITHSCORES],
    work: 'value',
    ...rangeRead({}),
  },
  {
    name: 'zrangestore',
    level: 2,
    since: '6.2.0',
    summary: 'Store a range of a sorted set in a key',
    flags: ['write', 'denyoom'],
    arguments: [key('OW update', 'dst'), key('RO access', 'src'), string('min'), string('max'), ...RANGE_OPTIONS],
    work: 'unbounded',
    run: zrangestore,
  },
  {
    name: 'zrevrange',
    level: 2,
    since: '1.2.0',
    summary: 'Return the members of a sorted set in a range of ranks, from the highest score down',
    flags: ['readonly'],
    arguments: [SOURCE, integer('start'), integer('stop'), WITHSCORES],
    work: 'value',
    ...rangeRead({ kind: 'rank', reverse: true }),
  },
  {
    name: 'zrangebyscore',
    level: 2,
    since: '1.0.5',
    summary: 'Return the members of a sorted set in a range of scores',
    flags: ['readonly'],
    arguments: [SOURCE, double('min'), double('max'), WITHSCORES, LIMIT],
    work: 'value',
    ...rangeRead({ kind: 'score', reverse: false }),
  },
  {
    name: 'zrevrangebyscore',
    level: 2,
    since: '2.2.0',
    summary: 'Return the members of a sorted set in a range of scores, from the highest down',
    flags: ['readonly'],
    arguments: [SOURCE, double('max'), double('min'), WITHSCORES, LIMIT],
    work: 'value',
    ...rangeRead({ kind: 'score', reverse: true }),
  },
  {
    name: 'zrangebylex',
    level: 2,
    since: '2.8.9',
    summary: 'Return the members of a sorted set in a lexicographic range',
    flags: ['readonly'],
    arguments: [SOURCE, string('min'), string('max'), LIMIT],
    work: 'value',
    ...rangeRead({ kind: 'lex', reverse: false }),
  },
  {
    name: 'zrevrangebylex',
    level: 2,
    since: '2.8.9',
    summary: 'Return the members of a sorted set in a lexicographic range, from the highest down',
    flags: ['readonly'],
    arguments: [SOURCE, string('max'), string('min'), LIMIT],
    work: 'value',
    ...rangeRead({ kind: 'lex', reverse: true }),
  },
  {
    name: 'zcount',
    level: 2,
    since: '2.0.0',
    summary: 'Count the members of a sorted set in a range of scores',
    flags: ['readonly', 'fast'],
    arguments: [SOURCE, double('min'), double('max')],
    run: countRange('score'),
  },
  {
    name: 'zlexcount',
    level: 2,
    since: '2.8.9',
    summary: 'Count the members of a sorted set in a lexicographic range',
    flags: ['readonly', 'fast'],
    arguments: [SOURCE, string('min'), string('max')],
    run: countRange('lex'),
  },
  {
    name: 'zremrangebyrank',
    removes: 'only',
    level: 2,
    since: '2.0.0',
    summary: 'Remove the members of a sorted set in a range of ranks',
    flags: ['write'],
    arguments: [key('RW delete'), integer('start'), integer('stop')],
    work: 'value',
    run: countRange('rank', 'zremrangebyrank'),
  },
  {
    name: 'zremrangebyscore',
    removes: 'only',
    level: 2,
    since: '1.2.0',
    summary: 'Remove the members of a sorted set in a range of scores',
    flags: ['write'],
    arguments: [key('RW delete'), double('min'), double('max')],
    work: 'value',
    run: countRange('score', 'zremrangebyscore'),
  },
  {
    name: 'zremrangebylex',
    removes: 'only',
    level: 2,
    since: '2.8.9',
    summary: 'Remove the members of a sorted set in a lexicographic range',
    flags: ['write'],
    arguments: [key('RW delete'), string('min'), string('max')],
    work: 'value',
    run: countRange('lex', 'zremrangebylex'),
  },
];
