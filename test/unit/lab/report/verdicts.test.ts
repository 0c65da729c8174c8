import t from 'tap';
import { failWhenInvalid } from '../../../../src/cli/commands/report.js';
import { formatReport } from '../../../../src/cli/output/report-tables.js';
import { deviationOf } from '../../../../src/lab/report/quorum.js';
import type { QuorumRow, Summary } from '../../../../src/lab/report/summary.js';
import { withinFivePercent } from '../../../../src/lab/report/verdicts.js';
import { exactly } from '../../../fixtures/patterns.js';
import { enginesReport, figures, quorumReport, quorumRow, replicationReport } from './reports.js';

/** 20 ms are expected. */
function row(meanMs: number, overheadMs: number, invalid: readonly string[] = []): QuorumRow {
  const [sequential, undelayed] = [figures(meanMs, { invalid }), figures(overheadMs)];
  const deviation = deviationOf(sequential, { meanMs: 20, medianMs: 20, deviationMs: 8 }, undelayed);
  return quorumRow(2, { sequential, undelayed, deviation });
}

t.test('only a valid mean near the formula is within 5 %', async (t) => {
  const rows = [row(22.5, 2), row(24, 2), row(18, 2), row(43, 40), row(22, 2, ['busy'])];
  t.strictSame(rows.map(withinFivePercent), ['yes', 'no', 'no', 'unclear', null]);
  const table = formatReport({ schemaVersion: 1, quorum: quorumReport({ quorums: rows }), engines: null });
  t.matchStrict(table, /-85\.0 +unclear /);
  t.matchStrict(table, / 0\.0 +- .* NO /);
});

t.test('a report fails when a part that it has measured is invalid', async (t) => {
  const quorum = quorumReport({ quorums: [quorumRow(1), row(22, 2, ['busy'])] });
  const summary: Summary = { schemaVersion: 1, quorum, engines: enginesReport() };
  t.throws(() => failWhenInvalid(summary, ['quorum', 'engines']), {
    code: exactly('check_failed'),
    message: /of W=2 are INVALID/,
  });
  t.doesNotThrow(() => failWhenInvalid(summary, ['engines']));
  t.throws(() => failWhenInvalid({ ...summary, engines: enginesReport(['busy']) }, ['engines']), { message: /raft/ });
});

t.test('invalid figures of the replication part fail the run that measured them', async (t) => {
  const summary = { schemaVersion: 1, quorum: null, engines: null, replication: replicationReport(['busy']) } as const;
  t.throws(() => failWhenInvalid(summary, ['replication']), { code: exactly('check_failed') });
  t.doesNotThrow(() => failWhenInvalid(summary, ['quorum']));
  t.matchStrict(formatReport(summary), /^raft +7 +256 +27298 +31\.50 +300\.00 +1686 +0 +NO( +-){4}$/m);
});
