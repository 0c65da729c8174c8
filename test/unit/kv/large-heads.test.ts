import assert from 'node:assert/strict';
import t from 'tap';
import { ITEM_HEADS, type Loan } from '../../../src/kv/records.js';
import { DIR } from '../storage/runs/fixture.js';
import { names, noise, StoredState } from './stored-state.js';

const LONG_KEY = 'l'.repeat(600);

async function withLargeValues(): Promise<StoredState> {
  const stored = new StoredState();
  for (const [at, key] of names('k', 12).entries()) {
    const compressible = noise(100_000 + at) + 'x'.repeat(200_000);
    stored.run('set', key, ['short', noise(200_000 + at), compressible][at % 3] as string, 'ex', String(1000 + at));
  }
  stored.run('set', LONG_KEY, noise(10_000));
  await stored.checkpoint();
  return stored;
}

t.test('after its first pass, a scan of keys reads only the heads of large values', async () => {
  const { disk, state } = await withLargeValues();
  const scan = (keysOnly: boolean, reverse: boolean, start: string): unknown[] =>
    state
      .scan({ start, end: null, limit: 100, maxBytes: Infinity, keysOnly, reverse })
      .items.map(([key, item]) => [key, item.end - item.start, item.expiresAtMs, item.modRevision]);
  assert.deepEqual(scan(true, false, ''), scan(false, false, ''));
  for (const reverse of [false, true]) {
    for (const start of ['', ...names('k', 12), 'k00004x']) {
      const { readBytes } = disk;
      const found = scan(true, reverse, start);
      assert.ok(disk.readBytes - readBytes < 20_000, `${disk.readBytes - readBytes} bytes`);
      assert.deepEqual(found, scan(false, reverse, start));
    }
  }
});

t.test('a loan that needs the tail gets the whole value', async () => {
  const { store } = await withLargeValues();
  const valuesOf = (loan?: Loan): Buffer[] =>
    Array.from(store.range('d', 'e', false, loan), ([, value]) => Buffer.from(value));
  valuesOf(ITEM_HEADS);
  assert.deepEqual(valuesOf({ headBytes: 48, needsTail: () => true }), valuesOf());
});

t.test('damage in a head is found', async () => {
  const { disk, store } = await withLargeValues();
  const keys = (): string[] => Array.from(store.range('d', 'e', false, ITEM_HEADS), ([key]) => key);
  keys();
  const path = `${DIR}/${disk.listSync(DIR).find((name) => name.endsWith('.run'))}`;
  const at = Buffer.from(disk.content(path)).indexOf('dk00001');
  disk.openSync(path, 'write').writevSync([Buffer.from('dk00000')], at);
  assert.throws(keys, { code: 'checkpoint_corrupt' });
});
