import t from 'tap';
import { loadTopology } from '../../../src/config/load.js';
import { createCluster } from '../../../src/host/cluster.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { RawClient } from '../../fixtures/resp-wire.js';
import { rowsOf } from '../../fixtures/security-table.js';
import { basic, PASSWORD } from '../../fixtures/users.js';

t.test('HTTP and Redis refuse each user as docs/security.md says', async (t) => {
  const [peer = 0, http = 0, redis = 0] = await portsBelowEphemeral(3);
  const replicas = [{ id: 'n1', peer: `127.0.0.1:${peer}`, http: `127.0.0.1:${http}`, redis: `127.0.0.1:${redis}` }];
  const text = JSON.stringify({ cluster: 'c', memory: true, replicas, auth: { password: PASSWORD } });
  await using cluster = await createCluster({ topology: loadTopology({ text }).topology });
  await cluster.leader();
  const create = async (body: object): Promise<void> => {
    const headers = { ...basic('admin'), 'content-type': 'application/json' };
    const init = { method: 'POST', headers, body: JSON.stringify({ password: PASSWORD, ...body }) };
    t.equal((await fetch(`http://127.0.0.1:${http}/admin/users`, init)).status, 201);
  };
  await create({ name: 'reader', role: 'read' });
  await create({ name: 'part', role: 'write', prefix: 'part-' });
  const clients: Readonly<Record<string, readonly [name: string, password: string] | null>> = {
    'a client without a user': null,
    'a client with a wrong password or token': ['reader', 'not the password'],
    'a user without the role': ['reader', PASSWORD],
    'a user with the role for other keys only': ['part', PASSWORD],
  };
  const rows = rowsOf('## Authorization errors');
  t.strictSame(
    rows.map(({ who }) => who),
    Object.keys(clients),
  );
  for (const { HTTP = '', 'Redis protocol': resp = '', who = '' } of rows) {
    const login = clients[who] ?? null;
    const headers = { ...(login !== null && basic(...login)), 'content-type': 'text/plain' };
    const answer = await fetch(`http://127.0.0.1:${http}/kv/k`, { method: 'PUT', headers, body: 'v' });
    const { code } = (await answer.json()) as { code: string };
    t.ok(HTTP.startsWith(`${answer.status} ${code}`), `HTTP, ${who}: ${answer.status} ${code}`);
    const client = await RawClient.open(redis);
    const replies = [login === null ? '' : await client.ask('AUTH', ...login), await client.ask('SET', 'k', 'v')];
    client.close();
    const refused = replies.find((reply) => reply.startsWith('-')) ?? '';
    t.ok(resp.startsWith(refused.split(/[ .]/, 1)[0] ?? ''), `Redis, ${who}: ${refused}`);
    t.not(refused, '');
  }
});
