import { join } from 'node:path';
import t from 'tap';
import { run, Server, type Outcome } from '../cli/program.js';
import { requireFreePorts } from '../fixtures/ports.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { until } from '../fixtures/until.js';

/**
 * The document of the store with Lamport clocks and last-writer-wins: its scenarios with its client's commands, against its
 * nodes A, B and C on 8000 to 8002. Each node is a process of its own. About fifteen seconds.
 */
const IDS = ['A', 'B', 'C'] as const;
type Id = (typeof IDS)[number];
const PORTS = [6000, 6001, 6002, 7000, 7001, 7002, 8000, 8001, 8002];

interface Shown {
  readonly value?: string;
  readonly version?: string;
}

interface Status {
  readonly id: string;
  readonly keyspaces: readonly {
    readonly clock: number;
    readonly keys: number;
    readonly state: string;
    readonly peers: readonly { readonly id: string; readonly alive: boolean; readonly lag: number }[];
  }[];
}

function address(node: Id): string {
  return `http://127.0.0.1:${8000 + IDS.indexOf(node)}`;
}

function client(node: Id, line: string): Promise<Outcome> {
  return run(['--node', address(node), ...line.split(' ')]);
}

async function shown(node: Id, key: string): Promise<Shown> {
  const { exit, stdout } = await client(node, `get ${key} -o json`);
  return exit === 0 ? (JSON.parse(stdout) as Shown) : {};
}

async function statusOf(node: Id): Promise<Status> {
  return JSON.parse((await client(node, 'status -o json')).stdout) as Status;
}

t.test('the document of the store with Lamport clocks', async (t) => {
  await requireFreePorts(PORTS);
  const dataDir = join(testDirectory(t), 'data');
  const start = (id: Id): Server => new Server(['configs/lww.yaml', '--data-dir', dataDir, `--replica=${id}`]);
  const processes = new Map(IDS.map((id) => [id, start(id)]));
  t.teardown(() => Promise.all([...processes.values()].map((process) => process.kill())));
  await Promise.all([...processes.values()].map((process) => process.ready()));

  // Basic functionality: PUT to A, GET from B, STATUS from C.
  t.matchStrict(await client('A', 'put x 1'), { exit: 0, stdout: /^created \(version \d+@A~/ });
  await until('x is at B', async () => (await client('B', 'get x')).stdout === '1\n');
  await until('and at C', async () => (await statusOf('C')).keyspaces[0]?.keys === 1);
  const { id, keyspaces } = await statusOf('C');
  t.equal(id, 'C');
  t.hasStrict(keyspaces[0], { state: 'ready', keys: 1, peers: [{ id: 'A', alive: true }, { id: 'B' }] });
  t.ok((keyspaces[0]?.clock ?? 0) >= 1, 'the clock of C is above that of the write at A');
  const table = await client('C', 'status --details');
  t.matchStrict(table.stdout, /^replica C /);
  t.matchStrict(table.stdout, /keyspace +engine +state +clock +keys/);
  t.matchStrict(table.stdout, /default +A +yes/, 'its peers');

  // Scenario B: concurrent writes to one key.
  const writes = await Promise.all([client('A', 'put z 1 -o json'), client('B', 'put z 2 -o json')]);
  const versions = writes.map(({ stdout }) => (JSON.parse(stdout) as Required<Shown>).version);
  const stamps = versions.map((version) => version.split('@') as [string, string]);
  const [[one, a], [two, b]] = stamps as [[string, string], [string, string]];
  const winner = Number(one) === Number(two) ? (a > b ? '1' : '2') : Number(one) > Number(two) ? '1' : '2';
  await until('all three have one winner', async () => {
    const values = await Promise.all(IDS.map((node) => shown(node, 'z')));
    return values.every(({ value, version }) => value === winner && version === versions[Number(winner) - 1]);
  });
  t.pass(`the write with the later Lamport timestamp won everywhere: z = ${winner}`);

  // Scenario: C is stopped, A and B go on, C comes back and catches up without a further write.
  await processes.get('C')?.kill();
  t.matchStrict(await client('A', 'put k 10'), { exit: 0 });
  t.matchStrict(await client('B', 'put m 20'), { exit: 0 });
  t.matchStrict(await client('C', 'get k'), { exit: 4 }, 'no replica answers');
  processes.set('C', await start('C').ready());
  await until('C has k and m', async () => {
    const values = await Promise.all([shown('C', 'k'), shown('C', 'm')]);
    return values[0]?.value === '10' && values[1]?.value === '20';
  });
  t.hasStrict(await client('C', 'get x'), { stdout: '1\n' }, 'and what it had before');

  t.matchStrict(await client('C', 'del x'), { exit: 0, stdout: /^deleted/ });
  await until('deletes travel, too', async () => (await client('A', 'get x')).exit === 7);
  t.matchStrict(await client('A', 'cas x 1 2'), { exit: 2, stderr: /unsupported_by_engine/ });
});
