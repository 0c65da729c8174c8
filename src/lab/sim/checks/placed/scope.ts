import type { GroupId, ReplicaId } from '../../../../base/brand.js';
import { isClientMessage } from '../../../../engines/messages.js';
import { isLeaderless } from '../../../../replica/groups/any-member.js';
import { partitionOfGroup, stayOfLog } from '../../world/group-names.js';
import type { Observer, SimProcess, World } from '../../world/types.js';

/** The properties of a process that checkers read, with its member of one group. */
class Scoped implements Pick<
  SimProcess,
  'disk' | 'failure' | 'folder' | 'id' | 'leaderless' | 'member' | 'memberOf' | 'repair' | 'semisync' | 'state'
> {
  readonly id: ReplicaId;
  readonly #process: SimProcess;
  readonly #group: GroupId;

  constructor(process: SimProcess, group: GroupId) {
    this.id = process.id;
    this.#process = process;
    this.#group = group;
  }

  get state() {
    return this.#process.state;
  }

  get disk() {
    return this.#process.disk;
  }

  get failure() {
    return this.#process.failure;
  }

  get folder() {
    return this.#process.folder;
  }

  get repair() {
    return this.#process.repair;
  }

  get member() {
    const member = this.memberOf(this.#group);
    return member?.engine === 'raft' ? member : null;
  }

  get semisync() {
    const member = this.memberOf(this.#group);
    return member?.engine === 'semisync' ? member : null;
  }

  get leaderless() {
    const member = this.memberOf(this.#group);
    return member !== null && isLeaderless(member) ? member : null;
  }

  rackOf(id: ReplicaId) {
    return this.#process.rackOf(id);
  }

  memberOf(group: GroupId) {
    return this.#process.memberOf(group);
  }
}

/** Presents one group of a multi-group world to observers that were written for a single group. */
export class Scope {
  readonly #group: GroupId;
  readonly #isChild: boolean;
  readonly #seen = new WeakMap<SimProcess, SimProcess>();

  /** `isChild` marks the child of a split, which starts with part of its parent's state. */
  constructor(group: GroupId, isChild = false) {
    this.#group = group;
    this.#isChild = isChild;
  }

  /** A view of the process whose member is the one of this group. */
  of(process: SimProcess): SimProcess {
    let seen = this.#seen.get(process);
    if (seen === undefined) this.#seen.set(process, (seen = new Scoped(process, this.#group) as unknown as SimProcess));
    return seen;
  }

  worldOf({ processes }: World): Pick<World, 'processes'> {
    return { processes: new Map([...processes].map(([id, process]) => [id, this.of(process)])) };
  }

  /** True if the log belongs to the given stay of the partition on its replica, even if that stay has ended. */
  #isOfStay(log: GroupId, stay = 0): boolean {
    return partitionOfGroup(log) === this.#group && stayOfLog(log) === Math.floor(stay);
  }

  /**
   * Forwards this group's events to `to`. A replica that returns to a partition starts empty, so it is reported as a
   * wiped disk and leftovers of its earlier stay are hidden. A child partition's initial state is reported as a
   * checkpoint found at startup.
   */
  observe(to: Observer): Observer {
    /** The number of each replica's latest stay, plus 0.5 once that stay has ended. */
    const stays = new Map<ReplicaId, number>();
    /** The replicas whose process currently has a member. */
    const present = new Set<ReplicaId>();
    /** The replicas that have ever had a member. */
    const begun = new Set<ReplicaId>();
    const isPrepared = ({ id }: SimProcess): boolean => this.#isChild && !begun.has(id);
    const isOwn = (process: SimProcess, log: GroupId): boolean => {
      if (partitionOfGroup(log) !== this.#group) return false;
      const stay = stayOfLog(log);
      const known = stays.get(process.id) ?? 0;
      if (stay > known) {
        stays.set(process.id, stay);
        to.onWiped?.(this.of(process));
        to.onStarted?.(this.of(process), new Map());
      }
      return stay >= known;
    };
    // I/O that was in flight still completes after a member has left.
    const hasLeft = (process: SimProcess): boolean =>
      process.state === 'running' && process.memberOf(this.#group) === null && !isPrepared(process);
    const onWiped = (process: SimProcess): void => {
      for (const each of [stays, present, begun]) each.delete(process.id);
      to.onWiped?.(this.of(process));
    };
    return {
      ...this.#plainEvents(to, isOwn),
      onWiped,
      onRolledBack: (process) => {
        onWiped(process);
        to.onRolledBack?.(this.of(process));
      },
      onStarted: (process, recovered) => {
        // After a restart the replica may not remember that it left, and resumes with its old data.
        stays.set(process.id, Math.floor(stays.get(process.id) ?? 0));
        for (const log of recovered.keys()) isOwn(process, log);
        to.onStarted?.(this.of(process), new Map([...recovered].filter(([log]) => isOwn(process, log))));
      },
      onCrashed: (process) => {
        present.delete(process.id);
        to.onCrashed?.(this.of(process));
      },
      onDurable: (process, records) => {
        if (hasLeft(process)) {
          const late = records.filter(({ group }) => this.#isOfStay(group, stays.get(process.id)));
          if (late.length > 0) to.onDurableLate?.(this.of(process), late);
          return;
        }
        const own = records.filter(({ group }) => isOwn(process, group));
        if (own.length > 0) to.onDurable?.(this.of(process), own);
      },
      // A message names the later stay of its two ends, so it cannot identify the sender's.
      onMessage: (process, group, message) => {
        if (isClientMessage(message) || partitionOfGroup(group) !== this.#group || hasLeft(process)) return;
        to.onMessage?.(this.of(process), this.#group, message);
      },
      onCheckpoint: (process, group, mark, installed, digest) => {
        if (!isOwn(process, group)) return;
        const isFirst = isPrepared(process) && process.memberOf(this.#group) === null;
        if (isFirst) to.onCheckpointFound?.(this.of(process), this.#group, mark);
        else to.onCheckpoint?.(this.of(process), this.#group, mark, installed, digest);
      },
      onTurn: (process) => {
        const member = process.memberOf(this.#group);
        // Damage may have halted the member halfway through an entry.
        if (member !== null && process.served?.repair.isHalted(member.group) === true) return;
        if (member !== null) {
          isOwn(process, member.group);
          present.add(process.id);
          begun.add(process.id);
        } else if (present.delete(process.id)) {
          // The replica has left the group and deletes its data.
          stays.set(process.id, (stays.get(process.id) ?? 0) + 0.5);
          to.onWiped?.(this.of(process));
        } else return;
        to.onTurn?.(this.of(process));
      },
    };
  }

  /** Forwards the events that change nothing in what the scope tracks. */
  #plainEvents(to: Observer, isOwn: (process: SimProcess, log: GroupId) => boolean): Observer {
    return {
      onApplied: (process, group, entry) => {
        if (isOwn(process, group)) to.onApplied?.(this.of(process), this.#group, entry);
      },
      onDiscarded: (process, group, discarded) => {
        if (isOwn(process, group)) to.onDiscarded?.(this.of(process), this.#group, discarded);
      },
      onDelivered: (process, group, batch) => {
        if (isOwn(process, group)) to.onDelivered?.(this.of(process), this.#group, batch);
      },
      onExecuted: (process, group, ...rest) => {
        if (isOwn(process, group)) to.onExecuted?.(this.of(process), this.#group, ...rest);
      },
      onCheckpointFound: (process, group, mark) => {
        if (isOwn(process, group)) to.onCheckpointFound?.(this.of(process), this.#group, mark);
      },
      onSetAside: (process, group) => {
        if (isOwn(process, group)) to.onSetAside?.(this.of(process), this.#group);
      },
      onRepair: (process) => to.onRepair?.(this.of(process)),
      onAcknowledged: (process, revision, dot) => to.onAcknowledged?.(this.of(process), revision, dot),
      onRead: (process, revision, floor) => to.onRead?.(this.of(process), revision, floor),
    };
  }
}
