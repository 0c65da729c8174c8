/** XINFO: the state of a stream, its groups and their consumers. */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { NEVER_ACTIVE, type Consumer, type ConsumerGroup, type PendingEntry } from '../kv/collections/stream-groups.js';
import { MAX_ID, MIN_ID, idText, signedDifference, type Uint64 } from '../kv/collections/stream-id.js';
import type { Stream } from '../kv/collections/stream.js';
import { REDIS_7_4_LEVEL } from '../kv/feature-level.js';
import { integerOf, wordOf } from './arguments.js';
import { container } from './container.js';
import type { Arguments, Run } from './definition.js';
import { NO_SUCH_KEY, NOT_AN_INTEGER } from './replies.js';
import { REPLY_TOO_LARGE, ReplyRoom } from './reply-limit.js';
import { entryReply, noGroupInStream, openStream, subcommandSyntaxError } from './stream-values.js';
import { block, integer, key, optional, string, word } from './syntax.js';
import type { Reply, Transaction } from './types.js';

/** The entries, and the pending entries of each group and consumer, that FULL lists without COUNT. */
const DEFAULT_COUNT = 10;
/** Work units for one field of a reply. */
const FIELD_WORK = 20;
/** The measured cost of building and measuring a part of a reply. */
const PART_WORK = 300;

/** The encoded names of the fields of replies, which all replies share. */
const FIELD_NAMES = new Map<string, Uint8Array>();

type Fields = Readonly<Record<string, Reply>>;

/** Builds the maps and lists of one reply. Its lists end early once the reply is too large. */
class Report {
  isTooLarge = false;
  readonly #tx: Transaction;
  readonly #room: ReplyRoom;

  constructor(tx: Transaction) {
    this.#tx = tx;
    this.#room = new ReplyRoom(tx);
  }

