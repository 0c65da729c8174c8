import { rmSync } from 'node:fs';
import t, { type Test } from 'tap';
import { connect } from '../../../src/client/client.js';
import { buildReleased, LAST_RELEASE } from '../../compat/build.js';
import { projectRoot } from '../../fixtures/project-root.js';
import { Machines } from './machines.js';

t.setTimeout(900_000);

const HOSTS = [1, 2, 3];
const DEPLOYMENT = [
  '2. Start the cluster',
  '3. Create an administrator',
  "4. Create the application's credentials",
  '5. Run the application',
  '6. Back up',
  '7. Restore',
];

/** The replacement of a lost host and of a running one, as the manual of 0.5 has them. */
const REPLACEMENTS_OF_0_5 = `
ssh root@db4 systemctl stop kvorum
kvorum member remove n4 --yes
kvorum init --hosts db9 --add
scp n6/* kvorum@db9:
ssh root@db9 systemctl start kvorum
kvorum member add n6 --promote
for n in 2 5; do scp n$n/kvorum.yaml kvorum@db$n:; done

kvorum init --hosts db10 --add
scp n7/* kvorum@db10:
ssh root@db10 systemctl start kvorum
kvorum member add n7 --promote
scp n2/kvorum.yaml kvorum@db2:
kvorum member remove n5 --yes
ssh root@db5 systemctl stop kvorum`;

/** Follows the page, and sees that the program goes on and had no error. */
async function follow(t: Test, machines: Machines, page: string, heading: string): Promise<void> {
  await machines.follow(page, heading);
  await machines.writesGoOn();
  t.strictSame(machines.failed, [], heading);
}

/** Every write that was acknowledged is there. */
async function checkWrites(t: Test, machines: Machines, nodes: readonly string[], options: object = {}): Promise<void> {
  await machines.type('ssh root@web1 systemctl stop shop');
  const keys = machines.acknowledged.map(([key]) => key);
  const client = connect({ nodes, timeoutMs: 60_000, ...options });
  const found = new Set<string>();
  for await (const { key, value } of client.entries()) if (value !== null && value === key) found.add(value);
  client.close();
  t.strictSame(
    keys.filter((key) => !found.has(key)),
    [],
    `all ${keys.length} acknowledged writes are there`,
  );
}

t.test('certificates, tokens, passwords and hosts are replaced while a program writes', async (t) => {
  const machines = new Machines(projectRoot());
  t.teardown(() => machines.close());
  const nodes = HOSTS.map((n) => `https://${machines.network}.${n}:8101`);
  machines.write('web1', 'nodes', nodes.join());
  await machines.type('npm pack');
  for (const step of DEPLOYMENT) await machines.follow('docs/deploy.md', step);
  await machines.type('test "$(kvorum get greeting)" = hello; ssh root@web1 systemctl start shop');
  await machines.writesGoOn();
  t.strictSame(machines.failed, [], 'a new cluster');
  await follow(t, machines, 'docs/rotation.md', 'Certificates');
  await follow(t, machines, 'docs/rotation.md', 'The authority');
  await follow(t, machines, 'docs/rotation.md', 'Tokens');
  await follow(t, machines, 'docs/rotation.md', 'Passwords');
  await follow(t, machines, 'docs/members.md', 'Add a replica');
  await machines.type('ssh root@db3 systemctl stop kvorum');
  rmSync(machines.host(`${machines.network}.3`), { recursive: true });
  await follow(t, machines, 'docs/members.md', 'Replace a host');
  await follow(t, machines, 'docs/members.md', 'Remove a replica');
  await machines.type(REPLACEMENTS_OF_0_5);
  await machines.writesGoOn();
  t.strictSame(machines.failed, [], 'the commands of 0.5');
  const read = (file: string): string => machines.read('web1', file);
  const tls = { ca: read('ca.crt'), cert: read('web1.crt'), key: read('web1.key') };
  await checkWrites(t, machines, nodes, { tls, user: 'shop', password: read('secret').trim() });

  await machines.follow('docs/deploy.md', '6. Back up');
  await machines.type('for n in 2 9 10; do ssh root@db$n systemctl stop kvorum; done');
  await machines.follow('docs/recovery.md', 'All hosts are lost');
  const successors = [6, 7, 8].map((n) => `https://${machines.network}.${n}:8101`);
  machines.write('web1', 'nodes', successors.join());
  await machines.type('ssh root@web1 systemctl start shop');
  await machines.writesGoOn();
  await checkWrites(t, machines, successors, { tls, user: 'shop', password: read('secret').trim() });
});

t.test('a cluster of the released version is upgraded while a program writes', async (t) => {
  const released = buildReleased(LAST_RELEASE);
  if (released === null) return t.plan(0, `the history of this repository does not hold ${LAST_RELEASE}`);
  const machines = new Machines(released, { KVORUM_NODE: 'db1:8101,db2:8101,db3:8101' });
  t.teardown(() => machines.close());
  const replicas = HOSTS.map((n) => {
    const [peer, http] = [7101, 8101].map((port) => `${machines.network}.${n}:${port}`);
    return { id: `n${n}`, peer, http };
  });
  for (const n of HOSTS) {
    const topology = { cluster: 'shop', local: [`n${n}`], replicas, keyspaces: { default: { engine: 'raft' } } };
    machines.write(`${machines.network}.${n}`, 'kvorum.yaml', JSON.stringify(topology));
  }
  const nodes = replicas.map(({ http }) => `http://${http}`);
  machines.write('web1', 'nodes', nodes.join());
  await machines.type('for n in 1 2 3; do ssh root@db$n systemctl start kvorum; done');
  await machines.type('for n in 1 2 3; do until kvorum status --node db$n:8101; do sleep 1; done; done');
  await machines.type('ssh root@web1 systemctl start shop; npm pack');
  await machines.writesGoOn();
  await follow(t, machines, 'docs/upgrading.md', 'Upgrade each host');
  await checkWrites(t, machines, nodes);
});
