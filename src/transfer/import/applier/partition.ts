import { isKvorumError } from '../../../base/errors/error.js';
import { partitionOf, slotTagOf } from '../../../base/hash-slot.js';
import { NOT_EMPTY } from '../../../commands/private-calls.js';
import { PRIVATE } from '../../../kv/private-records.js';
import type { KeyString } from '../../../kv/types.js';
import type { Command, Replies, TargetCluster, TargetKeyspace } from './cluster.js';
import { keyBytes, type LaneStore, type Offsets, type Origin, type Transit } from './lane.js';
import { Fenced, Marker } from './marker.js';

interface PartitionState {
  readonly offsets: Offsets;
  /** The partition's revisions that are not the stream's, as of the end of its load; null before. */
  readonly foreign: number | null;
}

const BEGUN: PartitionState = { offsets: {}, foreign: null };

export function tagsIn(partition: number, partitions: number, count = 1): string[] {
  const tags: string[] = [];
  for (let at = 0; tags.length < count; at++)
    if (partitionOf(`{${at}}`, partitions) === partition) tags.push(`{${at}}`);
  return tags;
}

/**
 * The import of one partition: its marker and its import mode, which both children of a split inherit. Each request names
 * a slot of both future children, so after a split it fails with `crosses_partitions` instead of reaching only one.
 */
export class Partition implements LaneStore {
  readonly #keyspace: TargetKeyspace;
  readonly #marker: Marker<PartitionState>;
  readonly #lowerTag: string;
  readonly #count: Command;
  #state: PartitionState | null = null;

  constructor(cluster: TargetCluster, keyspace: TargetKeyspace, partition: number, partitions: number) {
    const [lower = '', upper = ''] = [0, 1].flatMap((half) => tagsIn(2 * partition + half, 2 * partitions));
    this.#keyspace = keyspace;
    this.#marker = new Marker(cluster, keyspace, `${PRIVATE.group}marker${lower}`);
    this.#lowerTag = lower;
    this.#count = ['import.count', upper];
  }

  get offsets(): Offsets {
    return this.#state?.offsets ?? {};
  }

  /** Rewrites the marker, which voids all requests of an earlier importer. */
  async claim(proveOwnership: () => Promise<void>): Promise<void> {
    for (;;) {
      const state = await this.#marker.read();
      // Ownership is proved between the read and the swap, so a deposed importer cannot take the partition back.
      await proveOwnership();
      try {
        return await this.#change(state);
      } catch (error) {
        if (!(error instanceof Fenced)) throw error;
      }
    }
  }

  /** Empties the partition, and enters import mode. Unless it `overwrites`, returns false if there is a key. */
  async begin(overwrites: boolean): Promise<boolean> {
    try {
      await this.#change(BEGUN, ['import.begin', this.#lowerTag, Number(overwrites)]);
      return true;
    } catch (error) {
      if (isKvorumError(error) && error.message === NOT_EMPTY.error) return false;
      throw error;
    }
  }

  /** Takes all writes so far for the importer's own. */
  async adopt(): Promise<void> {
    await this.#change({ offsets: this.offsets, foreign: await this.#foreignRevisions() });
  }

  async end(): Promise<void> {
    await this.#change(null, ['import.end', this.#lowerTag]);
  }

  async isImporting(): Promise<boolean> {
    return (await this.#foreignRevisions()) !== null;
  }

  /** Whether anything but the stream has changed a key since `adopt`, or the partition has left import mode. */
  async isChanged(): Promise<boolean> {
    const foreign = await this.#foreignRevisions();
    return foreign === null || foreign !== this.#state?.foreign;
  }

  /** Null outside import mode. */
  async #foreignRevisions(): Promise<number | null> {
    const { replies, revision } = await this.#keyspace.run([['import.count', this.#lowerTag], this.#count]);
    if (isKvorumError(replies[0])) throw replies[0];
    return typeof replies[0] === 'number' ? revision - replies[0] : null;
  }

  commit(offsets: Offsets, commands: readonly Command[]): Promise<Replies> {
    return this.#swap({ ...(this.#state ?? BEGUN), offsets }, commands);
  }

  transit(source: KeyString, { master, offset }: Origin, isCopy: boolean): Transit {
    const name = keyBytes(`${PRIVATE.transit}${master}:${offset}${slotTagOf(source)}`);
    return {
      park: [isCopy ? 'private.copy' : 'private.take', name, keyBytes(source)],
      drop: ['private.del', name],
      read: async () => (await this.#keyspace.run([['private.dump', name]])).replies.flat(),
    };
  }

  async #change(state: PartitionState | null, ...commands: readonly Command[]): Promise<void> {
    const failure = (await this.#swap(state, commands)).find(isKvorumError);
    if (failure !== undefined) throw failure;
  }

  async #swap(state: PartitionState | null, commands: readonly Command[]): Promise<Replies> {
    const replies = await this.#marker.commit(state, [...commands, this.#count]);
    if (!replies.some(isKvorumError)) this.#state = state;
    return replies;
  }
}
