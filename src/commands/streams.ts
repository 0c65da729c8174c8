/** The commands that add, remove and list the entries of a stream. */
import { compareIds, idAfter, idText, isMinId, uint64, type StreamId } from '../kv/collections/stream-id.js';
import { SEGMENT_ENTRIES_MAX, stringsSize } from '../kv/collections/stream-segment.js';
import {
  ENTRY_BYTES_MAX,
  ENTRY_STRINGS_MAX,
  Stream,
  type ReferencePolicy,
  type TrimRule,
} from '../kv/collections/stream.js';
import { REDIS_7_4_LEVEL, STREAM_REFERENCES_LEVEL } from '../kv/feature-level.js';
import { integerOf, stringOf, wordOf } from './arguments.js';
import { defineCommands, type Arguments, type Definition, type Run } from './definition.js';
import {
  limitError,
  NOT_AN_INTEGER,
  NO_SUCH_KEY,
  NULL_ARRAY,
  OK,
  SYNTAX_ERROR,
  isError,
  wrongArity,
  type ErrorReply,
} from './replies.js';
import { RangeReply } from './range-reply.js';
import { ReplyRoom } from './reply-limit.js';
import { DELETION_COMMANDS, isReferencePolicy, REFERENCE_POLICY } from './stream-deletions.js';
import { XINFO } from './stream-info.js';
import { READ_COMMANDS } from './stream-reads.js';
import {
  INVALID_ID,
  clampedOf,
  idOf,
  idPatternOf,
  idsOf,
  intervalOf,
  listEntries,
  openStream,
  type IdPattern,
} from './stream-values.js';
import { block, integer, key, multiple, oneOf, optional, stored, string, word, type Argument } from './syntax.js';
import type { Reply, Transaction } from './types.js';
import { streamEvent } from './values.js';

const TRIMMED = streamEvent('xtrim');
/** The most entries that an approximate trim without LIMIT removes, as in Redis. */
const DEFAULT_TRIM_LIMIT = 100 * SEGMENT_ENTRIES_MAX;

const TWO_STRATEGIES = syntaxError('MAXLEN and MINID options at the same time are not compatible');
const ID_TOO_SMALL: ErrorReply = {
  error: 'ERR The ID specified in XADD is equal or smaller than the target stream top item',
};
const IDS_EXHAUSTED: ErrorReply = {
  error: 'ERR The stream has exhausted the last possible ID, unable to add more items',
};
const ENTRY_TOO_LARGE: ErrorReply = limitError(
  `ERR Elements are too large to be stored: the limits are ${ENTRY_BYTES_MAX} bytes and ${ENTRY_STRINGS_MAX / 2} fields`,
);

function syntaxError(reason: string): ErrorReply {
  return { error: `ERR syntax error, ${reason}` };
}

/** The options of XADD and XTRIM. */
interface Options {
  threshold: TrimRule['threshold'] | null;
  isApproximate: boolean;
  limit: number | null;
  policy: ReferencePolicy | null;
  mayCreate: boolean;
  /** The id argument of XADD; null for `*`. */
  id: IdPattern | null;
  /** The index of the argument at which the options end. */
  end: number;
}

function parseOptions(args: Arguments, isAdd: boolean, level: number): Options | ErrorReply {
  const options: Options = {
    threshold: null,
    isApproximate: false,
    limit: null,
    policy: null,
    mayCreate: true,
    id: null,
    end: 1,
  };
  for (; options.end < args.length; options.end++) {
    const option = wordOf(args[options.end]);
    const hasValue = options.end + 1 < args.length;
    if (isAdd && option === '*') break;
    if (hasValue && (option === 'maxlen' || option === 'minid')) {
      const error = parseThreshold(args, option, options);
      if (error !== null) return error;
    } else if (hasValue && option === 'limit') {
      const limit = integerOf(args[++options.end]);
      if (limit === null) return NOT_AN_INTEGER;
      if (limit < 0n) return { error: 'ERR The LIMIT argument must be >= 0.' };
      options.limit = Number(limit);
    } else if (level >= STREAM_REFERENCES_LEVEL && options.policy === null && isReferencePolicy(option)) {
      options.policy = option;
    } else if (!isAdd) return SYNTAX_ERROR;
    else if (option === 'nomkstream') options.mayCreate = false;
    else {
      options.id = idPatternOf(args[options.end]);
      if (options.id === null) return INVALID_ID;
      break;
    }
  }
  const { isApproximate, limit, threshold } = options;
  if (threshold === null && (limit ?? 0) > 0) {
    return syntaxError('LIMIT cannot be used without specifying a trimming strategy');
  }
  if (threshold === null && !isAdd) return syntaxError('XTRIM must be called with a trimming strategy');
  return limit === null || isApproximate ? options : syntaxError('LIMIT cannot be used without the special ~ option');
}

