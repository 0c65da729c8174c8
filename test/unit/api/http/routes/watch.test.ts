import { get, type IncomingMessage } from 'node:http';
import t from 'tap';
import { PartitionedKeyspace } from '../../../../../src/replica/routing/partitioned/keyspace.js';
import type { Keyspace } from '../../../../../src/replica/router.js';
import { FakeKeyspace, type FakeRouter } from '../../../../fixtures/fake-router.js';
import { FakeFeed } from '../../../../fixtures/fake-feed.js';
import { createHttpApp } from '../../../../fixtures/http-app.js';
import { voters } from '../../../../fixtures/membership.js';
import { startHttpServer } from '../../../../fixtures/http-socket.js';
import { exactly } from '../../../../fixtures/patterns.js';
import { until } from '../../../../fixtures/until.js';

type Event = Readonly<Record<string, string>>;

/** Reads event by event. */
class Events {
  readonly response: IncomingMessage;
  #text = '';

  constructor(response: IncomingMessage) {
    this.response = response.setEncoding('utf8');
  }

  /** Null: the stream has ended. */
  async next(): Promise<Event | null> {
    for (;;) {
      const end = this.#text.indexOf('\n\n');
      if (end >= 0) {
        const lines = this.#text.slice(0, end).split('\n');
        this.#text = this.#text.slice(end + 2);
        return Object.fromEntries(lines.map((line) => line.split(/: (.*)/s).slice(0, 2)));
      }
      const piece = this.response.read() as string | null;
      if (piece !== null) this.#text += piece;
      else if (this.response.readableEnded) return null;
      else {
        await new Promise<void>((resolve) => {
          const done = (): void => {
            this.response.off('readable', done).off('end', done);
            resolve();
          };
          this.response.on('readable', done).on('end', done);
        });
      }
    }
  }
}

function open(url: string, headers: Record<string, string> = {}): Promise<Events> {
  return new Promise((resolve, reject) => {
    get(url, { headers, agent: false }, (response) => resolve(new Events(response))).on('error', reject);
  });
}

function feedOf(router: FakeRouter): FakeFeed {
  const feed = new FakeFeed();
  router.defaultKeyspace.feed = feed;
  return feed;
}

t.test('events of a prefix, which go on behind the last id', async (t) => {
  const { router, server, url } = await startHttpServer(t);
  const feed = feedOf(router);
  feed.put('b');
  const events = await open(`${url}/watch?prefix=a`);
  t.hasStrict(events.response.headers, { 'content-type': 'text/event-stream', 'x-kvorum-served-by': 'n1' });
  t.strictSame(await events.next(), { retry: '500', event: 'progress', id: '1@.0.1', data: '{"revision":1}' });
  feed.apply({
    operations: [
      { op: 'put', key: 'a', value: Buffer.from('1') },
      { op: 'put', key: 'ab', value: Buffer.of(255) },
      { op: 'put', key: 'b', value: Buffer.from('1') },
    ],
  });
  feed.apply({ operations: [{ op: 'delete', key: 'a' }] });
  const put = await events.next();
  t.equal(put?.['id'], '2@.0.1');
  t.strictSame(JSON.parse(put?.['data'] ?? ''), {
    revision: 2,
    changes: [
      { type: 'put', key: 'a', value: '1', revision: 2, create_revision: 2, version: 1 },
      { type: 'put', key: 'ab', value: null, value_base64: '/w==', revision: 2, create_revision: 2, version: 1 },
    ],
  });
  t.strictSame(await events.next(), { id: '3@.0.1', data: '{"revision":3,"changes":[{"type":"delete","key":"a"}]}' });

  const again = await open(`${url}/keyspaces/default/watch?prefix=a&from=1`, { 'last-event-id': '2' });
  t.hasStrict(await again.next(), { event: 'progress', id: '2@.0.1' });
  t.hasStrict(await again.next(), { id: '3@.0.1' });
  again.response.destroy();

  const drained = server.drain();
  const end = await events.next();
  t.hasStrict(end, { event: 'end' });
  t.hasStrict(JSON.parse(end?.['data'] ?? ''), { code: 'draining', retry: 'elsewhere' });
  t.equal(await events.next(), null);
  await drained;
  t.equal(feed.listeners, 0);
});

t.test('a watch is charged the heap of a long prefix, and of many headers', async (t) => {
  const app = await createHttpApp();
  const url = await app.listen();
  const { heap } = app.context;
  feedOf(app.router);
  const chargeOf = async (prefix: string, headers?: Record<string, string>): Promise<number> => {
    const { response } = await open(`${url}/watch?prefix=${prefix}`, headers);
    const bytes = heap.heldBytes;
    response.destroy();
    await until('the release', () => heap.heldBytes === 0);
    return bytes;
  };
  t.ok((await chargeOf('a')) < 10_000);
  t.ok((await chargeOf('a'.repeat(10_000))) > 30_000);
  t.ok((await chargeOf('a', Object.fromEntries(Array.from({ length: 900 }, (_, at) => [`h${at}`, '1'])))) > 100_000);
  await app.close();
});

