import t from 'tap';
import { RELEASES } from '../../../src/base/releases.js';
import type { Status } from '../../../src/client/status.js';
import { upgradePlan } from '../../../src/cli/upgrade.js';
import { containing } from '../../fixtures/patterns.js';

function replica(id: string, version: string, leader = 'n1'): Status {
  const keyspaces = [
    { keyspace: 'default', engine: 'raft', leader } as const,
    { keyspace: 'many', engine: 'raft', leaders: { n1: 3, n3: 1 } } as const,
  ];
  const rest = { cluster: 'demo', region: null, uptime_ms: 1, ready: true, draining: false, replicas: [], links: [] };
  return { ...rest, id, version, keyspaces };
}

t.test('leaders are restarted last, and replicas that run the version not at all', async (t) => {
  const plan = upgradePlan([replica('n1', '0.1.0'), replica('n2', '0.2.0'), replica('n3', '0.1.0')], '0.2.0');
  t.strictSame(plan.steps, [
    { id: 'n3', version: '0.1.0', leads: ['many (1 partitions)'] },
    { id: 'n1', version: '0.1.0', leads: ['default', 'many (3 partitions)'] },
  ]);
  t.matchStrict(plan.notes, [/^Replicas of 0\.1 and 0\.2 work together/, /make a backup/]);
});

t.test('notes are of the versions that are crossed', async (t) => {
  t.strictSame(upgradePlan([replica('n1', '0.2.0')], '0.2.0'), { steps: [], notes: [] });
  t.strictSame(upgradePlan([replica('n1', '0.2.0')], '0.2.1').notes, []);
  const notesOf = (from: string, to: string): readonly string[] => upgradePlan([replica('n1', from)], to).notes;
  const steps = RELEASES.slice(1).flatMap(({ name }, at) => notesOf(`${RELEASES[at]?.name}.0`, `${name}.0`));
  t.strictSame(notesOf('0.1.0', '0.10.0'), steps);
  t.equal(upgradePlan([replica('n1', '0.2.0')], '0.3.0').notes.length, 6);
});

t.test('the notes of each release name the feature level that it brings', async (t) => {
  for (const [at, { level, name }] of RELEASES.entries()) {
    const previous = RELEASES[at - 1];
    if (previous === undefined || previous.level === level) continue;
    const { notes } = upgradePlan([replica('n1', `${previous.name}.0`)], `${name}.0`);
    t.matchStrict(notes.join(' '), containing(`rises to feature level ${level},`), name);
  }
});
