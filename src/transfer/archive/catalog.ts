import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { SavedLibrary } from '../backup/format/documents.js';
import { keyspaceIn, type SavedKeyspace } from '../backup/format/settings.js';
import { KvorumError } from '../../base/errors/error.js';
import { utcText } from '../../base/time-text.js';
import { DROPS_MAX } from '../../replica/control/metadata/archive-notes.js';
import type { Chains } from './chains.js';
import { recordsOf, type CatalogDocument, type Summary } from './contents.js';
import { freeMsOf } from './coverage.js';
import { unseenAfter } from './retention.js';
import type { ArchiveSource, Catalog } from './source.js';
import type { Followed } from './succession.js';
import type { Tenure } from './tenure.js';
import type { ArchiveWriter } from './writer.js';

export interface CatalogOptions {
  readonly source: ArchiveSource;
  readonly tenure: Tenure;
  readonly writer: ArchiveWriter;
  readonly chains: Chains;
  /** The time between two reads of the catalog. */
  readonly catalogPollMs: number;
}

/** A cluster whose time is this far behind the archive's will not catch up soon. */
const BEHIND_MS = 60_000;

function hasLeader({ options: { engine } }: SavedKeyspace): boolean {
  return engine === 'raft' || engine === 'semisync';
}

function partitionsOf({ options: { partitions = 1 } }: SavedKeyspace): number {
  return Number(partitions);
}

/** Throws `archive_of_other_cluster` unless the archive is that of the catalog's cluster. */
export function checkCluster(address: string, archived: Summary, { cluster, historyId }: Catalog): void {
  const isKnown = historyId !== null && archived.historyId !== null;
  if (cluster === archived.cluster && (!isKnown || historyId === archived.historyId)) return;
  const whose =
    cluster === archived.cluster
      ? `another cluster named ${cluster}, or this one before a recovery`
      : `cluster ${archived.cluster}`;
  throw new KvorumError('archive_of_other_cluster', `${address} is the archive of ${whose}`);
}

/** Follows the keyspaces, users and libraries of the cluster. */
export class CatalogFollower {
  readonly #options: CatalogOptions;
  #libraries: { readonly revision: number; readonly functions: readonly SavedLibrary[] } | null = null;
  /** The monotonic time at which this tenure has read the catalog of the summary's `catalogMs`. */
  #readMs: number | null = null;
  /** That of the last hurry which was obeyed. */
  #hurryUntilMs = 0;

  constructor(options: CatalogOptions) {
    this.#options = options;
  }

  async run(address: string): Promise<void> {
    const { catalogPollMs, source, tenure, writer } = this.#options;
    for (; !tenure.hasEnded; await tenure.pause(catalogPollMs)) {
      const catalog = await tenure.retry('reading the catalog', () => completeCatalog(source, writer.summary));
      checkCluster(address, writer.summary, catalog);
      this.#obeyHurry(catalog);
      this.#recordRewind(catalog);
      const { catalogMs } = writer.summary;
      const ahead = `the archive reaches to ${utcText(catalogMs)}, which the cluster's clock has not reached, so --at cannot restore the present. Correct that clock, or if it is right, archive to a new prefix or directory`;
      tenure.warn('time', catalog.completeMs < catalogMs - BEHIND_MS ? ahead : null);
      if (catalog.completeMs > catalogMs) await this.#record(catalog);
      else this.#follow(catalog, catalogMs); // The chains go on while a clock is behind.
    }
  }

  #obeyHurry({ completeMs, hurryUntilMs = 0 }: Catalog): void {
    const leftMs = hurryUntilMs - completeMs;
    // A hurry that was asked for under a wrong clock must not last.
    if (hurryUntilMs === this.#hurryUntilMs || leftMs <= 0 || leftMs >= BEHIND_MS) return;
    this.#hurryUntilMs = hurryUntilMs;
    this.#options.writer.hurry(Math.floor(completeMs));
    this.#options.tenure.hurry(leftMs);
  }

