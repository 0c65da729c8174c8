/** The cluster as an undo and a rewind see it. All times are cluster time, in milliseconds since 1970. */
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import { stringOf } from '../../commands/arguments.js';
import { decodeReplies, encodeReplies } from '../../commands/reply-codec.js';
import {
  additionArguments,
  checkedAdditionOf,
  checkedPatchOf,
  patchArguments,
  type Addition,
  type Patch,
} from '../../commands/undo-calls.js';
import { DecodeError } from '../../kv/decode-error.js';
import type { KeyString } from '../../kv/types.js';
import type { Rewind } from '../../replica/system-control.js';
import type { Catalog } from '../archive/source.js';
import { ItemWriter, readItems, type BackupItem } from '../backup/format/items.js';

/** Changes that take effect together or not at all. The chunks before a collection's last one change no key. */
export interface Unit {
  /** Strings, and chunks of collections. In an undo, an item's revision is the one that its key must have, and 0 means absent. */
  readonly items: readonly BackupItem[];
  readonly deleted: readonly Pick<BackupItem, 'key' | 'revision'>[];
  /** The private records of MOVE commands that a rewind abandons. */
  readonly moves: readonly string[];
  /** The elements and counters of an undo. */
  readonly patches: readonly Patch[];
  readonly additions: readonly Addition[];
}

export interface WriteMode {
  /** The rewind that has closed the keyspace, whose writes have no condition; 0 for an open keyspace. */
  readonly rewindId: number;
  /** A random number, from which the staging place of each collection follows. */
  readonly load: number;
}

/**
 * - `changed`: a key has another revision, or an element another value.
 * - `lost`: the earlier chunks of a collection were reclaimed.
 * - `apart`: the keys are in several partitions now.
 * - `too_large`: the unit exceeds a limit of one request.
 */
export type Outcome = 'done' | 'changed' | 'lost' | 'apart' | 'too_large';

export type RewindStep =
  /** Begins a rewind, or takes over an unfinished one, if the cluster's last rewind has the id `after`. */
  | ({ readonly step: 'close'; readonly after: number } & Pick<
      Rewind,
      'atMs' | 'keyspaces' | 'owner' | 'prefix' | 'target'
    >)
  /** Records that keys are about to change, and the time at which the archive has their abandoned state. */
  | { readonly step: 'write'; readonly id: number; readonly abandonedMs: number }
  /** Ends the rewind `id`, or with 0 whichever one is unfinished. */
  | { readonly step: 'open'; readonly id: number };

/** Each call is idempotent, and is repeated for a while before it rejects. */
export interface RevertTarget {
  /** Resolves to a catalog that is known to be current. */
  catalog(): Promise<Catalog>;
  /** Lets the archivers store at once what they read, for some seconds. Resolves to false if no archiver runs. */
  hurry(): Promise<boolean>;
  /** Resolves to the record after the step, and to a time after it. */
  rewind(step: RewindStep): Promise<{ readonly rewind: Rewind; readonly nowMs: number }>;
  write(keyspace: string, units: readonly Unit[], mode: WriteMode): Promise<readonly Outcome[]>;
}

export function encodeUnits(units: readonly Unit[]): Uint8Array {
  const writer = new ItemWriter();
  const encoded = units.map(({ additions, deleted, items, moves, patches }) => {
    for (const item of items) writer.add(item);
    const deletions = deleted.map(({ key, revision }) => [latin1ToBytes(key), revision]);
    return [
      writer.take(),
      deletions,
      moves.map(latin1ToBytes),
      patches.map(patchArguments),
      additions.map(additionArguments),
    ];
  });
  return encodeReplies(encoded);
}

function listOf(value: unknown): readonly unknown[] {
  if (Array.isArray(value)) return value;
  throw new DecodeError('a list is missing');
}

function bytesOf(value: unknown): Uint8Array {
  if (value instanceof Uint8Array) return value;
  throw new DecodeError('a string is missing');
}

function deletionOf(value: unknown): { readonly key: KeyString; readonly revision: number } {
  const [key, revision] = listOf(value);
  if (typeof revision !== 'number' || bytesOf(key).length === 0) throw new DecodeError('a malformed deletion');
  return { key: stringOf(bytesOf(key)), revision };
}

/** Throws DecodeError. */
export function decodeUnits(bytes: Uint8Array): readonly Unit[] {
  return decodeReplies(bytes).map((unit) => {
    // The command of 0.10 sends neither patches nor additions.
    const [items, deleted, moves, patches = [], additions = []] = listOf(unit);
    return {
      items: [...readItems(bytesOf(items))],
      deleted: listOf(deleted).map(deletionOf),
      moves: listOf(moves).map((name) => stringOf(bytesOf(name))),
      patches: listOf(patches).map((args) => checkedPatchOf(listOf(args).map(bytesOf))),
      additions: listOf(additions).map((args) => checkedAdditionOf(listOf(args).map(bytesOf))),
    };
  });
}
