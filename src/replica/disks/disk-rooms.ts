import type { ReplicaId } from '../../base/brand.js';
import type { Clock } from '../../base/clock.js';
import { AMPLE_ROOM, type DiskSpace, type Room } from '../../storage/disk-space.js';

/** The time after which an accepted request that has not shown on the disk no longer counts: it was smaller or lost. */
const IN_FLIGHT_MS = 500;
/** How long a replica counts as lagging after it has ignored entries. Its peers send them again more often. */
const LAGGING_MS = 3000;
/** Entry bytes accepted without room: enough for a new leader's first entries, without which reads would block. */
const OVERDRAFT_BYTES = 1024 * 1024;

/** The state of a replica's disk, as its peers know it. */
export interface DiskState extends Room {
  /** True while the replica ignores entries for lack of room. */
  readonly isLagging: boolean;
  /** True while new requests should wait, because the room for them is being reclaimed. */
  readonly isCongested: boolean;
}

/** The bytes that a write takes until the WAL is compacted: once there, and once in a table. */
export function diskBytesOf(entryBytes: number): number {
  return 2 * entryBytes;
}

/** The bytes of accepted requests that are neither in the WAL nor in a memtable yet. */
class InFlight {
  #older = 0;
  #newer = 0;
  #rotatedMs = 0;

  bytesAt(nowMs: number): number {
    const elapsedMs = nowMs - this.#rotatedMs;
    if (elapsedMs >= IN_FLIGHT_MS) {
      this.#older = elapsedMs >= 2 * IN_FLIGHT_MS ? 0 : this.#newer;
      this.#newer = 0;
      this.#rotatedMs = nowMs;
    }
    return this.#older + this.#newer;
  }

  add(bytes: number, nowMs: number): void {
    this.bytesAt(nowMs);
    this.#newer += bytes;
  }

  land(bytes: number): void {
    this.#newer = Math.max(0, this.#newer - Math.max(0, bytes - this.#older));
    this.#older = Math.max(0, this.#older - bytes);
  }
}

export interface DiskRoomsOptions {
  readonly self: ReplicaId;
  readonly clock: Clock;
  readonly space: Partial<Pick<DiskSpace, 'reliefs'>> &
    Pick<DiskSpace, 'addUnflushed' | 'beginFlush' | 'left' | 'pendingBytes' | 'refresh' | 'refusal' | 'room'>;
  /** Called when the replica begins to ignore entries (true), and when it has room for them again (false). */
  onLagging(isLagging: boolean): void;
  /** Called when a request is refused for lack of room on this replica's disk. */
  onRefused(): void;
}

/** The room on the disks of this replica and its peers, less what the requests in flight will take. */
export class DiskRooms {
  readonly self: ReplicaId;
  readonly space: DiskRoomsOptions['space'];
  /** See DiskState. */
  isCongested = false;
  readonly #options: DiskRoomsOptions;
  readonly #connected = new Set<ReplicaId>();
  /** The connected peers whose room is not ample. */
  readonly #peers = new Map<ReplicaId, DiskState>();
  /** A follower's own write is first admitted and then received, so the two are counted apart. */
  readonly #admitted = new InFlight();
  readonly #received = new InFlight();
  #pendingBytes = 0;
  /** The time at which entries were last ignored; null if some have fitted since. */
  #ignoredMs: number | null = null;
  #overdrawnBytes = 0;

  constructor(options: DiskRoomsOptions) {
    this.#options = options;
    this.self = options.self;
    this.space = options.space;
  }

  /** True if no disk is small enough for a request to be checked. */
  get areAmple(): boolean {
    return this.space.room === AMPLE_ROOM && this.#peers.size === 0;
  }

  get own(): DiskState {
    // This getter runs in every turn, and an object spread with further fields takes V8's slow path.
    const { deleteBytes, drainBytes, writeBytes } = this.space.room;
    return { writeBytes, drainBytes, deleteBytes, isLagging: this.isLagging(this.self), isCongested: this.isCongested };
  }

  get peers(): ReadonlyMap<ReplicaId, DiskState> {
    return this.#peers;
  }

  get connected(): ReadonlySet<ReplicaId> {
    return this.#connected;
  }