t.test('a client that does not read is left behind, and goes on when it reads', async (t) => {
  const { router, url } = await startHttpServer(t);
  const feed = feedOf(router);
  const events = await open(`${url}/watch?key=a`);
  await events.next();
  const value = Buffer.alloc(512 * 1024, 'x');
  const count = 100;
  for (let at = 0; at < count; at++) feed.apply({ operations: [{ op: 'put', key: 'a', value }] });
  for (let at = 1; at <= count; at++) t.equal((await events.next())?.['id'], `${at}@.0.1`);
  events.response.destroy();
});

t.test('a keyspace with partitions', async (t) => {
  const { router, url } = await startHttpServer(t);
  const feeds = [new FakeFeed(), new FakeFeed(), undefined, undefined];
  const groups = feeds.map((feed, at) => {
    const group = new FakeKeyspace(`parts/${at}`, router.self, router.replicas);
    group.feed = feed;
    group.membership = feed === undefined ? voters(at === 2 ? 'n2' : 'n3') : voters('n1', 'n2');
    return group;
  });
  // Two of them: all are here.
  const here = new PartitionedKeyspace({ name: 'here' }, groups.slice(0, 2));
  const placed = new PartitionedKeyspace({ name: 'placed' }, groups);
  (router.keyspaces as Keyspace[]).push(here, placed);
  const [first, second] = feeds as [FakeFeed, FakeFeed];
  first.put('{a}1', '{a}2');
  second.put('{b}1');

  const all = await open(`${url}/keyspaces/here/watch?prefix=&from=1`);
  t.hasStrict(await all.next(), { id: '0,0@.0.2' });
  const ids = [await all.next(), await all.next(), await all.next()].map((event) => event?.['id']);
  t.strictSame(ids, ['1,0@.0.2', '2,0@.0.2', '2,1@.0.2']);
  all.response.destroy();
  const rest = await open(`${url}/keyspaces/here/watch?prefix=`, { 'last-event-id': '1,1' });
  t.hasStrict(await rest.next(), { id: '1,1@.0.2' });
  t.hasStrict(await rest.next(), { id: '2,1@.0.2' });
  rest.response.destroy();
  const one = await open(`${url}/keyspaces/placed/watch?prefix=&partition=1&from=1`);
  t.equal((await one.next())?.['id'], '0@.0.4.p1');
  t.matchStrict(await one.next(), { id: exactly('1@.0.4.p1'), data: /\{b\}1/ });
  one.response.destroy();

  const other = await open(`${url}/keyspaces/placed/watch?prefix=&partition=2`);
  t.equal(other.response.statusCode, 307);
  t.equal(other.response.headers.location, 'http://127.0.0.1:8102/keyspaces/placed/watch?prefix=&partition=2');
  for (const query of ['prefix=', 'prefix=&partition=3']) {
    const refused = await open(`${url}/keyspaces/placed/watch?${query}`);
    t.equal(refused.response.statusCode, 409, 'n3 has no HTTP address');
  }
});

t.test('refusals', async (t) => {
  const { ask, router, ...app } = await createHttpApp();
  t.teardown(() => app.close());
  const feed = feedOf(router);
  feed.put('a', 'b', 'c');
  feed.keep(1);
  const refused: [string, number, string][] = [
    ['/watch', 400, 'A watch names a key or a prefix'],
    ['/watch?key=a&prefix=b', 400, 'A watch names a key or a prefix'],
    ['/watch?key=', 400, 'empty'],
    ['/watch?prefix=&from=0', 400, 'from must be an integer'],
    ['/watch?prefix=&fron=1', 400, 'did you mean from?'],
    ['/watch?prefix=&from=2', 410, 'those from 3 on'],
    ['/keyspaces/likes/watch?prefix=', 409, 'default, other'],
    ['/keyspaces/nope/watch?prefix=', 404, 'There is no keyspace'],
  ];
  for (const [path, status, detail] of refused) {
    const answer = await ask('GET', path);
    t.equal(answer.status, status, path);
    t.ok(String(answer.json['detail']).includes(detail), `${path}: ${String(answer.json['detail'])}`);
  }
  for (const id of ['x', '1,2', '1-', '-1', '1,x', '99999999999999999']) {
    t.matchStrict(await ask('GET', '/watch?prefix=', { headers: { 'last-event-id': id } }), { status: 400 }, id);
  }
  router.defaultKeyspace.failWith = 'no_leader';
  t.hasStrict(await ask('GET', '/watch?prefix='), { status: 503, json: { code: 'no_leader' } });
});
