import type { GroupId, ReplicaId } from '../../../../base/brand.js';
import { covers, type Dot } from '../../../../base/dot.js';
import { partitionOf } from '../../../../base/hash-slot.js';
import { decodeMeta } from '../../../../kv/records.js';
import type { KvReader } from '../../../../kv/types.js';
import { SYSTEM_GROUP } from '../../../../replica/control/metadata/records.js';
import type { SimulatedEngine } from '../../plan/plan.js';
import type { Partition } from '../../world/group-names.js';
import { forwardTo } from '../../world/forward.js';
import { Violation, type Observer, type World } from '../../world/types.js';
import { createLeaderlessChecks } from '../leaderless/index.js';
import type { StabilityChecks } from '../leaderless/stability.js';
import type { GroundTruth, KnownBatch } from '../leaderless/truth.js';
import { createRaftChecks } from '../raft/index.js';
import { createSemisyncChecks } from '../semisync/index.js';
import { withRebuiltMembers } from './rebuilt-members.js';
import { Scope } from './scope.js';

export interface GroupChecksOptions {
  readonly group: GroupId;
  readonly engine: SimulatedEngine;
  /** The partition that the group holds; null for a group outside the keyspace. */
  readonly partition: Partition | null;
  /** The checks of the parent partition; null for a group that existed from the start. */
  readonly parent: GroupChecks | null;
  /** The number of the group's first voters, which is settled by its first election. */
  readonly copies: () => number;
  /** The replicas that were removed without a handover. */
  readonly givenUp: ReadonlySet<ReplicaId>;
  readonly nowMs: () => number;
  /** The replicas that hold the group according to the newest cluster metadata. */
  readonly holders: () => readonly ReplicaId[];
  /** The replica to which the group is being moved, if any. */
  readonly coming: () => ReplicaId | null;
  /** Further observers of the group. */
  readonly observers: readonly Observer[];
}

/** The engine's invariant checkers, scoped to one of several groups. */
export interface GroupChecks {
  readonly group: GroupId;
  readonly observer: Observer;
  /** The writes of a leaderless group, including those of its ancestors; null for other engines. */
  readonly leaderless: Batches | null;
  /** Runs the final checks. Throws Violation. */
  readonly atEnd: (world: World) => void;
}

interface Batches {
  /** Calls the listener with every batch, past and future. */
  readonly each: (listener: (batch: KnownBatch) => void) => void;
  readonly whenLost: (listener: (dot: Dot) => void) => void;
  readonly acknowledged: () => readonly Dot[];
  readonly stability: StabilityChecks;
}

export function createGroupChecks(options: GroupChecksOptions): GroupChecks {
  const { group, parent, partition } = options;
  const scope = new Scope(group, parent !== null);
  const { leaderless = null, ...checks } = checksOf(options);
  return {
    group,
    leaderless,
    observer: scope.observe(withRebuiltMembers(group, forwardTo([...checks.observers, ...options.observers]))),
    atEnd: (world) => {
      checks.atEnd(scope.worldOf(world));
      if (partition !== null) checkKeys(world, group, partition, options.holders());
    },
  };
}

type EngineChecks = {
  readonly observers: readonly Observer[];
  readonly leaderless?: Batches;
  atEnd(world: Pick<World, 'processes'>): void;
};

function checksOf(options: GroupChecksOptions): EngineChecks {
  const { engine, group } = options;
  if (engine === 'raft') return createRaftChecks(group !== SYSTEM_GROUP);
  return engine === 'semisync' ? semisyncChecksOf(options) : leaderlessChecksOf(engine, options);
}

function semisyncChecksOf({ copies, nowMs, parent }: GroupChecksOptions): EngineChecks {
  const checks = createSemisyncChecks({
    get followers() {
      return copies() - 1;
    },
    formedWith: 1,
    nowMs,
    tick: () => 0, // Only forced promotions need the clients' logical clock.
    isDamaged: () => false,
    clockStretch: 1,
    slackMs: 0,
  });
  const begins: Observer = {
    onCheckpointFound: (_process, _group, { index, membership, meta, quorum, term }) => {
      const { writeQuorum = 1 } = quorum ?? {};
      if (index !== 1) return; // The child partition's copy is still incomplete.
      const { histories, orders } = checks.facts;
      const members = membership.membership.voters;
      orders.commit(term, histories.begin({ index, term, writeQuorum, members }, decodeMeta(meta).revision));
    },
  };
  return parent === null ? checks : { ...checks, observers: [begins, ...checks.observers] };
}

