/**
 * Shows the collections of several generations as one. The layout of one of them, the host, borrows the elements of the
 * guests, so a read needs no merge, and a write updates one more element. The replicated registers stay apart.
 */
import type { MergedCollection } from './collection.js';
import type { ElementType } from './generation.js';
import { compareIds, isSameId, type GenerationId } from './generation-id.js';
import type { StoredUnion } from './key.js';
import { combined } from './register.js';

/** The bytes that the elements of one step may have, if each is as long as the longest. */
const STEP_BYTES = 4 * 1024 * 1024;

export class Union {
  /** Null also while a former host has borrowed elements: they are returned only if it is shown again. */
  stored: StoredUnion | null;
  readonly #open: (id: GenerationId, type: ElementType) => MergedCollection;

  constructor(stored: StoredUnion | null, open: (id: GenerationId, type: ElementType) => MergedCollection) {
    this.stored = stored;
    this.#open = open;
  }

  /** Makes a guest of a collection that is getting its first element, which spares a later read the pass over it. */
  admit(id: GenerationId, type: ElementType, others: readonly GenerationId[]): void {
    const { stored } = this;
    if (stored?.type === type && includes(others, stored.host)) {
      this.stored = { ...stored, guests: [...stored.guests, id].sort(compareIds) };
      return;
    }
    const host = others.find((each) => !this.#open(each, type).borrows);
    if (host !== undefined) this.stored = { type, host, guests: [id], unvisited: [], cursor: 0 };
  }

  /** Follows the change of an element. */
  update(id: GenerationId, type: ElementType, member: Uint8Array): void {
    const { stored } = this;
    if (stored?.type === type && includes(stored.guests, id)) this.#refresh(stored, member);
  }

  /** Idempotent, so that writes need not know how far a pass has come. */
  #refresh({ guests, host, type }: StoredUnion, member: Uint8Array): void {
    const collections = guests.map((each) => this.#open(each, type));
    const registers = collections.map((guest) => guest.resolved(member, guest.registerOf(member)));
    this.#open(host, type).borrow(member, combined(registers));
  }

  /** Ends the union if it includes a collection that is cleared, or any of a generation that is archived. */
  leave(id: GenerationId, type = this.stored?.type): void {
    const { stored } = this;
    if (stored === null || stored.type !== type) return;
    if (isSameId(stored.host, id) || includes(stored.guests, id)) this.stored = null;
  }

  /**
   * Takes one step, of about `limit` elements, of the pass after which a host shows exactly the generations `ids`, which are
   * sorted. Returns true if the pass is complete.
   */
  show(ids: readonly GenerationId[], type: ElementType, limit: number): boolean {
    const { stored } = this;
    const longest = ids.reduce((bytes, id) => Math.max(bytes, this.#open(id, type).elementBytesMax), 1);
    const count = Math.min(limit, Math.ceil(STEP_BYTES / longest));
    const next = this.#advance(stored?.type === type && unites(stored, ids) ? stored : this.#plan(ids, type), count);
    this.stored = next.guests.length + next.unvisited.length === 0 ? null : next;
    return next.unvisited.length === 0;
  }

  #plan(ids: readonly GenerationId[], type: ElementType): StoredUnion {
    const host = ids.reduce((a, b) => (this.#open(b, type).length > this.#open(a, type).length ? b : a));
    const guests = ids.filter((id) => id !== host);
    return { type, host, guests, unvisited: this.#open(host, type).borrows ? [host, ...guests] : guests, cursor: 0 };
  }

  #advance(union: StoredUnion, count: number): StoredUnion {
    const [id, ...rest] = union.unvisited;
    if (id === undefined) return union;
    const collection = this.#open(id, union.type);
    const isHost = isSameId(id, union.host);
    if (isHost && collection.length <= count) {
      collection.dropBorrowed();
      return { ...union, unvisited: union.guests, cursor: 0 };
    }
    const cursor = collection.visit(isHost ? 'borrowed' : 'own', union.cursor, count, (member) =>
      this.#refresh(union, member),
    );
    return { ...union, unvisited: cursor === 0 ? rest : union.unvisited, cursor };
  }
}

function unites({ guests, host }: StoredUnion, ids: readonly GenerationId[]): boolean {
  return ids.length === guests.length + 1 && [host, ...guests].every((id) => includes(ids, id));
}

function includes(ids: readonly GenerationId[], id: GenerationId): boolean {
  return ids.some((each) => isSameId(each, id));
}
