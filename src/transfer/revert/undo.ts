/** Takes back selected writes, each on the condition that nobody has written its keys or elements since (DESIGN.md). */
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import { utcText } from '../../base/time-text.js';
import { ELEMENT_UNDO_LEVEL } from '../../kv/feature-level.js';
import type { KeyString } from '../../kv/types.js';
import { checkCluster } from '../archive/catalog.js';
import type { ArchiveTail, Timing } from './archive-tail.js';
import type { FollowerOptions } from './log-follower.js';
import { unfinishedText } from './rewind-text.js';
import { ScratchMap } from './scratch-map.js';
import { gapsIn, gapText, keyspacesSince, type Selection } from './selection.js';
import type { Outcome, RevertTarget } from './target.js';
import { UndoLedger, type Obstacle } from './undo-ledger.js';
import { UndoPlan, type Difference, type Group } from './undo-plan.js';
import { UndoReplay } from './undo-replay.js';
import { differencesOf, isDeletion, verdictOn, UndoWriter } from './undo-units.js';

/** What a command does to one key or element, or in a dry run would do. */
export type KeyAction = {
  readonly keyspace: string;
  readonly key: KeyString;
  /** Absent in a rewind. */
  readonly difference?: Difference;
} & ({ readonly action: 'restore' | 'delete' } | ({ readonly action: 'keep' } & Obstacle));

export interface RevertOptions extends Timing, Pick<FollowerOptions, 'onProgress' | 'scratch'> {
  readonly tail: ArchiveTail;
  readonly cluster: RevertTarget;
  readonly isDryRun: boolean;
  /** Returns a random integer below 2^48. */
  readonly random: () => number;
  /** Gets each key or element that is kept, and in a dry run each that would change. The command waits for a returned promise. */
  readonly onKey: (action: KeyAction) => Promise<void> | undefined;
  readonly warn: (warning: string) => void;
}

export interface UndoRequest extends Selection {
  /** True to write the rest although conflicts remain. */
  readonly isPartial: boolean;
  /** True to take back, by their inverse, the increments of counters to which others have added since. */
  readonly invertsIncrements: boolean;
}

export interface Undone {
  /** The end of the selection. */
  readonly untilMs: number;
  readonly writes: number;
  /** True if conflicts have kept the undo from writing anything. `restored` and `deleted` are then what a partial one would do. */
  readonly isRefused: boolean;
  /** Numbers of keys. A key of which some elements are restored and others kept counts as both. */
  readonly restored: number;
  readonly deleted: number;
  /** The keys that hold already what they held before, as after an interrupted run. */
  readonly unchanged: number;
  readonly kept: number;
  /** The keys and elements that are kept as counters. */
  readonly counters: number;
}

/** A unit that has failed is judged again, since its own earlier attempt, an expiry or an emptied key may be the only cause. */
const ROUNDS = 5;

/** The flags of a key's outcome. A write whose answer was lost may fail when it is repeated, and has still taken effect. */
const MARK = { tried: 1, done: 2, deletes: 4, kept: 8 } as const;

export async function undo(request: UndoRequest, options: RevertOptions): Promise<Undone> {
  const { cluster, scratch, tail, warn } = options;
  const catalog = await cluster.catalog();
  checkCluster(tail.target.address, tail.contents.summary, catalog);
  if (catalog.rewind?.endedMs === null) throw new KvorumError('rewind_superseded', unfinishedText(catalog.rewind));
  const [{ sinceMs }, nowMs] = [request, catalog.completeMs];
  const untilMs = Math.min(request.untilMs ?? Infinity, nowMs);
  if (sinceMs > untilMs)
    throw new KvorumError(
      'usage',
      `--since is after ${untilMs === nowMs ? "the cluster's time, " : ''}${utcText(untilMs)}`,
    );
  await tail.reach(nowMs, request.keyspaces, cluster, options);
  await tail.checkOwner(request.keyspaces, cluster, options);
  const keyspaces = keyspacesSince(tail, request.keyspaces, sinceMs);
  checkWhole(tail, keyspaces, sinceMs, untilMs);
  const ledger = new UndoLedger(new ScratchMap(scratch.newStore()));
  const replay = new UndoReplay({ ...options, ledger, selection: { ...request, keyspaces, untilMs } });
  await replay.advance();
  if (replay.unnamed > 0 && request.by.length > 0)
    warn(`${replay.unnamed} writes in that time name no author, and --by selects none of them.`);
  const counts = await new UndoRun({ ...options, ...request, keyspaces, ledger, replay }, nowMs).run();
  return { untilMs, writes: replay.writes, ...counts };
}