/** Parses the arguments of MAXLEN or MINID into `options`. */
function parseThreshold(args: Arguments, strategy: 'maxlen' | 'minid', options: Options): ErrorReply | null {
  if (options.threshold !== null) return TWO_STRATEGIES;
  const operator = options.end + 2 < args.length ? wordOf(args[options.end + 1]) : '';
  options.isApproximate = operator === '~';
  options.end += operator === '~' || operator === '=' ? 2 : 1;
  if (strategy === 'minid') {
    options.threshold = idOf(args[options.end]);
    return options.threshold === null ? INVALID_ID : null;
  }
  const length = integerOf(args[options.end]);
  if (length === null) return NOT_AN_INTEGER;
  options.threshold = Number(length);
  return length < 0n ? { error: 'ERR The MAXLEN argument must be >= 0.' } : null;
}

function trim(stream: Stream, { isApproximate, limit, policy, threshold }: Options): number {
  if (threshold === null) return 0;
  // LIMIT 0 lifts the limit.
  const rule = {
    threshold,
    isApproximate,
    limit: isApproximate ? (limit ?? DEFAULT_TRIM_LIMIT) || Infinity : Infinity,
  };
  return policy === null || policy === 'keepref' ? stream.trim(rule) : stream.trimWithGroups(rule, policy);
}

/** The id of a new entry. `wanted` is the id argument, or the current time for `*`. */
function newId(lastId: StreamId, wanted: IdPattern | number): StreamId | ErrorReply {
  const next = idAfter(lastId);
  if (next === null) return IDS_EXHAUSTED;
  if (typeof wanted === 'number') return wanted > lastId.ms ? { ms: wanted, seq: 0 } : next;
  const { ms, seq } = wanted;
  const id = { ms, seq: seq ?? (ms === next.ms ? next.seq : 0) };
  return compareIds(id, lastId) > 0 ? id : ID_TOO_SMALL;
}

const xadd: Run = (tx, args) => {
  const options = parseOptions(args, true, tx.level);
  if (isError(options)) return options;
  const fields = args.slice(options.end + 1);
  if (fields.length === 0 || fields.length % 2 === 1) return wrongArity('xadd');
  if (options.id?.ms === 0 && options.id.seq === 0) {
    return { error: 'ERR The ID specified in XADD must be greater than 0-0' };
  }
  const existing = openStream(tx, args[0]);
  if (existing === null && !options.mayCreate) return null;
  const stream = existing ?? new Stream(tx.create(stringOf(args[0]), 'stream'));
  const id = newId(stream.lastId, options.id ?? tx.nowMs);
  if (isError(id)) return id;
  if (fields.length > ENTRY_STRINGS_MAX || stringsSize(fields) > ENTRY_BYTES_MAX) return ENTRY_TOO_LARGE;
  stream.append([{ id, fields }]);
  const trimmed = trim(stream, options);
  tx.store(stream.collection, 'xadd');
  if (trimmed > 0) tx.notify(TRIMMED, stream.collection.key);
  return idText(id);
};

const xtrim: Run = (tx, args) => {
  const options = parseOptions(args, false, tx.level);
  if (isError(options)) return options;
  const stream = openStream(tx, args[0]);
  if (stream === null) return 0;
  const trimmed = trim(stream, options);
  if (trimmed > 0) tx.store(stream.collection, 'xtrim');
  return trimmed;
};

const xdel: Run = (tx, args) => {
  const stream = openStream(tx, args[0]);
  if (stream === null) return 0;
  const ids = idsOf(tx, args.slice(1));
  if (ids === null) return INVALID_ID;
  const deleted = ids.filter((id) => stream.delete(id)).length;
  if (deleted > 0) tx.store(stream.collection, 'xdel');
  return deleted;
};

function xsetidError(reason: string): ErrorReply {
  return { error: `ERR The ${reason}` };
}

const xsetid: Run = (tx, args) => {
  const id = idOf(args[1]);
  if (id === null) return INVALID_ID;
  let entriesAdded: bigint | null = null;
  let maxDeletedId: StreamId | null = null;
  for (let at = 2; at < args.length; at += 2) {
    const option = at + 1 < args.length ? wordOf(args[at]) : '';
    if (option === 'entriesadded') {
      entriesAdded = integerOf(args[at + 1]);
      if (entriesAdded === null) return NOT_AN_INTEGER;
      if (entriesAdded < 0n) return { error: 'ERR entries_added must be positive' };
    } else if (option === 'maxdeletedid') {
      maxDeletedId = idOf(args[at + 1]);
      if (maxDeletedId === null) return INVALID_ID;
      if (compareIds(id, maxDeletedId) < 0) {
        return xsetidError('ID specified in XSETID is smaller than the provided max_deleted_entry_id');
      }
    } else return SYNTAX_ERROR;
  }
  const stream = openStream(tx, args[0]);
  if (stream === null) return NO_SUCH_KEY;
  if (tx.level >= REDIS_7_4_LEVEL && compareIds(id, stream.maxDeletedId) < 0) {
    return xsetidError('ID specified in XSETID is smaller than current max_deleted_entry_id');
  }
  if (compareIds(id, stream.topId) < 0) {
    return xsetidError('ID specified in XSETID is smaller than the target stream top item');
  }
  if (entriesAdded !== null && entriesAdded < stream.length) {
    return xsetidError('entries_added specified in XSETID is smaller than the target stream length');
  }
  stream.lastId = id;
  if (entriesAdded !== null) stream.entriesAdded = uint64(entriesAdded);
  if (maxDeletedId !== null && !isMinId(maxDeletedId)) stream.maxDeletedId = maxDeletedId;
  tx.store(stream.collection, 'xsetid');
  return OK;
};

