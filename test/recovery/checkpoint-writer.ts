// The process that checkpoint-kill.test.ts kills. It prints the number of each round whose checkpoint is durable.
import { openStorage } from '../../src/storage/index.js';
import { GROUP, markAt } from '../contract/storage-fixture.js';
import { changesOf, writerOptions } from './checkpoint-rounds.js';

const storage = await openStorage(writerOptions(process.argv[2] ?? ''));
storage.onFailed((error) => {
  throw error;
});
const store = storage.checkpoint(GROUP, 'none');
for (let round = (store.mark?.index ?? 0) + 1; ; round++) {
  await store.write(markAt(round), changesOf(round));
  process.stdout.write(`${round}\n`);
  if (round % 8 !== 0) continue;
  const source = store.openSnapshot(round % 16 === 0 ? 'pairs' : 'runs');
  const sink = store.openInstall();
  for (let chunk = source.next(65_536); chunk !== null; chunk = source.next(65_536)) sink.write(chunk);
  source.close();
  await sink.finish();
}
