import type { Prng } from '../../../../base/prng.js';
import { pick } from '../random.js';
import type { SimProcess } from '../../world/types.js';
import { isolate } from './network.js';
import { nemesis, type Nemesis, type Stage } from './stage.js';

/** Picks a random region and returns its members. */
export function pickRegion(stage: Stage, prng: Prng): readonly SimProcess[] {
  const regions = new Map(stage.world.topology.replicas.map(({ id, region }) => [id, region]));
  const region = pick(prng, [...new Set(regions.values())]);
  return stage.members().filter(({ id }) => regions.get(id) === region);
}

function pickRack(stage: Stage, prng: Prng): readonly SimProcess[] {
  const [one] = stage.pick(prng, pick(prng, ['leader', 'any'] as const));
  return stage.members().filter(({ id }) => one !== undefined && one.rackOf(id) === one.rackOf(one.id));
}

/** Failures of regions and racks, and an operator who moves partitions meanwhile. */
export const REGION_NEMESES: readonly Nemesis[] = [
  // Partitions move away and back. The returning member must not reuse state from its earlier stay.
  nemesis(
    'drain',
    ['region', 'membership'],
    { target: ['leader', 'any', 'any'], backMs: [50, 400, 1500, 4000] },
    (stage, { backMs, target }, prng) => {
      for (const process of stage.pick(prng, target)) {
        stage.placements?.drain(process, true);
        stage.after(backMs, () => stage.placements?.drain(process, false));
      }
    },
  ),
  nemesis('cancel-moves', ['region', 'membership'], {}, (stage) => stage.placements?.cancel()),
  nemesis(
    'lose-region',
    ['region'],
    { loss: ['nothing', 'unsynced', 'sectors'], restartMs: [300, 2000, 5000] },
    (stage, { loss, restartMs }, prng) => {
      for (const process of pickRegion(stage, prng)) stage.crash(process, loss, restartMs);
    },
  ),
  nemesis(
    'lose-rack',
    ['power'],
    { loss: ['unsynced', 'sectors'], restartMs: [300, 2000] },
    (stage, { loss, restartMs }, prng) => {
      for (const process of pickRack(stage, prng)) stage.crash(process, loss, restartMs);
    },
  ),
  nemesis(
    'cut-rack',
    ['partition'],
    { durationMs: [400, 1500], silent: [true, false] },
    (stage, { durationMs, silent }, prng) => {
      const cut = pickRack(stage, prng).map(({ id }) => id);
      isolate(stage, cut, 'both', durationMs, silent);
    },
  ),
  nemesis(
    'cut-region',
    ['region'],
    { direction: ['in', 'out', 'both', 'both'], durationMs: [400, 1500, 4000], silent: [true, false] },
    (stage, { direction, durationMs, silent }, prng) => {
      const cut = pickRegion(stage, prng).map(({ id }) => id);
      isolate(stage, cut, direction, durationMs, silent);
    },
  ),
];
