/** The pure rules for replacing a replica's data directory. DESIGN.md has the reasoning. */
import { Buffer } from 'node:buffer';
import type { ReplicaId, Revision } from '../../../base/brand.js';
import type { IncarnationTable } from '../../../engines/messages.js';
import type { KvReader, Operation } from '../../../kv/types.js';

/** The key of the replacement record in the system group. */
const KEY = 'replacements';
/** The retired directories that are remembered per replica. An older one is refused, but not recognised. */
const RETIRED_MAX = 32;
/** A replica is held after this many replacements within HELD_MS, since its directory is probably not persistent. */
export const REPLACEMENTS_MAX = 3;
export const HELD_MS = 3_600_000;

/** The cluster's record of replaced data directories. */
export interface Replacements {
  readonly table: IncarnationTable;
  /** The replica whose new incarnation is still being rebuilt; null if there is none. */
  readonly rebuilding: ReplicaId | null;
  /** The replacements of the last HELD_MS, with their Unix times. */
  readonly recent: readonly { readonly id: ReplicaId; readonly atMs: number }[];
  /** The revision of the record; null before the first replacement. */
  readonly revision: Revision | null;
}

const NONE: Replacements = { table: { epoch: 0, replicas: [] }, rebuilding: null, recent: [], revision: null };

export function readReplacements(reader: KvReader): Replacements {
  const item = reader.get(KEY);
  if (item === undefined) return NONE;
  const text = Buffer.from(item.source.subarray(item.start, item.end)).toString();
  return { ...(JSON.parse(text) as Replacements), revision: item.modRevision };
}

/** Builds the compare-and-swap that stores a changed record. */
export function replacementsPut({ revision, ...record }: Replacements): Operation {
  const condition = revision === null ? ({ kind: 'absent' } as const) : ({ kind: 'revision', revision } as const);
  return { op: 'put', key: KEY, value: Buffer.from(JSON.stringify(record)), condition };
}

/** The data directory that replaced the first one of replica `id`; null if that has not happened. */
export function currentDirectoryId({ replicas }: IncarnationTable, id: string): string | null {
  return replicas.find((each) => each.id === id)?.folder ?? null;
}

export function isRetired({ replicas }: IncarnationTable, id: string, folder: string | null): boolean {
  return replicas.some((each) => each.id === id && folder !== null && each.retired.includes(folder));
}

/** True if the entry's directory is `folder`, has replaced it, or has had too many predecessors to tell. */
function descendsFrom(entry: IncarnationTable['replicas'][number], folder: string): boolean {
  return entry.folder === folder || entry.retired.includes(folder) || entry.retired.length >= RETIRED_MAX;
}

/** True if `next` continues `known`. Otherwise it is older, or belongs to another cluster of the same name. */
export function continues(next: IncarnationTable, known: IncarnationTable): boolean {
  const isKept = ({ folder, id }: IncarnationTable['replicas'][number]): boolean =>
    next.replicas.some((each) => each.id === id && descendsFrom(each, folder));
  return next.epoch > known.epoch && known.replicas.every(isKept);
}

/** Why replica `id` may not be replaced now; null if it may. */
export function obstacleTo(
  { rebuilding, recent }: Replacements,
  id: ReplicaId,
  voters: readonly ReplicaId[],
  nowMs: number,
  replacementsMax = REPLACEMENTS_MAX,
): string | null {
  if (rebuilding !== null && rebuilding !== id && voters.includes(rebuilding))
    return `${rebuilding} is still being rebuilt, and one replica is replaced at a time`;
  const times = recent.filter((each) => each.id === id && nowMs - each.atMs < HELD_MS).map(({ atMs }) => atMs);
  if (times.length < replacementsMax) return null;
  return (
    `${id} has come back empty ${times.length + 1} times within an hour, and is held until ` +
    `${new Date(Math.min(...times) + HELD_MS).toISOString()}: check that its data directory is on a persistent disk`
  );
}

/** Records that `folder` replaces the directories `before` of replica `id`. */
export function replaced(
  record: Replacements,
  { id, folder, before }: { readonly id: ReplicaId; readonly folder: string; readonly before: readonly string[] },
  nowMs: number,
): Replacements {
  const { epoch, replicas } = record.table;
  const earlier = replicas.find((each) => each.id === id)?.retired ?? [];
  const retired = [...new Set([...earlier, ...before])].filter((each) => each !== folder).slice(-RETIRED_MAX);
  return {
    ...record,
    table: { epoch: epoch + 1, replicas: [...replicas.filter((each) => each.id !== id), { id, folder, retired }] },
    rebuilding: id,
    recent: [...record.recent.filter(({ atMs }) => nowMs - atMs < HELD_MS), { id, atMs: nowMs }],
  };
}
