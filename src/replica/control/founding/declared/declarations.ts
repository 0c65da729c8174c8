/** The system group's record of the unplaced keyspaces that topologies declare, and the pure rule that changes it (../FOUNDING.md). */
import { Buffer } from 'node:buffer';
import type { ReplicaId, Revision } from '../../../../base/brand.js';
import { hasLeader } from '../../../../base/engines.js';
import { isSameLayout } from '../../../../base/layout.js';
import type { KeyspaceConfig } from '../../../../config/topology.js';
import type { Membership } from '../../../../engines/raft/membership.js';
import type { KvReader, Operation } from '../../../../kv/types.js';
import { parse } from '../../metadata/records.js';

const KEY = 'declared';

export interface Declaration {
  readonly name: string;
  /** The options for replicas whose topology lacks the keyspace; null if only its data was found. */
  readonly config: KeyspaceConfig | null;
  /** The initial membership of its groups, which never changes. Null for the cluster's founders, and for a leaderless keyspace. */
  readonly founders: Membership | null;
  /** The members whose topology declares it. */
  readonly listedBy: readonly ReplicaId[];
  /**
   * Set if an edit deleted the keyspace from the last topology that listed it. Release 0.6 sets it at any deletion, and
   * would then let a removal retire the keyspace, so each report clears it while a topology lists the keyspace.
   */
  readonly isWithdrawn?: true | undefined;
  /** Set once it is withdrawn from all topologies: the members that may still store its data. */
  readonly keptBy?: readonly ReplicaId[] | undefined;
  /** Set for good with `keptBy`: a data directory that was rebuilt meanwhile has skipped the keyspace. */
  readonly wasRetired?: true | undefined;
}

export interface Declarations {
  readonly list: readonly Declaration[];
  /** The members that have entered all groups that they began without a declaration, and will begin no further one. */
  readonly reported: readonly ReplicaId[];
  /** The rebuilt data directory that has made a member's last report. Release 0.6 drops this field. */
  readonly folders?: Readonly<Record<string, string>> | undefined;
  /** A revision of this record that already had the last retirement. If absent, as after a write by 0.6, `revision` stands in. */
  readonly retiredAt?: Revision | undefined;
  /** Null before the first report. */
  readonly revision: Revision | null;
}

/** One replica's view of the declared keyspaces. */
export interface Report {
  readonly self: ReplicaId;
  /** The id of its data directory, if that has replaced an earlier one; otherwise null. */
  readonly rebuiltDirectoryId: string | null;
  /** The unplaced keyspaces of its topology. */
  readonly listed: readonly KeyspaceConfig[];
  /** The keyspaces that it stores or runs. */
  readonly begun: readonly string[];
  /** The cluster's members, as `foundingMembership` gives them. */
  readonly cluster: Membership;
  /** Whether the members have never changed. */
  readonly isAsFounded: boolean;
  /** Whether its options replace the recorded ones. True once per start, so that differing topologies do not alternate. */
  readonly statesOptions: boolean;
}

export function readDeclarations(reader: KvReader): Declarations {
  const item = reader.get(KEY);
  if (item === undefined) return { list: [], reported: [], revision: null };
  return { ...(parse(item) as Declarations), revision: item.modRevision };
}

/** Builds the operation that stores the record, provided that its revision is unchanged. */
export function declarationsPut({ folders, list, reported, retiredAt, revision }: Declarations): Operation {
  const condition = revision === null ? ({ kind: 'absent' } as const) : ({ kind: 'revision', revision } as const);
  return { op: 'put', key: KEY, value: Buffer.from(JSON.stringify({ list, reported, folders, retiredAt })), condition };
}

export function declarationOf({ list }: Declarations, keyspace: string): Declaration | undefined {
  return list.find(({ name }) => name === keyspace);
}

/** The recorded initial membership; null if the bootstrap's applies, as after a `kvorum recover` that removed `givenUp`. */
export function foundersOf(declaration: Declaration | undefined, givenUp: readonly ReplicaId[]): Membership | null {
  const founders = declaration?.founders ?? null;
  return founders?.voters.some((id) => givenUp.includes(id)) === true ? null : founders;
}

