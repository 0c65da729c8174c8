/** The rules by which the creation, split or drop of a keyspace leaves no gap between its chains (FORMAT.md, "Beginnings and ends"). */
import { isUsable, type Chain, type Lifetime } from './contents.js';
import type { PartitionSnapshot } from './source.js';
import { hasOpenGap, type ChainTimes } from './timeline.js';

export type Place = Pick<Chain['place'], 'keyspace' | 'partition' | 'partitions'>;

/** A keyspace, as the catalog has it. */
export interface Followed {
  readonly keyspace: string;
  readonly partitions: number;
  /** Undefined while the lifetime of a new keyspace cannot be recorded, because a clock is behind. */
  readonly lifetime: Lifetime | undefined;
  /** After this time the keyspace's name has belonged to no other keyspace; 0 for a keyspace that is older than the archive. */
  readonly freeMs: number;
}

/** A split turns partition p into 2p and 2p + 1. */
export function isParentOf(parent: Place, child: Place): boolean {
  return 2 * parent.partitions === child.partitions && parent.partition === child.partition >> 1;
}

export interface Beginning {
  readonly times: ChainTimes;
  /** The parents' chains that end with the state of the snapshot. */
  readonly parents: readonly Chain[];
}

/**
 * The time from which a snapshot is valid, if it is the state with which its group began. Returns null if that time is
 * unknown, so that the chain counts only from its first read.
 */
export function beginning(
  { cursor, origin }: Pick<PartitionSnapshot, 'cursor' | 'origin'>,
  { freeMs, lifetime }: Followed,
  candidates: readonly Chain[],
): Beginning | null {
  // The keyspace may have been dropped and created again since the catalog was read.
  if (origin === null || origin.lineage !== lifetime?.lineage) return null;
  const isLeaderless = cursor.vector !== undefined;
  if (cursor.index === 0 && !(isLeaderless && candidates.length > 0)) {
    const isNew = freeMs > 0 && origin.lineage !== null && candidates.length === 0;
    return isNew ? { times: { fromMs: freeMs + 1, toMs: 0, lastMs: 0 }, parents: [] } : null;
  }
  // A child continues its parent's revision, so a chain with another revision lacks writes. A chain that ends by `freeMs` is of a
  // dropped keyspace with the same name.
  const parents = candidates
    .filter(({ end, revision, toMs }) => end === 'split' && revision === origin.revision && toMs > freeMs)
    // Without a leader, only the count of batches shows that no concurrent write is missing.
    .filter((chain) => !isLeaderless || chain.cursor.index === cursor.index)
    .filter((chain) => isUsable(chain) && !hasOpenGap(chain));
  if (parents.length === 0) return null;
  const fromMs = Math.max(...parents.map(finalMsOf));
  return { times: { fromMs, toMs: fromMs, lastMs: 0 }, parents };
}

/** The time up to which an ended chain is valid if its group has had no further write: that includes the time of the last batch. */
function finalMsOf({ lastMs, toMs }: Chain): number {
  return Math.max(lastMs, toMs);
}

/** The name that the groups of one keyspace share until its next split, as `orders~7x2` in `orders~7x2/1`. */
function generationOf({ cursor }: Chain): string {
  return cursor.group.replace(/\/\d+$/, '');
}

/**
 * Marks a chain as having the last write of its group, and returns the changed records. Such a partition stays as it is until
 * the whole keyspace is split or dropped, so its chain lasts as long as any other final chain of that keyspace.
 */
export function finalized(chains: readonly Chain[], id: string): readonly Chain[] {
  const chain = chains.find((each) => each.id === id);
  if (chain === undefined) return [];
  const finals = chains.filter(
    (each) => each === chain || (each.isFinal === true && generationOf(each) === generationOf(chain)),
  );
  const toMs = Math.max(...finals.map(finalMsOf));
  return finals.flatMap((each) =>
    each.isFinal === true && each.toMs === toMs ? [] : { ...each, toMs, isFinal: true },
  );
}
