// The web page in Chromium. All tests share one browser and one cluster, and run in order: the last one creates users.
import type { Locator, Page } from 'playwright-core';
import t, { type Test } from 'tap';
import type { Answer } from '../cluster/status.js';
import { accessibilityProblems, launchBrowser, NARROW, openPage, overflows, WIDE } from '../fixtures/browser.js';
import { IS_LONG } from '../fixtures/effort.js';
import { exactly } from '../fixtures/patterns.js';
import { talkTo } from '../fixtures/redis-connections.js';
import { retryUntil, until } from '../fixtures/until.js';
import { LARGE, startMockReplica, viewOf } from './mock-replica.js';
import { startPageCluster, unrefused } from './page-cluster.js';

const browser = await launchBrowser();
const cluster = await startPageCluster(t);
t.teardown(() => browser.close());

const PASSWORD = 'correct hörse';

function open(t: Test, fragment: string, replica = 'n1'): Promise<Page> {
  return openPage(t, browser, `${cluster.url(replica)}/#/${fragment}`);
}

function ask(method: string, path: string, body?: unknown, headers?: object): Promise<Answer> {
  return unrefused(() => cluster.ask('n1', method, path, body, headers));
}

function card(page: Page, name: string): Locator {
  return page.getByRole('region', { name, exact: true });
}

function sees(within: Page | Locator, text: string | RegExp): Promise<void> {
  return within.getByText(text).first().waitFor();
}

function click(within: Page | Locator, name: string, role: 'button' | 'link' = 'button'): Promise<void> {
  return within.getByRole(role, { name, exact: true }).click();
}

function valueField(page: Page): Locator {
  return page.getByLabel('Value', { exact: true });
}

/** Saves the editor, and waits for the confirmation. */
async function save(page: Page): Promise<void> {
  await click(page, 'Save');
  await sees(page, 'Saved');
}

function presentValue(page: Page): Promise<string> {
  return page.getByLabel('Present value').inputValue();
}

/** Waits until the editor shows a value. */
async function showsValue(page: Page, value: string): Promise<void> {
  await until(`the value ${value}`, async () => (await valueField(page).inputValue()) === value);
}

async function command(...words: readonly (string | number)[]): Promise<void> {
  await ask('POST', '/commands', { command: words });
}

async function stored(path: string): Promise<Readonly<Record<string, unknown>>> {
  return (await ask('GET', path)).body;
}

/** Checks the page as it is now with axe-core: wide and light, then narrow and dark. */
async function audit(t: Test, page: Page, what: string): Promise<void> {
  t.strictSame(await accessibilityProblems(page), [], `${what}, wide and light`);
  await page.setViewportSize(NARROW);
  await page.emulateMedia({ colorScheme: 'dark' });
  await page.getByRole('button', { name: 'Light theme' }).or(page.locator('[data-theme=dark] .sign-in')).waitFor();
  await page.evaluate('new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))');
  t.strictSame(await accessibilityProblems(page), [], `${what}, narrow and dark`);
  t.notOk(await overflows(page), `${what} fits a phone`);
  await page.setViewportSize(WIDE);
  await page.emulateMedia({ colorScheme: 'light' });
}

