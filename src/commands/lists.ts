/** The commands of lists that do not block. */
import { List, type ListEnd } from '../kv/collections/list.js';
import { REDIS_7_4_LEVEL } from '../kv/feature-level.js';
import type { Reply } from '../lua/reply.js';
import { integerOf, LLONG_MAX, LLONG_MIN, stringOf, wordOf } from './arguments.js';
import { defineCommands, type Arguments, type Definition, type Run } from './definition.js';
import { RangeReply } from './range-reply.js';
import {
  isError,
  NO_SUCH_KEY,
  NOT_AN_INTEGER,
  NULL_ARRAY,
  OK,
  SYNTAX_ERROR,
  wrongArity,
  type ErrorReply,
} from './replies.js';
import { deliveryRoom, REPLY_TOO_LARGE, ReplyRoom } from './reply-limit.js';
import { integer, key, multiple, NUMKEYS, oneOf, optional, stored, string, word, type Argument } from './syntax.js';
import type { Transaction } from './transaction.js';

const PUSH_EVENT = { left: 'lpush', right: 'rpush' } as const;
const POP_EVENT = { left: 'lpop', right: 'rpop' } as const;

const RANK_IS_ZERO: ErrorReply = {
  error:
    "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... " +
    'or use negative to start from the end of the list',
};
const NOT_NEGATABLE: ErrorReply = {
  error: `ERR value is out of range, value must between ${-LLONG_MAX} and ${LLONG_MAX}`,
};

function open(tx: Transaction, name: Uint8Array | undefined): List | null {
  const collection = tx.collection(stringOf(name), 'list');
  return collection === null ? null : new List(collection);
}

function openOrCreate(tx: Transaction, name: Uint8Array | undefined): List {
  return open(tx, name) ?? new List(tx.create(stringOf(name), 'list'));
}

/** Parses LEFT or RIGHT; null for another word. */
export function listEndOf(argument: Uint8Array | undefined): ListEnd | null {
  const end = wordOf(argument);
  return end === 'left' || end === 'right' ? end : null;
}

/** Parses an index or a count. It is rounded beyond 2^53, which no length reaches. */
function numberOf(argument: Uint8Array | undefined): number | null {
  const value = integerOf(argument);
  return value === null ? null : Number(value);
}

/** Resolves an index that counts from the right if it is negative; null if it is out of range. */
function indexIn({ length }: List, index: number): number | null {
  const resolved = index < 0 ? index + length : index;
  return resolved >= 0 && resolved < length ? resolved : null;
}

/** The part of the list that lies in an inclusive range of such indexes. */
function rangeIn({ length }: List, start: number, stop: number): readonly [first: number, count: number] {
  const first = Math.max(start < 0 ? start + length : start, 0);
  const last = Math.min(stop < 0 ? stop + length : stop, length - 1);
  return first > last ? [0, 0] : [first, last - first + 1];
}

/** Reads `count` elements, and gives up at the first one that does not fit into the reply. */
function read(list: List, first: number, step: 1 | -1, count: number, room: ReplyRoom): Uint8Array[] | ErrorReply {
  const elements: Uint8Array[] = [];
  while (elements.length < count) {
    const element = list.at(first + step * elements.length);
    if (!room.take(element)) return REPLY_TOO_LARGE;
    elements.push(element);
  }
  return elements;
}

function push(end: ListEnd, onlyIfExists: boolean): Run {
  return (tx, args) => {
    const list = onlyIfExists ? open(tx, args[0]) : openOrCreate(tx, args[0]);
    if (list === null) return 0;
    list.push(end, args.slice(1));
    tx.store(list.collection, PUSH_EVENT[end]);
    return list.length;
  };
}

function popOne(list: List, end: ListEnd): Uint8Array {
  const element = list.at(end === 'left' ? 0 : list.length - 1);
  list.drop(end, 1);
  return element;
}

/** Pops up to `count` elements. If no reply could carry them, it refuses instead of losing them. */
function popMany(tx: Transaction, list: List, end: ListEnd, count: number): Uint8Array[] | ErrorReply {
  const isLeft = end === 'left';
  const room = deliveryRoom();
  const elements = read(list, isLeft ? 0 : list.length - 1, isLeft ? 1 : -1, Math.min(count, list.length), room);
  if (isError(elements) || count === 0) return elements;
  list.drop(end, elements.length);
  tx.store(list.collection, POP_EVENT[end]);
  return elements;
}

