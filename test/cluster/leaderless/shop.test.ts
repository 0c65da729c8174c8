import { deepStrictEqual } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import { loadTopology } from '../../../src/config/load.js';
import { LabCluster } from '../../../src/lab/live/cluster.js';
import { CALM } from '../../fixtures/calm.js';
import { projectRoot } from '../../fixtures/project-root.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { PATIENCE_MS, retryUntil } from '../../fixtures/until.js';
import { portsBelowEphemeral } from '../ports.js';

/** Each region has one replica, named after it, and one instance of the shop. */
const REGIONS = ['eu', 'us', 'ap'];
const PURCHASES = 20;

async function startCluster(t: Test, keyspace: object): Promise<LabCluster> {
  const ports = await portsBelowEphemeral(3 * REGIONS.length);
  const address = (at: number): string => `127.0.0.1:${ports[at]}`;
  const text = JSON.stringify({
    cluster: 'shop',
    dataDir: join(testDirectory(t), 'data'),
    replicas: REGIONS.map((id, at) => ({
      id,
      region: id,
      peer: address(at),
      http: address(3 + at),
      redis: address(6 + at),
    })),
    keyspaces: { default: { conflicts: 'merge', ...keyspace } },
    network: { regionDelayMs: [20, 20] },
    timing: { ...CALM, requestTimeoutMs: 30_000, diskStallMs: 60_000 },
    repair: { auto: true },
    log: { level: 'error' },
  });
  const cluster = new LabCluster({ topology: loadTopology({ text }).topology, onEvent: () => undefined });
  t.teardown(() => cluster.close());
  await connected(cluster);
  return cluster;
}

/** Resolves when every replica is ready, and reaches all others. */
async function connected(cluster: LabCluster): Promise<void> {
  for (const { http, name: region } of cluster.document().replicas) {
    await retryUntil(
      `readiness of ${region}`,
      async () => {
        const ready = await fetch(`${http}/readyz`);
        const checks = await ready.text();
        if (!ready.ok) throw new Error(checks);
        const read = await cluster.send(region, { method: 'GET', path: '/kv/absent?consistency=all' });
        if (read.error?.code !== 'key_not_found') throw new Error(read.error?.message);
        return true;
      },
      { timeoutMs: 2 * PATIENCE_MS },
    );
  }
}

interface Customer {
  readonly name: string;
  readonly cookie: string;
  /** The totals of the acknowledged requests. */
  readonly cart: Map<string, number>;
  purchases: number;
}

/** The instances of the shop, and the totals that they owe to their customers. */
class Shop {
  readonly #ports: readonly number[];
  readonly #customers: Customer[] = [];

  static async start(t: Test, cluster: LabCluster): Promise<Shop> {
    const redisPorts = cluster.document().replicas.map(({ redis }) => redis.replace(/.*:/, ''));
    const program = join(projectRoot(), 'test/fixtures/shop.mjs');
    const child = spawn(process.execPath, [program, ...redisPorts], { stdio: ['ignore', 'pipe', 'inherit'] });
    t.teardown(() => void child.kill('SIGKILL'));
    const ended = once(child, 'exit').then(() => Promise.reject(new Error('the shop has ended')));
    const [line] = (await Promise.race([once(child.stdout, 'data'), ended])) as unknown[];
    return new Shop(JSON.parse(String(line)) as number[]);
  }

  private constructor(ports: readonly number[]) {
    this.#ports = ports;
  }

  /** Sends a request once, and throws unless it is answered with `status`. */
  async ask(
    region: string,
    cookie: string,
    request: string,
    status = 200,
  ): Promise<{ headers: Headers; text: string }> {
    const [method = '', path] = request.split(' ');
    const url = `http://127.0.0.1:${this.#ports[REGIONS.indexOf(region)]}${path}`;
    const response = await fetch(url, { method, headers: { cookie, connection: 'close' } });
    const text = await response.text();
    if (response.status !== status) throw new Error(`${request} in ${region}: ${response.status} ${text}`);
    return { headers: response.headers, text };
  }

  async logIn(region: string, name: string): Promise<string> {
    const { headers } = await this.ask(region, '', `POST /login/${name}`);
    return assertDefined(headers.get('set-cookie')?.split(';')[0], 'a login sets a cookie');
  }

  /** The first purchase opens the limiter's window with a SET, which concurrent ones would overwrite. */
  async welcome(region: string, name: string): Promise<Customer> {
    const customer = { name, cookie: await this.logIn(region, name), cart: new Map<string, number>(), purchases: 0 };
    this.#customers.push(customer);
    await this.buy(region, customer, 'tea');
    return customer;
  }

