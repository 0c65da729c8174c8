import type { GroupId } from '../../../../base/brand.js';
import { CURRENT_RELEASE } from '../../../../base/releases.js';
import { isLeaderless, type AnyMember } from '../../../../replica/groups/any-member.js';
import { stateOf as stateOfLeaderless } from '../../checks/leaderless/convergence.js';
import { groupsOfRecord, SYSTEM_GROUP, type PlacedRecord } from '../../../../replica/control/metadata/records.js';
import type { RecordChecks } from '../../checks/placed/records.js';
import { groupOf, type KeyspaceShape } from '../../world/group-names.js';
import type { SimProcess, World } from '../../world/types.js';
import type { Statistics } from '../statistics.js';

/** The protocol core of a leader-based member; null if the member is leaderless, missing or not initialised. */
export function coreOf(member: AnyMember | null) {
  if (member === null || isLeaderless(member)) return null;
  return member.engine === 'raft' ? member.raft : member.core;
}

/** An omniscient view of a keyspace's partitions across all processes. */
export class KeyspaceView {
  readonly #world: World;
  /** The name of the keyspace that clients use. */
  readonly keyspace: string;
  /** The keyspace's groups while it has no record. */
  readonly #first: readonly GroupId[];
  readonly #isPlaced: boolean;
  readonly #records: RecordChecks;

  constructor(world: World, shape: KeyspaceShape, records: RecordChecks) {
    const { copies, isCreated, name, partitions } = shape;
    this.keyspace = name;
    this.#world = world;
    this.#first = Array.from({ length: isCreated ? 0 : partitions }, (_, at) => groupOf(shape, 0, partitions, at));
    this.#isPlaced = copies !== undefined;
    this.#records = records;
  }

  /** The newest record of the keyspace that any replica has applied. */
  get record(): PlacedRecord | undefined {
    return this.#records.records.find(({ config }) => config.name === this.keyspace);
  }

  /** The current groups, indexed by partition. */
  get groups(): readonly GroupId[] {
    const { record } = this;
    return record === undefined ? this.#first : groupsOfRecord(record);
  }

  get moving(): boolean {
    return this.#records.moving || this.splitting;
  }

  get splitting(): boolean {
    return this.#records.splitting;
  }

  describeMoves(): string {
    return JSON.stringify(
      this.#records.records.map(({ assignment, moves, splitting, stranded, target }) => ({
        assignment,
        moves,
        splitting,
        stranded,
        target,
      })),
    );
  }

  holders(group: GroupId): readonly SimProcess[] {
    if (group === SYSTEM_GROUP || !this.#isPlaced) return [...this.#world.processes.values()];
    return this.#records.holders(group).flatMap((id) => this.#world.processes.get(id) ?? []);
  }

  leader(group: GroupId): SimProcess | null {
    const termOf = (process: SimProcess): number => coreOf(process.memberOf(group))?.term ?? 0;
    const leaders = this.holders(group).filter(
      (process) => process.state === 'running' && coreOf(process.memberOf(group))?.role === 'leader',
    );
    return leaders.reduce<SimProcess | null>(
      (newest, each) => (newest === null || termOf(each) > termOf(newest) ? each : newest),
      null,
    );
  }

  /** True if all members of all partitions exist and can take requests. */
  get isServing(): boolean {
    const serves = (group: GroupId): boolean => {
      const members = this.#members(group);
      const isReady = members.every((member) => !isLeaderless(member) || member.core.ready);
      return members.length > 0 && isReady && this.#isLed(group, members);
    };
    return this.groups.length > 0 && this.groups.every(serves);
  }

  /** Counts the drops, splits and moves since the given records. */
  count(statistics: Statistics, records: readonly PlacedRecord[]): void {
    const before = records.find(({ config }) => config.name === this.keyspace);
    const after = this.record;
    if (before === undefined) return;
    if (after?.created !== before.created) return void statistics.mixed.drops++;
    statistics.splits += Math.log2(after.config.partitions / before.config.partitions);
    statistics.mixed.moves += (after.lastMove ?? 0) - (before.lastMove ?? 0);
  }

  /** True if all holders have applied the same entries and none is pending. */
  agrees(group: GroupId): boolean {
    const members = this.#members(group);
    return new Set(members.map(stateOf)).size === 1 && this.#isLed(group, members);
  }

  /** True if a member of a leader-based group has not applied the raise to the newest feature level. */
  lagsInLevel(group: GroupId): boolean {
    return this.#members(group).some(
      (member) => !isLeaderless(member) && member.reader.level !== CURRENT_RELEASE.level,
    );
  }

  /** The members on all holders of the group; empty if one is missing. */
  #members(group: GroupId): readonly AnyMember[] {
    const holders = this.holders(group);
    const members = holders.flatMap((process) => process.memberOf(group) ?? []);
    return members.length === holders.length ? members : [];
  }

  #isLed(group: GroupId, members: readonly AnyMember[]): boolean {
    const led = coreOf(this.leader(group)?.memberOf(group) ?? null);
    return led === null ? members.every(isLeaderless) : led.commitIndex === led.lastIndex;
  }
}

function stateOf(member: AnyMember): string {
  if (isLeaderless(member)) return stateOfLeaderless(member);
  return `${member.appliedIndex} of ${coreOf(member)?.commitIndex}`;
}
