/** The overview of an archive: its restorable times, gaps, deletions and damage. */
import { partsOf, type AuthorParts } from '../../../base/author.js';
import { utcText } from '../../../base/time-text.js';
import { rewindLine } from '../../revert/rewind-text.js';
import { recordsOf, type Contents, type Deletion } from '../contents.js';
import { deletionsOf, planAt, restorableSpans, rewindSpans } from '../coverage.js';
import { BLOBS, originOf, SEGMENTS } from '../names.js';
import { neededObjects, surveyArchive, type Survey } from '../survey.js';
import type { ArchiveTarget } from '../target.js';

interface Period {
  readonly from: string;
  readonly to: string;
}

/** The JSON output. Times are ISO 8601 in UTC, as --at takes them. */
export interface Overview {
  readonly target: string;
  /** Empty if damage has made the contents unreadable. */
  readonly cluster: string;
  readonly objects: number;
  readonly bytes: number;
  readonly restorable: readonly Period[];
  /** Periods in which the named keyspaces cannot be restored, and all others can. */
  readonly gaps: readonly (Period & { readonly keyspaces: readonly string[] })[];
  /** `before` is the last time at which the keys were there. `only` appears if that is in a gap: the keyspaces that have none. */
  readonly deletions: readonly (Pick<Deletion, 'action' | 'detail' | 'keyspaces'> & {
    readonly before: string;
    readonly author?: AuthorParts;
    readonly only?: readonly string[];
    /** The command that takes it back; absent if the archive has none of its keyspaces at that time. */
    readonly rewind?: string;
  })[];
  /** The times of the copies that 0.9 has made of each leaderless keyspace. Each restores only its own time. */
  readonly copies: Readonly<Record<string, readonly string[]>>;
  readonly damage: readonly string[];
}

/** The chains may end a little before the catalog does, since an idle partition is read less often. That is no gap. */
const OPEN_GAP_MS = 30_000;

function gapsOf(contents: Contents, isCopied: boolean): Overview['gaps'] {
  const { catalogMs, fromMs: beginMs } = contents.summary;
  // An archive of 0.9 begins with a gap of its leaderless keyspaces.
  const spans = [...(isCopied ? [[0, beginMs - 1] as const] : []), ...restorableSpans(contents)];
  const names = new Set(recordsOf(contents, 'lifetime').map(({ keyspace }) => keyspace));
  const ofEach = [...names].flatMap((name) => restorableSpans(contents, [name]));
  const edges = [...new Set(ofEach.flatMap(([fromMs, toMs]) => [fromMs, toMs + 1]))].sort((one, other) => one - other);
  const isRewound = (name: string, atMs: number): boolean =>
    rewindSpans(contents, [name]).some(([fromMs, toMs]) => fromMs <= atMs && atMs <= toMs);
  return spans.flatMap(([, endMs], at) => {
    const toMs = (spans[at + 1]?.[0] ?? (catalogMs - endMs > OPEN_GAP_MS || endMs < beginMs ? catalogMs + 1 : 0)) - 1;
    if (toMs <= endMs) return [];
    // A gap is listed in parts, since each keyspace may enter and leave it at another time.
    const starts = [endMs + 1, ...edges.filter((ms) => ms > endMs + 1 && ms <= toMs)];
    return starts.map((fromMs, part) => ({
      from: utcText(fromMs),
      to: utcText((starts[part + 1] ?? toMs + 1) - 1),
      keyspaces: [
        ...new Set([...planAt(contents, fromMs).lacking, ...[...names].filter((name) => isRewound(name, fromMs))]),
      ],
    }));
  });
}

function shownDeletion(
  target: string,
  contents: Contents,
  { action, author, beforeMs, detail, keyspaces }: Deletion,
): Overview['deletions'][number] {
  const { choices, lacking } = planAt(contents, beforeMs);
  const only = keyspaces.filter((name) => choices.some(({ keyspace }) => keyspace === name));
  // A rewind of the whole keyspace would take back far more than the deletion of a range.
  const rewind = only.length > 0 &&
    action !== 'range' && { rewind: rewindLine({ target, atMs: beforeMs, keyspaces: only }) };
  return {
    before: utcText(beforeMs),
    action,
    keyspaces,
    detail,
    ...(author !== undefined && { author: partsOf(author) }),
    ...(lacking.length > 0 && { only }),
    ...rewind,
  };
}

/** Lists the target. Unless `found` is from a survey, a missing or cold object causes one, so that no lost time is shown as restorable. */
export async function overviewOf(target: ArchiveTarget, found: Survey, isSurveyed: boolean): Promise<Overview> {
  const [names, cold] = [new Set<string>(), new Set<string>()];
  let bytes = 0;
  for (const folder of [SEGMENTS, BLOBS]) {
    for await (const object of target.list(folder)) {
      if (originOf(object.name) === null) continue;
      names.add(object.name);
      if (object.isCold === true) cold.add(object.name);
      bytes += object.bytes;
    }
  }
  const isKnown = isSurveyed || [...neededObjects(found.contents)].every((name) => names.has(name) && !cold.has(name));
  const { contents, damage } = isKnown ? found : await surveyArchive(target, found, () => undefined);
  const copies = new Map<string, string[]>();
  for (const { atMs, keyspace } of recordsOf(contents, 'copy'))
    copies.set(keyspace, [...(copies.get(keyspace) ?? []), utcText(atMs)]);
  // The single times that copies restore are listed apart.
  const chained = { ...contents, records: new Map([...contents.records].filter(([, { kind }]) => kind !== 'copy')) };
  return {
    target: target.address,
    cluster: contents.summary.cluster,
    objects: names.size,
    bytes,
    restorable: restorableSpans(chained).map(([fromMs, toMs]) => ({ from: utcText(fromMs), to: utcText(toMs) })),
    gaps: gapsOf(chained, copies.size > 0),
    deletions: deletionsOf(contents).map((deletion) => shownDeletion(target.address, contents, deletion)),
    copies: Object.fromEntries(copies),
    damage: damage.map(({ message }) => message),
  };
}
