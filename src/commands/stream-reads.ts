/** XREAD and XREADGROUP: the reads that follow streams, and what they wait for with BLOCK (wait.ts). */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { HEAP, mapMetered } from '../kv/collections/meter.js';
import type { PendingEntry } from '../kv/collections/stream-groups.js';
import { MAX_ID, MIN_ID, compareIds, idAfter, idText, plus, type StreamId } from '../kv/collections/stream-id.js';
import type { Stream, StreamEntry } from '../kv/collections/stream.js';
import { REDIS_7_4_LEVEL } from '../kv/feature-level.js';
import type { KeyString } from '../kv/types.js';
import { cStringOf, integerOf, stringOf, wordOf } from './arguments.js';
import type { Arguments, Definition, Run } from './definition.js';
import { OPERAND_HEAP_BYTES } from './members.js';
import { NOT_AN_INTEGER, NULL_ARRAY, SYNTAX_ERROR, WRONG_TYPE, isError, type ErrorReply } from './replies.js';
import { deliveryRoom, ReplyRoom } from './reply-limit.js';
import {
  INVALID_ID,
  Recipient,
  clampedOf,
  entryReply,
  idOf,
  listEntries,
  nameSizeError,
  noGroup,
  openGroup,
  openStream,
} from './stream-values.js';
import { block, integer, key, multiple, optional, string, word } from './syntax.js';
import type { Reply, Transaction } from './types.js';
import type { Blocks, Source } from './wait.js';

type Name = 'xread' | 'xreadgroup';

/** The COUNT of a call that was woken and has none, so that one large write does not exceed the limit of its reply. */
const WOKEN_COUNT = 10_000;
/** The number of undelivered entries at which counting for waiting consumers stops. Each delivery counts anew. */
const SUPPLY_MAX = 100_000;

/** The heap of the smallest replica for each entry that XREADGROUP delivers from one stream. An entry takes a quarter. */
const HEAP_BYTES_PER_DELIVERY = 6144;

function unbalanced(name: Name, level: number): ErrorReply {
  const [command, id] = level < REDIS_7_4_LEVEL ? ['XREAD', '$'] : [`'${name}'`, name === 'xread' ? '$' : '>'];
  return {
    error: `ERR Unbalanced ${command} list of streams: for each stream key an ID or '${id}' must be specified.`,
  };
}

function meaninglessInGroup(id: string): ErrorReply {
  return {
    error:
      `ERR The ${id} ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by ` +
      `specifying a proper ID, or use the > ID to get new messages. The ${id} ID would just return an empty result set.`,
  };
}

const NEW_WITHOUT_GROUP: ErrorReply = {
  error: 'ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.',
};
const IN_XREADGROUP = ' in XREADGROUP with GROUP option';

interface Read {
  /** The most entries per stream; Infinity for all. */
  count: number;
  /** The value of BLOCK; Infinity for 0, and null without the option. */
  timeoutMs: number | null;
  /** The names of the group and the consumer; null for XREAD. */
  member: readonly [group: Uint8Array, consumer: Uint8Array] | null;
  isNoAck: boolean;
  keys: Arguments;
  ids: Arguments;
}

/** Parses the options. */
function parseRead(name: Name, args: Arguments, level = REDIS_7_4_LEVEL): Read | ErrorReply {
  const read: Read = { count: Infinity, timeoutMs: null, member: null, isNoAck: false, keys: [], ids: [] };
  for (let at = 0; at < args.length; at++) {
    const option = wordOf(args[at]);
    const left = args.length - at - 1;
    if (option === 'block' && left > 0) {
      const timeout = integerOf(args[++at]);
      if (timeout === null) return { error: 'ERR timeout is not an integer or out of range' };
      if (timeout < 0n) return { error: 'ERR timeout is negative' };
      read.timeoutMs = Number(timeout) || Infinity;
    } else if (option === 'count' && left > 0) {
      const count = clampedOf(args[++at]);
      if (count === null) return NOT_AN_INTEGER;
      read.count = count || Infinity;
    } else if (option === 'streams' && left > 0) {
      if (left % 2 === 1) return unbalanced(name, level);
      if (name === 'xreadgroup' && read.member === null) return { error: 'ERR Missing GROUP option for XREADGROUP' };
      read.keys = args.slice(at + 1, at + 1 + left / 2);
      read.ids = args.slice(at + 1 + left / 2);
      return read;
    } else if (option !== 'noack' && (option !== 'group' || left < 2)) return SYNTAX_ERROR;
    else if (name === 'xread') {
      return {
        error: `ERR The ${option.toUpperCase()} option is only supported by XREADGROUP. You called XREAD instead.`,
      };
    } else if (option === 'noack') read.isNoAck = true;
    else read.member = [args[++at] as Uint8Array, args[++at] as Uint8Array];
  }
  return SYNTAX_ERROR;
}