if (IS_LONG) {
  t.test('the overview, the keyspaces and the API reference, fed by one stream', async (t) => {
    const page = await open(t, '');
    const diagram = card(page, 'Replicas and links');
    await diagram.getByRole('button', { name: /^n\d Leader/ }).waitFor();
    const requests: string[] = [];
    page.on('request', (request) => requests.push(request.url()));
    await sees(card(page, 'Recent events'), 'became leader of default');
    await page.getByLabel('Roles in').selectOption('likes');
    await diagram.getByRole('button', { name: /^n2 Member.*in us-east/ }).click();
    await sees(page.getByRole('group', { name: 'Replica n2' }), cluster.url('n2'));
    const charted = sees(card(page, 'Latency'), /p99 [\d.]+ m?s/).then(() => true);
    do await ask('GET', '/kv/absent');
    while (!(await Promise.race([charted, page.waitForTimeout(100)])));
    t.strictSame(
      requests.filter((url) => !/\/(admin\/live|ui\/icon\.svg)$/.test(url)),
      [],
      'the page does not poll',
    );
    await audit(t, page, 'the overview');

    await click(page, 'Keyspaces', 'link');
    await click(page, 'orders', 'link');
    const partitions = card(page, 'Partitions of orders');
    await partitions.locator('.members .leader').nth(3).waitFor();
    await audit(t, page, 'the keyspaces');
    await page.getByLabel('Only unhealthy').check();
    await sees(partitions, 'All partitions are healthy');
    await click(page, 'Browse keys', 'link');
    await sees(card(page, 'Keys of orders'), 'This keyspace is empty');

    await page.getByRole('link', { name: 'API' }).press('Enter');
    await page.getByLabel('Filter routes').fill('no such route');
    await sees(page, 'No route matches');
    await page.getByLabel('Filter routes').fill('put /kv/{key}');
    await page.locator('summary').first().press('Enter');
    await sees(page, `curl -X PUT '${cluster.url('n1')}/kv/KEY'`);
    await sees(page, 'If-None-Match');
    await audit(t, page, 'the API reference');

    await click(page, 'Dark theme');
    await page.reload();
    await page.getByRole('button', { name: 'Light theme' }).waitFor();
    await sees(page, 'Keys and values');
    await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    t.equal(await page.evaluate('document.activeElement.tagName'), 'MAIN', 'the first control skips the navigation');
  });
}

t.test('keys are listed by prefix and in pages, edited with a revision check, and followed', async (t) => {
  const entries = Array.from({ length: 60 }, (_, at) => ({ key: `user:${100 + at}`, value: `v${at}` }));
  await ask('POST', '/kv/mput', { entries });
  const page = await open(t, 'keys');
  await click(page, 'user:', 'link');
  await page.waitForURL(/prefix=user/);
  await sees(page, /Page 1: 50 of (at least )?\d+ keys/);
  await click(page, 'Next page');
  await sees(page, 'user:159');
  await click(page, 'Previous page');
  await sees(page, 'user:100');
  await page.getByLabel('Prefix', { exact: true }).fill('note');
  await sees(page, 'No key has this prefix');

  await click(page, 'New key');
  await page.getByRole('textbox', { name: 'Key' }).fill('note/1');
  await valueField(page).fill('first');
  await page.getByLabel('Time to live in seconds').fill('soon');
  await page.keyboard.press('Enter');
  await sees(page, 'a positive number of seconds');
  await page.getByLabel('Time to live in seconds').fill('7200');
  await save(page);
  t.matchStrict(await stored('/kv/note%2F1'), { value: exactly('first'), expires_at_ms: Number });
  await sees(card(page, 'Keys of default'), /^(1 h 5\d min|2 h)/);

  await valueField(page).fill('mine');
  await ask('PUT', '/kv/note%2F1', { value: 'theirs', ttl_ms: 7_200_000 });
  await click(page, 'Save');
  await sees(page, 'Nothing was written');
  t.equal(await presentValue(page), 'theirs');
  t.hasStrict(await stored('/kv/note%2F1'), { value: 'theirs' }, 'a conflict writes nothing');
  await audit(t, page, 'the editor with a conflict');
  await click(page, 'Keep my edits');
  await save(page);
  t.matchStrict(
    await stored('/kv/note%2F1'),
    { value: exactly('mine'), expires_at_ms: Number },
    'the time to live is kept',
  );
  await page.getByLabel('Remove the time to live').check();
  await ask('PUT', '/kv/note%2F1', { value: 'theirs again', ttl_ms: 7_200_000 });
  await click(page, 'Save');
  await click(page, 'Keep my edits');
  await save(page);
  const { expires_at_ms: expiresAtMs, value } = await stored('/kv/note%2F1');
  t.strictSame([value, expiresAtMs], ['theirs again', undefined], 'an edit of the time to live leaves the value alone');

  await valueField(page).fill('unwanted');
  await ask('PUT', '/kv/note%2F1', { value: 'newest' });
  await click(page, 'Delete');
  await click(page, 'Delete for good');
  await click(page, 'Discard my edits');
  await showsValue(page, 'newest');
  await click(page, 'Delete');
  await click(page, 'Delete for good');
  await sees(page, 'Deleted note/1');
  t.hasStrict(await stored('/kv/note%2F1'), { code: 'key_not_found' });

  await click(page, 'Follow changes');
  await sees(card(page, 'Changes'), 'Following');
  await ask('PUT', '/kv/note%2F2', { value: 'followed' });
  await sees(card(page, 'Changes'), 'put note/2 followed');
  await sees(card(page, 'Keys of default'), 'followed');
  await ask('PUT', '/kv/note%2F2', { value: 'brief', ttl_ms: 1 });
  await sees(card(page, 'Changes'), 'expire note/2');
});

