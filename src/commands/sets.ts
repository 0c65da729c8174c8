/** The commands on sets. */
import { SegmentedMap } from '../base/segmented-map.js';
import { identityHeapBytes } from '../kv/collections/member-identity.js';
import { expectRecords, HEAP, mapMetered, PACKED_RECORDS_MAX } from '../kv/collections/meter.js';
import { inIntsetOrder, inPages, MemberSet } from '../kv/collections/set.js';
import { CommandAborted } from '../kv/containment.js';
import type { KeyString } from '../kv/types.js';
import { integerOf, stringOf, wordOf } from './arguments.js';
import { defineCommands, type Arguments, type ReadRange, type Run } from './definition.js';
import {
  collect,
  longest,
  OPERAND_HEAP_BYTES,
  parseRandomCount,
  surplus,
  type LengthMin,
  randomMembers,
  SCAN_ARGUMENTS,
  scanMembers,
} from './members.js';
import { RangeReply } from './range-reply.js';
import { isError, SYNTAX_ERROR } from './replies.js';
import { deliveryRoom, REPLY_TOO_LARGE } from './reply-limit.js';
import { integer, key, multiple, NUMKEYS, optional, stored, string } from './syntax.js';
import type { Transaction } from './transaction.js';
import { remove, setEvent } from './values.js';
import { expectAdditions } from './bulk-additions.js';

function open(tx: Transaction, name: Uint8Array | undefined): MemberSet | null {
  const collection = tx.collection(stringOf(name), 'set');
  return collection === null ? null : new MemberSet(collection);
}

function create(tx: Transaction, name: Uint8Array | undefined): MemberSet {
  return new MemberSet(tx.create(stringOf(name), 'set'));
}

// Single sets

const sadd: Run = (tx, args) => {
  const set = open(tx, args[0]) ?? create(tx, args[0]);
  if (args.length > PACKED_RECORDS_MAX)
    expectAdditions(tx, set, {
      count: args.length - 1,
      argumentsEach: 1,
      memberAt: (at) => args[1 + at] as Uint8Array,
    });
  const added = set.add(args.slice(1));
  if (added > 0) tx.store(set.collection, 'sadd');
  return added;
};

const srem: Run = (tx, args) => {
  const set = open(tx, args[0]);
  if (set === null) return 0;
  const deleted = set.delete(args.slice(1));
  if (deleted > 0) tx.store(set.collection, 'srem');
  return deleted;
};

const smove: Run = (tx, [from, to, member]) => {
  const members = [member as Uint8Array];
  const source = open(tx, from);
  if (source === null) return 0;
  if (stringOf(from) === stringOf(to)) return Number(source.has(member as Uint8Array));
  const found = open(tx, to);
  if (source.delete(members) === 0) return 0;
  tx.store(source.collection, 'srem');
  const destination = found ?? create(tx, to);
  if (destination.add(members) > 0) tx.store(destination.collection, 'sadd');
  return 1;
};

const spop: Run = (tx, args) => {
  if (args.length > 2) return SYNTAX_ERROR;
  const hasCount = args.length === 2;
  const count = hasCount ? integerOf(args[1]) : 1n;
  if (count === null || count < 0n) return { error: 'ERR value is out of range, must be positive' };
  const set = open(tx, args[0]);
  if (set === null || count === 0n) return hasCount ? { set: [] } : null;
  // Deleting the key takes constant time, whereas each pop writes several records.
  const takesAll = count >= set.length;
  const members = takePopped(takesAll ? set.pages() : set.pop(Number(count), tx.nowMs));
  if (takesAll) {
    tx.notify(setEvent('spop'), set.collection.key);
    remove(tx, set.collection.key);
  } else tx.store(set.collection, 'spop');
  return hasCount ? { set: members } : (members[0] as Uint8Array);
};

/** Aborts the call, which undoes its pops, if the members do not fit into a reply and would be lost. */
function takePopped(pages: Iterable<readonly Uint8Array[]>): Uint8Array[] {
  const members: Uint8Array[] = [];
  const room = deliveryRoom();
  for (const page of pages) {
    for (const member of page) {
      if (!room.take(member)) throw new CommandAborted(REPLY_TOO_LARGE.error);
      members.push(member);
    }
  }
  return members;
}

const smembers: Run = (tx, [name]) => {
  const set = collect(tx, open(tx, name)?.pages() ?? [], (member) => member);
  return isError(set) ? set : { set };
};

