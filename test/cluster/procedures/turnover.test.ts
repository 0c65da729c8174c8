import { setTimeout as sleep } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { connect, type KvorumClient } from '../../../src/client/client.js';
import type { MembersView } from '../../../src/client/members.js';
import type { Finding } from '../../../src/observe/findings.js';
import { releasedCli } from '../../compat/build.js';
import { projectRoot } from '../../fixtures/project-root.js';
import { retryUntil } from '../../fixtures/until.js';
import { Load, type Access } from './load.js';
import { Machines, PATIENCE_MS } from './machines.js';

t.setTimeout(3_000_000);

const POLL_MS = 150;
const SLOW = {
  KVORUM_TIMING_TICK_MS: '100',
  KVORUM_TIMING_HEARTBEAT_MS: '500',
  KVORUM_TIMING_ELECTION_TIMEOUT_MS: '2500,5000',
  KVORUM_TIMING_DISK_STALL_MS: '10000',
  KVORUM_TIMING_REQUEST_TIMEOUT_MS: '10000',
  KVORUM_TIMEOUT: String(PATIENCE_MS),
};
/** The findings of `kvorum doctor` that a busy machine or a recent kill causes. */
const OF_SPEED = /slow|event_loop|elections/;

type Victim = 'command' | 'leader' | 'joiner' | 'leaver';

/** The numbers of the hosts that join and leave. Host dbN runs replica nN. */
interface Step {
  readonly joins?: number;
  readonly leaves?: number;
  readonly isDead?: true;
  readonly kills: Victim;
}

const STEPS: readonly Step[] = [
  { joins: 2, kills: 'leader' },
  { joins: 3, kills: 'command' },
  { joins: 4, kills: 'joiner' },
  { joins: 5, kills: 'leader' },
  { joins: 6, leaves: 1, kills: 'leaver' },
  { joins: 7, leaves: 2, isDead: true, kills: 'leader' },
  { joins: 8, leaves: 3, kills: 'command' },
  { joins: 9, leaves: 4, isDead: true, kills: 'joiner' },
  { joins: 10, leaves: 5, kills: 'leader' },
  { leaves: 6, kills: 'leaver' },
  { leaves: 10, kills: 'command' },
];

interface Site {
  readonly machines: Machines;
  readonly access: Access;
  readonly load: Load;
  /** The numbers of the hosts that are members. */
  readonly hosts: Set<number>;
}

const copyAndStart = (n: number): string => `scp n${n}/* kvorum@db${n}:; ssh root@db${n} systemctl start kvorum`;

/** Deploys one host with TLS, a user and a merging keyspace, and puts it under load. */
async function deploy(t: Test): Promise<Site> {
  const machines = new Machines(projectRoot(), SLOW);
  let load: Load | null = null;
  t.teardown(() => Promise.resolve(load?.close()).finally(() => machines.close()));
  await machines.type(`node ${releasedCli(projectRoot())} init --hosts db1 --cluster shop; cd shop
    echo '  likes: { engine: lww, conflicts: merge }' >> n1/kvorum.yaml
    ${copyAndStart(1)}
    until kvorum status; do sleep 1; done`);
  await machines.follow('docs/deploy.md', '3. Create an administrator');
  await machines.type('scp clients/* ann.password app@web1:');
  const read = (file: string): string => machines.read('web1', file).trim();
  const tls = { ca: read('ca.crt'), cert: read('operator.crt'), key: read('operator.key') };
  const access = { tls, user: 'ann', password: read('ann.password') };
  load = new Load(access, machines.address(1));
  await load.goesOn();
  return { machines, access, load, hosts: new Set([1]) };
}

/** Polls host `n` until `look` finds something. */
function observe<T>(
  { access, machines }: Site,
  n: number,
  what: string,
  look: (client: KvorumClient) => Promise<T | undefined>,
): Promise<T> {
  const client = connect({ ...access, node: `https://${machines.address(n)}:8101` });
  return retryUntil(what, async () => (await look(client)) ?? (await sleep(POLL_MS, undefined)), {
    timeoutMs: PATIENCE_MS,
  })
    .catch(async (cause: unknown) => {
      throw new Error(`${String(cause)}; changes: ${JSON.stringify((await client.members()).changes)}`);
    })
    .finally(() => client.close());
}

