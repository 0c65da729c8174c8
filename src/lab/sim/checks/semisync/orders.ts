import type { Term } from '../../../../base/brand.js';
import { withoutTermId } from '../../../../engines/log/term-starts.js';
import { Violation } from '../../world/types.js';
import { keyOf, type Node } from './histories.js';

/** The last common entry of two histories; null if there is none. */
export function forkOf(left: Node | null, right: Node | null): Node | null {
  let a = left;
  let b = right;
  while (a !== b) {
    if (a === null || b === null) return null;
    const ahead = a.index - b.index;
    if (ahead >= 0) a = a.prev;
    if (ahead <= 0) b = b.prev;
  }
  return a;
}

/** The entries after `fork` in the history that ends at `node`, newest first. */
export function* beyond(node: Node | null, fork: Node | null): Generator<Node> {
  for (let at = node; at !== null && at !== fork; at = at.prev) yield at;
}

/** True for the first entry of an epoch that a forced promotion opened with too few promises. */
export function isForced({ kind, payload }: Node): boolean {
  return kind === 'noop' && withoutTermId(payload)[0] === 1;
}

/** An entry that an epoch's leader committed or acknowledged, and when. Successive steps have rising indexes. */
interface Step {
  readonly node: Node;
  /** The time of a commit, or the sequence number of an acknowledgement. */
  readonly at: number;
}

export interface OrdersOptions {
  nowMs(): number;
  /** The logical clock of the clients' history. */
  tick(): number;
  /** True if a destroyed disk held the entry, so that promises do not guarantee its survival. */
  wasDestroyed(node: Node): boolean;
  /** Called with a committed entry that a history legally lacks. */
  onLost(node: Node): void;
}

/**
 * Tracks each epoch's commits on the tree of histories. Forced promotions may leave several orders, and each is checked
 * on its own.
 *
 * Invariant: a history may lack a commit of epoch e only if, after the fork, it contains an epoch above e that began
 * with a forced promotion, whose possible loss was reported to the operator (rule Q4). This excuses only that epoch and
 * its descendants, and never the loss of their own acknowledged writes.
 */
export class Orders {
  readonly #options: OrdersOptions;
  readonly #committed = new Map<Term, Step[]>();
  readonly #acknowledged = new Map<Term, Step[]>();
  readonly #keys = new Set<number>();
  readonly #epochs: Node[] = [];
  /** The first entries of epochs that may lack committed entries, with the tick at which each was seen. */
  readonly #breaks = new Map<Node, number>();
  #acknowledgements = 0;

  constructor(options: OrdersOptions) {
    this.#options = options;
  }

  /** True once acknowledged writes may have been lost. */
  get broken(): boolean {
    return this.#breaks.size > 0;
  }

  /** The number of acknowledgements so far, which also serves as their sequence number. */
  get acknowledgements(): number {
    return this.#acknowledgements;
  }

  isCommitted(node: Node): boolean {
    return this.#keys.has(keyOf(node));
  }

  /** The last commit of each epoch's leader. */
  *tips(): Generator<{ readonly epoch: Term; readonly node: Node }> {
    for (const [epoch, steps] of this.#committed) {
      const last = steps.at(-1);
      if (last !== undefined) yield { epoch, node: last.node };
    }
  }

  /** Registers a new epoch and checks it against the commits of all lower ones. */
  begin(noop: Node): void {
    this.#epochs.push(noop);
    if (isForced(noop)) this.#breaks.set(noop, this.#options.tick());
    for (const { epoch, node } of this.tips()) {
      if (epoch < noop.term) this.judge(noop, epoch, node, `epoch ${noop.term} begins after entry ${noop.index - 1}`);
    }
  }

