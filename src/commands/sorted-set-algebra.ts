/** Unions, intersections and differences of sorted sets. A plain set takes part with the score 1 for each member. */
import type { ElementSink } from '../kv/collections/element-sink.js';
import { ELEMENT_BYTES_MAX_FIELD } from '../kv/collections/member-table.js';
import { MemberNumbers } from '../kv/collections/member-identity.js';
import { ALLOCATION_WORK, HEAP, sortMetered } from '../kv/collections/meter.js';
import { MemberSet } from '../kv/collections/set.js';
import { SIEVED_BYTES_MAX, sift, type Operand, type Sieve } from '../kv/collections/sieve.js';
import { SCORED_HEAP_BYTES, SortedSet, sortByScore, type ScoredMember } from '../kv/collections/sorted-set.js';
import { doubleOf, integerOf, stringOf, wordOf } from './arguments.js';
import type { Arguments, Definition, Run } from './definition.js';
import { longest, OPERAND_HEAP_BYTES, surplus } from './members.js';
import { isError, NOT_AN_INTEGER, SYNTAX_ERROR, type ErrorReply } from './replies.js';
import { heldBytesOf, keepAll, membersReply, storeSortedSet } from './sorted-set-values.js';
import { anyNumber, integer, key, multiple, NUMKEYS, oneOf, optional, word } from './syntax.js';
import type { Transaction } from './types.js';

interface Source {
  readonly length: number;
  /** An upper bound for the length of a member. */
  readonly bytesMax: number;
  readonly scoreOf: (member: Uint8Array) => number | null;
  readonly entries: () => Iterable<ScoredMember>;
  readonly emit?: (sink: ElementSink) => void;
}

interface Input {
  readonly source: Source;
  weight: number;
}

type Aggregate = (total: number, score: number) => number;

interface Request {
  readonly inputs: readonly Input[];
  aggregate: Aggregate;
  withScores: boolean;
  /** The LIMIT of ZINTERCARD; 0 for none. */
  limit: number;
}

type Option = 'weights' | 'aggregate' | 'withscores' | 'limit';

/** Returns the distinct members of the result, in any order. */
type Combine = (tx: Transaction, request: Request) => ScoredMember[];

const MISSING: Source = { length: 0, bytesMax: 0, scoreOf: () => null, entries: () => [] };

/** Work units for a member's entry in the map of a union. */
const UNION_WORK = 20;
/** The bytes of a plain set's members for each work unit, as for those of a sorted set. */
const HELD_BYTES_PER_UNIT = 4;

/** Redis counts the product of 0 and an infinity, and the sum of opposite infinities, as 0. */
function withoutNaN(score: number): number {
  return Number.isNaN(score) ? 0 : score;
}

const sum: Aggregate = (total, score) => withoutNaN(total + score);

/** Unlike Math.min and Math.max, the comparisons ignore NaN and keep the sign of the first zero. */
const AGGREGATES: ReadonlyMap<string, Aggregate> = new Map<string, Aggregate>([
  ['sum', sum],
  ['min', (total, score) => (score < total ? score : total)],
  ['max', (total, score) => (score > total ? score : total)],
]);

function sourceOf(set: SortedSet): Source {
  return {
    length: set.length,
    bytesMax: set.collection.field(ELEMENT_BYTES_MAX_FIELD),
    scoreOf: (member) => set.scoreOf(member),
    entries: () => set.entries(),
    emit: (sink) => set.emit(sink, 0, set.length, false, true),
  };
}

function openSource(tx: Transaction, name: string): Source {
  const isPlain = tx.get(name)?.type === 'set';
  const collection = tx.collection(name, isPlain ? 'set' : 'zset');
  tx.budget.hold(HEAP.object + (collection === null ? 0 : OPERAND_HEAP_BYTES));
  if (collection === null) return MISSING;
  if (!isPlain) return sourceOf(new SortedSet(collection));
  const set = new MemberSet(collection);
  return {
    length: set.length,
    bytesMax: set.memberBytesMax,
    emit: (sink) => set.emit(sink),
    scoreOf: (member) => (set.has(member) ? 1 : null),
    *entries() {
      for (const page of set.pages()) {
        for (const member of page) {
          tx.budget.charge(Math.floor(member.length / HELD_BYTES_PER_UNIT));
          tx.budget.chargeLocal(ALLOCATION_WORK);
          yield { member, score: 1 };
        }
      }
    },
  };
}

