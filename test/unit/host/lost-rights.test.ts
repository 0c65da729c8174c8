import t from 'tap';
import { KvorumError } from '../../../src/base/errors/error.js';
import { loadTopology } from '../../../src/config/load.js';
import { createCluster } from '../../../src/host/cluster.js';
import type { WriteOptions } from '../../../src/replica/router.js';
import type { Revision } from '../../../src/base/brand.js';
import { assertDefined } from '../../../src/base/assert.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { exactly } from '../../fixtures/patterns.js';
import { basic, PASSWORD } from '../../fixtures/users.js';

const [peer, http] = await portsBelowEphemeral(2);
const replicas = [{ id: 'n1', peer: `127.0.0.1:${peer}`, http: `127.0.0.1:${http}` }];
const keyspaces = {
  default: { engine: 'raft' },
  feed: { engine: 'semisync', writeQuorum: 0, allowAsync: true },
  carts: { engine: 'causal' },
};
const { topology } = loadTopology({ text: JSON.stringify({ cluster: 'rights', memory: true, replicas, keyspaces }) });
const cluster = await createCluster({ topology });
t.teardown(() => cluster.close());
await cluster.leader();
const { endpoints, router } = assertDefined(cluster.nodes[0], 'there is one replica');

function lost(): never {
  throw new KvorumError('forbidden');
}

t.test('a write asks for its right again after the wait for its session', async (t) => {
  for (const [name, seen] of [
    ['feed', { revision: 0 as Revision }],
    ['carts', {}],
  ] as const) {
    const keyspace = assertDefined(router.keyspace(name), 'it is in the topology');
    const options: WriteOptions = { seen, checkRights: lost };
    const outcome = await new Promise<string>((resolve) => {
      const written = (): void => resolve('written');
      const waiter = {
        onPut: written,
        onResult: written,
        onError: (_token: number, { code }: KvorumError) => resolve(code),
      };
      keyspace.submit({ operations: [{ op: 'put', key: 'k', value: Buffer.from('v') }] }, waiter, 0, options);
    });
    t.equal(outcome, 'forbidden', name);
  }
});

t.test('a change of users asks for its right again after its password is hashed', async (t) => {
  const { users } = assertDefined(router.system, 'a keyspace votes');
  await users.create('ann', PASSWORD, [{ role: 'admin' }]);
  let isAllowed = true;
  const created = users.guardedBy(() => isAllowed || lost()).create('eve', PASSWORD, [{ role: 'admin' }]);
  isAllowed = false;
  await t.rejects(created, { code: exactly('forbidden') });
  t.strictSame(
    users.known.users.map(({ name }) => name),
    ['ann'],
  );
});

t.test('a token is revoked by itself as well as by its id', async (t) => {
  const { id, token } = await assertDefined(router.system, 'a keyspace votes').users.createToken('ann', null, null);
  const answer = await fetch(`${endpoints.http}/admin/tokens/${token}`, { method: 'DELETE', headers: basic('ann') });
  t.strictSame(await answer.json(), { revoked: id });
  t.equal(await router.access.byToken(token), null);
});
