import t from 'tap';
import { createPrng } from '../../../../src/base/prng.js';
import type { CheckpointStore } from '../../../../src/storage/storage.js';
import { markAt } from '../../../contract/storage-fixture.js';
import { exactly } from '../../../fixtures/patterns.js';
import { contentOf, CountingDisk, DIR, drawWrite, Model, openStore } from './fixture.js';

t.test('a store and its branch change independently, and either survives whole, without leftover files', async (t) => {
  for (let seed = 0; seed < 12; seed++) {
    const prng = createPrng(seed);
    const fs = new CountingDisk();
    const { failures, store } = openStore(fs);
    const [ofStore, ofBranch] = [new Model(), new Model()];
    const write = async (target: Pick<CheckpointStore, 'write'>, ...models: Model[]): Promise<void> => {
      const drawn = drawWrite(prng);
      for (const model of models) model.apply(drawn);
      await target.write(markAt(1), drawn.changes, drawn.dropped);
    };
    for (let count = 0; count < seed; count++) await write(store, ofStore, ofBranch);
    const branch = store.openBranch();
    for (let count = 0; count <= seed % 7; count++) await Promise.all([write(branch, ofBranch), write(store, ofStore)]);
    t.strictSame([contentOf(store), contentOf(branch)], [ofStore.list().join('\n'), ofBranch.list().join('\n')]);
    const survivor = seed % 3 === 2 ? ofStore : ofBranch;
    if (survivor === ofBranch) await branch.promote();
    await branch.close();
    await store.compacted();
    await store.close();
    const files = fs.listSync(DIR);
    t.equal(contentOf(openStore(fs, { jobs: 'none' }).store), survivor.list().join('\n'));
    t.strictSame([fs.listSync(DIR), failures], [files, []]);
  }
});

t.test('a startup discards an open branch and spool', async (t) => {
  const fs = new CountingDisk();
  const { store } = openStore(fs);
  await store.openBranch().write(markAt(1), [['key', Buffer.alloc(1000)]]);
  store.openSpool().push(Buffer.alloc(1000));
  t.equal(fs.listSync(DIR).length, 3);
  const reopened = openStore(fs).store;
  t.strictSame([reopened.mark, contentOf(reopened), fs.listSync(DIR)], [null, '', ['MANIFEST']]);
});

t.test('a spool keeps its order across files, frees them as it is read, and notices damage', async (t) => {
  const fs = new CountingDisk();
  const spool = openStore(fs).store.openSpool();
  const lengths = Array.from({ length: 100 }, (_, at) => at);
  const taken: (number | undefined)[] = [];
  for (const length of lengths) {
    spool.push(new Uint8Array(length));
    if (length % 3 === 0) taken.push(spool.shift()?.length);
  }
  t.ok(fs.listSync(DIR).length > 10);
  for (let record; (record = spool.shift()) !== null;) taken.push(record.length);
  t.strictSame([taken, fs.listSync(DIR)], [lengths, []]);
  spool.push(new Uint8Array(200));
  fs.openSync(`${DIR}/${fs.listSync(DIR).join()}`, 'write').writevSync([Uint8Array.of(1)], 50);
  t.throws(() => spool.shift(), { code: exactly('checkpoint_corrupt') });
});
