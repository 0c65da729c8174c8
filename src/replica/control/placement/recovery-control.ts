import type { ReplicaId, Revision } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Topology } from '../../../config/topology.js';
import type { CommandResult, Operation } from '../../../kv/types.js';
import { ENGINE_CAPABILITIES } from '../../capabilities.js';
import type { PartitionRecoveryPlan, RecoveryControl as Control, RecoveryRequest, UnavailablePartition } from '../../system-control.js'; // prettier-ignore
import type { Roster } from '../members/roster.js';
import { candidatesOf } from './first-placement.js';
import { emptied, holdersIn, narrowed, recoveryOf, refilled, refillOf, withRecovery, type Receivers } from './lost-majorities.js'; // prettier-ignore
import { replacement, type KeyspaceRecord, type PlacedRecord } from '../metadata/records.js';
import type { SystemGroup } from '../metadata/system-group.js';

/** Maximum attempts at a compare-and-swap of a keyspace record, which running moves change frequently. */
const ATTEMPTS_MAX = 64;

export interface RecoveryControlOptions {
  readonly topology: Topology;
  readonly replica: { readonly cluster: Pick<Roster, 'committed'> };
  readonly group: SystemGroup;
  /** Submits a change of the cluster metadata to the system group. */
  submit(operations: readonly Operation[]): Promise<CommandResult>;
  /** Waits for the condition, with a timeout. */
  until(condition: () => boolean): Promise<void>;
  /** The highest revision of a partition of the keyspace that this replica knows of. */
  knownRevision(name: string): number;
  /** Catches up with the cluster metadata. */
  catchUp(): Promise<void>;
}

/** Plans the recovery of placed partitions that have lost their majority, and records it for their survivors. */
export class RecoveryControl implements Control {
  readonly #options: RecoveryControlOptions;

  constructor(options: RecoveryControlOptions) {
    this.#options = options;
  }

  get unavailable(): readonly UnavailablePartition[] {
    return this.#options.group.unavailable;
  }