  get #nowMs(): number {
    return this.#options.clock.monotonicMs();
  }

  onPeerUp(peer: ReplicaId): void {
    this.#connected.add(peer);
    this.#peers.delete(peer);
  }

  onPeerDown(peer: ReplicaId): void {
    this.#connected.delete(peer);
    this.#peers.delete(peer);
  }

  onReport(peer: ReplicaId, state: DiskState): void {
    if (state.writeBytes >= AMPLE_ROOM.writeBytes) this.#peers.delete(peer);
    else this.#peers.set(peer, state);
  }

  isLagging(replica: ReplicaId): boolean {
    if (replica !== this.self) return this.#peers.get(replica)?.isLagging === true;
    return this.#ignoredMs !== null && this.#nowMs - this.#ignoredMs < LAGGING_MS;
  }

  /** Takes what has reached the WAL or a memtable since the last call out of the bytes in flight. */
  settle(): void {
    const landedBytes = this.space.pendingBytes - this.#pendingBytes;
    this.#pendingBytes += landedBytes;
    if (landedBytes <= 0) return;
    this.#admitted.land(landedBytes);
    this.#received.land(landedBytes);
  }

  /** The bytes that a replica has for a kind of request. A peer that has reported nothing has ample room. */
  bytesOf(replica: ReplicaId, kind: keyof Room): number {
    const room = replica === this.self ? this.space.room : (this.#peers.get(replica) ?? AMPLE_ROOM);
    // Deletes are small, and must not wait for the writes that the disk can no longer take.
    if (kind === 'deleteBytes') return room.deleteBytes;
    this.settle();
    const nowMs = this.#nowMs;
    return room[kind] - Math.max(this.#admitted.bytesAt(nowMs), this.#received.bytesAt(nowMs));
  }

  /** True if this replica and all its peers have more than `bytes` for a kind of request. */
  allHave(kind: keyof Room, bytes: number): boolean {
    for (const peer of this.#peers.keys()) if (this.bytesOf(peer, kind) <= bytes) return false;
    return this.bytesOf(this.self, kind) > bytes;
  }

  /** Counts an accepted request until it shows on the disk. */
  admit(bytes: number): void {
    this.settle();
    this.#admitted.add(bytes, this.#nowMs);
  }

  onRefused(): void {
    this.#options.onRefused();
  }

  /** The size up to which a snapshot is stored. It replaces the data, so it may take what deletes may. */
  get snapshotBytesMax(): number {
    const { room } = this.space;
    return room === AMPLE_ROOM ? Infinity : room.deleteBytes;
  }

  /**
   * True if the next `bytes` of a full sync fit, with which it takes `totalBytes`. It may be all tombstones, so it may take
   * half of what deletes have left.
   */
  fitsFullSync(bytes: number, totalBytes: number): boolean {
    this.space.refresh();
    const { room } = this.space;
    return room === AMPLE_ROOM || bytes <= room.drainBytes || totalBytes <= room.deleteBytes / 2;
  }

  /**
   * Decides whether to store entries of a peer. While the others go on writing, a replica stops halfway into its
   * headroom, and so keeps the room to catch up after they have deleted data. If they refuse writes too (`areDraining`),
   * the entries are deletes, and may take all that deletes may.
   */
  receives(entryBytes: number, areDraining: () => boolean): boolean {
    const { deleteBytes, drainBytes } = this.space.room;
    const bytes = diskBytesOf(entryBytes);
    this.settle();
    const inFlightBytes = this.#received.bytesAt(this.#nowMs);
    if (inFlightBytes + bytes <= drainBytes || (entryBytes < deleteBytes - inFlightBytes / 2 && areDraining())) {
      if (this.#ignoredMs !== null) this.#options.onLagging(false);
      this.#ignoredMs = null;
      this.#overdrawnBytes = 0;
    } else if (this.#overdrawnBytes + entryBytes <= OVERDRAFT_BYTES) this.#overdrawnBytes += entryBytes;
    else {
      if (this.#ignoredMs === null) this.#options.onLagging(true);
      this.#ignoredMs = this.#nowMs;
      return false;
    }
    this.#received.add(bytes, this.#nowMs);
    return true;
  }
}
