import { join } from 'node:path';
import { assert, assertDefined } from '../../../base/assert.js';
import {
  groupId,
  groupLabel,
  indexAfter,
  logIndex,
  parseGroupId,
  term,
  type GroupId,
  type LogIndex,
  type ReplicaId,
  type Revision,
  type Term,
} from '../../../base/brand.js';
import { systemClock } from '../../../base/clock.js';
import { hasLeader } from '../../../base/engines.js';
import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { createPrng } from '../../../base/prng.js';
import { checkClock, revisionFloor } from '../../../base/revision-floor.js';
import { systemScheduler } from '../../../base/scheduler.js';
import type { Entry } from '../../../engines/entry.js';
import { createRaft } from '../../../engines/raft/index.js';
import { UNKNOWN_MEMBERSHIP, votersOnly, type Membership } from '../../../engines/raft/membership.js';
import { stepsToAlone } from '../../../engines/raft/alone.js';
import type { Raft } from '../../../engines/raft/raft.js';
import { MEMBERS_MAX, nextBallot, sortedMembers } from '../../../engines/semisync/ballot.js';
import { formedWith as firstMembers, idsOf, slotOf, type Members } from '../../../engines/semisync/members.js';
import { forcedOpening, othersLeft, withSlot } from '../../../engines/semisync/alone.js';
import { readQuorum } from '../../../engines/semisync/quorum-history.js';
import { reopenedLevel, stageOf } from '../../../kv/closing.js';
import { BatchBuilder, KvStateMachine } from '../../../state-machine/index.js';
import { DATA_DIR } from '../../../storage/disk-storage.js';
import { readFileSync, replaceFileSync } from '../../../storage/file-system.js';
import { writeIdentity } from '../../../storage/identity.js';
import type { BootstrapRecord, CheckpointMark, LogRecord } from '../../../storage/storage.js';
import { SegmentedLog } from '../../../storage/wal/segmented-log.js';
import { membershipCodec } from '../../../wire/membership-codec.js';
import { isOfRecord } from '../../groups/groups.js';
import { recoverLog } from '../../groups/ordered/recover.js';
import { identityFrom, identityPut, recoveryPut } from '../founding/cluster-identity.js';
import { reconcile } from '../../groups/raft/recover.js';
import { floorOfAll, highestFloor } from '../metadata/floors.js';
import {
  drainedList,
  groupBetween,
  groupsOfRecord,
  isGroupOf,
  preparedGroups,
  readRecords,
  recordOf,
  replacement,
  startOf,
  SYSTEM_GROUP,
} from '../metadata/records.js';
import { takenBack } from '../placement/moves.js';
import { foldLog } from '../splits/former-parents.js';
import { cancellation, closing } from '../splits/split.js';
import type { StoppedDirectory, StoppedGroup } from './directory.js';
import { declarationOf, foundersOf, readDeclarations, type Declaration } from '../founding/declared/declarations.js';
import type { KvReader } from '../../../kv/types.js';
import { metadataIn, recordsIn, stateOf } from './state.js';
import {
  absentPartitions,
  asBegun,
  beginChild,
  hasData,
  hasOlderCopy,
  isFormerParent,
  isUnfetchedChild,
  liveGroups,
} from './survivor-groups.js';
import { NO_REPAIR, type RepairRecord } from '../../../storage/repair-record.js';
import { INTENTS_DELETE } from '../members/intents.js';

/** The revision floor of a recovery, and the keyspaces of which the survivor has a partition. */
export interface Jump {
  readonly floor: Revision;
  readonly keyspaces: readonly string[];
}

/** The state of one group on a surviving replica, and the WAL records that make the survivor its only voter. */
export interface GroupPlan {
  readonly group: GroupId;
  readonly keyspace: string;
  readonly engine: 'raft' | 'semisync';
  /** Index of the last entry in the survivor's log. */
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /** The commit index known to the survivor. Entries after it are kept too. */
  readonly committed: LogIndex;
  readonly voters: readonly ReplicaId[];
  /** The current voters and learners. */
  readonly members: readonly ReplicaId[];
  /** All other replicas that were ever members of the group. */
  readonly others: readonly ReplicaId[];
  /** Builds the WAL records of the recovery. `folder` is the new identity of the data directory. */
  records(folder: string, jump: Jump): readonly LogRecord[];
  /**
   * The initial membership of a Raft group without a checkpoint, else null. Log replay starts from it, and the
   * rewritten IDENTITY file no longer records it.
   */
  readonly formedWith: Membership | null;
  /** Writes the checkpoint that the group needs before those records, if a split has left it without one. */
  readonly begin?: () => Promise<void>;
}