function pop(end: ListEnd): Run {
  return (tx, args) => {
    if (args.length > 2) return wrongArity(POP_EVENT[end]);
    if (args.length === 2) {
      const count = numberOf(args[1]);
      if (count === null || count < 0) return { error: 'ERR value is out of range, must be positive' };
      const list = open(tx, args[0]);
      return list === null ? NULL_ARRAY : popMany(tx, list, end, count);
    }
    const list = open(tx, args[0]);
    if (list === null) return null;
    const element = popOne(list, end);
    tx.store(list.collection, POP_EVENT[end]);
    return element;
  };
}

export interface MultiPop {
  readonly keys: Arguments;
  readonly end: ListEnd;
  readonly count: number;
}

/** Parses the arguments of LMPOP, which are those of BLMPOP after its timeout. */
export function parseMultiPop(args: Arguments): MultiPop | ErrorReply {
  const keyCount = numberOf(args[0]);
  if (keyCount === null || keyCount < 1) return { error: 'ERR numkeys should be greater than 0' };
  const end = listEndOf(args[1 + keyCount]);
  if (end === null) return SYNTAX_ERROR;
  const keys = args.slice(1, 1 + keyCount);
  const options = args.slice(2 + keyCount);
  if (options.length === 0) return { keys, end, count: 1 };
  if (options.length < 2 || wordOf(options[0]) !== 'count') return SYNTAX_ERROR;
  const count = numberOf(options[1]);
  if (count === null || count < 1) return { error: 'ERR count should be greater than 0' };
  return options.length > 2 ? SYNTAX_ERROR : { keys, end, count };
}

function multiPop(tx: Transaction, args: Arguments): Reply {
  const request = parseMultiPop(args);
  if (isError(request)) return request;
  for (const name of request.keys) {
    const list = open(tx, name);
    if (list === null) continue;
    const elements = popMany(tx, list, request.end, request.count);
    return isError(elements) ? elements : [name, elements];
  }
  return NULL_ARRAY;
}

function move(tx: Transaction, args: Arguments, from: ListEnd | null, to: ListEnd | null): Reply {
  if (from === null || to === null) return SYNTAX_ERROR;
  const source = open(tx, args[0]);
  if (source === null) return null;
  const destination = stringOf(args[1]) === source.collection.key ? source : openOrCreate(tx, args[1]);
  const element = popOne(source, from);
  destination.push(to, [element]);
  tx.store(destination.collection, PUSH_EVENT[to]);
  tx.store(source.collection, POP_EVENT[from]);
  return element;
}

function elementAt(tx: Transaction, args: Arguments): Reply {
  const list = open(tx, args[0]);
  if (list === null) return null;
  const given = numberOf(args[1]);
  if (given === null) return NOT_AN_INTEGER;
  const index = indexIn(list, given);
  return index === null ? null : list.at(index);
}

function setElement(tx: Transaction, args: Arguments): Reply {
  const list = open(tx, args[0]);
  if (list === null) return NO_SUCH_KEY;
  const given = numberOf(args[1]);
  if (given === null) return NOT_AN_INTEGER;
  const index = indexIn(list, given);
  if (index === null) return { error: 'ERR index out of range' };
  list.set(index, args[2] as Uint8Array);
  tx.store(list.collection, 'lset');
  return OK;
}

function range(tx: Transaction, args: Arguments): Reply {
  const [start, stop] = [numberOf(args[1]), numberOf(args[2])];
  if (start === null || stop === null) return NOT_AN_INTEGER;
  const list = open(tx, args[0]);
  if (list === null) return [];
  const [first, count] = rangeIn(list, start, stop);
  return read(list, first, 1, count, new ReplyRoom(tx));
}

function readRange(tx: Transaction, args: Arguments): RangeReply | ErrorReply {
  const [start, stop] = [numberOf(args[1]), numberOf(args[2])];
  if (start === null || stop === null) return NOT_AN_INTEGER;
  const reply = new RangeReply('list', tx.budget);
  const list = open(tx, args[0]);
  list?.emit(reply, ...rangeIn(list, start, stop));
  return reply;
}

