/** The connections of a credential end with it, at every replica and in every state. */
import t from 'tap';
import { hashPassword } from '../../../../src/access/secrets.js';
import { assertDefined } from '../../../../src/base/assert.js';
import type { UserControl } from '../../../../src/replica/system-control.js';
import { PASSWORD, tokenOf, userWith } from '../../../fixtures/users.js';
import { connectTo, startVirtualRedis, type VirtualSocket } from '../../../fixtures/virtual-redis.js';

const ADMIN = { role: 'admin' } as const;
const APP = userWith('app', ADMIN);
const TOKEN = tokenOf('app');
const OTHER = await hashPassword('another password');
const STATES = ['PING', 'BLPOP list 0', 'WAIT 9 0', 'SUBSCRIBE news', 'MONITOR', 'MULTI'];

const CHANGES: readonly [what: string, change: (users: UserControl) => Promise<void>, closed: readonly string[]][] = [
  ['a new password', (users) => users.replace('app', () => ({ ...APP, password: OTHER })), ['password']],
  ['a removed password', (users) => users.replace('app', () => ({ ...APP, password: null })), ['password']],
  ['a revoked token', (users) => users.revokeToken(TOKEN.token.id), ['token']],
  ['a disabled user', (users) => users.replace('app', () => ({ ...APP, disabled: true })), ['password', 'token']],
  ['a deleted user', (users) => users.delete('app'), ['password', 'token']],
  ['a further grant', (users) => users.grant('app', { role: 'read' }), []],
];

t.test('a change closes the connections of the ended credentials, and no others', async (t) => {
  const { cluster, nodes, sleep } = await startVirtualRedis(t, { replicas: 3 });
  const { users } = assertDefined(cluster.node('n1').router.system, 'a keyspace votes');
  await users.add([userWith('root', ADMIN)], []);
  for (const [what, change, closed] of CHANGES) {
    await users.add([APP], [TOKEN.token]);
    for (const { router } of nodes) await router.access.byPassword('app', PASSWORD); // scrypt takes real time.
    const open = (secret: string): VirtualSocket[] =>
      nodes.flatMap((node) =>
        STATES.map((command) => {
          const socket = connectTo(node);
          socket.send(['AUTH', 'app', secret], command);
          return socket;
        }),
      );
    const sockets = { password: open(PASSWORD), token: open(TOKEN.text) };
    await sleep(100);
    await change(users);
    for (const [credential, own] of Object.entries(sockets)) {
      const states = new Set(own.map((socket) => `${socket.take()[0]}, closed: ${socket.isClosed}`));
      t.strictSame([...states], [`+OK, closed: ${closed.includes(credential)}`], `${what}: by ${credential}`);
    }
    if (users.known.users.length > 1) await users.delete('app');
  }
});
