import { assert } from '../../../base/assert.js';
import type { ReplicaId } from '../../../base/brand.js';
import type { BootstrapRecord, FirstReplica } from '../../../storage/storage.js';
import type { BootstrapMessage } from '../../../transport/transport.js';

export interface BootstrapOptions {
  readonly self: ReplicaId;
  /** The identity of this replica's data directory. */
  readonly folder: string;
  /** The initial replicas according to the topology, which must be the same on each of them. */
  readonly first: readonly ReplicaId[];
  /** The replicas that the topology marks as joining. Any of them may be a member of a cluster that exists. */
  readonly later: readonly ReplicaId[];
  /** Whether this replica joins later instead of being an initial replica. */
  readonly joining: boolean;
  /** The members in this replica's founding note, if it has one; empty if the note is unreadable. */
  readonly noted?: readonly ReplicaId[] | null | undefined;
  /** The bootstrap record found in the data directory, if any. */
  readonly record: BootstrapRecord | null;
}

/** A bootstrap message without its introductions, which founding.ts adds. */
export type BootstrapReport = Omit<BootstrapMessage, 'members'>;
type PeerState = Omit<BootstrapMessage, 'from' | 'to'>;

/** Hint for operators who reuse the topologies of a cluster whose members have changed: these cannot bootstrap anew. */
export const AFTER_LOSS = 'If all hosts of an earlier cluster were lost, `kvorum init --anew` writes new topologies';
const REMEDY = 'mount its disk, or, if that is lost, bring its host back under a new id with `kvorum member replace`';
/** The remedy for a disk that is lost between the two steps of the bootstrap, which then can never complete. */
export const REMEDY_UNFORMED =
  'mount its disk. If that is lost, `kvorum member replace` works only once another founder has formed the cluster. If none ' +
  'has, as at the first start of the cluster or of its first voting keyspace, move the data directories of all replicas away ' +
  'and start again. `kvorum export` reads the keys that they hold, and `kvorum import` brings those back';

/**
 * The protocol by which the initial replicas agree that the cluster exists (Formation in peer.proto; src/wire/PROTOCOL.md
 * has the argument). Each replica durably prepares the list of all initial replicas and their data directories, and the
 * cluster is formed once all have prepared the same list. The class is pure: it takes peers' reports and returns the
 * next record to persist. Invariant: a report contains only durable state.
 */
export class Bootstrap {
  readonly #options: BootstrapOptions;
  #record: BootstrapRecord | null;
  /** The last report of each peer; bounded, since only admitted replicas send reports. */
  readonly #reported = new Map<ReplicaId, PeerState>();
  /** Peers at whose address no process listens, or whose process knows nothing of this replica. */
  readonly #absent = new Set<ReplicaId>();
  /** Peers that connected with another data directory than the one in the prepared list. */
  readonly #otherDirectories = new Set<ReplicaId>();
  /** The reason for which a member refused this data directory, if one did. */
  #refused: string | null;
  /** Whether an existing cluster has added this replica as a learner. */
  #added = false;
  /** Whether the cluster has accepted this data directory in place of an earlier one of the replica. */
  #replaces = false;