t.test('no edit or expiry is lost, and no newer value is deleted, unawares', async (t) => {
  await command('SET', 'draft:a', 'first', 'EX', 7200);
  await command('SET', 'draft:b', 'other');
  const deadline = (await stored('/kv/draft:a'))['expires_at_ms'];
  const page = await open(t, 'keys?prefix=draft:&key=draft:a');
  const leaves = (): Promise<boolean> =>
    page.evaluate('dispatchEvent(new Event("beforeunload", { cancelable: true }))');
  await valueField(page).fill('mine');
  for (const leave of [
    () => page.getByLabel('Prefix', { exact: true }).fill('draft'),
    () => click(page, 'draft:b', 'link'),
    () => click(page, 'Overview', 'link').then(() => click(page, 'Keys', 'link')),
  ]) {
    await leave();
    await sees(page, 'Your edits of “draft:a” in default are not saved');
    await click(page, 'Continue editing', 'link');
    await showsValue(page, 'mine');
  }
  t.notOk(await leaves(), 'the browser asks before it closes the tab');
  await save(page);
  t.ok(await leaves());
  t.hasStrict(await stored('/kv/draft:a'), { value: 'mine', expires_at_ms: deadline }, 'the same deadline');

  const long = JSON.stringify({ items: Array.from({ length: 100 }, (_, at) => at) });
  await valueField(page).fill('late');
  await command('SET', 'draft:a', long, 'KEEPTTL');
  await sees(page, 'The key was changed meanwhile');
  t.equal(await presentValue(page), long, 'the whole value can be compared');
  await click(page, 'Keep my edits');
  await command('PEXPIRE', 'draft:a', 1);
  await sees(page, 'The key has expired');
  await click(page, 'Keep my edits');
  await click(page, 'Save');
  await sees(page, 'The key had a time to live');
  t.hasStrict(await stored('/kv/draft:a'), { code: 'key_not_found' });
  await page.getByLabel('Remove the time to live').check();
  await save(page);

  await click(page, 'Delete');
  await command('SET', 'draft:a', 'newer');
  await showsValue(page, 'newer');
  await sees(page, 'The key has changed since you saved it');
  await click(page, 'Delete for good');
  await sees(page, 'Nothing was written or deleted');
  t.hasStrict(await stored('/kv/draft:a'), { value: 'newer' });
});

