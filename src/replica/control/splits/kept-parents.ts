import { assertDefined } from '../../../base/assert.js';
import { indexAfter, term, type GroupId, type ReplicaId } from '../../../base/brand.js';
import type { Logger } from '../../../base/logger.js';
import type { Scheduler } from '../../../base/scheduler.js';
import { votersOnly } from '../../../engines/raft/membership.js';
import type { RecoveredGroup, Storage } from '../../../storage/storage.js';
import { isDamage } from '../../damage-errors.js';
import type { AnyMember } from '../../groups/any-member.js';
import type { RaftMember } from '../../groups/raft/member.js';
import type { RecordStore } from '../metadata/record-store.js';
import { groupBetween, type PlacedRecord } from '../metadata/records.js';
import { Steps } from '../metadata/steps.js';
import { childPosition, copyFromParent, descendantsOf, foldLog, hasHistory, latestParentOf } from './former-parents.js';

export interface KeptParentsOptions {
  readonly self: ReplicaId;
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  readonly store: Pick<RecordStore, 'persist'>;
  readonly storage: Pick<Storage, 'checkpoint' | 'closeCheckpoint' | 'log'>;
  readonly scheduler: Scheduler;
  readonly logger: Pick<Logger, 'warn'>;
  /** Deletes a group once `closed` resolves. */
  delete(group: GroupId, closed?: Promise<void>): void;
}

interface Parent {
  /** Resolves once the parent's member is closed. */
  readonly closed: Promise<void>;
  /** Reads the parent's log; null once that is folded into the checkpoint. */
  log: (() => RecoveredGroup | undefined) | null;
  /** Set if the parent has turned out to be empty or damaged. */
  isUseless: boolean;
  /** The number of running copies from the parent. */
  readers: number;
}

/**
 * Keeps the parents of a split that this replica has missed until it has fetched their children, because the other holders
 * may be lost meanwhile. A kept parent has no member, and only a checkpoint, so that it holds no segment of the write-ahead log.
 */
export class KeptParents {
  readonly #options: KeptParentsOptions;
  readonly #steps: Steps;
  readonly #parents = new Map<GroupId, Parent>();

  constructor(options: KeptParentsOptions) {
    this.#options = options;
    this.#steps = new Steps(options.logger, 'split_step_failed');
  }

  /** Deletes a group that the records lack, at once or when its children are fetched. `member` is its stopped member. */
  release(group: GroupId, records: readonly PlacedRecord[], member?: AnyMember): void {
    if (this.#parents.has(group)) return;
    const closed = member?.close() ?? Promise.resolve();
    if (!this.#isNeeded(group, records)) return this.#options.delete(group, closed);
    const log = (): RecoveredGroup | undefined =>
      member?.engine === 'raft' ? logOf(member) : this.#options.storage.log.recovered.get(group);
    this.#parents.set(group, { closed, log, isUseless: false, readers: 0 });
    this.check(records);
  }

  #isNeeded(parent: GroupId, records: readonly PlacedRecord[]): boolean {
    const { members, self } = this.#options;
    return records.some((record) =>
      descendantsOf(record, parent, self).some((at) => isUnfetched(members.get(groupBetween(record, at, self)))),
    );
  }

  /** Called once per tick. */
  check(records: readonly PlacedRecord[]): void {
    for (const [group, parent] of this.#parents) {
      if (this.#steps.keys.has(group) || parent.readers > 0) continue;
      if (parent.isUseless || !this.#isNeeded(group, records)) {
        this.#parents.delete(group);
        this.#options.delete(group, parent.closed);
      } else if (parent.log !== null) this.#steps.run(group, () => this.#reading(parent, this.#fold(group, parent)));
    }
  }

  async #reading(parent: Parent, task: Promise<void>): Promise<void> {
    parent.readers++;
    try {
      await task;
    } catch (error) {
      parent.isUseless ||= isDamage(error);
      throw error;
    } finally {
      parent.readers--;
    }
  }

  async #fold(group: GroupId, parent: Parent): Promise<void> {
    const { scheduler, storage, store } = this.#options;
    await parent.closed;
    // With an older checkpoint of the system group, a restart would open the parent as a member.
    await store.persist();
    await storage.closeCheckpoint(group);
    const [checkpoint, log] = [storage.checkpoint(group, 'none'), parent.log?.()];
    parent.isUseless = !hasHistory(log, checkpoint.mark);
    if (parent.isUseless) return;
    await foldLog(group, checkpoint, log, scheduler);
    const { index, term: lastTerm } = assertDefined(checkpoint.mark, 'a parent whose log is folded has a checkpoint');
    const covers = { kind: 'checkpoint', group, index, term: lastTerm } as const;
    await new Promise<void>((resolve) => storage.log.append([covers], true, resolve));
    storage.log.cut(group, index, lastTerm);
    parent.log = null;
  }

  #parentOf(record: PlacedRecord, partition: number): GroupId | undefined {
    const { members, self } = this.#options;
    if (this.#parents.size === 0 || !isUnfetched(members.get(groupBetween(record, partition, self)))) return undefined;
    const useful = [...this.#parents].flatMap(([group, { isUseless }]) => (isUseless ? [] : group));
    return latestParentOf(record, partition, useful, self);
  }

  /** Whether a kept parent is this replica's only copy of the partition. */
  standsIn(record: PlacedRecord, partition: number): boolean {
    return this.#parentOf(record, partition) !== undefined;
  }

  /**
   * Copies a partition from its parent, for a recovery that has shut out the other holders. Resolves to whether the member
   * must be opened anew, because its checkpoint was replaced.
   */
  async adopt(record: PlacedRecord, partition: number, member: RaftMember): Promise<boolean> {
    const { scheduler, self, storage } = this.#options;
    const source = this.#parentOf(record, partition);
    const parent = source && this.#parents.get(source);
    if (source === undefined || parent?.log !== null) return false;
    const position = childPosition(term(member.raft.term + 1), votersOnly([self]));
    const copy = member.withCheckpoint(async (child) => {
      const stores = { child, parent: storage.checkpoint(source, 'none') };
      await copyFromParent(record, partition, stores, position, scheduler);
      const begins = { kind: 'checkpoint', group: member.group, index: position.index, term: position.term } as const;
      await new Promise<void>((resolve) => storage.log.append([begins], true, resolve));
    });
    await this.#reading(parent, copy);
    return true;
  }
}

function isUnfetched(member: AnyMember | undefined): boolean {
  return member?.engine === 'raft' && member.logEnd.index === 0;
}

function logOf({ raft }: RaftMember): RecoveredGroup {
  const baseIndex = indexAfter(raft.firstIndex, -1);
  const entries = Array.from({ length: raft.lastIndex - baseIndex }, (_, at) =>
    raft.entryAt(indexAfter(baseIndex, at + 1)),
  );
  return { hardState: null, memberships: null, baseIndex, baseTerm: raft.termOf(baseIndex) ?? term(0), entries };
}
