import { createHash } from 'node:crypto';
import t from 'tap';
import { HeldRequests } from '../../../../src/replica/held-requests.js';
import { assertDefined } from '../../../../src/base/assert.js';
import { groupId, replicaId } from '../../../../src/base/brand.js';
import { partitionOf } from '../../../../src/base/hash-slot.js';
import { createPrng } from '../../../../src/base/prng.js';
import { systemScheduler } from '../../../../src/base/scheduler.js';
import type { Reply } from '../../../../src/commands/types.js';
import { loadTopology } from '../../../../src/config/load.js';
import { createCluster } from '../../../../src/host/cluster.js';
import { Forwarding, RemotePartition } from '../../../../src/replica/routing/forwarding/index.js';
import { decodeRequest } from '../../../../src/replica/routing/forwarding/request.js';
import { PartitionedKeyspace } from '../../../../src/replica/routing/partitioned/keyspace.js';
import { RoutedKeyspace } from '../../../../src/replica/routing/routed-keyspace.js';
import { FairShare } from '../../../../src/replica/fair-share.js';
import { portsBelowEphemeral } from '../../../cluster/ports.js';
import { FakeFeed } from '../../../fixtures/fake-router-resp.js';
import { bytes } from '../../../fixtures/replica/caller.js';
import { until } from '../../../fixtures/until.js';
import { encodeRequest as encodeWords, RawClient } from '../../../fixtures/resp-wire.js';

const FOLLOW = "return redis.call('GET', redis.call('GET', KEYS[1]))";

/** n2 holds the only partition; n1 asks it. Each reading of the clock takes `stepMs`. With `runsHere`, n2 gets no call, as in a read of several partitions. */
function pair({ runsHere = false, stepMs = 0 } = {}) {
  const [asker, holder] = [replicaId('n1'), replicaId('n2')];
  const own = new FakeFeed('feed/0', () => undefined);
  const sentCalls: boolean[] = [];
  const nextTurn: (() => void)[] = [];
  let nowMs = 0;
  const clock = { monotonicMs: () => (nowMs += stepMs), wallMs: () => 0 };
  const scheduler = { after: () => () => undefined, nextTurn: (task: () => void) => void nextTurn.push(task) };
  const sides = [asker, holder].map(
    (self, at): Forwarding =>
      new Forwarding({
        self,
        clock,
        scheduler,
        share: new FairShare({ clock, scheduler, commandTimeMs: 1000, keepAlive: () => undefined }),
        prng: createPrng(1),
        requestTimeoutMs: 5000,
        sessionWaitMs: 1000,
        holders: () => [holder],
        ownGroup: () => (self === holder ? own : null),
        isUp: () => true,
        send: (group, message) => {
          const request = message.type === 'clientRequest' ? decodeRequest(message.body) : null;
          if (request?.kind === 'read') sentCalls.push(request.options.call !== undefined);
          sides[1 - at]?.onMessage(group, message);
        },
        publish: () => undefined,
      }),
  );
  const { engine, limits, name } = own;
  const { forwarder } = assertDefined(sides[0], 'n1 forwards');
  const group = groupId('feed', 0);
  const remote = new RemotePartition({ group, name, engine, limits, consistency: 'leader', forwarder });
  const read = remote.read.bind(remote);
  if (runsHere)
    remote.read = (level, waiter, token, options) => {
      const { call: _, ...withoutCall } = options ?? {};
      read(level, waiter, token, withoutCall);
    };
  const partitioned = new PartitionedKeyspace({ name: 'feed' }, [remote]);
  const keyspace = new RoutedKeyspace(partitioned, {
    scheduler: systemScheduler,
    heldRequests: new HeldRequests(systemScheduler),
    holdMs: 1000,
  });
  const replies: (Reply | string | undefined)[] = [];
  const ignore = (): void => undefined;
  return {
    sentCalls,
    replies,
    put: (key: string, value: string): void => {
      own.put(bytes(key), bytes(value), { onPut: ignore, onResult: ignore, onError: ignore }, 0);
      own.serve();
    },
    call: (command: string, ...words: string[]): void => {
      const call = { name: command, args: words.map((word) => Buffer.from(word)) };
      keyspace.read(
        'leader',
        {
          onReadable: (_token, _reader, reply) =>
            void replies.push(reply instanceof Uint8Array ? Buffer.from(reply).toString() : reply),
          onError: (_token, { code }) => void replies.push(code),
        },
        0,
        { call, keys: ['{a}1'] },
      );
    },
    turn: (): void => {
      for (const task of nextTurn.splice(0)) task();
      own.serve();
    },
    /** Runs turns until there are `count` replies. */
    settle(count: number): void {
      for (let turns = 0; replies.length < count && turns < 100; turns++) this.turn();
    },
  };
}

