/** The pure rules by which address statements supersede each other, and the entries of a topology (DESIGN.md). */
import {
  ADDRESS_FIELDS,
  FORMER_ADDRESSES_MAX,
  type AddressEntry,
  type Addresses,
  type AddressField,
  type AddressStatement,
} from '../../../../base/addresses.js';
import { formatAddress, isLoopback, parseAddress } from '../../../../config/address.js';
import type { Address, ReplicaConfig } from '../../../../config/topology.js';
import { PEER_ADDRESS_BYTES_MAX } from '../../../../wire/protocol.js';

/** The syntax of ids and regions. */
const NAME = /^[\w-]{1,64}$/;
const VERSION_MAX = 0xffff_ffff;

export function mapFields(valueOf: (field: AddressField) => string | null): Addresses {
  return { peer: valueOf('peer'), http: valueOf('http'), redis: valueOf('redis'), region: valueOf('region') };
}

/** The addresses in a topology's entry. */
export function addressesIn({ http, peer, redis, region }: ReplicaConfig): Addresses {
  const text = (address: Address | null): string | null => (address === null ? null : formatAddress(address.advertise));
  return { peer: text(peer), http: text(http), redis: text(redis), region };
}

export function areSame(one: Addresses, other: Addresses): boolean {
  return ADDRESS_FIELDS.every((field) => one[field] === other[field]);
}

/** Whether a topology could hold the values, which makes them safe to pass on, to dial, and to put into replies. */
export function isValid({ current, former, id }: AddressStatement): boolean {
  const isAddress = (text: string | null): boolean =>
    text === null || (text.length <= PEER_ADDRESS_BYTES_MAX && typeof parseAddress(text) !== 'string');
  const areValid = ({ http, peer, redis, region }: Addresses): boolean =>
    [peer, http, redis].every(isAddress) && (region === null || NAME.test(region));
  return NAME.test(id) && [current, ...former].every(areValid);
}

/** Applies a replica's own statement. It holds at any version, since an emptied replica has forgotten its earlier ones. */
export function restated(known: AddressStatement | undefined, own: AddressStatement): AddressStatement {
  if (known === undefined || own.version > known.version) return own;
  if (areSame(known.current, own.current)) return known;
  const former = [...known.former.filter((each) => !areSame(each, known.current)), known.current];
  if (former.length > FORMER_ADDRESSES_MAX) former.splice(1, 1);
  return { ...own, version: Math.min(known.version + 1, VERSION_MAX), former };
}

/** Whether the replica once stated `value`, and has left it. */
export function hasLeft({ current, former }: AddressStatement, field: AddressField, value: string | null): boolean {
  return value !== current[field] && former.some((each) => each[field] === value);
}

/** Enters a statement. A listed value that merely differs from it may be a proxy, so only a change outdates one. */
export function withStatement(
  entry: AddressEntry | undefined,
  statement: AddressStatement,
  listed: Addresses,
): AddressEntry {
  const outdated = mapFields((field) => {
    const stated = statement.current[field];
    if (listed[field] === stated) return null;
    const hasChanged = entry !== undefined && entry.statement.current[field] !== stated;
    return hasChanged || hasLeft(statement, field, listed[field]) ? listed[field] : (entry?.outdated[field] ?? null);
  });
  return { ...entry, statement, outdated };
}

/** Lets the values that were edited in the topology count again. */
export function afterEdits(entry: AddressEntry, listed: Addresses): AddressEntry {
  return { ...entry, outdated: mapFields((field) => (entry.outdated[field] === listed[field] ? listed[field] : null)) };
}

/** A replica's addresses, from its entry in the topology, those with which it was added, and its statement. */
export function resolve(listed: Addresses | undefined, added: Addresses, entry: AddressEntry | undefined): Addresses {
  return mapFields((field) => {
    const inFile = listed?.[field] ?? null;
    if (entry === undefined) return inFile ?? added[field];
    const { current, former } = entry.statement;
    const stated = current[field];
    if (inFile !== null) return entry.outdated[field] === inFile ? stated : inFile;
    if (added[field] !== null) return former.some((each) => each[field] !== stated) ? stated : added[field];
    // A file may omit a peer's client port because only that peer's host can reach it.
    return listed !== undefined && isLocal(stated) ? null : stated;
  });
}

function isLocal(text: string | null): boolean {
  const address = parseAddress(text ?? '');
  return typeof address !== 'string' && isLoopback(address.host);
}
