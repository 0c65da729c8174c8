import type { LogIndex, ReplicaId, Term } from '../../../../base/brand.js';
import type { Entry } from '../../../../engines/entry.js';
import { withoutTermId } from '../../../../engines/log/term-starts.js';
import { idsOf, readMembers } from '../../../../engines/semisync/members.js';
import { Violation } from '../../world/types.js';

/** A log entry in the tree of histories. Its index and epoch identify it and its whole prefix. */
export interface Node {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: Entry['kind'];
  readonly payload: Uint8Array;
  readonly prev: Node | null;
  /** The write quorum in force after this entry (rule Q3). */
  readonly writeQuorum: number;
  /** The members after this entry; null for the bootstrap membership. */
  readonly members: readonly ReplicaId[] | null;
  /** The revision and state digest after this entry, set once a member has applied it. */
  revision: number | null;
  digest: string | null;
}

/** Packs a log position into a map key; exact for terms below 2^21. */
export function keyOf({ index, term }: { readonly index: number; readonly term: number }): number {
  return term * 2 ** 32 + index;
}

/** The write quorum with which a forced promotion opened an epoch: the second byte of its first entry. */
function openingQuorum({ kind, payload }: Pick<Node, 'kind' | 'payload'>): number | undefined {
  return kind === 'noop' ? withoutTermId(payload)[1] : undefined;
}

/** The membership that an entry sets; null if it changes none. */
function membersIn({ kind, payload }: Entry): readonly ReplicaId[] | null {
  const members = kind === 'quorum' && payload.length > 1 ? readMembers(payload.subarray(1)) : null;
  return members === null ? null : idsOf(members);
}

/**
 * All logs of a group as one tree, which forced promotions may fork. It is built from every entry sent or made durable,
 * so it knows the write quorum at each position without asking an engine.
 */
export class Histories {
  /** Called with the first entry of each epoch. */
  onEpoch: (noop: Node) => void = () => undefined;
  readonly #nodes = new Map<number, Node>();
  readonly #formedWith: number;
  readonly #epochs = new Map<Term, Node>();
  /** The last entry of each epoch. */
  readonly #lasts = new Map<Term, Node>();

  constructor(formedWith: number) {
    this.#formedWith = formedWith;
  }

  of(index: LogIndex, term: Term): Node | null {
    return this.#nodes.get(keyOf({ index, term })) ?? null;
  }

  /**
   * Adds the root of a child partition, which inherits a state but no log. A split that was cancelled and repeated
   * replaces the root with a later state of the parent, unless the child has had a leader.
   */
  begin(position: Pick<Node, 'index' | 'term' | 'writeQuorum' | 'members'>, revision: number): Node {
    const known = this.of(position.index, position.term);
    if (known !== null) {
      const isReplaced = this.#epochs.size === 0 && revision > (known.revision ?? 0);
      return isReplaced ? Object.assign(known, position, { revision }) : known;
    }
    const node: Node = { ...position, kind: 'noop', payload: new Uint8Array(), prev: null, revision, digest: null };
    this.#nodes.set(keyOf(node), node);
    this.#lasts.set(node.term, node);
    return node;
  }

  /** Adds an entry and checks log matching: an index and a term identify one entry and one prefix (rule C2). */
  learn(by: string, prevTerm: Term | null, entry: Entry): void {
    const { index, kind, payload, term } = entry;
    const known = this.of(index, term);
    if (known !== null) {
      if (known.kind === kind && Buffer.compare(known.payload, payload) === 0) {
        if (prevTerm === null || index === 1 || known.prev === null || known.prev.term === prevTerm) return;
      }
      throw new Violation(
        'log-matching',
        `${by} has an entry ${index} of epoch ${term} that differs from an earlier copy`,
      );
    }
    if (prevTerm === null) return;
    const prev = this.of((index - 1) as LogIndex, prevTerm);
    if (prev === null && index > 1) return; // The predecessor has not been seen yet.
    const before = prev?.writeQuorum ?? this.#formedWith;
    const writeQuorum = (kind === 'quorum' ? payload[0] : openingQuorum(entry)) ?? before;
    const node: Node = {
      index,
      term,
      kind,
      payload: Uint8Array.from(payload),
      prev,
      writeQuorum,
      members: membersIn(entry) ?? prev?.members ?? null,
      revision: null,
      digest: null,
    };
    this.#nodes.set(keyOf(node), node);
    if (index > (this.#lasts.get(term)?.index ?? 0)) this.#lasts.set(term, node);
    if (kind !== 'noop') return;
    this.#epochs.set(term, node);
    this.onEpoch(node);
  }

  /** The first entry of an epoch. */
  epoch(term: Term): Node | null {
    return this.#epochs.get(term) ?? null;
  }

  /** The entry that produced `revision` in the history of `epoch`; null if none was observed. */
  made(epoch: Term, revision: number): Node | null {
    let found: Node | null = null;
    for (let node = this.#lasts.get(epoch) ?? null; node !== null; node = node.prev) {
      if (node.revision !== null && node.revision < revision) break;
      found = node;
    }
    const before = found?.prev === null ? 0 : (found?.prev?.revision ?? null);
    return found === null || (found.revision ?? 0) < revision || before === null ? null : found;
  }

  /** The last entry in the history of `epoch` after which the revision was `revision`. */
  lastAt(epoch: Term, revision: number): Node | null {
    for (let node = this.#lasts.get(epoch) ?? null; node !== null; node = node.prev) {
      if (node.revision === revision) return node;
      if (node.revision !== null && node.revision < revision) return null;
    }
    return null;
  }

  /** The last entry that can have carried a no-op write at `revision`: the one that produced the next revision. */
  lastJudgedAt(epoch: Term, revision: number): Node | null {
    let next: Node | null = null;
    for (let node = this.#lasts.get(epoch) ?? null; node !== null; node = node.prev) {
      if (node.revision === null) continue;
      if (node.revision <= revision) return next ?? node;
      next = node;
    }
    return next;
  }

  /**
   * The write quorum needed to commit `node`, normally the one in force before it. An epoch that opens with its own
   * quorum commits all earlier entries with that quorum; `by` is the last entry committed together with `node`.
   */
  neededFor(node: Node, by: Node = node): number {
    let needed = openingQuorum(node) ?? node.prev?.writeQuorum ?? this.#formedWith;
    for (let at: Node | null = by; at !== null && at !== node; at = at.prev) {
      needed = Math.min(needed, openingQuorum(at) ?? needed);
    }
    return needed;
  }

  get formedWith(): number {
    return this.#formedWith;
  }

  /** The entry at `index` of the history that ends with `node`. */
  ancestor(node: Node, index: number): Node | null {
    let at: Node | null = node;
    while (at !== null && at.index > index) at = at.prev;
    return at?.index === index ? at : null;
  }

  includes(node: Node | null, wanted: { readonly index: LogIndex; readonly term: Term }): boolean {
    return node !== null && this.ancestor(node, wanted.index)?.term === wanted.term;
  }
}