const memberRange: ReadRange = (tx, [name]) => {
  const reply = new RangeReply('set', tx.budget);
  open(tx, name)?.emit(reply);
  return reply;
};

const smismember: Run = (tx, args) => {
  const set = open(tx, args[0]);
  return mapMetered(args.slice(1), tx.budget, HEAP.slot, (member) => Number(set?.has(member) === true));
};

const srandmember: Run = (tx, args) => {
  if (args.length === 1) return randomMembers(tx, open(tx, args[0]), -1)[0] ?? null;
  const request = parseRandomCount(args);
  return isError(request) ? request : randomMembers(tx, open(tx, args[0]), request.count);
};

const sscan: Run = (tx, args) =>
  scanMembers(tx, args, () => {
    const set = open(tx, args[0]);
    return set && { page: (cursor, count) => set.scanPage(cursor, count) };
  });

// Intersection, union and difference

/** Yields the members of the result. A missing key is null, and a repeated key is the same object. */
type SetOperation = (sets: readonly (MemberSet | null)[]) => Iterable<Uint8Array>;

function openAll(tx: Transaction, names: Arguments): (MemberSet | null)[] {
  const opened = new SegmentedMap<KeyString, MemberSet | null>();
  return names.map((name) => {
    const text = stringOf(name);
    const known = opened.get(text);
    if (known !== undefined) return known;
    const set = open(tx, name);
    tx.budget.hold(identityHeapBytes(text) + (set === null ? 0 : OPERAND_HEAP_BYTES));
    opened.set(text, set);
    return set;
  });
}

function distinct(sets: readonly (MemberSet | null)[]): MemberSet[] {
  return [...new Set(sets)].filter((set) => set !== null);
}

function intersection(sets: readonly (MemberSet | null)[], wanted?: number): Iterable<Uint8Array> {
  return sets.includes(null) ? [] : MemberSet.intersection(distinct(sets), wanted);
}

const union: SetOperation = (sets) => MemberSet.union(distinct(sets));
const difference: SetOperation = ([first = null, ...others]) =>
  first === null || others.includes(first) ? [] : MemberSet.difference(first, distinct(others));

function replying(operation: SetOperation): Run {
  return (tx, args) => {
    const members = collect(tx, inPages(operation(openAll(tx, args))), (member) => member);
    return isError(members) ? members : { set: inIntsetOrder(members) };
  };
}

function storing(operation: SetOperation, event: string, lengthMin: LengthMin = () => 0): Run {
  return (tx, args) => {
    const sets = openAll(tx, args.slice(1));
    expectRecords(tx.budget, lengthMin(sets.map((set) => set?.length ?? 0)));
    const members = operation(sets);
    const destination = create(tx, args[0]);
    destination.load(inPages(members));
    if (destination.length === 0) remove(tx, stringOf(args[0]));
    else tx.store(destination.collection, event);
    return destination.length;
  };
}

const sintercard: Run = (tx, args) => {
  const keyCount = integerOf(args[0]);
  if (keyCount === null || keyCount < 1n) return { error: 'ERR numkeys should be greater than 0' };
  if (keyCount >= args.length) return { error: "ERR Number of keys can't be greater than number of args" };
  const optionsAt = 1 + Number(keyCount);
  let limit = Infinity;
  for (let at = optionsAt; at < args.length; at += 2) {
    if (wordOf(args[at]) !== 'limit' || at + 1 === args.length) return SYNTAX_ERROR;
    const given = integerOf(args[at + 1]);
    if (given === null || given < 0n) return { error: "ERR LIMIT can't be negative" };
    limit = given === 0n ? Infinity : Number(given);
  }
  const members = intersection(openAll(tx, args.slice(1, optionsAt)), limit)[Symbol.iterator]();
  let count = 0;
  while (count < limit && members.next().done !== true) count++;
  return count;
};

const MEMBER = string('member');
const KEYS = multiple(key('RO access'));