  async recover(request: RecoveryRequest): Promise<readonly PartitionRecoveryPlan[]> {
    await this.#options.catchUp().catch(() => {
      const way = 'start the replicas that are down or, if most are gone for good, run kvorum recover on a survivor';
      throw new KvorumError('no_leader', `The cluster itself has no majority: ${way}`);
    });
    this.#check(request);
    const { keyspace } = request;
    const records = this.#options.group.records.filter(({ config }) => (keyspace ?? config.name) === config.name);
    const planned = records.map((record) => ({ record, plans: this.#plan(record, request) }));
    if (request.dryRun) return planned.flatMap(({ plans }) => plans);
    const done: PartitionRecoveryPlan[] = [];
    for (const { plans, record } of planned) if (plans.length > 0) done.push(...(await this.#record(record, request)));
    return done;
  }

  #check({ lost }: RecoveryRequest): void {
    const { group, replica } = this.#options;
    const { members = [], removed = [] } = replica.cluster.committed ?? {};
    const unknown = lost.find((id) => !removed.includes(id) && !members.some((member) => member.id === id));
    if (unknown !== undefined) throw new KvorumError('unknown_replica', `There is no replica ${unknown}`);
    const running = lost.find((id) => group.isUp(id));
    if (running !== undefined) throw new KvorumError('bad_request', `${running} is running, so it is not lost`);
  }

  /** Plans the keyspace's partitions. One with a holder that is down, and not given up, is only described. */
  #plan(record: PlacedRecord, { lost }: RecoveryRequest): readonly PartitionRecoveryPlan[] {
    const { name, engine } = record.config;
    const { records, recovery } = this.#options.group;
    const found = recovery.diagnose(records).filter(({ keyspace }) => keyspace === name);
    if (found.length > 0 && record.splitting !== undefined)
      throw new KvorumError(
        'busy',
        `Keyspace ${name} is being split: first run kvorum keyspace split ${name} --cancel`,
      );
    if (found.length === 0) return [];
    const receivers = this.#receivers();
    const isPresent = (id: ReplicaId): boolean => typeof this.#options.group.recovery.presenceOf(id) !== 'string';
    return found.map((each) => {
      const { down, partition, survivors } = each;
      const keeps = survivors.length > 0 && !ENGINE_CAPABILITIES[engine].order;
      const kept = keeps ? holdersIn(record, partition).filter(isPresent) : survivors;
      const givenUp = holdersIn(record, partition).filter((id) => !kept.includes(id));
      const holders = refillOf(record, { partition, survivors: kept }, receivers);
      return {
        keyspace: name,
        engine,
        partition,
        survivors,
        givenUp,
        holders,
        waitsFor: down.filter((id) => !lost.includes(id)),
      };
    });
  }

  #receivers(): Receivers {
    const { group, replica, topology } = this.#options;
    const members = replica.cluster.committed;
    if (!members?.voters.length) throw new KvorumError('starting', 'The cluster has no members yet');
    const { drained } = group;
    const runs = (id: ReplicaId): boolean => group.isUp(id) || group.recovery.presenceOf(id) === 'empty';
    const running = members.voters.filter((id) => runs(id) && !drained.includes(id));
    return { voters: candidatesOf(members, topology, [], group), running };
  }

  /** Records the recoveries of one keyspace, and waits until their survivors have ended them. */
  async #record(
    { config, created }: PlacedRecord,
    request: RecoveryRequest,
  ): Promise<readonly PartitionRecoveryPlan[]> {
    const { group } = this.#options;
    const current = (): PlacedRecord | undefined => group.records.find((each) => each.created === created);
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const record = current();
      if (record === undefined) throw new KvorumError('unknown_keyspace', `Keyspace ${config.name} was dropped`);
      const plans = this.#plan(record, request);
      const due = plans.filter(({ waitsFor }) => waitsFor.length === 0);
      if (due.length === 0) return plans;
      const next = due.reduce<KeyspaceRecord>((before, plan) => this.#begun(before, plan), record);
      // A survivor notes the floor itself, since it knows its partition's revision.
      const isEmptied = due.some(({ survivors }) => survivors.length === 0);
      const floor = isEmptied ? [group.floors.raising(config.name, this.#options.knownRevision(config.name))] : [];
      const { operations } = await this.#options.submit([...replacement(record, next), ...floor]);
      await this.#options.until(() => current()?.revision !== record.revision);
      if (operations[0]?.status !== 'replaced') continue;
      const isOver = (): boolean =>
        due.every(({ partition }) => recoveryOf(current() ?? record, partition) === undefined);
      await this.#options.until(isOver);
      if (!isOver())
        throw new KvorumError(
          'outcome_unknown',
          `The recovery of ${config.name} is still under way: see kvorum doctor`,
        );
      if (current()?.recoveredAt !== record.recoveredAt) return plans;
      throw new KvorumError('busy', `The partitions of ${config.name} have changed meanwhile, and none was recovered`);
    }
    throw new KvorumError('busy', `The placement of ${config.name} keeps changing concurrently: try again`);
  }

  #begun(record: KeyspaceRecord, plan: PartitionRecoveryPlan): KeyspaceRecord {
    const { group } = this.#options;
    const { engine, givenUp, holders, partition, survivors } = plan;
    const revision = (group.member.revision + 1) as Revision;
    const hasLeader = ENGINE_CAPABILITIES[engine].order;
    const [survivor] = survivors;
    if (survivor !== undefined) {
      if (hasLeader) return withRecovery(record, partition, { partition, survivor, refill: holders, isAlone: false });
      const kept = holdersIn(record, partition).filter((id) => !givenUp.includes(id));
      return refilled(narrowed(record, partition, kept, revision), partition, holders);
    }
    const first = [...holders, ...this.#receivers().running].find((id) => group.isUp(id));
    if (first === undefined) throw new KvorumError('not_enough_replicas', 'All replicas that are up are drained');
    const refill = holders.length === 0 ? [first] : holders;
    const empty = emptied(record, partition, first, revision);
    if (!hasLeader) return refilled(empty, partition, refill);
    return withRecovery(empty, partition, { partition, survivor: first, refill, isAlone: true });
  }
}
