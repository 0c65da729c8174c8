import { readFileSync } from 'node:fs';
import t from 'tap';
import { shipped } from '../../src/cli/shipped.js';
import type { LabDocument } from '../../src/lab/live/documents.js';
import { run } from '../cli/program.js';
import { effort } from '../fixtures/effort.js';
import { RunningLab } from '../fixtures/lab.js';
import { containing } from '../fixtures/patterns.js';

t.test('the guided scenarios happen as they say', async (t) => {
  // With longer election timeouts, a busy machine does not move the leaders that a scenario has placed.
  const topology = readFileSync(shipped('lab/topology.yaml'), 'utf8').replace('[800, 1600]', '[2000, 4000]');
  const lab = await RunningLab.start(t, topology);
  const { scenarios } = await lab.remote.request<LabDocument>('state');
  t.strictSame(
    scenarios.map(({ unavailable }) => unavailable),
    Array.from({ length: 10 }, () => null),
  );
  await lab.untilHealthy();
  for (const { name, title } of scenarios.slice(0, effort(1, scenarios.length))) {
    const { exit, stderr, stdout } = await run(['lab', 'run', name, '--port', String(lab.port)]);
    t.equal(exit, 0, name, { stdout, stderr });
    t.matchStrict(stdout, containing(`${title}\n\n1. `));
    t.strictSame(await lab.brokenPromises(), [], 'the load beside it finds no broken promise');
  }
});
