import type { MixedClientKind } from '../../../src/lab/sim/plan/mixed-clients.js';
import type { Plan } from '../../../src/lab/sim/plan/plan.js';
import { directed } from '../directed.js';
import { edit, type Mutant } from '../mutant.js';

/** A small cluster whose sessions write, and whose archive has the given window. */
function archived(keepMs: number, seed: number): Plan {
  const kinds: readonly MixedClientKind[] = ['session', 'session', 'session'];
  const clients = kinds.map((kind, at) => ({ kind, seed: at, fromMs: 0, thinkMeanMs: 20 }));
  return directed([['transfer', {}]], {
    everyMs: 2000,
    expected: 0,
    clients: 0,
    mixed: { isCreated: true, partitions: 2, clocksAheadMs: [], clients, archive: { seed, archivers: 1, keepMs } },
  });
}

export const ARCHIVE_MUTANTS: readonly Mutant[] = [];
