import t from 'tap';
import { CURRENT_RELEASE } from '../../../src/base/releases.js';
import type { Status } from '../../../src/client/status.js';
import { checkRelease, upgradePlan } from '../../../src/cli/upgrade.js';
import { containing, exactly } from '../../fixtures/patterns.js';
import { QUIET_STATUS } from '../../fixtures/status.js';

function replica(id: string, version: string, leader = 'n1'): Status {
  const keyspaces = [
    { keyspace: 'default', engine: 'raft', leader } as const,
    { keyspace: 'many', engine: 'raft', leaders: { n1: 3, n3: 1 } } as const,
  ];
  return { ...QUIET_STATUS, id, version, keyspaces };
}

t.test('leaders are restarted last, and replicas that run the version not at all', async (t) => {
  const plan = upgradePlan([replica('n1', '0.10.0'), replica('n2', '0.11.0'), replica('n3', '0.10.0')], '0.11.0');
  t.strictSame(plan.steps, [
    { id: 'n3', version: '0.10.0', leads: ['many (1 partitions)'] },
    { id: 'n1', version: '0.10.0', leads: ['default', 'many (3 partitions)'] },
  ]);
  t.matchStrict(plan.notes.join(' '), containing(`rises to feature level ${CURRENT_RELEASE.level},`));
});

t.test('there are no notes within a release', async (t) => {
  t.strictSame(upgradePlan([replica('n1', '0.11.0')], '0.11.0'), { steps: [], notes: [] });
  t.strictSame(upgradePlan([replica('n1', '0.11.0')], '0.11.1').notes, []);
});

t.test('a replica before the previous release is refused with the two ways to upgrade it', async (t) => {
  t.throws(() => checkRelease(replica('n2', '0.9.3')), {
    code: exactly('unsupported_operation'),
    message: /^n2 runs 0\.9\.3, .* Stop all replicas .* or upgrade one at a time to 0\.10\.0 first/,
  });
  for (const version of ['0.10.0', '0.11.0', '1.0.0']) t.equal(checkRelease(replica('n1', version)).version, version);
});
