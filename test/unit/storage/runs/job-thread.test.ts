import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { nodeFileSystem } from '../../../../src/storage/node-file-system.js';
import type { FileSystem } from '../../../../src/storage/file-system.js';
import { RunHost, RunStore } from '../../../../src/storage/runs/index.js';
import type { CheckpointChange } from '../../../../src/storage/storage.js';
import { markAt } from '../../../contract/storage-fixture.js';
import { exactly } from '../../../fixtures/patterns.js';
import { testDirectory } from '../../../fixtures/test-directory.js';
import { keyAt, text } from './fixture.js';

function changesOf(fill: string): CheckpointChange[] {
  return Array.from({ length: 2000 }, (_, at) => [keyAt(at), Buffer.alloc(1000, fill)]);
}

t.test('the job thread flushes and merges, reports damage, and stops when the store closes', async (t) => {
  const dir = join(testDirectory(t), 'group');
  const createdHere: string[] = [];
  const fs: FileSystem = {
    ...nodeFileSystem,
    openSync(path, mode) {
      if (mode === 'create' && path.endsWith('.run')) createdHere.push(path);
      return nodeFileSystem.openSync(path, mode);
    },
  };
  const failures: Error[] = [];
  const host = new RunHost({
    fs,
    jobs: 'thread',
    onFailed: (error) => failures.push(error),
    onDamaged: (_dir, error, foundBy) => void (foundBy === 'compaction' && failures.push(error)),
  });
  t.teardown(() => host.close());
  let store = new RunStore(host, dir);
  for (const [at, fill] of ['a', 'b'].entries()) await store.write(markAt(at + 1), changesOf(fill));
  await store.compacted();
  t.strictSame([host.stats.runs, text(store.get(keyAt(7)))?.[0], createdHere], [1, 'b', []]);

  await store.write(markAt(3), changesOf('c'));
  while (!readdirSync(dir).includes('5.run') && host.stats.runs > 1)
    await new Promise((resolve) => setImmediate(resolve));
  await store.close();
  const files = readdirSync(dir).length;
  store = new RunStore(host, dir);
  t.equal(files, host.stats.tables + 1, 'a cancelled merge leaves no file');
  await store.compacted();
  t.strictSame([text(store.get(keyAt(7)))?.[0], failures], ['c', []]);

  const path = join(dir, readdirSync(dir).find((name) => name.endsWith('.run')) as string);
  writeFileSync(path, readFileSync(path).fill(0, 0, 2_000_000));
  await t.rejects(store.write(markAt(4), changesOf('d')), {
    code: exactly('checkpoint_corrupt'),
    message: /\.run at offset \d+/,
  });
  t.equal(readdirSync(dir).length, 2);
  await store.close();
});
