/** The contents of an archive while its archiver goes on writing. */
import type { Clock } from '../../base/clock.js';
import { KvorumError } from '../../base/errors/error.js';
import type { Scheduler } from '../../base/scheduler.js';
import { utcText } from '../../base/time-text.js';
import { withSegment, type Contents } from '../archive/contents.js';
import { loggedSpans } from '../archive/coverage.js';
import { segmentName } from '../archive/names.js';
import { isDamage, openArchive, readSegment, type Segment } from '../archive/segments.js';
import type { ArchiveTarget } from '../archive/target.js';
import { SKEW_MS_MAX } from '../archive/timeline.js';
import type { RevertTarget } from './target.js';

const POLL_MS = 20;
const HURRY_EVERY_MS = 1000;
/** Without a next segment for this long, a standby may have taken over, whose segments have other names. */
const RELIST_MS = 4000;
/** The wait for an archive that makes no progress. A standby takes over within 10 s, and may have to read much. */
const PATIENCE_MS = 45_000;
/** An archive that has passed a hurry by this much must show it, whichever replica its archiver reads. */
const HURRY_SEEN_MS = 2 * SKEW_MS_MAX;

export interface Timing {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly scheduler: Pick<Scheduler, 'after'>;
}

export class ArchiveTail {
  readonly target: ArchiveTarget;
  #contents: Contents;
  /** The last segment that was read, which a follower is about to ask for. */
  #last: readonly [name: string, segment: Segment] | null = null;

  constructor(target: ArchiveTarget, contents: Contents) {
    this.target = target;
    this.#contents = contents;
  }

  get contents(): Contents {
    return this.#contents;
  }

  /** The last time up to which the archive has every write of the keyspaces. */
  reachOf(keyspaces: readonly string[]): number {
    return loggedSpans(this.#contents, keyspaces).at(-1)?.[1] ?? 0;
  }

  async read(name: string): Promise<Segment> {
    return this.#last?.[0] === name ? this.#last[1] : await readSegment(this.target, name);
  }

  /** Reads the next segment by its name, since a listing of a bucket takes many requests. Resolves to whether there was one. */
  async #extend(): Promise<boolean> {
    const { records, segments } = this.#contents;
    const { last = 0, writer = '' } = segments.at(-1) ?? {};
    const name = segmentName({ sequence: last + 1, writer });
    const segment = await readSegment(this.target, name).catch((error: Error) =>
      isDamage(error) ? null : Promise.reject(error),
    );
    if (segment === null) return false;
    this.#last = [name, segment];
    this.#contents = {
      summary: segment.summary,
      records: new Map([
        ...(segment.segments === undefined ? records : []),
        ...segment.records.map((each) => [each.id, each] as const),
      ]),
      segments: withSegment(segment.segments ?? segments, writer, last + 1),
    };
    return true;
  }

  /**
   * Waits until the archive has every write of the keyspaces up to `atMs`, and hurries the archiver meanwhile. Rejects with
   * `archive_behind` if no archiver runs, or the archive makes no progress.
   */
  async reach(
    atMs: number,
    keyspaces: readonly string[],
    cluster: Pick<RevertTarget, 'hurry'>,
    { clock, scheduler }: Timing,
  ): Promise<void> {
    let [hurriedMs, reachedMs, readMs] = [-Infinity, this.reachOf(keyspaces), clock.monotonicMs()];
    for (let progressMs = readMs; reachedMs < atMs;) {
      const nowMs = clock.monotonicMs();
      const isHurryDue = nowMs - hurriedMs >= HURRY_EVERY_MS;
      if (isHurryDue) hurriedMs = nowMs;
      const isRunning = !isHurryDue || (await cluster.hurry());
      if (await this.#extend()) readMs = nowMs;
      else if (!isRunning || nowMs - readMs >= RELIST_MS) {
        this.#contents = (await openArchive(this.target)).contents ?? this.#contents;
        readMs = clock.monotonicMs();
      } else await new Promise<void>((resolve) => scheduler.after(POLL_MS, resolve));
      const beforeMs = reachedMs;
      reachedMs = this.reachOf(keyspaces);
      if (reachedMs > beforeMs) progressMs = clock.monotonicMs();
      else if (!isRunning || clock.monotonicMs() - progressMs > PATIENCE_MS) throw this.#behind(reachedMs, isRunning);
    }
  }

  /**
   * Rejects with `archive_of_other_cluster` if the archive grows, but from another cluster. A clone has the name and the history id
   * of its original, so the command hurries its cluster, and looks for that in the archive. Rejects like `reach` too.
   */
  async checkOwner(
    keyspaces: readonly string[],
    cluster: Pick<RevertTarget, 'catalog' | 'hurry'>,
    timing: Timing,
  ): Promise<void> {
    const { completeMs: startMs } = await cluster.catalog();
    // An archiver of 0.9 notes no hurry, and neither does one whose archive is ahead of a corrected clock.
    if (this.#contents.summary.hurriedMs === undefined || this.#contents.summary.catalogMs > startMs + SKEW_MS_MAX)
      return;
    await cluster.hurry();
    const { completeMs, hurryUntilMs } = await cluster.catalog();
    do {
      await this.reach(Math.max(completeMs, this.#contents.summary.catalogMs + 1), keyspaces, cluster, timing);
      const { hurriedMs = 0 } = this.#contents.summary;
      if (hurriedMs > startMs || hurriedMs === hurryUntilMs) return;
    } while (this.#contents.summary.catalogMs <= completeMs + HURRY_SEEN_MS);
    const detail = `${this.target.address} is being written from another cluster, which is a clone of this one or its original. Nothing was changed. Check --node and the archive's address`;
    throw new KvorumError('archive_of_other_cluster', detail);
  }

  #behind(reachedMs: number, isRunning: boolean): KvorumError {
    const reach = reachedMs === 0 ? 'has no complete state yet' : `has the writes only up to ${utcText(reachedMs)}`;
    const cause = isRunning
      ? 'makes no progress: kvorum doctor names its error. If there is none, this is a copy of the archive, or its archiver is of 0.9'
      : 'no archiver runs: start kvorum archive run';
    return new KvorumError('archive_behind', `${this.target.address} ${reach}, and ${cause}`);
  }
}
