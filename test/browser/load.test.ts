// The view Load in Chromium, with `kvorum top` and the routes behind both. The tests share one cluster, and the last one creates users.
import type { Locator, Page } from 'playwright-core';
import t from 'tap';
import type { LoadView } from '../../src/base/load-view.js';
import { run } from '../cli/program.js';
import { accessibilityProblems, launchBrowser, NARROW, openPage, overflows } from '../fixtures/browser.js';
import { talkTo } from '../fixtures/redis-connections.js';
import { until } from '../fixtures/until.js';
import { startPageCluster, unrefused } from './page-cluster.js';

const browser = await launchBrowser();
const cluster = await startPageCluster(t);
t.teardown(() => browser.close());

const MARKUP = '<img/src=x/onerror=alert(1)>';

function card(page: Page, name: string): Locator {
  return page.getByRole('region', { name, exact: true });
}

/** Repeats `act` until `awaited` has ended. */
async function repeatUntil<Result>(awaited: Promise<Result>, act: () => Promise<unknown>): Promise<Result> {
  const state = { hasEnded: false };
  const result = awaited.finally(() => (state.hasEnded = true));
  while (!state.hasEnded) await act();
  return await result;
}

t.test('an HTTP request counts once, also if it is forwarded', async (t) => {
  await until('the end of sampling', () => cluster.ids.every((id) => !cluster.node(id).router.load.isOn));
  const sample = cluster.client('n1').top({ seconds: 3, by: 'requests' });
  await until('sampling', () => cluster.ids.every((id) => cluster.node(id).router.load.isOn));
  const headers = { 'x-kvorum-client-name': 'web' };
  const answer = await cluster.ask('n2', 'PUT', '/keyspaces/feed/kv/post:1', { value: 'v' }, headers);
  t.equal(answer.status, 201);
  const { clients, keys } = await sample;
  t.hasStrict(clients[0], { name: 'web', protocol: 'http', requests: 1, replicas: ['n2'] });
  t.hasStrict(keys[0], { keyspace: 'feed', key: 'post:1', requests: 1 });
  for (const query of ['top?seconds=0', 'top?seconds=61', 'top?by=size', 'top?limit=65', 'largest-keys?cursor=*'])
    t.equal((await cluster.ask('n1', 'GET', `/admin/${query}`)).status, 400, query);
});

t.test('kvorum top prints one sample, as text or JSON', async (t) => {
  const redis = await talkTo(t, cluster, 'n3', 'CLIENT SETNAME greedy');
  const top = (...args: string[]): ReturnType<typeof run> => run(['top', '--node', cluster.url('n1'), ...args]);
  const [text, json] = await repeatUntil(Promise.all([top(), top('--seconds', '1', '-o', 'json')]), () =>
    redis('GET user:\x1b[2J'),
  );
  t.matchStrict(text.stdout, /^3 of 3 replicas, 2 s, by time: .* greedy \(127[\d.]+\) .* user:\\x1b\[2J +default\n/s);
  t.hasStrict((JSON.parse(json.stdout) as LoadView).clients[0], { name: 'greedy', replicas: ['n3'] });
  t.hasStrict(await top('--seconds', '61'), { exit: 2 });
  t.matchStrict(await redis('SET k v', 'OBJECT FREQ k'), [/OK/, /`kvorum top`/]);
});

t.test('the page shows clients, keys, slow requests and the largest keys as text', async (t) => {
  const redis = await talkTo(t, cluster, 'n2', `CLIENT SETNAME ${MARKUP}`, `SET ${MARKUP} ${'v'.repeat(50_000)}`);
  const members = Array.from({ length: 20_000 }, (_, at) => `member${at}`).join(' ');
  await redis(`SADD zlarge ${members}`, `MSET ${members} ${members.replaceAll('member', 'n')}`);
  const page = await openPage(t, browser, `${cluster.url('n1')}/#/load`);
  const shown = ['Clients', 'Keys', 'Slowest requests'].map((name) =>
    card(page, name).getByText(MARKUP).first().waitFor(),
  );
  await repeatUntil(Promise.all(shown), () => redis('BLPOP jobs:wait 0.05', `GET ${MARKUP}`));
  await page.getByRole('button', { name: 'Pause' }).click();
  await page.getByRole('button', { name: 'Scan' }).click();
  await card(page, 'Largest keys')
    .getByText(/^20,003 keys of default scanned .*, complete$/)
    .waitFor();
  t.strictSame((await card(page, 'Largest keys').locator('bdi').allTextContents()).slice(0, 2), ['zlarge', MARKUP]);
  await until('the end of sampling', () => cluster.ids.every((id) => !cluster.node(id).router.load.isOn));
  t.strictSame(await accessibilityProblems(page), []);
  await page.setViewportSize(NARROW);
  t.equal(await overflows(page), false);
});

t.test('the load is shown to administrators only, and a missing replica is named', async (t) => {
  const login = (user: string): object => ({ authorization: `Basic ${btoa(`${user}:long-password`)}` });
  const create = (name: string, role: string): Promise<unknown> =>
    unrefused(() =>
      cluster.ask('n1', 'POST', '/admin/users', { name, password: 'long-password', role }, login('root')),
    );
  await create('root', 'admin');
  await create('shop', 'write');
  for (const path of ['/admin/top?seconds=1', '/admin/largest-keys']) {
    const answers = [{}, login('shop'), login('root')].map((headers) =>
      cluster.ask('n1', 'GET', path, undefined, headers),
    );
    t.strictSame(
      (await Promise.all(answers)).map(({ status }) => status),
      [401, 403, 200],
    );
  }
  const redis = await talkTo(t, cluster, 'n1', 'AUTH shop long-password');
  t.matchStrict(await redis('HOTKEYS GET', 'HOTKEYS START METRICS 1 CPU'), [/^-NOPERM/, /^-NOPERM/]);
  const page = await openPage(t, browser, `${cluster.url('n1')}/#/load`, { extraHTTPHeaders: { ...login('shop') } });
  await page.getByText('This view needs the role admin').waitFor();
  await cluster.drain('n3');
  const admin = await openPage(t, browser, `${cluster.url('n1')}/#/load`, { extraHTTPHeaders: { ...login('root') } });
  await admin.getByText('n3 did not answer').waitFor();
});
