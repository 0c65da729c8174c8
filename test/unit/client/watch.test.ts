import t, { type Test } from 'tap';
import { connect, type KvorumClient, type WatchEvent } from '../../../src/client/client.js';
import { fakeReplica, refuse, type Answering, type FakeReplica } from '../../fixtures/fake-replica.js';
import { exactly } from '../../fixtures/patterns.js';

/** A stream with these events, which breaks then, or goes on without another one. */
function stream(ids: readonly number[], then: 'break' | 'wait' | object): Answering {
  return (_seen, response, socket) => {
    response.writeHead(200, { 'content-type': 'text/event-stream' });
    const events = ids.map((id) => `id: ${id}\ndata: {"revision":${id},"changes":[{"type":"delete","key":"k"}]}\n\n`);
    const end = typeof then === 'object' ? `event: end\ndata: ${JSON.stringify(then)}\n\n` : '';
    response.write(events.join('') + end, () => then !== 'wait' && socket.end());
  };
}

async function cluster(
  t: Test,
  ...answers: readonly Answering[]
): Promise<{ client: KvorumClient; replicas: FakeReplica[] }> {
  const replicas = await Promise.all(answers.map((one, at) => fakeReplica(t, one, `n${at + 1}`)));
  const client = connect({ nodes: replicas.map(({ url }) => url) });
  t.teardown(() => client.close());
  return { client, replicas };
}

async function take(events: AsyncIterable<WatchEvent>, count: number): Promise<string[]> {
  const ids: string[] = [];
  for await (const { id } of events) if (ids.push(id) === count) break;
  return ids;
}

t.test('a watch goes on behind the last event, at whichever replica', async (t) => {
  const asked: (string | undefined)[] = [];
  const next = new Map([
    [undefined, stream([1, 2], 'break')],
    ['2', stream([3], { code: 'draining', detail: 'it stops' })],
    ['3', stream([4], 'wait')],
  ]);
  const answering: Answering = (seen, response, socket) => {
    const id = seen.headers['last-event-id']?.toString();
    t.equal(seen.url, '/watch?prefix=a%20b&from=1');
    asked.push(id);
    next.get(id)?.(seen, response, socket);
  };
  const { client } = await cluster(t, answering, answering);
  const watch = client.watch({ prefix: 'a b', from: 1 });
  await watch.ready;
  t.strictSame(await take(watch, 4), ['1', '2', '3', '4']);
  t.strictSame(asked, [undefined, '2', '3']);
  t.equal(watch.id, '4');
});

t.test('what is forgotten everywhere is an error, and so is what will never do', async (t) => {
  const compacted = refuse(410, 'compacted');
  const { client, replicas } = await cluster(t, compacted, stream([8], 'wait'));
  t.strictSame(await take(client.watch({ key: 'k', after: '7' }), 1), ['8'], 'the other one has it');
  const [, second] = replicas;
  if (second !== undefined) second.answering = compacted;
  await t.rejects(client.watch({ key: 'k', after: '7' }).next(), { code: exactly('compacted') });
  for (const replica of replicas) replica.answering = refuse(409, 'unsupported_by_engine');
  const refused = client.watch({ key: 'k' });
  await t.rejects(refused.next(), { code: exactly('unsupported_by_engine') });
  await t.rejects(refused.ready, { code: exactly('unsupported_by_engine') });
  t.strictSame(await refused.next(), { done: true, value: undefined }, 'it has ended');
});

t.test('a watch ends with its signal, its client, and by itself', async (t) => {
  const { client } = await cluster(t, stream([1], 'wait'));
  const controller = new AbortController();
  const watch = client.watch({ key: 'k', signal: controller.signal });
  await watch.next();
  const next = watch.next();
  controller.abort(new Error('enough'));
  await t.rejects(next, { message: exactly('enough') });
  const closed = client.watch({ key: 'k' });
  await closed.next();
  const last = closed.next();
  closed.close();
  t.matchStrict(await last, { done: true });
  const other = client.watch({ key: 'k' });
  await other.next();
  const pending = other.next();
  client.close();
  t.matchStrict(await pending, { done: true });
});

t.test('options', (t) => {
  const client = connect('http://127.0.0.1:1');
  t.throws(() => client.watch({ from: 0 }), { code: exactly('usage') });
  t.throws(() => client.watch({ fro: 1 } as object), { message: /did you mean from/ });
  t.end();
});

/** A stream that begins with `progress`, as those of replicas do. */
function begun(id: string, data: object): Answering {
  return (_seen, response) => {
    response.writeHead(200, { 'content-type': 'text/event-stream' });
    response.write(`event: progress\nid: ${id}\ndata: ${JSON.stringify(data)}\n\n`);
  };
}

t.test('a watch that is ready knows where it has begun, before its first event is asked for', async (t) => {
  const { client } = await cluster(t, begun('7', { revision: 7 }));
  const watch = client.watch({ key: 'k' });
  await watch.ready;
  t.equal(watch.id, '7');
});

t.test('a redirect fails over to the other holders', async (t) => {
  const silent = await fakeReplica(t, () => undefined, 'n2');
  const newcomer = await fakeReplica(t, refuse(410, 'compacted'), 'n3');
  const holder = await fakeReplica(t, stream([8], 'wait'), 'n4');
  const { client } = await cluster(t, (_seen, response) => {
    const holders = { holders_http: [silent.url, newcomer.url, holder.url] };
    response.writeHead(307, { location: `${silent.url}/watch?key=k` }).end(JSON.stringify(holders));
  });
  t.strictSame(await take(client.watch({ key: 'k', after: '7' }), 1), ['8']);
  t.strictSame([silent.seen.length, newcomer.seen.length], [1, 1]);
});

t.test('a watch is divided if the only holder of all its partitions is down', async (t) => {
  const dead = await fakeReplica(t, stream([], 'wait'), 'n2');
  await dead.kill();
  const { client } = await cluster(t, (seen, response, socket) => {
    const partition = /partition=(\d)&partitions=4$/.exec(seen.url)?.[1];
    if (partition !== undefined) return stream([Number(partition)], 'wait')(seen, response, socket);
    const redirect = { holders_http: [dead.url], partitions: 4, watched: [2, 3] };
    response.writeHead(307, { location: dead.url + seen.url }).end(JSON.stringify(redirect));
  });
  const watch = client.watch({ prefix: '', partition: 1, partitions: 2, after: '0' });
  t.equal((await take(watch, 2)).at(-1), '2/4=2 3/4=3');
});
