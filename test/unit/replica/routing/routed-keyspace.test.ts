import t from 'tap';
import { HeldRequests } from '../../../../src/replica/held-requests.js';
import { replicaId } from '../../../../src/base/brand.js';
import type { Command } from '../../../../src/kv/types.js';
import { PartitionedKeyspace } from '../../../../src/replica/routing/partitioned/keyspace.js';
import { RoutedKeyspace } from '../../../../src/replica/routing/routed-keyspace.js';
import type { WriteWaiter } from '../../../../src/replica/router.js';
import { FakeKeyspace } from '../../../fixtures/fake-keyspace.js';
import { virtualTime } from '../../../fixtures/replica/test-time.js';

t.test('what is held back during a split is written as it was sent, although its memory is used again', async (t) => {
  const { scheduler } = virtualTime();
  const target = new FakeKeyspace('default', replicaId('n1'), []);
  const keyspace = new RoutedKeyspace(target, { scheduler, heldRequests: new HeldRequests(scheduler), holdMs: 1000 });
  keyspace.hold();
  // As the server of the Redis protocol does it.
  const received = Buffer.from('key one two');
  const answered = new Promise<void>((resolve, reject) => {
    let left = 2;
    const done = (): void => void (--left === 0 && resolve());
    const waiter: WriteWaiter = { onPut: done, onResult: done, onError: (_token, error) => reject(error) };
    keyspace.put({ source: received, start: 0, end: 3 }, { source: received, start: 4, end: 7 }, waiter, 0);
    const command = {
      operations: [{ op: 'put', key: 'other', value: received.subarray(8), condition: { kind: 'absent' } }],
    } as const;
    keyspace.submit(command, waiter, 1);
  });
  received.fill('.');
  keyspace.release(target);
  await answered;
  for (const [key, value] of [
    ['key', 'one'],
    ['other', 'two'],
  ] as const) {
    const item = target.reader.get(key);
    t.equal(Buffer.from(item?.source.subarray(item.start, item.end) ?? []).toString(), value, key);
  }
});

t.test('a light call does not overtake the requests that a split holds', async (t) => {
  const target = Object.assign(new FakeKeyspace('default', replicaId('n1'), []), { call: () => true });
  const keyspace = new RoutedKeyspace(target, {
    scheduler: virtualTime().scheduler,
    heldRequests: new HeldRequests(virtualTime().scheduler),
    holdMs: 1000,
  });
  const isTaken = (): boolean => keyspace.call('incr', {} as never, {} as never, 0);
  t.ok(isTaken());
  keyspace.hold();
  t.notOk(isTaken(), 'the call is left to submit');
});

t.test('a script that the first split holds is confined to its partition afterwards', async (t) => {
  const { scheduler } = virtualTime();
  const group = (): FakeKeyspace => new FakeKeyspace('default', replicaId('n1'), []);
  const keyspace = new RoutedKeyspace(group(), { scheduler, heldRequests: new HeldRequests(scheduler), holdMs: 1000 });
  keyspace.hold();
  const args = ["return redis.call('INCR', 'undeclared')", '1', 'declared'].map((word) => Buffer.from(word));
  const calls = { list: [{ name: 'eval', args }], keyBytes: 100, valueBytes: 100 };
  keyspace.submit({ operations: [], calls }, {} as never, 0);
  const submitted = await new Promise<Command>((submit) => {
    const children = [group(), group()].map((child) => Object.assign(child, { submit }));
    keyspace.release(new PartitionedKeyspace({ name: 'default' }, children));
  });
  t.equal(submitted.calls?.isPartition, true);
});
