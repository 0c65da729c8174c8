/** The leader's decision whether the disks have room for a request, from what the request has staged. */
import type { ReplicaId } from '../../../base/brand.js';
import type { KvorumError } from '../../../base/errors/error.js';
import { keysOfCall } from '../../../commands/command-keys.js';
import { bytesOfCalls, isRemoval, takesOut } from '../../../commands/removals.js';
import type { KeysBelow, StagedTransaction } from '../../../commands/transaction.js';
import { prefixOf } from '../../../kv/collections/elements.js';
import { collectionId, PACKED } from '../../../kv/collections/header.js';
import { RECORD_BYTES } from '../../../kv/memtable.js';
import { PROGRESS_CHANGES } from '../../../kv/overlay.js';
import { STORED_PAGE_BYTES } from '../../../kv/stored-string.js';
import type { CallRequest, Item } from '../../../kv/types.js';
import type { Room } from '../../../storage/disk-space.js';
import type { GroupDisks } from '../../disks/group-disks.js';

/** The most that a request may add after it has taken something out: a job's state, events and result. */
const DRAINING_GROWTH_BYTES = 64 * 1024;
/** The most that a script may add after it has taken a lock: the bookkeeping for thousands of running jobs. */
const LOCKED_GROWTH_BYTES = 1024 * 1024;
/** The most that a step of a move or an import may add. The end of an import lets keys expire, and so frees space. */
const STATE_GROWTH_BYTES = 1024;
/** A lock is a short string that expires soon. */
const LOCK_BYTES_MAX = 64;
const LOCK_MS_MAX = 10 * 60_000;
/** The most that a request may log to count as a removal from collections, rather than as a replacement. */
const SHRINKING_BYTES_MAX = 64 * 1024;
/** The records of a deleted collection that one scan reads to measure it. */
const SCANNED_RECORDS = 1024;

type Staged = Pick<
  StagedTransaction,
  | 'changes'
  | 'clears'
  | 'done'
  | 'elementChanges'
  | 'elementLoads'
  | 'hasChanges'
  | 'leadMs'
  | 'nowMs'
  | 'privateChanges'
>;
type Stored = Pick<KeysBelow, 'elements' | 'find'> & { onProgress(): void };

export interface StagedRequest {
  readonly tx: Staged;
  readonly hasScripts: boolean;
  /** The replica that the client has asked. */
  readonly askedAt: ReplicaId;
  /** The bytes of the replies that travel in the log. */
  readonly receiptBytes: number;
}

/** Admits a request that is staged on top of `stored`, or returns its error. */
export function admitStaged(disks: GroupDisks, stored: Stored, request: StagedRequest): KvorumError | null {
  const { askedAt, hasScripts, receiptBytes, tx } = request;
  const writtenBytes = tx.hasChanges ? writtenBytesOf(tx) : 0;
  const bytes = bytesOfCalls(tx.done) + writtenBytes + receiptBytes;
  const room = disks.fits('writeBytes', bytes, askedAt) ? 'writeBytes' : roomFor(tx, stored, hasScripts);
  return disks.admit(room, bytes, askedAt, bytes - sharedBytesOf(tx));
}

/**
 * The bytes of paged strings that earlier versions have, too. A flush writes them at most once, so a stream of edits or
 * renames must not use up the room with them.
 */
function sharedBytesOf({ changes }: Staged): number {
  let bytes = 0;
  for (const item of changes.values()) {
    if (item?.pages === undefined) continue;
    bytes += Math.max(0, item.pages.length - item.pages.bytesTakenAt(item.modRevision) - STORED_PAGE_BYTES);
  }
  return bytes;
}

/**
 * The room that a request may use. One that only removes, or frees more than it logs, counts as a delete. One that only
 * replaces data, or begins by taking something out and adds little, is a queue's worker: a producer begins by adding.
 * A script that begins by taking a lock is maintenance, such as the search for the jobs of a crashed worker.
 */