/** Plans the recovery of every leader-based group. Throws not_member if this replica does not belong to one of them. */
export function planRecovery(stopped: StoppedDirectory): readonly GroupPlan[] {
  const { groups = {}, rebuildsAll = false } = stopped.identity.repair ?? {};
  const metadata = rebuildsAll ? null : metadataIn(stopped);
  const declarations = metadata && readDeclarations(metadata);
  const incomplete = (Object.keys(groups) as GroupId[]).filter((group) => isInUse(stopped.self, group, metadata));
  const [lacking = rebuildsAll ? 'its data' : null] = incomplete.map(groupLabel);
  if (lacking !== null) {
    const detail = `${stopped.self} was rebuilding ${lacking} from other replicas, so its copy is incomplete`;
    throw new KvorumError('not_member', `${detail}: recover another survivor, or save its data with kvorum export`);
  }
  const records = recordsIn(stopped);
  const planOf = (group: StoppedGroup): GroupPlan => {
    const record = records.find(({ config }) => config.name === group.keyspace);
    const own = record !== undefined && isGroupOf(record, group.group) ? record : undefined;
    // Until its first checkpoint or quorum entry, the log of a placed semisync partition looks like one of Raft.
    const isSemisync = own?.config.engine === 'semisync';
    const isInTransit = own?.assignment?.[parseGroupId(group.group).partition]?.includes(stopped.self) === false;
    if (group.engine === 'raft' && !isSemisync) return planRaft(stopped, group, isInTransit);
    // A group that was created or declared later began with the members of that time.
    const founders = isOfRecord(group.group)
      ? record && startOf(record, parseGroupId(group.group).partition, stopped.self, false).membership
      : declarations &&
        foundersOf(declarationOf(declarations, group.keyspace), stopped.identity.formation?.removed ?? []);
    return planSemisync(stopped, group, founders ?? null);
  };
  const absent = absentPartitions(stopped, records);
  const isStored = ({ engine, group }: StoppedGroup): boolean =>
    engine !== 'leaderless' && !absent.some((each) => each.group === group);
  const hasParents = stopped.groups.some(({ group }) => isFormerParent(records, group));
  const plans = liveGroups(stopped, records)
    .filter(isStored)
    .map((each): GroupPlan => {
      if (each.group !== SYSTEM_GROUP || !hasParents) return planOf(each);
      // A start opens the groups that the system group's checkpoint names, and the parents still have the former voters.
      return {
        ...planOf(each),
        begin: () => foldLog(each.group, stopped.storeOf(each.group), each.log, systemScheduler),
      };
    });
  const cluster = votersOnly(plans.find(({ group }) => group === SYSTEM_GROUP)?.members ?? [stopped.self]);
  const begun = absent.map((each): GroupPlan => {
    const plan = { ...planOf(asBegun(stopped, each, cluster)), lastIndex: logIndex(0), lastTerm: term(0) };
    return isUnfetchedChild(each) ? { ...plan, begin: () => beginChild(stopped, each, cluster) } : plan;
  });
  return [...plans, ...begun].sort((one, other) => (one.group < other.group ? -1 : 1));
}

/**
 * False for a group that no topology declares any more, and for a child of a running or cancelled split, whose parent has
 * all keys. The rebuild of such a group stays recorded at a ready replica, and must not prevent a recovery.
 */
function isInUse(self: ReplicaId, group: GroupId, metadata: KvReader | null): boolean {
  if (metadata === null || group === SYSTEM_GROUP) return true;
  if (isOfRecord(group)) return !readRecords(metadata).some((record) => preparedGroups(record).includes(group));
  const { keyspace, partition } = parseGroupId(group);
  const declarations = readDeclarations(metadata);
  // The record of a cancelled split keeps the groups of a retired keyspace open.
  if (!declarations.reported.includes(self) || recordOf(metadata, keyspace)?.isOfTopology === true) return true;
  const declaration = declarationOf(declarations, keyspace);
  return declaration?.keptBy === undefined && partition < (declaration?.config?.partitions ?? 0);
}

/** A partition of which the replica holds no copy. */
export interface MissingPartition {
  readonly keyspace: string;
  readonly partition: number;
  readonly holders: readonly ReplicaId[];
}