/** The id `+` of XREAD, which asks for the last entry, and the feature level that added it. */
const LAST_ENTRY = '+';
const LAST_ENTRY_LEVEL = 3;

/** Parses an id of XREAD; null for `$`, the last id. */
function readIdOf(argument: Uint8Array | undefined, level: number): StreamId | typeof LAST_ENTRY | null | ErrorReply {
  const text = cStringOf(argument);
  if (text === '$') return null;
  if (text === LAST_ENTRY && level >= LAST_ENTRY_LEVEL) return text;
  return text === '>' ? NEW_WITHOUT_GROUP : (idOf(argument) ?? INVALID_ID);
}

/** Parses an id of XREADGROUP; null for `>`, the undelivered entries. Redis takes the largest id for `>` too. */
function groupReadIdOf(argument: Uint8Array | undefined, level = REDIS_7_4_LEVEL): StreamId | null | ErrorReply {
  const text = cStringOf(argument);
  if (text === '$' || (text === LAST_ENTRY && level >= REDIS_7_4_LEVEL)) return meaninglessInGroup(text);
  const id = text === '>' ? MAX_ID : idOf(argument);
  if (id === null) return INVALID_ID;
  return compareIds(id, MAX_ID) === 0 ? null : id;
}

function entriesAfter(stream: Stream, id: StreamId): Iterable<StreamEntry> {
  const start = idAfter(id);
  return start === null ? [] : stream.entries(start);
}

const xread: Run = (tx, args) => {
  const read = parseRead('xread', args, tx.level);
  if (isError(read)) return read;
  const wanted: (readonly [Uint8Array, Stream, StreamId | typeof LAST_ENTRY])[] = [];
  for (const [at, name] of read.keys.entries()) {
    const stream = openStream(tx, name);
    const id = readIdOf(read.ids[at], tx.level);
    if (isError(id)) return id;
    if (stream === null || id === null) continue;
    tx.budget.hold(OPERAND_HEAP_BYTES);
    wanted.push([name, stream, id]);
  }
  const room = new ReplyRoom(tx);
  const keyed: [Reply, Reply][] = [];
  for (const [name, stream, id] of wanted) {
    const entries =
      id === LAST_ENTRY
        ? listEntries(stream.entries(MIN_ID, MAX_ID, true), 1, room)
        : listEntries(entriesAfter(stream, id), read.count, room);
    if (isError(entries)) return entries;
    if (entries.length > 0) keyed.push([name, entries]);
  }
  return keyed.length === 0 ? NULL_ARRAY : { keyed };
};

/** Delivers entries that the group has not seen. If there are none, returns null. */
function deliverNew(recipient: Recipient, { count, isNoAck }: Read, room: ReplyRoom): Reply[] | null {
  const { group, stream } = recipient;
  const replies: Reply[] = [];
  const ids: StreamId[] = [];
  let { position } = group;
  for (const entry of entriesAfter(stream, position.lastDeliveredId)) {
    const reply = entryReply(entry);
    if (!room.take(reply)) break;
    position = stream.positionAfter(position, entry.id);
    ids.push(entry.id);
    if (replies.push(reply) >= count) break;
  }
  if (ids.length === 0) return null;
  group.position = position;
  const { number: consumer, seenMs: deliveredMs } = recipient.see(!isNoAck);
  const pendingOf = (id: StreamId): PendingEntry => ({ id, consumer, deliveredMs, deliveries: 1 });
  if (!isNoAck) group.setPending(mapMetered(ids, stream.collection, HEAP.object, pendingOf));
  return replies;
}

