import { parseGroupId, type GroupId } from '../base/brand.js';
import { KvorumError } from '../base/errors/error.js';
import { describeLayout, isSameLayout, type KeyspaceLayout } from '../base/layout.js';

export interface StoredKeyspace extends KeyspaceLayout {
  /** Absent: not known. */
  readonly engine?: string | undefined;
}

/**
 * What a data directory is to record when it is opened with the keyspaces `wanted`. `recorded`: what it has; `groups`: those that it keeps
 * something of. Throws data_dir_mismatch when the keys of a keyspace were stored with another layout, or by another engine.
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

/** Null: `wanted` finds what was stored. */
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

/** The engines without a leader read each other's logs and checkpoints. */
function formatOf({ engine }: StoredKeyspace): string | undefined {
  return engine === 'causal' ? 'lww' : engine;
}

/** Of a data directory from before layouts were recorded. Null: it has no groups that every replica holds from the start. */
function layoutOfGroups(name: string, groups: readonly GroupId[]): StoredKeyspace | null {
  const partitions = groups.filter((group) => group.startsWith(`${name}/`)).length;
  return partitions === 0 ? null : { name, partitions };
}

/** Of the file IDENTITY. Undefined: not readable. */
export function readLayouts(value: unknown): readonly StoredKeyspace[] | undefined {
  const isLayout = (each: Partial<Record<keyof StoredKeyspace, unknown>> | null): boolean =>
    typeof each?.name === 'string' && Number.isSafeInteger(each.partitions) && Number.isSafeInteger(each.hashSeed ?? 0);
  return Array.isArray(value) && value.every(isLayout) ? (value as StoredKeyspace[]) : undefined;
}