/** Parses the arguments from `numkeys` on, and opens the inputs: Redis checks their types before the options. */
function parseRequest(
  tx: Transaction,
  args: Arguments,
  name: string,
  allowed: readonly Option[],
): Request | ErrorReply {
  const given = integerOf(args[0]);
  if (given === null) return NOT_AN_INTEGER;
  const count = Number(given);
  if (count < 1) return { error: `ERR at least 1 input key is needed for '${name}' command` };
  if (count >= args.length) return SYNTAX_ERROR;
  const inputs = args
    .slice(1, 1 + count)
    .map((input): Input => ({ source: openSource(tx, stringOf(input)), weight: 1 }));
  const request: Request = { inputs, aggregate: sum, withScores: false, limit: 0 };
  for (let at = 1 + count; at < args.length;) {
    const text = wordOf(args[at++]);
    const option = allowed.find((known) => known === text);
    const following = args.length - at;
    if (option === 'weights' && following >= count) {
      for (const input of inputs) {
        const weight = doubleOf(args[at++]);
        if (weight === null) return { error: 'ERR weight value is not a float' };
        input.weight = weight;
      }
    } else if (option === 'aggregate') {
      const aggregate = AGGREGATES.get(wordOf(args[at++]));
      if (aggregate === undefined) return SYNTAX_ERROR;
      request.aggregate = aggregate;
    } else if (option === 'limit' && following > 0) {
      request.limit = Number(integerOf(args[at++]) ?? -1);
      if (request.limit < 0) return { error: "ERR LIMIT can't be negative" };
    } else if (option === 'withscores') request.withScores = true;
    else return SYNTAX_ERROR;
  }
  return request;
}

/** Redis aggregates from the smallest input to the largest, and floating-point sums depend on that order. */
function smallestFirst(tx: Transaction, inputs: readonly Input[]): Input[] {
  return sortMetered([...inputs], tx.budget, (one, other) => one.source.length - other.source.length);
}

const union: Combine = (tx, { aggregate, inputs }) => {
  const entries: { readonly member: Uint8Array; score: number }[] = [];
  const numbers = new MemberNumbers(tx.budget);
  for (const { source, weight } of smallestFirst(tx, inputs)) {
    tx.budget.chargeLocal(ALLOCATION_WORK);
    for (const { member, score } of source.entries()) {
      tx.budget.charge(UNION_WORK);
      const weighted = withoutNaN(weight * score);
      const entry = entries[numbers.numberOf(member)];
      if (entry === undefined) {
        tx.budget.hold(heldBytesOf(member));
        entries.push({ member, score: weighted });
      } else entry.score = aggregate(entry.score, weighted);
    }
  }
  return entries;
};

/** The part of a sieve that takes its candidates from `source`. */
function sieveOver(
  tx: Transaction,
  { bytesMax, length }: Source,
  limit = 0,
): Omit<Sieve<ScoredMember>, 'candidates' | 'keeps'> {
  const wanted = limit === 0 ? Infinity : limit;
  return {
    meter: tx.budget,
    level: tx.level,
    length,
    bytesMax,
    wanted,
    identify: ({ member }, probe) => probe.setBytes(member, 0, member.length),
  };
}

function operandOf({ source }: Input): Operand<ScoredMember> {
  const { bytesMax, emit, length, scoreOf } = source;
  return { length, scoreOf: ({ member }) => scoreOf(member), emit: bytesMax <= SIEVED_BYTES_MAX ? emit : undefined };
}

interface Total extends ScoredMember {
  score: number;
}

function* weightedEntries({ source, weight }: Input): Generator<Total, void> {
  for (const { member, score } of source.entries()) yield { member, score: withoutNaN(weight * score) };
}

function commonMembers(tx: Transaction, { aggregate, inputs, limit }: Request): Generator<ScoredMember, void> {
  const [smallest, ...others] = smallestFirst(tx, inputs) as [Input, ...Input[]];
  const keeps = (total: Total, score: number | null, index: number): boolean => {
    if (score !== null) total.score = aggregate(total.score, (others[index] as Input).weight * score);
    return score !== null;
  };
  const candidates = weightedEntries(smallest);
  return sift<Total>({ ...sieveOver(tx, smallest.source, limit), candidates, keeps }, others.map(operandOf));
}