/** Delivers the consumer's pending entries with ids above `after` again. */
function deliverPending(recipient: Recipient, after: StreamId, { count }: Read, room: ReplyRoom): Reply[] {
  const { group, stream } = recipient;
  const consumer = recipient.see();
  const replies: Reply[] = [];
  const delivered: PendingEntry[] = [];
  for (const pending of group.pendingEntries(idAfter(after) ?? MAX_ID, consumer)) {
    if (replies.length >= count) break;
    const entry = stream.get(pending.id);
    const reply = entry === null ? [idText(pending.id), NULL_ARRAY] : entryReply(entry);
    if (!room.take(reply)) break;
    replies.push(reply);
    if (entry === null) continue;
    delivered.push({ ...pending, deliveredMs: consumer.seenMs, deliveries: plus(pending.deliveries, 1) });
  }
  group.setPending(delivered);
  return replies;
}

/**
 * Lowers the COUNT of a read to what the smallest heap can deliver, since a consumer whose read is refused would never
 * get past its backlog. The log carries the lower COUNT.
 */
function limitCount(tx: Transaction, args: Arguments, read: Read, backlog: number): void {
  const countMax = Math.ceil(tx.budget.heapLimitBytes / HEAP_BYTES_PER_DELIVERY);
  if (!tx.budget.isLocal || Math.min(read.count, backlog) <= countMax) return;
  read.count = countMax;
  const streamsAt = args.length - 2 * read.keys.length - 1;
  tx.logAs?.(args.toSpliced(streamsAt, 0, latin1ToBytes('COUNT'), latin1ToBytes(String(countMax))));
}

const xreadgroup: Run = (tx, args) => {
  const read = parseRead('xreadgroup', args, tx.level);
  if (isError(read)) return read;
  const [groupName, consumerName] = read.member as NonNullable<Read['member']>;
  // A key that the call names twice is opened once.
  const recipients = new Map<KeyString, Recipient>();
  const wanted: (readonly [Uint8Array, Recipient, StreamId | null])[] = [];
  for (const [at, name] of read.keys.entries()) {
    let recipient = recipients.get(stringOf(name));
    if (recipient === undefined) {
      const opened = openGroup(tx, name, groupName);
      if (opened === null) return noGroup(name, groupName, IN_XREADGROUP);
      tx.budget.hold(4 * OPERAND_HEAP_BYTES);
      recipient = new Recipient(tx, opened, consumerName);
      recipients.set(stringOf(name), recipient);
    }
    const id = groupReadIdOf(read.ids[at], tx.level);
    if (isError(id)) return id;
    wanted.push([name, recipient, id]);
  }
  const refusal = nameSizeError(tx, consumerName);
  if (refusal !== null) return refusal;
  // Pending entries may outlive those of the stream, so its length does not bound them.
  const backlog = wanted.reduce(
    (most, [, { stream }, id]) => Math.max(most, id === null ? stream.length : Infinity),
    0,
  );
  limitCount(tx, args, read, backlog);
  const room = deliveryRoom();
  const keyed: [Reply, Reply][] = [];
  for (const [name, recipient, id] of wanted) {
    const entries = id === null ? deliverNew(recipient, read, room) : deliverPending(recipient, id, read, room);
    if (entries !== null) keyed.push([name, entries]);
  }
  for (const recipient of recipients.values()) recipient.store();
  return keyed.length === 0 ? NULL_ARRAY : { keyed };
};

/** The arguments before the key and the id, with which a woken call is served from one stream. */
function wokenOptions({ count, isNoAck, member }: Read): Arguments {
  const limit = count === Infinity ? WOKEN_COUNT : Math.min(count, Number.MAX_SAFE_INTEGER);
  const options = ['COUNT', String(limit), 'BLOCK', '0', ...(isNoAck ? ['NOACK'] : []), 'STREAMS'].map(latin1ToBytes);
  return [...(member === null ? [] : [latin1ToBytes('GROUP'), ...member]), ...options];
}

