/**
 * Shows the collections of several generations as one. The layout of one of them, the host, borrows the elements of the
 * guests, so a read needs no merge, and a write updates one more element. The replicated registers stay apart.
 */
import type { MergedCollection } from './collection.js';
import type { ElementType } from './generation.js';
import { compareIds, isSameId, type GenerationId } from './generation-id.js';
import type { StoredUnion } from './key.js';
import { combined } from './register.js';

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
    if (host !== undefined) this.stored = { type, host, guests: [id] };
  }

  /** Follows the change of an element. */
  update(id: GenerationId, type: ElementType, member: Uint8Array): void {
    const { stored } = this;
    if (stored?.type !== type || !includes(stored.guests, id)) return;
    const guests = stored.guests.map((each) => this.#open(each, type));
    const registers = guests.map((guest) => guest.resolved(member, guest.registerOf(member)));
    this.#open(stored.host, type).borrow(member, combined(registers));
  }

  /** Ends the union if it includes a collection that is cleared, or any of a generation that is archived. */
  leave(id: GenerationId, type = this.stored?.type): void {
    const { stored } = this;
    if (stored === null || stored.type !== type) return;
    if (isSameId(stored.host, id) || includes(stored.guests, id)) this.stored = null;
  }

  /** Lets the largest of the generations show exactly these, by a pass over the others. `ids` are sorted. */
  show(ids: readonly GenerationId[], type: ElementType): void {
    const largest = ids.reduce((a, b) => (this.#open(b, type).length > this.#open(a, type).length ? b : a));
    const guests = ids.filter((id) => id !== largest);
    const host = this.#open(largest, type);
    host.returnBorrowed();
    for (const guest of guests.map((id) => this.#open(id, type))) {
      for (const [member, register] of guest.entries())
        host.borrow(member, combined([host.borrowedOf(member), guest.resolved(member, register)]));
    }
    this.stored = guests.length === 0 ? null : { type, host: largest, guests };
  }
}

function includes(ids: readonly GenerationId[], id: GenerationId): boolean {
  return ids.some((each) => isSameId(each, id));
}