function roomFor(tx: Staged, stored: Stored, hasScripts: boolean): keyof Room {
  const [first] = tx.done;
  if (first === undefined || tx.clears || tx.done.every(isRemoval)) return 'deleteBytes';
  // A request that only writes private records keeps no key, and yet is no delete.
  if (tx.privateChanges.length > 0) {
    const growthMax = takesOut(first) ? DRAINING_GROWTH_BYTES : tx.changes.size === 0 ? STATE_GROWTH_BYTES : 0;
    return growthOf(tx, stored, 0) <= growthMax ? 'drainBytes' : 'writeBytes';
  }
  const kept = [...tx.changes.values()].filter((item) => item !== null);
  if (kept.length === 0) return 'deleteBytes';
  const loggedBytes = bytesOfCalls(tx.done);
  const growth = growthOf(tx, stored, -loggedBytes);
  const shrinks = growth < 0 && loggedBytes <= SHRINKING_BYTES_MAX && kept.every(({ type }) => type !== undefined);
  if (shrinks || growth <= -loggedBytes) return 'deleteBytes';
  if (growth <= (takesOut(first) ? DRAINING_GROWTH_BYTES : 0)) return 'drainBytes';
  return hasScripts && growth <= LOCKED_GROWTH_BYTES && takesLock(first, tx) ? 'drainBytes' : 'writeBytes';
}

function takesLock(call: CallRequest, { changes, leadMs, nowMs }: Staged): boolean {
  const [key] = call.name === 'set' ? keysOfCall(call) : [];
  const lock = key === undefined ? null : (changes.get(key) ?? null);
  return (
    lock?.expiresAtMs !== undefined &&
    lock.expiresAtMs - nowMs - leadMs <= LOCK_MS_MAX &&
    lock.end - lock.start <= LOCK_BYTES_MAX
  );
}

function lengthOf(item: Item | null): number | undefined {
  return item === null ? undefined : item.end - item.start;
}

/** The bytes of a record in a table; 0 if it has no value. */
function bytesOf(key: string, valueBytes: number | undefined): number {
  return valueBytes === undefined ? 0 : RECORD_BYTES + key.length + valueBytes;
}

/** A loaded record that a later call has changed counts twice, which errs on the safe side. */
function loadedBytesOf(loads: Staged['elementLoads']): number {
  return loads.reduce((sum, { bytes, length }) => sum + bytes + RECORD_BYTES * length, 0);
}

/** The bytes that a flush writes for the staged changes, tombstones included. */
function writtenBytesOf({ changes, elementChanges, elementLoads }: Staged): number {
  let bytes = loadedBytesOf(elementLoads);
  for (const [key, item] of changes) bytes += bytesOf(key, lengthOf(item) ?? 0);
  for (const [key, value] of elementChanges) bytes += bytesOf(key, value?.length ?? 0);
  return bytes;
}

/** The change of the stored data's size. Deleted collections are measured only until it is down to `enough`. */
function growthOf({ changes, elementChanges, elementLoads }: Staged, stored: Stored, enough: number): number {
  const released = new Set<number>();
  let [growth, count] = [loadedBytesOf(elementLoads), 0];
  for (const [key, item] of changes) {
    const before = stored.find(key);
    growth += bytesOf(key, lengthOf(item)) - bytesOf(key, lengthOf(before));
    released.add(collectionId(before));
    if (++count % PROGRESS_CHANGES === 0) stored.onProgress();
  }
  for (const [key, value] of elementChanges) {
    growth += bytesOf(key, value?.length) - bytesOf(key, stored.elements.get(key)?.length);
    if (++count % PROGRESS_CHANGES === 0) stored.onProgress();
  }
  released.delete(PACKED);
  for (const item of changes.values()) released.delete(collectionId(item));
  for (const id of released) growth -= measure(id, stored, growth - enough);
  return growth;
}

/** The bytes of the records of a collection, counted until they reach `bytesMax`. */
function measure(id: number, stored: Stored, bytesMax: number): number {
  let bytes = 0;
  for (let start = prefixOf(id); bytes < bytesMax; stored.onProgress()) {
    const range = { start, end: prefixOf(id + 1), limit: SCANNED_RECORDS, maxBytes: bytesMax - bytes };
    const records = stored.elements.scan(range);
    const last = records.at(-1);
    if (last === undefined) break;
    for (const [key, value] of records) bytes += bytesOf(key, value.length);
    start = `${last[0]}\0`;
  }
  return bytes;
}
