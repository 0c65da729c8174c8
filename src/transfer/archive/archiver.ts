/** The archiver: it claims an archive at the cluster, and keeps the archive up to date while it holds the claim (FORMAT.md). */
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import { keepAuditing } from './audit.js';
import { CatalogFollower, checkCluster, completeCatalog } from './catalog.js';
import { Chains, type ChainTuning } from './chains.js';
import { restorableSpans } from './coverage.js';
import { keepExpiring, keepSweeping } from './expiry.js';
import { retentionOf, type WantedRetention } from './retention.js';
import { isDamage, openArchive, type OpenedArchive } from './segments.js';
import { CLAIM_MS, type ArchiveSource, type Catalog, type Report, type Verdict } from './source.js';
import type { ArchiveTarget } from './target.js';
import { ENDED, Tenure, type TenureOptions } from './tenure.js';
import { ArchiveWriter, type WriterTuning } from './writer.js';

export interface Tuning extends WriterTuning, ChainTuning {
  readonly catalogPollMs: number;
  /** The time between two reports, which must be well below CLAIM_MS. */
  readonly reportMs: number;
  /** The time between two checks that the target still has the objects of the newest state. */
  readonly auditMs: number;
}

const MIB = 1024 * 1024;

/** A write is read within 2 s, and stored within 5 s more. An idle cluster costs about five requests a minute. */
export const DEFAULT_TUNING: Tuning = {
  busyMs: 5000,
  idleMs: 20_000,
  objectBytes: 8 * MIB,
  backlogBytes: 64 * MIB,
  fullEvery: 64,
  auditMs: 60_000,
  pollMs: 250,
  idlePollMs: 2000,
  chainMs: 24 * 3_600_000,
  chainBytes: 1024 * MIB,
  catalogPollMs: 250,
  reportMs: CLAIM_MS / 4,
};

/** A standby reads its target again after this many audits, or at once if the target is empty. */
const AUDITS_PER_STANDBY_READ = 10;

export interface ArchiverOptions extends TenureOptions, WantedRetention {
  readonly source: ArchiveSource;
  readonly target: ArchiveTarget;
  /** The age at which the chain of a leaderless partition is renewed, if that is below `Tuning.chainMs`. */
  readonly copyEveryMs?: number | undefined;
  /** Returns a random id of up to 32 digits and lower-case letters. */
  readonly newWriter: () => string;
  readonly tuning?: Partial<Tuning> | undefined;
}

/** A granted claim, with the state of the cluster and of the target after it. */
interface Claim {
  readonly writer: string;
  readonly reports: number;
  readonly catalog: Catalog;
  readonly opened: OpenedArchive;
}

export class Archiver {
  readonly #options: ArchiverOptions;
  readonly #tuning: Tuning;
  #tenure: Tenure;
  #isStopped = false;
  #hasSaidEmpty = false;

  constructor(options: ArchiverOptions) {
    this.#options = options;
    this.#tuning = { ...DEFAULT_TUNING, ...options.tuning };
    this.#tenure = new Tenure(options);
  }

