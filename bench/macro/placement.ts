import { plan } from '../../src/cluster/planner/plan.js';
import type { Candidate, Strategy } from '../../src/cluster/planner/types.js';
import { replicaId } from '../../src/base/brand.js';
import { checkUsage } from '../arguments.js';

/**
 * The moves of each planner strategy when a replica joins or leaves, and the resulting balance.
 * The figures are the same on every machine, but for the time that a plan takes.
 */
checkUsage('');

const PARTITIONS = 1024;
const COPIES = 3;
const CHANGES = [
  [3, 4],
  [5, 6],
  [6, 5],
  [10, 11],
  [10, 9],
] as const;
const STRATEGIES: readonly Strategy[] = ['balanced', 'rendezvous', 'ring'];
/** The loads of hashing depend on the names: the mean over several keyspaces. */
const KEYSPACES = 20;

const candidates = (count: number): Candidate[] =>
  Array.from({ length: count }, (_, at) => ({ id: replicaId(`n${at + 1}`), region: null, rack: null }));

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

/** The highest load, in relation to the mean load. */
function peak({ load }: ReturnType<typeof plan>): number {
  return Math.max(...load.values()) / mean([...load.values()]);
}

const print = (cells: readonly (string | number)[]): void => {
  process.stdout.write(`| ${cells.join(' | ')} |\n`);
};

print(['replicas', 'strategy', 'moves', 'peak / average before', 'after', 'ms per plan']);
print(['---', '---', '--:', '--:', '--:', '--:']);
for (const [from, to] of CHANGES) {
  for (const strategy of STRATEGIES) {
    const runs = Array.from({ length: KEYSPACES }, (_, at) => {
      const request = { partitions: PARTITIONS, factor: COPIES, strategy, keyspace: `keyspace-${at}` };
      const before = plan({ ...request, candidates: candidates(from), current: null });
      const start = performance.now();
      const after = plan({ ...request, candidates: candidates(to), current: before.assignment });
      const ms = performance.now() - start;
      return { moves: after.moves.length, before: peak(before), after: peak(after), ms };
    });
    const average = (of: keyof (typeof runs)[number]): number => mean(runs.map((run) => run[of]));
    const peaks = [average('before').toFixed(3), average('after').toFixed(3)];
    print([`${from} → ${to}`, strategy, Math.round(average('moves')), ...peaks, average('ms').toFixed(1)]);
  }
}

// The largest keyspace: 4096 partitions.
for (const [from, to] of [
  [12, 13],
  [3, 12],
] as const) {
  const request = { partitions: 4096, factor: COPIES };
  const { assignment } = plan({ ...request, candidates: candidates(from), current: null });
  const start = performance.now();
  const { moves } = plan({ ...request, candidates: candidates(to), current: assignment });
  process.stdout.write(`4096 partitions, ${from} → ${to} replicas: ${moves.length} moves, `);
  process.stdout.write(`planned in ${(performance.now() - start).toFixed(0)} ms\n`);
}
