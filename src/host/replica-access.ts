import { AccessControl, type AccessControlOptions } from '../access/access-control.js';
import type { User } from '../access/users.js';
import { systemClock } from '../base/clock.js';
import { systemScheduler } from '../base/scheduler.js';
import { KvorumError } from '../base/errors/error.js';
import { reliesOnLogins } from '../config/check-exposure.js';
import type { Topology } from '../config/topology.js';
import type { Replica } from '../replica/loop/replica.js';
import type { Keyspace } from '../replica/router.js';
import type { SystemControl } from '../replica/system-control.js';
import { readUsers, revisionOfUsers } from '../replica/control/catalog/user-records.js';
import type { Transport } from '../transport/transport.js';
import { SYSTEM_GROUP } from '../replica/control/metadata/records.js';

/** Pause between attempts to read the latest users. */
const READ_AGAIN_MS = 20;

export interface ReplicaAccessOptions extends Pick<AccessControlOptions, 'clock' | 'scheduler'> {
  readonly topology: Topology;
  readonly replica: Replica;
  readonly transport: Pick<Transport, 'isUp' | 'status'>;
  /** The administrator configured in the topology, if any. */
  readonly first: User | null;
  /** Whether the replica joins an existing cluster. */
  joining(): boolean;
  /** The reason why the replica cannot serve yet; null once it takes part and `knowsUsers` holds. */
  admissionError(): KvorumError | null;
}

/** Keeps a replica's access control in step with the users stored in the system group. */
export class ReplicaAccess {
  readonly control: AccessControl;
  readonly #options: ReplicaAccessOptions;
  #revision = 0;
  #creating = false;
  /** Whether the local copy of the system group does not list this replica yet, or is being rebuilt, and so may lack users. */
  #isNew: boolean;

  constructor(options: ReplicaAccessOptions) {
    this.#options = options;
    const { clock, first, replica, scheduler, topology } = options;
    const { anonymous, openMetrics, openSentinel } = topology.auth;
    this.control = new AccessControl({
      anonymous: anonymous === 'none' ? null : anonymous,
      isExposed: reliesOnLogins(topology),
      openMetrics,
      openSentinel,
      first,
      ...(clock && { clock }),
      ...(scheduler && { scheduler }),
    });
    this.follow();
    const { learners = [], voters = [] } = replica.system?.member.memberships.committed.membership ?? {};
    const isListed = [...voters, ...learners].includes(replica.self);
    this.#isNew = replica.system !== null && (!isListed || replica.repair.isRebuilding(SYSTEM_GROUP));
    this.onBootstrapped();
    // An empty replica may turn out to be a member of a cluster with users, and must not have let anonymous clients in.
    if (topology.repair.auto && !replica.admission.open) this.control.wait(() => this.#options.admissionError());
    // Its topology may also lack the voting keyspaces that a cluster with users once had.
    const { firstContact } = replica.admission;
    if (replica.system === null && !firstContact.isOver)
      this.control.wait(() => (firstContact.isOver ? replica.failure : new KvorumError('starting')));
  }

  /** Called once the bootstrap is decided. A joining replica has no users yet, so it holds back its clients. */
  onBootstrapped(): void {
    if (this.#isNew && this.#options.joining()) this.control.wait(() => this.#options.admissionError());
  }

  /**
   * Whether the replica knows the cluster's users; false until a joining replica has caught up with the system group.
   */
  knowsUsers(): boolean {
    const { repair, system } = this.#options.replica;
    if (!this.#isNew || system === null || !this.#options.joining()) return true;
    if (repair.isRebuilding(SYSTEM_GROUP)) return false;
    if (!system.member.hasCaughtUp) return false;
    this.#isNew = false;
    this.follow();
    return true;
  }

  /** Reloads the users after the system group has changed. */
  follow(): void {
    const { system } = this.#options.replica;
    if (system === null) return;
    const { reader } = system.member;
    const revision = revisionOfUsers(reader);
    if (revision === this.#revision) return;
    this.#revision = revision;
    this.control.follow(readUsers(reader));
  }

  /**
   * Holds back logins until the replica has read the latest users, which may have changed while it was down. Without a
   * leader it falls back to the users it knows. Call it before accepting clients.
   */
  update({ group }: SystemControl): void {
    if (!this.control.isOpen) this.control.hold(this.#readNewest(group));
  }

  async #readNewest(group: Keyspace): Promise<void> {
    const { clock = systemClock, scheduler = systemScheduler, topology } = this.#options;
    const untilMs = clock.monotonicMs() + topology.timing.requestTimeoutMs;
    let error: KvorumError | null;
    do {
      error = await new Promise<KvorumError | null>((resolve) => {
        // Before the bootstrap a read fails synchronously, so retrying without a pause would block the thread.
        const onError = (_token: number, refusal: KvorumError): void =>
          void scheduler.after(READ_AGAIN_MS, () => resolve(refusal));
        group.read('linearizable', { onReadable: () => resolve(null), onError }, 0);
      });
    } while (error?.code === 'no_leader' && clock.monotonicMs() < untilMs);
  }

  /** Called on the leader of the system group: stores the topology's administrator if the cluster has no users yet. */
  onLeading({ users }: SystemControl): void {
    const { first } = this.#options;
    if (first === null || this.#revision > 0 || this.#creating) return;
    this.#creating = true;
    void this.#create(users, first);
  }

  /** Stores the first user. A failure is retried at the next call of `onLeading`. */
  async #create(users: SystemControl['users'], first: User): Promise<void> {
    await users.ensureAdmin(first, false).catch(() => undefined);
    this.#creating = false;
  }

  close(): void {
    this.control.close();
  }
}
