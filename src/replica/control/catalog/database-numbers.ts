/**
 * The Redis database number of each keyspace. The system group stores claims:
 *
 *     database/<number>   the name of the keyspace
 *     databases           set once the numbers of the topology's keyspaces are claimed
 *
 * Invariant: once `databases` is set, no claim is deleted or given to another name, so a number never changes its
 * keyspace. Until then the topology's keyspaces are numbered by their position, as in releases up to 0.3.
 */
import { Buffer } from 'node:buffer';
import { DATABASES } from '../../../base/databases.js';
import { KEYSPACES_MAX } from '../../../config/options.js';
import type { KeyspaceConfig } from '../../../config/topology.js';
import type { KvReader, Operation } from '../../../kv/types.js';
import { itemsUnder, textOf, type KeyspaceRecord } from '../metadata/records.js';

const PREFIX = 'database/';
const FIXED_KEY = 'databases';
const ABSENT = { kind: 'absent' } as const;

export interface Claims {
  /** Whether the key `databases` is set. */
  readonly areFixed: boolean;
  /** The keyspace name of each claimed number, oldest claim first. */
  readonly owners: ReadonlyMap<number, string>;
}

export const NO_CLAIMS: Claims = { areFixed: false, owners: new Map() };

export function readClaims(reader: KvReader): Claims {
  const areFixed = reader.has(FIXED_KEY);
  const claims = [...itemsUnder(reader, PREFIX)]
    .sort(([, one], [, other]) => one.modRevision - other.modRevision)
    .map(([key, item]) => [Number(key.slice(PREFIX.length)), textOf(item)] as const);
  // Older releases claimed the position of a placed or split keyspace, and ignored the claim when the file changed.
  return { areFixed, owners: new Map(claims.filter(([number]) => areFixed || number >= KEYSPACES_MAX)) };
}

/**
 * The number of each keyspace name, dropped ones included. A topology keyspace without a claim gets the number that
 * `claimsFor` will claim: the one that it states, or its position as in releases up to 0.3, or else a free one from
 * DATABASES on.
 */
export function numbersOf(
  [first, ...others]: readonly Pick<KeyspaceConfig, 'database' | 'name'>[],
  records: readonly Pick<KeyspaceRecord, 'config' | 'database'>[],
  { areFixed, owners }: Claims,
): ReadonlyMap<string, number> {
  const numbers = new Map([...owners].map(([number, name]) => [name, number]));
  const taken = new Map(owners);
  const take = (name: string, number: number | undefined): boolean => {
    if (number === undefined || (taken.get(number) ?? name) !== name) return false;
    numbers.set(name, number);
    taken.set(number, name);
    return true;
  };
  if (first !== undefined) take(first.name, 0);
  const unclaimed = others.filter(({ name }) => !areFixed || !numbers.has(name));
  const unstated = unclaimed.filter(({ database, name }) => !take(name, database));
  const late = unstated.filter((config) => !take(config.name, others.indexOf(config) + 1));
  for (const { name } of late) take(name, firstFree(taken, DATABASES));
  // A placed or split keyspace outlives its entry in the topology.
  for (const { config, database } of areFixed ? [] : records) {
    if (!numbers.has(config.name)) take(config.name, database);
  }
  return numbers;
}

export function firstFree(taken: Pick<ReadonlySet<number>, 'has'>, from: number): number {
  let number = from;
  while (taken.has(number)) number++;
  return number;
}

/** Builds the operation that claims a number, provided that it is free or belongs to the name already. */
export function claim({ owners }: Claims, number: number, name: string): Operation {
  const put = { op: 'put', key: PREFIX + number, value: Buffer.from(name) } as const;
  return owners.get(number) === name ? put : { ...put, condition: ABSENT };
}

/** Builds the operations that make `numbers` permanent; none if they are. Number 0 is always the default keyspace. */
export function claimsFor(numbers: ReadonlyMap<string, number>, claims: Claims): readonly Operation[] {
  const missing = [...numbers].filter(([name, number]) => number !== 0 && claims.owners.get(number) !== name);
  const puts = missing.map(([name, number]) => claim(claims, number, name));
  if (claims.areFixed) return puts;
  const outdated = Array.from({ length: KEYSPACES_MAX }, (_, number): Operation => ({
    op: 'delete',
    key: PREFIX + number,
  }));
  return [{ op: 'put', key: FIXED_KEY, value: new Uint8Array(0), condition: ABSENT }, ...outdated, ...puts];
}
