/** The commands of sorted sets. Those on ranges and those that combine several sets have files of their own. */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { HEAP, mapMetered, PACKED_RECORDS_MAX } from '../kv/collections/meter.js';
import { SortedSet, type ScoredMember } from '../kv/collections/sorted-set.js';
import { REDIS_7_4_LEVEL } from '../kv/feature-level.js';
import { format17Digits, formatShortest } from '../lua/numbers.js';
import type { ReplyPairs } from '../lua/reply.js';
import { doubleOf, integerOf, stringOf, wordOf } from './arguments.js';
import { defineCommands, type Arguments, type Definition, type Run } from './definition.js';
import { parseRandomCount, SCAN_ARGUMENTS, scanMembers } from './members.js';
import { isError, NOT_A_FLOAT, NULL_ARRAY, SYNTAX_ERROR, wrongArity, type ErrorReply } from './replies.js';
import { deliveryRoom, REPLY_TOO_LARGE } from './reply-limit.js';
import { ALGEBRA_DEFINITIONS } from './sorted-set-algebra.js';
import { RANGE_DEFINITIONS } from './sorted-set-ranges.js';
import { membersReply, openSortedSet, pairOf, scoreReply } from './sorted-set-values.js';
import { block, double, integer, key, multiple, NUMKEYS, oneOf, optional, stored, string, word } from './syntax.js';
import type { Reply, Transaction } from './types.js';
import { expectAdditions } from './bulk-additions.js';

// ZADD and ZINCRBY

const NINE = 0x39;

type AddOptions = Record<'nx' | 'xx' | 'gt' | 'lt' | 'ch' | 'incr', boolean>;

interface AddRequest {
  readonly options: AddOptions;
  readonly entries: readonly ScoredMember[];
}

function isAddOption(name: string): name is keyof AddOptions {
  return name === 'nx' || name === 'xx' || name === 'gt' || name === 'lt' || name === 'ch' || name === 'incr';
}

/** Spares a score its conversion to a word: options begin with a letter. */
function optionOf(argument: Uint8Array | undefined): string {
  return (argument?.[0] ?? 0) <= NINE ? '' : wordOf(argument);
}

function parseAdd(args: Arguments, incr: boolean): AddRequest | ErrorReply {
  const options: AddOptions = { nx: false, xx: false, gt: false, lt: false, ch: false, incr };
  let at = 1;
  for (let name = optionOf(args[at]); isAddOption(name); name = optionOf(args[++at])) options[name] = true;
  const words = args.length - at;
  if (words === 0 || words % 2 === 1) return SYNTAX_ERROR;
  const { gt, lt, nx, xx } = options;
  if (nx && xx) return { error: 'ERR XX and NX options at the same time are not compatible' };
  if ((nx && (gt || lt)) || (gt && lt)) {
    return { error: 'ERR GT, LT, and/or NX options at the same time are not compatible' };
  }
  if (options.incr && words > 2) return { error: 'ERR INCR option supports a single increment-element pair' };
  const entries: ScoredMember[] = [];
  for (; at < args.length; at += 2) {
    const score = doubleOf(args[at]);
    if (score === null) return NOT_A_FLOAT;
    entries.push({ member: args[at + 1] as Uint8Array, score });
  }
  return { options, entries };
}

/** A member's score after ZADD: null if the options leave the member alone, NaN if infinities cancel each other. */
function scoreAfter({ gt, incr, lt, nx, xx }: AddOptions, given: number, current: number | null): number | null {
  if (current === null) return xx ? null : given;
  if (nx) return null;
  const score = incr ? given + current : given;
  return (gt && score <= current) || (lt && score >= current) ? null : score;
}

/** Runs a parsed ZADD, ZINCRBY or GEOADD. */
export function addMembers(tx: Transaction, name: Uint8Array | undefined, { entries, options }: AddRequest): Reply {
  const set = openSortedSet(tx, name) ?? new SortedSet(tx.create(stringOf(name), 'zset'));
  const { length } = set;
  if (entries.length > PACKED_RECORDS_MAX && !options.xx) {
    const memberAt = (at: number): Uint8Array => (entries[at] as ScoredMember).member;
    expectAdditions(tx, set, { count: entries.length, argumentsEach: 2, memberAt });
  }
  let last: number | null = null;
  const changes = set.add(entries, (given, current) => {
    last = scoreAfter(options, given, current);
    return Number.isNaN(last) ? null : last;
  });
  // Only an increment yields NaN, and it has a single member, so nothing has changed.
  if (Number.isNaN(last)) return { error: 'ERR resulting score is not a number (NaN)' };
  if (changes > 0) tx.store(set.collection, options.incr ? 'zincr' : 'zadd');
  if (options.incr) return scoreReply(last);
  return options.ch ? changes : set.length - length;
}

function add(increments: boolean): Run {
  return (tx, args) => {
    tx.budget.hold((HEAP.object * args.length) / 2);
    const request = parseAdd(args, increments);
    return isError(request) ? request : addMembers(tx, args[0], request);
  };
}

// Single members