if (IS_LONG) {
  t.test('keys are current, or marked as old', async (t) => {
    await ask('POST', '/kv/mput', {
      entries: Array.from({ length: 52 }, (_, at) => ({ key: `view:${10 + at}`, value: '' })),
    });
    await command('ZADD', 'view:00', '1736000000000123456', 'member');
    const page = await open(t, 'keys?prefix=view:&key=view:61');
    const failed: string[] = [];
    page.on('response', (response) => response.status() >= 400 && failed.push(response.url()));
    const list = card(page, 'Keys of default');
    await sees(list, '50 of 53 keys');
    await command('SET', 'view:61', 'unlisted', 'EX', 100_000);
    await showsValue(page, 'unlisted');
    await command('DEL', 'view:60');
    await sees(list, /^As of \d/);
    await sees(list, 'of 53 keys, counted at');
    await click(page, 'Refresh');
    await sees(list, '50 of 52 keys');
    await command('EXPIRE', 'view:61', 1000);
    await sees(card(page, 'Key'), /in 16 min/);
    await command('PEXPIRE', 'view:61', 1);
    await sees(card(page, 'Key'), 'The key has expired');
    await click(page, 'view:00', 'link');
    await sees(page.getByRole('table', { name: 'Elements' }), '1736000000000123392');
    t.strictSame(failed, [], 'the page causes no failed request');
  });

  t.test('a failed listing recovers, a passed expiry is read again, and a lost stream is marked', async (t) => {
    const mock = await startMockReplica();
    t.teardown(() => mock.close());
    const view = viewOf({ regions: ['eu'], replicasPerRegion: 3, partitions: { default: 1 } });
    const pass = (seconds: number): void => mock.show({ ...view, time_ms: view.time_ms + 1000 * seconds });
    const page = await openPage(t, browser, `${mock.url}#/keys`);
    pass(0);
    await sees(page, 'There is no leader');
    const lock = { key: 'lock', value: '', revision: 1, expires_at_ms: view.time_ms + 3000 };
    await page.route(/\/kv\?/, (route) => route.fulfill({ json: { items: [lock], next_cursor: null } }));
    pass(1);
    await sees(page, '2 s');
    lock.expires_at_ms += 1_000_000;
    pass(4);
    await sees(page, '16 min');

    await click(page, 'Overview', 'link');
    await sees(page, 'All is well');
    await sees(page, 'No archive is known');
    const archive = {
      target: '/srv/archive',
      restorable_to_ms: view.time_ms,
      lag_ms: 0,
      is_running: false,
      trouble: null,
    };
    const election = {
      at_ms: 0,
      level: 'info',
      replicas: ['n1'],
      message: 'became leader of orders',
      detail: null,
      count: 3,
    } as const;
    mock.show({ ...view, archives: [archive], events: [election] });
    await sees(page, 'An archiver is silent');
    await sees(page, 'leader of orders 3 elections');
    mock.close();
    await sees(page, /^As of \d/);
    t.equal(await page.evaluate('getComputedStyle(document.querySelector(".stats")).filter'), 'grayscale(1)');
  });
}

t.test('markup and odd bytes stay text, and survive an edit', async (t) => {
  const markup = '<img src=x onerror=alert(1)><script>alert(2)</script>';
  const odd = Buffer.from([0xef, 0xbb, 0xbf, 0x0d, 0x0a, 0x00, 0x5c, 0xff]).toString('base64');
  const entries = [
    { key: markup, value: markup },
    { key_base64: '/wAvJSM/', value_base64: odd },
    { key: '..', value: 'dots' },
  ];
  await ask('POST', '/keyspaces/feed/kv/mput', { entries });
  const page = await open(t, 'keys?keyspace=feed');
  await click(page, markup, 'link');
  t.equal(await valueField(page).inputValue(), markup);
  t.equal(await page.locator('main img, main script').count(), 0);
  await click(page, 'Close');

  await click(page, '\\xff\\x00/%#?', 'link');
  t.equal(await valueField(page).inputValue(), '\\xef\\xbb\\xbf\\x0d\\x0a\\x00\\\\\\xff');
  t.ok(await page.getByRole('button', { name: 'Text' }).isDisabled());
  await click(page, 'Hex');
  await valueField(page).fill('f');
  await click(page, 'Save');
  await sees(page, 'The value is not hex');
  await valueField(page).fill('ef bb bf 0d 0a 00 5c ff 21');
  await click(page, 'Escaped');
  await save(page);
  t.hasStrict(await stored('/keyspaces/feed/kv/%FF%00%2F%25%23%3F'), { value_base64: '77u/DQoAXP8h' });
  await click(page, 'Close');

  await click(page, '..', 'link');
  await valueField(page).fill('edited');
  await save(page);
  t.hasStrict(await stored('/keyspaces/feed/kv?prefix=..'), { items: [{ key: '..', value: 'edited' }] });
});

