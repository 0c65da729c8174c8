import { objectsOf } from '../../../../archive/blobs.js';
import { recordsOf, type Contents } from '../../../../archive/contents.js';
import { planAt, restorableSpans, type Span } from '../../../../archive/coverage.js';
import { SEGMENTS } from '../../../../archive/objects.js';
import { backupAt, replayChains, type ReplayOptions } from '../../../../archive/replay.js';
import { isDamage, openArchive } from '../../../../archive/segments.js';
import { surveyArchive } from '../../../../archive/survey.js';
import { assertDefined } from '../../../../base/assert.js';
import type { Prng } from '../../../../base/prng.js';
import type { Scheduler } from '../../../../base/scheduler.js';
import { KvStateMachine } from '../../../../state-machine/index.js';
import { SimulatedFileSystem } from '../../../../storage/memory/simulated-file-system.js';
import { RunHost, RunStore } from '../../../../storage/runs/index.js';
import type { ArchiveStatistics } from '../../clients/archive/statistics.js';
import { frozenTarget, type Objects } from '../../clients/archive/target.js';
import { chance, pick } from '../../plan/random.js';
import { Violation } from '../../world/types.js';
import type { PartitionHistories } from './histories.js';

/** The restores of one world from intact archives, and from damaged ones. */
const MOMENTS = 14;
const DAMAGES = 4;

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

/** The bucket at one time. */
interface Version {
  readonly objects: Objects;
  readonly contents: Contents;
  readonly spans: readonly Span[];
}

export async function versionOf(objects: Objects): Promise<Version | null> {
  const { contents } = await openArchive(frozenTarget(objects));
  return contents && { objects, contents, spans: restorableSpans(contents) };
}

export interface RestoreChecksOptions {
  readonly histories: PartitionHistories;
  readonly keepMs: number;
  readonly prng: Prng;
  readonly statistics: ArchiveStatistics;
  /** The cluster time at which the faults ended. */
  readonly healedMs: number;
}

/** Checks the versions that a bucket has had against the partitions' histories. */
export class RestoreChecks {
  readonly #options: RestoreChecksOptions;

  constructor(options: RestoreChecksOptions) {
    this.#options = options;
  }

  /** Throws Violation. */
  async check(buckets: readonly Objects[]): Promise<void> {
    const { prng } = this.#options;
    const versions: Version[] = [];
    for (const objects of buckets) {
      const version = await versionOf(objects).catch(unexpected('archive-restorable'));
      this.#checkKept(versions.at(-1), version);
      if (version !== null && version.spans.length > 0) versions.push(version);
    }
    this.#checkEnds(versions);
    for (let left = versions.length === 0 ? 0 : MOMENTS; left > 0; left--) {
      const version = pick(prng, versions);
      const atMs = this.#drawMoment(version);
      await this.#restore(version, atMs, left === 1).catch(unexpected('archive-restorable'));
      if (left <= DAMAGES) await this.#restoreDamaged(version, atMs).catch(unexpected('damage-named'));
    }
  }

