/** What the commands of streams and consumer groups share: ids as arguments, and entries as replies. */
import { HEAP, mapMetered } from '../kv/collections/meter.js';
import type { Consumer, ConsumerGroup } from '../kv/collections/stream-groups.js';
import {
  MAX_ID,
  MIN_ID,
  UINT64_MAX,
  idAfter,
  idBefore,
  idText,
  uint64,
  type StreamId,
  type Uint64,
} from '../kv/collections/stream-id.js';
import { Stream, type StreamEntry } from '../kv/collections/stream.js';
import { REDIS_7_4_LEVEL } from '../kv/feature-level.js';
import { cStringOf, integerOf, stringOf } from './arguments.js';
import { limitError, isError, type ErrorReply } from './replies.js';
import { REPLY_TOO_LARGE, type ReplyRoom } from './reply-limit.js';
import type { Reply, Transaction } from './types.js';

export const INVALID_ID: ErrorReply = { error: 'ERR Invalid stream ID specified as stream command argument' };

/** The longest argument that Redis parses as an id. */
const ID_TEXT_BYTES_MAX = 127;
const SAFE_DECIMAL = /^\d{1,15}$/;
/** The syntax of strtoull(), with which Redis parses both parts of an id. */
const UNSIGNED_DECIMAL = /^[ \t-\r]*([+-]?)(\d+)$/;
const OPEN_PARENTHESIS = 0x28;

export function openStream(tx: Transaction, key: Uint8Array | undefined): Stream | null {
  const collection = tx.collection(stringOf(key), 'stream');
  return collection === null ? null : new Stream(collection);
}

function parsePart(text: string): Uint64 | null {
  if (SAFE_DECIMAL.test(text)) return Number(text);
  const [, sign, digits] = UNSIGNED_DECIMAL.exec(text) ?? [];
  if (digits === undefined) return null;
  const magnitude = BigInt(digits);
  if (magnitude > UINT64_MAX) return null;
  if (sign !== '-') return uint64(magnitude);
  // Redis refuses a well-formed negative 64-bit integer, and lets any other negative number wrap around.
  return text === `-${magnitude}` && magnitude > 0n && magnitude <= 2n ** 63n ? null : uint64(-magnitude);
}

/** An id whose sequence number may be left to the stream: null for `<ms>-*`. */
export interface IdPattern {
  readonly ms: Uint64;
  readonly seq: Uint64 | null;
}

/** Parses `<ms>`, `<ms>-<seq>` or `<ms>-*`. */
export function idPatternOf(argument: Uint8Array | undefined, missingSeq: Uint64 = 0): IdPattern | null {
  if (argument === undefined || argument.length > ID_TEXT_BYTES_MAX) return null;
  const text = cStringOf(argument);
  const dash = text.indexOf('-');
  const ms = parsePart(dash < 0 ? text : text.slice(0, dash));
  if (ms === null) return null;
  if (dash < 0) return { ms, seq: missingSeq };
  const seqText = text.slice(dash + 1);
  if (seqText === '*') return { ms, seq: null };
  const seq = parsePart(seqText);
  return seq === null ? null : { ms, seq };
}

/** Parses `<ms>` or `<ms>-<seq>`. */
export function idOf(argument: Uint8Array | undefined, missingSeq: Uint64 = 0): StreamId | null {
  const id = idPatternOf(argument, missingSeq);
  return id === null || id.seq === null ? null : { ms: id.ms, seq: id.seq };
}

/** Parses a list of ids; null if any is malformed. */
export function idsOf(tx: Transaction, args: readonly Uint8Array[]): StreamId[] | null {
  const ids = mapMetered(args, tx.budget, HEAP.object, (argument) => idOf(argument));
  return ids.every((id) => id !== null) ? ids : null;
}

/** Parses an id, or `-` and `+` for the smallest and the largest one. */
export function boundOf(argument: Uint8Array | undefined, missingSeq: Uint64 = 0): StreamId | null {
  const word = (argument?.length ?? 0) > ID_TEXT_BYTES_MAX ? '' : cStringOf(argument);
  return word === '-' ? MIN_ID : word === '+' ? MAX_ID : idOf(argument, missingSeq);
}

/** Parses one end of an interval, which `(` excludes, and returns it as an included id. */
export function intervalEndOf(argument: Uint8Array | undefined, side: 'start' | 'end'): StreamId | ErrorReply {
  const missingSeq = side === 'start' ? 0 : UINT64_MAX;
  const isExcluded = argument !== undefined && argument.length > 1 && argument[0] === OPEN_PARENTHESIS;
  if (!isExcluded) return boundOf(argument, missingSeq) ?? INVALID_ID;
  const id = idOf(argument.subarray(1), missingSeq);
  if (id === null) return INVALID_ID;
  return (side === 'start' ? idAfter(id) : idBefore(id)) ?? { error: `ERR invalid ${side} ID for the interval` };
}

