/** The times that an archive can restore, and the chains and copies that a time needs. */
import {
  isUsable,
  recordsOf,
  type ArchiveRecord,
  type Chain,
  type Contents,
  type Copy,
  type Deletion,
  type Lifetime,
  type Span,
} from './contents.js';

type Table = Pick<Contents, 'records' | 'summary'>;

function union(spans: readonly Span[]): readonly Span[] {
  const joined: [number, number][] = [];
  for (const [fromMs, toMs] of spans.toSorted(([one], [other]) => (one < other ? -1 : 1))) {
    const last = joined.at(-1);
    if (last !== undefined && fromMs <= last[1] + 1) last[1] = Math.max(last[1], toMs);
    else if (fromMs <= toMs) joined.push([fromMs, toMs]);
  }
  return joined;
}

function intersection(one: readonly Span[], other: readonly Span[]): readonly Span[] {
  return union(one.flatMap(([a, b]) => other.map(([c, d]): Span => [Math.max(a, c), Math.min(b, d)])));
}

const ALWAYS: readonly Span[] = [[-Infinity, Infinity]];

/** The times that a chain gives. */
function spansOfChain({ fromMs, gaps = [], toMs }: Chain): readonly Span[] {
  const ends = [...gaps.map(([gapFromMs]) => gapFromMs - 1), Infinity];
  const between = ends.map((endMs, at): Span => [(gaps[at - 1]?.[1] ?? -Infinity) + 1, endMs]);
  return intersection(between, [[fromMs, toMs]]);
}

/** The usable chains of a keyspace: for each of its partition counts, the chains of each partition, oldest first. */
function layoutsOf(contents: Table, keyspace: string): readonly (readonly Chain[])[][] {
  const layouts = new Map<number, Chain[][]>();
  for (const chain of recordsOf(contents, 'chain')) {
    const { partition, partitions } = chain.place;
    if (chain.place.keyspace !== keyspace || !isUsable(chain)) continue;
    const layout = layouts.get(partitions) ?? Array.from({ length: partitions }, (): Chain[] => []);
    layouts.set(partitions, layout);
    layout[partition]?.push(chain);
  }
  return [...layouts.values()];
}

function copiesOf(contents: Table, { fromMs, keyspace, toMs }: Lifetime): readonly Copy[] {
  return recordsOf(contents, 'copy').filter(
    (copy) => copy.keyspace === keyspace && copy.atMs > fromMs && copy.atMs <= (toMs ?? Infinity),
  );
}

/** The times at which the keyspace is restored. Chains count by the keyspace's name, since a chain proves what the name held. */
function coverageOf(contents: Table, lifetime: Lifetime): readonly Span[] {
  const copied = copiesOf(contents, lifetime).map(({ atMs }): Span => [atMs, atMs]);
  const spansOf = (chains: readonly Chain[]): readonly Span[] => union(chains.flatMap(spansOfChain));
  const chained = layoutsOf(contents, lifetime.keyspace).flatMap((layout) => layout.map(spansOf).reduce(intersection));
  return union([...copied, ...chained]);
}

/** The lifetimes of the named keyspaces, or of all if `names` is empty. */
function lifetimesOf(contents: Table, names: readonly string[]): readonly Lifetime[] {
  return recordsOf(contents, 'lifetime').filter(({ keyspace }) => names.length === 0 || names.includes(keyspace));
}

/** The times inside the rewinds of the named keyspaces, or of all. */
export function rewindSpans(contents: Table, names: readonly string[]): readonly Span[] {
  const rewinds = recordsOf(contents, 'deletion').filter(
    ({ action, keyspaces }) =>
      action === 'rewind' && (names.length === 0 || keyspaces.some((name) => names.includes(name))),
  );
  return union(rewinds.map(({ beforeMs, untilMs }) => [beforeMs + 1, untilMs ?? Infinity]));
}

/** The times at which each of the keyspaces is either restored, or known not to have existed. */
export function restorableSpans(contents: Table, names: readonly string[] = []): readonly Span[] {
  const outside = ([fromMs, toMs]: Span): readonly Span[] => [
    [-Infinity, fromMs - 1],
    [toMs + 1, Infinity],
  ];
  return rewindSpans(contents, names).map(outside).reduce(intersection, loggedSpans(contents, names));
}

/** Like `restorableSpans`, with the times inside rewinds: the archive has every write, but no state that a client could see. */
export function loggedSpans(contents: Table, names: readonly string[] = []): readonly Span[] {
  const { catalogMs, fromMs } = contents.summary;
  const whenKnown = (lifetime: Lifetime): readonly Span[] => {
    const after: readonly Span[] = lifetime.toMs === null ? [] : [[lifetime.toMs + 1, Infinity]];
    return union([[-Infinity, lifetime.fromMs], ...coverageOf(contents, lifetime), ...after]);
  };
  const known = lifetimesOf(contents, names).map(whenKnown).reduce(intersection, ALWAYS);
  return intersection(known, [[fromMs, catalogMs]]);
}

