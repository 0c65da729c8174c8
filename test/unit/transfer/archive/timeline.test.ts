import t from 'tap';
import { commandOf } from '../../../../src/api/resp/across/move-side.js';
import { timePage, type ChainTimes } from '../../../../src/transfer/archive/timeline.js';
import { BatchBuilder } from '../../../../src/kv/batch-builder.js';

function batchOf(...words: [string, ...string[]]): Uint8Array {
  const builder = new BatchBuilder(true);
  builder.addCommand(commandOf([words]));
  return builder.take();
}

const [WRITE, FLUSH] = [batchOf('incr', 'a'), batchOf('flushdb')];
const CHAIN: ChainTimes = { fromMs: 50_000, toMs: 100_000, lastMs: 90_000 };
const OPEN = Number.MAX_SAFE_INTEGER;

/** Times a complete page that a replica has read at `nowMs` by its own clock. */
function timed(chain: ChainTimes, nowMs: number, ...batches: (readonly [number, Uint8Array])[]) {
  const cursor = { group: 'default/0', index: 1, term: 1, termId: 1 };
  const page = { batches: batches.map(([timeMs, payload]) => ({ timeMs, payload })), cursor, revision: 1 };
  return timePage(chain, { ...page, completeMs: nowMs, nowMs, groupMs: nowMs }, 100_000);
}

t.test('a write without a timestamp opens a gap up to the next known time', (t) => {
  const { batches, times } = timed(CHAIN, 100_300, [100_050, WRITE], [0, WRITE], [100_200, WRITE], [0, WRITE]);
  t.strictSame(
    batches.map(({ timeMs }) => timeMs),
    [100_050, 100_050, 100_200, 100_200],
  );
  t.strictSame(times.gaps, [
    [100_050, 100_199],
    [100_200, 100_299],
  ]);
  t.equal(timed(CHAIN, 100_300, [1, WRITE]).times.gaps, undefined, 'unless it only raises the feature level');
  t.strictSame(timed(CHAIN, 100_300, [0, WRITE], [1, WRITE]).times.gaps, [[100_001, 100_299]], 'which ends no gap');
  t.strictSame(timed(CHAIN, 100_300, [40_000, WRITE]).times.gaps, [[100_001, 100_299]], 'so does a stale timestamp');
  t.end();
});

t.test('writes while the clock is behind open a gap, which spares the time before a flush', (t) => {
  const behind = timed(CHAIN, 40_000, [39_000, WRITE]).times;
  t.strictSame(behind, { fromMs: 50_000, toMs: 100_000, lastMs: 100_001, gaps: [[100_001, OPEN]] });
  t.strictSame(timed(behind, 160_000).times, { ...behind, toMs: 160_000, gaps: [[100_001, 159_999]] });
  const flushed = timed(behind, 41_000, [40_500, FLUSH]);
  t.strictSame([flushed.deletions[0]?.beforeMs, flushed.times.gaps], [100_001, [[100_002, OPEN]]]);
  t.equal(timed(timed(CHAIN, 40_000).times, 160_000).times.gaps, undefined, 'an idle partition has none');
  t.equal(timed(CHAIN, 99_000, [98_500, WRITE]).times.gaps, undefined, 'nor has one whose clock is merely skewed');
  t.end();
});

t.test('a timestamp that is far ahead counts as the time of the read, unless the previous read is old', (t) => {
  const hourMs = 3_600_000;
  const soon = timed(CHAIN, 100_300, [100_100 + hourMs, WRITE]);
  t.strictSame([soon.batches[0]?.timeMs, soon.times.gaps], [100_300, undefined]);
  t.strictSame(timed(CHAIN, 160_000, [110_000 + hourMs, WRITE]).times.gaps, [[100_001, 159_999]], 'as after an outage');
  const batches = [{ timeMs: 131_000, payload: WRITE }];
  const cursor = { group: 'default/0', index: 1, term: 1, termId: 1 };
  const page = { batches, cursor, revision: 1, completeMs: 0, nowMs: 160_000, groupMs: 190_000 };
  const first = timePage(CHAIN, page, 100_000).times;
  t.strictSame(
    timePage(first, { ...page, completeMs: 160_000 }, 100_000).times.gaps,
    [[100_001, 159_999]],
    'also over several pages, and if the outage is longer than the group is ahead',
  );
  const skewed = timed(CHAIN, 160_000, [110_000, WRITE], [160_030, WRITE]);
  t.strictSame(
    [skewed.batches.map(({ timeMs }) => timeMs), skewed.times.gaps],
    [[110_000, 160_000], undefined],
    'a skewed clock leaves no gap',
  );
  t.end();
});

t.test('a snapshot serves no time before a clock is right', (t) => {
  const behind = timed({ fromMs: 0, toMs: 0, lastMs: 0 }, 40_000, [39_000, WRITE]).times;
  t.equal(behind.fromMs, 0);
  t.hasStrict(timed(behind, 160_000).times, { fromMs: 160_000, toMs: 160_000 });
  t.end();
});
