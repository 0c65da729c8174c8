import t from 'tap';
import { enginesPicture } from '../../../../src/lab/report/pictures.js';
import { repeated, type Repetition } from '../../../../src/lab/report/repetitions.js';
import { enginesReport, figures } from './reports.js';

const WARM = { operations: 100_000, seconds: 2, isWarm: true, first: { operationsPerSecond: 10, serverUs: 300 } };

function run(operationsPerSecond: number, isDisturbed = false, invalid: string[] = []): Repetition {
  const cost = { serverUs: operationsPerSecond, generatorUs: 1, disturbance: { others: 0, steal: 0, isDisturbed } };
  return { figures: figures(1, { operationsPerSecond, invalid }), cost };
}

t.test('a load is described by its median run among the valid and undisturbed ones', async (t) => {
  const runs = [run(1, true), run(2, true), run(3, false, ['busy']), run(70), run(90), run(80)];
  t.hasStrict(repeated(runs, WARM), {
    figures: { operationsPerSecond: 80 },
    cost: { serverUs: 80 },
    spread: { low: 1, high: 90, samples: 6 },
    warmUp: WARM,
  });
  t.matchStrict(repeated(runs.slice(0, 3), WARM).cost, { serverUs: 2, disturbance: { isDisturbed: true } });
});

t.test('a chart of disturbed or cold figures has a banner', async (t) => {
  const report = enginesReport();
  const drawn = (isDisturbed: boolean, isWarm: boolean): string => {
    const rows = report.rows.map((row) => ({ ...row, ...repeated([run(1000, isDisturbed)], { ...WARM, isWarm }) }));
    return enginesPicture({ ...report, rows });
  };
  t.matchStrict(drawn(true, true), /DISTURBED: /);
  t.matchStrict(drawn(false, false), /COLD: /);
  t.notMatch(drawn(false, true), /DISTURBED|COLD/);
});
