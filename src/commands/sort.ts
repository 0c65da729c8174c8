/**
 * SORT and SORT_RO. Both predate collections: below feature level 2 their key is absent or a string, so the steps up to
 * the check of its type must stay as they are.
 */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { KvorumError } from '../base/errors/error.js';
import { hashTag } from '../base/hash-slot.js';
import type { Collection } from '../kv/collections/collection.js';
import { Hash } from '../kv/collections/hash.js';
import { List } from '../kv/collections/list.js';
import { HEAP, mapMetered, sortMetered } from '../kv/collections/meter.js';
import { MemberSet } from '../kv/collections/set.js';
import { SortedSet } from '../kv/collections/sorted-set.js';
import type { KeyString } from '../kv/types.js';
import type { Reply } from '../lua/reply.js';
import { cStringOf, doubleOf, integerOf, stringOf, valueOf, wordOf } from './arguments.js';
import { defineCommands, type Arguments } from './definition.js';
import type { ArgumentList, Facts } from './facts.js';
import {
  sizeLimitError,
  isError,
  NOT_AN_INTEGER,
  SYNTAX_ERROR,
  unsupportedError,
  WRONG_TYPE,
  type ErrorReply,
} from './replies.js';
import { anyNumberWithToken, block, integer, key, oneOf, optional, pattern, word, type Argument } from './syntax.js';
import type { Transaction } from './transaction.js';
import { remove } from './values.js';
import { keyBytesCeilingAt } from '../kv/feature-level.js';

/** Work units (budget.ts). The charges for a value and its bytes bound a logged call of feature level 2 at 160 MiB. */
const WORK = { value: 25, bytesPerUnit: 4, comparison: 4 } as const;
/** The measured costs beyond WORK: of keeping a value, of converting a weight, and of parsing a pattern. */
const SURCHARGE = { value: 20, weight: 150, pattern: 200 } as const;
/** SORT has its elements, weights and results in memory at once. These are their heap bytes, without the contents. */
const VALUE_HEAP_BYTES = HEAP.slot + HEAP.view;
const WEIGHT_HEAP_BYTES = HEAP.object + HEAP.string;

const NOT_A_WEIGHT: ErrorReply = { error: "ERR One or more scores can't be converted into double" };
const EMPTY = new Uint8Array(0);

/** The number of arguments of each SORT option. */
const SORT_OPTIONS: ReadonlyMap<string, number> = new Map([
  ['asc', 0],
  ['desc', 0],
  ['alpha', 0],
  ['limit', 2],
  ['by', 1],
  ['get', 1],
  ['store', 1],
]);

interface SortOptions {
  isDescending: boolean;
  isAlpha: boolean;
  /** False once a BY pattern has no `*`. */
  isSorted: boolean;
  offset: number;
  /** Negative for no limit. */
  count: number;
  /** This and the following fields hold indexes of arguments. */
  by: number | null;
  readonly gets: number[];
  destination: number | null;
}

function parseSortOptions(args: ArgumentList, readOnly: boolean): SortOptions | ErrorReply {
  const options: SortOptions = {
    isDescending: false,
    isAlpha: false,
    isSorted: true,
    offset: 0,
    count: -1,
    by: null,
    gets: [],
    destination: null,
  };
  for (let at = 1; at < args.length; at++) {
    const word = wordOf(args.at(at));
    const following = SORT_OPTIONS.get(word);
    if (following === undefined || at + following >= args.length || (readOnly && word === 'store')) return SYNTAX_ERROR;
    if (word === 'limit') {
      const [offset, count] = [integerOf(args.at(at + 1)), integerOf(args.at(at + 2))];
      if (offset === null || count === null) return NOT_AN_INTEGER;
      [options.offset, options.count] = [Math.max(0, Number(offset)), Number(count)];
    } else if (word === 'by') {
      options.by = at + 1;
      options.isSorted &&= cStringOf(args.at(at + 1)).includes('*');
    } else if (word === 'get') options.gets.push(at + 1);
    else if (word === 'store') options.destination = at + 1;
    else if (word === 'alpha') options.isAlpha = true;
    else options.isDescending = word === 'desc';
    at += following;
  }
  return options;
}

