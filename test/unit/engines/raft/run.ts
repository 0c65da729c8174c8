import { createPrng, type Prng } from '../../../../src/base/prng.js';
import type { ReplicaId } from '../../../../src/base/brand.js';
import { Network } from './network.js';
import { add, promote, remove } from './solo.js';

/** Replicas that join in the course of one run, each under a new id. */
const JOINERS = ['f', 'g', 'h', 'i', 'j'];
const VOTERS_MAX = 5;
/** a | b c d | e f g | h i j */
const REGIONS = { of: (id: string) => String(((id.charCodeAt(0) + 1) / 3) | 0), relays: () => true };
const LEARNERS_MAX = 2;

/** The faults of one run. They are drawn per seed, because varied mixes find more bugs than higher rates (rule T6). */
interface Swarm {
  readonly size: 1 | 3 | 5;
  readonly lossPercent: number;
  readonly duplicatePercent: number;
  readonly reorder: boolean;
  /** Weights of the actions of one step. */
  readonly weights: Readonly<Record<Action, number>>;
}

type Action =
  | 'deliver'
  | 'tick'
  | 'persist'
  | 'propose'
  | 'read'
  | 'install'
  | 'checkpoint'
  | 'crash'
  | 'crashLeader'
  | 'powerLoss'
  | 'restart'
  | 'partition'
  | 'heal'
  | 'transfer'
  | 'unreachable'
  | 'change'
  | 'calm';

function drawSwarm(prng: Prng, returns: boolean): Swarm {
  const pick = <T>(...from: readonly T[]): T => from[prng.between(0, from.length - 1)] as T;
  return {
    size: pick<1 | 3 | 5>(3, 3, 3, 5, 5, 1),
    lossPercent: pick(0, 2, 20),
    duplicatePercent: pick(0, 10, 50),
    reorder: pick(true, true, false),
    weights: {
      deliver: 300,
      tick: pick(30, 60, 120),
      persist: pick(20, 60, 200),
      propose: pick(5, 20, 60),
      read: pick(0, 10, 30),
      install: 20,
      checkpoint: pick(0, 2, 10),
      crash: pick(0, 1, 4),
      crashLeader: pick(0, 1, 3),
      powerLoss: pick(0, 0, 1, 2),
      restart: pick(5, 40),
      partition: returns ? pick(4, 10) : pick(0, 1, 4),
      heal: pick(1, 4),
      transfer: pick(0, 0, 1),
      unreachable: pick(0, 1),
      change: returns ? pick(10, 30, 60) : pick(0, 4, 10),
      calm: returns ? pick(6, 20) : pick(0, 3, 6),
    },
  };
}

/** Whether members that were removed come back, with nothing but their floor. Without it, they are what the floor is there for. */
export type Returns = 'never' | 'with floor' | 'without floor';

/** Drives one group, as the seed says. */
export class Run {
  readonly network: Network;
  readonly #prng: Prng;
  readonly #swarm: Swarm;
  /** Everyone who ever ran: those who were removed go on, as they may not know. */
  readonly #ids: string[];
  readonly #joiners = [...JOINERS];
  readonly #total: number;
  readonly #returns: Returns;
  readonly #isSaturated: boolean;
  /** Have left, or never came, and have nothing: they may be added. */
  readonly #away = new Set<string>();

