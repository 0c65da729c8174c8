/**
 * What decides about the partition of each key of a keyspace, as a topology file gives it. With another one a replica would look for keys
 * in partitions that do not have them, so it is compared with that of the data directory, and with those of the peers.
 */
export interface Layout {
  readonly partitions: number;
  /** Absent: keys go by the hash slots of Redis Cluster. */
  readonly hashSeed?: number | undefined;
}

export interface KeyspaceLayout extends Layout {
  readonly name: string;
}

export function isSameLayout(one: Layout, other: Layout): boolean {
  return one.partitions === other.partitions && one.hashSeed === other.hashSeed;
}

/** In the words of a topology file. */
export function describeLayout({ hashSeed, partitions }: Layout): string {
  return `\`partitions: ${partitions}\` and ${hashSeed === undefined ? 'no `hashSeed`' : `\`hashSeed: ${hashSeed}\``}`;
}