/** The argument of BY or GET: `#`, or `prefix*suffix` for a string, or `prefix*suffix->field` for a field of a hash. */
class Pattern {
  readonly #isElement: boolean;
  /** Null if the pattern has no `*`, and so names nothing. */
  readonly #prefix: string | null = null;
  readonly #suffix: string = '';
  readonly #field: Uint8Array | null = null;

  constructor(argument: Uint8Array) {
    // Redis searches the pattern as a C string, but builds the key and the field from all of its bytes.
    const [text, searched] = [stringOf(argument), cStringOf(argument)];
    this.#isElement = searched === '#';
    const star = searched.indexOf('*');
    if (star < 0) return;
    const arrow = searched.indexOf('->', star + 1);
    const hasField = arrow >= 0 && arrow + 2 < searched.length;
    this.#prefix = text.slice(0, star);
    this.#suffix = text.slice(star + 1, hasField ? arrow : text.length);
    if (hasField) this.#field = argument.subarray(arrow + 2);
  }

  /** True if every key that the pattern can name has the hash tag of `key`. */
  staysWith(key: KeyString): boolean {
    const prefix = this.#prefix;
    return prefix === null || (hashTag(prefix) !== prefix && hashTag(prefix) === hashTag(key));
  }

  /** The value that the pattern names for an element; null if it is absent or of another type. */
  lookUp(tx: Transaction, element: Uint8Array): Uint8Array | null {
    if (this.#isElement) return element;
    const prefix = this.#prefix;
    if (prefix === null || prefix.length + element.length + this.#suffix.length > keyBytesCeilingAt(tx.level))
      return null;
    const name = prefix + stringOf(element) + this.#suffix;
    tx.budget.chargeBytes(name.length);
    const item = tx.get(name);
    if (this.#field === null) return item === null || item.type !== undefined ? null : valueOf(item);
    return item?.type === 'hash' ? new Hash(tx.collection(name, 'hash') as Collection).get(this.#field) : null;
  }
}

/** Charges for holding a value in memory. */
function held<Value extends Uint8Array | null>(tx: Transaction, value: Value): Value {
  tx.budget.charge(WORK.value + Math.floor((value?.length ?? 0) / WORK.bytesPerUnit));
  tx.budget.chargeLocal(SURCHARGE.value);
  tx.budget.hold(value === null ? HEAP.slot : VALUE_HEAP_BYTES + value.length);
  return value;
}

/** The positions `first` to `end`, exclusive, that LIMIT selects from `length` elements. */
function limitOf({ count, offset }: SortOptions, length: number): readonly [first: number, end: number] {
  return [Math.min(offset, length), count < 0 ? length : Math.min(offset + count, length)];
}

/** Reads the elements of a list or a sorted set at a range of positions, which count from its end with `reverse`. */
function readRange(tx: Transaction, source: Collection, first: number, end: number, reverse: boolean): Uint8Array[] {
  const sequence = source.type === 'list' ? new List(source) : new SortedSet(source);
  tx.budget.expect({ heapBytes: VALUE_HEAP_BYTES * (end - first) });
  const elements: Uint8Array[] = [];
  for (let position = first; position < end; position++) {
    const found = sequence.at(reverse ? source.length - 1 - position : position);
    elements.push(held(tx, found instanceof Uint8Array ? found : found.member));
  }
  return elements;
}

function readAll(tx: Transaction, source: Collection): Uint8Array[] {
  if (source.type !== 'set') return readRange(tx, source, 0, source.length, false);
  const members: Uint8Array[] = [];
  // The members of a set are not views.
  tx.budget.hold((HEAP.bytes - HEAP.view) * source.length);
  for (const page of new MemberSet(source).pages()) for (const member of page) members.push(held(tx, member));
  return members;
}

/** A weight as strtod reads it: leading spaces are skipped, and an empty one is 0. */
function scoreOf(weight: Uint8Array): number | null {
  const text = cStringOf(weight);
  const trimmed = text.replace(/^[ \t-\r]+/, '');
  return text === '' ? 0 : doubleOf(trimmed.length === weight.length ? weight : latin1ToBytes(trimmed));
}

/** Elements are ordered by score, then by text. */
interface Weighted {
  readonly element: Uint8Array;
  readonly score: number;
  readonly text: string;
}

function compare(one: Weighted, other: Weighted): number {
  if (one.score !== other.score) return one.score < other.score ? -1 : 1;
  return one.text === other.text ? 0 : one.text < other.text ? -1 : 1;
}

function sortAll(tx: Transaction, source: Collection, by: Pattern | null, options: SortOptions): Weighted[] | null {
  // The charge is the worst case, since the number of comparisons depends on the version of V8.
  tx.budget.charge(WORK.comparison * source.length * (32 - Math.clz32(source.length)));
  tx.budget.expect({ heapBytes: (VALUE_HEAP_BYTES + WEIGHT_HEAP_BYTES) * source.length });
  const isAlpha = options.isAlpha || !options.isSorted;
  const weighted: Weighted[] = [];
  for (const element of readAll(tx, source)) {
    const weight = by === null ? element : held(tx, by.lookUp(tx, element));
    // With ALPHA, a missing weight sorts before an empty one.
    const score = isAlpha ? Number(weight !== null) : scoreOf(weight ?? EMPTY);
    if (score === null) return null;
    const text = stringOf(isAlpha ? (weight ?? EMPTY) : element);
    tx.budget.chargeLocal(SURCHARGE.weight + Math.floor((weight?.length ?? 0) / WORK.bytesPerUnit));
    tx.budget.hold(WEIGHT_HEAP_BYTES + text.length);
    weighted.push({ element, score, text });
  }
  const inOrder: typeof compare = options.isDescending ? (one, other) => compare(other, one) : compare;
  return sortMetered(weighted, tx.budget, inOrder, ({ text }) => text.length);
}

function elsewhere(option: 'BY' | 'GET'): ErrorReply {
  const reason = `${option} option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots`;
  return unsupportedError(`ERR ${reason}.`, { reason, advice: 'Give the pattern the {tag} of the sorted key' });
}

/** The results of sorting an existing collection. */
function resultsOf(
  tx: Transaction,
  source: Collection,
  args: Arguments,
  options: SortOptions,
): (Uint8Array | null)[] | ErrorReply {
  const patternAt = (at: number): Pattern => {
    const argument = args[at] as Uint8Array;
    tx.budget.chargeLocal(SURCHARGE.pattern);
    tx.budget.hold(HEAP.object + 2 * HEAP.string + argument.length);
    return new Pattern(argument);
  };
  const by = options.isSorted && options.by !== null ? patternAt(options.by) : null;
  const gets = options.gets.map(patternAt);
  if (tx.isPartition) {
    if (by?.staysWith(source.key) === false) return elsewhere('BY');
    if (!gets.every((get) => get.staysWith(source.key))) return elsewhere('GET');
  }
  const [first, end] = limitOf(options, source.length);
  // A set has no order of its own. Redis sorts it by bytes for STORE and in scripts, which here holds for all calls.
  const weighted = options.isSorted || source.type === 'set' ? sortAll(tx, source, by, options) : undefined;
  if (weighted === null) return NOT_A_WEIGHT;
  const elements =
    weighted === undefined
      ? readRange(tx, source, first, end, options.isDescending)
      : mapMetered(weighted.slice(first, end), tx.budget, HEAP.slot, ({ element }) => element);
  if (gets.length === 0) return elements;
  tx.budget.expect({ heapBytes: HEAP.slot * elements.length * gets.length });
  return elements.flatMap((element) => gets.map((get) => held(tx, get.lookUp(tx, element))));
}

function store(tx: Transaction, name: KeyString, results: readonly (Uint8Array | null)[]): Reply {
  if (results.length === 0) {
    remove(tx, name);
    return 0;
  }
  if (name === '' || name.length > tx.keyBytes) {
    const detail = `The key has ${name.length} bytes, the limit is ${tx.keyBytes} (limits.keyBytes)`;
    return sizeLimitError(name === '' ? new KvorumError('empty_key') : new KvorumError('key_too_large', detail));
  }
  const list = new List(tx.create(name, 'list'));
  list.push(
    'right',
    results.map((result) => result ?? EMPTY),
  );
  tx.store(list.collection, 'sortstore');
  return results.length;
}

function sort(tx: Transaction, args: Arguments, readOnly: boolean): Reply {
  const options = parseSortOptions(args, readOnly);
  if (isError(options)) return options;
  const name = stringOf(args[0]);
  const item = tx.get(name);
  let results: ReturnType<typeof resultsOf> = [];
  if (item !== null) {
    if (item.type !== 'list' && item.type !== 'set' && item.type !== 'zset') return WRONG_TYPE;
    results = resultsOf(tx, tx.collection(name, item.type) as Collection, args, options);
  }
  return isError(results) || options.destination === null
    ? results
    : store(tx, stringOf(args[options.destination]), results);
}

/** The destination of a valid SORT with STORE. */
function sortDestination(args: ArgumentList): readonly number[] {
  const options = parseSortOptions(args, false);
  return isError(options) || options.destination === null ? [] : [options.destination];
}

/** The destination as COMMAND GETKEYS of Redis finds it: invalid options are skipped. */
function shownSortDestination(args: ArgumentList): readonly number[] {
  let found: readonly number[] = [];
  for (let at = 1; at < args.length; at++) {
    const option = wordOf(args.at(at));
    if (option === 'store' && at + 1 < args.length) found = [at + 1];
    at += SORT_OPTIONS.get(option) ?? 0;
  }
  return found;
}

const SORT_ARGUMENTS: readonly Argument[] = [
  key('RO access'),
  optional(pattern('pattern', 'BY')),
  optional(block('offset_count', [integer('offset'), integer('count')], 'LIMIT')),
  anyNumberWithToken(pattern('pattern', 'GET')),
  optional(oneOf('order', [word('ASC'), word('DESC')])),
  optional({ ...word('ALPHA'), name: 'sorting' }),
];

const SORT_CATEGORIES: Required<Facts>['categories'] = {
  add: ['set', 'sortedset', 'list', 'dangerous'],
  without: 'keyspace',
};

export const SORT_COMMANDS = defineCommands('generic', [
  {
    name: 'sort',
    level: 0,
    since: '1.0.0',
    summary: 'Sort the elements in a list, set or sorted set',
    flags: ['write', 'denyoom', 'movablekeys'],
    arguments: [...SORT_ARGUMENTS, optional({ ...key('OW update', 'destination'), token: 'STORE' })],
    movableKeys: sortDestination,
    shown: { movableKeys: shownSortDestination },
    categories: SORT_CATEGORIES,
    creates: false,
    readsUndeclaredKeys: true,
    work: 'unbounded',
    run: (tx, args) => sort(tx, args, false),
  },
  {
    name: 'sort_ro',
    level: 0,
    since: '7.0.0',
    summary: 'Sort the elements in a list, set or sorted set. Read-only variant of SORT.',
    flags: ['readonly', 'movablekeys'],
    arguments: SORT_ARGUMENTS,
    categories: SORT_CATEGORIES,
    readsUndeclaredKeys: true,
    work: 'unbounded',
    run: (tx, args) => sort(tx, args, true),
  },
]);