  async buy(region: string, customer: Customer, item: string): Promise<void> {
    await this.ask(region, customer.cookie, `POST /cart/${item}`);
    customer.cart.set(item, (customer.cart.get(item) ?? 0) + 1);
    customer.purchases++;
  }

  /** All customers buy in all these regions at once. */
  async rush(regions: readonly string[]): Promise<void> {
    const buyMany = async (region: string, customer: Customer): Promise<void> => {
      for (let at = 0; at < PURCHASES; at++) await this.buy(region, customer, at % 2 === 0 ? 'milk' : `map-${region}`);
    };
    await Promise.all(regions.flatMap((region) => this.#customers.map((customer) => buyMany(region, customer))));
  }

  /** Resolves when every region knows every session, and shows the exact totals. */
  async exact(): Promise<void> {
    const leaderboard = this.#customers
      .map(({ name, purchases }) => ({ value: name, score: 10 * purchases }))
      .sort((one, other) => other.score - one.score || other.value.localeCompare(one.value));
    for (const { cart, cookie, name, purchases: requests } of this.#customers) {
      const items = Object.fromEntries([...cart].map(([item, count]) => [item, String(count)]));
      for (const region of REGIONS) {
        await retryUntil(`the exact account of ${name} in ${region}`, async () => {
          const { text } = await this.ask(region, cookie, 'GET /account');
          deepStrictEqual(JSON.parse(text), { cart: items, requests, leaderboard });
          return true;
        });
      }
    }
  }
}

for (const engine of ['lww', 'causal']) {
  t.test(`${engine}: a shop works on both sides of a partition, and its totals are exact afterwards`, async (t) => {
    const cluster = await startCluster(t, { engine });
    const shop = await Shop.start(t, cluster);
    const ann = await shop.welcome('eu', 'ann');
    await shop.ask('eu', ann.cookie, 'POST /coupon');
    const leaving = await shop.logIn('eu', 'dan');
    await shop.welcome('eu', 'bob');
    await shop.exact();

    await cluster.apply({ verb: 'partition', replicas: ['ap'], others: null });
    await shop.rush(REGIONS);
    await shop.ask('eu', ann.cookie, 'DELETE /cart/tea');
    ann.cart.delete('tea');
    await shop.buy('ap', ann, 'tea');
    await shop.ask('eu', leaving, 'POST /logout');
    await shop.ask('ap', leaving, 'GET /account');
    // Each side grants what is left of the limit.
    for (const region of ['eu', 'ap']) {
      for (const status of [200, 200, 429]) await shop.ask(region, ann.cookie, 'POST /coupon', status);
    }
    await shop.welcome('eu', 'cem');
    await shop.welcome('ap', 'eve');

    await cluster.apply({ verb: 'heal' });
    await t.resolves(shop.exact(), 'exact after the partition');
    await t.resolves(shop.ask('us', ann.cookie, 'POST /coupon', 429), 'the limit holds in the third region');
    for (const region of REGIONS) {
      await t.resolves(shop.ask(region, leaving, 'GET /account', 401), 'a concurrent renewal undoes no logout');
    }

    await cluster.apply({ verb: 'wipe', replicas: ['ap'] });
    await cluster.apply({ verb: 'restart', replicas: ['ap'] });
    await Promise.all([shop.rush(['eu', 'us']), connected(cluster)]);
    await shop.exact();
    await shop.rush(REGIONS);
    await t.resolves(shop.exact(), 'exact after the loss of a disk whose writes were replicated');
  });
}

for (const engine of ['lww', 'causal']) {
  t.test(`${engine}: with writes at quorum, the totals survive a disk that is lost during a partition`, async (t) => {
    const cluster = await startCluster(t, { engine, writes: 'quorum' });
    const shop = await Shop.start(t, cluster);
    await shop.welcome('eu', 'ann');
    await shop.welcome('ap', 'bob');
    await shop.exact();
    await shop.rush(REGIONS);

    await cluster.apply({ verb: 'partition', replicas: ['ap'], others: null });
    await shop.rush(['eu', 'us']);
    await cluster.apply({ verb: 'wipe', replicas: ['eu'] });
    await cluster.apply({ verb: 'repair' });
    await connected(cluster);
    await t.resolves(shop.exact(), 'only us had the writes of the partition');
    await shop.rush(REGIONS);
    await t.resolves(shop.exact(), 'the rebuilt replica counts on');
  });
}
