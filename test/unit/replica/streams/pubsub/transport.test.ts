import t, { type Test } from 'tap';
import { replicaId, type ReplicaId } from '../../../../../src/base/brand.js';
import type { Scheduler } from '../../../../../src/base/scheduler.js';
import { encodeMessages } from '../../../../../src/kv/batch-notes.js';
import { ByteWriter } from '../../../../../src/kv/byte-writer.js';
import { SUBSCRIPTION_LIMITS } from '../../../../../src/replica/streams/pubsub/costs.js';
import { PubSub, type Delivery } from '../../../../../src/replica/streams/pubsub/pubsub.js';
import { PubSubTransport } from '../../../../../src/replica/streams/pubsub/transport.js';
import type { TransportHandlers } from '../../../../../src/transport/transport.js';
import { MemoryNetwork } from '../../../../fixtures/memory-network.js';
import { until } from '../../../../fixtures/until.js';

const IDS = ['n1', 'n2', 'n3'].map((id) => replicaId(id));

interface Node {
  readonly id: ReplicaId;
  readonly pubsub: PubSub;
  readonly transport: PubSubTransport;
  /** The number of envelopes in each send of the link. */
  readonly sends: number[];
}

/** Timers fire when the test says so. */
class ManualTimers implements Scheduler {
  readonly #tasks = new Set<() => void>();

  nextTurn(task: () => void): void {
    setImmediate(task);
  }

  after(_delayMs: number, task: () => void): () => void {
    this.#tasks.add(task);
    return () => void this.#tasks.delete(task);
  }

  every(): () => void {
    throw new Error('nothing is periodic');
  }

  fire(): void {
    const due = [...this.#tasks];
    this.#tasks.clear();
    for (const task of due) task();
  }
}

interface NodeOptions {
  readonly scheduler?: Scheduler;
  readonly subscriptionBytes?: number;
}

async function startNodes(
  t: Test,
  network: MemoryNetwork,
  { scheduler, ...limits }: NodeOptions = {},
): Promise<readonly [Node, Node, Node]> {
  const handlers: TransportHandlers = {
    onMessages: () => t.fail('these messages belong to no group'),
    onBootstrap: () => undefined,
    admits: () => null,
    onRefused: () => undefined,
    onPeerUp: () => undefined,
    onPeerDown: () => undefined,
  };
  const nodes = IDS.map((id): Node => {
    const pubsub = new PubSub({ ...SUBSCRIPTION_LIMITS, ...limits });
    const links = network.transport(
      id,
      IDS.filter((other) => other !== id),
    );
    const sends: number[] = [];
    const send = links.send.bind(links);
    links.send = (to, envelopes) => sends.push(envelopes.length) > 0 && send(to, envelopes);
    return {
      id,
      pubsub,
      sends,
      transport: new PubSubTransport(links, { self: id, pubsub, ...(scheduler && { scheduler }) }),
    };
  });
  for (const { transport } of nodes) await transport.start(handlers);
  t.teardown(async () => {
    for (const { transport } of nodes) await transport.close();
  });
  await until('all links', () =>
    nodes.every(({ transport }) => transport.status().every(({ connected }) => connected)),
  );
  return nodes as [Node, Node, Node];
}

class Listener {
  readonly received: string[] = [];

