import { keyHash } from '../../../../native-like/key-hash/index.js';
import type { KeyString } from '../../../kv/types.js';

const BUCKETS = 2 ** 16;

/**
 * Tells whether a key may have changed while its read was in flight, in constant memory. The keys of a script are
 * known only from its reply, so they cannot be listed beforehand. A collision costs one needless invalidation.
 */
export class RecentChanges {
  /** A logical clock, which each change and each gap advances. */
  now = 0;
  /** The time of the last flush of any database. */
  flushedAt = 0;
  readonly #changedAt = new Float64Array(BUCKETS);
  readonly #gapAt = new Map<string, number>();
  readonly #seed: number;

  /** With a known `seed`, a user could watch a foreign key through a colliding one. */
  constructor(seed: number) {
    this.#seed = seed;
  }

  onChange(keyspace: string, key: KeyString): void {
    this.#changedAt[this.#bucketOf(keyspace, key)] = ++this.now;
  }

  onGap(keyspace: string): void {
    this.#gapAt.set(keyspace, ++this.now);
  }

  hasChanged(keyspace: string, key: KeyString, since: number): boolean {
    return this.now > since && (this.#changedAt[this.#bucketOf(keyspace, key)] as number) > since;
  }

  hasGap(keyspace: string, since: number): boolean {
    return (this.#gapAt.get(keyspace) ?? 0) > since;
  }

  #bucketOf(keyspace: string, key: KeyString): number {
    return keyHash(key, keyHash(keyspace, this.#seed)) & (BUCKETS - 1);
  }
}
