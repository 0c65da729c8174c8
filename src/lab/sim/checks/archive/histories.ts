import { sharedGroupId, type GroupId } from '../../../../base/brand.js';
import type { Entry } from '../../../../engines/entry.js';
import { lagMsOf, lagOf, timeOf } from '../../../../kv/batch-time.js';
import type { Command } from '../../../../kv/types.js';
import { SYSTEM_GROUP } from '../../../../replica/control/metadata/records.js';
import { decodeBatch } from '../../../../state-machine/index.js';
import type { StoredRecord } from '../../../../storage/wal/unit-encoder.js';
import { unlessDamaged } from '../../world/damaged-reads.js';
import { partitionOfGroup } from '../../world/group-names.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import { RIGHT_MS } from '../mixed/clocks.js';

/** Times are whole milliseconds, and a deletion and the end of a read each move later batches by one. */
export const ROUNDING_MS = 3;
/** A timestamp's lag is rounded up by less than this share. */
const LAG_ERROR = 0.001;

/** How an entry stands to a cluster time. */
export type Order = 'before' | 'either' | 'after';

/** An entry, and the state after it. */
interface Step {
  readonly index: number;
  readonly revision: number;
  /** Null while every replica that has applied the entry had a damaged copy. */
  digest: string | null;
  /** The true times at which the last of its known requests first reached a replica, and at which it was first applied. */
  readonly invokedMs: number;
  readonly appliedMs: number;
  /** The true time at which a log first held the entry. A leader that fails may leave it uncommitted for long. */
  readonly loggedMs: number;
  /** The leader's timestamp; 0 if it has none. */
  readonly stampMs: number;
  /** The latest cluster time that any replica had shown by then, or the timestamp if that has run on. No client had an acknowledgement before. */
  readonly latestMs: number;
  /** False for the entries without a timestamp before a group's first write. They change no key, and belong to the empty state. */
  readonly isDated: boolean;
}

function sessionKey({ session }: Pick<Command, 'session'>): string {
  return session === undefined ? '' : `${session.seq}/${session.clientId}`;
}

/** Orders the groups of one keyspace by their creation and their splits. */
function generationOf(group: string): number {
  const [, created = 0, partitions = 0] = /~(\d+)(?:x(\d+))?/.exec(group) ?? [];
  return Number(created) * 1024 + Number(partitions);
}

function entryKey(log: GroupId, { index, term }: Pick<Entry, 'index' | 'term'>): string {
  return `${sharedGroupId(log)} ${index}@${term}`;
}

/** Whether the groups belong to one creation of a keyspace, and `group` is from before the split that made `child`. */
export function precedesSplit(group: string, child: string): boolean {
  const creationOf = (name: string): string | undefined => /^[^~/]*(?:~\d+)?/.exec(name)?.[0].replace(/~0$/, '');
  return creationOf(group) === creationOf(child) && generationOf(group) < generationOf(child);
}

/**
 * Records every committed state of each partition with a leader, without the archive's help. The replicas' clocks
 * differ, so an entry has a range of cluster times, which is as wide as their disagreement.
 */
export class PartitionHistories implements Observer {
  /** The latest cluster time that any replica has shown after it had heard a peer. */
  latestMs = 0;
  /** The most by which such a cluster time has been ahead of the true time. */
  #aheadMs = -Infinity;
  readonly #nowMs: () => number;
  readonly #replicas: () => readonly SimProcess[];
  /** By group and index. */
  readonly #groups = new Map<string, Map<number, Step>>();
  readonly #invoked = new Map<string, number>();
  readonly #loggedMs = new Map<string, number>();
  /** The `latestMs` of the groups before a split, by child. A child's chain counts from the last batch of theirs. */
  readonly #inheritedMs = new Map<string, number>();
  /** The readings of cluster time that no later one is below. */
  readonly #lows: { readonly atMs: number; readonly shownMs: number }[] = [];

  constructor(nowMs: () => number, replicas: () => readonly SimProcess[]) {
    this.#nowMs = nowMs;
    this.#replicas = replicas;
  }