/** Resolves to the victim's host in the middle of the change: once the leaver is unready, or the joiner is a learner. */
function victimOf(site: Site, { joins, kills, leaves = 0 }: Step, witness: number): Promise<number> {
  if (kills === 'leaver')
    return observe(site, leaves, 'the departure', async (client) =>
      (await client.health()).ready ? undefined : leaves,
    );
  return observe(site, witness, 'the arrival', async (client) => {
    const { keyspaces, members } = await client.members();
    const leader = keyspaces[0]?.leader ?? null;
    if (leader === null || !members.some(({ id }) => id === `n${joins}`)) return undefined;
    return kills === 'joiner'
      ? joins
      : members.some(({ connected, id }) => id === leader && connected)
        ? Number(leader.slice(1))
        : undefined;
  });
}

function commandOf({ joins, leaves }: Step): string {
  if (joins === undefined) return `kvorum member remove n${leaves}`;
  return `kvorum member ${leaves === undefined ? 'add' : `replace n${leaves}`} --host db${joins}`;
}

async function take(t: Test, site: Site, step: Step): Promise<void> {
  const { hosts, load, machines } = site;
  const { isDead = false, joins, kills, leaves } = step;
  const command = commandOf(step);
  hosts.delete(leaves ?? 0);
  const witness = Math.max(...hosts);
  if (leaves !== undefined && isDead) {
    // A write that only a lost disk has is lost by design.
    await load.exclude(machines.address(leaves));
    await load.replicatedTo(machines.address(witness));
    await machines.type(`ssh root@db${leaves} systemctl kill kvorum`);
  }
  if (kills === 'command') {
    const hasBegun = joins === undefined ? '[ -s progress ]' : `[ -d n${joins} ]`;
    await machines.type(
      `${command} &> progress & until ${hasBegun} || ! kill -0 $!; do sleep 0.01; done; kill -9 $! || true; rm progress`,
    );
  }
  const crash = async (): Promise<void> => {
    if (kills !== 'command') await machines.crash(await victimOf(site, step, witness));
  };
  const typed = machines.type(joins === undefined ? command : `${command}; ${copyAndStart(joins)}`);
  const [output] = await Promise.all([typed, joins === undefined ? crash() : typed.then(crash)]);
  if (isDead) t.matchStrict(output, new RegExp(`discards any writes to likes that only n${leaves} has`));
  else t.notMatch(output, /are discarded|will be lost/);
  if (joins !== undefined) {
    hosts.add(joins);
    load.include(machines.address(joins));
  }
  const progress = await machines.type('kvorum member list --wait -o json > members; scp members app@web1:');
  t.comment(output, progress);
  if (leaves !== undefined && !isDead) {
    await machines.type(`ssh root@db${leaves} systemctl kill kvorum`);
    await load.exclude(machines.address(leaves));
  }
  await load.goesOn();
  const { members } = JSON.parse(machines.read('web1', 'members')) as MembersView;
  t.strictSame(
    new Set(members.flatMap(({ id, role }) => (role === 'removed' ? [] : `${id} ${role.replace('leader', 'voter')}`))),
    new Set([...hosts].map((n) => `n${n} voter`)),
    `${command}, with a kill of the ${kills}`,
  );
  for (const n of hosts)
    await observe(site, n, `n${n} ready`, async (client) => (await client.health()).ready || undefined);
}

async function check(t: Test, { hosts, load, machines }: Site): Promise<void> {
  t.strictSame(await load.finish(), [], `all ${load.jobs.length} acknowledged jobs are completed`);
  const { acknowledged, sent } = load.increments;
  for (const n of hosts) {
    const counter = await load.replicatedTo(machines.address(n));
    t.ok(
      counter <= sent,
      `n${n} has all ${load.keys.length} keys, and ${counter} increments of ${acknowledged} to ${sent}`,
    );
  }
  const { findings } = JSON.parse(await machines.type('kvorum doctor -o json || true')) as { findings: Finding[] };
  t.strictSame(
    findings.filter(({ finding }) => !OF_SPEED.test(finding)),
    [],
  );
  t.matchStrict(
    await machines.type('rm -r n10; kvorum init --add --hosts db11'),
    /^n11 {2}for/m,
    'no id was skipped, or is reissued',
  );
}

t.test(
  'one host grows to five, every host is replaced, and the cluster shrinks to three',
  { timeout: 1_500_000 },
  async (t) => {
    const site = await deploy(t);
    for (const step of STEPS) await take(t, site, step);
    await check(t, site);
  },
);
