import type { GroupId } from '../../../../base/brand.js';
import type { Prng } from '../../../../base/prng.js';
import { votes } from '../../../../cluster/placement.js';
import { SYSTEM_GROUP } from '../../../../replica/control/metadata/records.js';
import { isLeaderless } from '../../../../replica/groups/any-member.js';
import { partitionOfGroup } from '../../world/group-names.js';
import type { DamageTarget, SimProcess } from '../../world/types.js';
import { pick } from '../random.js';
import { isolate } from './network.js';
import type { Steps } from './script.js';
import { afterSteps } from './split.js';
import { nemesis, shuffled, type Choices, type Drawn, type Losses, type Nemesis, type Stage } from './stage.js';

const POLL_MS = 2;
/** How long an action waits for a trigger. */
const WITHIN_MS = 5000;
/** A delay beyond the end of any fault phase. */
const NEVER_MS = 600_000;
const TARGETS = ['leader', 'follower'] as const;
const RESTART_MS = [2, 20, 300] as const;
const LOSSES = ['nothing', 'unsynced', 'sectors'] as const;

interface Cast {
  readonly stage: Stage;
  readonly losses: Losses;
  readonly prng: Prng;
  /** A random group of the clients' keyspace. */
  readonly group: GroupId;
}

/** Defines a nemesis whose steps wait for states until faults end. */
function repairing<const C extends Choices>(
  name: string,
  choices: C,
  script: (cast: Cast, options: Drawn<C>) => Steps,
): Nemesis {
  return nemesis(name, ['repair'], choices, (stage, options, prng) => {
    const { losses } = stage;
    if (losses === undefined || losses.groups().length === 0) return;
    const steps = script({ stage, losses, prng, group: pick(prng, losses.groups()) }, options);
    const advance = (isMet: () => boolean): void => {
      if (!isMet()) return stage.after(POLL_MS, () => advance(isMet));
      const step = steps.next();
      if (step.done === true) losses.scripts--;
      else advance(step.value);
    };
    losses.scripts++;
    advance(() => true);
  });
}

function elapsed({ stage: { world } }: Cast, durationMs: number): () => boolean {
  const untilMs = world.time.nowMs + durationMs;
  return () => world.time.nowMs >= untilMs;
}

/** Waits until a holder of the group may lose its copy of `lost`, or all its data, and returns it. */
function* victimOf(
  { group, losses, prng, stage }: Cast,
  target: (typeof TARGETS)[number],
  lost: GroupId | null = null,
): Generator<() => boolean, SimProcess, void> {
  const all = shuffled(prng, stage.members());
  const current = (): SimProcess => {
    const leader = losses.leader(group);
    const holders = all.filter((each) => losses.holders(group).includes(each));
    return (target === 'leader' ? leader : null) ?? holders.find((each) => each !== leader) ?? pick(prng, all);
  };
  let victim = current();
  yield () => losses.mayLose([(victim = current())], lost);
  return victim;
}

function isAdmitted({ folder, repair }: SimProcess): boolean {
  return repair.incarnations.replicas.some((each) => each.folder === folder);
}

function hasFloor({ repair }: SimProcess, group: GroupId): boolean {
  return Object.entries(repair.groups).some(
    ([log, { floor }]) => partitionOfGroup(log as GroupId) === group && floor !== undefined,
  );
}

/** Cuts off the group's leader for long enough that the others try to replace it. */
function depose({ losses, stage }: Cast, group: GroupId): void {
  const leader = losses.leader(group);
  if (leader !== null) isolate(stage, [leader.id], 'both', 2 * stage.world.topology.timing.electionTimeoutMs[1], true);
}

/** Lets the replicas write checkpoints, so that they have files to damage. */
function* checkpointed(cast: Cast, processes: readonly SimProcess[]): Steps {
  for (const process of processes) if (process.state === 'running') process.checkpoint();
  yield elapsed(cast, 40);
}

