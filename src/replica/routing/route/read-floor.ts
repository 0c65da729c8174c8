import type { ReplicaId } from '../../../base/brand.js';
import type { KeyString, KvReader } from '../../../kv/types.js';
import type { Keyspace } from '../../router.js';
import { PartialReader } from '../forwarding/partial-state.js';
import { MergedReader } from '../partitioned/merged-reader.js';

/** A state in the sequence of states that one copy of a partition has shown. */
interface Shown {
  /** Null for the local copy. */
  readonly holder: ReplicaId | null;
  readonly sequence: number;
  readonly revision: number;
}

/**
 * The states from which one connection's reads were served, by partition. The floor that a forwarded read carries covers
 * only the answers that preceded its start, so the answers to concurrent reads are checked here.
 */
export class ReadFloor {
  readonly #shown = new Map<object, Shown>();
  #moment = 0;

  /** Dates a look at a local copy. */
  now(): number {
    return ++this.#moment;
  }

  /** Whether no partition of `reader` can be older than the floor. `moment` dates the look at its local partitions. */
  admits(reader: KvReader, moment: number): boolean {
    return partsOf(reader).every((part) => {
      const origin = originOf(part);
      if (origin !== null && origin.generation !== origin.partition.generation) return false;
      const floor = this.#shown.get(origin?.partition ?? part);
      if (floor === undefined) return true;
      const { holder, revision, sequence } = shownBy(part, moment);
      return holder === floor.holder && sequence >= floor.sequence && revision >= floor.revision;
    });
  }

  raise(reader: KvReader, moment: number): void {
    for (const part of partsOf(reader)) this.#shown.set(originOf(part)?.partition ?? part, shownBy(part, moment));
  }

  /** Forgets the floor when no read is in flight. */
  clear(): void {
    if (this.#shown.size > 0) this.#shown.clear();
  }
}

function partsOf(reader: KvReader): readonly KvReader[] {
  return reader instanceof MergedReader ? [...reader.parts.values()] : [reader];
}

function originOf(part: KvReader): PartialReader['origin'] {
  return part instanceof PartialReader ? part.origin : null;
}

function shownBy(part: KvReader, moment: number): Shown {
  const { holder = null, sequence = moment } = originOf(part) ?? {};
  return { holder, sequence, revision: holder === null ? 0 : part.revision };
}

/** Whether a partition of `reader` was fetched from another replica, so that its state does not advance. */
export function isFetched(reader: KvReader): boolean {
  return reader instanceof MergedReader ? partsOf(reader).some(isFetched) : reader instanceof PartialReader;
}

/**
 * Whether a reader of an earlier turn is still valid: each local partition is that of a serving member, and no rewind has
 * closed it since. `key` is one of its keys.
 */
export function isStillValid(keyspace: Keyspace, reader: KvReader, key: KeyString | undefined): boolean {
  const { partitions } = keyspace;
  const isOf = (group: Keyspace | undefined, part: KvReader): boolean =>
    part instanceof PartialReader || (group?.reader === part && part.isRewinding !== true);
  if (partitions === undefined) return isOf(keyspace, reader);
  const { groups } = partitions;
  if (reader instanceof MergedReader) return [...reader.parts].every(([at, part]) => isOf(groups[at], part));
  return key === undefined ? groups.some((group) => isOf(group, reader)) : isOf(groups[partitions.of(key)], reader);
}