  /** Resolves after `stop`. Outlasts every outage, and rejects only with `archive_of_other_cluster` or `archive_damaged`, or if it has a defect. */
  async run(): Promise<void> {
    while (!this.#isStopped) {
      const tenure = (this.#tenure = new Tenure(this.#options));
      try {
        const claim = await this.#claim(tenure);
        if (claim !== null) await this.#write(tenure, claim);
      } catch (error) {
        // A failed task ends the tenure, and so unwinds the writer with ENDED.
        if (error !== ENDED || tenure.failure !== null) throw tenure.failure ?? error;
      } finally {
        tenure.end();
      }
    }
  }

  /** Makes `run` store what it has read, and give up its claim. */
  stop(): void {
    this.#isStopped = true;
    this.#tenure.end();
  }

  /** Waits as a standby until the cluster grants the claim. Resolves to null if the claim is lost or given up at once. */
  async #claim(tenure: Tenure): Promise<Claim | null> {
    const { clock, newWriter, onNotice, source, target } = this.#options;
    const writer = newWriter();
    const open = async (): Promise<Pick<Claim, 'catalog' | 'opened'>> => {
      const opened = await tenure.retry(`reading ${target.address}`, () =>
        openArchive(target).catch((error: Error) => (isDamage(error) ? error : Promise.reject(error))),
      );
      // Starting anew would delete what the missing object still makes restorable, if it is put back.
      if (isKvorumError(opened))
        throw new KvorumError(
          opened.code,
          `${opened.message}. To go on without it, archive to a new prefix or directory`,
        );
      const catalog = await tenure.retry('reading the catalog', () =>
        completeCatalog(source, opened.contents?.summary),
      );
      if (opened.contents !== null) checkCluster(target.address, opened.contents.summary, catalog);
      return { catalog, opened };
    };
    const ask = ({ contents }: OpenedArchive): Promise<Verdict> =>
      tenure.retry('the report to the cluster', () =>
        this.#report({ writer, archiveId: contents?.summary.id, reports: contents?.summary.reports ?? 0 }),
      );
    let { opened: seen } = await open();
    for (let [said, readMs] = ['', -Infinity]; ; await tenure.sleep(this.#tuning.reportMs / 2)) {
      const verdict = await ask(seen);
      if (this.#checked(verdict) !== null) break;
      if (seen.contents !== null && clock.monotonicMs() - readMs < AUDITS_PER_STANDBY_READ * this.#tuning.auditMs)
        continue;
      // The target is read after the verdict, so it has what the verdict calls stored, unless it is another place.
      [seen, readMs] = [(await open()).opened, clock.monotonicMs()];
      const text = this.#standbyText(seen, verdict.kind === 'standby' ? verdict.storedMs : undefined);
      if (text !== said) onNotice((said = text));
    }
    // The previous archiver may have written until the claim was granted.
    const { catalog, opened } = await open();
    const verdict = this.#checked(await ask(opened));
    if (verdict === null) return null;
    if (opened.lastSequence === 0 && verdict.written === true) {
      await this.#awaitMount(tenure, writer);
      return null;
    }
    this.#hasSaidEmpty = false;
    return { writer, reports: verdict.reports, catalog, opened };
  }

  #standbyText({ contents }: OpenedArchive, storedMs: number | undefined): string {
    const { address } = this.#options.target;
    const reachedMs = contents === null ? 0 : (restorableSpans(contents).at(-1)?.[1] ?? 0);
    // The margin is for a share that shows new files late.
    if (storedMs === undefined || reachedMs > storedMs - this.#tuning.auditMs)
      return `standby: another archiver writes ${address}. This one would go on ${retentionOf(this.#options, contents).text}`;
    const cause =
      contents === null
        ? 'is empty: its mount is missing, or it is another place with the same address'
        : 'lacks the newest objects: it is a copy';
    return `another archiver writes this archive, but ${address} here ${cause}. Nothing is stored here meanwhile. A second archive needs a new prefix or directory`;
  }

  /**
   * Pauses because a target that has held an archive is empty, as when its mount is missing. A new archive there would hide
   * the real one once the mount returns. The claim is given up, since a standby's host may have the mount.
   */
  async #awaitMount(tenure: Tenure, writer: string): Promise<void> {
    const { onNotice, target } = this.#options;
    const trouble = `${target.address} is empty, but has held an archive of this cluster. The archiver waits for its mount. Only if that archive is lost for good, let a new one begin with kvorum archive forget`;
    if (!this.#hasSaidEmpty) onNotice(trouble);
    this.#hasSaidEmpty = true;
    await tenure.retry('the report to the cluster', () => this.#report({ writer, reports: 0, trouble, isLast: true }));
    await tenure.sleep(this.#tuning.reportMs);
  }

  #report(report: Pick<Report, 'reports' | 'writer'> & Partial<Report>): Promise<Verdict> {
    const { source, target } = this.#options;
    return source.report({
      target: target.address,
      server: target.server,
      restorableToMs: null,
      trouble: null,
      isLast: false,
      ...report,
    });
  }

  /** Returns null for a standby. */
  #checked(verdict: Verdict): Extract<Verdict, { kind: 'granted' }> | null {
    if (verdict.kind !== 'foreign') return verdict.kind === 'granted' ? verdict : null;
    const detail = `${this.#options.target.address} is the archive of a clone of this cluster, or of this cluster before its data directories were put back`;
    throw new KvorumError('archive_of_other_cluster', detail);
  }

  async #write(tenure: Tenure, { catalog, opened, reports, writer: id }: Claim): Promise<void> {
    const { clock, copyEveryMs = Infinity, onNotice, source, target } = this.#options;
    const { keepMs, refusal = null, text: keeping } = retentionOf(this.#options, opened.contents);
    // Only a whole chain expires, so a short window needs short chains.
    const tuning = { ...this.#tuning, chainMs: Math.min(this.#tuning.chainMs, keepMs) };
    for (const { message } of opened.damage) onNotice(`${message}; the archive goes on from the state before it`);
    onNotice(`archiving cluster ${catalog.cluster} to ${target.address}, ${keeping}`);
    tenure.warn('retention', refusal);
    const begun = {
      cluster: catalog.cluster,
      historyId: catalog.historyId,
      fromMs: Math.ceil(catalog.completeMs),
      catalogMs: 0,
    };
    const summary = { id, ...(opened.contents?.summary ?? begun), reports, keepMs };
    let claimedMs = clock.monotonicMs();
    const isClaimed = (): boolean => clock.monotonicMs() - claimedMs < CLAIM_MS;
    const writer = new ArchiveWriter({ target, tenure, writer: id, isClaimed, tuning }, opened, summary);
    const chains = new Chains({ source, tenure, writer, tuning, copyEveryMs });
    const follower = new CatalogFollower({
      source,
      tenure,
      writer,
      chains,
      catalogPollMs: tuning.catalogPollMs,
    });
    const report = async (isLast: boolean): Promise<void> => {
      const restorableToMs = writer.isWhole ? writer.restorableToMs : null;
      const askedMs = clock.monotonicMs();
      const verdict = await this.#report({
        writer: id,
        archiveId: summary.id,
        reports: writer.summary.reports,
        restorableToMs,
        trouble: tenure.trouble,
        isLast,
      });
      if (verdict.kind !== 'granted') return tenure.end(); // The next claim tells a successor from a clone.
      claimedMs = askedMs;
      writer.updateSummary({ reports: verdict.reports });
    };
    const keepReporting = async (): Promise<void> => {
      for (await tenure.sleep(tuning.reportMs); !tenure.hasEnded; await tenure.sleep(tuning.reportMs))
        await tenure.retry('the report to the cluster', () => report(false));
    };
    tenure.spawn(keepReporting());
    tenure.spawn(follower.run(target.address));
    tenure.spawn(keepExpiring({ target, tenure, writer, keepMs, isClaimed }));
    tenure.spawn(keepSweeping({ target, tenure, writer, keepMs, isClaimed }));
    tenure.spawn(keepAuditing({ target, tenure, writer, auditMs: tuning.auditMs }));
    await writer.run();
    if (tenure.failure !== null) throw tenure.failure as Error;
    if (!this.#isStopped) return;
    await writer.finish().catch(({ message }: Error) => onNotice(`the last entries are not stored: ${message}`));
    await report(true).catch(() => undefined); // The claim then runs out.
  }
}
