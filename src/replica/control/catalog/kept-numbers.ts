/**
 * The Redis database numbers of a cluster without a system group. Each replica keeps its claims in its data directory, so that an
 * edit of the topology renumbers nothing. Replicas exchange their claims, and the older of two conflicting ones wins: a replica with
 * an empty directory thus takes the numbers of its peers.
 */
import { isDeepStrictEqual } from 'node:util';
import { groupId, type GroupId, type ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { NUMBER_CLAIMS_MAX, type NumberClaim } from '../../../base/databases.js';
import type { KeyspaceConfig, Topology } from '../../../config/topology.js';
import type { NumberClaims } from '../../../engines/messages.js';
import type { Storage } from '../../../storage/storage.js';
import { NO_CLAIMS, numbersOf } from './database-numbers.js';

export const NUMBERS_GROUP: GroupId = groupId('~numbers', 0);

type Numbered = Pick<KeyspaceConfig, 'database' | 'name'>;

export interface KeptNumbersOptions {
  readonly self: ReplicaId;
  readonly topology: Pick<Topology, 'keyspaces'>;
  readonly hasSystemGroup: boolean;
  readonly storage: Pick<
    Storage,
    'featureLevel' | 'formation' | 'formerKeyspaces' | 'numberClaims' | 'recordNumberClaims'
  >;
  readonly clock: Pick<Clock, 'wallMs'>;
  /** The connected peers. */
  peers(): readonly ReplicaId[];
  send(message: NumberClaims): void;
}

export class KeptNumbers {
  /** Set by the keyspace table. */
  onChanged: () => void = () => undefined;
  readonly #options: KeptNumbersOptions;

  /** Throws storage_failed. */
  constructor(options: KeptNumbersOptions) {
    this.#options = options;
    const { featureLevel, formation, formerKeyspaces, numberClaims } = options.storage;
    // Release 0.9 stored no claims, and numbered the keyspaces by the topology of its last start.
    const predatesClaims = numberClaims.length === 0 && featureLevel > 0 && formation === null;
    const former = formerKeyspaces.map(
      (name) => options.topology.keyspaces.find((each) => each.name === name) ?? { name },
    );
    this.#merge(predatesClaims ? claimsOf(numbersOf(former, [], NO_CLAIMS), 0) : []);
  }

  /** The keyspaces of the topology, each stating its kept number. A system group that is founded later claims the same numbers. */
  get keyspaces(): readonly Numbered[] {
    const { storage, topology } = this.#options;
    return topology.keyspaces.map((config) => storage.numberClaims.find(({ name }) => name === config.name) ?? config);
  }

  onPeerUp(peer: ReplicaId): void {
    if (this.#options.peers().includes(peer)) this.#tell(peer);
  }

  /** Throws storage_failed. */
  onClaims({ claims }: NumberClaims): void {
    if (!this.#merge(claims)) return;
    this.onChanged();
    for (const peer of this.#options.peers()) this.#tell(peer);
  }

  #tell(to: ReplicaId): void {
    const { hasSystemGroup, self, storage } = this.#options;
    if (hasSystemGroup || storage.numberClaims.length === 0) return;
    this.#options.send({ type: 'numberClaims', from: self, to, claims: storage.numberClaims });
  }

  /** Adds claims, and claims a number for each keyspace that is left without one. Returns whether anything has changed. */
  #merge(added: readonly NumberClaim[]): boolean {
    const { clock, hasSystemGroup, storage, topology } = this.#options;
    const kept = withoutConflicts([...storage.numberClaims, ...added]);
    const owners = new Map(kept.map(({ database, name }) => [database, name]));
    const numbers = numbersOf(hasSystemGroup ? [] : topology.keyspaces, [], { areFixed: true, owners });
    const claims = withoutConflicts([...kept, ...claimsOf(numbers, Math.floor(clock.wallMs()))]);
    if (isDeepStrictEqual(claims, storage.numberClaims)) return false;
    storage.recordNumberClaims(claims);
    return true;
  }
}

/** Database 0 needs no claim: it is always the default keyspace. */
function claimsOf(numbers: ReadonlyMap<string, number>, claimedAtMs: number): readonly NumberClaim[] {
  return [...numbers].flatMap(([name, database]) => (database === 0 ? [] : { name, database, claimedAtMs }));
}

/** Keeps the oldest claim of each name and number, and of equally old ones the first. */
function withoutConflicts(claims: readonly NumberClaim[]): readonly NumberClaim[] {
  const kept: NumberClaim[] = [];
  for (const { claimedAtMs, database, name } of claims.toSorted((one, other) => one.claimedAtMs - other.claimedAtMs)) {
    if (!kept.some((each) => each.name === name || each.database === database))
      kept.push({ name, database, claimedAtMs });
  }
  return kept.slice(-NUMBER_CLAIMS_MAX);
}
