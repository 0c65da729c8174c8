import t, { type Test } from 'tap';
import { ChunkCutter } from '../../../../src/transfer/backup/format/chunks.js';
import { ItemWriter, type BackupItem } from '../../../../src/transfer/backup/format/items.js';
import { KvorumError } from '../../../../src/base/errors/error.js';
import { COLLECTIONS_LEVEL } from '../../../../src/commands/table.js';
import { collectionLength } from '../../../../src/kv/collections/header.js';
import type { Item } from '../../../../src/kv/types.js';
import type { Keyspace } from '../../../../src/replica/router.js';
import { FakeStore } from '../../../fixtures/fake-store.js';
import { createHttpApp, type HttpApp } from '../../../fixtures/http-app.js';
import { exactly } from '../../../fixtures/patterns.js';

function listOf(count: number, value = Buffer.from('v')): BackupItem[] {
  const cutter = new ChunkCutter('q', 'list');
  return [...cutter.add(Array.from({ length: count }, () => ({ kind: 'value', value }))), cutter.end(null)];
}

/** An HTTP API whose default keyspace is a real state machine. */
async function open(t: Test): Promise<HttpApp & { readonly store: FakeStore }> {
  const app = await createHttpApp();
  t.teardown(() => app.close());
  const store = new FakeStore();
  const keyspace: Keyspace = app.router.defaultKeyspace;
  keyspace.submit = ({ calls, ...command }, waiter, token) =>
    waiter.onResult(
      token,
      store.apply({ ...command, ...(calls && { calls: { ...calls, level: COLLECTIONS_LEVEL } }) }),
    );
  return { ...app, store };
}

async function restore(app: HttpApp, items: readonly BackupItem[], query = 'load=7'): Promise<unknown> {
  const writer = new ItemWriter();
  for (const item of items) writer.add(item);
  const request = { body: Buffer.from(writer.take()), headers: { 'content-type': 'application/octet-stream' } };
  return (await app.ask('POST', `/admin/restore?${query}`, request)).json;
}

t.test('a request whose chunks a failover has dropped or reordered can be retried', async (t) => {
  for (const isDropped of [true, false]) {
    const app = await open(t);
    const keyspace: Keyspace = app.router.defaultKeyspace;
    const submit = keyspace.submit.bind(keyspace);
    let writes = 0;
    keyspace.submit = (command, waiter, token) => {
      if (writes++ !== 1) return submit(command, waiter, token);
      const fail = (): void => waiter.onError(token, new KvorumError('outcome_unknown'));
      setImmediate(isDropped ? fail : () => submit(command, waiter, token));
    };
    const items = listOf(2500);
    t.hasStrict(await restore(app, items), { code: isDropped ? 'outcome_unknown' : 'busy' });
    t.equal(app.store.has('q'), false);
    t.strictSame(await restore(app, items), { keys: 1, expired: 0 });
    t.equal(collectionLength(app.store.get('q') as Item), 2500);
  }
});

t.test('chunks that cannot become a collection are refused, and write nothing', async (t) => {
  const app = await open(t);
  const items = listOf(2500);
  t.hasStrict(await restore(app, items.slice(1)), { code: 'collection_incomplete' });
  t.matchStrict(await restore(app, items, ''), { code: exactly('bad_request'), detail: /"load" is missing/ });
  t.hasStrict(await restore(app, listOf(1, Buffer.alloc(1024 * 1024 + 1))), { code: 'value_too_large' });
  const unreadable = items.map((item, at) =>
    at === 2 && item.chunk !== undefined ? { ...item, chunk: { ...item.chunk, elements: Uint8Array.of(9) } } : item,
  );
  t.hasStrict(await restore(app, unreadable), { code: 'bad_request' });
  t.equal(app.store.size, 0);
});
