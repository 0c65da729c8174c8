import type { GroupId, ReplicaId, Term } from '../../../../base/brand.js';
import type { Discarded } from '../../../../engines/semisync/events.js';
import { hasTime, TIME_BYTES } from '../../../../kv/batch-time.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import type { Facts } from './facts.js';
import { keyOf, type Node } from './histories.js';
import type { ImagePosition } from './image.js';

/**
 * Checks that a member reports each durable entry before it leaves the log, unless the replacing state contains it, and
 * that the entry ends up in a lost-writes file (rule Q5).
 */
export class DiscardChecks implements Observer {
  readonly #facts: Facts;
  /** The entries that each replica has reported as discarded. */
  readonly #reported = new Map<ReplicaId, Set<number>>();
  /** The command entries removed from each replica's log, which its lost-writes files must contain. */
  readonly #left = new Map<ReplicaId, Map<number, Node>>();
  /** The epoch whose log replaces each replica's most recently discarded entries. */
  readonly #replacedBy = new Map<ReplicaId, Term>();
  /** The last entries of checkpoints that were reported as a whole, whose states the driver has saved. */
  readonly #beforeLog = new Set<Node>();

  constructor(facts: Facts) {
    this.#facts = facts;
    facts.onLeft = (process, gone) => this.#onLeft(process.id, gone);
  }

  onDiscarded({ id }: SimProcess, _group: GroupId, { beforeLog, entries, epoch }: Discarded): void {
    const { histories, stats } = this.#facts;
    const reported = this.#reportedBy(id);
    this.#replacedBy.set(id, epoch);
    const { checkpoint } = this.#facts.of(id).image;
    const kept = beforeLog ? histories.of(checkpoint.index, checkpoint.term) : null;
    if (kept !== null) this.#beforeLog.add(kept);
    for (const entry of entries) {
      reported.add(keyOf(entry));
      stats.discarded++;
      const node = histories.of(entry.index, entry.term);
      if (node !== null && Buffer.compare(node.payload, entry.payload) !== 0) {
        throw new Violation(
          'discarded-reported',
          `${id} reports a lost entry ${entry.index} of epoch ${entry.term} that differs from the one in its log`,
        );
      }
    }
  }

  onWiped({ id }: SimProcess): void {
    this.#reported.delete(id);
    this.#left.delete(id);
  }

  #reportedBy(id: ReplicaId): Set<number> {
    let reported = this.#reported.get(id);
    if (reported === undefined) this.#reported.set(id, (reported = new Set()));
    return reported;
  }

  #onLeft(id: ReplicaId, gone: readonly ImagePosition[]): void {
    const { histories, options } = this.#facts;
    if (options.isDamaged(id)) return;
    const { image } = this.#facts.of(id);
    const reported = this.#reportedBy(id);
    const state = histories.of(image.checkpoint.index, image.checkpoint.term);
    const newLog = histories.epoch(this.#replacedBy.get(id) ?? (0 as Term));
    for (const position of gone) {
      // Entries that the new log also contains return with it.
      if (histories.includes(newLog, position)) continue;
      if (histories.includes(state, position) || image.termOf(position.index) === position.term) continue;
      this.#facts.stats.left++;
      if (!reported.has(keyOf(position))) {
        throw new Violation(
          'discarded-reported',
          `entry ${position.index} of epoch ${position.term} has left the log of ${id} and was not reported (rule Q5)`,
        );
      }
      const node = histories.of(position.index, position.term);
      if (node === null || node.kind !== 'commands') continue;
      // An entry that only advances the time has no command to save.
      if (hasTime(node.payload) && node.payload.length === TIME_BYTES) continue;
      let left = this.#left.get(id);
      if (left === undefined) this.#left.set(id, (left = new Map()));
      left.set(keyOf(position), node);
    }
  }

  /** The replicas that must have lost-writes files. */
  get expected(): readonly ReplicaId[] {
    return [...this.#left.keys()];
  }

  /** Checks that `saved`, the entries in the lost-writes files of `id`, include all that left its log. */
  checkFiles(id: ReplicaId, saved: readonly ImagePosition[]): void {
    const keys = new Set(saved.map(keyOf));
    for (const [key, { index, term }] of this.#left.get(id) ?? []) {
      if (keys.has(key)) continue;
      throw new Violation(
        'discarded-saved',
        `entry ${index} of epoch ${term} has left the log of ${id} and is in none of its files of lost writes`,
      );
    }
  }

  /** Checks, once all members are back, that some member has reported each acknowledged write that was lost. */
  checkLost(state: Node | null, isBack: (id: ReplicaId) => boolean): void {
    const { histories, lost, processes } = this.#facts;
    if (![...processes.keys()].every(isBack)) return;
    const reported = new Set([...this.#reported.values()].flatMap((each) => [...each]));
    for (const key of lost) {
      const node = histories.of((key % 2 ** 32) as Node['index'], Math.floor(key / 2 ** 32) as Node['term']);
      if (node?.kind !== 'commands' || reported.has(key) || histories.includes(state, node)) continue;
      if ([...this.#beforeLog].some((kept) => histories.includes(kept, node))) continue;
      throw new Violation(
        'loss-reported',
        `entry ${node.index} of epoch ${node.term} was acknowledged, is lost, and no member has reported it (rule Q5)`,
      );
    }
  }
}
