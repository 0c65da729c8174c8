/** Takes back selected writes, each on the condition that nobody has written its keys since (DESIGN.md). */
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import { utcText } from '../../base/time-text.js';
import type { KeyString } from '../../kv/types.js';
import type { CopiedKey } from '../../replica/group-admin.js';
import { checkCluster } from '../archive/catalog.js';
import type { BackupItem } from '../backup/format/items.js';
import type { ArchiveTail, Timing } from './archive-tail.js';
import type { FollowerOptions } from './log-follower.js';
import { unfinishedText } from './rewind-text.js';
import { ScratchMap } from './scratch-map.js';
import { gapsIn, gapText, keyspacesSince, type Selection } from './selection.js';
import type { Outcome, RevertTarget, Unit } from './target.js';
import { UndoLedger, type Entry, type Group, type Obstacle } from './undo-ledger.js';
import { UndoReplay } from './undo-replay.js';
import { UnitSender, unitOf } from './unit-sender.js';
import { bytesOf, isSame, itemsOf, liveAt } from './values.js';

/** What a command does to one key, or in a dry run would do. */
export type KeyAction = { readonly keyspace: string; readonly key: KeyString } & (
  | { readonly action: 'restore' | 'delete' }
  | ({ readonly action: 'keep' } & Obstacle)
);

export interface RevertOptions extends Timing, Pick<FollowerOptions, 'onProgress' | 'scratch'> {
  readonly tail: ArchiveTail;
  readonly cluster: RevertTarget;
  readonly isDryRun: boolean;
  /** Returns a random integer below 2^48. */
  readonly random: () => number;
  /** Gets each key that is kept, and in a dry run each key that would change. The command waits for a returned promise. */
  readonly onKey: (action: KeyAction) => Promise<void> | undefined;
  readonly warn: (warning: string) => void;
}

export interface Undone {
  /** The end of the selection. */
  readonly untilMs: number;
  readonly writes: number;
  readonly restored: number;
  readonly deleted: number;
  /** The keys that hold already what they held before, as after an interrupted run. */
  readonly unchanged: number;
  readonly kept: number;
}

/** One unit is one request, which holds 16 MiB. The leader keeps about a kilobyte for each key while it runs the unit. */
const UNIT = { bytes: 12 * 1024 * 1024, keys: 100_000 } as const;
/** A unit that has failed is judged again, since its own earlier attempt or an expiry may have changed its keys. */
const ROUNDS = 3;
const RETRIED_MAX = 100_000;

/** One key that differs from what it held before. */
interface Difference {
  readonly entry: Entry;
  readonly wanted: CopiedKey | null;
  /** The revision that the key has, as a client sees it. */
  readonly revision: number;
  readonly obstacle: Obstacle | null;
}

type Retried = readonly [keyspace: string, group: Group, obstacle: Obstacle];

export async function undo(selection: Selection, options: RevertOptions): Promise<Undone> {
  const { cluster, scratch, tail, warn } = options;
  const catalog = await cluster.catalog();
  checkCluster(tail.target.address, tail.contents.summary, catalog);
  if (catalog.rewind?.endedMs === null) throw new KvorumError('rewind_superseded', unfinishedText(catalog.rewind));
  const [{ sinceMs }, nowMs] = [selection, catalog.completeMs];
  const untilMs = Math.min(selection.untilMs ?? Infinity, nowMs);
  if (sinceMs > untilMs)
    throw new KvorumError(
      'usage',
      `--since is after ${untilMs === nowMs ? "the cluster's time, " : ''}${utcText(untilMs)}`,
    );
  await tail.reach(nowMs, selection.keyspaces, cluster, options);
  await tail.checkOwner(selection.keyspaces, cluster, options);
  const keyspaces = keyspacesSince(tail, selection.keyspaces, sinceMs);
  checkWhole(tail, keyspaces, sinceMs, untilMs);
  const ledger = new UndoLedger(new ScratchMap(scratch.newStore()));
  const replay = new UndoReplay({ ...options, ledger, selection: { ...selection, keyspaces, untilMs } });
  await replay.advance();
  if (replay.unnamed > 0 && selection.by.length > 0)
    warn(
      `${replay.unnamed} writes in that time name no author, as those through a replica of 0.9, and --by selects none of them.`,
    );
  const run = new UndoRun(ledger, replay, options);
  await run.write(keyspaces);
  return { untilMs, writes: replay.writes, ...run.counts };
}

