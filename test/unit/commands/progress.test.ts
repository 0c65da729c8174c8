import { KeyProbe } from '../../../native-like/key-table/index.js';
import { memtableChanges } from '../../../src/kv/layer-cursor.js';
import { ObjectMemtable } from '../../../src/kv/memtable.js';
import t, { type Test } from 'tap';
import { replyDocument } from '../../../src/api/http/views/reply.js';
import { ReplyWriter, writeReply } from '../../../src/api/resp/reply-writer.js';
import { limitsOf } from '../../../src/commands/budget.js';
import { stageCalls } from '../../../src/commands/execute.js';
import { readContained } from '../../../src/commands/read.js';
import { isError } from '../../../src/commands/replies.js';
import { decodeReplies, encodeReplies } from '../../../src/commands/reply-codec.js';
import { sizeOfReply, sizeReadsFor } from '../../../src/commands/reply-limit.js';
import { callNamed } from '../../../src/commands/table.js';
import type { Reply } from '../../../src/commands/types.js';
import { ReportingWriter } from '../../../src/kv/byte-writer.js';
import type { CallRequest } from '../../../src/kv/types.js';
import { effort, FIRST_SEED } from '../../fixtures/effort.js';
import { longestGap } from '../../fixtures/progress-gaps.js';
import { script } from '../../fixtures/replica/scripts.js';
import { callsOf, isRefused, LARGE_CALLS, LargeKeys } from './large-calls.js';

const LENGTH = effort(20_000, 100_000);
/** CPU time, and less than the default heartbeat interval. */
const GAP_MS_MAX = 40;
const HEAP_BYTES = 8 * 1024 ** 3;
const LEADER = limitsOf({ timeMs: 600_000, heapBytes: HEAP_BYTES });
const ALL_KEYS = { start: '', end: null, reverse: false };

t.setTimeout(900_000);

function checkGap(t: Test, what: string, work: (onProgress: () => void) => void): void {
  const { endedAt, ms } = longestGap(GAP_MS_MAX, work);
  t.ok(ms <= GAP_MS_MAX, what, { ms, endedAt, seed: FIRST_SEED });
}

/** Runs calls as the leader does or, with `isEffects`, as every replica applies them. Commits nothing. */
function checkCalls(
  t: Test,
  what: string,
  { state }: LargeKeys,
  list: readonly CallRequest[],
  isEffects: boolean,
): Reply {
  let reply: Reply = null;
  checkGap(t, `${what}, ${isEffects ? 'applied' : 'at the leader'}`, (onProgress) => {
    state.onProgress = onProgress;
    state.begin(state.timeMs);
    const options = { wantsReplies: true, onProgress, limits: isEffects ? undefined : LEADER };
    reply = stageCalls(state, { ...callsOf(list), isEffects }, options).replies.at(-1) ?? null;
    state.onProgress = undefined;
  });
  return reply;
}

t.test('the progress reports of a measurement do not depend on earlier measurements', async (t) => {
  const reply = Array.from({ length: 12_000 }, () => 1);
  const reports = () => {
    let count = 0;
    sizeOfReply(reply, () => count++);
    return count;
  };
  t.strictSame([reports(), reports(), reports(), reports()], [1, 1, 1, 1]);
});

t.test('no command leaves a gap between progress reports', async (t) => {
  sizeReadsFor(HEAP_BYTES);
  t.teardown(() => sizeReadsFor(0));
  const keys = new LargeKeys(LENGTH, FIRST_SEED);
  // CI samples the commands, and writes take turns between the two ways to run.
  for (const [at, line] of LARGE_CALLS.filter((_, at) => at % effort(5, 1) === 0).entries()) {
    const isEffects = callNamed(line.split(' ')[0] as string).writes && (at + FIRST_SEED) % 2 === 0;
    const reply = checkCalls(t, line, keys, [keys.callOf(line)], isEffects);
    if (isError(reply) !== isRefused(line)) t.fail(`${line} has not done its work`, { error: isError(reply) && reply });
  }
});

// These steps are too fast to leave a gap with the elements that CI gives every command.
t.test('nor does a long sort, a script with large replies, or a scan of staged changes', async (t) => {
  const keys = new LargeKeys(100_000, FIRST_SEED);
  for (const list of [
    [keys.callOf('sort_ro list alpha limit 0 10')],
    [keys.callOf('lpos list m1 <ranks>')],
    [script("return redis.call('lrange', 'list', 0, -1)")],
    [script('redis.setresp(3) local all = {} for n = 1, 100000 do all[n] = { double = n / 7 } end return all')],
    [keys.callOf('sadd new <members>'), script("return redis.call('sscan', 'new', 0)")],
  ]) {
    t.notOk(isError(checkCalls(t, list.map(({ name }) => name).join(), keys, list, false)));
  }
});

t.test('nor the first ordered scan of a memtable', async (t) => {
  const length = effort(150_000, 300_000);
  checkGap(t, 'sorting and merging', (onProgress) => {
    const memtable = new ObjectMemtable<number>();
    const probe = new KeyProbe();
    for (let n = 0; n < length; n++) {
      memtable.set(probe.setText(`key:${Math.imul(n + FIRST_SEED, 0x9e3779b1)}`), n);
      if (n % 1000 === 0) onProgress();
      // The second run is merged with the first.
      if (n === length >> 1) memtableChanges([memtable], ALL_KEYS, onProgress);
    }
    memtableChanges([memtable], ALL_KEYS, onProgress);
  });
});

t.test('nor measuring, encoding or decoding a large reply', async (t) => {
  const member = new Uint8Array(8).fill(0x61);
  const pairs = Array.from({ length: effort(150_000, 300_000) }, (_, n) => [member, { double: n / 7 }] as const);
  const reply = { pairs };
  const encoded = encodeReplies([reply]);
  checkGap(t, 'its size', (onProgress) => readContained(() => reply, onProgress));
  checkGap(t, 'RESP', (onProgress) => writeReply(new ReplyWriter(onProgress), reply));
  checkGap(t, 'JSON', (onProgress) => replyDocument('', reply, '', onProgress));
  checkGap(t, 'for another replica', (onProgress) => encodeReplies([reply], new ReportingWriter(onProgress)));
  checkGap(t, 'from another replica', (onProgress) => decodeReplies(encoded, onProgress));
});
