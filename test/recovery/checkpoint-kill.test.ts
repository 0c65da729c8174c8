// Kills a process while it flushes, merges on its job thread and installs snapshots on the real disk.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import t from 'tap';
import { StoppedDirectory } from '../../src/replica/control/offline/directory.js';
import { openStorage } from '../../src/storage/index.js';
import { GROUP, markAt } from '../contract/storage-fixture.js';
import { checkpointDir, stateAfter, stateOf } from '../fixtures/data-directory.js';
import { effort } from '../fixtures/effort.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { changesOf, writerOptions } from './checkpoint-rounds.js';

const WRITER = fileURLToPath(new URL('checkpoint-writer.js', import.meta.url));

/** Kills a writer `delayMs` after its first round. Resolves to its last acknowledged round. */
async function killWriter(dir: string, delayMs: number): Promise<number> {
  const child = spawn(process.execPath, [WRITER, dir], { stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = once(child, 'close');
  let acknowledged = 0;
  const reached = new Promise<void>((resolve) => {
    createInterface({ input: child.stdout }).on('line', (line) => {
      acknowledged = Number(line);
      resolve();
    });
  });
  await Promise.race([reached, ended]);
  await setTimeout(delayMs);
  child.kill('SIGKILL');
  const [, signal] = (await ended) as [unknown, unknown];
  if (signal !== 'SIGKILL') throw new Error('the writer has ended by itself');
  return acknowledged;
}

t.test('kill -9 at any moment leaves one whole checkpoint, at least the last that was acknowledged', async (t) => {
  const dir = testDirectory(t);
  const storage = await openStorage(writerOptions(dir));
  await storage.checkpoint(GROUP, 'none').write(markAt(1), changesOf(1));
  await storage.close();
  for (let attempt = 0; attempt < effort(2, 12); attempt++) {
    const acknowledged = await killWriter(dir, (attempt * 37) % 230);
    const stopped = await StoppedDirectory.open(dir);
    const store = stopped.storeOf(GROUP);
    const round = store.mark?.index ?? 0;
    t.ok(round >= acknowledged, `round ${round}, acknowledged ${acknowledged}`);
    const history = Array.from({ length: round }, (_, at) => at + 1).slice(-10);
    t.ok(stateOf(store) === stateAfter(...history.map(changesOf)), 'the state is that of the round');
    await stopped.close();
    const leftovers = readdirSync(checkpointDir(dir, GROUP)).filter((name) => !/^MANIFEST$|\.run$/.test(name));
    t.strictSame(leftovers, []);
  }
});
