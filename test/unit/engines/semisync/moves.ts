import type { Prng } from '../../../../src/base/prng.js';
import type { ReplicaId, Term } from '../../../../src/base/brand.js';
import type { Network } from './network.js';

/** Deliberate faults in adding and removing members, for the negative controls. */
export interface MoveFaults {
  /** One that comes back is invited by the leader of the first epoch, which may be long over. */
  readonly oldLeader?: boolean;
  /** One that was taken out deletes everything with the first step of the change. */
  readonly early?: boolean;
}

/** Replicas come to the group and leave it, as whoever decides about that does it: one after the other, and again and again. */
export class Moves {
  readonly #network: Network;
  readonly #prng: Prng;
  /** All replicas of the cluster. */
  readonly #replicas: readonly ReplicaId[];
  readonly #faults: MoveFaults;
  /** The replicas that are to become members. */
  readonly #joining = new Set<ReplicaId>();

  constructor(network: Network, prng: Prng, replicas: readonly string[], faults: MoveFaults = {}) {
    this.#network = network;
    this.#prng = prng;
    this.#replicas = replicas as readonly ReplicaId[];
    this.#faults = faults;
  }

  step(): void {
    this.forget();
    const { leader } = this.#network;
    if (leader !== undefined) this.change(leader.id);
  }

  /** The next step of what is under way, or something new. */
  change(leader: string): void {
    const { checker, members } = this.#network;
    const ids = this.#ids(leader);
    const [joining] = this.#joining;
    if (joining !== undefined) {
      this.#network.changeMembers(leader, { op: 'add', replica: joining });
    } else if (ids.length > 2 && (ids.length > 4 || this.#prng.between(0, 1) === 0)) {
      const others = ids.filter((id) => id !== leader);
      const replica = others[this.#prng.between(0, others.length - 1)] as ReplicaId;
      const isLast = this.#prng.between(0, 2) === 0;
      if (isLast) this.#network.setQuorum(leader, 0); // Then a promotion takes all members, where the group may have that.
      const outcome = this.#network.changeMembers(leader, { op: 'remove', replica });
      if (!outcome?.accepted || !isLast) return;
      this.#loseLeader(leader, () => checker.members.ids.includes(replica));
    } else {
      const replica = this.#replicas.find((id) => !members.has(id));
      if (replica !== undefined) this.#join(replica);
    }
  }

  #join(replica: ReplicaId): void {
    this.#joining.add(replica);
    this.#network.join(replica);
    if (this.#faults.oldLeader === true) this.#inviteInto(replica);
  }

  /** The leader is cut off while a member leaves and comes back with nothing; then these two meet. */
  strand(): void {
    const network = this.#network;
    const { leader } = network;
    if (leader === undefined) return;
    const others = this.#ids(leader.id).filter((id) => id !== leader.id);
    const leaves = others[this.#prng.between(0, others.length - 1)];
    const next = others.find((id) => id !== leaves);
    if (leaves === undefined || next === undefined) return;
    network.isolate(leader.id);
    network.promote(next);
    network.run(this.#prng.between(3, 6));
    network.changeMembers(next, { op: 'remove', replica: leaves });
    network.run(this.#prng.between(1, 4));
    this.forget();
    if (network.members.has(leaves) || !network.members.has(leader.id)) return network.heal();
    this.#join(leaves);
    network.isolate(leader.id, leaves);
    network.propose(leader.id);
    network.run(this.#prng.between(1, 6));
    if (this.#prng.between(0, 1) === 0) network.heal();
  }

  /** A removal is in the log of one who led only; the next leader commits with the help of the one that was to go; then the others vote. */
  halve(): void {
    const network = this.#network;
    const { leader } = network;
    if (leader === undefined) return;
    const [next, stays, leaves] = this.#ids(leader.id).filter((id) => id !== leader.id);
    if (next === undefined || stays === undefined || leaves === undefined) return;
    network.isolate(leader.id);
    network.changeMembers(leader.id, { op: 'remove', replica: leaves });
    network.persist(leader.id);
    network.promote(next);
    for (let round = 0; round < 8 && network.engine(next).role !== 'leader'; round++) {
      network.deliverAll();
      for (const id of network.members.keys()) if (network.engine(next).role !== 'leader') network.persist(id);
    }
    network.isolate(next, leaves);
    network.propose(next);
    network.run(this.#prng.between(1, 2));
    network.promote(leader.id);
    network.run(this.#prng.between(1, 4));
    if (this.#prng.between(0, 1) === 0) network.heal();
  }

  /** As soon as the first step of a change is committed. */
  #loseLeader(id: string, isOpen: () => boolean): void {
    for (let round = 0; round < 8 && isOpen(); round++) {
      this.#network.deliverAll();
      for (const other of this.#network.members.keys()) if (isOpen()) this.#network.persist(other);
    }
    this.forget();
    this.#network.isolate(id); // The leader's next messages are lost with it.
    if (this.#network.members.has(id as ReplicaId)) this.#network.crash(id);
  }

  #inviteInto(to: ReplicaId): void {
    const [from, term] = to === 'a' ? ['b', 65] : ['a', 64];
    const message = { type: 'invitation', from: from as ReplicaId, to, term: term as Term, slot: 1 } as const;
    this.#network.step(to, { type: 'message', message });
  }

  #ids(leader: string): readonly ReplicaId[] {
    const { members } = this.#network.engine(leader).members().latest;
    return members === null ? [] : members.slots.filter((_, slot) => !members.left.includes(slot));
  }

  /**
   * After force the group may have members again that were taken out and have deleted everything: they must go once more. Writes may
   * wait for them, which only force ends.
   */
  repair(leader: string, force: boolean): void {
    if (force) this.#network.promote(leader, true, 1);
    const { members } = this.#network;
    const gone = this.#ids(leader).find((id) => (members.get(id)?.engine.members().latest.members ?? null) === null);
    if (gone !== undefined) this.#network.changeMembers(leader, { op: 'remove', replica: gone });
  }

  /** Drops the removed members from the network, once the membership change has settled. */
  forget(): void {
    const { checker, members } = this.#network;
    const { ids, settled } = checker.members;
    if (!settled && this.#faults.early !== true) return;
    for (const id of ids) this.#joining.delete(id);
    for (const id of members.keys()) if (!ids.includes(id) && !this.#joining.has(id)) this.#network.forget(id);
  }
}
