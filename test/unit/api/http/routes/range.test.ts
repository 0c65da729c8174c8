import t from 'tap';
import type { ErrorCode } from '../../../../../src/base/errors/catalogue.js';
import { createHttpApp } from '../../../../fixtures/http-app.js';
import { until } from '../../../../fixtures/until.js';
import { accessWith, tokenOf, USERS } from '../../../../fixtures/users.js';

t.test('a range must lie within the rights of the user', async (t) => {
  const [part, reader] = [tokenOf('part'), tokenOf('reader')];
  const app = await createHttpApp({ access: accessWith({ users: USERS, tokens: [part.token, reader.token] }) });
  t.teardown(() => app.close());
  for (const [{ text }, method, url, status] of [
    [part, 'DELETE', '/range?prefix=part-', 200],
    [part, 'DELETE', '/range?prefix=part', 403],
    [part, 'DELETE', '/range?start=part-', 403],
    [part, 'DELETE', '/range?all=true', 403],
    [part, 'GET', '/range/count?prefix=part-a', 200],
    [part, 'GET', '/range/count', 403],
    [part, 'GET', '/range?reverse=true&keys_only=true', 403],
    [part, 'POST', '/kv/other/incr', 403],
    [reader, 'GET', '/range/count', 200],
    [reader, 'DELETE', '/range?prefix=a', 403],
    [reader, 'POST', '/kv/a/expire?ttl_ms=5', 403],
    [reader, 'POST', '/kv/a/persist', 403],
  ] as const) {
    const answer = await app.ask(method, url, { headers: { authorization: `Bearer ${text}` } });
    t.equal(answer.status, status, `${method} ${url}`);
  }
});

t.test('a range delete that fails midway never claims to have had no effect', async (t) => {
  /** Deletes 1500 keys; the steps are: list, delete, list, delete. */
  const failingAt = async (step: number, code: ErrorCode): Promise<unknown> => {
    const app = await createHttpApp();
    t.teardown(() => app.close());
    const keyspace = app.router.defaultKeyspace;
    const entries = Array.from({ length: 1500 }, (_, at) => ({ key: `k${at}`, value: '' }));
    await app.ask('POST', '/kv/mput', { body: { entries } });
    const held: (() => void)[] = (keyspace.held = []);
    const answer = app.ask('DELETE', '/range?prefix=k');
    for (let at = 1; at <= step; at++) {
      await until('a held request', () => held.length > 0);
      if (at === step) keyspace.failWith = code;
      held.pop()?.();
    }
    return (await answer).json;
  };
  t.hasStrict(await failingAt(2, 'no_leader'), { code: 'no_leader' });
  t.matchStrict(await failingAt(4, 'no_leader'), { deleted: 1000, complete: false, next_cursor: String });
  t.hasStrict(await failingAt(4, 'outcome_unknown'), { code: 'outcome_unknown', deleted: 1000 });
});