function remainingMembers(tx: Transaction, { inputs }: Request): Generator<ScoredMember, void> {
  const [{ source: first }, ...rest] = inputs as [Input, ...Input[]];
  // A lookup in a missing key is not charged, so it must not be repeated for each member.
  const others = rest.filter(({ source }) => source.length > 0);
  const keeps = (_: ScoredMember, score: number | null): boolean => score === null;
  return sift({ ...sieveOver(tx, first), candidates: first.entries(), keeps }, others.map(operandOf));
}

const intersection: Combine = (tx, request) => keepAll(tx, commonMembers(tx, request));
const difference: Combine = (tx, request) => keepAll(tx, remainingMembers(tx, request));

/** The fewest members that the result has. */
function lengthMinOf(combine: Combine, { inputs }: Request): number {
  if (combine === intersection) return 0;
  return (combine === union ? longest : surplus)(inputs.map(({ source }) => source.length));
}

function sortedResult(tx: Transaction, combine: Combine, request: Request): ScoredMember[] {
  tx.budget.expect({ heapBytes: SCORED_HEAP_BYTES * Math.max(0, lengthMinOf(combine, request)) });
  const entries = combine(tx, request);
  sortByScore(entries, tx.budget);
  return entries;
}

const zintercard: Run = (tx, args) => {
  const request = parseRequest(tx, args, 'zintercard', ['limit']);
  if (isError(request)) return request;
  const members = commonMembers(tx, request);
  let count = 0;
  while ((request.limit === 0 || count < request.limit) && members.next().done !== true) count++;
  return count;
};

const INPUTS = [NUMKEYS, multiple(key('RO access'))];
const WEIGHTING = [
  anyNumber(integer('weight', 'WEIGHTS')),
  optional(oneOf('aggregate', [word('SUM'), word('MIN'), word('MAX')], 'AGGREGATE')),
];

/** Defines the command that returns a result, and the one that stores it. */
function definitionsOf(name: string, result: string, combine: Combine, storeSince: string): Definition[] {
  const isWeighted = combine !== difference;
  const options: readonly Option[] = isWeighted ? ['weights', 'aggregate'] : [];
  const declared = isWeighted ? [...INPUTS, ...WEIGHTING] : INPUTS;
  const storeName = `${name}store`;
  return [
    {
      name,
      level: 2,
      since: '6.2.0',
      summary: `Return the ${result} of sorted sets`,
      flags: ['readonly', 'movablekeys'],
      arguments: [...declared, optional(word('WITHSCORES'))],
      work: 'unbounded',
      run(tx, args) {
        const request = parseRequest(tx, args, name, [...options, 'withscores']);
        return isError(request) ? request : membersReply(tx, sortedResult(tx, combine, request), request.withScores);
      },
    },
    {
      name: storeName,
      level: 2,
      since: storeSince,
      summary: `Store the ${result} of sorted sets in a key`,
      flags: ['write', 'denyoom', 'movablekeys'],
      arguments: [key('OW update', 'destination'), ...declared],
      work: 'unbounded',
      run(tx, args) {
        const request = parseRequest(tx, args.slice(1), storeName, options);
        if (isError(request)) return request;
        SortedSet.expectLoad(tx.budget, lengthMinOf(combine, request), SCORED_HEAP_BYTES);
        return storeSortedSet(tx, args[0], sortedResult(tx, combine, request), storeName);
      },
    },
  ];
}

export const ALGEBRA_DEFINITIONS: readonly Definition[] = [
  ...definitionsOf('zunion', 'union', union, '2.0.0'),
  ...definitionsOf('zinter', 'intersection', intersection, '2.0.0'),
  ...definitionsOf('zdiff', 'difference', difference, '6.2.0'),
  {
    name: 'zintercard',
    level: 2,
    since: '7.0.0',
    summary: 'Count the members of the intersection of sorted sets',
    flags: ['readonly', 'movablekeys'],
    arguments: [...INPUTS, optional(integer('limit', 'LIMIT'))],
    work: 'unbounded',
    run: zintercard,
  },
];