/** What XREAD waits for in one stream; null if its id is malformed. */
function streamSource(options: Arguments, name: Uint8Array, idArgument: Uint8Array): Source | null {
  const given = readIdOf(idArgument, LAST_ENTRY_LEVEL);
  if (isError(given)) return null;
  const id = given === LAST_ENTRY ? MIN_ID : given;
  const source: Source = {
    key: stringOf(name),
    args: [...options, name, idArgument],
    queue: `after ${id === null ? '$' : stringOf(idText(id))}`,
    supply(tx) {
      const stream = openStream(tx, name);
      return stream === null || id === null ? 0 : Math.min(1, stream.countAfter(id, 1));
    },
  };
  if (id !== null) return source;
  return { ...source, pin: (tx) => [...options, name, idText(openStream(tx, name)?.lastId ?? MIN_ID)] };
}

/** What XREADGROUP waits for in one stream; null unless it asks for undelivered entries. */
function groupSource(
  options: Arguments,
  name: Uint8Array,
  idArgument: Uint8Array,
  groupName: Uint8Array,
  queue: string,
): Source | null {
  if (groupReadIdOf(idArgument) !== null) return null;
  return {
    key: stringOf(name),
    args: [...options, name, idArgument],
    queue,
    supply(tx) {
      if ((tx.get(stringOf(name)) ?? { type: 'stream' }).type !== 'stream') return WRONG_TYPE;
      const opened = openGroup(tx, name, groupName);
      if (opened === null) return noGroup(name, groupName, IN_XREADGROUP);
      return opened.stream.countAfter(opened.group.position.lastDeliveredId, SUPPLY_MAX);
    },
  };
}

function blocksOf(name: Name): Blocks {
  return (args) => {
    const read = parseRead(name, args);
    if (isError(read) || read.timeoutMs === null) return null;
    const options = wokenOptions(read);
    const group = read.member?.[0];
    // The sources share one string, because a long name of a group may come with thousands of keys.
    const queue = `group ${stringOf(group)}`;
    const sources = read.keys.map((each, at) => {
      const id = read.ids[at] as Uint8Array;
      return group === undefined ? streamSource(options, each, id) : groupSource(options, each, id, group, queue);
    });
    if (!sources.every((source) => source !== null)) return null;
    const count = read.count === Infinity ? WOKEN_COUNT : read.count;
    const joined = (all: readonly Source[]): Arguments => [
      ...options,
      ...read.keys,
      ...all.flatMap((source) => source.args.slice(-1)),
    ];
    return {
      joined,
      timeoutMs: read.timeoutMs,
      demand: name === 'xread' ? 0 : count,
      leavesTrace: name === 'xreadgroup',
      sources,
    };
  };
}

function common(name: Name): Pick<Definition, 'name' | 'level' | 'since' | 'work' | 'blocks'> {
  return {
    name,
    level: 2,
    since: '5.0.0',
    work: 'value',
    blocks: blocksOf(name),
  };
}

const OPTIONS = [optional(integer('count', 'COUNT')), optional(integer('milliseconds', 'BLOCK'))];
const STREAMS = block('streams', [multiple(key('RO access')), multiple(string('id'))], 'STREAMS');

export const READ_COMMANDS: readonly Definition[] = [
  {
    ...common('xread'),
    summary: 'Get the entries of streams that follow given ids, or wait for some',
    flags: ['readonly', 'blocking', 'movablekeys'],
    arguments: [...OPTIONS, STREAMS],
    run: xread,
  },
  {
    ...common('xreadgroup'),
    removes: 'moves',
    summary: 'Deliver new or pending entries of streams to a consumer, or wait for some',
    flags: ['write', 'blocking', 'movablekeys'],
    arguments: [
      block('group_consumer', [string('group'), string('consumer')], 'GROUP'),
      ...OPTIONS,
      optional(word('NOACK')),
      STREAMS,
    ],
    run: xreadgroup,
  },
];