/** Parses the start and the end of an interval. */
export function intervalOf(
  from: Uint8Array | undefined,
  to: Uint8Array | undefined,
): [StreamId, StreamId] | ErrorReply {
  const start = intervalEndOf(from, 'start');
  if (isError(start)) return start;
  const end = intervalEndOf(to, 'end');
  return isError(end) ? end : [start, end];
}

/** Parses a count or a duration in which negative numbers mean 0. Values above 2^53 lose precision. */
export function clampedOf(argument: Uint8Array | undefined): number | null {
  const value = integerOf(argument);
  return value === null ? null : Math.max(0, Number(value));
}

export function entryReply({ fields, id }: StreamEntry): Reply {
  return [idText(id), fields];
}

/** Lists the first `count` entries, which is at least 1, for a command that only reads. */
export function listEntries(entries: Iterable<StreamEntry>, count: number, room: ReplyRoom): Reply[] | ErrorReply {
  const replies: Reply[] = [];
  for (const entry of entries) {
    const reply = entryReply(entry);
    if (!room.take(reply)) return REPLY_TOO_LARGE;
    if (replies.push(reply) >= count) break;
  }
  return replies;
}

export interface OpenGroup {
  readonly stream: Stream;
  readonly group: ConsumerGroup;
}

/** Opens a group of a stream; null if either is missing. */
export function openGroup(
  tx: Transaction,
  key: Uint8Array | undefined,
  name: Uint8Array | undefined,
): OpenGroup | null {
  const stream = openStream(tx, key);
  const group = stream?.groups.get(name as Uint8Array) ?? null;
  return stream === null || group === null ? null : { stream, group };
}

/** The consumer that a call acts for. Below feature level 4, only a delivery creates the consumer or marks it as seen. */
export class Recipient implements OpenGroup {
  readonly stream: Stream;
  readonly group: ConsumerGroup;
  readonly #tx: Transaction;
  readonly #name: Uint8Array;
  #consumer: Consumer | null = null;
  #isNew = false;

  constructor(tx: Transaction, { group, stream }: OpenGroup, name: Uint8Array) {
    this.stream = stream;
    this.group = group;
    this.#tx = tx;
    this.#name = name;
  }

  /** Returns the consumer, created if necessary, and seen now. `isActive`: it gets a pending entry. */
  see(isActive = false): Consumer {
    const known = this.#consumer;
    if (known !== null && (!isActive || known.activeMs === known.seenMs)) return known;
    const before = this.group.consumerCount;
    const { nowMs } = this.#tx;
    this.#consumer = this.group.seeConsumer(this.#name, nowMs, isActive ? nowMs : null);
    this.#isNew ||= this.group.consumerCount > before;
    return this.#consumer;
  }

  /** Stores the stream if the consumer was seen, or if the call has changed something else. */
  store(isChanged = false): void {
    if (this.#tx.level >= REDIS_7_4_LEVEL) this.see();
    if (this.#consumer === null && !isChanged) return;
    this.#tx.store(this.stream.collection, this.#isNew ? 'xgroup-createconsumer' : undefined);
  }
}

/** The error for a missing stream or group, as most commands of consumer groups word it. */
export function noGroup(key: Uint8Array | undefined, group: Uint8Array | undefined, suffix = ''): ErrorReply {
  return { error: `NOGROUP No such key '${cStringOf(key)}' or consumer group '${cStringOf(group)}'${suffix}` };
}

/** The error of XGROUP and XINFO for a missing group. */
export function noGroupInStream(key: Uint8Array | undefined, group: Uint8Array | undefined): ErrorReply {
  return { error: `NOGROUP No such consumer group '${cStringOf(group)}' for key name '${cStringOf(key)}'` };
}

/** The error for options that a subcommand of XGROUP or XINFO does not have. */
export function subcommandSyntaxError(container: string, subcommand: Uint8Array | undefined): ErrorReply {
  const name = cStringOf(subcommand).slice(0, 128);
  return { error: `ERR unknown subcommand or wrong number of arguments for '${name}'. Try ${container} HELP.` };
}

/** The error for a name of a group or consumer that is too long to be stored, or null. */
export function nameSizeError({ valueBytes }: Transaction, { length }: Uint8Array): ErrorReply | null {
  if (length <= valueBytes) return null;
  return limitError(`ERR The name has ${length} bytes, the limit is ${valueBytes} (limits.valueBytes)`);
}