/** Whether groups with these options can replicate with those of the declaration. */
export function fits({ config: recorded }: Declaration, config: KeyspaceConfig): boolean {
  if (recorded === null) return true;
  const isSameProtocol = recorded.engine === config.engine || !(hasLeader(recorded) || hasLeader(config));
  return isSameProtocol && isSameLayout(recorded, config);
}

/** The record with a replica's report; null if that changes nothing. */
export function withReport(before: Declarations, report: Report): Declarations | null {
  const { begun, cluster, isAsFounded, listed, rebuiltDirectoryId, self } = report;
  if (!cluster.members.some(({ id }) => id === self)) return null;
  const reported = remaining([...before.reported, self], cluster);
  const list = before.list.filter(({ keptBy }) => keptBy === undefined || remaining(keptBy, cluster).length > 0);
  const enter = (name: string, founders: Membership | null): void => {
    if (!list.some((each) => each.name === name))
      list.push({ name, config: null, founders, listedBy: [], isWithdrawn: true });
  };
  for (const name of begun) enter(name, null);
  // A voter that has not reported may have begun the keyspace with the cluster's founders.
  const mayFound = isAsFounded || cluster.voters.every((id) => reported.includes(id));
  // The reconciler adds the learners.
  const voters = { ...cluster, learners: [], members: cluster.members.filter(({ id }) => cluster.voters.includes(id)) };
  if (mayFound) for (const { name } of listed) enter(name, voters);
  // A rebuilt host may have got its topology from elsewhere, so its first report shows no edit.
  const isRebuilt = rebuiltDirectoryId !== null && before.folders?.[self] !== rebuiltDirectoryId;
  const folders = isRebuilt ? { ...before.folders, [self]: rebuiltDirectoryId } : before.folders;
  const after = { ...before, list: list.map((each) => relisted(each, report, isRebuilt)), reported, folders };
  if (JSON.stringify(after) === JSON.stringify(before)) return null;
  const retires = onceRetired(after).some(
    ({ keptBy, name }) => keptBy && declarationOf(before, name)?.keptBy === undefined,
  );
  return { ...after, retiredAt: retires ? undefined : lastRetirement(before) };
}

/** The leader-based keyspaces that are retired, or were declared again. An entry without options stems from a leader-based log. */
export function onceRetired({ list }: Declarations): readonly Declaration[] {
  return list.filter(({ config, wasRetired }) => wasRetired === true && (config === null || hasLeader(config)));
}

/** The revision from which the record has all retirements of leader-based keyspaces; undefined if it has none. */
export function lastRetirement(record: Declarations): Revision | undefined {
  return onceRetired(record).length > 0 ? (record.retiredAt ?? record.revision ?? undefined) : undefined;
}

function relisted(before: Declaration, report: Report, isRebuilt: boolean): Declaration {
  const { cluster, listed, self, statesOptions } = report;
  const { founders, name } = before;
  const own = listed.find((config) => config.name === name && fits(before, config));
  const isListed = own !== undefined;
  const isEdited = isListed ? !before.listedBy.includes(self) : before.listedBy.includes(self) && !isRebuilt;
  const listedBy = remaining([...before.listedBy, self], cluster).filter((id) => isListed || id !== self);
  // The loss of the last topology that listed the keyspace completes no withdrawal: nobody has edited that topology.
  const wasWithdrawn = before.isWithdrawn === true && before.listedBy.length === 0;
  const isRetired = listedBy.length === 0 && (isEdited || wasWithdrawn);
  const isWithdrawn = isRetired || undefined;
  const keptBy = isRetired ? (before.keptBy ?? cluster.members.map(({ id }) => id)) : undefined;
  const config = isListed && (isEdited || statesOptions) ? own : before.config;
  return { name, config, founders, listedBy, isWithdrawn, keptBy, wasRetired: isRetired || before.wasRetired };
}

function remaining(ids: readonly ReplicaId[], { removed }: Membership): readonly ReplicaId[] {
  return [...new Set(ids)].filter((id) => !removed.includes(id));
}