type ReadEntries<T> = (tx: Transaction, stream: Stream, interval: [StreamId, StreamId], count: number) => T;

/** Both forms of XRANGE or XREVRANGE. */
function range(reverse: boolean): Pick<Definition, 'readRange'> & { readonly run: Run } {
  return {
    run: ranging(reverse, (tx, stream, interval, count) =>
      listEntries(stream.entries(...interval, reverse), count, new ReplyRoom(tx)),
    ),
    readRange: ranging(reverse, (tx, stream, interval, count) => {
      const reply = new RangeReply('list', tx.budget);
      stream.emit(reply, ...interval, reverse, count);
      return reply;
    }),
  };
}

function ranging<T>(reverse: boolean, read: ReadEntries<T>): (tx: Transaction, args: Arguments) => T | Reply {
  return (tx, args) => {
    const interval = reverse ? intervalOf(args[2], args[1]) : intervalOf(args[1], args[2]);
    if (isError(interval)) return interval;
    let count: number | null = Infinity;
    for (let at = 3; at < args.length; at += 2) {
      if (wordOf(args[at]) !== 'count' || at + 1 === args.length) return SYNTAX_ERROR;
      count = clampedOf(args[at + 1]);
      if (count === null) return NOT_AN_INTEGER;
    }
    const stream = openStream(tx, args[0]);
    if (stream === null) return [];
    return count === 0 ? NULL_ARRAY : read(tx, stream, interval, count);
  };
}

function symbol(name: string, token: string): Argument {
  return { ...word(token), name };
}

const TRIM = block('trim', [
  oneOf('strategy', [word('MAXLEN'), word('MINID')]),
  optional(oneOf('operator', [symbol('equal', '='), symbol('approximately', '~')])),
  string('threshold'),
  optional(integer('count', 'LIMIT')),
]);
const POLICY: Argument = { ...REFERENCE_POLICY, since: '8.2.0' };
const COUNT = optional(integer('count', 'COUNT'));
const COMMON = { level: 2, since: '5.0.0' } as const satisfies Partial<Definition>;

export const STREAM_COMMANDS = defineCommands('stream', [
  {
    name: 'xadd',
    ...COMMON,
    summary: 'Append an entry to a stream',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [
      key('RW update'),
      optional(word('NOMKSTREAM')),
      POLICY,
      optional(TRIM),
      oneOf('id_or_auto', [symbol('auto-id', '*'), string('id')]),
      multiple(block('field_value', [stored('field'), stored('value')])),
    ],
    isLight: (args) => stringOf(args.at(1)) === '*',
    run: xadd,
  },
  {
    name: 'xtrim',
    removes: 'only',
    ...COMMON,
    summary: 'Remove the oldest entries of a stream',
    flags: ['write'],
    arguments: [key('RW delete'), TRIM, POLICY],
    work: 'value',
    run: xtrim,
  },
  {
    name: 'xdel',
    removes: 'only',
    ...COMMON,
    summary: 'Remove entries of a stream by their ids',
    flags: ['write', 'fast'],
    arguments: [key('RW delete'), multiple(string('id'))],
    run: xdel,
  },
  {
    name: 'xsetid',
    ...COMMON,
    summary: 'Set the last id and the counters of a stream',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [
      key('RW update'),
      string('last-id'),
      optional(integer('entries-added', 'ENTRIESADDED')),
      optional(string('max-deleted-id', 'MAXDELETEDID')),
    ],
    run: xsetid,
  },
  {
    name: 'xlen',
    ...COMMON,
    summary: 'Count the entries of a stream',
    flags: ['readonly', 'fast'],
    arguments: [key('RO')],
    run: (tx, args) => openStream(tx, args[0])?.length ?? 0,
  },
  {
    name: 'xrange',
    ...COMMON,
    summary: 'Get the entries of a stream between two ids',
    flags: ['readonly'],
    arguments: [key('RO access'), string('start'), string('end'), COUNT],
    work: 'value',
    ...range(false),
  },
  {
    name: 'xrevrange',
    ...COMMON,
    summary: 'Get the entries of a stream between two ids, newest first',
    flags: ['readonly'],
    arguments: [key('RO access'), string('end'), string('start'), COUNT],
    work: 'value',
    ...range(true),
  },
  ...DELETION_COMMANDS,
  ...READ_COMMANDS,
  XINFO,
]);
