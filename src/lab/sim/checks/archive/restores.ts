import { isKvorumError } from '../../../../base/errors/error.js';
import { objectsOf } from '../../../../transfer/archive/blobs.js';
import { recordsOf, type Contents, type Span } from '../../../../transfer/archive/contents.js';
import { loggedSpans, planAt, restorableSpans } from '../../../../transfer/archive/coverage.js';
import { SEGMENTS } from '../../../../transfer/archive/names.js';
import { backupAt, replayChains, type ReplayOptions } from '../../../../transfer/archive/replay.js';
import type { ReplayedPartition } from '../../../../transfer/archive/replayed-partition.js';
import { SKEW_MS_MAX } from '../../../../transfer/archive/timeline.js';
import { isDamage, openArchive } from '../../../../transfer/archive/segments.js';
import { surveyArchive } from '../../../../transfer/archive/survey.js';
import { assertDefined } from '../../../../base/assert.js';
import type { Prng } from '../../../../base/prng.js';
import type { Scheduler } from '../../../../base/scheduler.js';
import { KvStateMachine } from '../../../../state-machine/index.js';
import { SimulatedFileSystem } from '../../../../storage/memory/simulated-file-system.js';
import { RunHost, RunStore } from '../../../../storage/runs/index.js';
import type { ArchiveStatistics } from '../../clients/archive/statistics.js';
import { frozenTarget, type BucketVersion, type Objects } from '../../clients/archive/target.js';
import { chance, pick } from '../../plan/random.js';
import { Violation } from '../../world/types.js';
import { RIGHT_MS } from '../mixed/clocks.js';
import type { DeltaHistories } from './deltas.js';
import type { PartitionHistories } from './histories.js';
import { checkMovedOnce, type MoveHistories } from './moves.js';

/** The restores of one world from intact archives, and from damaged ones. */
const MOMENTS = 24;
const DAMAGES = 4;
/** The restores during moves, and the most by which the second keyspace is replayed further or less far, as for the newest state. */
const MOVES = { restores: 16, apartMs: 60 } as const;

/** Restores run after the world, so their stores need no time. Longer timers only tidy up. */
const AT_ONCE: Scheduler = {
  nextTurn: (task) => void Promise.resolve().then(task),
  every: () => () => undefined,
  after(delayMs, task) {
    let isDue = delayMs < 1000;
    void Promise.resolve().then(() => isDue && task());
    return () => void (isDue = false);
  },
};

/** The archive at one time. */
interface Version extends BucketVersion {
  readonly contents: Contents;
}

/** A restore of the named keyspaces, or of all if `names` is empty. */
interface Moment {
  readonly atMs: number;
  readonly names: readonly string[];
  /** A true time by which the moment had passed. */
  readonly passedMs: number;
}

export async function contentsOf(objects: Objects): Promise<Contents | null> {
  return (await openArchive(frozenTarget(objects))).contents;
}

function includes(spans: readonly Span[], fromMs: number, toMs = fromMs): boolean {
  return spans.some(([from, to]) => from <= fromMs && toMs <= to);
}

export interface RestoreChecksOptions {
  readonly histories: PartitionHistories;
  readonly deltas: DeltaHistories;
  readonly moves: MoveHistories;
  readonly keepMs: number;
  readonly prng: Prng;
  readonly statistics: ArchiveStatistics;
  /** The cluster time at which the faults ended. */
  readonly healedMs: number;
}

/** Checks the versions that a bucket has had against the partitions' histories. */
export class RestoreChecks {
  readonly #options: RestoreChecksOptions;
  #versions: readonly Version[] = [];

  constructor(options: RestoreChecksOptions) {
    this.#options = options;
  }

