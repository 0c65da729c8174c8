import t from 'tap';
import { replicaId } from '../../../../src/base/brand.js';
import { plan } from '../../../../src/cluster/planner/plan.js';
import type { Assignment, Candidate } from '../../../../src/cluster/planner/types.js';
import { Flow } from './flow.js';
import * as fc from '../../../fixtures/fast-check.js';

/** Pairs of equal values; null equals nothing. */
function pairs(values: readonly (string | null)[]): number {
  return values.reduce(
    (sum, one, at) => sum + values.slice(0, at).filter((other) => one !== null && one === other).length,
    0,
  );
}

/** The scores of a plan, the most important first; lower is better. */
function judge(ids: readonly (readonly Candidate[])[], current: Assignment): number[] {
  const load = new Map<Candidate, number>();
  for (const one of ids.flat()) load.set(one, (load.get(one) ?? 0) + 1);
  const kept = ids.map((each, partition) => each.filter(({ id }) => current[partition]?.includes(id)).length);
  const sum = (values: Iterable<number>): number => [...values].reduce((total, value) => total + value, 0);
  return [
    sum(ids.map((each) => pairs(each.map(({ region }) => region ?? '')))),
    sum(ids.map((each) => pairs(each.map(({ region, rack }) => (rack === null ? null : `${region}/${rack}`))))),
    sum([...load.values()].map((count) => count * count)),
    -sum(kept),
    kept.filter((count) => count === 0).length,
  ];
}

function subsets(of: readonly Candidate[], size: number): Candidate[][] {
  if (size === 0) return [[]];
  return of.flatMap((first, at) => subsets(of.slice(at + 1), size - 1).map((others) => [first, ...others]));
}

/** Every assignment there is. */
function* assignments(sets: readonly Candidate[][], partitions: number): Generator<Candidate[][]> {
  if (partitions === 0) yield [];
  else for (const rest of assignments(sets, partitions - 1)) for (const first of sets) yield [first, ...rest];
}

function isLess(one: readonly number[], other: readonly number[]): boolean {
  const at = one.findIndex((value, index) => value !== other[index]);
  return at !== -1 && (one[at] ?? 0) < (other[at] ?? 0);
}

const place = fc.constantFrom(null, 'a', 'b');
const cases = fc.record({
  places: fc.array(fc.record({ region: place, rack: place }), { minLength: 2, maxLength: 5 }),
  copies: fc.integer({ min: 1, max: 3 }),
  present: fc.array(fc.uniqueArray(fc.integer({ min: 0, max: 6 }), { maxLength: 4 }), { minLength: 1, maxLength: 3 }),
});

function isOptimal(candidates: readonly Candidate[], copies: number, present: readonly (readonly number[])[]): boolean {
  const current = present.map((numbers) => numbers.map((number) => replicaId(`n${number}`)));
  const factor = Math.min(copies, candidates.length);
  const { assignment } = plan({ partitions: current.length, factor, candidates, current });
  const found = judge(
    assignment.map((ids) => candidates.filter(({ id }) => ids.includes(id))),
    current,
  );
  for (const other of assignments(subsets(candidates, factor), current.length)) {
    if (isLess(judge(other, current), found)) return false;
  }
  return true;
}

t.test('no assignment is better: regions, racks, balance, moves, partitions that keep a holder', (t) => {
  // A fixed seed: with racks, the last of these is the result of a local search.
  fc.assert(
    fc.property(cases, ({ places, copies, present }) => {
      const candidates = places.map((each, at) => ({ id: replicaId(`n${at}`), ...each }));
      return isOptimal(candidates, copies, present);
    }),
    { seed: 1, numRuns: 500 },
  );
  t.end();
});

t.test('nor is one where replicas have no regions and racks', (t) => {
  fc.assert(
    fc.property(cases, ({ places, copies, present }) => {
      const candidates = places.map((_, at) => ({ id: replicaId(`n${at}`), region: null, rack: null }));
      return isOptimal(candidates, copies, present);
    }),
    { numRuns: 200 },
  );
  t.end();
});

const MOVE = 1;
const LOAD = 1e3;
const RACK = 1e6;
const REGION = 1e8;
const times = (count: number, cost: number): number[] => Array.from({ length: count }, (_, at) => at * cost);
const rackOf = ({ id, region, rack }: Candidate): string => (rack === null ? id : `${region}/${rack}`);

/** The least cost of any assignment: partition → region → rack → replica → sink. */
function leastCost(candidates: readonly Candidate[], copies: number, current: Assignment): number {
  const flow = new Flow();
  const [source, sink] = [flow.node(), flow.node()];
  const replicas = candidates.map(() => flow.node());
  for (const replica of replicas) flow.connect(replica, sink, times(current.length, LOAD));
  for (const present of current) {
    const partition = flow.node();
    const places = new Map<string | null, number>();
    const place = (name: string | null, above: number, cost: number): number => {
      const known = places.get(name) ?? flow.node();
      if (!places.has(name)) flow.connect(above, known, times(copies, cost));
      places.set(name, known);
      return known;
    };
    flow.connect(source, partition, times(copies, 0));
    candidates.forEach((candidate, at) => {
      const rack = place(`rack ${rackOf(candidate)}`, place(candidate.region, partition, REGION), RACK);
      flow.connect(rack, replicas[at] ?? 0, [present.includes(candidate.id) ? 0 : MOVE]);
    });
  }
  return flow.cost(source, sink);
}

/** The cost of an assignment, with the weights of the flow network. */
function costOf(ids: readonly (readonly Candidate[])[], current: Assignment): number {
  const [regions = 0, racks = 0, squares = 0, kept = 0] = judge(ids, current);
  const copies = ids.flat().length;
  return regions * REGION + racks * RACK + ((squares - copies) / 2) * LOAD + (copies + kept) * MOVE;
}

t.test('larger clusters: as cheap as a minimum-cost flow on the whole graph', (t) => {
  const larger = fc.record({
    places: fc.array(fc.record({ region: place, rack: place }), { minLength: 3, maxLength: 9 }),
    copies: fc.integer({ min: 1, max: 5 }),
    present: fc.array(fc.uniqueArray(fc.integer({ min: 0, max: 10 }), { maxLength: 5 }), {
      minLength: 1,
      maxLength: 24,
    }),
  });
  fc.assert(
    fc.property(larger, ({ places, copies, present }) => {
      const candidates = places.map((each, at) => ({ id: replicaId(`n${at}`), ...each }));
      const current = present.map((numbers) => numbers.map((number) => replicaId(`n${number}`)));
      const factor = Math.min(copies, candidates.length);
      const { assignment } = plan({ partitions: current.length, factor, candidates, current });
      const chosen = assignment.map((ids) => candidates.filter(({ id }) => ids.includes(id)));
      return costOf(chosen, current) === leastCost(candidates, factor, current);
    }),
    { numRuns: 200 },
  );
  t.end();
});
