import { assertDefined } from '../../../base/assert.js';
import { partitionOf } from '../../../base/hash-slot.js';
import type { KeyString } from '../../../kv/types.js';
import { allEnded } from './cluster.js';
import { keyBytes, type Lane, type Write } from './lane.js';

/** The lanes of a database, one for each partition. */
export abstract class Lanes {
  lanes: readonly Lane[] = [];

  /** Yields pages of all keys. */
  abstract keys(): AsyncIterable<readonly KeyString[]>;

  laneOf(key: KeyString): Lane {
    return assertDefined(this.lanes[partitionOf(key, this.lanes.length)], 'each partition has a lane');
  }

  add(write: Write): void {
    this.laneOf(write.key).add(write);
  }

  /** Groups items by the partition of their key. */
  byPartition<Item>(items: Iterable<Item>, keyOf: (item: Item) => KeyString): Item[][] {
    const groups = this.lanes.map((): Item[] => []);
    for (const item of items) groups[partitionOf(keyOf(item), groups.length)]?.push(item);
    return groups.filter(({ length }) => length > 0);
  }

  /** Deletes all keys, or those that `isDeleted` accepts. */
  async empty(isDeleted?: (key: KeyString) => boolean): Promise<void> {
    for await (const keys of this.keys()) {
      for (const key of keys) if (isDeleted?.(key) !== false) this.add({ key, command: ['DEL', keyBytes(key)] });
      await flushAll([this]);
    }
  }
}

/** Commits the queued writes of databases, whose lanes may wait for each other. */
export async function flushAll(databases: Iterable<Lanes>): Promise<void> {
  const all = [...databases].flatMap(({ lanes }) => lanes);
  while (!all.every(({ isFlushed }) => isFlushed)) await allEnded(all.map((lane) => lane.flush()));
}
