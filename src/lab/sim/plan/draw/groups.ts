/** The draws that all worlds with several groups share. */
import { assertDefined } from '../../../../base/assert.js';
import type { Prng } from '../../../../base/prng.js';
import type { FaultClass } from '../faults.js';
import { NEMESES } from '../nemesis/index.js';
import { SPLIT_NEMESES } from '../nemesis/split.js';
import type { NemesisAction, Plan, Scalar } from '../plan.js';
import { chance, pick } from '../random.js';
import { drawAction, type Weights } from './nemeses.js';

/** Fault classes kept from the engine's plan, whose timeouts were drawn to fit them. */
export const INHERITED: readonly FaultClass[] = ['network', 'disk', 'clients'];

export const WEIGHTS: Weights = {
  isolate: 8,
  'random-partition': 3,
  bridge: 2,
  'majorities-ring': 1,
  'swizzle-clog': 2,
  storm: 2,
  reset: 2,
  'crash-leader': 5,
  crash: 5,
  'crash-loop': 1,
  'power-leader': 3,
  power: 3,
  'power-in-sync-window': 3,
  'slow-disk': 2,
  'disk-error': 3,
  pause: 6,
  'slow-process': 1,
  'stall-then-lead': 8,
  checkpoint: 3,
  'cancel-moves': 1,
};

/** A fault schedule: random bursts, and the scripted actions that are added to them. */
export class Script {
  readonly actions: NemesisAction[];
  readonly faults: readonly FaultClass[];
  readonly untilMs: number;

  constructor(faults: readonly FaultClass[], { nemeses, safetyMs }: Pick<Plan, 'nemeses' | 'safetyMs'>) {
    this.actions = [...nemeses];
    this.faults = faults;
    this.untilMs = safetyMs;
  }

  /** Adds an action unless the world lacks one of its fault classes. `fixed` overrides drawn options. */
  add(prng: Prng, name: string, atMs: number, fixed: Readonly<Record<string, Scalar>> = {}): void {
    const nemesis = assertDefined(NEMESES.get(name), 'every weighted nemesis is defined');
    const action = drawAction(prng, nemesis, atMs);
    if (!nemesis.faults.every((each) => this.faults.includes(each))) return;
    this.actions.push({ ...action, options: { ...action.options, ...fixed } });
  }
}

/** Adds one or two splits, and faults that strike during them. Region faults need `hasRegions`. */
export function drawSplits(prng: Prng, script: Script, hasRegions = true): void {
  const during = SPLIT_NEMESES.filter(
    ({ faults, name }) =>
      name !== 'split' && faults.every((each) => script.faults.includes(each) && (hasRegions || each !== 'region')),
  );
  for (let splits = pick(prng, [1, 1, 2]); splits > 0; splits--) {
    // Schedule splits early, because one starts only while all replicas are up.
    const atMs = Math.floor(prng.between(0, script.untilMs) * 0.7);
    const isMissed = chance(prng, 0.35);
    if (isMissed) script.add(prng, 'miss-split', atMs);
    for (let faults = isMissed ? 0 : pick(prng, [0, 1, 1, 2, 3]); faults > 0; faults--)
      script.add(prng, pick(prng, during).name, atMs);
    script.add(prng, 'split', atMs);
  }
}

/** Adapts an engine's plan to a world with several groups, whose fault phase ends `aftermathMs` after the script. */
export function withGroups(plan: Plan, replicas: number, script: Script, aftermathMs: number): Plan {
  const { leaderless, semisync } = plan;
  return {
    ...plan,
    replicas,
    expected: 0,
    faults: script.faults,
    // These clients send no contexts, which siblings would need.
    ...(leaderless !== undefined && { leaderless: { ...leaderless, conflicts: 'lww' } }),
    // No operator promotes, and the write quorum must fit every partition's follower count.
    ...(semisync !== undefined && { semisync: { ...semisync, promotion: 'auto', allowAsync: false, writeQuorum: 1 } }),
    nemeses: script.actions.toSorted((one, other) => one.atMs - other.atMs),
    settled: true,
    safetyMs: script.untilMs + aftermathMs,
    healAll: true,
  };
}