const zrem: Run = (tx, args) => {
  const set = openSortedSet(tx, args[0]);
  if (set === null) return 0;
  const removed = set.remove(args.slice(1));
  if (removed > 0) tx.store(set.collection, 'zrem');
  return removed;
};

const zscore: Run = (tx, args) => scoreReply(openSortedSet(tx, args[0])?.scoreOf(args[1] as Uint8Array) ?? null);

const zmscore: Run = (tx, args) => {
  const set = openSortedSet(tx, args[0]);
  return mapMetered(args.slice(1), tx.budget, HEAP.object, (member) => scoreReply(set?.scoreOf(member) ?? null));
};

/** ZRANK and ZREVRANK. */
function rank(name: 'zrank' | 'zrevrank'): Omit<Definition, 'summary'> {
  return {
    name,
    level: 2,
    since: '2.0.0',
    flags: ['readonly', 'fast'],
    arguments: [key('RO access'), string('member'), { ...optional(word('WITHSCORE')), since: '7.2.0' }],
    arity: 3,
    lastWord: { word: 'withscore', level: 3 },
    shown: { arity: -3 },
    run(tx, args) {
      if (args.length > 3) return wrongArity(name);
      const withScore = args.length === 3;
      if (withScore && wordOf(args[2]) !== 'withscore') return SYNTAX_ERROR;
      const set = openSortedSet(tx, args[0]);
      const found = set?.rankOf(args[1] as Uint8Array) ?? null;
      if (set === null || found === null) return withScore ? NULL_ARRAY : null;
      const counted = name === 'zrank' ? found : set.length - 1 - found;
      if (!withScore) return counted;
      const { score } = set.at(found);
      return [counted, { double: score, text: formatShortest(score) }];
    },
  };
}

// Pops

type ScoreEnd = 'min' | 'max';

/** Removes up to `count` members at one end. If no reply could carry them, it refuses instead of losing them. */
function pop(tx: Transaction, set: SortedSet, end: ScoreEnd, count: number): ReplyPairs | ErrorReply {
  const taken = Math.min(count, set.length);
  const first = end === 'min' ? 0 : set.length - taken;
  const pairs: (readonly [Reply, Reply])[] = [];
  const room = deliveryRoom();
  for (const entry of set.range(first, taken, end === 'max')) {
    const pair = pairOf(entry);
    if (!room.take(pair)) return REPLY_TOO_LARGE;
    pairs.push(pair);
  }
  set.removeRange(first, taken);
  tx.store(set.collection, end === 'min' ? 'zpopmin' : 'zpopmax');
  return pairs;
}

function zpop(end: ScoreEnd): Run {
  return (tx, args) => {
    if (args.length > 2) return SYNTAX_ERROR;
    const count = args.length === 1 ? 1n : integerOf(args[1]);
    if (count === null || count < 0n) return { error: 'ERR value is out of range, must be positive' };
    const set = openSortedSet(tx, args[0]);
    if (set === null || count === 0n) return [];
    const pairs = pop(tx, set, end, Number(count));
    if (isError(pairs)) return pairs;
    // Without a count, the reply is flat in RESP3 too.
    return args.length === 1 ? (pairs[0] as Reply) : { pairs };
  };
}

export interface ScoredMultiPop {
  readonly keys: Arguments;
  readonly end: ScoreEnd;
  readonly count: number;
}

/** Parses the arguments of ZMPOP, which are those of BZMPOP after its timeout. */
export function parseScoredMultiPop(args: Arguments): ScoredMultiPop | ErrorReply {
  const keyCount = Number(integerOf(args[0]) ?? 0);
  if (keyCount < 1) return { error: 'ERR numkeys should be greater than 0' };
  const end = wordOf(args[1 + keyCount]);
  if (end !== 'min' && end !== 'max') return SYNTAX_ERROR;
  const keys = args.slice(1, 1 + keyCount);
  const options = args.slice(2 + keyCount);
  if (options.length === 0) return { keys, end, count: 1 };
  if (options.length < 2 || wordOf(options[0]) !== 'count') return SYNTAX_ERROR;
  const count = Number(integerOf(options[1]) ?? 0);
  if (count < 1) return { error: 'ERR count should be greater than 0' };
  return options.length > 2 ? SYNTAX_ERROR : { keys, end, count };
}

const zmpop: Run = (tx, args) => {
  const request = parseScoredMultiPop(args);
  if (isError(request)) return request;
  for (const name of request.keys) {
    const set = openSortedSet(tx, name);
    if (set === null) continue;
    const pairs = pop(tx, set, request.end, request.count);
    return isError(pairs) ? pairs : [name, pairs];
  }
  return NULL_ARRAY;
};

// Sampling and iteration

const zrandmember: Run = (tx, args) => {
  if (args.length === 1) {
    const [drawn] = openSortedSet(tx, args[0])?.sample(tx.random, 1, false) ?? [];
    return drawn?.member ?? null;
  }
  const request = parseRandomCount(args, 'withscores');
  if (isError(request)) return request;
  const set = openSortedSet(tx, args[0]);
  if (set === null) return [];
  const { count, withValues } = request;
  // Redis returns a whole set from the highest score down.
  const entries =
    count < set.length ? set.sample(tx.random, Math.abs(count), count > 0) : set.range(0, set.length, true);
  return membersReply(tx, entries, withValues);
};

