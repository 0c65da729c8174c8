import { parseGroupId, type GroupId } from '../base/brand.js';
import { KvorumError } from '../base/errors/error.js';
import { describeLayout, isSameLayout, type KeyspaceLayout } from '../base/layout.js';

/** A keyspace as the data directory records it, with the engine that wrote it. */
export interface StoredKeyspace extends KeyspaceLayout {
  /** The options of a leaderless keyspace (config/conflicts.ts). Releases before 0.5 do not record them. */
  readonly conflicts?: string | undefined;
  readonly switchedFrom?: string | undefined;
}

/**
 * Returns the layouts to record when a data directory is opened with the keyspaces `wanted`, given the `recorded`
 * layouts and the `groups` that have data. Throws data_dir_mismatch if a keyspace was stored with another layout or
 * engine, or cannot take the wanted `conflicts`.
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
    const problem = before === null ? null : (differenceOf(before, layout) ?? switchProblemOf(before, layout));
    if (problem !== null)
      throw new KvorumError('data_dir_mismatch', `${dir} holds keyspace ${layout.name}, which ${problem}`);
  }
  const others = stored.filter(({ name }) => !wanted.some((layout) => layout.name === name));
  return [
    ...wanted.map(({ conflicts, engine, hashSeed, name, partitions }) => {
      // A stated `switchedFrom` is not recorded: the checkpoint may yet prove it wrong.
      const switchedFrom = conflicts === 'merge' ? ruleOf(stored.find((each) => each.name === name)) : undefined;
      return {
        name,
        engine,
        partitions,
        hashSeed,
        ...(conflicts && { conflicts }),
        ...(switchedFrom && { switchedFrom }),
      };
    }),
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

/** The rule under which the directory has applied plain batches; undefined if it is not recorded. */
export function ruleOf(stored: StoredKeyspace | undefined): string | undefined {
  return stored?.conflicts === 'merge' ? stored.switchedFrom : stored?.conflicts;
}

/** Describes why the keyspace cannot be switched to or from `conflicts: merge` as wanted; null if it can. */
function switchProblemOf(stored: StoredKeyspace, wanted: StoredKeyspace): string | null {
  if (wanted.conflicts !== 'merge') {
    if (stored.conflicts !== 'merge') return null;
    return (
      `has \`conflicts: merge\`, and cannot be switched back to ${wanted.conflicts}. Put \`merge\` back, and copy the keys into a new ` +
      'keyspace with `kvorum backup` and `kvorum restore`'
    );
  }
  const remedy = 'beside `conflicts: merge`, in the topology of every replica';
  const rule = ruleOf(stored);
  if (rule !== undefined && rule !== (wanted.switchedFrom ?? 'lww'))
    return `was written with \`conflicts: ${rule}\`. Set \`switchedFrom: ${rule}\` ${remedy}`;
  const mayHaveSiblings = stored.conflicts === undefined && (stored.engine ?? wanted.engine) === 'causal';
  if (!mayHaveSiblings || wanted.switchedFrom !== undefined) return null;
  return `was written by a release that did not record \`conflicts\`. Set \`switchedFrom\` to the former value, \`lww\` or \`siblings\`, ${remedy}`;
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
