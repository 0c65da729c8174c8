import { latin1Slice } from '../../../native-like/bytes/index.js';
import { KeyProbe, KeyTable } from '../../../native-like/key-table/index.js';
import { SegmentedMap } from '../../base/segmented-map.js';
import { sha256 } from '../../base/sha256.js';
import { HEAP, type Meter } from './meter.js';
import { LIMITS } from '../../base/limits.js';

const HASHED_BYTES_PER_UNIT = 4;
const LOOKUP_WORK = 150;
/** The first character of a digest. No byte string has it. */
const DIGEST = '\u0100';

/** A string that identifies a member in a Map or Set. Charges for creating and looking it up. */
export function memberIdentity(member: Uint8Array, meter: Meter): string {
  meter.chargeLocal(LOOKUP_WORK + Math.floor(member.length / HASHED_BYTES_PER_UNIT));
  if (member.length <= LIMITS.hashedChars) return latin1Slice(member, 0, member.length);
  meter.charge(Math.floor(member.length / HASHED_BYTES_PER_UNIT));
  return DIGEST + sha256(member);
}

/** The heap of an identity with its entry in a Map or Set. */
export function identityHeapBytes({ length }: { readonly length: number }): number {
  return HEAP.entry + HEAP.string + length;
}

/** The bounds of the members in a KeyTable. It grows in one step, which then takes a few milliseconds. */
const TABLE = { members: 2 ** 18, memberBytes: 256 } as const;

/** Numbers distinct members from 0, in the order of their arrival. Short ones need no string. Charges like `memberIdentity`. */
export class MemberNumbers {
  readonly #meter: Meter;
  readonly #probe = new KeyProbe();
  readonly #table = new KeyTable();
  /** The number of each entry of the table. */
  readonly #numbers: number[] = [];
  readonly #others = new SegmentedMap<string, number>();
  #size = 0;

  constructor(meter: Meter) {
    this.#meter = meter;
  }

  /** The number of distinct members so far. */
  get size(): number {
    return this.#size;
  }

  /** The number of the member in a span of `source`; the previous `size` if the member is new. */
  numberOf(source: Uint8Array, start = 0, end = source.length): number {
    const meter = this.#meter;
    const length = end - start;
    if (length <= TABLE.memberBytes) {
      meter.chargeLocal(LOOKUP_WORK + Math.floor(length / HASHED_BYTES_PER_UNIT));
      const entry = this.#table.find(this.#probe.setBytes(source, start, end));
      if (entry >= 0) return this.#numbers[entry] as number;
      if (this.#table.size < TABLE.members) {
        meter.hold(identityHeapBytes({ length }));
        this.#numbers[this.#table.add(this.#probe)] = this.#size;
        return this.#size++;
      }
    }
    const identity = memberIdentity(source.subarray(start, end), meter);
    const known = this.#others.get(identity);
    if (known !== undefined) return known;
    meter.hold(identityHeapBytes(identity));
    this.#others.set(identity, this.#size);
    return this.#size++;
  }
}
