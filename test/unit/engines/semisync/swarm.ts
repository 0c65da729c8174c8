import type { Prng } from '../../../../src/base/prng.js';

/** The faults of one run. They are drawn per seed, because varied mixes find more bugs than higher rates. */
export interface Swarm {
  readonly size: number;
  readonly writeQuorum: number;
  /** Write quorums of 0 too. */
  readonly allowAsync: boolean;
  readonly promotion: 'auto' | 'manual';
  readonly lossPercent: number;
  readonly duplicatePercent: number;
  readonly reorder: boolean;
  readonly force: boolean;
  /** Weights of the actions of one step. */
  readonly weights: Readonly<Record<Action, number>>;
}

export type Action =
  | 'deliver'
  | 'tick'
  | 'persist'
  | 'propose'
  | 'read'
  | 'quorum'
  | 'move'
  | 'strand'
  | 'halve'
  | 'promote'
  | 'force'
  | 'rescue'
  | 'install'
  | 'checkpoint'
  | 'crash'
  | 'crashLeader'
  | 'powerLoss'
  | 'restart'
  | 'bounce'
  | 'partition'
  | 'upheaval'
  | 'deafen'
  | 'heal'
  | 'unreachable'
  | 'stall'
  | 'calm';

/** Faults that show what a rule is good for come in the same shape again and again. */
export type Focus = 'promotions' | 'quorums' | 'moves' | null;

export function drawSwarm(prng: Prng, mayForce: boolean, focus: Focus): Swarm {
  const pick = <T>(...from: readonly T[]): T => from[prng.between(0, from.length - 1)] as T;
  const focused = focus === 'promotions';
  const moves = focus === 'moves';
  const sizes = {
    promotions: [3, 5, 6],
    quorums: [2, 3, 4, 5, 5, 6],
    moves: [2, 3, 4, 4, 4],
    any: [2, 3, 3, 4, 4, 5, 6],
  };
  const size = pick(...sizes[focus ?? 'any']);
  const force = focus === 'quorums' || (mayForce && pick(true, false));
  return {
    size,
    writeQuorum: focused || (moves && pick(true, false)) ? 1 : prng.between(1, size - 1),
    allowAsync: !focused && pick(true, moves, false, false),
    promotion: pick('auto', 'auto', 'manual'),
    lossPercent: pick(0, 2, 20),
    duplicatePercent: pick(0, 10, 50),
    reorder: pick(true, true, false),
    force,
    weights: {
      deliver: 300,
      tick: pick(30, 60, 120),
      persist: pick(40, 100, 200),
      propose: pick(5, 20, 60),
      read: pick(0, 10, 30),
      quorum: pick(0, 4, 12),
      move: moves ? 25 : 0,
      strand: moves ? 3 : 0,
      halve: moves ? 3 : 0,
      promote: pick(0, 1, 4),
      force: force ? pick(1, 3) : 0,
      rescue: focus === 'quorums' ? 6 : 0,
      install: 20,
      checkpoint: pick(0, 5, 20),
      crash: pick(0, 2, 5),
      crashLeader: pick(0, 1, 3),
      powerLoss: pick(0, 0, 1, 2),
      restart: pick(5, 40),
      bounce: focused ? 10 : pick(0, 2, 6),
      partition: pick(0, 1, 4),
      upheaval: focused || moves ? 10 : pick(0, 1, 3),
      deafen: pick(0, 0, 1),
      heal: pick(1, 4),
      unreachable: pick(0, 1),
      stall: pick(0, 1),
      calm: pick(0, 3, 6),
    },
  };
}