/** The partitions that a recovery from this replica gives up, since it retires their holders. */
export function missingPartitions(stopped: StoppedDirectory, plans: readonly GroupPlan[]): readonly MissingPartition[] {
  const voters = plans.find(({ group }) => group === SYSTEM_GROUP)?.voters ?? [];
  const records = recordsIn(stopped);
  const absent = absentPartitions(stopped, records).filter(
    (each) => !(isUnfetchedChild(each) && hasOlderCopy(stopped, each)),
  );
  const isEmpty = (group: GroupId): boolean =>
    !stopped.groups.some((each) => each.group === group && (each.engine === 'leaderless' || hasData(each)));
  const recorded = records.flatMap((record) =>
    groupsOfRecord(record).flatMap((_, partition) => {
      const holders = takenBack(record, stopped.self).assignment?.[partition];
      const isAbsent = hasLeader(record.config)
        ? absent.some((each) => each.record === record && each.partition === partition)
        : holders === undefined && isEmpty(groupBetween(record, partition, stopped.self));
      if (holders?.includes(stopped.self) !== false && !isAbsent) return [];
      return { keyspace: record.config.name, partition, holders: holders ?? voters };
    }),
  );
  const declared = declaredOnly(stopped).flatMap(({ config, name }) =>
    Array.from({ length: config?.partitions ?? 1 }, (_, partition) => ({ keyspace: name, partition, holders: voters })),
  );
  return [...recorded, ...declared.filter(({ keyspace, partition }) => isEmpty(groupId(keyspace, partition)))];
}

/** The keyspaces that topologies declare, and whose groups no record names. */
function declaredOnly(stopped: StoppedDirectory): readonly Declaration[] {
  const metadata = metadataIn(stopped);
  if (metadata === null) return [];
  const { list } = readDeclarations(metadata);
  return list.filter(({ keptBy, name }) => keptBy === undefined && recordOf(metadata, name) === undefined);
}

/** The `lww` and `causal` keyspaces, which go on with the writes that have reached this replica. */
export function leaderlessKeyspaces(stopped: StoppedDirectory): readonly string[] {
  const configs = [...recordsIn(stopped), ...declaredOnly(stopped)].flatMap(({ config }) => config ?? []);
  return configs.flatMap((config) => (hasLeader(config) ? [] : config.name));
}

/** The children of splits that the replica has missed, which go on with its keys from before the split. */
export function outdatedPartitions(stopped: StoppedDirectory): readonly GroupId[] {
  const absent = absentPartitions(stopped, recordsIn(stopped));
  return absent.flatMap((each) => (isUnfetchedChild(each) && hasOlderCopy(stopped, each) ? each.group : []));
}

/** `isInTransit`: the replica is the source or destination of a move, so its log need not name it as a member. */
function planRaft(stopped: StoppedDirectory, group: StoppedGroup, isInTransit: boolean): GroupPlan {
  const { identity, self } = stopped;
  const recovered = reconcile(group.group, group.log, group.mark);
  const pair = group.log?.memberships?.committed;
  const first = formedWith(identity.formation, pair?.index === 0 ? pair.membership : null);
  const raft = recoveredRaft(self, first, recovered);
  const { lastIndex, term: promised } = raft.status();
  const lastTerm = raft.termOf(lastIndex) ?? term(0);
  const { membership } = raft.membership;
  const own = [...membership.voters, ...membership.outgoing, ...membership.learners];
  if (!own.includes(self) && !isInTransit) {
    const why = membership.removed.includes(self) ? 'was removed from it' : 'was never a member of it';
    throw new KvorumError('not_member', `Keyspace ${group.keyspace}: ${self} ${why}, so it cannot recover it`);
  }
  const next = term(Math.max(promised, lastTerm) + 1);
  return {
    ...placeOf(group),
    engine: 'raft',
    lastIndex,
    lastTerm,
    committed: raft.commitIndex,
    voters: [...new Set([...membership.voters, ...membership.outgoing])],
    members: [...new Set(own)],
    others: [...own, ...membership.removed].filter((id) => id !== self),
    formedWith: group.mark === null && first.voters.length > 0 ? first : null,
    records: (folder, jump) => {
      const steps = stepsTo(self, membership, folder, isInTransit);
      const entries = steps.map((step, at): Entry => {
        const payload = membershipCodec.encode(step);
        return { index: indexAfter(lastIndex, at + 1), term: next, kind: 'membership', payload };
      });
      const last = entries.at(-1);
      assert(last !== undefined, 'the last step gives the data directory its new identity');
      const placed = { index: last.index, membership: membershipCodec.decode(last.payload) };
      const position = { index: indexAfter(last.index), term: next };
      entries.push(
        group.group === SYSTEM_GROUP
          ? newIdentity(stopped, position, folder, jump)
          : raising(stopped, group, position, jump),
      );
      return [
        ...restartOf(group, recovered.entries.length === 0 ? recovered : null),
        {
          kind: 'hardState',
          group: group.group,
          hardState: { term: next, vote: self, commit: indexAfter(lastIndex, entries.length) },
          memberships: { committed: placed, latest: placed },
        },
        ...entries.map((entry): LogRecord => ({ kind: 'entry', group: group.group, entry })),
      ];
    },
  };
}