  /** Lists a rewind that has changed keys, so that its abandoned state can be found, and no time inside it is restored. */
  #recordRewind({ rewind }: Catalog): void {
    const { writer } = this.#options;
    const { abandonedMs: beforeMs = null, atMs = 0, endedMs: untilMs = null, keyspaces = [] } = rewind ?? {};
    if (beforeMs === null || (untilMs ?? Infinity) < writer.summary.fromMs) return;
    const id = `rewind-${beforeMs}`;
    const record = {
      kind: 'deletion',
      id,
      action: 'rewind',
      detail: `to ${utcText(atMs)}`,
      keyspaces,
      beforeMs,
      untilMs,
    } as const;
    if (!isDeepStrictEqual(writer.records.get(id), record)) writer.put(record, untilMs ?? 0);
  }

  #follow({ settings }: Pick<Catalog, 'settings'>, nowMs: number): void {
    const { chains, writer } = this.#options;
    const lifetimes = recordsOf(writer, 'lifetime');
    const followed = Object.entries(settings.keyspaces).map(([keyspace, saved]): Followed => {
      const lifetime = lifetimes.find((each) => each.keyspace === keyspace && each.toMs === null);
      const freeMs = freeMsOf(writer, keyspace);
      return { keyspace, partitions: partitionsOf(saved), lifetime, freeMs };
    });
    chains.follow(followed, nowMs);
  }

  async #record(catalog: Catalog): Promise<void> {
    const {
      completeMs,
      drops,
      historyId,
      hurryUntilMs: hurriedMs = 0,
      librariesRevision: revision,
      settings,
    } = catalog;
    const { source, tenure, writer } = this.#options;
    const [nowMs, readMs] = [Math.floor(completeMs), tenure.options.clock.monotonicMs()];
    // The chains do not wait for the target, and the lifetimes only count once `catalogMs` has passed their start.
    await this.#recordLifetimes({ drops, settings }, nowMs);
    this.#follow({ settings }, nowMs);
    if (this.#libraries?.revision !== revision)
      this.#libraries = {
        revision,
        functions: await tenure.retry('reading the libraries', () => source.libraries()),
      };
    const document: CatalogDocument = { settings, functions: this.#libraries.functions };
    const json = Buffer.from(JSON.stringify(document));
    const sha256 = createHash('sha256').update(json).digest('hex');
    const last = recordsOf(writer, 'catalog').at(-1);
    if (last?.sha256 !== sha256 || writer.isLost(last.id))
      await writer.addBlob([json], (blob) =>
        writer.put({ kind: 'catalog', id: writer.newId(), atMs: nowMs, sha256, blob }, nowMs),
      );
    const unseen = unseenAfter(writer.summary, nowMs, readMs - (this.#readMs ?? readMs));
    this.#readMs = readMs;
    writer.updateSummary({ historyId: writer.summary.historyId ?? historyId, catalogMs: nowMs, hurriedMs, unseen });
  }

  async #recordLifetimes({ drops, settings }: Pick<Catalog, 'drops' | 'settings'>, nowMs: number): Promise<void> {
    const { source, tenure, writer } = this.#options;
    const { catalogMs, dropRevision = 0 } = writer.summary;
    const alive = recordsOf(writer, 'lifetime').filter(({ toMs }) => toMs === null);
    const dropped = catalogMs === 0 ? [] : drops.filter(({ revision }) => revision > dropRevision);
    const ended = alive.filter(({ hasLeader: hadLeader, keyspace, lineage }) => {
      const saved = keyspaceIn(settings.keyspaces, keyspace);
      if (saved === undefined || dropped.some((drop) => drop.keyspace === keyspace)) return true;
      return hasLeader(saved) !== hadLeader || (lineage !== null && (saved.lineage ?? lineage) !== lineage);
    });
    const added = Object.entries(settings.keyspaces).filter(
      ([name]) => !alive.some((lifetime) => lifetime.keyspace === name && !ended.includes(lifetime)),
    );
    // The first drop of a name has ended its known lifetime. Any other drop is of a keyspace that no catalog has shown.
    const names = dropped.map(({ keyspace }) => keyspace);
    const unseen = new Set(
      names.filter((name, at) => names.indexOf(name) < at || !ended.some(({ keyspace }) => keyspace === name)),
    );
    // A full list may have lost drops, so every new keyspace may have had a predecessor.
    if (dropped.length >= DROPS_MAX) for (const [name] of added) unseen.add(name);
    if (ended.length + unseen.size > 0) {
      // The catalog may show a drop that is later than its own time, but not later than that of the next one.
      const next = await tenure.retry('reading the catalog', () => completeCatalog(source));
      const toMs = Math.max(Math.ceil(next.completeMs), nowMs);
      for (const lifetime of ended) writer.put({ ...lifetime, toMs, seenMs: catalogMs }, toMs + 1);
      // An unseen keyspace has no chains, so its lifetime is a gap.
      for (const keyspace of unseen) {
        const known = { keyspace, lineage: null, hasLeader: true };
        writer.put({ kind: 'lifetime', id: writer.newId(), ...known, fromMs: catalogMs, toMs }, toMs + 1);
      }
    }
    for (const [keyspace, saved] of added) {
      const known = { keyspace, lineage: saved.lineage ?? null, hasLeader: hasLeader(saved) };
      writer.put({ kind: 'lifetime', id: writer.newId(), ...known, fromMs: catalogMs, toMs: null }, nowMs);
    }
    writer.updateSummary({ dropRevision: Math.max(dropRevision, drops.at(-1)?.revision ?? 0) });
  }
}

/** Rejects unless the catalog is known to be current, and can be compared with the `archived` one. */
export async function completeCatalog(source: ArchiveSource, archived?: Summary): Promise<Catalog> {
  const catalog = await source.catalog();
  // A replica may have yet to learn the id, but a cluster in memory never has one.
  if (catalog.historyId === null && catalog.cluster === archived?.cluster && archived.historyId !== null)
    throw new KvorumError('busy', 'The target is the archive of a cluster with a history id, and this one states none');
  if (catalog.completeMs === 0) throw new KvorumError('no_leader', 'The system group has no quorum');
  return catalog;
}