/** A listpack stores the whole scores up to this magnitude as integers, and ZSCAN returns all their digits. */
const LISTPACK_INTEGER_MAX = 2 ** 62;

const zscan: Run = (tx, args) => {
  let isListpack = false;
  const open = (): SortedSet | null => {
    const set = openSortedSet(tx, args[0]);
    isListpack = set?.isListpack === true;
    return set;
  };
  const of = ({ score }: { readonly score: number }): Uint8Array => {
    if (isListpack && tx.level >= REDIS_7_4_LEVEL) return latin1ToBytes(formatShortest(score));
    const isInteger = isListpack && Number.isInteger(score) && Math.abs(score) <= LISTPACK_INTEGER_MAX;
    return latin1ToBytes(isInteger ? String(BigInt(score)) : format17Digits(score));
  };
  return scanMembers(tx, args, open, { option: 'noscores', of });
};

const SOURCE = key('RO access');
const POP_ARGUMENTS = [key('RW access delete'), optional(integer('count'))];

export const SORTED_SET_COMMANDS = defineCommands('sorted-set', [
  {
    name: 'zadd',
    level: 2,
    since: '1.2.0',
    summary: 'Add members to a sorted set, or change their scores',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [
      key('RW update'),
      optional(oneOf('condition', [word('NX'), word('XX')])),
      optional(oneOf('comparison', [word('GT'), word('LT')])),
      optional({ ...word('CH'), name: 'change' }),
      optional({ ...word('INCR'), name: 'increment' }),
      multiple(block('score_member', [double('score'), stored('member')])),
    ],
    isLight: true,
    run: add(false),
  },
  {
    name: 'zincrby',
    level: 2,
    since: '1.2.0',
    summary: 'Increment the score of a member of a sorted set',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [key('RW access update'), integer('increment'), stored('member')],
    isLight: true,
    run: add(true),
  },
  {
    name: 'zrem',
    removes: 'only',
    level: 2,
    since: '1.2.0',
    summary: 'Remove members from a sorted set',
    flags: ['write', 'fast'],
    arguments: [key('RW delete'), multiple(string('member'))],
    isLight: true,
    run: zrem,
  },
  {
    name: 'zcard',
    level: 2,
    since: '1.2.0',
    summary: 'Count the members of a sorted set',
    flags: ['readonly', 'fast'],
    arguments: [key('RO')],
    run: (tx, [name]) => tx.collection(stringOf(name), 'zset')?.length ?? 0,
  },
  {
    name: 'zscore',
    level: 2,
    since: '1.2.0',
    summary: 'Return the score of a member of a sorted set',
    flags: ['readonly', 'fast'],
    arguments: [SOURCE, string('member')],
    run: zscore,
  },
  {
    name: 'zmscore',
    level: 2,
    since: '6.2.0',
    summary: 'Return the scores of several members of a sorted set',
    flags: ['readonly', 'fast'],
    arguments: [SOURCE, multiple(string('member'))],
    run: zmscore,
  },
  { ...rank('zrank'), summary: 'Return the rank of a member of a sorted set, counted from the lowest score' },
  { ...rank('zrevrank'), summary: 'Return the rank of a member of a sorted set, counted from the highest score' },
  {
    name: 'zpopmin',
    removes: 'only',
    level: 2,
    since: '5.0.0',
    summary: 'Remove and return the members with the lowest scores',
    flags: ['write', 'fast'],
    arguments: POP_ARGUMENTS,
    run: zpop('min'),
  },
  {
    name: 'zpopmax',
    removes: 'only',
    level: 2,
    since: '5.0.0',
    summary: 'Remove and return the members with the highest scores',
    flags: ['write', 'fast'],
    arguments: POP_ARGUMENTS,
    run: zpop('max'),
  },
  {
    name: 'zmpop',
    removes: 'only',
    level: 2,
    since: '7.0.0',
    summary: 'Remove and return members at one end of the first sorted set that exists',
    flags: ['write', 'movablekeys'],
    arguments: [
      NUMKEYS,
      multiple(key('RW access delete')),
      oneOf('where', [word('MIN'), word('MAX')]),
      optional(integer('count', 'COUNT')),
    ],
    run: zmpop,
  },
  {
    name: 'zrandmember',
    level: 2,
    since: '6.2.0',
    summary: 'Return random members of a sorted set',
    flags: ['readonly'],
    arguments: [SOURCE, optional(block('options', [integer('count'), optional(word('WITHSCORES'))]))],
    work: 'value',
    run: zrandmember,
  },
  {
    name: 'zscan',
    level: 2,
    since: '2.8.0',
    summary: 'Incrementally iterate the members and scores of a sorted set',
    flags: ['readonly'],
    arguments: [...SCAN_ARGUMENTS, { ...optional(word('NOSCORES')), since: '8.0.0' }],
    work: 'value',
    run: zscan,
  },
  ...RANGE_DEFINITIONS,
  ...ALGEBRA_DEFINITIONS,
]);
