import { isKvorumError, KvorumError } from '../../../../base/errors/error.js';
import type { Prng } from '../../../../base/prng.js';
import { planAt, restorableSpans } from '../../../../transfer/archive/coverage.js';
import { rewind } from '../../../../transfer/revert/rewind.js';
import { undo, type KeyAction, type RevertOptions } from '../../../../transfer/revert/undo.js';
import { ROUNDING_MS, type PartitionHistories } from '../../checks/archive/histories.js';
import type { Lanes } from '../../checks/revert/lanes.js';
import { LANES } from '../../checks/revert/values.js';
import { REVERTED_KEYSPACE } from '../../plan/mixed-clients.js';
import { shuffled } from '../../plan/nemesis/stage.js';
import { chance, pick } from '../../plan/random.js';
import { Violation } from '../../world/types.js';
import { CommandProcess, type CommandFault, type CommandOptions, type Request } from './command.js';
import { Deploy, type Mistake } from './deploy.js';
import { Purge } from './purge.js';

const KEYSPACES = [REVERTED_KEYSPACE];
const PAUSE_MS = 100;
/** The chance that the first attempt of a command is killed or stalled. */
const FAULT_CHANCE = 0.6;
/** The longest wait until the cluster's time has passed a write. A clock that was far ahead makes it give up. */
const PASSING_MS = 3000;
/** The errors with which a command may end, besides those that ask for a repetition. */
const EXPECTED = ['archive_behind', 'archive_damaged', 'rewind_superseded', 'time_not_archived', 'unknown_keyspace'];

export interface OperatorOptions extends Omit<CommandOptions, 'fault' | 'beforeRequest'> {
  readonly histories: PartitionHistories;
  readonly lanes: Lanes;
  /** Called before each request of a rewind, which waits for the result. */
  readonly beforeRewinding: (request: Request) => Promise<void>;
}

/** Runs the production commands, and repeats one that was killed, stands still or has failed. */
export class Operator {
  /** Why the last command has failed, or has not begun. */
  lastError = 'none';
  readonly #options: OperatorOptions;
  readonly #prng: Prng;
  #deploys = 0;
  /** The times at which the archive has the states that rewinds have abandoned. */
  readonly #abandonedMs: number[] = [];

  constructor(options: OperatorOptions) {
    this.#options = options;
    this.#prng = options.prng;
  }