/** Throws unless the archive has every write of the span. */
function checkWhole(
  { contents, target }: ArchiveTail,
  keyspaces: readonly string[],
  sinceMs: number,
  untilMs: number,
): void {
  const gaps = new Map(keyspaces.map((name) => [name, gapsIn(contents, name, [sinceMs, untilMs]).at(-1)]));
  const whole = keyspaces.filter((name) => gaps.get(name) === undefined);
  for (const [name, gap] of gaps) {
    if (gap === undefined) continue;
    const others = whole.length === 0 ? '' : `the keyspaces without a gap, by --keyspace ${whole.join(' ')}, or `;
    const shorter =
      gap[1] < untilMs
        ? `--since ${utcText(gap[1] + 1)}, which leaves the earlier writes in place`
        : `--until ${utcText(gap[0] - 1)}, which leaves the later writes in place`;
    const detail = `${target.address} lacks ${gapText(name, gap)}. Nothing was changed. Choose ${others}${shorter}`;
    throw new KvorumError('time_not_archived', detail);
  }
}

interface RunOptions extends RevertOptions, UndoRequest {
  readonly ledger: UndoLedger;
  readonly replay: UndoReplay;
}

class UndoRun {
  readonly #options: RunOptions;
  /** By the id of a key's entry. */
  readonly #marks: Uint8Array;
  /** The groups that the cluster has refused for good, by their ids. */
  readonly #refused = new Map<string, Obstacle>();
  /** The time up to which the replay has every write. */
  #replayedMs: number;
  #featureLevel = 0;
  #counters = 0;

  constructor(options: RunOptions, replayedMs: number) {
    this.#options = options;
    this.#marks = new Uint8Array(options.ledger.lastId + 1);
    this.#replayedMs = replayedMs;
  }

  async run(): Promise<Omit<Undone, 'untilMs' | 'writes'>> {
    const { isDryRun, isPartial } = this.#options;
    let plan = await this.#plan();
    const { hasConflicts, hasElements } = this.#survey(plan);
    if (hasElements && this.#featureLevel < ELEMENT_UNDO_LEVEL) {
      const detail = `This undo changes single elements, which needs feature level ${ELEMENT_UNDO_LEVEL}. Nothing was changed. Finish the upgrade (docs/upgrading.md), or use the kvorum command of 0.10`;
      throw new KvorumError('unsupported_operation', detail);
    }
    const isRefused = hasConflicts && !isPartial;
    if (isDryRun || isRefused) await this.#report(plan, isDryRun ? 'listed' : 'counted');
    else {
      let [round, isWritten] = [0, false];
      while (round++ < ROUNDS && !(isWritten = await this.#write(plan))) plan = await this.#planAgain();
      if (hasConflicts || round > 1) await this.#report(plan, isWritten ? 'written' : 'kept');
    }
    return { isRefused, counters: this.#counters, ...this.#counts() };
  }

  async #plan(): Promise<UndoPlan> {
    const { completeMs: nowMs, featureLevel = 0 } = await this.#options.cluster.catalog();
    this.#featureLevel = featureLevel;
    return await UndoPlan.of({ ...this.#options, nowMs });
  }

  async #planAgain(): Promise<UndoPlan> {
    const { cluster, keyspaces, replay, tail } = this.#options;
    const { completeMs } = await cluster.catalog();
    await tail.reach(completeMs, keyspaces, cluster, this.#options).catch((cause: unknown) => {
      if (!isKvorumError(cause)) throw cause;
      throw new KvorumError(cause.code, `${cause.message}. A part of the writes may be undone: repeat the undo`, {
        cause,
      });
    });
    await replay.advance();
    this.#replayedMs = completeMs;
    return await this.#plan();
  }

  #survey(plan: UndoPlan): { readonly hasConflicts: boolean; readonly hasElements: boolean } {
    let [hasConflicts, hasElements] = [false, false];
    for (const verdict of this.#verdicts(plan)) {
      if ('obstacle' in verdict) hasConflicts = true;
      else hasElements ||= verdict.differences.some(({ counter, name }) => name !== null || counter !== null);
    }
    return { hasConflicts, hasElements };
  }

  *#verdicts(plan: UndoPlan): Generator<{ readonly group: Group } & ReturnType<typeof verdictOn>, void, undefined> {
    for (const group of plan.groups()) {
      const obstacle = this.#refused.get(group.id);
      yield { group, ...(obstacle === undefined ? verdictOn(group) : { obstacle }) };
    }
  }