t.test('leases are shown as such, and are broken only after a question', async (t) => {
  const lease = async (key: string, body: object): Promise<Readonly<Record<string, unknown>>> =>
    retryUntil('the feature level', async () => {
      const answer = await ask('POST', `/kv/${encodeURIComponent(key)}/lease`, {
        value: 'v',
        ttl_ms: 600_000,
        ...body,
      });
      return answer.status === 201 ? answer.body : undefined;
    });
  const lock = await lease('held:lock:{a}:~', { queued: true });
  const path = `/kv/${encodeURIComponent(String(lock['key']))}`;
  await lease('held:election:{a}:~', { queued: true });
  const service = await lease('held:service', {});
  const renew = (ttlMs: number): Promise<Answer> =>
    ask('POST', '/kv/renew', { entries: [{ key: 'held:service', revision: service['revision'], ttl_ms: ttlMs }] });
  const page = await open(t, 'keys?prefix=held:');
  for (const kind of ['Lock', 'Election', 'Registration'])
    await page.getByRole('row', { name: new RegExp(`${kind} v .* renewing`) }).waitFor();

  await click(page, String(lock['key']), 'link');
  await click(page, 'Delete');
  await sees(page, 'Break this lock?');
  await audit(t, page, 'the question');
  await click(page, 'Cancel');
  await click(page, 'Save');
  await click(page, 'Cancel');
  t.hasStrict(await stored(path), { revision: lock['revision'], lease: 'lock' });
  await click(page, 'Delete');
  await click(page, 'Break and delete');
  await sees(page, 'Deleted held:lock');
  t.hasStrict(await stored(path), { code: 'key_not_found' });

  await click(page, 'held:service', 'link');
  await valueField(page).fill('edited');
  await renew(7_200_000);
  await click(page, 'Save');
  await sees(page, 'Break this registration?');
  await click(page, 'Break and save');
  await sees(page, 'Saved');
  const saved = await stored('/kv/held:service');
  t.equal(saved['value'], 'edited');
  t.ok(Number(saved['expires_at_ms']) > Date.now() + 3_600_000, 'the key keeps the expiry of its last renewal');
});

t.test('undeclared databases are listed by number, and browsed', async (t) => {
  for (const database of [9, 7]) await ask('PUT', `/keyspaces/default.${database}/kv/in:${database}`, { value: 'x' });
  const page = await open(t, 'keyspaces');
  const rows = card(page, 'All keyspaces').getByRole('row', { name: /^default/ });
  await rows.nth(2).waitFor();
  t.strictSame(await rows.locator('td:nth-child(2)').allTextContents(), ['0', '7', '9']);
  await click(page, 'default.7', 'link');
  await click(page, 'Browse keys', 'link');
  await sees(card(page, 'Keys of default.7'), 'in:7');
  t.equal(await page.locator('option[value="default.7"]').textContent(), 'default.7 (db 7, raft)');
});