function trim(tx: Transaction, args: Arguments): Reply {
  const [start, stop] = [numberOf(args[1]), numberOf(args[2])];
  if (start === null || stop === null) return NOT_AN_INTEGER;
  const list = open(tx, args[0]);
  if (list === null) return OK;
  const [first, count] = rangeIn(list, start, stop);
  // A list that is stored with length 0 is released as a whole, in constant time.
  if (count === 0) list.collection.length = 0;
  else {
    list.drop('left', first);
    list.drop('right', list.length - count);
  }
  // As in Redis, the key counts as modified even if nothing was removed.
  tx.store(list.collection, 'ltrim');
  return OK;
}

function insert(tx: Transaction, args: Arguments): Reply {
  const where = wordOf(args[1]);
  if (where !== 'before' && where !== 'after') return SYNTAX_ERROR;
  const list = open(tx, args[0]);
  if (list === null) return 0;
  const [pivot] = list.indexesOf(args[2] as Uint8Array, 'left');
  if (pivot === undefined) return -1;
  list.insert(where === 'before' ? pivot : pivot + 1, args.slice(3));
  tx.store(list.collection, 'linsert');
  return list.length;
}

function removeEqual(tx: Transaction, args: Arguments): Reply {
  const count = numberOf(args[1]);
  if (count === null) return NOT_AN_INTEGER;
  if (count < 0 && tx.level >= REDIS_7_4_LEVEL && integerOf(args[1]) === LLONG_MIN) return NOT_NEGATABLE;
  const list = open(tx, args[0]);
  if (list === null) return 0;
  const indexes: number[] = [];
  for (const index of list.indexesOf(args[2] as Uint8Array, count < 0 ? 'right' : 'left')) {
    if (indexes.push(index) === Math.abs(count)) break;
  }
  if (indexes.length === 0) return 0;
  list.removeAt(count < 0 ? indexes.reverse() : indexes);
  tx.store(list.collection, 'lrem');
  return indexes.length;
}

interface PositionOptions {
  rank: number;
  /** Null without COUNT. Here and in `maxlen`, 0 means no limit. */
  count: number | null;
  maxlen: number;
}

function parsePositionOptions(args: Arguments): PositionOptions | ErrorReply {
  const options: PositionOptions = { rank: 1, count: null, maxlen: 0 };
  for (let at = 2; at < args.length; at += 2) {
    if (at + 1 === args.length) return SYNTAX_ERROR;
    const [option, value] = [wordOf(args[at]), integerOf(args[at + 1])];
    if (option === 'rank') {
      if (value === null) return NOT_AN_INTEGER;
      if (value === LLONG_MIN) return NOT_NEGATABLE;
      if (value === 0n) return RANK_IS_ZERO;
    } else if (option !== 'count' && option !== 'maxlen') return SYNTAX_ERROR;
    else if (value === null || value < 0n) return { error: `ERR ${option.toUpperCase()} can't be negative` };
    options[option] = Number(value);
  }
  return options;
}

function positions(tx: Transaction, args: Arguments): Reply {
  const options = parsePositionOptions(args);
  if (isError(options)) return options;
  const { count, maxlen, rank } = options;
  const list = open(tx, args[0]);
  if (list === null) return count === null ? null : [];
  const found: number[] = [];
  let matches = 0;
  for (const index of list.indexesOf(args[1] as Uint8Array, rank < 0 ? 'right' : 'left', maxlen || list.length)) {
    if (++matches >= Math.abs(rank) && found.push(index) === (count ?? 1)) break;
  }
  return count === null ? (found[0] ?? null) : found;
}

/** Declares an argument that is LEFT or RIGHT. */
function listEnd(name: string): Argument {
  return oneOf(name, [word('LEFT'), word('RIGHT')]);
}

const ELEMENT = stored('element');
const SOURCE_AND_DESTINATION = [key('RW access delete', 'source'), key('RW insert', 'destination')];

