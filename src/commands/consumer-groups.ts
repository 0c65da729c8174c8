/** The commands that manage consumer groups and their pending entries. XREADGROUP is in stream-reads.ts. */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { identityHeapBytes } from '../kv/collections/member-identity.js';
import { HEAP } from '../kv/collections/meter.js';
import type { ConsumerGroup, PendingEntry } from '../kv/collections/stream-groups.js';
import {
  MIN_ID,
  compareIds,
  idText,
  plus,
  signedDifference,
  uint64,
  type StreamId,
  type Uint64,
} from '../kv/collections/stream-id.js';
import { Stream } from '../kv/collections/stream.js';
import { ADMISSION_LEVEL } from '../kv/feature-level.js';
import { LLONG_MAX, cStringOf, integerOf, stringOf, wordOf } from './arguments.js';
import { container } from './container.js';
import { defineCommands, type Arguments, type Run } from './definition.js';
import { NOT_AN_INTEGER, NULL_ARRAY, OK, SYNTAX_ERROR, isError, type ErrorReply } from './replies.js';
import { deliveryRoom, REPLY_TOO_LARGE, ReplyRoom } from './reply-limit.js';
import {
  INVALID_ID,
  Recipient,
  boundOf,
  clampedOf,
  entryReply,
  idOf,
  idsOf,
  intervalEndOf,
  intervalOf,
  nameSizeError,
  noGroup,
  noGroupInStream,
  openGroup,
  openStream,
  subcommandSyntaxError,
  type OpenGroup,
} from './stream-values.js';
import { block, integer, key, multiple, oneOf, optional, string, unixTime, word } from './syntax.js';
import type { Reply, Transaction } from './types.js';

// XGROUP. Its arguments are the subcommand, the key and the group.

const NO_STREAM: ErrorReply = {
  error:
    'ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM ' +
    'option to create an empty stream automatically.',
};

interface GroupOptions {
  mayCreateStream: boolean;
  entriesRead: Uint64 | null;
}

/** Parses the options of CREATE or SETID. */
function parseGroupOptions(args: Arguments, isCreate: boolean): GroupOptions | ErrorReply {
  const options: GroupOptions = { mayCreateStream: false, entriesRead: null };
  for (let at = 4; at < args.length; at++) {
    const option = wordOf(args[at]);
    if (option === 'mkstream' && isCreate) options.mayCreateStream = true;
    else if (option === 'entriesread' && at + 1 < args.length) {
      const count = integerOf(args[++at]);
      if (count === null) return NOT_AN_INTEGER;
      if (count < -1n) return { error: 'ERR value for ENTRIESREAD must be positive or -1' };
      options.entriesRead = count === -1n ? null : uint64(count);
    } else return subcommandSyntaxError('XGROUP', args[0]);
  }
  return options;
}

function openExistingGroup(tx: Transaction, args: Arguments): OpenGroup | ErrorReply {
  const stream = openStream(tx, args[1]);
  if (stream === null) return NO_STREAM;
  const group = stream.groups.get(args[2] as Uint8Array);
  return group === null ? noGroupInStream(args[1], args[2]) : { stream, group };
}

const createGroup: Run = (tx, args) => {
  const options = parseGroupOptions(args, true);
  if (isError(options)) return options;
  const existing = openStream(tx, args[1]);
  if (existing === null && !options.mayCreateStream) return NO_STREAM;
  if (args.length > 7) return subcommandSyntaxError('XGROUP', args[0]);
  const stream = existing ?? new Stream(tx.create(stringOf(args[1]), 'stream'));
  const lastDeliveredId = cStringOf(args[3]) === '$' ? stream.lastId : idOf(args[3]);
  if (lastDeliveredId === null) return INVALID_ID;
  const name = args[2] as Uint8Array;
  if (stream.groups.get(name) !== null) return { error: 'BUSYGROUP Consumer Group name already exists' };
  const refusal = nameSizeError(tx, name);
  if (refusal !== null) return refusal;
  stream.groups.create(name, { lastDeliveredId, entriesRead: options.entriesRead });
  tx.store(stream.collection, 'xgroup-create');
  return OK;
};

