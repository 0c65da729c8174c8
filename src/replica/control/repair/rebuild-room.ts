import type { GroupId, LogIndex, ReplicaId } from '../../../base/brand.js';
import type { Prng } from '../../../base/prng.js';
import type { RebuildResponse } from '../../../engines/messages.js';
import type { AnyMember } from '../../groups/any-member.js';
import { requestId, type RequestFields } from './rebuilds.js';

const MIB = 1024 * 1024;
/** The interval at which the peers are asked while a rebuild lacks room. */
const SURVEY_MS = 250;
/** The age beyond which a peer's word for its copy no longer counts. */
const VERIFIED_MS_MAX = 2000;
/** The pause before a snapshot is tried although no room was seen to appear, which doubles with each failure. */
const PAUSE_MS = { small: 1000, large: 60_000, max: 3_600_000 };
/** An attempt that has failed within this many bytes is cheap to repeat, and the disk may have been full only for a moment. */
const SMALL_BYTES = 64 * 1024;

export interface RebuildRoomOptions {
  readonly prng: Prng;
  /** The free bytes of the disk. */
  freeBytes(): number;
  /** Whether the replica ignores log entries for lack of room. */
  isLagging(): boolean;
  /** The size of the group's local checkpoint. */
  storedBytes(group: GroupId): number;
  /** Deletes the oldest files that were set aside, until they add up to `bytes`. */
  prune(bytes: number): void;
  /** Sends a request to each connected peer that answers surveys. */
  ask(group: GroupId, fields: RequestFields): void;
}

/** The peers' reports on their copies of a group. */
interface Survey {
  readonly id: number;
  /** The size of each sound copy. */
  readonly bytes: Map<ReplicaId, number>;
  /** The last time at which a peer vouched for a copy that it has read in full. */
  verifiedMs: number;
}

/** A snapshot that did not fit. */
interface Shortage {
  readonly receivedBytes: number;
  /** The free bytes before it began, and the size of the peers' copies once that is known. */
  readonly freeBytes: number;
  copyBytes: number | null;
  readonly retryAtMs: number;
}

/**
 * Handles the rebuilds that do not fit on the disk. The files that were set aside give way once peers have verified copies of all
 * groups under repair. Otherwise the member takes no further snapshot until there is more room, and the need is reported.
 */
export class RebuildRoom {
  readonly #options: RebuildRoomOptions;
  readonly #surveys = new WeakMap<AnyMember, Survey>();
  readonly #shortages = new WeakMap<AnyMember, Shortage>();
  /** The last pause of each member. */
  readonly #pausesMs = new WeakMap<AnyMember, number>();
  /** The members that are held, which must be released when their rebuild ends. */
  readonly #held = new Set<AnyMember>();
  /** The most free bytes since a rebuild began or was released, and so before its snapshot took any. */
  #freeBytesMax = 0;
  #surveyedMs = Number.NEGATIVE_INFINITY;

  constructor(options: RebuildRoomOptions) {
    this.#options = options;
  }

  /** An estimate of the room that the member's rebuild lacks; 0 if it lacks none. */
  lackingBytes(member: AnyMember): number {
    const shortage = this.#shortages.get(member);
    if (shortage === undefined && !this.#options.isLagging()) return 0;
    const fittedBytes = shortage?.receivedBytes ?? this.#options.storedBytes(member.group);
    return Math.max(MIB, (this.#copyBytes(member) ?? 0) - fittedBytes);
  }

  #copyBytes(member: AnyMember): number | null {
    const sizes = [...(this.#surveys.get(member)?.bytes.values() ?? [])];
    return sizes.length === 0 ? null : Math.max(...sizes);
  }

  /** Takes the response if it answers a survey, and returns whether it does. */
  onResponse(member: AnyMember, { bytes = 0, from, id, isSound, isVerified }: RebuildResponse, nowMs: number): boolean {
    const survey = this.#surveys.get(member);
    if (survey?.id !== id) return false;
    if (isSound) survey.bytes.set(from, bytes);
    else survey.bytes.delete(from);
    if (isSound && isVerified) survey.verifiedMs = nowMs;
    return true;
  }

  /** `pending` are the members that are being rebuilt. */
  check(pending: readonly AnyMember[], nowMs: number): void {
    for (const member of this.#held) if (!pending.includes(member)) this.#release(member);
    this.#freeBytesMax = pending.length === 0 ? 0 : Math.max(this.#freeBytesMax, this.#options.freeBytes());
    for (const member of pending) this.#follow(member, nowMs);
    for (const { transferRoom } of pending) transferRoom.freeBytes = this.#freeBytesMax;
    const lackingBytes = pending.reduce((sum, member) => sum + this.lackingBytes(member), 0);
    if (lackingBytes === 0 || nowMs - this.#surveyedMs < SURVEY_MS) return;
    this.#surveyedMs = nowMs;
    const surveys = pending.map((member) => this.#survey(member));
    const areVerified = surveys.every(({ verifiedMs }) => nowMs - verifiedMs <= VERIFIED_MS_MAX);
    if (areVerified) this.#options.prune(lackingBytes);
  }

  #follow(member: AnyMember, nowMs: number): void {
    const room = member.transferRoom;
    if (room.shortAtBytes !== null) {
      const leastMs = room.shortAtBytes <= SMALL_BYTES ? PAUSE_MS.small : PAUSE_MS.large;
      const pauseMs = Math.min(PAUSE_MS.max, Math.max(leastMs, 2 * (this.#pausesMs.get(member) ?? 0)));
      this.#pausesMs.set(member, pauseMs);
      const before = { receivedBytes: room.shortAtBytes, freeBytes: room.triedBytes };
      this.#shortages.set(member, { ...before, copyBytes: null, retryAtMs: nowMs + pauseMs });
      this.#held.add(member);
      room.shortAtBytes = null;
      room.isHeld = true;
    }
    const shortage = this.#shortages.get(member);
    if (shortage === undefined) return;
    const copyBytes = this.#copyBytes(member);
    shortage.copyBytes ??= copyBytes;
    const shrunkBytes = (shortage.copyBytes ?? 0) - (copyBytes ?? 0);
    const gainedBytes = this.#options.freeBytes() - shortage.freeBytes + shrunkBytes;
    // Half of the estimate is worth a try, since sizes on two disks differ. Each try needs a further gain.
    if (2 * gainedBytes >= this.lackingBytes(member) || nowMs >= shortage.retryAtMs) this.#release(member);
  }

  #release(member: AnyMember): void {
    this.#shortages.delete(member);
    this.#held.delete(member);
    this.#freeBytesMax = this.#options.freeBytes();
    member.transferRoom.isHeld = false;
  }

  #survey(member: AnyMember): Survey {
    const survey = this.#surveys.get(member) ?? {
      id: requestId(this.#options.prng),
      bytes: new Map(),
      verifiedMs: Number.NEGATIVE_INFINITY,
    };
    this.#surveys.set(member, survey);
    const nothing = { isDamaged: false, needsFloor: false, handsOver: false, lastIndex: 0 as LogIndex };
    this.#options.ask(member.group, { ...nothing, id: survey.id, isSurvey: true });
    return survey;
  }
}
