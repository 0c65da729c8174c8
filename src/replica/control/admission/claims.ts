/** Empty data directories whose claim to a member's name is unproven, and the record by which an operator admits one. */
import { Buffer } from 'node:buffer';
import type { ReplicaId } from '../../../base/brand.js';
import { parseAddress } from '../../../config/address.js';
import type { KvReader, Operation } from '../../../kv/types.js';
import { parse } from '../metadata/records.js';
import type { Applicant } from './verdict.js';

const PREFIX = 'admitted/';
/** A refused process that still runs dials again within this time. */
const LASTS_MS = 10_000;

/** The syntax of a directory id. Only such ids enter a command that an operator may paste. */
export const DIRECTORY_ID = /^[0-9a-f]{32}$/;

/** `returnPrevious` makes the put answer with a result, which `submitTo` awaits. */
export function admittedPut(id: ReplicaId, folder: string): Operation {
  return { op: 'put', key: PREFIX + id, value: Buffer.from(JSON.stringify({ folder })), returnPrevious: true };
}

/** Withdraws the admission of `folder`, unless an operator has admitted another directory since. */
export function admittedDelete(id: ReplicaId, folder: string): Operation {
  return {
    op: 'delete',
    key: PREFIX + id,
    condition: { kind: 'value', value: Buffer.from(JSON.stringify({ folder })) },
  };
}

/** The directory that an operator has last admitted for a member; null if none. */
export function readAdmitted(reader: KvReader, id: ReplicaId): string | null {
  const item = reader.get(PREFIX + id);
  return item === undefined ? null : (parse(item) as { readonly folder: string }).folder;
}

/** The remedy for an unproven claim. Without a system group, only the topologies can vouch for a directory. */
export function adviceOnClaim(id: ReplicaId, folder: string | null, hasSystemGroup: boolean): string {
  const command =
    hasSystemGroup && DIRECTORY_ID.test(folder ?? '')
      ? `kvorum member admit ${id} ${folder}`
      : 'put its address into the topologies of the other members, and restart them';
  return `Correct the addresses in its topology, which may be of another cluster. If it still waits, and only if it replaces the lost disk of ${id}: ${command}`;
}

/** The directory that the advice of `adviceOnClaim` names; null for any other text. */
export function claimedDirectoryIn(advice: string): string | null {
  return /kvorum member admit \S+ ([0-9a-f]{32})$/.exec(advice)?.[1] ?? null;
}

/** The latest unproven claim to each name. */
export class UnprovenClaims {
  readonly #byName = new Map<ReplicaId, { readonly applicant: Applicant; readonly atMs: number }>();

  add(applicant: Applicant, atMs: number): void {
    this.#byName.set(applicant.id, { applicant, atMs });
  }

  /** `isUnproven` judges a claim again, since an operator may have admitted it meanwhile. */
  describe(
    nowMs: number,
    hasSystemGroup: boolean,
    isUnproven: (applicant: Applicant) => boolean,
  ): readonly { readonly peer: ReplicaId; readonly detail: string }[] {
    return [...this.#byName].flatMap(([peer, { applicant, atMs }]) => {
      if (nowMs - atMs >= LASTS_MS || !isUnproven(applicant)) return [];
      const address = applicant.claim?.address ?? '';
      const at = typeof parseAddress(address) === 'string' ? 'an unknown address' : address;
      const advice = adviceOnClaim(peer, applicant.folder, hasSystemGroup);
      return { peer, detail: `an empty data directory at ${at} claims to be ${peer}, and is not admitted. ${advice}` };
    });
  }
}