const setGroupId: Run = (tx, args) => {
  const options = parseGroupOptions(args, false);
  if (isError(options)) return options;
  const opened = openExistingGroup(tx, args);
  if (isError(opened)) return opened;
  if (args.length > 6) return subcommandSyntaxError('XGROUP', args[0]);
  const { group, stream } = opened;
  const lastDeliveredId = cStringOf(args[3]) === '$' ? stream.lastId : boundOf(args[3]);
  if (lastDeliveredId === null) return INVALID_ID;
  group.position = { lastDeliveredId, entriesRead: options.entriesRead };
  tx.store(stream.collection, 'xgroup-setid');
  return OK;
};

const destroyGroup: Run = (tx, args) => {
  const stream = openStream(tx, args[1]);
  if (stream === null) return NO_STREAM;
  const group = stream.groups.get(args[2] as Uint8Array);
  if (group === null) return 0;
  group.destroy();
  tx.store(stream.collection, 'xgroup-destroy');
  return 1;
};

const createConsumer: Run = (tx, args) => {
  const opened = openExistingGroup(tx, args);
  if (isError(opened)) return opened;
  const name = args[3] as Uint8Array;
  if (opened.group.consumer(name) !== null) return 0;
  const refusal = nameSizeError(tx, name);
  if (refusal !== null) return refusal;
  opened.group.seeConsumer(name, tx.nowMs, null);
  tx.store(opened.stream.collection, 'xgroup-createconsumer');
  return 1;
};

const deleteConsumer: Run = (tx, args) => {
  const opened = openExistingGroup(tx, args);
  if (isError(opened)) return opened;
  const { group, stream } = opened;
  const consumer = group.consumer(args[3] as Uint8Array);
  if (consumer === null) return 0;
  const pending = group.pendingCount(consumer);
  group.deleteConsumer(consumer);
  tx.store(stream.collection, 'xgroup-delconsumer');
  return pending;
};

// Pending entries.

const xack: Run = (tx, args) => {
  const opened = openGroup(tx, args[0], args[1]);
  if (opened === null) return 0;
  const ids = idsOf(tx, args.slice(2));
  if (ids === null) return INVALID_ID;
  const acknowledged = opened.group.removePending(ids);
  if (acknowledged > 0) tx.store(opened.stream.collection);
  return acknowledged;
};

function isIdle({ deliveredMs }: PendingEntry, idleMsMin: number, nowMs: number): boolean {
  return idleMsMin === 0 || nowMs - deliveredMs >= idleMsMin;
}

function pendingSummary(group: ConsumerGroup, room: ReplyRoom): Reply {
  const [first] = group.pendingEntries();
  if (first === undefined) return [0, null, null, NULL_ARRAY];
  const owners: Reply[] = [];
  for (const consumer of group.consumers()) {
    const count = group.pendingCount(consumer);
    if (count === 0) continue;
    const owner = [consumer.name, latin1ToBytes(String(count))];
    if (!room.take(owner)) return REPLY_TOO_LARGE;
    owners.push(owner);
  }
  return [group.pendingCount(), idText(first.id), idText(group.lastPendingId ?? first.id), owners];
}

/** Work units for the reply about one pending entry. */
const LISTED_PENDING_WORK = 400;

const xpending: Run = (tx, args) => {
  if (args.length === 2) {
    const opened = openGroup(tx, args[0], args[1]);
    return opened === null ? noGroup(args[0], args[1]) : pendingSummary(opened.group, new ReplyRoom(tx));
  }
  if (args.length < 5 || args.length > 8) return SYNTAX_ERROR;
  const hasIdle = wordOf(args[2]) === 'idle';
  const idleMsMin = hasIdle ? integerOf(args[3]) : 0n;
  if (idleMsMin === null) return NOT_AN_INTEGER;
  if (hasIdle && args.length < 7) return SYNTAX_ERROR;
  const [from, to, countArgument, consumerName] = args.slice(hasIdle ? 4 : 2);
  const count = clampedOf(countArgument);
  if (count === null) return NOT_AN_INTEGER;
  const interval = intervalOf(from, to);
  if (isError(interval)) return interval;
  const opened = openGroup(tx, args[0], args[1]);
  if (opened === null) return noGroup(args[0], args[1]);
  const { group } = opened;
  const consumer = consumerName === undefined ? undefined : group.consumer(consumerName);
  if (consumer === null) return [];
  const [start, end] = interval;
  const { nowMs } = tx;
  const room = new ReplyRoom(tx);
  const replies: Reply[] = [];
  for (const entry of group.pendingEntries(start, consumer)) {
    if (replies.length >= count || compareIds(entry.id, end) > 0) break;
    if (!isIdle(entry, Number(idleMsMin), nowMs)) continue;
    const idleMs = Math.max(0, nowMs - entry.deliveredMs);
    tx.budget.chargeLocal(LISTED_PENDING_WORK);
    const reply = [idText(entry.id), group.consumerName(entry.consumer), idleMs, signedDifference(entry.deliveries, 0)];
    if (!room.take(reply)) return REPLY_TOO_LARGE;
    replies.push(reply);
  }
  return replies;
};

