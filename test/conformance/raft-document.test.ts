import { join } from 'node:path';
import t from 'tap';
import { Server } from '../cli/program.js';
import { CALM } from '../fixtures/calm.js';
import { containing } from '../fixtures/patterns.js';
import { requireFreePorts } from '../fixtures/ports.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { retryUntil } from '../fixtures/until.js';

/**
 * The document of the Raft key-value store that this API grew from: its requests as written there, against its ports
 * (8080 to 8082). Each replica is a process of its own, so that one can be killed. About ten seconds.
 */
const IDS = ['node1', 'node2', 'node3'] as const;
const PORTS = [6080, 6081, 6082, 7080, 7081, 7082, 8080, 8081, 8082];
const JSON_BODY = { 'Content-Type': 'application/json' };

interface Answer {
  readonly status: number;
  readonly text: string;
  readonly body: Record<string, unknown>;
}

async function ask(url: string, init?: RequestInit): Promise<Answer> {
  const response = await fetch(url, init);
  const text = await response.text();
  let body: Record<string, unknown> = {};
  if (response.headers.get('content-type')?.includes('json') === true) body = JSON.parse(text) as typeof body;
  return { status: response.status, text, body };
}

function post(url: string, body: string): Promise<Answer> {
  return ask(url, { method: 'POST', headers: JSON_BODY, body });
}

function put(url: string, body: string): Promise<Answer> {
  return ask(url, { method: 'PUT', headers: JSON_BODY, body });
}

/** Asks again until `accept` agrees, as during an election. */
function askUntil(request: () => Promise<Answer>, accept: (answer: Answer) => boolean): Promise<Answer> {
  return retryUntil('the expected answer', async () => {
    const answer = await request();
    if (!accept(answer)) throw new Error(answer.text);
    return answer;
  });
}

interface KeyspaceStatus {
  readonly role: string;
  readonly leader: string | null;
}

function firstKeyspace({ body }: Answer): KeyspaceStatus | undefined {
  return (body['keyspaces'] as KeyspaceStatus[])[0];
}

t.test('the document of the Raft key-value store', async (t) => {
  await requireFreePorts(PORTS);
  const dataDir = join(testDirectory(t), 'data');
  const options = [
    '--data-dir',
    dataDir,
    `--timing-election-timeout-ms=${CALM.electionTimeoutMs.join()}`,
    `--timing-disk-stall-ms=${CALM.diskStallMs}`,
  ];
  const start = (id: string): Server => new Server(['configs/raft.yaml', ...options, `--replica=${id}`]);
  const processes = new Map(IDS.map((id) => [id, start(id)]));
  t.teardown(() => Promise.all([...processes.values()].map((server) => server.kill())));
  await Promise.all([...processes.values()].map((server) => server.ready()));
  // `/healthz` answers before there is a leader.
  for (const port of [8080, 8081, 8082])
    await askUntil(
      () => ask(`http://localhost:${port}/readyz`),
      ({ status }) => status === 200,
    );

  // Test Operations.
  const first = '{"client_id":"cli1","seq":1,"value":"myvalue"}';
  const created = await put('http://localhost:8080/kv/mykey', first);
  t.hasStrict(created, { status: 201, body: { result: 'created', key: 'mykey' } });
  t.hasStrict(await ask('http://localhost:8080/kv/mykey'), { status: 200, body: { key: 'mykey', value: 'myvalue' } });
  t.hasStrict(await ask('http://localhost:8080/status'), { status: 200, body: { id: 'node1', cluster: 'raft' } });
  const batch = '{"client_id":"cli1","seq":2,"entries":[{"key":"a","value":"1"},{"key":"b","value":"2"}]}';
  const batched = await post('http://localhost:8080/kv/mput', batch);
  t.equal(batched.status, 200);
  t.hasStrict(await ask('http://localhost:8080/kv/b'), { body: { value: '2' } });
  t.equal((await ask('http://localhost:8080/healthz')).status, 200);

  // Client Deduplication.
  t.strictSame(
    (await post('http://localhost:8081/kv/mput', batch)).body,
    batched.body,
    'the kept result, on any replica',
  );
  t.hasStrict(await put('http://localhost:8080/kv/mykey', first), { status: 409, body: { code: 'stale_seq' } });
  t.matchStrict(await ask('http://localhost:8080/kv/mykey'), { body: { version: 1 } }, 'nothing was applied twice');

  // Read Policies.
  for (const policy of ['stale', 'readindex']) {
    t.hasStrict(await post('http://localhost:8080/admin/read-policy', `{"policy":"${policy}"}`), {
      status: 200,
      body: { policy },
    });
    t.hasStrict(await ask('http://localhost:8080/kv/mykey'), { body: { value: 'myvalue' } }, policy);
  }
  t.equal((await post('http://localhost:8080/admin/read-policy', '{"policy":"psychic"}')).status, 400);

  // Automatic redirect: every replica takes writes; asked not to forward, a follower says where the leader is.
  for (const port of [8080, 8081, 8082]) {
    t.hasStrict(await put(`http://localhost:${port}/kv/from`, `{"value":"${port}"}`), { body: { key: 'from' } });
    t.hasStrict(
      await ask(`http://localhost:${port}/kv/from`),
      { body: { value: String(port) } },
      'reads its own write',
    );
  }
  const leader = firstKeyspace(await ask('http://localhost:8080/status'))?.leader;
  const at = IDS.findIndex((id) => id === leader);
  const follower = 8080 + ((at + 1) % 3);
  const redirect = await fetch(`http://localhost:${follower}/kv/from?forward=false`, {
    method: 'PUT',
    headers: JSON_BODY,
    body: '{"value":"x"}',
    redirect: 'manual',
  });
  t.equal(redirect.status, 307);
  t.matchStrict(redirect.headers.get('location'), containing(`:${8080 + at}/kv/from`));
  await redirect.arrayBuffer();

  // Fault Tolerance: a single node failure, the leader's.
  await processes.get(IDS[at] ?? 'node1')?.kill();
  const survivor = `http://localhost:${follower}`;
  await askUntil(
    () => put(`${survivor}/kv/after`, '{"client_id":"cli1","seq":3,"value":"survived"}'),
    ({ status }) => status === 201,
  );
  t.hasStrict(await ask(`${survivor}/kv/mykey`), { body: { value: 'myvalue' } }, 'what was acknowledged is there');
  t.not(firstKeyspace(await ask(`${survivor}/status`))?.leader, leader);

  const back = start(String(leader));
  processes.set(IDS[at] ?? 'node1', back);
  await back.ready();
  await askUntil(
    () => ask(`http://localhost:${8080 + at}/kv/after?consistency=stale`),
    ({ body }) => body['value'] === 'survived',
  );
  t.pass('the replica that was killed has caught up');
});
