import { parseGroupId, type GroupId } from '../base/brand.js';
import { KvorumError } from '../base/errors/error.js';
import { describeLayout, isSameLayout, type KeyspaceLayout } from '../base/layout.js';

/** A keyspace as the data directory records it, with the engine that wrote it. */
export type StoredKeyspace = KeyspaceLayout;

/**
 * Returns the layouts to record when a data directory is opened with the keyspaces `wanted`, given the `recorded`
 * layouts and the `groups` that have data. Throws data_dir_mismatch if a keyspace was stored with another layout or
 * engine.
 */
export function layoutsAfter(
  dir: string,
  recorded: readonly StoredKeyspace[],
  groups: readonly GroupId[],
  wanted: readonly StoredKeyspace[],
): readonly StoredKeyspace[] {
  const kept = new Set(groups.map((group) => parseGroupId(group).keyspace));
  const stored = recorded.filter(({ name }) => kept.has(name));
  for (const layout of wanted) {
    const before = stored.find(({ name }) => name === layout.name) ?? layoutOfGroups(layout.name, groups);
    const problem = before === null ? null : differenceOf(before, layout);
    if (problem !== null)
      throw new KvorumError('data_dir_mismatch', `${dir} holds keyspace ${layout.name}, which ${problem}`);
  }
  const others = stored.filter(({ name }) => !wanted.some((layout) => layout.name === name));
  return [
    ...wanted.map(({ engine, hashSeed, name, partitions }) => ({ name, engine, partitions, hashSeed })),
    ...others,
  ];
}

/** Describes why data stored under one layout is unreadable under `wanted`; null if they are compatible. */
function differenceOf(stored: StoredKeyspace, wanted: StoredKeyspace): string | null {
  if (stored.engine !== undefined && formatOf(stored) !== formatOf(wanted)) {
    return (
      `was written by the engine ${stored.engine}; the topology has ${wanted.engine}. Put the first one back, and copy the keys into ` +
      'a new keyspace with `kvorum backup` and `kvorum restore`'
    );
  }
  if (isSameLayout(stored, wanted)) return null;
  return (
    `began with ${describeLayout(stored)}; the topology has ${describeLayout(wanted)}, with which its keys would not be found. ` +
    'Put the first values back: they stay in the file, also after `kvorum keyspace split`, which makes more partitions'
  );
}

/** The storage format of an engine; `lww` and `causal` read each other's logs and checkpoints. */
function formatOf({ engine }: StoredKeyspace): string | undefined {
  return engine === 'causal' ? 'lww' : engine;
}

/** Infers a keyspace's layout from its groups, for directories that predate recorded layouts; null if it has none. */
function layoutOfGroups(name: string, groups: readonly GroupId[]): StoredKeyspace | null {
  const partitions = groups.filter((group) => group.startsWith(`${name}/`)).length;
  return partitions === 0 ? null : { name, partitions };
}

/** Parses the layouts of the IDENTITY file; undefined if they are malformed. */
export function readLayouts(value: unknown): readonly StoredKeyspace[] | undefined {
  const isLayout = (each: Partial<Record<keyof StoredKeyspace, unknown>> | null): boolean =>
    typeof each?.name === 'string' && Number.isSafeInteger(each.partitions) && Number.isSafeInteger(each.hashSeed ?? 0);
  return Array.isArray(value) && value.every(isLayout) ? (value as StoredKeyspace[]) : undefined;
}
