import {
  NO_ADDRESSES,
  STATEMENTS_MAX,
  type AddressEntry,
  type Addresses,
  type AddressStatement,
} from '../../../../base/addresses.js';
import type { ReplicaId } from '../../../../base/brand.js';
import type { Logger } from '../../../../base/logger.js';
import { formatAddress, parseAddress } from '../../../../config/address.js';
import type { Topology } from '../../../../config/topology.js';
import type { Storage } from '../../../../storage/storage.js';
import type { PeerAddress } from '../../../../transport/transport.js';
import { isRemoved, knownIds, type KnownPeers } from '../../admission/peers.js';
import {
  addressesIn,
  afterEdits,
  areSame,
  hasLeft,
  isValid,
  mapFields,
  resolve,
  restated,
  withStatement,
} from './statements.js';

export interface AddressBookOptions {
  readonly self: ReplicaId;
  readonly topology: Pick<Topology, 'replicas'>;
  readonly storage: Pick<Storage, 'addresses' | 'recordAddresses'>;
  readonly logger: Logger;
  /** Called when an entry has changed. The callee must call `follow`, but not re-entrantly. */
  onChanged(): void;
}

/** The current addresses and regions of the replicas, kept in the data directory because a quorum may depend on them. */
export class AddressBook {
  /** The statements to pass on to the peers. The array is replaced when it changes. */
  statements: readonly AddressStatement[] = [];
  /** Whether the known replicas are in several regions. */
  spansRegions = false;
  readonly #options: AddressBookOptions;
  readonly #listed: ReadonlyMap<ReplicaId, Addresses>;
  readonly #entries = new Map<ReplicaId, AddressEntry>();
  #resolved = new Map<ReplicaId, Addresses>();
  #known: KnownPeers;

  constructor(options: AddressBookOptions) {
    this.#options = options;
    const { storage, topology } = options;
    this.#listed = new Map(topology.replicas.map((replica) => [replica.id, addressesIn(replica)]));
    for (const entry of storage.addresses) {
      const { id } = entry.statement;
      this.#entries.set(id, afterEdits(entry, this.#listed.get(id) ?? NO_ADDRESSES));
    }
    // Groups are opened before their memberships are known, and need the regions of all stored entries.
    this.#known = { topology, folders: [], memberships: [], introductions: [], contacts: [...this.#entries.keys()] };
    this.#resolve();
  }

  /** A replica's current addresses; undefined for an unknown or removed replica. */
  of(id: ReplicaId): Addresses | undefined {
    return this.#resolved.get(id);
  }

