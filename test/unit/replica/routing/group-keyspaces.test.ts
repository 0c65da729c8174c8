import t from 'tap';
import type { GroupId } from '../../../../src/base/brand.js';
import { loadTopology } from '../../../../src/config/load.js';
import { GroupKeyspaces } from '../../../../src/replica/routing/group-keyspaces.js';

const text = JSON.stringify({
  cluster: 'c',
  replicas: [{ id: 'n1', peer: '127.0.0.1:1' }],
  keyspaces: { default: { engine: 'lww' } },
});
const { topology } = loadTopology({ text });

/** The refusal of a read on the closed member of `app~4/0`, if revision `created` has made the present keyspace. */
function refusalWith(created: number | null): string {
  const group = 'app~4/0' as GroupId;
  const config = { ...topology.keyspaces[0], name: 'app' };
  const records = created === null ? [] : [{ config, created, isCreated: true, isSplit: true }];
  const members = { members: new Map(), leaderlessMember: () => ({ group, engine: 'lww' }) };
  const replica = {
    ...members,
    failure: null,
    admission: { outcast: null },
    level: { current: 4 },
    system: { records },
  };
  const groups = new GroupKeyspaces({ topology, replica, draining: () => false, admissionError: () => null } as never);
  let code = 'none';
  const waiter = { onReadable: () => undefined, onError: (_: number, error: { code: string }) => (code = error.code) };
  groups.create(config as never, group).read('one', waiter, 0);
  return code;
}

t.test('a request that reaches the parent of a split is not told that the keyspace was dropped', async (t) => {
  t.equal(refusalWith(4), 'not_member');
  t.equal(refusalWith(null), 'unknown_keyspace');
  t.equal(refusalWith(9), 'unknown_keyspace', 'dropped and created again');
});