if (IS_LONG) {
  t.test('collections are listed with type and length, shown in pages as text, and deleted', async (t) => {
    const markup = '<img src=x onerror=alert(1)>';
    const commands = [
      ['HSET', 'queue:job', markup, { base64: '/wA=' }, 'data', 'x'.repeat(500)],
      ['HEXPIRE', 'queue:job', '3600', 'FIELDS', '1', 'data'],
      ['RPUSH', 'queue:wait', ...Array.from({ length: 60 }, (_, at) => `job-${at}`)],
    ];
    await ask('POST', '/commands', { commands });
    const page = await open(t, 'keys?keyspace=default&prefix=queue:');
    await sees(page, '60 elements');
    await click(page, 'queue:job', 'link');
    const elements = page.getByRole('table', { name: 'Elements' });
    await sees(elements, markup);
    await sees(elements, '\\xff\\x00');
    await sees(elements, 'Expires in');
    const isClipped = '[...document.querySelectorAll(".expiry")].some((cell) => cell.scrollWidth > cell.clientWidth)';
    t.notOk(await page.evaluate(isClipped), 'times to live fit their column');
    t.equal(await page.locator('main img').count(), 0);
    await audit(t, page, 'a hash');
    await click(page, 'queue:wait', 'link');
    await sees(elements, 'job-49');
    await click(card(page, 'Key'), 'Next page');
    await sees(elements, 'job-59');
    await click(page, 'Delete');
    await click(page, 'Delete for good');
    await sees(page, 'Deleted queue:wait');
    t.hasStrict(await stored('/kv/queue:wait'), { code: 'key_not_found' });
  });

  t.test('siblings are merged, and a leaderless keyspace is followed', async (t) => {
    for (const value of ['bread', 'milk']) await ask('PUT', '/keyspaces/carts/kv/cart', { value });
    const page = await open(t, 'keys?keyspace=carts&key=cart');
    await sees(page, '2 concurrent values');
    await page.getByRole('listitem').filter({ hasText: 'bread' }).getByRole('button').click();
    await save(page);
    const { siblings = [{}], value } = await stored('/keyspaces/carts/kv/cart');
    t.strictSame([value, (siblings as unknown[]).length], ['bread', 1]);

    await page.getByLabel('Keyspace').selectOption('likes');
    await sees(page, 'This keyspace is empty');
    await ask('PUT', '/keyspaces/likes/kv/post', { value: '1' });
    await click(page, 'Refresh');
    await click(page, 'post', 'link');
    await valueField(page).fill('mine');
    await click(page, 'Follow changes');
    await ask('PUT', '/keyspaces/likes/kv/post', { value: '2' });
    await sees(card(page, 'Changes'), 'put post 2');
    await click(page, 'Save');
    await sees(page, 'The key was changed meanwhile');
    await page.getByLabel('Reads').selectOption({ label: 'local copy, may be stale' });
    await sees(card(page, 'Keys of likes'), '1 key');
  });

  t.test('a merging keyspace is browsed, followed and edited', async (t) => {
    const remote = await talkTo(t, cluster, 'n2', 'SELECT votes');
    const page = await open(t, 'keys?keyspace=votes');
    await click(page, 'Follow changes');
    await remote('INCRBY total 41', 'HINCRBY poll tea 700');
    await click(page, 'poll', 'link');
    await sees(page.getByRole('table', { name: 'Elements' }), '700');
    await remote('HINCRBY poll tea 77');
    await sees(card(page, 'Changes'), 'update poll hash, 1 field');
    await sees(page.getByRole('table', { name: 'Elements' }), '777');
    await click(page, 'total', 'link');
    await valueField(page).fill('0');
    await save(page);
    t.equal((await stored('/keyspaces/votes/kv/total'))['value'], '0');
  });

  t.test('a dead leader and its successor are shown, and the page outlives its own replica', async (t) => {
    const victim = await cluster.agreedLeader();
    const own = cluster.ids.findLast((id) => id !== victim) ?? '';
    const page = await open(t, 'overview', own);
    const diagram = card(page, 'Replicas and links');
    await diagram.getByRole('button', { name: /^n\d Leader/ }).waitFor();
    await cluster.kill(victim);
    await diagram.getByRole('button', { name: `${victim} Down` }).waitFor();
    await diagram.getByRole('button', { name: /^n\d Leader/ }).waitFor();
    await sees(card(page, 'Findings'), `${victim} no_answer`);
    await sees(card(page, 'Recent events'), `lost the link to ${victim}`);
    await cluster.kill(own);
    await sees(page, `The connection to ${own} is lost`);
    t.strictSame(await accessibilityProblems(page), []);
    await Promise.all([cluster.start(own), cluster.start(victim)]);
    await sees(page, 'All ready');
    await sees(page, `Live from ${own}`);
    await page.getByText(`The connection to ${own} is lost`).waitFor({ state: 'detached' });
  });

  t.test('the page says up to when the cluster can be restored, also without a majority', async (t) => {
    const toMs = Date.now() - 600_000;
    await ask('POST', '/admin/archive/report', {
      target: '/srv/a',
      writer: 'w',
      reports: 0,
      restorable_to_ms: toMs,
      last: true,
    });
    const page = await open(t, 'overview');
    await sees(card(page, 'Findings'), 'KVORUM_TOKEN of a user with the role backup');
    await Promise.all([cluster.kill('n2'), cluster.kill('n3')]);
    await sees(page, /groups unavailable/);
    await card(page, 'Findings').getByText('archive_behind').waitFor({ state: 'detached' });
    const time = new Date(toMs).toLocaleTimeString('en-GB');
    await sees(card(page, 'Archives'), `Restorable up to ${time}`);
    await audit(t, page, 'an archive');
    await Promise.all([cluster.start('n2'), cluster.start('n3')]);
    await cluster.ready();
    await cluster.client('n1').forgetArchive('/srv/a');
    await sees(page, 'No archive is known');
  });

  t.test('broken links, splits, moves and a large cluster', async (t) => {
    const mock = await startMockReplica();
    t.teardown(() => mock.close());
    const page = await openPage(t, browser, mock.url);
    await sees(page, 'Connecting to the cluster');
    mock.show(
      viewOf({ regions: ['eu', 'us', 'ap'], replicasPerRegion: 2, partitions: { default: 1 }, isolated: 'ap' }),
    );
    await sees(page, 'No link from n5, n6 to n1, n2, n3, n4');
    t.equal(await page.locator('.ring .link.broken').count(), 8);

    const large = viewOf({ ...LARGE, down: ['n3'], isolated: 'ap-south' });
    const changing = {
      split: { holds_writes: true, waits_for: ['n3'] },
      moves: [{ partition: 4, from: 'n2', to: 'n9', arrived: false }],
      moves_left: 12,
    };
    mock.show({
      ...large,
      keyspaces: large.keyspaces.map((keyspace, at) => (at === 0 ? { ...keyspace, ...changing } : keyspace)),
    });
    await sees(page, 'No link from ap-south to eu-west, us-east, us-west');
    t.equal(await page.locator('.tile').count(), 100);
    t.strictSame(await accessibilityProblems(page), []);
    await click(page, 'Next page');
    await sees(page, '13–24 of 100');
    await click(page, 'Keyspaces', 'link');
    await sees(page, 'Splitting 256 partitions into 512');
    await sees(page, 'Partition 4 from n2 to n9: copying');
    await page.setViewportSize(NARROW);
    t.notOk(await overflows(page));
    await click(page, 'Keys', 'link');
    await sees(page, 'There is no leader');
    await click(page, 'Try again');
    await sees(page, 'the local copy can still be read');
    await page.goto(`${mock.url}#/keys?keyspace=dropped`);
    await sees(page, 'There is no keyspace dropped');
    await click(page, 'Sign in');
    await click(page, 'Cancel');
    await click(page, 'Show all keyspaces', 'link');
    await sees(page, '500 replication groups');
  });
}