function isBehind(error: unknown): error is KvorumError {
  return isKvorumError(error) && error.code === 'archive_behind';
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

class UndoRun {
  readonly counts = { restored: 0, deleted: 0, unchanged: 0, kept: 0 };
  readonly #ledger: UndoLedger;
  readonly #replay: UndoReplay;
  readonly #options: RevertOptions;
  #failed: Retried[] = [];
  #nowMs = 0;

  constructor(ledger: UndoLedger, replay: UndoReplay, options: RevertOptions) {
    this.#ledger = ledger;
    this.#replay = replay;
    this.#options = options;
  }

  async write(keyspaces: readonly string[]): Promise<void> {
    const { cluster, tail } = this.#options;
    this.#nowMs = (await cluster.catalog()).completeMs;
    for (const keyspace of keyspaces) await this.#round(keyspace, this.#ledger.groupsOf(keyspace), false);
    for (let round = 1; round < ROUNDS && this.#failed.some(isWorthRetrying); round++) {
      this.#nowMs = (await cluster.catalog()).completeMs;
      const error = await tail.reach(this.#nowMs, keyspaces, cluster, this.#options).catch((cause: Error) => cause);
      if (isBehind(error)) break;
      if (error !== undefined) throw error;
      await this.#replay.advance();
      const retried = this.#failed.filter(isWorthRetrying);
      this.#failed = this.#failed.filter((each) => !isWorthRetrying(each));
      for (const keyspace of keyspaces)
        await this.#round(
          keyspace,
          retried.flatMap(([name, group]) => (name === keyspace ? [group] : [])),
          true,
        );
    }
    await this.#keepFailed();
  }

  async #keepFailed(): Promise<void> {
    for (const [keyspace, group, obstacle] of this.#failed.splice(0)) await this.#keep(keyspace, group, obstacle);
  }

  async #round(keyspace: string, groups: AsyncIterable<Group> | Iterable<Group>, isRetry: boolean): Promise<void> {
    const { cluster, random } = this.#options;
    const sender = new UnitSender(cluster, keyspace, { rewindId: 0, load: random() });
    for await (const group of groups) {
      await this.#undoGroup(keyspace, group, sender, isRetry);
      if (this.#failed.length > RETRIED_MAX) await this.#keepFailed();
    }
    await sender.finish();
  }

  *#differencesIn(keyspace: string, group: Group): Generator<Difference, void, undefined> {
    for (const entry of group()) {
      const stored = this.#replay.present(keyspace, entry.key);
      const obstacle = this.#replay.obstacleOf(keyspace, entry, stored);
      const wanted = liveAt(this.#ledger.saved(keyspace, entry.key), this.#nowMs);
      const present = liveAt(stored, this.#nowMs);
      // Without a twin, what the key held before is unknown.
      if (obstacle?.reason === 'no_leader' || !isSame(wanted, present, obstacle !== null))
        yield { entry, wanted, revision: present?.revision ?? 0, obstacle };
    }
  }

  async #undoGroup(keyspace: string, group: Group, sender: UnitSender, isRetry: boolean): Promise<void> {
    const { isDryRun, onKey } = this.#options;
    const differences: Difference[] = [];
    let bytes = 0;
    for (const difference of this.#differencesIn(keyspace, group)) {
      const { entry, obstacle, wanted } = difference;
      bytes += wanted !== null && 'values' in wanted ? bytesOf(wanted) : entry.key.length;
      if (obstacle !== null || differences.push(difference) > UNIT.keys || bytes > UNIT.bytes)
        return await this.#keep(keyspace, group, { reason: obstacle === null ? 'too_large' : 'transaction' });
    }
    const deleted = differences.filter(({ wanted }) => wanted === null).length;
    const count = (): void => {
      this.counts.restored += differences.length - deleted;
      this.counts.deleted += deleted;
      // After a failed attempt, a key that holds the wanted value has got it from that attempt.
      this.counts[isRetry ? 'restored' : 'unchanged'] += sizeOf(group) - differences.length;
    };
    if (isDryRun)
      for (const { entry, wanted } of differences)
        await onKey({ keyspace, key: entry.key, action: wanted === null ? 'delete' : 'restore' });
    if (isDryRun || differences.length === 0) return count();
    const onOutcome = (outcome: Outcome): void => {
      if (outcome === 'done') count();
      else
        this.#failed.push([
          keyspace,
          group,
          { reason: outcome === 'changed' || outcome === 'lost' ? 'written' : outcome },
        ]);
    };
    const unit = await this.#staged(differences, sender);
    if (typeof unit === 'string') onOutcome(unit);
    else await sender.add(unit, onOutcome);
  }

  /** Stages the large collections, and returns the unit that changes all keys. */
  async #staged(differences: readonly Difference[], sender: UnitSender): Promise<Unit | Outcome> {
    const items: BackupItem[] = [];
    let bytes = 0;
    for (const { revision, wanted } of differences) {
      if (wanted === null) continue;
      const last = await sender.stage(itemsOf(wanted, revision));
      if (last === null) return 'lost';
      if ((bytes += bytesOf(last)) > UNIT.bytes) return 'too_large';
      items.push(last);
    }
    const deleted = differences.flatMap(({ entry: { key }, revision, wanted }) =>
      wanted === null ? { key, revision } : [],
    );
    return unitOf({ items, deleted });
  }

  /** Reports the keys of a group that stays. `common` is the obstacle of those that have none of their own. */
  async #keep(keyspace: string, group: Group, common: Obstacle): Promise<void> {
    let kept = 0;
    for (const { entry, obstacle } of this.#differencesIn(keyspace, group)) {
      const { author, reason, timeMs } = obstacle ?? common;
      await this.#options.onKey({ keyspace, key: entry.key, action: 'keep', reason, timeMs, author });
      kept++;
    }
    this.counts.kept += kept;
    this.counts.unchanged += sizeOf(group) - kept;
  }
}

function isWorthRetrying([, , { reason }]: Retried): boolean {
  return reason === 'written';
}

function sizeOf(group: Group): number {
  let size = 0;
  for (const _ of group()) size++;
  return size;
}