  /** Throws Violation. */
  async check(buckets: readonly BucketVersion[]): Promise<void> {
    const { prng } = this.#options;
    const versions: Version[] = [];
    for (const bucket of buckets) {
      const contents = await contentsOf(bucket.objects).catch(unexpected('archive-restorable'));
      if (contents === null) throw new Violation('archive-keeps', 'a bucket with a stored segment has no archive');
      this.#checkKept(versions.at(-1)?.contents ?? contents, contents);
      versions.push({ ...bucket, contents });
    }
    this.#versions = versions;
    this.#checkEnds(versions);
    for (let [draws, done] = [0, 0]; versions.length > 0 && draws < 10 * MOMENTS && done < MOMENTS; draws++) {
      const version = pick(prng, versions);
      const moment = this.#drawMoment(version, versions);
      if (moment === null) continue;
      await this.#restore(version, moment, done === 0).catch(unexpected('archive-restorable'));
      if (done++ < DAMAGES) await this.#restoreDamaged(version, moment).catch(unexpected('damage-named'));
    }
    for (let left = this.#options.moves.all.length > 0 ? MOVES.restores : 0; left > 0; left--)
      await this.#restoreMove().catch(unexpected('restore-moved-once'));
  }

  /** Restores both keyspaces of a move at about its time. */
  async #restoreMove(): Promise<void> {
    const { moves, prng, statistics } = this.#options;
    const { fromMs, move, toMs } = pick(prng, moves.all);
    const atMs = prng.between(fromMs, toMs + MOVES.apartMs / 4) + 1;
    const apartMs = chance(prng, 0.5) ? 0 : prng.between(0, 2 * MOVES.apartMs) - MOVES.apartMs;
    const sides = [
      [move.from, atMs],
      [move.to, atMs + apartMs],
    ] as const;
    const serves = ({ contents, wasFreed }: Version): boolean =>
      !wasFreed && sides.every(([name, ms]) => includes(restorableSpans(contents, [name]), ms));
    const version = this.#versions.find(serves);
    if (version === undefined) return;
    const { options } = replayOf(version);
    const partitions: ReplayedPartition[] = [];
    for (const [name, ms] of sides) {
      const chains = planAt(version.contents, ms, [name]).choices.flatMap((choice) =>
        'chains' in choice ? choice.chains : [],
      );
      if (chains.length === 0) return;
      partitions.push(...(await replayChains(chains, ms, options)));
    }
    // A snapshot does not tell whether it is before a move or after it.
    const isAfterSnapshot = partitions.some(
      ({ chain }) => chain.snapshotIndex > 0 && chain.fromMs + SKEW_MS_MAX >= fromMs,
    );
    if (apartMs !== 0 && isAfterSnapshot) return;
    checkMovedOnce(move, partitions, `with ${sides.map((side) => side.join(' at ')).join(' and ')}`);
    statistics.movesRestored++;
  }