function commandsAt(end: ListEnd): Definition[] {
  const pushing = {
    level: 2,
    flags: ['write', 'denyoom', 'fast'],
    arguments: [key('RW insert'), multiple(ELEMENT)],
  } as const;
  return [
    {
      ...pushing,
      name: PUSH_EVENT[end],
      since: '1.0.0',
      summary: `Add elements at the ${end} end of a list`,
      isLight: true,
      run: push(end, false),
    },
    {
      ...pushing,
      name: `${PUSH_EVENT[end]}x`,
      since: '2.2.0',
      summary: `Add elements at the ${end} end of a list that exists`,
      run: push(end, true),
    },
    {
      name: POP_EVENT[end],
      removes: 'only',
      level: 2,
      since: '1.0.0',
      summary: `Remove and return elements from the ${end} end of a list`,
      flags: ['write', 'fast'],
      arguments: [key('RW access delete'), optional(integer('count'))],
      isLight: (args) => args.length === 1,
      run: pop(end),
    },
  ];
}

export const LIST_COMMANDS = defineCommands('list', [
  ...commandsAt('left'),
  ...commandsAt('right'),
  {
    name: 'lmpop',
    removes: 'only',
    level: 2,
    since: '7.0.0',
    summary: 'Remove and return elements from the first of several lists that exists',
    flags: ['write', 'movablekeys'],
    arguments: [NUMKEYS, multiple(key('RW access delete')), listEnd('where'), optional(integer('count', 'COUNT'))],
    run: multiPop,
  },
  {
    name: 'lmove',
    removes: 'moves',
    level: 2,
    since: '6.2.0',
    summary: 'Move an element from an end of one list to an end of another, and return it',
    flags: ['write', 'denyoom'],
    arguments: [...SOURCE_AND_DESTINATION, listEnd('wherefrom'), listEnd('whereto')],
    run: (tx, args) => move(tx, args, listEndOf(args[2]), listEndOf(args[3])),
  },
  {
    name: 'rpoplpush',
    removes: 'moves',
    level: 2,
    since: '1.2.0',
    summary: 'Move the last element of one list to the front of another, and return it',
    flags: ['write', 'denyoom'],
    arguments: SOURCE_AND_DESTINATION,
    run: (tx, args) => move(tx, args, 'right', 'left'),
  },
  {
    name: 'llen',
    level: 2,
    since: '1.0.0',
    summary: 'Count the elements of a list',
    flags: ['readonly', 'fast'],
    arguments: [key('RO')],
    run: (tx, args) => tx.collection(stringOf(args[0]), 'list')?.length ?? 0,
  },
  {
    name: 'lindex',
    level: 2,
    since: '1.0.0',
    summary: 'Return the element at an index of a list',
    flags: ['readonly'],
    arguments: [key('RO access'), integer('index')],
    run: elementAt,
  },
  {
    name: 'lset',
    level: 2,
    since: '1.0.0',
    summary: 'Replace the element at an index of a list',
    flags: ['write', 'denyoom'],
    arguments: [key('RW update'), integer('index'), ELEMENT],
    run: setElement,
  },
  {
    name: 'lrange',
    level: 2,
    since: '1.0.0',
    summary: 'Return the elements in a range of a list',
    flags: ['readonly'],
    arguments: [key('RO access'), integer('start'), integer('stop')],
    work: 'value',
    run: range,
    readRange,
  },
  {
    name: 'ltrim',
    removes: 'only',
    level: 2,
    since: '1.0.0',
    summary: 'Remove the elements outside a range of a list',
    flags: ['write'],
    arguments: [key('RW delete'), integer('start'), integer('stop')],
    work: 'value',
    run: trim,
  },
  {
    name: 'linsert',
    level: 2,
    since: '2.2.0',
    summary: 'Insert an element next to the first one that equals a pivot',
    flags: ['write', 'denyoom'],
    arguments: [key('RW insert'), oneOf('where', [word('BEFORE'), word('AFTER')]), string('pivot'), ELEMENT],
    work: 'value',
    run: insert,
  },
  {
    name: 'lrem',
    removes: 'only',
    level: 2,
    since: '1.0.0',
    summary: 'Remove the elements of a list that equal a value',
    flags: ['write'],
    arguments: [key('RW delete'), integer('count'), string('element')],
    work: 'value',
    run: removeEqual,
  },
  {
    name: 'lpos',
    level: 2,
    since: '6.0.6',
    summary: 'Return the indexes of the elements of a list that equal a value',
    flags: ['readonly'],
    arguments: [
      key('RO access'),
      string('element'),
      optional(integer('rank', 'RANK')),
      optional(integer('num-matches', 'COUNT')),
      optional(integer('len', 'MAXLEN')),
    ],
    work: 'value',
    run: positions,
  },
]);
