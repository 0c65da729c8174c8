import { certaintyOf, placeOf, type Answer } from '../clients/answer.js';
import type { History } from '../clients/history.js';
import { keysWithTag, tagOf } from '../clients/transactions/client.js';
import { journalKeyOf } from '../clients/transactions/collections.js';
import type { OrderedRequest, Sender } from '../clients/wire.js';
import type { Plan } from '../plan/plan.js';
import type { WatchingClient } from '../clients/watching/client.js';
import { Violation, type SimProcess } from '../world/types.js';
import { abandon, healWorld, restoreMachine, resetLinks, startSoon, type Fate, type Healing } from './healing.js';
import { mustAnswer, type LivenessWait } from './phases.js';
import { Probe, type ProbeOptions } from './probe.js';

/** Healing and final reads shared by the leader-based engines (raft, semisync). */

/** The time allowed for the first election, under message loss and slow disks but before any nemesis. */
export const SETTLED_WITHIN_MS = 10_000;

/** The linearizability checker's step budget per key. Keys that exceed it count as undecided. */
export const CHECK_STEPS = 400_000;

/** True for core replicas and, if the plan heals all, for every replica with an intact disk. */
function isHealed({ core, plan, stage }: Healing, process: SimProcess): boolean {
  return core.includes(process) || (plan.healAll && !stage.atlas.isDamaged(process));
}

/** Heals the core. `drawFate` chooses the permanent failure of each replica that is not healed. */
export function healOrdered(healing: Healing, drawFate: () => Fate): void {
  const { network } = healing.world;
  healWorld(healing, {
    allLinks: healing.plan.healAll,
    isHealed: (process) => isHealed(healing, process),
    revive: (process) => {
      restoreMachine(process);
      if (process.state === 'down') startSoon(healing.world, process);
    },
    abandon: (process) => abandon(healing, process, drawFate()),
  });
  resetLinks(healing, (from, to) => network.heal(from, to));
}

/** Kills the replicas that were not healed, so that the final checks ignore them. */
export function stopOthers(healing: Healing): void {
  const { stage, world } = healing;
  for (const process of world.processes.values()) {
    if (isHealed(healing, process)) continue;
    stage.supervisor.hold(process);
    stage.crash(process, 'nothing', 0);
  }
}

/** The client name of the final reads. */
const LAST = 'last';

export type OrderedProbeOptions = ProbeOptions<OrderedRequest, Answer>;

export function probeOptionsOf({
  plan,
  wire,
  world,
}: Pick<Healing, 'plan' | 'world'> & { wire: Sender }): OrderedProbeOptions {
  return {
    time: world.time,
    wire,
    timeoutMs: plan.knobs.requestTimeoutMs,
    timedOut: { type: 'timeout' },
    isFinal: (answer) => certaintyOf(answer) === 'done',
  };
}

export interface LastReads extends LivenessWait {
  readonly plan: Pick<Plan, 'livenessMs' | 'transacting'>;
  readonly probeOptions: OrderedProbeOptions;
  readonly history: History;
  readonly keys: readonly string[];
  readonly consistency: Extract<OrderedRequest, { type: 'read' }>['consistency'];
  /** If set, the reads get this long, and need not succeed. */
  readonly optionalForMs?: number;
  choose(): SimProcess;
  /** Called with each result. `call` is the logical time at which the read was sent. */
  onRead(key: string, answer: Extract<Answer, { type: 'read' }>, call: number): void;
}

/** Reads every key a last time, and the keys of each transaction tag atomically. Throws Violation. */
export async function readLast(reads: LastReads): Promise<void> {
  const { probeOptions, consistency, history, keys, plan } = reads;
  const choose = (): SimProcess => reads.choose();
  const { transacting } = plan;
  const lists = Array.from({ length: transacting?.tags ?? 0 }, (_, tag) => {
    const together = transacting === undefined ? [] : keysWithTag(transacting, tag);
    if (transacting?.collections === true) together.push(journalKeyOf(tagOf(tag)));
    const [key = ''] = together;
    const call = history.tick();
    return new Probe(probeOptions, choose, { type: 'read', key, keys: together, consistency }, (answer) => {
      const shown = answer.type === 'read' ? answer.items : undefined;
      const found = new Map([...(shown ?? [])].map(([name, { value }]) => [name, value ?? '']));
      const last = { client: LAST, mark: '', call, return: history.tick(), writes: [], reads: found };
      history.pushTransaction(last, placeOf(answer));
    });
  });
  const probes = keys.map((key) => {
    const call = history.tick();
    return new Probe(probeOptions, choose, { type: 'read', key, consistency }, (answer) => {
      if (answer.type === 'read') reads.onRead(key, answer, call);
    });
  });
  const all = [...lists, ...probes];
  if (reads.optionalForMs === undefined) await mustAnswer(reads, 'a group that served does', all);
  else await reads.run(reads.world.time.nowMs + reads.optionalForMs, () => all.every(({ done }) => done));
}

/** Checks, after convergence, that watchers have received exactly the committed changes. Throws Violation. */
export async function checkWatches(
  { plan, run, world }: LivenessWait,
  watchers: readonly WatchingClient[],
  { transactions }: History,
): Promise<void> {
  const areCurrent = (): boolean => watchers.every(({ isCurrent }) => isCurrent);
  await run(world.time.nowMs + plan.livenessMs, areCurrent);
  if (!areCurrent()) throw new Violation('liveness', 'watchers do not receive all changes');
  const finals = new Map(transactions.filter(({ client }) => client === LAST).flatMap(({ reads }) => [...reads]));
  for (const watcher of watchers) watcher.check(finals);
}
