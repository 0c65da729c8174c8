import t from 'tap';
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import { LIMITS } from '../../../src/base/limits.js';
import { stageCalls } from '../../../src/commands/execute.js';
import { isError } from '../../../src/commands/replies.js';
import { encodeReplies } from '../../../src/commands/reply-codec.js';
import { REPLY_TOO_LARGE, ReplyRoom, sizeReadsFor } from '../../../src/commands/reply-limit.js';
import { COMMANDS_LEVEL } from '../../../src/commands/table.js';
import type { Reply } from '../../../src/commands/types.js';
import type { CallRequest } from '../../../src/kv/types.js';
import { CollectionState } from '../../fixtures/collection-state.js';

const MIB = 1024 * 1024;

function fitting(room: ReplyRoom, part: Reply): number {
  let count = 0;
  while (room.take(part)) count++;
  return count;
}

t.test('the room of a read grows with the heap, but not in the log and not beyond the output limit', async (t) => {
  const field = [new Uint8Array(10), new Uint8Array(10)];
  const logged = (): number => fitting(new ReplyRoom({ replyBytes: LIMITS.replyBytes }), field);
  sizeReadsFor(128 * MIB);
  const small = fitting(new ReplyRoom(), field);
  t.ok(small > 100_000 && small < 200_000, `${small} fields with a small heap`);
  t.equal(logged(), small);
  sizeReadsFor(2048 * MIB);
  t.ok(fitting(new ReplyRoom(), field) > 1_000_000, 'a million fields with a large heap');
  t.equal(logged(), small);
  t.equal(fitting(new ReplyRoom(), new Uint8Array(MIB)), 63);
});

t.test('no write removes more elements than one frame can carry to the replica that forwarded it', async (t) => {
  const elements = [1, 2, 3, 4, 5].map((byte) => new Uint8Array(7 * MIB).fill(byte));
  /** Adds the elements with the last line of `setUp`, and returns the replies of `lines`. */
  const repliesOf = (setUp: readonly string[], ...lines: readonly string[]): readonly Reply[] => {
    const callOf = (line: string, ...rest: readonly Uint8Array[]): CallRequest => {
      const [name = '', ...words] = line.split(' ');
      return { name, args: [...words.map(latin1ToBytes), ...rest] };
    };
    const adding = elements.map((element) => callOf(setUp.at(-1) ?? '', element));
    const list = [...setUp.slice(0, -1).map((line) => callOf(line)), ...adding, ...lines.map((line) => callOf(line))];
    const calls = { list, keyBytes: 100, valueBytes: 8 * MIB, level: COMMANDS_LEVEL, isEffects: true };
    return stageCalls(new CollectionState().state, calls, { wantsReplies: true }).replies.slice(-lines.length);
  };
  const refused = (replies: readonly Reply[]): readonly unknown[] => [isError(replies[0]) && replies[0], replies[1]];
  t.strictSame(refused(repliesOf(['rpush k'], 'lpop k 5', 'llen k')), [REPLY_TOO_LARGE, 5]);
  t.strictSame(refused(repliesOf(['sadd k'], 'spop k 5', 'scard k')), [REPLY_TOO_LARGE, 5]);
  t.strictSame(refused(repliesOf(['zadd k 0'], 'zpopmin k 5', 'zcard k')), [REPLY_TOO_LARGE, 5]);
  const delivered = repliesOf(['xgroup create k g 0 mkstream', 'xadd k * f'], 'xreadgroup group g c noack streams k >');
  const { length } = encodeReplies(delivered);
  t.ok(length > 21 * MIB && length < LIMITS.frameBytes, `${length} bytes are delivered`);
});