  constructor(seed: number, returns: Returns = 'never', inRegions = false) {
    this.#returns = returns;
    this.#isSaturated = seed % 3 === 0;
    this.#prng = createPrng(seed);
    this.#swarm = drawSwarm(this.#prng, returns !== 'never');
    this.#ids = ['a', 'b', 'c', 'd', 'e'].slice(0, this.#swarm.size);
    const limits = { inflightMessages: 3, appendEntries: this.#prng.between(1, 4) };
    const options = {
      diskStallTicks: 100,
      limits,
      quiesces: seed % 2 === 0,
      thrifty: seed % 4 >= 2,
      returns: returns !== 'never',
    };
    this.network = new Network(this.#ids, seed, { ...options, ...(inRegions && { regions: REGIONS }) });
    this.#total = Object.values(this.#swarm.weights).reduce((sum, weight) => sum + weight, 0);
  }

  #someone(): string {
    return this.#ids[this.#prng.between(0, this.#ids.length - 1)] as string;
  }

  #draw(): Action {
    let at = this.#prng.between(0, this.#total - 1);
    for (const [action, weight] of Object.entries(this.#swarm.weights)) {
      at -= weight;
      if (at < 0) return action as Action;
    }
    return 'deliver';
  }

  step(): void {
    const { network } = this;
    const prng = this.#prng;
    switch (this.#draw()) {
      case 'deliver':
        return this.#deliver();
      case 'tick':
        return this.#tick(this.#someone());
      case 'persist':
        network.persist(this.#someone(), prng.between(1, 2));
        return;
      case 'propose':
        network.propose(this.#someone());
        return;
      case 'read':
        return this.#read();
      case 'install':
        network.finishInstall(this.#someone());
        return;
      case 'checkpoint':
        return network.checkpoint(this.#someone(), prng.between(0, 3), prng.between(0, 2));
      case 'crash':
        return network.crash(this.#someone(), prng.between(0, 2));
      case 'crashLeader':
        return network.crash(network.leader?.id ?? this.#someone(), prng.between(0, 2));
      case 'powerLoss':
        for (const id of this.#ids) network.crash(id, prng.between(0, 1));
        return;
      case 'restart':
        for (const id of this.#ids) this.#restart(id);
        return;
      case 'partition':
        return this.#partition();
      case 'heal':
        return network.heal();
      case 'transfer':
        return network.step(this.#someone(), { type: 'transfer', target: null });
      case 'unreachable':
        for (const { id } of network.members.values()) network.step(this.#someone(), { type: 'unreachable', peer: id });
        return;
      case 'change':
        return this.#change();
      case 'calm':
        return network.run(prng.between(2, 12));
    }
  }

  #tick(id: string): void {
    if (this.#isSaturated) this.network.step(id, { type: 'saturated', isSaturated: true });
    this.network.tick(id);
  }

  #read(): void {
    const id = this.#someone();
    if (this.network.member(id).alive) this.network.read(id);
  }

  /** Asks the leader, or anybody, for any change; most are refused. */
  #change(): void {
    const { network } = this;
    const prng = this.#prng;
    if (this.#returns !== 'never') this.#leave();
    const toLeader = this.#returns !== 'never' || prng.between(0, 3) > 0;
    const asked = toLeader ? (network.leader?.id ?? this.#someone()) : this.#someone();
    if (this.#returns !== 'never' && network.raft(asked).role !== 'leader') return; // Nobody else makes changes.
    const { voters, learners } = network.raft(asked).membership.membership;
    const some = (ids: readonly string[]): string => ids[prng.between(0, ids.length - 1)] ?? this.#someone();
    const grows = prng.between(0, voters.length) <= 2;
    if (!grows) network.change(asked, remove(some([...voters, ...learners])));
    else if (learners.length > 0 && voters.length < VOTERS_MAX) network.change(asked, promote(some(learners)));
    else if (learners.length < LEARNERS_MAX) network.change(asked, add(this.#newcomer()));
    else network.change(asked, remove(some(learners)));
  }

  /** As the system group does it: who has left deletes all that it had, and only then may be added again. */
  #leave(): void {
    const { checker } = this.network;
    for (const id of this.#ids) {
      const end = checker.leftAt(id as ReplicaId);
      if (end === null || this.#away.has(id)) continue;
      const floor = this.#prng.between(0, 1) === 1 ? end : checker.committed.at(-1);
      this.network.join(id, this.#returns === 'with floor' ? floor : undefined);
      this.#away.add(id);
    }
  }

  /** How often a replica came back as a voter. */
  get returned(): number {
    let count = 0;
    const before = new Set<string>();
    let last: readonly string[] = [];
    for (const { voters } of this.network.checker.memberships) {
      count += voters.filter((id) => before.has(id) && !last.includes(id)).length;
      for (const id of voters) before.add(id);
      last = voters;
    }
    return count;
  }

  /** At each start a member is given its floor, which may be newer than its log. */
  #restart(id: string): void {
    const newer = this.network.checker.committed.at(-1);
    if (this.#returns === 'with floor' && this.#prng.between(0, 1) === 1) this.network.member(id).floor = newer;
    this.network.restart(id);
  }

  /** Mostly an unknown replica; some that came in vain, or were members once (rule M3). */
  #newcomer(): string {
    const [back] = this.#away;
    if (back !== undefined) {
      this.#away.delete(back);
      return back;
    }
    const joiner = this.#joiners[0];
    if (this.#returns !== 'never' && this.#joiners.length < JOINERS.length) return this.network.leader?.id ?? ''; // Refused.
    if (joiner === undefined || this.#prng.between(0, 3) === 0) return this.#someone();
    this.#joiners.shift();
    this.network.join(joiner);
    this.#ids.push(joiner);
    return joiner;
  }

  #deliver(): void {
    const { wire } = this.network;
    if (wire.length === 0) return;
    const at = this.#swarm.reorder ? this.#prng.between(0, Math.min(wire.length - 1, 20)) : 0;
    const [message] = wire.splice(at, 1);
    if (message === undefined) return;
    if (this.#prng.between(1, 100) <= this.#swarm.lossPercent) return;
    if (this.#prng.between(1, 100) <= this.#swarm.duplicatePercent) wire.push(message);
    if (wire.length > 400) wire.splice(0, 200);
    this.network.deliver(message);
  }

  /** One way, both ways, or the leader alone: as drawn. */
  #partition(): void {
    const side = new Set(this.#ids.filter(() => this.#prng.between(0, 1) === 1));
    const leader = this.network.leader;
    if (leader !== undefined && this.#prng.between(0, 1) === 1) {
      side.clear();
      side.add(leader.id);
    }
    const oneWay = this.#prng.between(0, 2) === 0;
    this.network.lost = ({ from, to }) => (oneWay ? side.has(from) && !side.has(to) : side.has(from) !== side.has(to));
  }

  /** All faults end: the group must elect, finish what was begun, commit, and agree. */
  recover(): void {
    const { network } = this;
    network.heal();
    for (const id of this.#ids) network.restart(id);
    let proposed = -1;
    for (let round = 0; round < 400; round++) {
      network.run(1);
      const leader = network.leader;
      if (leader === undefined) continue;
      if (proposed < 0) {
        network.propose(leader.id);
        proposed = leader.raft.lastIndex;
      }
      const { membership, committedMembership } = leader.raft;
      const { members, outgoing } = membership.membership;
      const done = membership.index === committedMembership.index && outgoing.length === 0;
      if (done && members.every(({ id }) => network.member(id).applied >= proposed)) return;
      if (leader.raft.lastIndex < proposed) proposed = -1;
    }
    throw new Error('no progress after all faults ended');
  }

  /** Nothing happens any more: then ticks do not matter, until something does. */
  quiesce(): void {
    const { network } = this;
    // The handshake keeps out who was removed and never learned of it (rule M5): its vote requests are events.
    const members = network.leader?.raft.membership.membership.members.map(({ id }) => id) ?? [];
    network.lost = ({ from }) => !members.includes(from);
    const isQuiescent = (): boolean => network.leader?.raft.quiescent === true;
    for (let round = 0; !isQuiescent(); round++) {
      if (round > 400) throw new Error('an idle group is not quiescent');
      network.run(1);
    }
    network.run(100);
    if (!isQuiescent()) throw new Error('a quiescent group wakes without an event');
    this.recover();
  }
}