export const SET_COMMANDS = defineCommands('set', [
  {
    name: 'sadd',
    level: 2,
    since: '1.0.0',
    summary: 'Add members to a set',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [key('RW insert'), multiple(stored('member'))],
    isLight: true,
    run: sadd,
  },
  {
    name: 'srem',
    removes: 'only',
    level: 2,
    since: '1.0.0',
    summary: 'Remove members from a set',
    flags: ['write', 'fast'],
    arguments: [key('RW delete'), multiple(MEMBER)],
    isLight: true,
    run: srem,
  },
  {
    name: 'smove',
    removes: 'moves',
    level: 2,
    since: '1.0.0',
    summary: 'Move a member to another set',
    flags: ['write', 'fast'],
    arguments: [key('RW access delete', 'source'), key('RW insert', 'destination'), MEMBER],
    creates: true,
    run: smove,
  },
  {
    name: 'spop',
    removes: 'only',
    level: 2,
    since: '1.0.0',
    summary: 'Remove and return random members of a set',
    flags: ['write', 'fast'],
    arguments: [key('RW access delete'), optional(integer('count'))],
    run: spop,
  },
  {
    name: 'scard',
    level: 2,
    since: '1.0.0',
    summary: 'Count the members of a set',
    flags: ['readonly', 'fast'],
    arguments: [key('RO')],
    run: (tx, [name]) => open(tx, name)?.length ?? 0,
  },
  {
    name: 'sismember',
    level: 2,
    since: '1.0.0',
    summary: 'Tell whether a set has a member',
    flags: ['readonly', 'fast'],
    arguments: [key('RO'), MEMBER],
    run: (tx, [name, member]) => Number(open(tx, name)?.has(member as Uint8Array) === true),
  },
  {
    name: 'smismember',
    level: 2,
    since: '6.2.0',
    summary: 'Tell for each of several members whether a set has it',
    flags: ['readonly', 'fast'],
    arguments: [key('RO access'), multiple(MEMBER)],
    run: smismember,
  },
  {
    name: 'smembers',
    level: 2,
    since: '1.0.0',
    summary: 'Return all members of a set',
    flags: ['readonly'],
    arguments: [key('RO access')],
    work: 'value',
    run: smembers,
    readRange: memberRange,
  },
  {
    name: 'srandmember',
    level: 2,
    since: '1.0.0',
    summary: 'Return random members of a set',
    flags: ['readonly'],
    arguments: [key('RO access'), optional(integer('count'))],
    work: 'value',
    run: srandmember,
  },
  {
    name: 'sscan',
    level: 2,
    since: '2.8.0',
    summary: 'Iterate over the members of a set',
    flags: ['readonly'],
    arguments: SCAN_ARGUMENTS,
    work: 'value',
    run: sscan,
  },
  {
    name: 'sinter',
    level: 2,
    since: '1.0.0',
    summary: 'Return the intersection of sets',
    flags: ['readonly'],
    arguments: [KEYS],
    work: 'unbounded',
    run: replying(intersection),
  },
  {
    name: 'sintercard',
    level: 2,
    since: '7.0.0',
    summary: 'Count the members of the intersection of sets',
    flags: ['readonly', 'movablekeys'],
    arguments: [NUMKEYS, KEYS, optional(integer('limit', 'LIMIT'))],
    work: 'unbounded',
    run: sintercard,
  },
  {
    name: 'sinterstore',
    level: 2,
    since: '1.0.0',
    summary: 'Store the intersection of sets',
    flags: ['write', 'denyoom'],
    arguments: [key('OW update', 'destination'), KEYS],
    work: 'unbounded',
    run: storing(intersection, 'sinterstore'),
  },
  {
    name: 'sunion',
    level: 2,
    since: '1.0.0',
    summary: 'Return the union of sets',
    flags: ['readonly'],
    arguments: [KEYS],
    work: 'unbounded',
    run: replying(union),
  },
  {
    name: 'sunionstore',
    level: 2,
    since: '1.0.0',
    summary: 'Store the union of sets',
    flags: ['write', 'denyoom'],
    arguments: [key('OW update', 'destination'), KEYS],
    work: 'unbounded',
    run: storing(union, 'sunionstore', longest),
  },
  {
    name: 'sdiff',
    level: 2,
    since: '1.0.0',
    summary: 'Return the members of the first set that no other set has',
    flags: ['readonly'],
    arguments: [KEYS],
    work: 'unbounded',
    run: replying(difference),
  },
  {
    name: 'sdiffstore',
    level: 2,
    since: '1.0.0',
    summary: 'Store the members of the first set that no other set has',
    flags: ['write', 'denyoom'],
    arguments: [key('OW update', 'destination'), KEYS],
    work: 'unbounded',
    run: storing(difference, 'sdiffstore', surplus),
  },
]);