  /** Builds a map. Only its scalars are counted here, because `list` has counted what is nested. */
  map(fields: Fields, lists: Fields = {}): Reply {
    const scalars = this.#pairsOf(fields);
    this.count(scalars);
    return { map: [...scalars, ...this.#pairsOf(lists)] };
  }

  /** Describes the first `limit` items, which is at least 1. `describe` counts its result. */
  list<T>(items: Iterable<T>, describe: (item: T) => Reply, limit = Infinity): Reply[] {
    const replies: Reply[] = [];
    for (const item of items) if (replies.push(describe(item)) >= limit || this.isTooLarge) break;
    return replies;
  }

  count(part: Reply): Reply {
    this.#tx.budget.chargeLocal(PART_WORK);
    if (!this.#room.take(part)) this.isTooLarge = true;
    return part;
  }

  #pairsOf(fields: Fields): [Reply, Reply][] {
    return Object.entries(fields).map(([name, value]) => {
      this.#tx.budget.charge(FIELD_WORK);
      if (!FIELD_NAMES.has(name)) FIELD_NAMES.set(name, latin1ToBytes(name));
      return [FIELD_NAMES.get(name) as Uint8Array, value];
    });
  }
}

/** A counter as Redis replies with it: as a signed integer. */
function counter(value: Uint64 | null): Reply {
  return value === null ? null : signedDifference(value, 0);
}

function positionFields(stream: Stream, { position }: ConsumerGroup): Fields {
  return {
    'last-delivered-id': idText(position.lastDeliveredId),
    'entries-read': counter(position.entriesRead),
    lag: stream.lagOf(position),
  };
}

function streamFields(stream: Stream): Fields {
  return {
    length: stream.length,
    // Redis has one key per node in its radix tree. Its number of inner nodes has no counterpart here.
    'radix-tree-keys': stream.segmentCount,
    'radix-tree-nodes': stream.segmentCount + 1,
    'last-generated-id': idText(stream.lastId),
    'max-deleted-entry-id': idText(stream.maxDeletedId),
    'entries-added': counter(stream.entriesAdded),
    'recorded-first-entry-id': idText(stream.firstId),
  };
}

function fullInfo(report: Report, stream: Stream, count: number, level: number): Reply {
  const describeGroup = (group: ConsumerGroup): Reply => {
    const listPending = (consumer?: Consumer): Reply => {
      const describe = ({ consumer: owner, deliveredMs, deliveries, id }: PendingEntry): Reply =>
        report.count([idText(id), ...(consumer ? [] : [group.consumerName(owner)]), deliveredMs, counter(deliveries)]);
      return report.list(group.pendingEntries(MIN_ID, consumer), describe, count);
    };
    const describeConsumer = (consumer: Consumer): Reply =>
      report.map(
        {
          name: consumer.name,
          'seen-time': consumer.seenMs,
          ...(level >= REDIS_7_4_LEVEL && {
            'active-time': consumer.activeMs === NEVER_ACTIVE ? -1 : consumer.activeMs,
          }),
          'pel-count': group.pendingCount(consumer),
        },
        { pending: listPending(consumer) },
      );
    return report.map(
      { name: group.name, ...positionFields(stream, group), 'pel-count': group.pendingCount() },
      { pending: listPending(), consumers: report.list(group.consumers(), describeConsumer) },
    );
  };
  return report.map(streamFields(stream), {
    entries: report.list(stream.entries(), (entry) => report.count(entryReply(entry)), count),
    groups: report.list(stream.groups, describeGroup),
  });
}

function edgeEntry(stream: Stream, isLast: boolean): Reply {
  const [entry] = stream.entries(MIN_ID, MAX_ID, isLast);
  return entry === undefined ? null : entryReply(entry);
}

function ofStream(answer: (report: Report, stream: Stream, args: Arguments, tx: Transaction) => Reply): Run {
  return (tx, args) => {
    const stream = openStream(tx, args[1]);
    if (stream === null) return NO_SUCH_KEY;
    const report = new Report(tx);
    const reply = answer(report, stream, args, tx);
    return report.isTooLarge ? REPLY_TOO_LARGE : reply;
  };
}

const streamInfo = ofStream((report, stream, args, { level }) => {
  if (args.length === 2) {
    const edges = { 'first-entry': edgeEntry(stream, false), 'last-entry': edgeEntry(stream, true) };
    return report.map({ ...streamFields(stream), groups: stream.groups.length, ...edges });
  }
  const hasCount = args.length === 5 && wordOf(args[3]) === 'count';
  if (wordOf(args[2]) !== 'full' || (args.length !== 3 && !hasCount)) return subcommandSyntaxError('XINFO', args[0]);
  const count = hasCount ? integerOf(args[4]) : -1n;
  if (count === null) return NOT_AN_INTEGER;
  return fullInfo(report, stream, count < 0n ? DEFAULT_COUNT : Number(count) || Infinity, level);
});

const groupsInfo = ofStream((report, stream) =>
  report.list(stream.groups, (group) =>
    report.map({
      name: group.name,
      consumers: group.consumerCount,
      pending: group.pendingCount(),
      ...positionFields(stream, group),
    }),
  ),
);

const consumersInfo = ofStream((report, stream, args, { level, nowMs }) => {
  const group = stream.groups.get(args[2] as Uint8Array);
  if (group === null) return noGroupInStream(args[1], args[2]);
  return report.list(group.consumers(), (consumer) =>
    report.map({
      name: consumer.name,
      pending: group.pendingCount(consumer),
      idle: Math.max(0, nowMs - consumer.seenMs),
      ...(level >= REDIS_7_4_LEVEL && {
        inactive: consumer.activeMs === NEVER_ACTIVE ? -1 : Math.max(0, nowMs - consumer.activeMs),
      }),
    }),
  );
});

export const XINFO = container({
  name: 'xinfo',
  level: 2,
  since: '5.0.0',
  summary: 'Inspect a stream',
  work: 'value',
  help: [
    'CONSUMERS <key> <groupname>',
    '    List the consumers of a group, with their pending entries and idle times.',
    'GROUPS <key>',
    '    List the consumer groups of a stream.',
    'STREAM <key> [FULL [COUNT <count>]]',
    '    Describe a stream. FULL adds its entries, groups and pending entries.',
  ],
  subcommands: [
    {
      name: 'xinfo|consumers',
      since: '5.0.0',
      summary: 'List the consumers of a group',
      flags: ['readonly'],
      arguments: [key('RO access'), string('group')],
      run: consumersInfo,
    },
    {
      name: 'xinfo|groups',
      since: '5.0.0',
      summary: 'List the consumer groups of a stream',
      flags: ['readonly'],
      arguments: [key('RO access')],
      run: groupsInfo,
    },
    {
      name: 'xinfo|stream',
      since: '5.0.0',
      summary: 'Describe a stream',
      flags: ['readonly'],
      arguments: [key('RO access'), optional(block('full-block', [word('FULL'), optional(integer('count', 'COUNT'))]))],
      run: streamInfo,
    },
  ],
});
