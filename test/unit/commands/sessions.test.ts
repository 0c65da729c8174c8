import t from 'tap';
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import { CALLS, runCall, type Reply } from '../../../src/commands/index.js';
import { encodeReply, MemoryCallState } from '../../fixtures/call-state.js';

/** Elements of a reply, without their lengths: `["a",1]`. */
function shown(reply: Reply): string {
  return encodeReply(reply)
    .replace(/^\$\d+\r\n/gm, '')
    .replace(/\r\n$/, '')
    .replace(/\r\n/g, ' ');
}

/** Commands and what they answer, one after another on the same keys. The conformance tests compare far more of them with redis-server. */
const SESSIONS: Readonly<Record<string, readonly (readonly [command: string, reply: string])[]>> = {
  strings: [
    ['SET a hello EX 100', '+OK'],
    ['APPEND a -world', ':11'],
    ['TTL a', ':100'],
    ['SETRANGE a 6 W', ':11'],
    ['GETRANGE a -5 -1', 'World'],
    ['SET a x NX GET', 'hello-World'],
    ['GETEX a PERSIST', 'hello-World'],
    ['PTTL a', ':-1'],
    ['SET a x PXAT 1', '+OK'],
    ['EXISTS a', ':0'],
    ['MSETNX a 1 b 2', ':1'],
    ['MSETNX c 3 b 4', ':0'],
    ['MGET a b c', '*3 1 2 $-1'],
    ['GETDEL a', '1'],
    ['GETSET a 2', '$-1'],
    ['SETRANGE a 100 x', '-ERR string exceeds maximum allowed size (proto-max-bulk-len)'],
    ['MSET a ohmytext b mynewtext', '+OK'],
    ['LCS a b', 'mytext'],
    ['LCS a b IDX WITHMATCHLEN MINMATCHLEN 3', '*4 matches *1 *3 *2 :4 :7 *2 :5 :8 :4 len :6'],
  ],
  numbers: [
    ['INCRBY n 9223372036854775807', ':9223372036854775807'],
    ['INCR n', '-ERR increment or decrement would overflow'],
    ['DECRBY n -9223372036854775808', '-ERR decrement would overflow'],
    ['SET n 10.50', '+OK'],
    ['INCR n', '-ERR value is not an integer or out of range'],
    ['INCRBYFLOAT n 0.1', '10.6'],
    ['INCRBYFLOAT n inf', '-ERR increment would produce NaN or Infinity'],
  ],
  bits: [
    ['SETBIT b 7 1', ':0'],
    ['SETBIT b 12 1', ':0'],
    ['GETBIT b 7', ':1'],
    ['BITCOUNT b 8 -1 BIT', ':1'],
    ['BITPOS b 1 1', ':12'],
    ['BITOP NOT c b', ':2'],
    ['BITPOS c 0', ':7'],
    ['BITFIELD b OVERFLOW SAT INCRBY u4 12 14 OVERFLOW FAIL INCRBY u4 12 1 GET u8 #1', '*3 :15 $-1 :15'],
    ['SETBIT b 800 1', '-ERR bit offset is not an integer or out of range'],
    ['BITFIELD b SET i64 799 1', '-ERR bit offset is not an integer or out of range'],
  ],
  expiry: [
    ['SET a 1', '+OK'],
    ['EXPIRE a 100 GT', ':0'],
    ['EXPIRE a 100 LT', ':1'],
    ['EXPIREAT a 1900000000 XX', ':1'],
    ['EXPIRETIME a', ':1900000000'],
    ['PEXPIREAT a 9223372036854775807', ':1'],
    ['PEXPIRETIME a', ':9007199254740991'],
    ['EXPIRE a 9223372036854775807', "-ERR invalid expire time in 'expire' command"],
    ['EXPIRE a -1', ':1'],
    ['TTL a', ':-2'],
  ],
  keys: [
    ['MSET k1 v1 k2 v2 other x', '+OK'],
    ['KEYS k*', '*2 k1 k2'],
    ['SCAN 0 MATCH k? COUNT 1', '*2 0 *2 k1 k2'],
    ['SCAN 7', '-ERR invalid cursor: in transactions and scripts SCAN 0 answers all keys at once'],
    ['RENAME k1 k3', '+OK'],
    ['COPY k3 k2', ':0'],
    ['COPY k3 k2 REPLACE', ':1'],
    ['COPY k3 k2 DB 1', '-ERR COPY works within one keyspace here: leave out DB'],
    ['DEL k2 k1', ':1'],
    ['SORT k1 STORE k3', ':0'],
    ['SORT other', '-WRONGTYPE Operation against a key holding the wrong kind of value'],
    ['RANDOMKEY', 'other'],
    ['OBJECT ENCODING other', 'embstr'],
    ['OBJECT IDLETIME other', '-ERR Idle times are not known in transactions and scripts'],
    ['FLUSHDB ASYNC', '+OK'],
    ['DBSIZE', ':0'],
    ['RANDOMKEY', '$-1'],
  ],
};

for (const [family, steps] of Object.entries(SESSIONS)) {
  t.test(family, async (t) => {
    const state = new MemoryCallState({ valueBytes: 100 });
    for (const [command, expected] of steps) {
      const [name = '', ...args] = command.split(' ');
      const spec = CALLS.get(name.toLowerCase());
      t.equal(spec && shown(runCall(state, spec, args.map(latin1ToBytes))), expected, command);
    }
  });
}

t.test('a value that stays as it was counts as unchanged for those who watch its key', async (t) => {
  const state = new MemoryCallState();
  const run = (...words: string[]): Reply => {
    const spec = CALLS.get(words[0] ?? '');
    return spec === undefined ? null : runCall(state, spec, words.slice(1).map(latin1ToBytes));
  };
  run('bitfield', 'a', 'set', 'u8', '0', '255');
  t.equal(state.writeCount, 1);
  t.strictSame(run('bitfield', 'a', 'set', 'u8', '0', '255', 'overflow', 'fail', 'incrby', 'u8', '0', '1'), [
    255n,
    null,
  ]);
  t.equal(state.writeCount, 1);
});

t.test('a call that answers an error, or only reads, changes nothing', async (t) => {
  for (const [family, steps] of Object.entries(SESSIONS)) {
    const state = new MemoryCallState({ valueBytes: 100 });
    for (const [command] of steps) {
      const [name = '', ...args] = command.split(' ');
      const spec = CALLS.get(name.toLowerCase());
      const before = state.writeCount;
      const reply = spec && shown(runCall(state, spec, args.map(latin1ToBytes)));
      if (reply?.startsWith('-') === true || spec?.writes === false)
        t.equal(state.writeCount, before, `${family}: ${command}`);
    }
  }
});
