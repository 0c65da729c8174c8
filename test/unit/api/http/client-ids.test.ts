import t from 'tap';
import { createHttpApp } from '../../../fixtures/http-app.js';
import { accessWith, basic, USERS } from '../../../fixtures/users.js';

t.test("one user's client_id is not another's", async (t) => {
  const app = await createHttpApp({ access: accessWith({ users: USERS }, { anonymous: 'write' }) });
  t.teardown(() => app.close());
  const write = async (user: string | null, id: string, seq: number): Promise<unknown> => {
    const headers = user === null ? {} : basic(user);
    const answer = await app.ask('PUT', '/kv/part-a', { headers, body: { value: 'v', client_id: id, seq } });
    return answer.json['code'] ?? (answer.headers['x-kvorum-duplicate'] === 'true' ? 'duplicate' : 'done');
  };

  for (const id of ['worker', 'w'.repeat(128)]) {
    t.equal(await write('writer', id, 1), 'done');
    t.equal(await write('part', id, 100), 'done');
    t.equal(await write(null, id, 100), 'done');
    t.equal(await write(null, `writer\0${id}`.slice(0, 128), 100), 'done');
    t.equal(await write('writer', id, 1), 'duplicate');
    t.equal(await write('writer', id, 2), 'done');
    t.equal(await write('part', id, 2), 'stale_seq');
  }
});