  /** A time that was restorable stays so while it is in the window, and the last one always. */
  #checkKept(before: Version | undefined, after: Version | null): void {
    const { histories, keepMs } = this.#options;
    const spans = after?.spans ?? [];
    const lastMs = spans.at(-1)?.[1] ?? 0;
    if (lastMs > histories.latestMs + 1000) throw new Violation('archive-restorable', `${lastMs} is in the future`);
    for (const [fromMs, toMs] of before?.spans ?? []) {
      const startMs = Math.max(fromMs, lastMs - keepMs);
      if (startMs > toMs || spans.some(([from, to]) => from <= startMs && toMs <= to)) continue;
      throw new Violation('archive-keeps', `${startMs} to ${toMs} was restorable, and now only ${spans.join('; ')}`);
    }
  }

  #checkEnds(versions: readonly Version[]): void {
    const { statistics } = this.#options;
    const chains = versions.flatMap(({ contents }) => recordsOf(contents, 'chain'));
    for (const { cursor, end } of new Map(chains.map((chain) => [chain.id, chain])).values()) {
      statistics.chainsRenewed += Number(end === 'renewed');
      statistics.chainsReplaced += Number(end === 'replaced');
      // These worlds have no forced promotions.
      if (end === 'diverged') throw new Violation('archive-continues', `${cursor.group} is said to have lost entries`);
    }
  }

  /** Prefers the ends of spans and of chains, and the times beside writes. */
  #drawMoment({ contents, spans }: Version): number {
    const { histories, prng } = this.#options;
    const chains = recordsOf(contents, 'chain');
    const times = pick(prng, [
      spans.flat(),
      chains.flatMap(({ fromMs, toMs }) => [fromMs, toMs, toMs + 1]),
      chains.flatMap(({ cursor }) => histories.edgesOf(cursor.group)),
      chains.flatMap(({ cursor }) => histories.edgesOf(cursor.group)),
    ]).filter((atMs) => spans.some(([fromMs, toMs]) => fromMs <= atMs && atMs <= toMs));
    if (times.length > 0) return pick(prng, times);
    const [fromMs, toMs] = pick(prng, spans);
    return fromMs + prng.between(0, toMs - fromMs);
  }

  async #restore({ contents, objects }: Omit<Version, 'spans'>, atMs: number, asBackup: boolean): Promise<void> {
    const { healedMs, histories, statistics } = this.#options;
    const { choices, lacking } = planAt(contents, atMs);
    if (lacking.length > 0) throw new Violation('archive-restorable', `${atMs} is listed, and lacks ${lacking.join()}`);
    const chains = choices.flatMap((choice) => ('chains' in choice ? choice.chains : []));
    const groups = chains.map(({ cursor }) => cursor.group);
    histories.checkChoice(groups, atMs);
    const fs = new SimulatedFileSystem();
    const host = new RunHost({ fs, scheduler: AT_ONCE, jobs: 'none' });
    const stores: RunStore[] = [];
    const newStore = (): RunStore => {
      fs.makeDirSync(`/${stores.length}`);
      stores.push(new RunStore(host, `/${stores.length}`));
      return assertDefined(stores.at(-1), 'the store was added');
    };
    const options: ReplayOptions = { target: frozenTarget(objects), contents, newStore };
    for (const [at, partition] of (await replayChains(chains, atMs, options)).entries()) {
      await partition.flush();
      const store = assertDefined(stores[at], 'each chain has a store');
      const { meta } = assertDefined(store.mark, 'a snapshot was installed');
      histories.checkState(partition.chain.cursor.group, KvStateMachine.open(store, meta).digest(), atMs);
      statistics.partitionsCompared++;
    }
    const saved = choices.filter((choice) => asBackup || 'copy' in choice);
    for await (const _frames of backupAt(saved, atMs, { ...options, isForRestore: true, withUsers: true }));
    statistics.copiesRead += choices.filter((choice) => 'copy' in choice).length;
    statistics.moments++;
    statistics.momentsAmidFaults += Number(atMs <= healedMs);
  }

  /** Damages one object. A restore is then right or names damage, and the times that a survey lists are restored. */
  async #restoreDamaged(intact: Version, atMs: number): Promise<void> {
    const { prng, statistics } = this.#options;
    const objects = new Map(intact.objects);
    const { choices } = planAt(intact.contents, atMs);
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
    const version = await versionOf(objects).catch(refused);
    if (version === null) return;
    if (version.spans.some(([fromMs, toMs]) => fromMs <= atMs && atMs <= toMs))
      await this.#restore(version, atMs, false).then(() => statistics.damageSurvived++, refused);
    const { contents } = await surveyArchive(frozenTarget(objects), version.contents, () => undefined);
    const lastMs = restorableSpans(contents).at(-1)?.[1];
    if (lastMs !== undefined) await this.#restore({ contents, objects }, lastMs, false);
  }
}

function unexpected(invariant: string): (error: Error) => never {
  return (error) => {
    throw error instanceof Violation ? error : new Violation(invariant, `a restore fails with ${error.stack}`);
  };
}