  onWrite(command: Command): void {
    const key = sessionKey(command);
    if (key !== '' && !this.#invoked.has(key)) this.#invoked.set(key, this.#nowMs());
  }

  onDurable(_process: SimProcess, records: readonly StoredRecord[]): void {
    for (const record of records) {
      const key = record.kind === 'entry' ? entryKey(record.group, record.entry) : null;
      if (key !== null && !this.#loggedMs.has(key)) this.#loggedMs.set(key, this.#nowMs());
    }
  }

  onTurn({ served }: SimProcess): void {
    if (served === null) return;
    const shownMs = served.time.nowMs();
    // A replica that has restarted and heard no peer goes by its own clock, however wrong that is.
    if (served.time.ahead().size > 1 || this.#replicas().length === 1) {
      this.latestMs = Math.max(this.latestMs, shownMs);
      this.#aheadMs = Math.max(this.#aheadMs, shownMs - this.#nowMs());
    }
    while ((this.#lows.at(-1)?.shownMs ?? -Infinity) >= shownMs) this.#lows.pop();
    this.#lows.push({ atMs: this.#nowMs(), shownMs });
  }

  onApplied(process: SimProcess, log: GroupId, { index, kind, payload, term }: Entry): void {
    const member = process.memberOf(partitionOfGroup(log));
    if (log === SYSTEM_GROUP || member === null || !('appliedIndex' in member)) return;
    const steps = this.#groups.get(sharedGroupId(log)) ?? new Map<number, Step>();
    this.#groups.set(sharedGroupId(log), steps);
    let step = steps.get(index);
    if (step === undefined) {
      this.onTurn(process);
      // While two clocks are in dispute, replicas show the earlier one, and the median is the right one.
      const wallsMs = this.#replicas().map(({ wallMs }) => wallMs);
      const medianMs = wallsMs.sort((one, other) => one - other)[(wallsMs.length - 1) >> 1] ?? 0;
      const batch = kind === 'commands' ? decodeBatch(payload) : null;
      const commands = batch?.ok === true ? batch.commands : [];
      const lagMs = batch === null ? 0 : lagMsOf(lagOf(payload));
      const stampMs = batch === null ? 0 : timeOf(payload) + lagMs;
      // The clock of a replica that has heard no peer reaches the archive only through a timestamp.
      const shownMs = stampMs > 0 ? (process.served?.time.nowMs() ?? 0) : 0;
      this.latestMs = Math.max(this.latestMs, shownMs, medianMs);
      // The cluster time pauses when it is corrected backwards, whereas a group's time runs on, and slews.
      const ranOnMs = Math.min(stampMs, this.#nowMs() + this.#aheadMs, this.latestMs + RIGHT_MS);
      step = {
        index,
        revision: member.revision,
        digest: null,
        invokedMs: Math.max(-1, ...commands.map((command) => this.#invoked.get(sessionKey(command)) ?? -1)),
        appliedMs: this.#nowMs(),
        loggedMs: this.#loggedMs.get(entryKey(log, { index, term })) ?? this.#nowMs(),
        stampMs,
        latestMs: Math.max(this.latestMs, ranOnMs, this.#inheritedBy(sharedGroupId(log))) + lagMs * LAG_ERROR,
        isDated: stampMs > 0 || member.revision > 0,
      };
      steps.set(index, step);
    }
    step.digest ??= unlessDamaged(process.disk, () => member.digest());
  }

  #inheritedBy(child: string): number {
    let inheritedMs = this.#inheritedMs.get(child);
    if (inheritedMs === undefined) {
      const before = [...this.#groups.keys()].filter((group) => precedesSplit(group, child));
      inheritedMs = before
        .flatMap((group) => this.#stepsOf(group))
        .reduce((ms, step) => Math.max(ms, step.latestMs), 0);
      this.#inheritedMs.set(child, inheritedMs);
    }
    return inheritedMs;
  }

  /** The earliest cluster time that any replica has shown since a true time. */
  earliestSince(sinceMs: number): number {
    let [low, high] = [0, this.#lows.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#lows[middle]?.atMs ?? 0) < sinceMs) low = middle + 1;
      else high = middle;
    }
    return this.#lows[low]?.shownMs ?? this.latestMs;
  }

  #isBefore({ latestMs }: Step, atMs: number): boolean {
    return latestMs + ROUNDING_MS < atMs;
  }

  #isAfter({ appliedMs, invokedMs, stampMs }: Step, atMs: number): boolean {
    const invoked = invokedMs < 0 ? 0 : this.earliestSince(invokedMs);
    return Math.max(invoked, Math.min(stampMs, this.earliestSince(appliedMs))) - ROUNDING_MS > atMs;
  }

  orderOf(group: string, index: number, atMs: number): Order {
    const step = this.#groups.get(group)?.get(index);
    if (step?.isDated !== true) return 'either';
    return this.#isBefore(step, atMs) ? 'before' : this.#isAfter(step, atMs) ? 'after' : 'either';
  }

  /** The groups that a keyspace has had. */
  groupsOf(keyspace: string): readonly string[] {
    return [...this.#groups.keys()].filter((group) => group.startsWith(`${keyspace}~`));
  }

  /** A cluster time that no applied entry of the keyspace is after. */
  latestOf(keyspace: string): number {
    return Math.max(0, ...this.groupsOf(keyspace).map((group) => this.#stepsOf(group).at(-1)?.latestMs ?? 0));
  }

  #stepsOf(group: string): readonly Step[] {
    return [...(this.#groups.get(group)?.values() ?? [])].sort((one, other) => one.index - other.index);
  }

  /** The entries that have changed keys. */
  #writesOf(group: string): readonly Step[] {
    return this.#stepsOf(group).filter(({ revision }, at, steps) => revision > (steps[at - 1]?.revision ?? revision));
  }

  /** Cluster times at which a wrong restore is likely: just before and after entries. */
  edgesOf(group: string): readonly number[] {
    const margin = ROUNDING_MS + 1;
    return this.#writesOf(group).flatMap(({ latestMs, stampMs }) => [
      Math.floor(stampMs) - margin,
      Math.ceil(latestMs) + margin,
    ]);
  }

  /**
   * Throws unless `digest` is a state of the group with every write before `atMs`, and none after it. `passedMs` is a true
   * time after that moment, which bounds the state even if a clock is far behind. At the true time `completeMs`
   * the archive had the chain as complete for the moment, so no entry that committed later belongs to it.
   */
  checkState(group: string, digest: string, atMs: number, passedMs: number, completeMs: number): void {
    const steps = this.#stepsOf(group);
    const equal = steps.filter((step) => (step.digest ?? digest) === digest).map(({ index }) => index);
    if (equal.length === 0)
      throw new Violation('restore-committed', `${group} never had the state restored at ${atMs}`);
    const needed = steps.findLast((step) => this.#isBefore(step, atMs));
    const isLater = (step: Step): boolean => step.loggedMs > passedMs || step.appliedMs > completeMs;
    const future = steps.find((step) => step.isDated && (isLater(step) || this.#isAfter(step, atMs)));
    if (equal.some((index) => index >= (needed?.index ?? 0) && index < (future?.index ?? Infinity))) return;
    const restored = `${group} is restored at ${atMs} as after entry ${equal.join(' or ')}`;
    if (needed !== undefined && equal.every((index) => index < needed.index))
      throw new Violation('restore-complete', `${restored}; ${needed.index} was applied by ${needed.latestMs}`);
    throw new Violation('restore-not-later', `${restored}; ${future?.index} is of ${future?.stampMs}`);
  }

  /** Throws if a restore at `atMs` from the groups in `chosen` lacks one of `names` (by default, any keyspace), or takes one from before a split or a drop. */
  checkChoice(chosen: readonly string[], atMs: number, names: readonly string[]): void {
    const keyspaceOf = (group: string): string => group.replace(/[~/].*/, '');
    for (const group of this.#groups.keys()) {
      if (names.length > 0 && !names.includes(keyspaceOf(group))) continue;
      const writes = this.#writesOf(group);
      if (!writes.some((step) => this.#isBefore(step, atMs))) continue;
      const taken = chosen.find((each) => keyspaceOf(each) === keyspaceOf(group));
      const isLost =
        taken === undefined
          ? writes.some((step) => this.#isAfter(step, atMs))
          : generationOf(taken) <= generationOf(group) && !chosen.includes(group);
      if (isLost) throw new Violation('restore-complete', `the restore at ${atMs} lacks the writes of ${group}`);
    }
  }
}
