/* oxlint-disable unicorn/no-thenable -- `then` is a part of a transaction */
import t from 'tap';
import { FakeStore } from '../../../fixtures/fake-store.js';
import { createHttpApp } from '../../../fixtures/http-app.js';
import { exactly } from '../../../fixtures/patterns.js';

const MIB = 1024 * 1024;
const BIG = `${'x'.repeat(MIB - 4)}\0€`;
const WRITE = { op: 'put', key: 'written', value: '1' };

function gets(count: number, key = 'big'): readonly object[] {
  return Array.from({ length: count }, () => ({ op: 'get', key }));
}

t.test('the answer of a transaction is bounded', async (t) => {
  const app = await createHttpApp();
  t.teardown(() => app.close());
  const keyspace = app.router.defaultKeyspace;
  Object.assign(keyspace, { limits: { ...keyspace.limits, valueBytes: MIB } });
  const store = new FakeStore();
  keyspace.submit = (command, waiter, token) => waiter.onResult(token, store.apply(command));
  keyspace.read = (_consistency, waiter, token) => waiter.onReadable(token, store);
  const txn = (body: object): ReturnType<typeof app.ask> => app.ask('POST', '/txn', { body });
  store.put('big', Buffer.from(BIG));

  for (const body of [
    { then: gets(17) },
    { then: [WRITE, ...gets(300)] },
    { if: [{ key: 'big', exists: false }], then: [], else: [WRITE, ...gets(17)] },
    { then: [WRITE, { op: 'put', key: 'new', value: BIG }, ...gets(17, 'new')] },
  ]) {
    t.matchStrict(await txn(body), {
      status: 413,
      json: { code: exactly('request_too_large'), detail: /16777216 bytes/ },
    });
  }
  t.equal(store.has('written'), false, 'a refused one has no effect');
  t.matchStrict(await txn({ then: [], else: [WRITE] }), { status: 400 });

  const { json } = await txn({ then: [...gets(16), ...gets(100, 'absent')] });
  t.equal((json['results'] as { value?: string }[]).filter(({ value }) => value === BIG).length, 16);
  const many = await app.ask('POST', '/kv/mget', { body: { keys: ['big', 'absent', 'big'] } });
  t.strictSame(
    (many.json['entries'] as { value?: string }[]).map(({ value }) => value === BIG),
    [true, false, true],
  );

  // Another client writes the key between the check and the transaction.
  keyspace.submit = (command, waiter, token) => {
    store.put('grows', Buffer.from(BIG));
    waiter.onResult(token, store.apply(command));
  };
  t.matchStrict(await txn({ then: [WRITE, ...gets(17, 'grows')] }), {
    json: { code: exactly('outcome_unknown'), detail: /has taken effect/, succeeded: true },
  });
});
