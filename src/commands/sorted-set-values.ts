/** Opening, replacing and replying with sorted sets, which all files of their commands share. */
import { HEAP } from '../kv/collections/meter.js';
import { SCORED_HEAP_BYTES, SortedSet, type ScoredMember } from '../kv/collections/sorted-set.js';
import { stringOf } from './arguments.js';
import { REPLY_TOO_LARGE, ReplyRoom } from './reply-limit.js';
import type { Reply, Transaction } from './types.js';

/** Work units for keeping a member, and for making it part of a reply. */
const KEPT_WORK = 20;
const PART_WORK = 40;

export function openSortedSet(tx: Transaction, name: Uint8Array | undefined): SortedSet | null {
  const collection = tx.collection(stringOf(name), 'zset');
  return collection === null ? null : new SortedSet(collection);
}

/** The memory of a member with its score. The member of a plain set has a buffer of its own. */
export function heldBytesOf({ byteOffset, length }: Uint8Array): number {
  return (byteOffset === 0 ? HEAP.object + HEAP.bytes : SCORED_HEAP_BYTES) + length;
}

/** Collects members that the call keeps until it ends. */
export function keepAll(tx: Transaction, entries: Iterable<ScoredMember>): ScoredMember[] {
  const kept: ScoredMember[] = [];
  for (const entry of entries) {
    tx.budget.chargeLocal(KEPT_WORK);
    tx.budget.hold(heldBytesOf(entry.member));
    kept.push(entry);
  }
  return kept;
}

/** Replaces a key of any type with members that are in order, or deletes it if there are none. Returns their number. */
export function storeSortedSet(
  tx: Transaction,
  name: Uint8Array | undefined,
  entries: readonly ScoredMember[],
  event: string,
): number {
  const set = new SortedSet(tx.create(stringOf(name), 'zset'));
  set.load(entries);
  tx.store(set.collection, event);
  return entries.length;
}

export function scoreReply(score: number | null): Reply {
  return score === null ? null : { double: score };
}

export function pairOf({ member, score }: ScoredMember): readonly [Reply, Reply] {
  return [member, { double: score }];
}

function partsWithin<Part extends Reply>(
  tx: Transaction,
  entries: Iterable<ScoredMember>,
  partOf: (entry: ScoredMember) => Part,
): Part[] | null {
  const room = new ReplyRoom(tx);
  const parts: Part[] = [];
  for (const entry of entries) {
    tx.budget.chargeLocal(PART_WORK);
    const part = partOf(entry);
    if (!room.take(part)) return null;
    parts.push(part);
  }
  return parts;
}

/** The reply of a command that only reads. It stops reading as soon as the reply is too large. */
export function membersReply(tx: Transaction, entries: Iterable<ScoredMember>, withScores: boolean): Reply {
  if (!withScores) return partsWithin(tx, entries, ({ member }) => member) ?? REPLY_TOO_LARGE;
  const pairs = partsWithin(tx, entries, pairOf);
  return pairs === null ? REPLY_TOO_LARGE : { pairs };
}