/** Damages a file at rest (`restartAfterMs` 0), or in a running replica, which may be killed before it notices. */
function damage({ losses, prng, stage }: Cast, victim: SimProcess, target: DamageTarget, restartAfterMs: number): void {
  if (restartAfterMs === 0) stage.crash(victim, 'nothing', pick(prng, RESTART_MS));
  if (!losses.damage(victim, target, prng) || restartAfterMs === 0) return;
  stage.after(restartAfterMs, () => stage.crash(victim, 'nothing', pick(prng, RESTART_MS)));
}

/** Whether the members hold the same durable log or writes, so that any one of them can repair the others. */
function areEven(holders: readonly SimProcess[], group: GroupId): boolean {
  const states = holders.map((process) => {
    const member = process.memberOf(group);
    if (member === null || process.disk.busySinceMs !== null) return null;
    return JSON.stringify(
      isLeaderless(member) ? [...member.kv.vector].map(String).toSorted() : [member.logEnd, member.appliedIndex],
    );
  });
  return !states.includes(null) && new Set(states).size === 1;
}

/**
 * Whether a leaderless member can vouch for its copy. Without a system group, a replica that has no write cannot tell itself
 * from one with a lost disk. Damage to its peers would then be the loss of all copies, for which the group must wait.
 */
function countsAsCopy(process: SimProcess, group: GroupId): boolean {
  const member = process.memberOf(group);
  if (member === null || !isLeaderless(member) || process.served?.repair.status().rebuilding.length !== 0) return false;
  return !member.isEmpty || process.memberOf(SYSTEM_GROUP) !== null;
}

/** Whether the logs of the leaderless `victims` still hold every write that another holder lacks. */
function areLogged(victims: readonly SimProcess[], holders: readonly SimProcess[], group: GroupId): boolean {
  const spared = holders.find((each) => !victims.includes(each))?.memberOf(group) ?? null;
  if (spared === null || !isLeaderless(spared)) return false;
  return victims.every((victim) => {
    const member = victim.memberOf(group);
    if (member === null || !isLeaderless(member) || victim.disk.busySinceMs !== null) return false;
    const logged = member.core.unreplicated();
    return [...member.kv.vector].every(([origin, seq]) => {
      const has = spared.kv.vector.get(origin) ?? 0;
      return has >= seq || logged.some((batch) => batch.origin === origin && batch.seq === has + 1);
    });
  });
}