  #mark(differences: readonly Difference[], mark: number): void {
    for (const difference of differences) {
      const { id } = difference.entry;
      this.#marks[id] = (this.#marks[id] ?? 0) | mark | (isDeletion(difference) ? MARK.deletes : 0);
    }
  }

  /** Writes each group without an obstacle. Resolves to false if some have to be judged again. */
  async #write(plan: UndoPlan): Promise<boolean> {
    const writer = new UndoWriter(this.#options.cluster, this.#options.random(), this.#replayedMs);
    let isWritten = true;
    for (const verdict of this.#verdicts(plan)) {
      if ('obstacle' in verdict) continue;
      this.#mark(verdict.differences, MARK.tried);
      await writer.write(verdict.differences, (outcome: Outcome, written) => {
        if (outcome === 'done') this.#mark(written, MARK.done);
        else isWritten = false;
        if (outcome === 'apart' || outcome === 'too_large') this.#refused.set(verdict.group.id, { reason: outcome });
      });
    }
    await writer.finish();
    return isWritten;
  }

  /** Lists what is kept. `others` says what has become of the groups without an obstacle. */
  async #report(plan: UndoPlan, others: 'listed' | 'counted' | 'written' | 'kept'): Promise<void> {
    const { onKey } = this.#options;
    for (const verdict of this.#verdicts(plan)) {
      const common =
        'obstacle' in verdict ? verdict.obstacle : others === 'kept' ? ({ reason: 'written' } as const) : null;
      if (common === null && others === 'written') continue;
      for (const difference of differencesOf(verdict.group)) {
        const [{ key, keyspace }, obstacle] = [difference.entry, common && (difference.obstacle ?? common)];
        this.#mark([difference], obstacle === null ? MARK.done : MARK.kept);
        this.#counters += Number(obstacle?.reason === 'counter');
        if (obstacle !== null) await onKey({ keyspace, key, difference, action: 'keep', ...obstacle });
        else if (others === 'listed')
          await onKey({ keyspace, key, difference, action: isDeletion(difference) ? 'delete' : 'restore' });
      }
    }
  }

  #counts(): Pick<Undone, 'deleted' | 'kept' | 'restored' | 'unchanged'> {
    const counts = { restored: 0, deleted: 0, unchanged: this.#options.ledger.keys, kept: 0 };
    for (const mark of this.#marks) {
      const isKept = (mark & MARK.kept) !== 0;
      const isChanged = (mark & (isKept ? MARK.done : MARK.done | MARK.tried)) !== 0;
      if (isChanged) counts[(mark & MARK.deletes) !== 0 && !isKept ? 'deleted' : 'restored']++;
      counts.kept += Number(isKept);
      counts.unchanged -= Number(mark !== 0);
    }
    return counts;
  }
}
