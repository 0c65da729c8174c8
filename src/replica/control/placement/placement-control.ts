import type { ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { hasLeader } from '../../../base/engines.js';
import { KvorumError } from '../../../base/errors/error.js';
import { movesBetween } from '../../../cluster/planner/moves.js';
import { estimate } from '../../../cluster/planner/schedule.js';
import type { Candidate, Move, Plan } from '../../../cluster/planner/types.js';
import type { Topology } from '../../../config/topology.js';
import type { Racks } from '../../../engines/racks.js';
import type { CommandResult, Operation } from '../../../kv/types.js';
import { ENGINE_CAPABILITIES } from '../../capabilities.js';
import type { Keyspace } from '../../router.js';
import type {
  DeadReplica,
  Downtime,
  KeyspacePlan,
  PlacementControl as Control,
  RebalancePlan,
  RebalanceProgress,
  RebalanceRequest,
} from '../../system-control.js';
import type { Roster } from '../members/roster.js';
import { downtimeAnnounced, downtimeEnded } from './absences.js';
import { candidatesOf, planOf, shortageOf } from './first-placement.js';
import { assignmentAfter, retargeted } from './moves.js';
import { drainedList, replacement, type KeyspaceRecord, type PlacedRecord } from '../metadata/records.js';
import { loweredQuorum } from './lowered-quorums.js';
import type { WriteQuorums } from '../catalog/write-quorums.js';
import type { SystemGroup } from '../metadata/system-group.js';
import { departing } from '../members/intents.js';

/** Maximum attempts at a compare-and-swap of a keyspace record, which running moves change frequently. */
const ATTEMPTS_MAX = 64;

export interface PlacementControlOptions {
  readonly topology: Topology;
  readonly replica: { readonly cluster: Pick<Roster, 'committed'>; readonly racks: Racks };
  readonly group: SystemGroup;
  readonly clock: Pick<Clock, 'wallMs'>;
  keyspace(name: string): Keyspace | undefined;
  readonly writeQuorums: Pick<WriteQuorums, 'of'>;
  /** Submits a change of the cluster metadata to the system group. */
  submit(operations: readonly Operation[]): Promise<CommandResult>;
  /** Waits for the condition, with a timeout. */
  until(condition: () => boolean): Promise<void>;
}

interface Planned {
  readonly record: PlacedRecord;
  readonly plan: Plan;
}

/** Plans the placement of partitions, and records the plan in the system group, whose leader starts the moves. */
export class PlacementControl implements Control {
  readonly #options: PlacementControlOptions;

  constructor(options: PlacementControlOptions) {
    this.#options = options;
  }

  async rebalance(request: RebalanceRequest): Promise<RebalancePlan> {
    const splitting = request.dryRun ? undefined : this.#recordsOf(request.keyspace).find(isBeingSplit);
    if (splitting !== undefined) throw isSplitting(splitting);
    const drained = this.#drainedWith(request);
    const candidates = this.#candidates([...drained, ...departing(this.#options.group.reconciler.intents)]);
    const planned = this.#recordsOf(request.keyspace).map((record) => ({ record, plan: planOf(record, candidates) }));
    for (const { plan: made, record } of planned) {
      const shortage = shortageOf(record, made);
      if (shortage !== null) throw new KvorumError('unsupported_operation', shortage);
    }
    const result = await this.#described(planned, drained);
    if (request.dryRun) return result;
    if (request.drain.length + request.undrain.length > 0) await this.#options.submit(drainedList(drained));
    for (const { plan: made, record } of planned) await this.#setTarget(record, made);
    return result;
  }

  #drainedWith({ drain, undrain }: RebalanceRequest): readonly ReplicaId[] {
    const { group, replica } = this.#options;
    const known = replica.cluster.committed?.members.map(({ id }) => id) ?? [];
    const unknown = [...drain, ...undrain].find((id) => !known.includes(id));
    if (unknown !== undefined) throw new KvorumError('unknown_replica', `There is no replica ${unknown}`);
    const all = new Set([...group.drained.filter((id) => known.includes(id)), ...drain]);
    return [...all].filter((id) => !undrain.includes(id));
  }

  #candidates(drained: readonly ReplicaId[]): readonly Candidate[] {
    const { group, replica, topology } = this.#options;
    const members = replica.cluster.committed;
    if (!members?.voters.length) throw new KvorumError('starting', 'The cluster has no members yet');
    return candidatesOf(members, topology, drained, group);
  }

  #recordsOf(keyspace: Keyspace | undefined): readonly PlacedRecord[] {
    const { records } = this.#options.group;
    if (keyspace === undefined) return records.filter(({ assignment }) => assignment !== undefined);
    const record = records.find(({ config }) => config.name === keyspace.name);
    if (record?.assignment !== undefined) return [record];
    throw new KvorumError('unsupported_operation', `Every replica holds all of keyspace ${keyspace.name}`);
  }

  async #described(planned: readonly Planned[], drained: readonly ReplicaId[]): Promise<RebalancePlan> {
    const keyspaces: KeyspacePlan[] = [];
    let bytes = 0;
    let seconds = 0;
    for (const { plan: made, record } of planned) {
      const sizes = await this.#sizesOf(record, made.moves);
      const estimated = estimate(made.moves, sizes, this.#options.topology.network.moveRateBytes);
      const moves = made.moves.map((move, at) => ({ ...move, bytes: estimated.bytes[at] ?? 0 }));
      const { load, violations } = made;
      keyspaces.push({ keyspace: record.config.name, moves, violations, load, lowered: this.#lowered(record, made) });
      bytes += estimated.totalBytes;
      seconds += estimated.seconds;
    }
    return { drained, keyspaces, bytes, seconds };
  }

  #lowered({ assignment = [], config }: PlacedRecord, plan: Plan): string | null {
    if (!hasLeader(config)) return null;
    const writeQuorum = config.engine === 'semisync' ? this.#options.writeQuorums.of(config) : null;
    const { racks } = this.#options.replica;
    const texts = plan.assignment.map((after, at) => loweredQuorum(assignment[at] ?? [], after, writeQuorum, racks));
    return texts.find((text) => text !== null) ?? null;
  }

  /** Fetches the sizes in bytes of the partitions that move, indexed by partition; the others are 0. */
  async #sizesOf({ config }: PlacedRecord, moves: readonly Move[]): Promise<readonly number[]> {
    const groups = this.#options.keyspace(config.name)?.partitions?.groups ?? [];
    const sizes = groups.map(() => 0);
    const moving = [...new Set(moves.map(({ partition }) => partition))];
    await Promise.all(
      moving.map(async (partition) => {
        const group = groups[partition];
        if (group !== undefined) sizes[partition] = await bytesOf(group);
      }),
    );
    return sizes;
  }

  async #setTarget({ config, created }: PlacedRecord, { assignment }: Plan): Promise<void> {
    await this.#change(config.name, created, (record) => {
      if (isBeingSplit(record) || record.config.partitions !== assignment.length) throw isSplitting(record);
      return retargeted(record, assignment);
    });
  }

  /**
   * Updates a record by compare-and-swap, retrying `next` on the current record since running moves keep changing it.
   */
  async #change(name: string, created: number, next: (record: PlacedRecord) => KeyspaceRecord): Promise<void> {
    const { group } = this.#options;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const record = group.records.find((each) => each.created === created);
      if (record === undefined) throw new KvorumError('unknown_keyspace', `Keyspace ${name} was dropped`);
      const { operations } = await this.#options.submit(replacement(record, next(record)));
      // Wait for the new record even on success, because the next request builds on it.
      await this.#options.until(() => !group.records.some(({ revision }) => revision === record.revision));
      if (operations[0]?.status === 'replaced') return;
    }
    throw new KvorumError('busy', `The placement of ${name} keeps changing concurrently: try again`);
  }

  async cancel(): Promise<number> {
    const left = this.progress.keyspaces.reduce((sum, keyspace) => sum + keyspace.left, 0);
    for (const { config, created, target } of this.#options.group.records) {
      if (target === undefined) continue;
      await this.#change(config.name, created, (record) => ({ ...record, target: undefined, repairs: undefined }));
    }
    return left;
  }

  get progress(): RebalanceProgress {
    const { drained, records } = this.#options.group;
    const keyspaces = records.flatMap((record) => {
      const { config, moves: running = [], target } = record;
      const left = target === undefined ? 0 : movesBetween(assignmentAfter(record), target, []).length;
      return left + running.length === 0 ? [] : { keyspace: config.name, running, left };
    });
    return { drained, keyspaces };
  }

  async announceDowntime(id: ReplicaId, durationMs: number): Promise<number> {
    if (!this.#candidates([]).some((voter) => voter.id === id))
      throw new KvorumError('unknown_member', `${id} is no voter of the cluster`);
    const untilMs = Math.floor(this.#options.clock.wallMs()) + durationMs;
    await this.#options.submit([durationMs === 0 ? downtimeEnded(id) : downtimeAnnounced(id, untilMs)]);
    return untilMs;
  }

  get downtimes(): readonly Downtime[] {
    return this.#options.group.dead.downtimes;
  }

  get dead(): readonly DeadReplica[] {
    const { dead, records } = this.#options.group;
    return dead.describe(records);
  }
}

function isBeingSplit({ splitting }: KeyspaceRecord): boolean {
  return splitting !== undefined;
}

function isSplitting({ config }: KeyspaceRecord): KvorumError {
  return new KvorumError(
    'busy',
    `The partitions of ${config.name} are being split: wait for that, or run kvorum keyspace split ${config.name} --cancel`,
  );
}

/** The size of a partition, from the local member or from a replica that holds it; 0 if unknown. */
function bytesOf(group: Keyspace): Promise<number> {
  const dataBytes = group.admin?.status().dataBytes;
  if (dataBytes !== undefined) return Promise.resolve(dataBytes);
  const here = ENGINE_CAPABILITIES[group.engine].aliases.get('one') ?? 'one';
  return new Promise((resolve) => {
    const onReadable = (_token: number, reader: { readonly dataBytes?: number }): void =>
      resolve(reader.dataBytes ?? 0);
    group.read(here, { onReadable, onError: () => resolve(0) }, 0);
  });
}
