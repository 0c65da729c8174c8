import type { Term } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { KeyString, KvReader } from '../../../kv/types.js';
import type { Keyspace, ReadWaiter } from '../../router.js';
import { MergedReader } from './merged-reader.js';
import { PartialReader } from '../forwarding/partial-state.js';
import { UnderRepair } from '../../damage-errors.js';

/** The view of a partition that a multi-partition read needs. */
export interface ReadablePartition extends Pick<Keyspace, 'epoch'> {
  /** As `Keyspace.reader`. */
  readonly reader: KvReader | null;
}

/**
 * Serves a multi-partition read once all its partitions are readable; each is asked with its number as the token. A
 * local partition may have advanced meanwhile, which is fine: every consistency allows a newer state.
 */
export class GatheredRead implements ReadWaiter {
  readonly #partitions: ReadonlyMap<number, ReadablePartition>;
  readonly #partitionOf: (key: KeyString) => number;
  readonly #waiter: ReadWaiter;
  readonly #token: number;
  readonly #sent = new Map<number, KvReader>();
  /** The semisync epochs of the states fetched from other replicas, by partition. */
  readonly #epochs = new Map<number, Term>();
  #ended = false;

  constructor(
    partitions: ReadonlyMap<number, ReadablePartition>,
    partitionOf: (key: KeyString) => number,
    waiter: ReadWaiter,
    token: number,
  ) {
    this.#partitions = partitions;
    this.#partitionOf = partitionOf;
    this.#waiter = waiter;
    this.#token = token;
  }

  onReadable(partition: number, reader: KvReader): void {
    if (this.#ended) return;
    this.#sent.set(partition, reader);
    const group = this.#partitions.get(partition);
    if (reader instanceof PartialReader && group?.epoch !== undefined) this.#epochs.set(partition, group.epoch);
    if (this.#sent.size < this.#partitions.size) return;
    this.#ended = true;
    const readers = new Map<number, KvReader>();
    for (const [number, sent] of this.#sent) {
      const current: KvReader | null =
        sent instanceof PartialReader ? sent : (this.#partitions.get(number)?.reader ?? null);
      // The member has answered earlier, and its store may be closed by now. Routing repeats the read.
      if (current === null) return this.#waiter.onError(this.#token, new UnderRepair());
      // A rewind may have closed the partition since its answer.
      if (current.isRewinding === true) return this.#waiter.onError(this.#token, new KvorumError('rewinding'));
      readers.set(number, current);
    }
    this.#waiter.onReadable(this.#token, new MergedReader(readers, this.#partitionOf, this.#epochs));
  }

  onError(_partition: number, error: KvorumError): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#waiter.onError(this.#token, error);
  }
}
