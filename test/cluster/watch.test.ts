import t from 'tap';
import { connect, type KvorumClient } from '../../src/client/client.js';
import { PATIENCE_MS } from '../fixtures/until.js';
import { launch, leaderOf } from './supervised.js';

const KILLS = 2;
const WRITES_PER_KILL = 20;

/** All values of the key, in the order of their events, up to `last`. */
async function follow(client: KvorumClient, last: string): Promise<string[]> {
  const values: string[] = [];
  for await (const { changes } of client.watch({ key: 'count', from: 1 })) {
    values.push(...changes.map(({ item }) => item?.value ?? 'deleted'));
    if (values.includes(last)) break;
  }
  return values;
}

/** Takes the lock again and again. Who holds it writes its token, as to a resource that refuses tokens of earlier holders. */
async function contend(client: KvorumClient, tokens: number[], signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await using lock = await client.lock('resource');
    await client.put('held', String(lock.token));
    if (!lock.lost.aborted) tokens.push(lock.token);
  }
}

t.test('leaders are killed while clients watch and lock', async (t) => {
  const { cluster, launcher } = await launch(t);
  await launcher.untilServing();
  const urls = cluster.replicas.map(({ http }) => http);
  // Each of them begins with another replica.
  const clients = urls.map((_, at) =>
    connect({ nodes: [...urls.slice(at), ...urls.slice(0, at)], timeoutMs: PATIENCE_MS }),
  );
  t.teardown(() => clients.forEach((client) => client.close()));
  const [writer] = clients as [KvorumClient];
  await writer.put('count', '0');
  const count = KILLS * WRITES_PER_KILL;
  const tokens: number[] = [];
  const done = new AbortController();
  const contending = clients.map((client) => contend(client, tokens, done.signal));
  const watching = clients.map((client) => follow(client, String(count)));
  for (let value = 1; value <= count; value++) {
    if (value % WRITES_PER_KILL === WRITES_PER_KILL / 2) {
      const leader = await leaderOf(launcher);
      await leader.kill();
    }
    await writer.put('count', String(value));
  }
  done.abort();
  await Promise.all(contending);
  t.ok(tokens.length > clients.length);
  t.strictSame(
    tokens,
    [...new Set(tokens)].toSorted((one, other) => one - other),
    'each holder has a higher token',
  );
  const wanted = Array.from({ length: count + 1 }, (_, value) => String(value));
  for (const values of await Promise.all(watching))
    t.strictSame(values, wanted, 'nothing is missed, and nothing comes twice');
  await launcher.untilServing(); // What was killed is started again.
});
