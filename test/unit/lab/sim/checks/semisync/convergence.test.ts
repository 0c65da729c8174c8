import t from 'tap';
import { replicaId } from '../../../../../../src/base/brand.js';
import { votersOnly } from '../../../../../../src/engines/raft/membership.js';
import { checkConvergence } from '../../../../../../src/lab/sim/checks/semisync/convergence.js';
import { Stage, violates } from './stage.js';

t.test('a member that lags at the end is a violation, unless it was removed', async (t) => {
  const ids = ['n1', 'n2', 'n3'].map(replicaId);
  const stage = new Stage(ids);
  stage.epoch('n1', ['n2'], 1, 1);
  for (const id of ['n1', 'n2']) Object.assign(stage.actor(id), { applied: 1, log: [1] });
  const endWith = (voters: typeof ids): void => {
    Object.assign(stage.process('n1').semisync ?? {}, {
      memberships: { committed: { membership: votersOnly(voters) } },
    });
    checkConvergence({ processes: new Map(ids.map((id) => [id, stage.process(id)])) }, stage.checks.facts, 0);
  };
  violates(t, 'convergence', () => endWith(ids));
  t.doesNotThrow(() => endWith(ids.slice(0, 2)));
});