  /** Registers a commit and returns the newly committed entries, oldest first. */
  commit(epoch: Term, node: Node): readonly Node[] {
    const steps = stepsOf(this.#committed, epoch);
    const last = steps.at(-1)?.node ?? null;
    if (forkOf(last, node) !== last) {
      throw new Violation(
        'one-order',
        `the leader of epoch ${epoch} commits entry ${node.index} of epoch ${node.term}, whose history lacks entry ${last?.index} ` +
          `of epoch ${last?.term}, which it committed before`,
      );
    }
    if (last !== node) steps.push({ node, at: this.#options.nowMs() });
    const fresh: Node[] = [];
    for (const each of beyond(node, null)) {
      if (this.isCommitted(each)) break;
      this.#keys.add(keyOf(each));
      fresh.push(each);
    }
    for (const later of this.#epochs) {
      if (later.term > epoch)
        this.judge(later, epoch, node, `epoch ${later.term} began after entry ${later.index - 1}`);
    }
    return fresh.reverse();
  }

  /** Throws Violation if the history ending at `state` illegally lacks an entry that was committed in `epoch`. */
  judge(state: Node, epoch: Term, committed: Node, what: string): void {
    const fork = forkOf(state, committed);
    if (fork === committed) return;
    const missing = [...beyond(committed, fork)].reverse();
    if (!isForcedAfter(state, fork, epoch)) {
      const lost = missing.find((node) => !this.#options.wasDestroyed(node));
      if (lost !== undefined) {
        throw new Violation(
          'acknowledged-kept',
          `${what} and lacks entry ${lost.index} of epoch ${lost.term}, which was committed in epoch ${epoch}; ` +
            'no forced promotion lies between (rule Q4)',
        );
      }
      if (!this.#isBrokenAfter(state, fork, epoch)) this.#breaks.set(state, this.#options.tick());
    }
    for (const node of missing) this.#options.onLost(node);
  }

  /** True if a later epoch has abandoned the entry, so that its followers may have removed their copies. */
  isSuperseded(epoch: Term, node: Node): boolean {
    for (const each of this.#breaks.keys()) {
      if (each.term > epoch && forkOf(each, node) !== node) return true;
    }
    return false;
  }

  /** Records that the entry was acknowledged, by the acknowledgement with sequence number `at`. */
  acknowledge(epoch: Term, node: Node, at: number): void {
    const steps = stepsOf(this.#acknowledged, epoch);
    if (node.index > (steps.at(-1)?.node.index ?? 0)) steps.push({ node, at });
  }

  nextAcknowledgement(): number {
    return ++this.#acknowledgements;
  }

  /**
   * Finds an entry acknowledged before a strong read began that the state `shown` illegally lacks. Entries abandoned by
   * a forced promotion, or acknowledged after one that the serving leader cannot know of, are excused.
   */
  missedByStrongRead(shown: Node | null, acknowledgements: number): Node | null {
    const term = shown?.term ?? (0 as Term);
    return this.#missed(this.#acknowledged, shown, acknowledgements, term);
  }

  /**
   * Finds an entry committed by `atMs` that a bounded read illegally misses. A forced promotion on either side excuses
   * it.
   */
  missedByBoundedRead(shown: Node | null, atMs: number): Node | null {
    return this.#missed(this.#committed, shown, atMs, 0 as Term);
  }

  #missed(steps: ReadonlyMap<Term, readonly Step[]>, shown: Node | null, until: number, above: Term): Node | null {
    for (const [epoch, each] of steps) {
      const due = each.findLast(({ at }) => at <= until)?.node;
      if (due === undefined) continue;
      const fork = forkOf(shown, due);
      if (fork === due || this.#isBrokenAfter(shown, fork, epoch) || this.#isBrokenAfter(due, fork, above)) continue;
      return due;
    }
    return null;
  }

  #isBrokenAfter(node: Node | null, fork: Node | null, epoch: Term): boolean {
    for (const each of beyond(node, fork)) if (each.term > epoch && this.#breaks.has(each)) return true;
    return false;
  }

  /** The tick at which the first lossy epoch between `node` and `tip` was seen; Infinity if there is none. */
  brokenSince(node: Node, tip: Node): number {
    let since = Number.POSITIVE_INFINITY;
    for (const each of beyond(tip, node)) since = Math.min(since, this.#breaks.get(each) ?? since);
    return since;
  }
}

function stepsOf(map: Map<Term, Step[]>, epoch: Term): Step[] {
  let steps = map.get(epoch);
  if (steps === undefined) map.set(epoch, (steps = []));
  return steps;
}

function isForcedAfter(node: Node, fork: Node | null, epoch: Term): boolean {
  for (const each of beyond(node, fork)) if (isForced(each) && each.term > epoch) return true;
  return false;
}
