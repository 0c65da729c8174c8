import t from 'tap';
import { systemScheduler } from '../../../../../src/base/scheduler.js';
import { BlockedCalls } from '../../../../../src/replica/streams/blocking/blocked-calls.js';
import { block, start, write } from './support.js';

const READERS = 100;

for (const [what, idOf] of [
  ['one id', () => '0'],
  ['different ids', (at: number) => `0-${at}`],
] as const) {
  t.test(`readers that wait after ${what} are woken over several turns`, async (t) => {
    const [, [leader]] = await start(t);
    // Each woken reader takes a millisecond.
    let nowMs = 0;
    let turnStartMs = 0;
    let longestTurnMs = 0;
    const clock = { monotonicMs: () => nowMs, wallMs: () => nowMs };
    const onProgress = (): void => void (longestTurnMs = Math.max(longestTurnMs, ++nowMs - turnStartMs));
    const nextTurn = (task: () => void): void =>
      systemScheduler.nextTurn(() => {
        turnStartMs = nowMs;
        task();
      });
    const calls = new BlockedCalls({ clock, scheduler: { ...systemScheduler, nextTurn }, onProgress });
    t.teardown(() => calls.close());
    const node = { keyspace: leader.keyspace, calls };
    const readers = await Promise.all(
      Array.from({ length: READERS }, (_, at) => block(node, `XREAD BLOCK 0 STREAMS s ${idOf(at)}`)),
    );
    await write(leader, 'XADD s 1 f v');
    t.strictSame(new Set(await Promise.all(readers.map(({ ended }) => ended))), new Set(['s 1-0 f v']));
    t.equal(longestTurnMs, 10);
  });
}