  onDelivery({ channel, kind, pattern, payload }: Delivery): void {
    this.received.push(`${kind} ${pattern ?? ''} ${channel} ${Buffer.from(payload).toString('latin1')}`);
  }
}

function say(pubsub: PubSub, channel: string, text: string, kind: 'channel' | 'shard' = 'channel'): number {
  return pubsub.publish({ kind, channel, payload: Buffer.from(text, 'latin1') });
}

t.test('a message reaches the subscribers at all replicas, in order, and only replicas that have some', async (t) => {
  const [first, second, third] = await startNodes(t, new MemoryNetwork());
  const [one, two] = [new Listener(), new Listener()];
  first.pubsub.subscribe('channel', 'c\xff', one);
  second.pubsub.subscribe('pattern', 'c*', two);
  second.pubsub.subscribe('shard', 'c', two);
  await until('the subscription', () => third.pubsub.subscriptions.subscribers('shard', 'c') === 1);
  for (let at = 0; at < 100; at++) t.equal(say(third.pubsub, 'c\xff', `\0${at}`), 2);
  t.equal(say(third.pubsub, 'c', 'shards', 'shard'), 1);
  t.equal(say(third.pubsub, 'x', 'nobody'), 0);
  await until('the messages', () => two.received.length === 101 && one.received.length === 100);
  t.strictSame(
    one.received,
    Array.from({ length: 100 }, (_, at) => `channel  c\xff \0${at}`),
  );
  t.strictSame(
    two.received.slice(0, 100),
    Array.from({ length: 100 }, (_, at) => `channel c* c\xff \0${at}`),
  );
  t.equal(two.received[100], 'shard  c shards');
  t.equal(first.transport.stats.received, 100, 'the message for shards was not sent to the first');
  second.pubsub.unsubscribe('pattern', 'c*', two);
  await until('the end of the subscription', () => third.pubsub.subscriptions.size('pattern') === 0);
  t.equal(say(third.pubsub, 'c\xff', 'again'), 1);
});

t.test('subscriptions of a replica count while it is connected', async (t) => {
  const network = new MemoryNetwork();
  const [first, second] = await startNodes(t, network);
  const listener = new Listener();
  // Several messages.
  for (let at = 0; at < 5000; at++) first.pubsub.subscribe('channel', `c${at}`, listener);
  await until('the subscriptions', () => second.pubsub.subscriptions.size('channel') === 5000);
  network.cut(first.id, second.id);
  await until('the loss of the link', () => second.pubsub.subscriptions.size('channel') === 0);
  t.equal(say(second.pubsub, 'c1', 'lost'), 0);
  first.pubsub.unsubscribe('channel', 'c0', listener);
  network.heal(first.id, second.id);
  await until('the subscriptions', () => second.pubsub.subscriptions.size('channel') === 4999);
  t.equal(say(second.pubsub, 'c1', 'found'), 1);
  await until('the message', () => listener.received.length > 0);
  t.strictSame(listener.received, ['channel  c1 found']);
});

t.test('a replica that does not keep up misses messages, and learns of subscriptions later', async (t) => {
  const network = new MemoryNetwork(1000);
  const [first, second] = await startNodes(t, network);
  const listener = new Listener();
  first.pubsub.subscribe('channel', 'c', listener);
  await until('the subscription', () => second.pubsub.subscriptions.size('channel') === 1);
  network.pause(first.id, true);
  await until('a dropped message', () => {
    say(second.pubsub, 'c', 'x'.repeat(500));
    return second.transport.stats.dropped > 0;
  });
  second.pubsub.subscribe('channel', 'late', listener);
  await new Promise((resolve) => setImmediate(resolve));
  t.equal(first.pubsub.subscriptions.subscribers('channel', 'late'), 0);
  network.pause(first.id, false);
  await until('the late subscription', () => first.pubsub.subscriptions.subscribers('channel', 'late') === 1);
  t.equal(listener.received.length, second.transport.stats.sent);
});

/** Subscribes, and resolves when the subscription may be confirmed. */
function subscribed({ pubsub, transport }: Node, name: string, listener = new Listener()): Promise<void> {
  pubsub.subscribe('channel', name, listener);
  return new Promise((resolve) => {
    if (!transport.whenKnown(resolve, listener)) resolve();
  });
}

t.test('a subscription is confirmed when every connected replica knows it', async (t) => {
  const network = new MemoryNetwork();
  const scheduler = new ManualTimers();
  const [first, second, third] = await startNodes(t, network, { scheduler });
  for (const name of ['a', 'b', 'c']) {
    await subscribed(first, name);
    t.strictSame([say(second.pubsub, name, 'x'), say(third.pubsub, name, 'x')], [1, 1]);
  }
  network.pause(third.id, true);
  let isConfirmed = false;
  const waiting = subscribed(first, 'd').then(() => (isConfirmed = true));
  await until('a receiver', () => say(second.pubsub, 'd', 'x') === 1);
  for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setImmediate(resolve));
  t.notOk(isConfirmed, 'a paused replica is waited for');
  scheduler.fire();
  await waiting;
  await subscribed(first, 'e');
  t.equal(say(second.pubsub, 'e', 'x'), 1, 'but only once, and the others still are');
  network.pause(third.id, false);
  await subscribed(third, 'back');
  await subscribed(first, 'f');
  t.equal(say(third.pubsub, 'f', 'x'), 1, 'it is waited for again when it has answered');
  network.pause(third.id, true);
  const last = subscribed(first, 'g');
  network.cut(first.id, third.id);
  await t.resolves(last, 'a lost link ends the wait');
});

t.test('a peer with more names than fit is sent every message, until they fit again', async (t) => {
  const scheduler = new ManualTimers();
  const [first, second] = await startNodes(t, new MemoryNetwork(), { scheduler, subscriptionBytes: 2000 });
  const listener = new Listener();
  const { subscriptions } = second.pubsub;
  for (const name of 'abcde') await subscribed(first, name, listener);
  t.strictSame([...subscriptions.names('channel')], ['a', 'b', 'c']);
  say(second.pubsub, 'e', 'still arrives');
  await until('the message', () => listener.received.length === 1);
  for (const name of 'abc') first.pubsub.unsubscribe('channel', name, listener);
  await until('the end of the subscriptions', () => subscriptions.size('channel') === 0);
  scheduler.fire();
  await until('the subscriptions', () => subscriptions.size('channel') === 2);
  scheduler.fire();
  t.equal(subscriptions.incomplete.size, 0);
});

t.test('the backlog is bounded by the number of its messages, and leaves in slices', async (t) => {
  const [first, second] = await startNodes(t, new MemoryNetwork());
  let heard = 0;
  second.pubsub.subscribe('channel', 'c', { onDelivery: () => void heard++ });
  await until('the subscription', () => first.pubsub.subscriptions.subscribers('channel', 'c') === 1);
  const message = { kind: 'channel', channel: 'c', payload: Buffer.from('x') } as const;
  const messages = encodeMessages(
    Array.from({ length: 45_000 }, () => message),
    new ByteWriter(),
  );
  for (let index = 1; index <= 20; index++)
    first.pubsub.backlog.keep({ group: 'g/0', term: 1, index, timeMs: 1, ageMs: 0, isTimely: true, messages }, null);
  first.pubsub.backlog.send('g/0', 2);
  await until('the copies', () => heard === first.transport.stats.sent && heard >= 90_000);
  t.strictSame([heard, first.transport.stats.dropped], [90_000, 0], 'the last two entries');
  t.ok(Math.max(...first.sends) < 1000, 'no more envelopes than one slice are on the heap');
});
