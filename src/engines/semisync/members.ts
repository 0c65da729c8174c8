import type { ReplicaId } from '../../base/brand.js';
import { MEMBERS_MAX } from './ballot.js';

/**
 * Who belongs to a group whose members have changed. A ballot names its owner by slot (ballot.ts), so no slot is ever used again: a
 * replica that comes back gets another one, and what it acknowledged and promised before is that of a member which is gone.
 */
export interface Members {
  /** Everyone that was ever a member, by slot. */
  readonly slots: readonly ReplicaId[];
  /** So many of them, the first, are those that the group was formed with. */
  readonly formed: number;
  /** Slots of those that are members no more. */
  readonly left: readonly number[];
  /** The slot that is being added or taken out. None: what is said here was committed before. */
  readonly changing: readonly number[];
}

export interface MemberChange {
  readonly op: 'add' | 'remove';
  readonly replica: ReplicaId;
}

/** Those that the group was formed with, sorted, until its first change. */
export function formedWith(slots: readonly ReplicaId[]): Members {
  return { slots, formed: slots.length, left: [], changing: [] };
}

export function idsOf({ left, slots }: Members): readonly ReplicaId[] {
  return slots.filter((_, slot) => !left.includes(slot));
}

/** All members and, while one is being removed, that one as well. */
export function idsOfBoth({ changing, left, slots }: Members): readonly ReplicaId[] {
  return slots.filter((_, slot) => !left.includes(slot) || changing.includes(slot));
}

/** The members without the change that is under way. */
export function idsBefore({ changing, left, slots }: Members): readonly ReplicaId[] {
  return slots.filter((_, slot) => left.includes(slot) === changing.includes(slot));
}

/** The newest slot that it ever had; -1: none. */
export function slotOf({ slots }: Members, id: ReplicaId): number {
  return slots.lastIndexOf(id);
}

export function isMember({ left, slots }: Members, id: ReplicaId): boolean {
  return slots.some((each, slot) => each === id && !left.includes(slot));
}

/** Null: all slots are used up. */
export function changed(members: Members, { op, replica }: MemberChange): Members | null {
  const { left, slots } = members;
  if (op === 'remove') {
    const slot = slotOf(members, replica);
    return { ...members, left: [...left, slot], changing: [slot] };
  }
  return slots.length === MEMBERS_MAX ? null : { ...members, slots: [...slots, replica], changing: [slots.length] };
}

/** As text, four fields with blanks between them: "3 0 3 a b c d" are b, c and d; a left, and d is being added. */
export function writeMembers({ changing, formed, left, slots }: Members): Uint8Array {
  const text = [formed, left.join(), changing.join(), ...slots].join(' ');
  return Uint8Array.from(text, (char) => char.charCodeAt(0));
}

/** Null for what no leader writes. */
export function readMembers(bytes: Uint8Array): Members | null {
  const [formed, left = '', changing = '', ...slots] = String.fromCharCode(...bytes).split(' ');
  const numbers = (list: string): number[] => (list === '' ? [] : list.split(',').map(Number));
  const members = {
    slots,
    formed: Number(formed),
    left: numbers(left),
    changing: numbers(changing),
  };
  return makesSense(members) ? members : null;
}

/** Of what was decoded. */
export function makesSense(
  members: Omit<Members, 'slots'> & { readonly slots: readonly string[] },
): members is Members {
  const { changing, formed, left, slots } = members;
  const areSlots = [...left, ...changing].every((slot) => Number.isInteger(slot) && slot >= 0 && slot < slots.length);
  const ids = slots.filter((_, slot) => !left.includes(slot));
  return (
    areSlots &&
    Number.isInteger(formed) &&
    formed >= 1 &&
    formed <= slots.length &&
    slots.length <= MEMBERS_MAX &&
    changing.length <= 1 &&
    ids.length >= 1 &&
    new Set(left).size === left.length &&
    new Set(ids).size === ids.length &&
    slots.every((id) => id.length > 0)
  );
}