t.test('the holder of the partition runs a call, and refuses one that writes', async (t) => {
  const link = pair();
  link.put('{a}1', '{a}2');
  link.put('{a}2', 'two');
  link.call('eval_ro', FOLLOW, '1', '{a}1');
  link.call('strlen', '{a}1');
  link.call('del', '{a}1');
  link.settle(3);
  t.strictSame(link.replies, ['two', 4, { error: "ERR 'del' is not a read-only command" }]);
  t.strictSame(link.sentCalls, [true, true, true], 'one request for each');
});

t.test('a call that runs here fetches each key that it misses', async (t) => {
  const link = pair({ runsHere: true });
  link.put('{a}1', '{a}2');
  link.put('{a}2', 'two');
  link.call('eval_ro', FOLLOW, '1', '{a}1');
  link.settle(1);
  t.strictSame(link.sentCalls, [false, false]);
  link.call('eval_ro', "return redis.call('GET', '{a}absent')", '1', '{a}1');
  link.settle(2);
  t.strictSame(link.replies, ['two', null]);
});

t.test('a script whose keys cannot be fetched fails instead of answering wrongly', async (t) => {
  const link = pair({ runsHere: true });
  for (let at = 1; at <= 20; at++) link.put(`{a}${at}`, `{a}${at + 1}`);
  const chase = "local key = KEYS[1] for i = 1, 20 do key = redis.call('GET', key) end return key";
  link.call('eval_ro', chase, '1', '{a}1');
  link.call('eval_ro', "return redis.call('KEYS', '*')", '1', '{a}1');
  link.settle(2);
  t.matchStrict(link.replies, [{ error: /non local keys/ }, { error: /non local keys/ }]);
});

t.test('slow calls are spread over the turns of the holder', async (t) => {
  const link = pair({ stepMs: 30 });
  link.put('{a}1', 'one');
  for (let count = 0; count < 3; count++) link.call('get', '{a}1');
  for (let turns = 1; turns <= 3; turns++) {
    link.turn();
    t.equal(link.replies.length, turns);
  }
  t.strictSame(link.replies, ['one', 'one', 'one']);
});

t.test('four replicas give the same replies to scripts, whichever partitions they hold', async (t) => {
  const ports = await portsBelowEphemeral(12);
  const replicas = ['n1', 'n2', 'n3', 'n4'].map((id, at) => {
    const [peer, http, redis] = [0, 1, 2].map((which) => `127.0.0.1:${ports[3 * at + which]}`);
    return { id, peer, http, redis };
  });
  const keyspaces = { default: { engine: 'raft', partitions: 2, replicationFactor: 3 } };
  const text = JSON.stringify({ cluster: 'calls', memory: true, replicas, keyspaces });
  const cluster = await createCluster({ topology: loadTopology({ text }).topology });
  t.teardown(() => cluster.close());
  const areReady = (): boolean => cluster.nodes.every(({ router }) => router.readiness().every(({ ok }) => ok));
  await until('all replicas are ready', areReady);
  t.not(partitionOf('a', 2), partitionOf('b', 2));
  const lacking = cluster.nodes.filter(({ router }) => !router.defaultKeyspace.partitions?.isHere(partitionOf('a', 2)));
  t.equal(lacking.length, 1);
  const both = "return redis.call('GET', '{a}2') .. redis.call('GET', '{b}2')";
  for (const { endpoints, id } of cluster.nodes) {
    const client = await RawClient.open(Number(endpoints.redis?.split(':')[1]));
    t.teardown(() => client.close());
    t.equal(await client.ask('MSET', '{a}1', '{a}2', '{a}2', id), '+OK\r\n');
    t.equal(await client.ask('SET', '{b}2', '!'), '+OK\r\n');
    t.equal(await client.ask('EVAL_RO', FOLLOW, '1', '{a}1'), `$2\r\n${id}\r\n`);
    t.equal(await client.ask('EVAL_RO', both, '2', '{a}1', '{b}1'), `$3\r\n${id}!\r\n`, 'keys of two partitions');
    const large = `return 7 -- ${'x'.repeat(40_000)}`;
    const again = encodeWords('EVALSHA', createHash('sha1').update(large).digest('hex'), '1', '{a}1');
    await client.ask('EVAL', large, '1', '{a}1');
    client.send(
      Buffer.concat([encodeWords('MULTI'), ...Array.from({ length: 1000 }, () => again), encodeWords('EXEC')]),
    );
    const exec = (await client.replies(1002)).at(-1);
    t.ok(exec === `*1000\r\n${':7\r\n'.repeat(1000)}`, 'a transaction carries a repeated script once');
  }
});
