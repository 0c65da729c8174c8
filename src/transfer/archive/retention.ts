/** Decides what an archive no longer needs. */
import {
  blobOf,
  isUsable,
  recordsOf,
  type ArchiveRecord,
  type Chain,
  type Contents,
  type Span,
  type Summary,
} from './contents.js';
import { planAt, restorableSpans } from './coverage.js';
import { BLOBS, originOf, SEGMENTS } from './names.js';
import type { Blob } from './blobs.js';
import type { ArchiveTarget } from './target.js';

const DAY_MS = 86_400_000;
const NEW_KEEP_MS = 7 * DAY_MS;
const UNITS_MS = Object.entries({ d: DAY_MS, h: 3_600_000, m: 60_000, s: 1000 });

/** A duration as --keep takes it. */
function keepText(keepMs: number): string {
  const [unit, unitMs] = UNITS_MS.find(([, each]) => keepMs % each === 0) ?? ['s', 1000];
  return `${keepMs / unitMs}${unit}`;
}

/** An archive that keeps less is a trial, and is shortened without a confirmation. */
const GUARDED_KEEP_MS = 3_600_000;

export interface WantedRetention {
  /** For how long past times stay restorable; if undefined, as long as the archive remembers. */
  readonly keepMs: number | undefined;
  /** Confirms a shorter `keepMs` by naming the archive's retention, so it confirms no later change. */
  readonly shortenFromMs?: number | undefined;
}

/** The retention that an archiver uses for `contents`, its description for the operator, and why it is not the wanted one. */
export function retentionOf(
  { keepMs: givenMs, shortenFromMs }: WantedRetention,
  contents: Contents | null,
): { readonly keepMs: number; readonly text: string; readonly refusal?: string } {
  const rememberedMs = contents?.summary.keepMs;
  const keepMs = givenMs ?? rememberedMs ?? NEW_KEEP_MS;
  const text = `keeping ${keepText(keepMs).replace(/m$/, ' minutes')}`;
  if (rememberedMs === undefined || rememberedMs === keepMs) return { keepMs, text };
  const old = keepText(rememberedMs);
  if (keepMs < rememberedMs && rememberedMs >= GUARDED_KEEP_MS && shortenFromMs !== rememberedMs) {
    const refusal = `--keep ${keepText(keepMs)} is not applied, since ${text} deletes history. To confirm that, add --shorten-from ${old}`;
    return { keepMs: rememberedMs, text: `keeping ${old}`, refusal };
  }
  const loss = keepMs < rememberedMs ? ', which deletes the older times' : '';
  return { keepMs, text: `${text} instead of the archive's ${old}${loss}` };
}

/** A shorter span that no archiver has seen is counted like any other time. */
const UNSEEN_MS_MIN = 60_000;

/** The summary's unseen spans once `catalogMs` moves on to `nowMs`, for which a monotonic clock has measured `measuredMs`. */
export function unseenAfter(
  { catalogMs, fromMs, unseen = [] }: Summary,
  nowMs: number,
  measuredMs: number,
): readonly Span[] {
  const kept = unseen.filter(([, toMs]) => toMs >= fromMs);
  return catalogMs > 0 && nowMs - catalogMs - measuredMs > UNSEEN_MS_MIN ? [...kept, [catalogMs, nowMs]] : kept;
}

/** The time from which archivers have seen `keepMs` pass until `endMs`. */
function windowStart(unseen: readonly Span[], endMs: number, keepMs: number): number {
  return unseen.reduceRight(
    (startMs, [fromMs, toMs]) =>
      fromMs < endMs && toMs > startMs ? startMs - (Math.min(toMs, endMs) - fromMs) : startMs,
    endMs - keepMs,
  );
}

export interface Expiry {
  /** The start of the window. */
  readonly fromMs: number;
  /** The records that no time in the window needs. */
  readonly expired: readonly ArchiveRecord[];
  /** The blobs that take their place at the start of the window, and must be readable first. */
  readonly successors: readonly Blob[];
}

/**
 * The window ends at the last restorable time, or at the archiver's own time if that is earlier. So the last restorable
 * state always stays. Its length is measured time, so no wrong clock deletes anything early. Returns null if nothing has expired.
 */
export function expiryOf(contents: Contents, keepMs: number, wallMs: number): Expiry | null {
  const spans = restorableSpans(contents);
  const endMs = Math.min(spans.at(-1)?.[1] ?? -Infinity, wallMs);
  const startMs = Math.floor(windowStart(contents.summary.unseen ?? [], endMs, keepMs));
  if (startMs <= contents.summary.fromMs) return null;
  const fromMs = Math.max(startMs, spans.find(([, toMs]) => toMs >= startMs)?.[0] ?? startMs);
  // The window may begin in a gap of one keyspace, in which the others are still restored.
  const choices = [...new Set([startMs, fromMs])].flatMap((atMs) => planAt(contents, atMs).choices);
  const copies = choices.flatMap((choice) => ('copy' in choice ? choice.copy : []));
  const catalog = recordsOf(contents, 'catalog').findLast(({ atMs }) => atMs <= startMs);
  const isExpired = (record: ArchiveRecord): boolean => {
    if (record.kind === 'chain') return record.end !== null && (record.toMs < startMs || !isUsable(record));
    if (record.kind === 'lifetime') return record.toMs !== null && record.toMs < startMs;
    if (record.kind === 'deletion') return record.beforeMs < startMs;
    return record.atMs < startMs && record !== catalog && !copies.some((copy) => copy === record);
  };
  const expired = [...contents.records.values()].filter(isExpired);
  if (expired.length === 0) return null;
  const hasLost = (keyspace: string): boolean =>
    expired.some(
      (record) =>
        (record.kind === 'chain' ? record.place : record.kind === 'copy' ? record : null)?.keyspace === keyspace,
    );
  const successors = choices
    .filter(({ keyspace }) => hasLost(keyspace))
    .flatMap((choice): readonly ArchiveRecord[] => ('copy' in choice ? [choice.copy] : choice.chains));
  const blobs = [...successors, ...(catalog === undefined ? [] : [catalog])].flatMap((record) => blobOf(record) ?? []);
  return { fromMs: startMs, expired, successors: [...new Set(blobs)] };
}

/** The first segment that any of the chains needs; Infinity without chains. */
export function firstNeeded(chains: readonly Chain[]): number {
  return chains.reduce((first, { firstSequence }) => Math.min(first, firstSequence), Infinity);
}

const DELETED_AT_ONCE = 1000;

/**
 * Deletes the archive's objects from before the segment `first`, except the blobs in `kept`. A later object is never
 * deleted, since it may belong to an archiver that has taken over.
 */
export async function sweep(target: ArchiveTarget, first: number, kept: ReadonlySet<string>): Promise<void> {
  for (const folder of [SEGMENTS, BLOBS]) {
    const names: string[] = [];
    for await (const { name } of target.list(folder))
      if ((originOf(name)?.sequence ?? Infinity) < first && !kept.has(name.replace(/\.\d+$/, ''))) names.push(name);
    for (let at = 0; at < names.length; at += DELETED_AT_ONCE)
      await target.delete(names.slice(at, at + DELETED_AT_ONCE));
  }
}
