/**
 * The options that map keys to partitions. With a different layout a replica would look for keys in the wrong
 * partitions, so the topology's layout is compared with those of the data directory and the peers.
 */
export interface Layout {
  readonly partitions: number;
  /** The XXH64 seed; absent when keys are mapped by Redis Cluster hash slots. */
  readonly hashSeed?: number | undefined;
}

export interface KeyspaceLayout extends Layout {
  readonly name: string;
  /** The keyspace's engine; absent if it is not known. */
  readonly engine?: string | undefined;
}

export function isSameLayout(one: Layout, other: Layout): boolean {
  return one.partitions === other.partitions && one.hashSeed === other.hashSeed;
}

/** Formats a layout as topology options, for messages. */
export function describeLayout({ hashSeed, partitions }: Layout): string {
  return `\`partitions: ${partitions}\` and ${hashSeed === undefined ? 'no `hashSeed`' : `\`hashSeed: ${hashSeed}\``}`;
}