/** The flushes, range deletions and drops, oldest first. The time before a drop is the last one that the keyspace's chains reach. */
export function deletionsOf(contents: Table): readonly Deletion[] {
  const drops = recordsOf(contents, 'lifetime').flatMap((lifetime): readonly Deletion[] => {
    const { fromMs, id, keyspace, seenMs = -Infinity } = lifetime;
    const reachedMs = coverageOf(contents, lifetime).findLast(([startMs]) => startMs <= seenMs)?.[1] ?? 0;
    const beforeMs = Math.min(reachedMs, lifetime.toMs ?? 0, contents.summary.catalogMs);
    const isListed = beforeMs > Math.max(fromMs, contents.summary.fromMs);
    const isFinal = ({ isFinal: has, place, toMs }: Chain): boolean =>
      has === true && place.keyspace === keyspace && toMs >= beforeMs && toMs <= (lifetime.toMs ?? 0);
    const laterS = Math.ceil(((lifetime.toMs ?? 0) - beforeMs) / 1000);
    const detail = recordsOf(contents, 'chain').some(isFinal)
      ? ''
      : `up to ${laterS} s later, with any writes in between`;
    return isListed ? [{ kind: 'deletion', id, keyspaces: [keyspace], action: 'drop', detail, beforeMs }] : [];
  });
  return [...recordsOf(contents, 'deletion'), ...drops].sort((one, other) => one.beforeMs - other.beforeMs);
}

/** The source of one keyspace in a restore: a chain for each partition, or a copy. */
export type Choice = { readonly keyspace: string } & ({ readonly chains: readonly Chain[] } | { readonly copy: Copy });

export interface Plan {
  readonly choices: readonly Choice[];
  /** The keyspaces that may have existed, and that the archive cannot give. */
  readonly lacking: readonly string[];
}

/** The time up to which all partitions of a choice are known. */
export function reachOf(choice: Choice): number {
  return 'copy' in choice ? choice.copy.atMs : Math.min(...choice.chains.map(({ toMs }) => toMs));
}

/** The time after which a keyspace's name has belonged to no earlier keyspace; 0 for a keyspace that is older than the archive. */
export function freeMsOf(contents: Table, keyspace: string): number {
  return Math.max(0, ...lifetimesOf(contents, [keyspace]).map(({ fromMs, toMs }) => toMs ?? fromMs));
}

function choiceAt(contents: Table, lifetime: Lifetime, atMs: number): Choice | undefined {
  const { keyspace } = lifetime;
  // Of two chains that overlap, the later one has the shorter log. After a forced promotion it has the surviving history.
  const freeMs = freeMsOf(contents, keyspace);
  const serves = (chain: Chain): boolean =>
    atMs === Infinity
      ? chain.toMs > freeMs
      : spansOfChain(chain).some(([fromMs, toMs]) => fromMs <= atMs && atMs <= toMs);
  const chained = layoutsOf(contents, keyspace)
    .map((layout) => ({ layout, chains: layout.flatMap((chains) => chains.findLast(serves) ?? []) }))
    .flatMap(({ chains, layout }) => (chains.length === layout.length ? { keyspace, chains } : []))
    .sort((one, other) => reachOf(one) - reachOf(other))
    .at(-1);
  // A copy lacks the writes after it, so it serves only its own time, and the newest state.
  const copy = copiesOf(contents, lifetime).findLast((each) => atMs === Infinity || each.atMs === atMs);
  return chained ?? (copy && { keyspace, copy });
}

/** Chooses the sources for a time. With Infinity, each partition is taken as far as the archive has it. */
export function planAt(contents: Table, atMs: number, names: readonly string[] = []): Plan {
  const chosen = new Map<string, Choice | undefined>();
  for (const lifetime of lifetimesOf(contents, names)) {
    if (atMs <= lifetime.fromMs || atMs > (lifetime.toMs ?? Infinity)) continue;
    // Lifetimes of one name overlap, since they are only bounds. The name is lacking if any of them is.
    const isLacking = chosen.has(lifetime.keyspace) && chosen.get(lifetime.keyspace) === undefined;
    if (!isLacking) chosen.set(lifetime.keyspace, choiceAt(contents, lifetime, atMs));
  }
  return {
    choices: [...chosen.values()].filter((choice) => choice !== undefined),
    lacking: [...chosen].flatMap(([keyspace, choice]) => (choice === undefined ? keyspace : [])),
  };
}

/** The chains, copies and catalog that a restore of the newest state reads. */
export function newestRecords(contents: Table): readonly ArchiveRecord[] {
  const sourcesOf = (choice: Choice): readonly ArchiveRecord[] => ('copy' in choice ? [choice.copy] : choice.chains);
  return [...planAt(contents, Infinity).choices.flatMap(sourcesOf), ...recordsOf(contents, 'catalog').slice(-1)];
}