/** A recovery may have lost writes, so the cluster begins a new history: earlier positions are refused. */
function newIdentity(
  stopped: StoppedDirectory,
  position: Pick<Entry, 'index' | 'term'>,
  folder: string,
  { floor, keyspaces }: Jump,
): Entry {
  const builder = new BatchBuilder();
  const metadata = assertDefined(metadataIn(stopped), 'the system group is being recovered');
  builder.addCommand({ operations: [recoveryPut(metadata, keyspaces), ...floorOfAll(floor)] });
  builder.addCommand({ operations: [identityPut(identityFrom(folder))] });
  builder.addCommand({ operations: [INTENTS_DELETE, ...drainedList([])] }); // The survivor stays, even if it was leaving or drained.
  // The parents have all of the survivor's keys, whereas the children may be incomplete, or have the former voters.
  for (const record of readRecords(metadata).filter(({ splitting }) => splitting !== undefined))
    builder.addCommand({ operations: cancellation(record, 'kvorum recover has interrupted it') });
  for (const record of readRecords(metadata)) {
    const next = takenBack(record, stopped.self);
    if (next !== record) builder.addCommand({ operations: replacement(record, next) });
  }
  return { ...position, kind: 'commands', payload: builder.take() };
}

/** A group's state with its whole log, and with the checkpoint that the recovery may have written for it. */
function readerOf(stopped: StoppedDirectory, group: GroupId): KvReader {
  const store = stopped.storeOf(group);
  const stored = { group, keyspace: parseGroupId(group).keyspace, engine: 'raft', store, mark: store.mark } as const;
  const log = stopped.replay.groups.get(group);
  return stateOf(stopped, { ...stored, log }, { committedOnly: false, nowMs: 0 }).reader;
}

/**
 * The entry that raises a group's revision, and so its fencing tokens. It first reopens a group
 * that a split has closed, of which the survivor's system group may not even know.
 */
function raising(
  stopped: StoppedDirectory,
  { group }: StoppedGroup,
  position: Pick<Entry, 'index' | 'term'>,
  { floor }: Jump,
): Entry {
  const builder = new BatchBuilder();
  const { closingLevel = 0 } = readerOf(stopped, group);
  if (stageOf(closingLevel) !== 0) builder.addCommand(closing(reopenedLevel(closingLevel)));
  builder.addCommand({ operations: [], minRevision: floor });
  return { ...position, kind: 'commands', payload: builder.take() };
}

/** The one floor for all groups of users' keys, also for those that the survivor has missed. */
function jumpOf(stopped: StoppedDirectory, plans: readonly GroupPlan[], nowMs: number): Jump {
  const groups = plans.filter(({ group }) => group !== SYSTEM_GROUP);
  const metadata = metadataIn(stopped);
  const known = groups.reduce(
    (highest, { group }) => Math.max(highest, readerOf(stopped, group).revision),
    metadata === null ? 0 : highestFloor(metadata),
  );
  return { floor: revisionFloor(nowMs, known), keyspaces: [...new Set(groups.map(({ keyspace }) => keyspace))] };
}

/** Creates a Raft core only to interpret the recovered log as a restart would; it is never stepped. */
function recoveredRaft(self: ReplicaId, membership: Membership, recovered: ReturnType<typeof reconcile>): Raft {
  const { appendBytes, appendEntries, forwardedProposals, inflightBytes, inflightMessages, pendingReads } = LIMITS;
  return createRaft({
    self,
    membership,
    recovered,
    codec: membershipCodec,
    electionTicks: [10, 20],
    heartbeatTicks: 1,
    diskStallTicks: 10,
    leaseReads: false,
    tickMs: 1,
    prng: createPrng(1),
    limits: {
      appendBytes,
      appendEntries,
      forwardedProposals,
      inflightBytes,
      inflightMessages,
      pendingReads,
      uncommittedBytes: LIMITS.uncommittedBytes,
    },
  });
}

