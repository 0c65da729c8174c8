import type { ReplicaId } from '../../base/brand.js';
import type { KvorumError } from '../../base/errors/error.js';
import { diskFull, mibText, type Room } from '../../storage/disk-space.js';
import { diskBytesOf, type DiskRooms } from './disk-rooms.js';
import { isBatchOfRemovals } from '../../commands/removals.js';
import { appliedBytes } from '../../kv/compressed-batch.js';
import { isRequest } from '../groups/execution/request.js';

/** The members that must store an entry of a leader-based group for it to be committed. */
export interface DiskQuorum {
  readonly leader: ReplicaId | null;
  readonly voters: readonly ReplicaId[];
  readonly count: number;
}

/**
 * Decides whether the disks of one group have room for a request. A write that only a minority can store would block
 * the log, and with it the deletes that follow, so the leader and a quorum must have room before it is accepted.
 */
export class GroupDisks {
  readonly rooms: DiskRooms;
  readonly #quorum: (() => DiskQuorum) | null;

  /** `quorum` is null for a leaderless group, whose writes need only the local disk. */
  constructor(rooms: DiskRooms, quorum: (() => DiskQuorum) | null) {
    this.rooms = rooms;
    this.#quorum = quorum;
  }

  /** The error for any write at a follower that ignores entries, and so would never apply and answer it. */
  get laggingRefusal(): KvorumError | null {
    const { rooms } = this;
    if (this.#quorum === null || !rooms.isLagging(rooms.self)) return null;
    return diskFull(
      `The disk of ${rooms.self} has no room for what the others have written: use another replica`,
      false,
    );
  }

  /** True while new requests should wait for this replica, or for a quorum, to reclaim the room for them. */
  get isCongested(): boolean {
    const { rooms } = this;
    if (rooms.isCongested || rooms.peers.size === 0) return rooms.isCongested;
    const isCongested = (replica: ReplicaId): boolean => rooms.peers.get(replica)?.isCongested === true;
    if (![...rooms.peers.keys()].some(isCongested)) return false;
    return this.#blocking((replica) => isCongested(replica) || rooms.isLagging(replica)) !== undefined;
  }

  /** True if a request of `bytes`, which a client has sent to `askedAt`, fits the room of its kind. */
  fits(kind: keyof Room, bytes: number, askedAt = this.rooms.self): boolean {
    return this.#lacking(kind, bytes, askedAt) === undefined;
  }

  /** The error for a request that does not fit; null if it does. */
  refusal(kind: keyof Room, bytes: number, askedAt = this.rooms.self): KvorumError | null {
    const { rooms } = this;
    const replica = this.#lacking(kind, bytes, askedAt);
    if (replica === undefined) return null;
    if (replica === rooms.self) {
      rooms.onRefused();
      if (kind === 'writeBytes' && askedAt === replica && rooms.space.refusal !== null) return rooms.space.refusal;
    }
    const allowsDeletes = this.fits('deleteBytes', 0, askedAt);
    const needed = bytes < 1024 * 1024 ? '' : `, and this request needs ${mibText(bytes)}`;
    const detail =
      `The disk of ${replica} has ${mibText(rooms.bytesOf(replica, kind))} left for writes${needed}: it is refused ` +
      `until there is room, and reads ${allowsDeletes ? 'and deletes ' : ''}go on`;
    return diskFull(detail, allowsDeletes);
  }

  /** Counts `newBytes` of a request that fits until it shows on the disks, or returns its error. */
  admit(kind: keyof Room, bytes: number, askedAt = this.rooms.self, newBytes = bytes): KvorumError | null {
    const refusal = this.refusal(kind, bytes, askedAt);
    if (refusal === null) this.rooms.admit(newBytes);
    return refusal;
  }

  /**
   * Decides at the leader about a batch that a follower has admitted. Several followers may each have counted on the
   * same room, so the batch may reach further into the headroom than a write of the leader, but not through it.
   */
  admitsForwarded(payload: Uint8Array, from: ReplicaId): boolean {
    if (this.rooms.areAmple || isRequest(payload)) return true;
    const bytes = diskBytesOf(appliedBytes({ kind: 'commands', payload }));
    if (!this.fits('drainBytes', bytes, from)) return isBatchOfRemovals(payload);
    this.rooms.admit(bytes);
    return true;
  }

  /** A replica whose lack of room stands in the way of a request. */
  #lacking(kind: keyof Room, bytes: number, askedAt: ReplicaId): ReplicaId | undefined {
    const { rooms } = this;
    if (rooms.allHave(kind, bytes)) return undefined;
    const lacks = (replica: ReplicaId): boolean => rooms.bytesOf(replica, kind) <= bytes;
    return lacks(askedAt) ? askedAt : this.#blocking(lacks);
  }

  /** One of the replicas that `lacks` selects, if the group cannot commit without them. */
  #blocking(lacks: (replica: ReplicaId) => boolean): ReplicaId | undefined {
    const { rooms } = this;
    if (this.#quorum === null) return undefined;
    const { count, leader, voters } = this.#quorum();
    if (leader !== null && lacks(leader)) return leader;
    const present = voters.filter((voter) => voter === rooms.self || rooms.connected.has(voter));
    const lacking = present.filter(lacks);
    return present.length - lacking.length < count ? lacking[0] : undefined;
  }

  /** Decides whether to store entries from a peer (DiskRooms.receives). */
  receives(entryBytes: number, from: ReplicaId): boolean {
    const areDraining = (): boolean => this.#lacking('writeBytes', diskBytesOf(entryBytes), from) !== undefined;
    return this.rooms.receives(entryBytes, areDraining);
  }
}
