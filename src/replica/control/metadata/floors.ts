/** The system group's notes on the keyspaces whose past is unknown, and which must go on from the revision floor (kv/LEASES.md). */
import { Buffer } from 'node:buffer';
import type { Revision } from '../../../base/brand.js';
import { revisionFloor } from '../../../base/revision-floor.js';
import type { KvReader, Operation } from '../../../kv/types.js';
import type { RaftMember } from '../../groups/raft/member.js';
import { NEW_CLUSTER_KEY, readIdentity } from '../founding/cluster-identity.js';
import { itemsUnder, parse } from './records.js';

const PREFIX = 'floor/';
/** The name under which a floor holds for all keyspaces. */
const ALL = '';
/** The most names with a floor of their own. Every change of the metadata reads them all. */
const NAMES_MAX = 256;

/** Makes every partition that has had no write begin at the floor, for good. */
export const PAST_UNKNOWN: Operation = { op: 'delete', key: NEW_CLUSTER_KEY };

function readFloors(reader: KvReader): ReadonlyMap<string, number> {
  return new Map(
    [...itemsUnder(reader, PREFIX)].map(([key, item]) => [key.slice(PREFIX.length), parse(item) as number]),
  );
}

function floorPut(name: string, floor: number): Operation {
  return { op: 'put', key: PREFIX + name, value: Buffer.from(String(floor)) };
}

/** The highest floor in the metadata; 0 if there is none. */
export function highestFloor(reader: KvReader): number {
  return Math.max(0, ...readFloors(reader).values());
}

/** Builds the operations that make all keyspaces go on from `floor`, which must be at least `highestFloor`. */
export function floorOfAll(floor: Revision): readonly Operation[] {
  return [PAST_UNKNOWN, floorPut(ALL, floor)];
}

/** The floors as this replica follows them. */
export class Floors {
  readonly #system: RaftMember;
  readonly #nowMs: () => number;
  /**
   * The end of the log with which a sole voter has started; otherwise 0. `kvorum recover` appends its floor there, and the
   * other groups may elect their leaders before that is applied.
   */
  #awaitedIndex: number;
  #followedRevision = 0;
  #byName: ReadonlyMap<string, number> = new Map();
  /** 1 if a partition that has had no write must begin at the floor; otherwise 0. */
  #first = 0;

  /** `nowMs` returns the cluster time. */
  constructor(system: RaftMember, nowMs: () => number) {
    this.#system = system;
    this.#nowMs = nowMs;
    this.#awaitedIndex = system.memberships.latest.membership.voters.length === 1 ? system.logEnd.index : 0;
  }

  /** Reloads the floors. Call it together with opening and closing groups, so that a dropped group never gets its successor's. */
  follow(): void {
    const { reader } = this.#system;
    this.#followedRevision = reader.revision;
    this.#byName = readFloors(reader);
    this.#first = readIdentity(reader) === null || reader.has(NEW_CLUSTER_KEY) ? 0 : 1;
  }

  /** The revision that a partition of the keyspace needs before its next write; null while that is unknown. */
  of(keyspace: string): number | null {
    if (this.#awaitedIndex > 0) {
      const { appliedIndex, revision } = this.#system;
      if (appliedIndex < this.#awaitedIndex || revision !== this.#followedRevision) return null;
      this.#awaitedIndex = 0;
    }
    return this.#noted(keyspace) || this.#first;
  }

  #noted(keyspace: string): number {
    return this.#byName.size === 0 ? 0 : Math.max(this.#byName.get(ALL) ?? 0, this.#byName.get(keyspace) ?? 0);
  }

  /** The revision from which the keyspace would go on now, if `known` is its highest one that the caller has seen. */
  next(keyspace: string, known: number): Revision {
    return revisionFloor(this.#nowMs(), Math.max(known, this.#noted(keyspace)));
  }

  /** Builds the operation that makes the keyspace go on from the floor. */
  raising(keyspace: string, known = 0): Operation {
    return floorPut(keyspace, this.next(keyspace, known));
  }

  /** Like `raising`, for a keyspace that ends. A program may drop any number of keyspaces, so not all get a note. */
  ending(keyspace: string, known = 0): Operation {
    return this.#byName.size < NAMES_MAX || this.#byName.has(keyspace) ? this.raising(keyspace, known) : PAST_UNKNOWN;
  }
}
