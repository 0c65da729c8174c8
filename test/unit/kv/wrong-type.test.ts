import { Buffer } from 'node:buffer';
import t from 'tap';
import { COLLECTIONS_LEVEL } from '../../../src/commands/table.js';
import type { Operation } from '../../../src/kv/types.js';
import { decodeResult, encodeResult } from '../../../src/state-machine/result-codec.js';
import { FakeStore } from '../../fixtures/fake-store.js';

const key = 'k';
const value = Buffer.from('1');

function storeWithList(): FakeStore {
  const store = new FakeStore();
  const list = [{ name: 'rpush', args: [Buffer.from(key), value] }];
  store.apply({ operations: [], calls: { list, keyBytes: 100, valueBytes: 100, level: COLLECTIONS_LEVEL } });
  return store;
}

t.test('an operation on the value of a collection fails its command, and shows no header', async (t) => {
  const store = storeWithList();
  const { end = 0, source = value, start = 0 } = store.get(key) ?? {};
  const header = { kind: 'value', value: source.slice(start, end) } as const;
  const failing: readonly (readonly [Operation, string])[] = [
    [{ op: 'get', key }, 'wrong_type'],
    [{ op: 'increment', key, delta: 1n }, 'wrong_type'],
    [{ op: 'append', key, value, maxBytes: 100 }, 'wrong_type'],
    [{ op: 'put', key, value, returnPrevious: true }, 'wrong_type'],
    [{ op: 'delete', key, condition: header }, 'wrong_type'],
    [{ op: 'put', key, value, condition: { kind: 'absent' } }, 'unmet'],
  ];
  for (const [operation, status] of failing) {
    const result = store.apply({ operations: [{ op: 'put', key: 'other', value }, operation] });
    for (const { operations } of [result, decodeResult(encodeResult(result))]) {
      const { previous } = operations[1] ?? {};
      t.strictSame(
        [operations[1]?.status, previous?.type, previous && previous.end - previous.start],
        [status, 'list', 0],
      );
    }
  }
  t.equal(store.apply({ operations: [], guards: [{ key, condition: header }] }).held, false);
  t.strictSame([store.size, store.get(key)?.type], [1, 'list']);
});

t.test('a put or delete without a look at the value applies to any type', async (t) => {
  const condition = { kind: 'present' } as const;
  const [replaced, deleted] = [storeWithList(), storeWithList()];
  replaced.apply({ operations: [{ op: 'put', key, value, condition }] });
  t.strictSame([replaced.has(key), replaced.get(key)?.type], [true, undefined]);
  deleted.apply({ operations: [{ op: 'delete', key, condition }] });
  t.notOk(deleted.has(key));
});
