import t from 'tap';
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import { silentLogger } from '../../../src/base/logger.js';
import { prepareScripts, runSampleScript } from '../../../src/host/script-warm-up.js';
import { scriptCache, scriptLog, scriptRuntime } from '../../../src/lua/index.js';

// The hook also gives this file a process of its own (runner/files.ts), whose Lua runtime has seen no script.
const { logger } = scriptLog;
t.teardown(() => void (scriptLog.logger = logger));

/** Runs `prepareScripts` to its end, and returns the number of turns that it took. */
function prepare(): number {
  const due: (() => void)[] = [];
  const nextTurn = (run: () => void): void => void due.push(run);
  const after = (_ms: number, run: () => void): (() => void) => {
    nextTurn(run);
    return () => undefined;
  };
  prepareScripts({ after, nextTurn }, silentLogger);
  for (const run of due) run();
  return due.length;
}

t.test('a thread runs one script after its start, in a turn of its own, and caches none for clients', async (t) => {
  t.equal(prepare(), 2);
  t.equal(scriptRuntime().compilations, 1);
  t.equal(scriptCache.size, 0);
  t.equal(prepare(), 1, 'a runtime that has seen a script runs no sample');
});

t.test('the sample script runs to its end, each time on an empty state', async (t) => {
  for (const _ of [1, 2]) t.strictSame(runSampleScript(), [latin1ToBytes('a:1k,b:1k'), 0]);
});