/**
 * The initial membership of a group. It differs from the replicas that have formed the cluster if the group is a placed
 * partition, or was created after a membership change; it then includes the learners and removed ids of that time.
 */
function formedWith(formation: BootstrapRecord | null, recorded: Membership | null): Membership {
  const prepared = formation?.prepared.map(({ id }) => id) ?? [];
  if (prepared.length === 0) return recorded ?? UNKNOWN_MEMBERSHIP;
  if (recorded === null || recorded.voters.length === 0) return votersOnly(prepared);
  return { ...recorded, members: votersOnly(recorded.members.map(({ id }) => id)).members };
}

/** The membership changes that make `self` the only voter, with the new identity of its data directory. */
export function stepsTo(self: ReplicaId, from: Membership, folder: string, returns = false): readonly Membership[] {
  const steps = stepsToAlone(self, from, folder, returns);
  if (typeof steps === 'string') throw leaving(self, steps);
  const alone = steps.at(-1) ?? from;
  return [...steps, { ...alone, members: alone.members.map((info) => ({ ...info, folder })) }];
}

/** The error for a survivor whose removal had begun when the majority was lost. */
function leaving(self: ReplicaId, refusal: string): KvorumError {
  const way = 'move its data to a new cluster: kvorum export, kvorum import';
  return new KvorumError(
    'not_member',
    `${self} cannot become the only voter (${refusal}), as it was being removed: ${way}`,
  );
}

/** Builds the record that restarts the log at a checkpoint that is ahead of it (rule S5), as the next start would. */
function restartOf(
  { group, log, mark }: StoppedGroup,
  base: { readonly baseIndex: LogIndex; readonly baseTerm: Term } | null,
): readonly LogRecord[] {
  if (base === null || mark === null || base.baseIndex !== mark.index) return [];
  if (log?.baseIndex === base.baseIndex && log.baseTerm === base.baseTerm) return [];
  return [{ kind: 'checkpoint', group, index: mark.index, term: mark.term }];
}

/**
 * Plans the recovery of a semisync group. It appends the first entry of a forced epoch, so that earlier sessions learn
 * that writes may be missing, and then a quorum entry in which all other members have left. A replica that never was a
 * member starts the group anew.
 */
function planSemisync(stopped: StoppedDirectory, group: StoppedGroup, founders: Membership | null): GroupPlan {
  const { identity, self } = stopped;
  const recovered = recoverLog(group.group, group.log, group.mark, true);
  const last = recovered.entries.at(-1) ?? { index: recovered.baseIndex, term: recovered.baseTerm };
  const hardState = group.log?.hardState ?? null;
  const formed = group.log?.memberships?.committed.membership ?? group.mark?.membership.membership;
  const known = [formed, founders].find((each) => (each?.voters.length ?? 0) > 0);
  const first = known?.voters ?? identity.formation?.prepared.map(({ id }) => id);
  const before = membersIn(recovered.entries, group.mark) ?? firstMembers(sortedMembers(first ?? []));
  const isUnknown = before.slots.length === 0;
  const members = withSlot(isUnknown ? null : before, self);
  const slot = slotOf(members, self);
  const next = nextBallot(term(Math.max(hardState?.term ?? 0, last.term)), slot);
  const opening = forcedOpening({ index: indexAfter(last.index), term: next });
  // Without this entry, a replica whose addition has not reached its log would have no members at all.
  const hasChanged = members.slots.length > 1 || isUnknown;
  const alone = hasChanged ? [othersLeft({ index: indexAfter(opening.index), term: next }, members, slot)] : [];
  const own: readonly Entry[] = [opening, ...alone];
  const voters = idsOf(before);
  return {
    ...placeOf(group),
    engine: 'semisync',
    lastIndex: last.index,
    lastTerm: last.term,
    committed: logIndex(Math.min(last.index, Math.max(hardState?.commit ?? 0, recovered.appliedIndex))),
    voters,
    members: voters,
    others: members.slots.filter((id) => id !== self),
    formedWith: null,
    records: (_folder, jump) => {
      const position = { index: indexAfter(last.index, own.length + 1), term: next };
      const entries = [...own, raising(stopped, group, position, jump)];
      return [
        ...restartOf(group, recovered.restarted ? recovered : null),
        {
          kind: 'hardState',
          group: group.group,
          hardState: { term: next, vote: self, commit: entries.at(-1)?.index ?? opening.index },
          memberships: group.log?.memberships ?? null,
        },
        ...entries.map((entry): LogRecord => ({ kind: 'entry', group: group.group, entry })),
      ];
    },
  };
}

