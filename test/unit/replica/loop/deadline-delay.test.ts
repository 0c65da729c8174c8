import t from 'tap';
import { loadTopology } from '../../../../src/config/load.js';
import { DeadlineDelay } from '../../../../src/replica/loop/deadline-delay.js';

const { topology } = loadTopology({
  text: JSON.stringify({
    cluster: 'demo',
    memory: true,
    replicas: [{ id: 'n1', peer: '127.0.0.1:1' }],
    timing: { requestTimeoutMs: 5000 },
    limits: { commandTimeMs: 10_000 },
  }),
});

/** The delay at `atMs`, after blocks that are each reported at their end. */
function delayAt(atMs: number, ...blocks: readonly (readonly [fromMs: number, toMs: number])[]): number {
  let nowMs = 0;
  const delay = new DeadlineDelay({ monotonicMs: () => nowMs }, topology);
  for (const [fromMs, toMs] of blocks) {
    nowMs = toMs;
    delay.onBlocked(toMs - fromMs);
  }
  return atMs - delay.dueMs(atMs);
}

t.test('deadlines wait for long commands', async (t) => {
  t.equal(delayAt(1000, [0, 100]), 0, 'a short block does not count');
  t.equal(delayAt(13_000, [0, 8000]), 8000);
  t.equal(delayAt(13_001, [0, 8000]), 0, 'the delay ends one request timeout after the block');
  t.equal(delayAt(9000, [0, 4000], [0, 8000], [2000, 9000]), 9000, 'overlapping blocks count once');
  t.equal(delayAt(12_000, [0, 8000], [9000, 12_000]), 11_000, 'the run and the apply of a command add up');
  t.equal(delayAt(22_000, [0, 8000], [20_000, 22_000]), 2000);
  t.equal(delayAt(100_000, [0, 100_000]), 40_000, 'endless blocks do not suspend deadlines for ever');
});
