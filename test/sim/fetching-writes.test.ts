/** Leaderless keyspaces with `reads: quorum`, whose writes first fetch their keys. */
import t from 'tap';
import { assertDefined } from '../../src/base/assert.js';
import { HEALED_LINKS } from '../../src/lab/sim/plan/healed.js';
import { runPlan } from '../../src/lab/sim/run.js';
import { IS_LONG } from '../fixtures/effort.js';
import { directed, LEADERLESS, MOVE, streaming, type Action } from '../mutants/directed.js';

const leaderless = {
  ...assertDefined(LEADERLESS.leaderless, 'it has knobs'),
  conflicts: 'merge',
  reads: 'quorum',
} as const;

t.test('a write sees the acknowledged quorum writes, on slow links and after full syncs', async (t) => {
  const apart: Action = ['compact-apart', { durationMs: 300 }];
  const levels = { one: 1, quorum: 6, all: 0 };
  const plan = directed([apart, apart, apart], {
    ...LEADERLESS,
    leaderless,
    merging: { types: ['set', 'string'], removals: 0.4, expiry: 0, otherTypes: 0, large: 0 },
    network: { ...HEALED_LINKS, delayMinMs: 1, delayMeanMs: 20 },
    client: { session: false, loyalty: 0, leaderless: { reads: levels, writes: levels, expiry: 0, blind: 0 } },
    everyMs: 1000,
  });
  const { statistics, violation } = await runPlan(plan);
  t.equal(violation, null);
  t.ok(statistics.leaderless.readRepairs > 0);
});

if (IS_LONG)
  t.test('pipelines keep their order through a move and a split', async (t) => {
    const { statistics, violation } = await runPlan(streaming([MOVE, 'split'], { ...LEADERLESS, leaderless }));
    const { moves, streamedCommands, streamErrors } = statistics.mixed;
    t.strictSame([violation, streamErrors, statistics.splits], [null, 0, 1]);
    t.ok(moves > 0 && streamedCommands > 100);
  });
