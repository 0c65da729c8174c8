import type { GroupId, ReplicaId } from '../../../base/brand.js';
import type { Logger } from '../../../base/logger.js';
import type { Storage } from '../../../storage/storage.js';
import type { Transport } from '../../../transport/transport.js';
import { isLeaderless, type AnyMember } from '../../groups/any-member.js';
import type { RaftMember } from '../../groups/raft/member.js';
import { identityFrom, readIdentity } from '../founding/cluster-identity.js';
import type { Roster } from '../members/roster.js';

export interface HistoryOptions {
  readonly self: ReplicaId;
  readonly storage: Pick<Storage, 'folder' | 'formation' | 'history' | 'recordHistory'>;
  readonly transport: Pick<Transport, 'folderOf' | 'isUp'>;
  readonly logger: Logger;
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  readonly roster: Pick<Roster, 'ids' | 'system'>;
  isRebuilding(group: GroupId): boolean;
  /** Called when this replica has got its id. */
  onChanged(): void;
}

/** What one process of a peer has said about its history. */
export interface Statement {
  readonly folder: string | null;
  readonly history: string | null;
  readonly startNumber?: number | undefined;
}

/** The id of the history that this replica's data belongs to, and the ids that its peers have stated (DESIGN.md). */
export class History {
  /** Null until it is known, and always without a data directory. It never changes while the replica runs. */
  id: string | null = null;
  readonly #options: HistoryOptions;
  /** The last statement of each admitted or quarantined peer. */
  readonly #stated = new Map<ReplicaId, Statement>();

  constructor(options: HistoryOptions) {
    this.#options = options;
  }

  /** Call it once the groups are open. A directory without any entry may still be given to another cluster. Throws storage_failed. */
  open(): void {
    const { storage } = this.#options;
    const isFounder = (storage.formation?.prepared.length ?? 0) > 0;
    if (isFounder || this.#hasWrites || this.#hasLog) this.id = storage.history;
    else if (storage.history !== null) storage.recordHistory(null);
    this.check();
  }

  /** Whether the directory has neither a history nor a leaderless write. */
  get isBlank(): boolean {
    return this.id === null && !this.#hasWrites;
  }

  get #hasWrites(): boolean {
    return [...this.#options.members.values()].some((member) => isLeaderless(member) && !member.isEmpty);
  }

  get #hasLog(): boolean {
    return [...this.#options.members.values()].some((member) => !isLeaderless(member) && member.logEnd.index > 0);
  }

  /** The id that the peer has stated with this directory; null if none. */
  of(peer: ReplicaId, folder = this.#options.transport.folderOf(peer)): string | null {
    const stated = this.#stated.get(peer);
    return stated?.folder === folder ? stated.history : null;
  }

  /**
   * The two connections with a peer are not ordered, so a handshake without an id may arrive after a later statement with
   * one. A process never loses its id, which tells such a handshake from that of a restarted peer. A notice has no start
   * number: it comes from the process of the last handshake.
   */
  onStated(peer: ReplicaId, statement: Statement): void {
    const before = this.#stated.get(peer);
    const { folder, history, startNumber = before?.startNumber } = statement;
    const isSameProcess = before?.folder === folder && before.startNumber === startNumber;
    if (history !== null || !isSameProcess) this.#stated.set(peer, { folder, history, startNumber });
  }

  /** Takes the id of a peer that has admitted this replica, before any of its entries. Throws storage_failed. */
  adoptFrom(peer: ReplicaId): void {
    const stated = this.id === null ? this.of(peer) : null;
    if (stated !== null && !this.#hasLog) this.#take(stated);
  }

  /** Finds an id for a directory that has none: in its own system group, or else by minting it. Throws storage_failed. */
  check(): void {
    if (this.id !== null || this.#options.storage.folder === null) return;
    const { system } = this.#options.roster;
    this.#take(system === null ? this.#minted() : this.#appliedIn(system));
  }

  /** The log replays the ids from before each `kvorum recover`, so only a state that includes this replica counts. */
  #appliedIn(system: RaftMember): string | null {
    const { self, storage } = this.#options;
    const { appliedIndex, raft } = system;
    const isRecovering = storage.formation?.removed !== undefined && appliedIndex < raft.commitIndex;
    if (isRecovering || this.#options.isRebuilding(system.group) || system.revision === 0) return null;
    const isListed = raft.membershipAt(appliedIndex).membership.members.some(({ id }) => id === self);
    return isListed ? readIdentity(system.reader) : null;
  }

  /**
   * Without a system group, the first member by name mints the id once all members are connected and none has one.
   */
  #minted(): string | null {
    const { roster, self, storage, transport } = this.#options;
    if (storage.folder === null || storage.formation !== null) return null;
    const defers = (id: ReplicaId): boolean => id > self && transport.isUp(id) && this.of(id) === null;
    return roster.ids.every((id) => id === self || defers(id)) ? identityFrom(storage.folder) : null;
  }

  #take(id: string | null): void {
    const { logger, storage } = this.#options;
    if (id === null || storage.folder === null) return;
    storage.recordHistory(id);
    this.id = id;
    logger.info('history_recorded', { history: id });
    this.#options.onChanged();
  }
}
