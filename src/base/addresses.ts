import type { ReplicaId } from './brand.js';

/** A replica's advertised addresses as `host:port`, and its region. Null stands for none. */
export interface Addresses {
  readonly peer: string | null;
  readonly http: string | null;
  readonly redis: string | null;
  readonly region: string | null;
}

export type AddressField = keyof Addresses;
export const ADDRESS_FIELDS: readonly AddressField[] = ['peer', 'http', 'redis', 'region'];
export const NO_ADDRESSES: Addresses = { peer: null, http: null, redis: null, region: null };

/** The earlier addresses in one statement: the first ones, which most files list, and the latest. */
export const FORMER_ADDRESSES_MAX = 8;
/** The statements in a frame or an address book: twice the size of a topology, so that every member can be replaced. */
export const STATEMENTS_MAX = 128;

/** The addresses that a replica's own topology gives it (replica/control/members/addresses/DESIGN.md). */
export interface AddressStatement {
  readonly id: ReplicaId;
  /** Rises with every change of `current`. */
  readonly version: number;
  readonly current: Addresses;
  /** Oldest first. */
  readonly former: readonly Addresses[];
}

/** A replica's durable knowledge of one replica's addresses. */
export interface AddressEntry {
  readonly statement: AddressStatement;
  /** The values of the local topology that a change has outdated. */
  readonly outdated: Addresses;
  /** Set for a member that found this replica while it was empty, and is admitted as if the topology listed it. */
  readonly isContact?: true;
}

/** True if a value from the file IDENTITY has the shape of an entry. */
export function isAddressEntry(value: unknown): value is AddressEntry {
  const { outdated, statement } = (value ?? {}) as Partial<AddressEntry>;
  const { current, former, id, version }: Partial<AddressStatement> = statement ?? {};
  const hasAddresses = Array.isArray(former) && [outdated, current].every(isAddresses) && former.every(isAddresses);
  return typeof id === 'string' && Number.isInteger(version) && hasAddresses;
}

function isAddresses(value: unknown): boolean {
  const fields = (value ?? {}) as Partial<Addresses>;
  return ADDRESS_FIELDS.every((field) => fields[field] === null || typeof fields[field] === 'string');
}