  /** Undoes a bad deploy. Resolves to false if the archive lacks its time. Throws Violation. */
  async undo(): Promise<boolean> {
    const [{ cluster, histories, lanes }, prng] = [this.#options, this.#prng];
    const { revert: statistics } = cluster.statistics;
    const [name, startMs, invertsIncrements] = [`deploy${++this.#deploys}`, cluster.nowMs, chance(prng, 0.8)];
    const mistakes: readonly Mistake[] = [
      ...shuffled(prng, LANES)
        .slice(0, 3)
        .map((tag) => new Deploy(cluster, prng.fork(name + tag), tag, name)),
      ...shuffled(prng, LANES)
        .slice(0, 2)
        .map(
          (tag, at) => new Purge(cluster, prng.fork(tag + name), tag, name, { invertsIncrements, isPacked: at === 0 }),
        ),
    ];
    await Promise.all(mistakes.map((mistake) => mistake.run()));
    const sinceMs = Math.floor(histories.earliestSince(startMs)) - ROUNDING_MS - 1;
    if (!(await this.#awaitPassed(histories.latestOf(REVERTED_KEYSPACE) + ROUNDING_MS))) return false;
    const firsts = mistakes.map(({ tag }) => lanes.of(tag).states.length - 1);
    const conflicting = mistakes.filter(({ model }) => model.hasConflicts);
    let races: Promise<unknown> | undefined;
    // Only the conditions of its writes can tell the command of a write that is later than its replay.
    const race = async (): Promise<void> => {
      races ??= Promise.all(
        mistakes.filter(() => chance(prng, 0.6)).map((mistake) => mistake.race().then(() => statistics.racingWrites++)),
      );
      if (chance(prng, 0.7)) await races;
    };
    const request = { sinceMs, keyspaces: KEYSPACES, prefix: '', by: [name], invertsIncrements };
    let hasWrittenUnasked = false as boolean;
    const attempt = async (process: CommandProcess): Promise<ReadonlyMap<string, string> | null> => {
      const kept = new Map<string, string>();
      const onKey = (key: KeyAction): undefined => void (key.action === 'keep' && kept.set(key.key, key.reason));
      try {
        const [isFirst, options] = [races === undefined, await process.open(onKey)];
        const { isRefused } = await undo({ ...request, isPartial: false }, options);
        hasWrittenUnasked ||= isFirst && process.hasWritten;
        if (!isRefused) return kept;
        if (process.hasWritten) throw new Violation('undo-no-half', 'a refused undo has written');
        statistics.undosRefused++;
        kept.clear();
        await undo({ ...request, isPartial: true }, options);
        return kept;
      } catch (error) {
        if (isKvorumError(error) && error.code === 'time_not_archived') return null;
        throw error;
      }
    };
    const kept = await this.#repeat(['keys'], race, attempt);
    await races;
    for (const [at, mistake] of lanes.hasMissed ? [] : mistakes.entries()) {
      const { last, states } = lanes.of(mistake.tag);
      if (mistake.writer.wasFlushed(states)) continue;
      if (hasWrittenUnasked && conflicting.includes(mistake))
        throw new Violation('undo-no-half', `an undo has written beside the conflicts of ${mistake.tag}`);
      for (const { values } of states.slice(firsts[at])) mistake.checkMeanwhile(values);
      const counts = kept && mistake.checkAfter(last.values, kept);
      statistics[mistake instanceof Purge ? 'elementsUndone' : 'keysUndone'] += counts?.undone ?? 0;
      statistics.keysKept += counts?.kept ?? 0;
    }
    if (kept !== null) this.#count('undos');
    return kept !== null;
  }

  /** Rewinds the keyspace, or one of its hash tags. Each attempt draws its own time. */
  async rewind(): Promise<void> {
    const [{ beforeRewinding, cluster }, prng] = [this.#options, this.#prng];
    const { revert: statistics } = cluster.statistics;
    const prefix = chance(prng, 0.4) ? pick(prng, LANES) : '';
    const attempt = async (process: CommandProcess): Promise<void> => {
      const options = await process.open(() => undefined);
      const { rewind: last } = await process.catalog();
      const atMs = this.#drawTime(options);
      const { choices } = planAt(options.tail.contents, atMs, KEYSPACES);
      cluster.trace?.('operator', `rewinds ${prefix} to ${atMs}`);
      const create = (): never => {
        throw new Violation('revert-runs', 'a rewind creates a keyspace that exists');
      };
      const done = await rewind({ atMs, keyspaces: KEYSPACES, prefix, choices }, { ...options, create });
      this.#abandonedMs.push(done.abandonedMs ?? 0);
      statistics.takeovers += Number(last?.endedMs === null && last.abandonedMs !== null);
      for (const { deleted, restored } of done.keyspaces) statistics.keysRewound += deleted + restored;
      this.#count('rewinds');
    };
    await this.#repeat(['close', 'write', 'keys', 'keys', 'keys', 'open'], beforeRewinding, attempt);
  }

  /** Prefers the times beside writes, and those of abandoned states. */
  #drawTime({ tail }: RevertOptions): number {
    const [{ histories }, prng] = [this.#options, this.#prng];
    const spans = restorableSpans(tail.contents, KEYSPACES);
    const [fromMs, toMs] = spans.at(-1) ?? [];
    if (fromMs === undefined || toMs === undefined) throw new KvorumError('time_not_archived');
    const edges = histories.groupsOf(REVERTED_KEYSPACE).flatMap((group) => histories.edgesOf(group));
    const preferred = pick(prng, [edges, edges, edges, spans.flat(), this.#abandonedMs, this.#abandonedMs]);
    const isRestorable = (atMs: number): boolean => spans.some(([from, to]) => from <= atMs && atMs <= to);
    const times = [preferred, edges].map((each) => each.filter(isRestorable)).find(({ length }) => length > 0);
    return times === undefined ? toMs - prng.between(0, Math.min(toMs - fromMs, 2000)) : pick(prng, times);
  }

  #count(kind: 'undos' | 'rewinds'): void {
    const { isAmidFaults, statistics } = this.#options.cluster;
    statistics.revert[kind]++;
    statistics.revert.amidFaults += Number(isAmidFaults);
  }

  /** Resolves to true once no replica shows a time before `atMs`. */
  async #awaitPassed(atMs: number): Promise<boolean> {
    const { cluster } = this.#options;
    for (const untilMs = cluster.nowMs + PASSING_MS; cluster.nowMs < untilMs; await cluster.sleep(PAUSE_MS / 4))
      if (cluster.replicas.every(({ served }) => (served?.time.nowMs() ?? Infinity) > atMs + 1)) return true;
    this.lastError = `the cluster's time has not passed ${atMs}, so no undo begins`;
    return false;
  }

  /** Repeats a command until one run has ended without an error, and a stalled one has ended too. */
  async #repeat<T>(
    requests: readonly Request[],
    before: (request: Request) => Promise<void>,
    attempt: (process: CommandProcess) => Promise<T>,
  ): Promise<T> {
    const [{ cluster }, prng] = [this.#options, this.#prng];
    const kind = pick(prng, ['kill', 'stall'] as const);
    let fault: CommandFault | null = { kind, request: pick(prng, requests), isAnswered: chance(prng, 0.5) };
    if (!chance(prng, FAULT_CHANCE)) fault = null;
    /** The request of the repetition at which a stalled command goes on; if it sends none such, its end. */
    const resumesAt = pick(prng, [...requests, 'end', 'end']);
    let stalled: { readonly process: CommandProcess; readonly ended: Promise<unknown> } | null = null;
    const beforeRequest = (request: Request): Promise<void> => {
      if (request === resumesAt) stalled?.process.resume();
      return before(request);
    };
    for (; ; await cluster.sleep(PAUSE_MS)) {
      const process: CommandProcess = new CommandProcess({ ...this.#options, fault, beforeRequest });
      const ended = attempt(process).then(
        (value) => ({ value }),
        (error: unknown) => this.#onFailed(error),
      );
      const outcome = await Promise.race([ended, process.struck]);
      if (outcome === 'struck') [fault, stalled] = [null, process.isDead ? null : { process, ended }];
      else if (outcome !== null) {
        if (stalled !== null) await cluster.sleep(PAUSE_MS);
        stalled?.process.resume();
        // A stalled command may have begun a rewind after the repetition had ended, and then have failed.
        const isLeftOpen = (await stalled?.ended) !== null || !(await this.#isUnfinished());
        if (isLeftOpen) return outcome.value;
        stalled = null;
      }
    }
  }

  async #isUnfinished(): Promise<boolean> {
    const process = new CommandProcess({ ...this.#options, fault: null });
    return await process.catalog().then(
      (catalog) => catalog.rewind?.endedMs === null,
      () => true,
    );
  }

  #onFailed(error: unknown): null {
    const { cluster } = this.#options;
    const isAnyDown = isKvorumError(error) && error.code === 'unsupported_operation' && error.message.includes('Down');
    const isExpected =
      isKvorumError(error) &&
      error.code !== 'internal' &&
      (error.spec.retry !== 'never' ||
        EXPECTED.includes(error.code) ||
        isAnyDown ||
        cluster.isLastingDamage(error.message));
    if (!isExpected)
      cluster.fail(error instanceof Violation ? error : new Violation('revert-runs', String((error as Error).stack)));
    this.lastError = `${(error as KvorumError).code}: ${(error as Error).message}`;
    cluster.trace?.('operator', `the command fails with ${this.lastError}`);
    cluster.statistics.revert.commandsFailed++;
    return null;
  }
}