/** The members according to the last membership change; null if they never changed. */
function membersIn(entries: readonly Entry[], mark: CheckpointMark | null): Members | null {
  const changes = entries.filter(({ kind, payload }) => kind === 'quorum' && payload.length > 1);
  const last = changes.at(-1);
  if (last !== undefined) return readQuorum(last.payload, MEMBERS_MAX)?.members ?? null;
  return mark?.quorum?.members ?? null;
}

function placeOf({ group, keyspace }: StoppedGroup): Pick<GroupPlan, 'group' | 'keyspace'> {
  return { group, keyspace };
}

/**
 * Preserves a group's initial membership in an empty checkpoint at index 0, which is harmless if the recovery aborts.
 */
async function keepFirstMembers(stopped: StoppedDirectory, { formedWith: first, group }: GroupPlan): Promise<void> {
  if (first === null) return;
  const store = stopped.storeOf(group);
  const { meta } = KvStateMachine.open(store, null).freeze();
  await store.write(
    { index: logIndex(0), term: term(0), membership: { index: logIndex(0), membership: first }, meta },
    [],
  );
}

/**
 * Makes this replica the only voter of all its groups, and returns the path of the saved IDENTITY file. `folder` gives
 * the data directory a new id and a new history, so that it and the former members refuse each other.
 *
 * The steps are the IDENTITY file, the checkpoints of unfetched children, and one WAL append for all groups. A crash before
 * the last leaves a replica without a majority, as before, and the command can be repeated.
 */
export async function recoverAlone(
  stopped: StoppedDirectory,
  plans: readonly GroupPlan[],
  folder: string,
  nowMs = systemClock.wallMs(),
): Promise<string> {
  const { dir, fs, identity, self } = stopped;
  checkClock(nowMs, 'this host');
  const copy = join(dir, `IDENTITY.before-${folder.slice(0, 8)}`);
  replaceFileSync(fs, dir, copy, readFileSync(fs, join(dir, 'IDENTITY')));
  for (const plan of plans) await keepFirstMembers(stopped, plan);
  const before = identity.formation?.removed ?? [];
  const others = [...(identity.formation?.prepared ?? []).map(({ id }) => id), ...plans.flatMap((plan) => plan.others)];
  const removed = [...new Set([...before, ...others])].filter((id) => id !== self);
  const repair = withDirectoryId(identity.repair ?? NO_REPAIR, self, folder);
  const formation = { prepared: [{ id: self, folder }], formed: true, joining: false, removed };
  writeIdentity(fs, dir, { ...identity, folder, formation, history: identityFrom(folder), repair });
  for (const plan of plans) await plan.begin?.();
  const jump = jumpOf(stopped, plans, nowMs);
  const records = plans.flatMap((plan) => plan.records(folder, jump));
  await append(stopped, records);
  return copy;
}

/** Added to the epoch of the incarnation table, so that it supersedes a table that the log holds but has not applied. */
const EPOCH_STEP = 1000;

/**
 * Enters the new id of the data directory into the incarnation table, which later members adopt before any entry. They
 * would otherwise refuse the survivor while they replay a membership that names its former directory.
 */
function withDirectoryId({ incarnations }: RepairRecord, id: ReplicaId, folder: string): RepairRecord {
  const retired = incarnations.replicas.find((each) => each.id === id)?.retired ?? [];
  const replicas = [...incarnations.replicas.filter((each) => each.id !== id), { id, folder, retired }];
  return { ...NO_REPAIR, incarnations: { epoch: incarnations.epoch + EPOCH_STEP, replicas } };
}

const SEGMENT_BYTES = 64 * 1024 * 1024;

async function append({ dir, fs, identity, self }: StoppedDirectory, records: readonly LogRecord[]): Promise<void> {
  const log = await new Promise<SegmentedLog>((resolve, reject) => {
    const opened = SegmentedLog.open({
      fs,
      dir: join(dir, DATA_DIR.log),
      identity: { cluster: identity.cluster, replica: self },
      segmentBytes: SEGMENT_BYTES,
      fsync: true,
      onFailed: reject,
    });
    opened.append(records, true, () => resolve(opened));
  });
  await log.close();
}
