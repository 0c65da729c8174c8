/** The contents of an archive while its archiver goes on writing. */
import type { Clock } from '../../base/clock.js';
import { KvorumError } from '../../base/errors/error.js';
import type { Scheduler } from '../../base/scheduler.js';
import { utcText } from '../../base/time-text.js';
import { readAheadFor } from '../archive/blobs.js';
import { withSegment, type Contents } from '../archive/contents.js';
import { loggedSpans } from '../archive/coverage.js';
import { segmentName } from '../archive/names.js';
import { bytesOfSegment, isDamage, openArchive, readSegment, type Segment } from '../archive/segments.js';
import type { ArchiveTarget } from '../archive/target.js';
import { SKEW_MS_MAX } from '../archive/timeline.js';
import type { RevertTarget } from './target.js';

const POLL_MS = 20;
/** A hurry that has caused no segment is repeated after this time. The end of the archive counts as known for as long. */
const HURRY_EVERY_MS = 1000;
/** One round trip gets the next segment, and shows that it is the last. */
const PROBES_MIN = 2;
/** Without a next segment for this long, a standby may have taken over, whose segments have other names. */
const RELIST_MS = 4000;
/** The wait for an archive that makes no progress. A standby takes over within 10 s, and may have to read much. */
const PATIENCE_MS = 45_000;
/** An archive that has passed a hurry by this much must show it, whichever replica its archiver reads. */
const HURRY_SEEN_MS = 2 * SKEW_MS_MAX;

export interface Timing {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly scheduler: Pick<Scheduler, 'after'>;
  /** Gets permanent lines, and passing ones, whose text is asked for only when one is due. */
  readonly progress?: { line(text: string): void; show(text: () => string): void };
}

export class ArchiveTail {
  readonly target: ArchiveTarget;
  #contents: Contents;
  /** How many of the next segments are asked for at once. */
  #probes = PROBES_MIN;
  /** The monotonic times at which the next segment was absent, and of a hurry whose segment is still to come. */
  #absentMs = -Infinity;
  #hurriedMs = -Infinity;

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

  /** Reads the next segments by their names, since a listing of a bucket takes many requests. Resolves to whether there was one. */
  async #extend({ clock }: Timing): Promise<boolean> {
    const { last = 0, writer = '' } = this.#contents.segments.at(-1) ?? {};
    const probes = Array.from({ length: this.#probes }, (_, at) =>
      readSegment(this.target, segmentName({ sequence: last + 1 + at, writer })).catch((error: Error) =>
        isDamage(error) ? null : Promise.reject(error),
      ),
    );
    const answers = await Promise.all(probes);
    const found = answers.slice(0, [...answers, null].indexOf(null)) as readonly Segment[];
    for (const [at, { records, segments, summary }] of found.entries()) {
      this.#contents = {
        summary,
        records: new Map([
          ...(segments === undefined ? this.#contents.records : []),
          ...records.map((each) => [each.id, each] as const),
        ]),
        segments: withSegment(segments ?? this.#contents.segments, writer, last + 1 + at),
      };
      this.#hurriedMs = -Infinity;
    }
    this.#absentMs = found.length < answers.length ? clock.monotonicMs() : -Infinity;
    const most = readAheadFor(Math.max(0, ...found.map(bytesOfSegment)));
    this.#probes = Math.max(PROBES_MIN, Math.min(2 * found.length, most));
    return found.length > 0;
  }

  async #hurry(cluster: Pick<RevertTarget, 'hurry'>, { clock }: Timing): Promise<boolean> {
    const isRunning = await cluster.hurry();
    if (isRunning) this.#hurriedMs = clock.monotonicMs();
    return isRunning;
  }

  /**
   * Waits until the archive has every write of the keyspaces up to `atMs`, and hurries the archiver if the next segment is absent.
   * Rejects with `archive_behind` if no archiver runs, or the archive makes no progress.
   */
  async reach(
    atMs: number,
    keyspaces: readonly string[],
    cluster: Pick<RevertTarget, 'hurry'>,
    timing: Timing,
  ): Promise<void> {
    const { clock, progress, scheduler } = timing;
    let [reachedMs, readMs] = [this.reachOf(keyspaces), clock.monotonicMs()];
    for (let progressMs = readMs; reachedMs < atMs;) {
      const nowMs = clock.monotonicMs();
      progress?.show(() => `waiting for the archive, which ${reachText(reachedMs)}`);
      const isHurryDue = nowMs - this.#absentMs < HURRY_EVERY_MS && nowMs - this.#hurriedMs >= HURRY_EVERY_MS;
      const isRunning = !isHurryDue || (await this.#hurry(cluster, timing));
      if (await this.#extend(timing)) readMs = nowMs;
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
    // An archiver notes no hurry while its archive is ahead of a corrected clock.
    if (this.#contents.summary.catalogMs > startMs + SKEW_MS_MAX) return;
    await this.#hurry(cluster, timing);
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
    const cause = isRunning
      ? 'makes no progress: kvorum doctor names its error. If there is none, this is a copy of the archive'
      : 'no archiver runs: start kvorum archive run';
    return new KvorumError('archive_behind', `${this.target.address} ${reachText(reachedMs)}, and ${cause}`);
  }
}

function reachText(reachedMs: number): string {
  return reachedMs === 0 ? 'has no complete state yet' : `has the writes only up to ${utcText(reachedMs)}`;
}
