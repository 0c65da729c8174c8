import t from 'tap';
import { drawPlan } from '../../../../../../src/lab/sim/plan/draw/index.js';
import { FAULT_CLASSES } from '../../../../../../src/lab/sim/plan/faults.js';
import { SIMULATED_ENGINES, type Plan } from '../../../../../../src/lab/sim/plan/plan.js';
import { checkPlan } from '../../../../../../src/lab/sim/plan/schema.js';

t.test('partitions are placed on four to seven replicas, in regions that fail', async (t) => {
  for (const engine of SIMULATED_ENGINES) {
    const plans = Array.from({ length: 60 }, (_, seed) =>
      drawPlan(seed, { engine, faults: FAULT_CLASSES, placed: true }),
    );
    for (const plan of plans) {
      const { copies = 0, perRegion, regions = 0 } = checkPlan(plan).placed ?? {};
      const smallest = perRegion === true ? Math.floor(plan.replicas / regions) : plan.replicas;
      if (plan.replicas < 4 || plan.replicas > 7 || copies < 1 || copies > smallest)
        t.fail(JSON.stringify(plan.placed));
    }
    for (const name of ['lose-region', 'cut-region']) {
      const those = plans.filter(({ nemeses }) => nemeses.some(({ nemesis }) => nemesis === name));
      t.ok(those.length > 6, `${engine}: ${name} in ${those.length} plans`);
    }
  }
});

t.test('an operator splits the partitions once or twice, with faults in the middle of it', async (t) => {
  for (const engine of SIMULATED_ENGINES) {
    const plans = Array.from({ length: 60 }, (_, seed) =>
      drawPlan(seed, { engine, faults: FAULT_CLASSES, splits: true }),
    );
    const counts = plans.map((plan) => checkPlan(plan).nemeses.filter(({ nemesis: name }) => name === 'split').length);
    t.strictSame(
      [...new Set(counts)].sort((one, other) => one - other),
      [1, 2],
      engine,
    );
    const during = plans.filter(({ nemeses }) => nemeses.some(({ nemesis: name }) => name.endsWith('-in-split')));
    t.ok(during.length > 20, `${engine}: faults in the splits of ${during.length} plans`);
  }
});

t.test('a third of the mixed worlds upgrade each replica once, and some lose whole regions', async (t) => {
  const plans = Array.from({ length: 150 }, (_, seed) =>
    checkPlan(drawPlan(seed, { faults: FAULT_CLASSES, mixed: true })),
  );
  const older = plans.filter(({ mixed }) => mixed?.releases !== undefined);
  t.ok(older.length > 30 && older.length < 70, `${older.length} plans begin with older releases`);
  const isUpgraded = ({ nemeses, replicas }: Plan): boolean =>
    new Set(nemeses.filter(({ nemesis }) => nemesis === 'upgrade').map(({ options }) => options['replica'])).size ===
    replicas;
  t.ok(older.every(isUpgraded));
  const failing = plans.filter(({ nemeses }) => nemeses.some(({ nemesis }) => nemesis.includes('-region')));
  t.ok(failing.length > 15, `regions fail in ${failing.length} plans`);
  t.ok(failing.every(({ knobs }) => knobs.regions !== undefined));
});