/** Lost, returned and damaged data directories. Each action waits until the cluster must survive it. */
export const REPAIR_NEMESES: readonly Nemesis[] = [
  repairing(
    'lose-disk',
    { target: TARGETS, loss: ['nothing', 'unsynced'], restartMs: RESTART_MS },
    function* (cast, { loss, restartMs, target }) {
      cast.losses.wipe(yield* victimOf(cast, target), loss, restartMs);
    },
  ),
  // Each replica loses its disk as soon as the one before reports itself whole.
  repairing('lose-disks-in-turn', { count: [2, 3] }, function* ({ losses, prng, stage }, { count }) {
    for (const victim of shuffled(prng, stage.members()).slice(0, count)) {
      yield () => losses.mayLose([victim], null);
      losses.wipe(victim, 'nothing', 2);
    }
  }),
  repairing(
    'lose-disks-in-split',
    { steps: [1, 1, 2, 3, 5, 8], count: [1, 2] },
    function* ({ losses, prng, stage }, { count, steps }) {
      let isDue = false;
      afterSteps(stage, steps, () => (isDue = true));
      for (const victim of shuffled(prng, stage.members()).slice(0, count)) {
        yield () => isDue && losses.mayLose([victim], null);
        losses.wipe(victim, 'nothing', 2);
      }
    },
  ),
  // The new incarnation reaches only a peer that lacks the latest writes. Their other holder loses its disk next.
  repairing(
    'lose-disk-beside-laggard',
    { lagMs: [100, 400], restarts: [false, true] },
    function* (cast, { lagMs, restarts }) {
      const { group, losses, prng, stage } = cast;
      const victim = yield* victimOf(cast, 'follower');
      const [laggard, holder] = shuffled(prng, losses.holders(group)).filter((each) => each !== victim);
      if (laggard === undefined || holder === undefined) return;
      isolate(stage, [laggard.id], 'both', lagMs, false);
      yield elapsed(cast, lagMs - POLL_MS);
      if (!losses.mayLose([victim], null)) return;
      isolate(stage, [holder.id], 'both', 1000, false);
      losses.wipe(victim, 'nothing', 2);
      if (restarts) {
        isolate(stage, [victim.id], 'both', 50, false);
        yield () => victim.state === 'running';
        stage.crash(victim, 'nothing', 2);
      }
      yield () => losses.mayLose([holder], null);
      losses.wipe(holder, 'nothing', 2);
    },
  ),
  // The disk was only not mounted, or a copy is restored. It may return before, during or after its retirement.
  repairing(
    'return-directory',
    { target: TARGETS, when: ['soon', 'admitted', 'whole', 'whole'], elects: [true, false] },
    function* (cast, { elects, target, when }) {
      const { group, losses, prng, stage } = cast;
      if (!votes(stage.world.topology)) return; // Nothing retires a directory, so this would be a rollback.
      const victim = yield* victimOf(cast, target);
      losses.wipe(victim, 'nothing', 2);
      if (when === 'soon') yield elapsed(cast, prng.between(0, 150));
      else yield () => losses.isWhole(victim) || (when === 'admitted' && isAdmitted(victim));
      yield () => losses.mayLose([victim], null);
      losses.giveBack(victim, 2);
      if (elects) depose(cast, group);
    },
  ),
  // The replica is cut off with its clients, so that its disk may have the only copy of a write. It starts once without that disk.
  repairing(
    'miss-mount',
    { target: TARGETS, aloneMs: [100, 400], missingMs: [200, 500] },
    function* (cast, { aloneMs, missingMs, target }) {
      const { losses, stage } = cast;
      if (!votes(stage.world.topology)) return;
      const victim = yield* victimOf(cast, target);
      isolate(stage, [victim.id], 'both', aloneMs, false);
      yield elapsed(cast, aloneMs - POLL_MS);
      if (!losses.mayLose([victim], null)) return;
      losses.wipe(victim, 'nothing', 2);
      yield elapsed(cast, missingMs);
      if (losses.mayLose([victim], null)) losses.giveBack(victim, 2);
    },
  ),
  repairing(
    'crash-in-rebuild',
    {
      cause: ['wipe', 'wipe', 'manifest', 'segment'],
      steps: [1, 2, 3, 4, 6],
      delayMs: [0, 0, 3, 30],
      loss: LOSSES,
      times: [1, 3],
    },
    function* (cast, { cause, delayMs, loss, steps, times }) {
      const { group, losses, prng, stage } = cast;
      if (cause === 'manifest') yield* checkpointed(cast, losses.holders(group));
      const victim = yield* victimOf(cast, pick(prng, TARGETS), cause === 'manifest' ? group : null);
      if (cause === 'wipe') losses.wipe(victim, 'nothing', 2);
      else damage(cast, victim, { file: cause, how: 'flip', group }, 0);
      const awaitStep = (left: number, crashes: number): void =>
        stage.once('repairing', WITHIN_MS, (process) => {
          if (process !== victim || left > 1) return awaitStep(left - Number(process === victim), crashes);
          stage.after(delayMs, () => {
            stage.crash(victim, loss, 2);
            if (crashes > 1) awaitStep(prng.between(1, steps), crashes - 1);
          });
        });
      awaitStep(steps, times);
    },
  ),
  // The leader is cut off while the new incarnation has an empty log, so the others ask it for its vote.
  repairing(
    'elect-in-rebuild',
    { when: ['started', 'admitted', 'floor'], isOfSystem: [false, false, true] },
    function* (cast, { isOfSystem, when }) {
      const { losses, stage } = cast;
      const group = isOfSystem ? SYSTEM_GROUP : cast.group;
      const victim = yield* victimOf(cast, 'follower');
      losses.wipe(victim, 'nothing', 2);
      const isDue = (): boolean =>
        when === 'started' || (when === 'floor' ? hasFloor(victim, group) : isAdmitted(victim));
      const awaitStep = (): void => (isDue() ? depose(cast, group) : stage.once('repairing', WITHIN_MS, awaitStep));
      awaitStep();
    },
  ),
  // A replica loses its disk while its vote or promise is in flight.
  repairing('lose-voter', { clogMs: [0, 50, 300] }, function* (cast, { clogMs }) {
    const { group, losses, stage } = cast;
    const { network, time } = stage.world;
    yield* victimOf(cast, 'follower');
    depose(cast, group);
    stage.once('voted', WITHIN_MS, (voter) => {
      if (!losses.mayLose([voter], null)) return;
      for (const { id } of stage.members())
        for (const to of stage.members()) if (to !== voter) network.clog(id, to.id, time.nowMs + clogMs);
      losses.wipe(voter, 'unsynced', 2);
    });
  }),
  // A candidate of five holds the vote of a directory that is then retired, and gets its third vote afterwards.
  repairing('lose-counted-vote', {}, function* (cast) {
    const { group, losses, prng, stage } = cast;
    const { network, time, topology } = stage.world;
    const raftOf = (process: SimProcess) => {
      const member = process.memberOf(group);
      return member?.engine === 'raft' ? member : null;
    };
    yield* victimOf(cast, 'follower');
    const leaders = [losses.leader(group), losses.leader(SYSTEM_GROUP)];
    const [leader = null, granter = null] = leaders;
    const holders = shuffled(prng, losses.holders(group));
    const [candidate, voter, late] = holders.filter((each) => !leaders.includes(each));
    if (holders.length < 5 || leader === null || candidate === undefined || voter === undefined || late === undefined)
      return;
    if (raftOf(leader) === null || granter === null) return;
    leader.request(() => raftOf(leader)?.step({ type: 'transfer', target: candidate.id }));
    const term = raftOf(leader)?.raft.term ?? 0;
    const isOver = elapsed(cast, topology.timing.electionTimeoutMs[1]);
    /** Delays the candidate's messages to all but `spared`, until a state is reached. */
    const holding = (spared: SimProcess, isMet: () => boolean) => (): boolean => {
      for (const { id } of holders) if (id !== spared.id) network.clog(candidate.id, id, time.nowMs + 2 * POLL_MS);
      return isOver() || isMet();
    };
    yield holding(voter, () => (raftOf(voter)?.raft.term ?? 0) > term);
    yield holding(voter, elapsed(cast, 20));
    if (!losses.mayLose([voter], null)) return;
    const { epoch } = candidate.repair.incarnations;
    losses.wipe(voter, 'nothing', 2);
    // The retirement waits for an answer from each connected voter, and the candidate's would be delayed.
    stage.cut(granter.id, candidate.id, false);
    yield holding(voter, () => candidate.repair.incarnations.epoch > epoch);
    yield holding(late, elapsed(cast, 30));
    stage.heal(granter.id, candidate.id);
  }),
  repairing('lose-majority', { target: TARGETS, durationMs: [800, 3000] }, function* (cast, { durationMs, target }) {
    const { group, losses, stage } = cast;
    const survivor = yield* victimOf(cast, target);
    const victims = stage.members().filter((each) => each !== survivor);
    const member = survivor.memberOf(group);
    if (victims.length !== 2 || member === null || isLeaderless(member)) return;
    yield () => losses.isWhole(survivor) && victims.every((each) => losses.mayLose([each], null));
    losses.wipeMajority(survivor, durationMs);
  }),
  repairing(
    'damage',
    {
      target: TARGETS,
      file: ['table', 'table', 'table', 'manifest', 'segment', 'identity'],
      how: ['flip', 'scatter', 'delete'],
      restartAfterMs: [0, 0, 50, 1000, NEVER_MS],
      isOfSystem: [false, false, false, true],
    },
    function* (cast, { file, how, isOfSystem, restartAfterMs, target }) {
      const group = isOfSystem ? SYSTEM_GROUP : cast.group;
      const isOfGroup = file === 'table' || file === 'manifest';
      if (isOfGroup) yield* checkpointed(cast, cast.losses.holders(group));
      const victim = yield* victimOf(cast, target, isOfGroup && !isOfSystem ? group : null);
      damage(cast, victim, { file, how, group }, restartAfterMs);
    },
  ),
  // Each group is damaged at another replica.
  repairing(
    'damage-groups',
    { file: ['table', 'manifest'], restartAfterMs: [0, NEVER_MS] },
    function* (cast, { file, restartAfterMs }) {
      const { losses, prng, stage } = cast;
      yield* checkpointed(cast, stage.members());
      const spared = new Set(shuffled(prng, stage.members()));
      for (const group of losses.groups()) {
        const victim = [...spared].find((each) => losses.holders(group).includes(each));
        if (victim === undefined) return;
        spared.delete(victim);
        yield () => losses.mayLose([victim], group);
        damage(cast, victim, { file, how: 'flip', group }, restartAfterMs);
      }
    },
  ),
  // One sound copy repairs two damaged ones if it has all that they had.
  repairing('damage-two-copies', { how: ['flip', 'delete'] }, function* (cast, { how }) {
    const { group, losses, prng } = cast;
    yield* checkpointed(cast, losses.holders(group));
    const victims = shuffled(prng, losses.holders(group)).slice(0, 2);
    if (losses.holders(group).length <= 2) return;
    yield () => losses.mayLose(victims, group) && areEven(losses.holders(group), group);
    for (const victim of victims) damage(cast, victim, { file: 'manifest', how, group }, 0);
  }),
  // The third copy of a leaderless group lacks the latest quorum writes, which only the two logs then have.
  repairing('damage-beside-laggard', { lagMs: [50, 300] }, function* (cast, { lagMs }) {
    const { group, losses, prng, stage } = cast;
    yield* checkpointed(cast, losses.holders(group));
    const [laggard, ...victims] = shuffled(prng, losses.holders(group));
    const member = laggard?.memberOf(group) ?? null;
    if (laggard === undefined || victims.length !== 2 || member === null || !isLeaderless(member)) return;
    yield () => losses.mayLose(victims, group);
    isolate(stage, [laggard.id], 'both', lagMs + 2 * POLL_MS, false);
    yield elapsed(cast, lagMs);
    if (!countsAsCopy(laggard, group)) return;
    if (!losses.mayLose(victims, group) || !areLogged(victims, losses.holders(group), group)) return;
    for (const victim of victims) damage(cast, victim, { file: 'manifest', how: 'flip', group }, 0);
  }),
  // In a grown cluster the first replica is the one that could form another.
  repairing('lose-first-replica', { isolatedMs: [0, 0, 300] }, function* ({ losses, stage }, { isolatedMs }) {
    const [first] = stage.members();
    if (first === undefined) return;
    yield () => losses.mayLose([first], null);
    if (isolatedMs > 0) isolate(stage, [first.id], 'both', isolatedMs, false);
    losses.wipe(first, 'nothing', 2);
  }),
  // Nothing but its note tells the first replica that its absent peers have a cluster.
  repairing('lose-first-in-outage', { downMs: [100, 300] }, function* ({ losses, stage }, { downMs }) {
    yield () => losses.mayLose(stage.members().slice(0, 1), null);
    const [first, ...others] = stage.members();
    for (const process of others) stage.crash(process, 'nothing', downMs);
    if (first !== undefined) losses.wipe(first, 'nothing', 2);
  }),
  repairing('damage-all-copies', {}, function* (cast) {
    const { group, losses, prng } = cast;
    yield* checkpointed(cast, losses.holders(group));
    yield () => losses.mayLose(losses.holders(group), group) && areEven(losses.holders(group), group);
    // Several bits flip, because one in an index block goes unnoticed while that is in memory.
    const victims = losses.holders(group).flatMap((each) => [each, each, each, each]);
    if (victims.filter((each) => losses.damage(each, { file: 'table', how: 'flip', group }, prng)).length === 0) return;
    losses.giveUp(group);
    // A checkpoint makes the simulator read every table.
    for (let round = 0; round < 20; round++) yield* checkpointed(cast, losses.holders(group));
  }),
];