function leaderlessChecksOf(engine: 'lww' | 'causal', options: GroupChecksOptions): EngineChecks {
  const { coming, holders, parent, partition } = options;
  const checks = createLeaderlessChecks({
    engine,
    conflicts: 'lww',
    givenUp: options.givenUp,
    parentStability: parent?.leaderless?.stability,
    // A joining member does not count, because it starts from the already collected state.
    members: (to) => (to?.leaderless?.core.members ?? holders()).filter((id) => id !== coming()),
    belongs: (key) => partition === null || isIn(partition, key),
  });
  const { truth } = checks.facts;
  const own: Dot[] = [];
  const noted: Observer = {
    onAcknowledged: (_process, _revision, dot) => {
      if (dot !== undefined) own.push(dot);
    },
  };
  const batches: KnownBatch[] = [];
  checks.facts.onNew((batch) => batches.push(batch));
  const each = (listener: (batch: KnownBatch) => void): void => {
    for (const batch of batches) listener(batch);
    checks.facts.onNew(listener);
  };
  parent?.leaderless?.each((batch) => truth.inherit(batch));
  const acknowledged = (): readonly Dot[] => [...(parent?.leaderless?.acknowledged() ?? []), ...own];
  const whenLost = (listener: (dot: Dot) => void): void => {
    for (const { dot } of batches) if (truth.isLost(dot)) listener(dot);
    checks.facts.whenLost(listener);
  };
  parent?.leaderless?.whenLost((dot) => {
    if (checks.facts.holders(dot).length === 0) truth.lose(dot);
  });
  return {
    observers: [...checks.observers, noted],
    leaderless: { each, acknowledged, whenLost, stability: checks.stability },
    atEnd: (world) => {
      const owed = acknowledged().filter((dot) => !checks.facts.isGivenUp(dot));
      checkAgreement(world, holders(), owed, truth);
      for (const process of world.processes.values()) if (holders().includes(process.id)) checks.merged.atEnd(process);
    },
  };
}

function isIn({ partition, partitions }: Partition, key: string): boolean {
  return partitionOf(key, partitions) === partition;
}

/** Checks that all holders of a partition have the same state, which includes every acknowledged write. */
function checkAgreement(
  { processes }: Pick<World, 'processes'>,
  holders: readonly ReplicaId[],
  acknowledged: readonly Dot[],
  truth: GroundTruth,
): void {
  const roots = new Map<string, ReplicaId>();
  for (const id of holders) {
    const member = processes.get(id)?.leaderless ?? null;
    if (member === null) throw new Violation('convergence', `${id} has no member of a partition that it holds`);
    const { kv, reader } = member;
    const lost = acknowledged.find((dot) => !covers(kv.vector, dot));
    if (lost !== undefined) {
      throw new Violation('acknowledged-present', `${id} lacks ${lost.origin}:${lost.seq}, which was acknowledged`);
    }
    for (const key of member.merges ? [] : truth.keys) {
      const { expiresAtMs = null, value = null } = truth.winner(key, kv.vector) ?? {};
      const item = reader.get(key);
      if (item === undefined && expiresAtMs !== null && expiresAtMs <= reader.nowMs) continue;
      const shown =
        item === undefined ? null : Buffer.from(item.source.subarray(item.start, item.end)).toString('latin1');
      if (shown !== value) throw new Violation('last-write-wins', `${id} has ${shown} as ${key}, not ${value}`);
    }
    roots.set(kv.root().hash, id);
  }
  if (roots.size > 1) throw new Violation('convergence', `${[...roots.values()].join(' and ')} differ`);
}

const KEYS_PER_PAGE = 1000;

/** Checks that a partition holds only keys that hash to it. */
function checkKeys({ processes }: World, group: GroupId, partition: Partition, holders: readonly ReplicaId[]): void {
  for (const id of holders) {
    const reader = processes.get(id)?.memberOf(group)?.reader;
    const stray = reader === undefined ? undefined : keysOf(reader).find((key) => !isIn(partition, key));
    if (stray === undefined) continue;
    throw new Violation('one-partition', `${id} has ${stray} in ${group}, to which it does not belong`);
  }
}

function keysOf(reader: KvReader): readonly string[] {
  const keys: string[] = [];
  for (let start: string | null = ''; start !== null;) {
    const page = reader.scan({ start, end: null, limit: KEYS_PER_PAGE, maxBytes: Infinity });
    keys.push(...page.items.map(([key]) => key));
    start = page.next;
  }
  return keys;
}