  /** A time that was restorable stays so while it is in the window, and the last one always. */
  #checkKept(before: Contents, after: Contents): void {
    const { histories, keepMs } = this.#options;
    // A rewind takes the times inside it back, since the archiver learns of them later.
    const spans = loggedSpans(after);
    const lastMs = spans.at(-1)?.[1] ?? 0;
    if (lastMs > histories.latestMs + RIGHT_MS) throw new Violation('archive-restorable', `${lastMs} is in the future`);
    for (const [fromMs, toMs] of restorableSpans(before)) {
      const startMs = Math.max(fromMs, lastMs - keepMs);
      if (startMs > toMs || includes(spans, startMs, toMs)) continue;
      throw new Violation('archive-keeps', `${startMs} to ${toMs} was restorable, and now only ${spans.join('; ')}`);
    }
  }

  #checkEnds(versions: readonly Version[]): void {
    const { statistics } = this.#options;
    const chains = versions.flatMap(({ contents }) => recordsOf(contents, 'chain'));
    for (const { cursor, end } of new Map(chains.map((chain) => [chain.id, chain])).values()) {
      statistics.chainsRenewed += Number(end === 'renewed');
      statistics.chainsReplaced += Number(end === 'replaced' || end === 'split' || end === 'dropped');
      // These worlds have no forced promotions.
      if (end === 'diverged') throw new Violation('archive-continues', `${cursor.group} is said to have lost entries`);
    }
  }

  /**
   * Prefers the ends of spans and of chains, and the times beside writes. Most restores are of one keyspace, since amid
   * faults some other one often has a gap. Returns null if the drawn keyspace has no restorable time.
   */
  #drawMoment({ contents, wasFreed }: Version, versions: readonly Version[]): Moment | null {
    const { deltas, histories, keepMs, prng } = this.#options;
    const all = recordsOf(contents, 'chain');
    const names = all.length === 0 || chance(prng, 0.3) ? [] : [pick(prng, all).place.keyspace];
    const chains = all.filter(({ place }) => names.every((name) => name === place.keyspace));
    // A full bucket is freed before its contents can say so. The window must then be whole, and nothing before it.
    const windowMs = wasFreed ? (restorableSpans(contents).at(-1)?.[1] ?? 0) - keepMs : 0;
    const summary = { ...contents.summary, fromMs: Math.max(contents.summary.fromMs, windowMs) };
    const spans = restorableSpans({ ...contents, summary }, names);
    if (spans.length === 0) return null;
    const edges = (): number[] =>
      chains.flatMap(({ cursor }) => (cursor.vector === undefined ? histories : deltas).edgesOf(cursor.group));
    const ends = (): number[] => chains.flatMap(({ fromMs, toMs }) => [fromMs, toMs, toMs + 1]);
    const times = pick(prng, [() => spans.flat(), ends, edges, edges])().filter((each) => includes(spans, each));
    const [fromMs, toMs] = pick(prng, spans);
    const atMs = times.length > 0 ? pick(prng, times) : fromMs + prng.between(0, toMs - fromMs);
    const passed = versions.find((each) => each.contents.summary.catalogMs > atMs + RIGHT_MS);
    return { atMs, names, passedMs: passed?.storedMs ?? Infinity };
  }

  /** The true time at which the bucket first had a chain as complete for `atMs`. */
  #completeMsOf(chain: string, atMs: number): number {
    const isComplete = ({ contents }: Version): boolean =>
      recordsOf(contents, 'chain').some(({ id, toMs }) => id === chain && toMs >= atMs);
    return this.#versions.find(isComplete)?.storedMs ?? Infinity;
  }

  async #restore(
    { contents, objects }: Pick<Version, 'contents' | 'objects'>,
    moment: Moment,
    asBackup: boolean,
  ): Promise<void> {
    const { deltas, healedMs, histories, statistics } = this.#options;
    const { atMs, names, passedMs } = moment;
    const { choices, lacking } = planAt(contents, atMs, names);
    if (lacking.length > 0) throw new Violation('archive-restorable', `${atMs} is listed, and lacks ${lacking.join()}`);
    const chains = choices.flatMap((choice) => ('chains' in choice ? choice.chains : []));
    const groups = chains.map(({ cursor }) => cursor.group);
    histories.checkChoice(groups, atMs, names);
    const { options, stores } = replayOf({ contents, objects });
    for (const [at, partition] of (await replayChains(chains, atMs, options)).entries()) {
      statistics.partitionsCompared++;
      if (partition.reader === null) {
        await deltas.checkState(partition, atMs, this.#completeMsOf(partition.chain.id, atMs));
        continue;
      }
      await partition.flush();
      const store = assertDefined(stores[at], 'each chain has a store');
      const { meta } = assertDefined(store.mark, 'a snapshot was installed');
      const { cursor, id } = partition.chain;
      const digest = KvStateMachine.open(store, meta).digest();
      histories.checkState(cursor.group, digest, atMs, passedMs, this.#completeMsOf(id, atMs));
    }
    const saved = asBackup ? choices : [];
    try {
      for await (const _frames of backupAt(saved, atMs, { ...options, isForRestore: true, withUsers: true }));
    } catch (error) {
      // Skewed clocks hide whether a move precedes a recent snapshot, and the time is then refused (src/transfer/archive/FORMAT.md).
      const isRecent = chains.some(({ fromMs, snapshotIndex }) => snapshotIndex > 0 && fromMs + 2 * SKEW_MS_MAX > atMs);
      if (!isRecent || !isKvorumError(error) || !error.message.includes('its place is unknown')) throw error;
      return;
    }
    statistics.moments++;
    statistics.momentsAmidFaults += Number(atMs <= healedMs);
  }

  /** Damages one object. A restore is then right or names damage, and the times that a survey lists are restored. */
  async #restoreDamaged(intact: Version, moment: Moment): Promise<void> {
    const { prng, statistics } = this.#options;
    const { atMs, names } = moment;
    const objects = new Map(intact.objects);
    const { choices } = planAt(intact.contents, atMs, names);
    const blobs = choices.flatMap((choice) =>
      'copy' in choice ? choice.copy.blob : choice.chains.flatMap(({ snapshot }) => snapshot ?? []),
    );
    const segments = [...objects.keys()].filter((name) => name.startsWith(SEGMENTS));
    const name = pick(prng, blobs.length > 0 && chance(prng, 0.3) ? blobs.flatMap(objectsOf) : segments.slice(-12));
    const bytes = new Uint8Array(objects.get(name) ?? []);
    const at = prng.between(0, Math.max(0, bytes.length - 1));
    const how = pick(prng, ['flip', 'flip', 'cut', 'delete']);
    bytes[at] = (bytes[at] ?? 0) ^ (1 << prng.between(0, 7));
    if (how === 'delete') objects.delete(name);
    else objects.set(name, how === 'cut' ? bytes.subarray(0, at) : bytes);
    const refused = (error: unknown): null => {
      if (!isDamage(error)) throw error;
      statistics.damageRefused++;
      return null;
    };
    const opened = await contentsOf(objects).catch(refused);
    if (opened === null) return;
    if (includes(restorableSpans(opened, names), atMs))
      await this.#restore({ contents: opened, objects }, moment, false).then(
        () => statistics.damageSurvived++,
        refused,
      );
    const { contents } = await surveyArchive(frozenTarget(objects), { contents: opened, damage: [] }, () => undefined);
    const lastMs = restorableSpans(contents, names).at(-1)?.[1];
    if (lastMs !== undefined)
      await this.#restore({ contents, objects }, { atMs: lastMs, names, passedMs: Infinity }, false);
  }
}

function unexpected(invariant: string): (error: Error) => never {
  return (error) => {
    throw error instanceof Violation ? error : new Violation(invariant, `a restore fails with ${error.stack}`);
  };
}

/** The options of a replay in memory, and the stores that it has opened. */
function replayOf({ contents, objects }: Pick<Version, 'contents' | 'objects'>): {
  options: ReplayOptions;
  stores: RunStore[];
} {
  const fs = new SimulatedFileSystem();
  const host = new RunHost({ fs, scheduler: AT_ONCE, jobs: 'none' });
  const stores: RunStore[] = [];
  const newStore = (): RunStore => {
    fs.makeDirSync(`/${stores.length}`);
    stores.push(new RunStore(host, `/${stores.length}`));
    return assertDefined(stores.at(-1), 'the store was added');
  };
  const options: ReplayOptions = { target: frozenTarget(objects), contents, newStore };
  return { options, stores };
}