  regionOf(id: ReplicaId): string | null {
    return (this.of(id) ?? this.#listed.get(id))?.region ?? null;
  }

  isRemoved(id: ReplicaId): boolean {
    return isRemoved(id, this.#known);
  }

  statementOf(id: ReplicaId): AddressStatement | undefined {
    return this.#entries.get(id)?.statement;
  }

  /** The members that found this replica while it was empty or outdated. */
  get contacts(): readonly ReplicaId[] {
    return [...this.#entries].flatMap(([id, { isContact }]) => (isContact === true ? id : []));
  }

  /** States this replica's addresses as its topology gives them. */
  stateOwn(): void {
    const { self: id } = this.#options;
    const current = this.#listed.get(id) ?? NO_ADDRESSES;
    this.#enter(restated(this.statementOf(id), { id, version: 1, current, former: [] }));
  }

  /**
   * Takes the statements that `from` sent, or that the system group holds. A connected replica's statement about itself
   * wins at any version.
   */
  onStatements(
    from: ReplicaId | null,
    statements: readonly AddressStatement[],
    isConnected: (id: ReplicaId) => boolean,
  ): void {
    for (const statement of statements) {
      const { current, id, version } = statement;
      const known = this.statementOf(id);
      if (id === from) this.#enter(restated(known, statement));
      else if (known === undefined) this.#enter(statement);
      else if (version > known.version) {
        const isFirstHand = id === this.#options.self || isConnected(id);
        if (!isFirstHand || areSame(known.current, current)) this.#enter(statement);
      }
    }
  }

  /** Admits a member that no local source names. Any statement of that member supersedes the one made here. */
  addContact(id: ReplicaId, peer: string): void {
    if (!this.#entries.has(id)) this.#enter({ id, version: 0, current: { ...NO_ADDRESSES, peer }, former: [] });
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    this.#entries.set(id, { ...entry, isContact: true });
    this.#options.onChanged();
  }

  /** Ends the admission of contacts, once the memberships are current. */
  dropContacts(): void {
    for (const [id, { isContact, ...entry }] of this.#entries) {
      if (isContact !== true) continue;
      this.#entries.set(id, entry);
      this.#options.onChanged();
    }
  }

  #enter(statement: AddressStatement): void {
    const { current, id } = statement;
    const before = this.#entries.get(id);
    if (!isValid(statement) || this.isRemoved(id)) return;
    if (before === undefined && !this.#makeRoom(id)) return;
    const entry = withStatement(before, statement, this.#listed.get(id) ?? NO_ADDRESSES);
    if (before?.statement === statement && areSame(before.outdated, entry.outdated)) return;
    this.#entries.set(id, entry);
    if (before !== undefined && before.statement.version > 0 && !areSame(before.statement.current, current))
      this.#options.logger.info('address_changed', { member: id, ...current });
    this.#options.onChanged();
  }

  /**
   * A statement may arrive before the membership that names its replica. The entry of an unknown replica is therefore
   * evicted only to make room for a known replica.
   */
  #makeRoom(id: ReplicaId): boolean {
    if (this.#entries.size < STATEMENTS_MAX) return true;
    const unknown = [...this.#entries.keys()].find((each) => !this.#resolved.has(each));
    return this.#resolved.has(id) && unknown !== undefined && this.#entries.delete(unknown);
  }

  /** Applies the changes of memberships and entries, and stores the entries. */
  follow(known: KnownPeers): void {
    const { logger, storage } = this.#options;
    this.#known = known;
    for (const id of this.#entries.keys()) if (isRemoved(id, known)) this.#entries.delete(id);
    this.#resolve();
    const entries = [...this.#entries.values()];
    if (JSON.stringify(entries) === JSON.stringify(storage.addresses)) return;
    try {
      storage.recordAddresses(entries);
    } catch (error) {
      // The entries hold until the next restart, and the peers state them again.
      logger.warn('addresses_not_recorded', { detail: String(error) });
    }
  }

  #resolve(): void {
    const infos = this.#known.memberships.flatMap(({ members }) => members);
    const ids = knownIds(this.#known);
    this.#resolved = new Map(
      ids.map((id) => {
        const own = infos.filter((info) => info.id === id);
        const added = mapFields((field) => own.find((info) => info[field] !== null)?.[field] ?? null);
        return [id, resolve(this.#listed.get(id), added, this.#entries.get(id))];
      }),
    );
    const located = ids.filter((id) => this.#listed.has(id) || this.regionOf(id) !== null);
    this.spansRegions = new Set(located.map((id) => this.regionOf(id))).size > 1;
    const statements = ids.flatMap((id) => this.statementOf(id) ?? []);
    const isSame = statements.length === this.statements.length && statements.every((s) => this.statements.includes(s));
    if (!isSame) this.statements = statements;
  }

  /** The peers to dial, given the addresses from the topology, the memberships and the introductions. */
  toDial(configured: readonly PeerAddress[]): readonly PeerAddress[] {
    const peers = new Map(configured.map((peer) => [peer.id, peer]));
    for (const [id, { peer }] of this.#resolved) {
      const [given, statement, address] = [peers.get(id), this.statementOf(id), parseAddress(peer ?? '')];
      if (id === this.#options.self || statement === undefined || typeof address === 'string') continue;
      if (given === undefined || hasLeft(statement, 'peer', formatAddress(given))) peers.set(id, { id, ...address });
      // An address that the peer never stated is a proxy or an alias, which may lead to the new address too.
      else if (formatAddress(given) !== peer && statement.former.length > 0)
        peers.set(id, { ...given, fallback: address });
    }
    return [...peers.values()];
  }
}