t.test('the page acts with the rights of the user who signs in', async (t) => {
  await cluster.ready();
  const page = await open(t, 'keys?keyspace=default');
  await sees(page, 'user:100');
  const root = { authorization: `Basic ${Buffer.from(`root:${PASSWORD}`).toString('base64')}` };
  await ask('POST', '/admin/users', { name: 'root', password: PASSWORD });
  await sees(page, 'Sign in to Kvorum');
  t.equal(await page.getByText('user:100').count(), 0, 'the first user ends the anonymous view');
  await ask(
    'POST',
    '/admin/users',
    { name: 'ann', password: PASSWORD, role: 'read', keyspace: 'default', prefix: 'user:11' },
    root,
  );
  const signIn = async (user: string, secret: string): Promise<void> => {
    await page.getByLabel('User').fill(user);
    await page.getByLabel('Password or token').fill(secret);
    await page.keyboard.press('Enter');
  };
  await signIn('ann', 'wrong');
  await sees(page, 'Wrong user, password or token');
  await audit(t, page, 'the login');
  await signIn('ann', PASSWORD);
  await sees(page, 'You may not list these keys');
  await page.reload();
  await click(page, 'user:11', 'link');
  await click(page, 'user:110', 'link');
  await sees(page, 'You may read this key, but not change it');
  t.ok(await page.getByRole('button', { name: 'New key' }).isDisabled());
  const grant = { role: 'read', keyspace: 'default', prefix: 'user:11' };
  t.hasStrict(await ask('DELETE', '/admin/users/ann/grants', grant, root), { status: 200 });
  await sees(page, 'You may not list these keys');
  await sees(page, 'The key cannot be read');
  t.equal(await valueField(page).count(), 0, 'a revoked grant ends the view of its keys');
  await page.getByLabel('Keyspace').selectOption('orders');
  await sees(page, 'You have no role in this keyspace');
  t.strictSame(await page.context().cookies(), [], 'no request of another site carries the login');
  await click(page, 'Sign out ann');
  await sees(page, 'Sign in to Kvorum');
  t.equal(await page.evaluate('sessionStorage.length'), 0);

  const { id, token } = (await ask('POST', '/admin/tokens', { user: 'ann' }, root)).body;
  await signIn('', `${String(token)} `);
  await sees(page, 'Sign out ann');
  await ask('DELETE', `/admin/tokens/${String(id)}`, undefined, root);
  await sees(page, 'Your login is no longer valid');
});