  constructor(options: BootstrapOptions) {
    this.#options = options;
    const { folder, joining, record, self } = options;
    this.#record = record;
    this.#refused = record?.refused ?? null;
    const own = record?.prepared.find(({ id }) => id === self);
    const named = own === undefined ? (record?.prepared.length ?? 0) === 0 : [folder, null].includes(own.folder);
    assert(named, 'a replica prepares only lists that name its own data directory');
    // After `kvorum recover`, a replica whose topology marks it as joining is the one initial replica of its record.
    const isInitial = options.first.includes(self) || (record?.formed === true && own !== undefined);
    assert(joining || isInitial || this.#refused !== null, 'a replica is an initial replica, joining or refused');
  }

  /** Whether the bootstrap is complete, so that this replica may tick, vote and receive messages. */
  get done(): boolean {
    const record = this.#record;
    return record !== null && (record.joining || record.formed);
  }

  /** Whether this replica joined an existing cluster, and so learns the memberships from the groups' leaders. */
  get joined(): boolean {
    return this.#record?.joining === true;
  }

  /** The durably prepared list of initial replicas and their data directories; empty until it is prepared. */
  get prepared(): readonly FirstReplica[] {
    const record = this.#record;
    if (record === null) return [];
    // The data predates recorded bootstraps: the cluster exists, and only the topology lists its replicas.
    if (!record.formed || record.prepared.length > 0) return record.prepared;
    const { first, folder, self } = this.#options;
    return first.map((id) => ({ id, folder: id === self ? folder : null }));
  }

  /** Replicas that `kvorum recover` removed. */
  get removed(): readonly ReplicaId[] {
    return this.#record?.removed ?? [];
  }

  onMessage({ from, formed, members = [], prepared, replicas }: BootstrapReport & Partial<BootstrapMessage>): void {
    this.#reported.set(from, { formed, members, prepared, replicas });
  }

  /** Notes whether asking `peer` has shown that it is absent. A peer that stays silent is not: it may be cut off. */
  onAbsent(peer: ReplicaId, isAbsent: boolean): void {
    if (isAbsent) this.#absent.add(peer);
    else this.#absent.delete(peer);
  }

  /** Whether this replica has formed a cluster by itself, and no operator has confirmed that by `kvorum recover`. */
  get hasFormedAlone(): boolean {
    const record = this.#record;
    return record?.formed === true && record.prepared.length === 1 && record.removed === undefined;
  }

  /** A member of an existing cluster reported that this replica was added as a learner. */
  onAdded(): void {
    this.#added = true;
  }

  onReplacement(): void {
    this.#replaces = true;
  }

  /** Whether this replica becomes a member only by `kvorum member add`. */
  get awaitsAddition(): boolean {
    return this.joined && !this.#replaces;
  }

  /**
   * Forgets the report of a disconnected peer unless this replica has prepared. If the peer's disk were wiped
   * meanwhile, a list prepared with its old data directory could never be completed.
   */
  onPeerDown(peer: ReplicaId): void {
    if (this.prepared.length === 0) this.#reported.delete(peer);
  }

  /** Notes a handshake, whose data directory blocks the bootstrap if it differs from the one in the prepared list. */
  noteDirectory(peer: ReplicaId, folder: string | null): void {
    const known = this.prepared.find(({ id }) => id === peer)?.folder ?? null;
    if (known === null || known === folder) this.#otherDirectories.delete(peer);
    else this.#otherDirectories.add(peer);
  }

  /**
   * Records that a member permanently refuses this data directory, which then never completes a bootstrap. Otherwise
   * initial replicas that were wiped one by one, and left running, could bootstrap a second cluster.
   */
  onRefused(text: string): void {
    if (!this.done) this.#refused ??= text;
  }

  /** The next record to make durable, or null. The caller must follow up with `onRecorded`, or restart. */
  next(): BootstrapRecord | null {
    const record = this.#record;
    if (!this.done && this.#replaces) return { ...record, prepared: [], formed: false, joining: true };
    if (!this.done && this.#refused !== null) return this.#withRefusal(this.#refused);
    if (record === null) return this.#firstRecord();
    if (record.formed) return this.#withLearnedIds(record);
    if (this.joined) return null;
    return this.#allPrepared() ? { ...record, formed: true } : null;
  }

  #withRefusal(refused: string): BootstrapRecord | null {
    const record = this.#record ?? { prepared: [], formed: false, joining: false };
    return record.refused === undefined ? { ...record, refused } : null;
  }

  onRecorded(record: BootstrapRecord): void {
    this.#record = record;
  }

  /**
   * Fills in the peers' data directories in a record that predates recorded bootstraps. Only peers that report `formed`
   * are trusted, which a replica with a wiped disk cannot do.
   */
  #withLearnedIds(record: BootstrapRecord): BootstrapRecord | null {
    const prepared = this.prepared.map((named) => {
      const state = this.#reported.get(named.id);
      if (named.folder !== null || state?.formed !== true) return named;
      return { ...named, folder: this.#reportedDirectoryIdOf(named.id) };
    });
    const changed = prepared.some(({ folder }, at) => folder !== record.prepared[at]?.folder);
    return changed || record.prepared.length === 0 ? { ...record, prepared } : null;
  }

  /**
   * Whether messages from this peer are processed. An initial replica with an unknown data directory must first report
   * `formed`. `folder` is null for replicas without storage, which cannot report it.
   */
  accepts(peer: ReplicaId, folder: string | null): boolean {
    return folder === null || this.prepared.find(({ id }) => id === peer)?.folder !== null;
  }

  #firstRecord(): BootstrapRecord | null {
    if (this.#options.joining || this.#added || this.#formedWithoutSelf())
      return { prepared: [], formed: false, joining: true };
    const prepared = this.#candidate();
    if (prepared === null) return null;
    return { prepared, formed: prepared.length === 1, joining: false };
  }

  /**
   * Whether the others have bootstrapped the cluster without this replica, which then joins even if its topology does
   * not say so. That is safe: it has prepared nothing, and starts no election before it is a member.
   */
  #formedWithoutSelf(): boolean {
    const { self } = this.#options;
    return [...this.#reported.values()].some(
      ({ formed, members, prepared, replicas }) =>
        (formed || (!prepared && members.length > 0)) && !(formed ? replicas : members).some(({ id }) => id === self),
    );
  }

  /**
   * The list to prepare. Null until all data directories are known and all joining replicas are asked, and if a peer belongs
   * to a cluster or has prepared a different list.
   */
  #candidate(): readonly FirstReplica[] | null {
    if (this.awaitsFormerCluster) return null;
    const list = this.#known();
    if (list.some(({ folder }) => folder === null) || this.#unasked.length > 0) return null;
    if ([...this.#reported.values()].some(({ members }) => members.length > 0)) return null;
    const { first, self } = this.#options;
    for (const peer of first) {
      if (peer === self) continue;
      const state = this.#reported.get(peer);
      if (state === undefined || !sameIds(state.replicas, first)) return null;
      // A peer that is formed although this data directory has no record of it shows that the directory was rolled
      // back.
      if (state.formed || (state.prepared && !sameList(state.replicas, list))) return null;
    }
    return list;
  }

  /** Whether the founding note forbids a bootstrap. It does until every member that it names has answered without data. */
  get awaitsFormerCluster(): boolean {
    const { noted = null } = this.#options;
    if (noted === null || this.#record !== null) return false;
    return noted.length === 0 || noted.some((id) => this.#reported.get(id)?.members.length !== 0);
  }

  /** The joining replicas that have neither answered nor proved absent. */
  get #unasked(): readonly ReplicaId[] {
    return this.#options.later.filter((id) => !this.#reported.has(id) && !this.#absent.has(id));
  }

  /** The initial replicas with their data directories, each as reported by its owner. */
  #known(): readonly FirstReplica[] {
    const { first, folder, self } = this.#options;
    return first.map((id) => ({ id, folder: id === self ? folder : this.#reportedDirectoryIdOf(id) }));
  }

  #reportedDirectoryIdOf(peer: ReplicaId): string | null {
    return this.#reported.get(peer)?.replicas.find(({ id }) => id === peer)?.folder ?? null;
  }

  /** Whether all initial replicas have durably prepared this list, or one of them reports that all have. */
  #allPrepared(): boolean {
    const { self } = this.#options;
    const list = this.prepared;
    if (list.length === 0) return false;
    const same = (state: PeerState | undefined): boolean =>
      state !== undefined && (state.prepared || state.formed) && sameList(state.replicas, list);
    const formed = [...this.#reported.values()].some((state) => state.formed && same(state));
    return formed || list.every(({ id }) => id === self || same(this.#reported.get(id)));
  }

  report(to: ReplicaId): BootstrapReport {
    const { folder, self: from } = this.#options;
    const formed = this.#record?.formed === true;
    const prepared = this.prepared.length > 0;
    if (this.joined) return { from, to, replicas: [{ id: from, folder }], prepared, formed };
    return { from, to, replicas: prepared ? this.prepared : this.#known(), prepared, formed };
  }

  /** The initial replicas whose reports the bootstrap still waits for. */
  get missing(): readonly ReplicaId[] {
    if (this.done) return [];
    const { first, self } = this.#options;
    const list = this.prepared;
    const others = list.length > 0 ? list.map(({ id }) => id) : first;
    return others.filter((id) => {
      const state = this.#reported.get(id);
      if (id === self) return false;
      if (list.length === 0) return state === undefined || this.#reportedDirectoryIdOf(id) === null;
      return state === undefined || !state.prepared || !sameList(state.replicas, list);
    });
  }

  /** The joining replicas whose silence keeps this replica from preparing. */
  get silent(): readonly ReplicaId[] {
    return this.#record === null ? this.#unasked : [];
  }

  /** Whether a peer has reported that the cluster is formed. */
  get hasMetCluster(): boolean {
    return [...this.#reported.values()].some(({ formed }) => formed);
  }

  /** The reason why the bootstrap needs an operator; null if none is known. */
  get blocker(): string | null {
    if (this.#replaces) return null;
    if (this.joined) return this.#joinBlocker();
    if (this.done) return null;
    if (this.#refused !== null) return this.#refused;
    for (const peer of this.#otherDirectories) return this.#foreignText(peer);
    // A peer that has formed the cluster knows the most about this data directory.
    for (const [peer, state] of [...this.#reported].sort(([, a], [, b]) => Number(b.formed) - Number(a.formed))) {
      const text = this.#blockerFrom(peer, state);
      if (text !== null) return text;
    }
    return null;
  }

  #joinBlocker(): string | null {
    const { self } = this.#options;
    for (const [peer, { formed, replicas }] of this.#reported) {
      if (!formed || !replicas.some(({ id }) => id === self)) continue;
      return (
        `${peer} has formed the cluster with ${self}, which joins with an empty data directory: the disk of ${self} was ` +
        `wiped or replaced; ${REMEDY}`
      );
    }
    return null;
  }

  #blockerFrom(peer: ReplicaId, state: PeerState): string | null {
    const { first, folder, later, self } = this.#options;
    // A founder with a new data directory has joined too, and names no founders.
    if (!state.prepared && (later.includes(peer) || state.members.length > 0)) {
      const isMember = this.prepared.length === 0 && state.members.some(({ id }) => id === self);
      return isMember ? `${peer} is in a cluster with ${self}, whose data directory is empty: ${REMEDY}` : null;
    }
    const ids = state.replicas.map(({ id }) => id).join(', ');
    const decided = state.prepared || state.formed;
    const progress = state.formed ? 'has formed the cluster' : 'has prepared to form the cluster';
    const remedy = state.formed ? REMEDY : REMEDY_UNFORMED;
    const own = state.replicas.find(({ id }) => id === self);
    if (decided && own === undefined) {
      return (
        `${peer} ${progress} of ${ids}: ${self} is not among them, and has prepared to form another one. If it is to be ` +
        'added, start it with an empty data directory, and use `kvorum member add`'
      );
    }
    if (decided && own?.folder !== folder) {
      return `${peer} ${progress} with another data directory of ${self}: its disk was wiped or replaced; ${remedy}`;
    }
    if (state.formed && this.prepared.length === 0) {
      return `${peer} ${progress} with this data directory of ${self}, which has no record of that: it was rolled back to an older copy; mount the right disk, or move its data directory aside and start it empty`;
    }
    if (!sameIds(state.replicas, first)) {
      return `The topologies differ: ${peer} is to form the cluster of ${ids}, ${self} of ${first.join(', ')}. ${AFTER_LOSS}`;
    }
    const theirs = this.#reportedDirectoryIdOf(peer);
    const prepared = this.prepared.find(({ id }) => id === peer)?.folder ?? theirs;
    if (theirs !== prepared) return this.#foreignText(peer);
    if (!decided || sameList(state.replicas, this.prepared.length > 0 ? this.prepared : this.#known())) return null;
    const other = state.replicas.find(({ id, folder: name }) => {
      const known = (this.prepared.length > 0 ? this.prepared : this.#known()).find((mine) => mine.id === id);
      return known?.folder !== null && known?.folder !== name;
    });
    return other === undefined
      ? null
      : `${peer} ${progress} with another data directory of ${other.id}: the disk of ${other.id} was wiped; ${remedy}`;
  }

  #foreignText(peer: ReplicaId): string {
    return (
      `${peer} came with another data directory than the one that ${this.#options.self} has prepared to form the cluster ` +
      `with: the disk of ${peer} was wiped or replaced; ${REMEDY_UNFORMED}`
    );
  }
}

function sameIds(list: readonly FirstReplica[], ids: readonly ReplicaId[]): boolean {
  return list.length === ids.length && list.every(({ id }) => ids.includes(id));
}

/** Compares two prepared lists regardless of order, which may differ between topologies. */
function sameList(a: readonly FirstReplica[], b: readonly FirstReplica[]): boolean {
  return (
    a.length === b.length &&
    a.every(({ id, folder }) => b.some((other) => other.id === id && other.folder === folder && folder !== null))
  );
}