interface ClaimOptions {
  readonly nowMs: number;
  readonly idleMsMin: number;
  /** The time of delivery that claimed entries get. */
  deliveredMs: number;
  /** The number of deliveries that claimed entries get; null to count the claim as one, unless `isJustId` is set. */
  deliveries: Uint64 | null;
  isJustId: boolean;
}

/** The changes of one XCLAIM or XAUTOCLAIM, which `finish` applies in one batch. */
class Claim {
  readonly replies: Reply[] = [];
  /** The pending ids whose entries are no longer in the stream. */
  readonly deletedIds: StreamId[] = [];
  readonly #recipient: Recipient;
  readonly #options: ClaimOptions;
  readonly #room = deliveryRoom();
  /** The claimed entries by the text of their ids. A call may name an id twice. */
  readonly #claimed = new Map<string, PendingEntry>();

  constructor(recipient: Recipient, options: ClaimOptions) {
    this.#recipient = recipient;
    this.#options = options;
  }

  /**
   * Claims an entry if it has been idle for long enough. `stored` is null to claim an entry that is not pending.
   * Returns false, and leaves the entry alone, if the reply is full.
   */
  offer(id: StreamId, stored: PendingEntry | null): boolean {
    const { deliveredMs, deliveries, idleMsMin, isJustId, nowMs } = this.#options;
    const entry = this.#recipient.stream.get(id);
    if (entry === null) {
      if (!this.#room.take(idText(id))) return false;
      if (stored !== null) this.deletedIds.push(id);
      return true;
    }
    const text = `${id.ms}-${id.seq}`;
    const pending = this.#claimed.get(text) ?? stored;
    if (pending !== null && !isIdle(pending, idleMsMin, nowMs)) return true;
    const reply = isJustId ? idText(id) : entryReply(entry);
    if (!this.#room.take(reply)) return false;
    const counted = deliveries ?? plus(pending?.deliveries ?? 1, isJustId ? 0 : 1);
    this.#recipient.stream.collection.hold(identityHeapBytes(text) + HEAP.object);
    this.#claimed.set(text, { id, consumer: this.#recipient.see(true).number, deliveredMs, deliveries: counted });
    this.replies.push(reply);
    return true;
  }

  /** Stores the stream if the claim, or with `isChanged` its caller, has changed it. */
  finish(isChanged = false): void {
    const { group } = this.#recipient;
    const removed = group.removePending(this.deletedIds);
    group.setPending([...this.#claimed.values()]);
    this.#recipient.store(isChanged || removed > 0);
  }
}

interface ExplicitClaimOptions extends ClaimOptions {
  isForced: boolean;
  lastId: StreamId;
}

/** Parses the options of XCLAIM into `options`. */
function parseClaimOptions(args: Arguments, options: ExplicitClaimOptions): ErrorReply | null {
  const { nowMs } = options;
  for (let at = 0; at < args.length; at++) {
    const option = wordOf(args[at]);
    const hasValue = at + 1 < args.length;
    if (option === 'force') options.isForced = true;
    else if (option === 'justid') options.isJustId = true;
    else if (option === 'lastid' && hasValue) {
      const id = idOf(args[++at]);
      if (id === null) return INVALID_ID;
      options.lastId = id;
    } else if ((option === 'idle' || option === 'time' || option === 'retrycount') && hasValue) {
      const value = integerOf(args[++at]);
      if (value === null) return { error: `ERR Invalid ${option.toUpperCase()} option argument for XCLAIM` };
      if (option === 'retrycount') options.deliveries = value < 0n ? null : uint64(value);
      else {
        const atMs = option === 'idle' ? nowMs - Number(value) : Number(value);
        options.deliveredMs = atMs < 0 || atMs > nowMs ? nowMs : atMs;
      }
    } else return { error: `ERR Unrecognized XCLAIM option '${cStringOf(args[at])}'` };
  }
  return null;
}

const xclaim: Run = (tx, args) => {
  const opened = openGroup(tx, args[0], args[1]);
  if (opened === null) return noGroup(args[0], args[1]);
  const idleMsMin = clampedOf(args[3]);
  if (idleMsMin === null) return { error: 'ERR Invalid min-idle-time argument for XCLAIM' };
  const ids: StreamId[] = [];
  tx.budget.hold(HEAP.object * args.length);
  for (let id = idOf(args[4]); id !== null; id = idOf(args[4 + ids.length])) ids.push(id);
  const { nowMs } = tx;
  const options: ExplicitClaimOptions = {
    nowMs,
    idleMsMin,
    deliveredMs: nowMs,
    deliveries: null,
    isJustId: false,
    isForced: false,
    lastId: MIN_ID,
  };
  const consumerName = args[2] as Uint8Array;
  const error = parseClaimOptions(args.slice(4 + ids.length), options) ?? nameSizeError(tx, consumerName);
  if (error !== null) return error;
  const { group } = opened;
  const advances = compareIds(options.lastId, group.position.lastDeliveredId) > 0;
  if (advances) group.position = { ...group.position, lastDeliveredId: options.lastId };
  const claim = new Claim(new Recipient(tx, opened, consumerName), options);
  for (const id of ids) {
    const pending = group.pendingEntry(id);
    if ((pending !== null || options.isForced) && !claim.offer(id, pending)) break;
  }
  claim.finish(advances);
  return claim.replies;
};

/** The defaults and bounds of XAUTOCLAIM in Redis: it examines up to ATTEMPTS pending entries per entry of COUNT. */
const AUTOCLAIM = { count: 100, countMax: LLONG_MAX / 16n, attempts: 10 } as const;
/**
 * The most entries that XAUTOCLAIM claims from feature level 3 on. It returns a cursor for the rest, so any COUNT fits
 * the budget of the smallest heap. A change needs a new feature level.
 */
const AUTOCLAIMED_MAX = 10_000;

const xautoclaim: Run = (tx, args) => {
  const idleMsMin = clampedOf(args[3]);
  if (idleMsMin === null) return { error: 'ERR Invalid min-idle-time argument for XAUTOCLAIM' };
  const start = intervalEndOf(args[4], 'start');
  if (isError(start)) return start;
  let count: number = AUTOCLAIM.count;
  let isJustId = false;
  for (let at = 5; at < args.length; at++) {
    const option = wordOf(args[at]);
    if (option === 'justid') isJustId = true;
    else if (option === 'count' && at + 1 < args.length) {
      const value = integerOf(args[++at]);
      if (value === null || value < 1n || value > AUTOCLAIM.countMax) return { error: 'ERR COUNT must be > 0' };
      count = tx.level < ADMISSION_LEVEL ? Number(value) : Math.min(Number(value), AUTOCLAIMED_MAX);
    } else return SYNTAX_ERROR;
  }
  const opened = openGroup(tx, args[0], args[1]);
  if (opened === null) return noGroup(args[0], args[1]);
  const consumerName = args[2] as Uint8Array;
  const refusal = nameSizeError(tx, consumerName);
  if (refusal !== null) return refusal;
  const { nowMs } = tx;
  const options = { nowMs, idleMsMin, deliveredMs: nowMs, deliveries: null, isJustId };
  const claim = new Claim(new Recipient(tx, opened, consumerName), options);
  let attempts = AUTOCLAIM.attempts * count;
  let cursor = MIN_ID;
  for (const pending of opened.group.pendingEntries(start)) {
    const isDone = attempts-- === 0 || claim.replies.length + claim.deletedIds.length === count;
    if (isDone || !claim.offer(pending.id, pending)) {
      cursor = pending.id;
      break;
    }
  }
  claim.finish();
  return [idText(cursor), claim.replies, claim.deletedIds.map(idText)];
};

const GROUP_ID = oneOf('id', [string('id'), { ...word('$'), name: 'new-id' }]);
const ENTRIES_READ = optional(integer('entries-read', 'ENTRIESREAD'));
const CLAIMANT = [string('group'), string('consumer'), string('min-idle-time')];

const XGROUP = container({
  name: 'xgroup',
  level: 2,
  since: '5.0.0',
  summary: 'Manage the consumer groups of a stream',
  work: 'value',
  help: [
    'CREATE <key> <groupname> <id|$> [MKSTREAM] [ENTRIESREAD <count>]',
    '    Create a group that reads the entries after <id>. MKSTREAM creates a missing stream.',
    'CREATECONSUMER <key> <groupname> <consumer>',
    '    Add a consumer to a group.',
    'DELCONSUMER <key> <groupname> <consumer>',
    '    Remove a consumer and its pending entries.',
    'DESTROY <key> <groupname>',
    '    Remove a group with its consumers and pending entries.',
    'SETID <key> <groupname> <id|$> [ENTRIESREAD <count>]',
    '    Make a group read the entries after <id> next.',
  ],
  subcommands: [
    {
      name: 'xgroup|create',
      since: '5.0.0',
      summary: 'Create a consumer group',
      flags: ['write', 'denyoom'],
      arguments: [key('RW insert'), string('group'), GROUP_ID, optional(word('MKSTREAM')), ENTRIES_READ],
      run: createGroup,
    },
    {
      name: 'xgroup|setid',
      since: '5.0.0',
      summary: 'Set the last delivered id of a consumer group',
      flags: ['write'],
      arguments: [key('RW update'), string('group'), GROUP_ID, ENTRIES_READ],
      run: setGroupId,
    },
    {
      name: 'xgroup|destroy',
      since: '5.0.0',
      summary: 'Remove a consumer group',
      flags: ['write'],
      arguments: [key('RW delete'), string('group')],
      run: destroyGroup,
    },
    {
      name: 'xgroup|createconsumer',
      since: '6.2.0',
      summary: 'Add a consumer to a group',
      flags: ['write', 'denyoom'],
      arguments: [key('RW insert'), string('group'), string('consumer')],
      run: createConsumer,
    },
    {
      name: 'xgroup|delconsumer',
      since: '5.0.0',
      summary: 'Remove a consumer and its pending entries',
      flags: ['write'],
      arguments: [key('RW delete'), string('group'), string('consumer')],
      run: deleteConsumer,
    },
  ],
});

export const CONSUMER_GROUP_COMMANDS = defineCommands('stream', [
  XGROUP,
  {
    name: 'xack',
    removes: 'only',
    level: 2,
    since: '5.0.0',
    summary: 'Acknowledge pending entries of a consumer group',
    flags: ['write', 'fast'],
    arguments: [key('RW update'), string('group'), multiple(string('id'))],
    run: xack,
  },
  {
    name: 'xpending',
    level: 2,
    since: '5.0.0',
    summary: 'Summarize or list the pending entries of a consumer group',
    flags: ['readonly'],
    arguments: [
      key('RO access'),
      string('group'),
      optional(
        block('filters', [
          optional(integer('min-idle-time', 'IDLE')),
          string('start'),
          string('end'),
          integer('count'),
          optional(string('consumer')),
        ]),
      ),
    ],
    work: 'value',
    run: xpending,
  },
  {
    name: 'xclaim',
    level: 2,
    since: '5.0.0',
    summary: 'Transfer pending entries to a consumer',
    flags: ['write', 'fast'],
    arguments: [
      key('RW update'),
      ...CLAIMANT,
      multiple(string('id')),
      optional(integer('ms', 'IDLE')),
      optional(unixTime('unix-time-milliseconds', 'TIME')),
      optional(integer('count', 'RETRYCOUNT')),
      optional(word('FORCE')),
      optional(word('JUSTID')),
      optional(string('lastid', 'LASTID')),
    ],
    run: xclaim,
  },
  {
    name: 'xautoclaim',
    level: 2,
    since: '6.2.0',
    summary: 'Transfer the idle pending entries of a consumer group to a consumer',
    flags: ['write', 'fast'],
    arguments: [
      key('RW delete'),
      ...CLAIMANT,
      string('start'),
      optional(integer('count', 'COUNT')),
      optional(word('JUSTID')),
    ],
    work: 'value',
    run: xautoclaim,
  },
]);
