import t from 'tap';
import { groupId, replicaId, type GroupId } from '../../../../../../src/base/brand.js';
import type { Dot } from '../../../../../../src/base/dot.js';
import { createGroupChecks, type GroupChecks } from '../../../../../../src/lab/sim/checks/placed/group-checks.js';
import type { SimProcess } from '../../../../../../src/lab/sim/world/types.js';
import { A, batch, FakeMember, GROUP, stored } from '../leaderless/stage.js';

const id = replicaId('n1');

function checksOf(group: GroupId, parent: GroupChecks | null): GroupChecks {
  const placement = { partition: null, copies: () => 1, holders: () => [id], coming: () => null };
  return createGroupChecks({
    group,
    parent,
    engine: 'causal',
    givenUp: new Set(),
    nowMs: () => 0,
    observers: [],
    ...placement,
  });
}

t.test('the checks of a child partition know of a batch that was lost before the split', async (t) => {
  const member = Object.assign(new FakeMember(), { engine: 'causal', group: GROUP });
  const process = { id, state: 'running', memberOf: () => member } as unknown as SimProcess;
  const parent = checksOf(GROUP, null);
  const { observer } = parent;
  observer.onDurable?.(process, [stored(batch(A, 1))]);
  observer.onWiped?.(process);
  observer.onStarted?.(process, new Map());
  observer.onTurn?.(process);
  const lost: Dot[] = [];
  checksOf(groupId('likes', 1), parent).leaderless?.whenLost((dot) => lost.push(dot));
  t.strictSame(lost, [{ origin: A, seq: 1 }], 'the child inherits the loss');
});
