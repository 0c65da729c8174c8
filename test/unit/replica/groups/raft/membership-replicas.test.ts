import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { votersOnly } from '../../../../../src/engines/raft/membership.js';
import { knownReplicas } from '../../../../../src/replica/groups/raft/membership-replicas.js';

const N1 = replicaId('n1');
const N2 = replicaId('n2');
const TOPOLOGY = [N1, N2].map((id) => ({
  id,
  region: null,
  peer: `${id}:7101`,
  http: `http://${id}:8101`,
  redis: null,
}));

t.test('a removed replica is known until it has left every group', async (t) => {
  const raft = { ...votersOnly([N1]), removed: [N2] };
  const ids = (...others: ReturnType<typeof votersOnly>[]): readonly string[] =>
    knownReplicas(TOPOLOGY, [raft, ...others], () => undefined).map(({ id }) => id);
  t.strictSame(ids(votersOnly([N1, N2])), ['n1', 'n2']);
  t.strictSame(ids(votersOnly([N1])), ['n1'], 'groups of other engines list no removed ids');
});

t.test('an added replica has its addresses, although groups that know only its id come first', async (t) => {
  const info = { id: N2, folder: null, peer: 'b:7101', http: 'b:8101', redis: null, region: 'eu' };
  const known = knownReplicas(
    TOPOLOGY.slice(0, 1),
    [votersOnly([N2]), { ...votersOnly([N2]), members: [info] }],
    () => undefined,
  );
  t.hasStrict(known[1], { id: 'n2', http: 'http://b:8101', region: 'eu' });
});
