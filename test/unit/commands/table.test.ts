import { COMMANDS_LEVEL, findCall, sizeError } from '../../../src/commands/table.js';
import { SUPPORTED_LEVEL } from '../../../src/state-machine/supported-level.js';
import t from 'tap';
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import { CALLS, hasArity, keysOf, runCall, type CallSpec, type Reply } from '../../../src/commands/index.js';
import { MemoryCallState } from '../../fixtures/call-state.js';

const words = (...args: string[]): Uint8Array[] => args.map(latin1ToBytes);

function spec(name: string): CallSpec {
  const found = CALLS.get(name);
  if (found === undefined) throw new Error(`there is no ${name}`);
  return found;
}

t.test('a call runs on the state that it is given', async (t) => {
  const state = new MemoryCallState();
  const run = (name: string, ...args: string[]): Reply => runCall(state, spec(name), words(...args));
  t.strictSame(run('set', 'n', '41', 'ex', '10'), { status: 'OK' });
  t.equal(run('incr', 'n'), 42n);
  t.equal(state.get('n')?.expiresAtMs, state.nowMs + 10_000, 'a counter keeps its expiry');
  t.strictSame(run('get', 'n'), latin1ToBytes('42'));
  t.equal(run('del', 'n', 'm', 'n'), 1);
  t.equal(run('get', 'n'), null);
  t.strictSame(run('get'), { error: "ERR wrong number of arguments for 'get' command" });
});

t.test('keys and the number of arguments are found as Redis describes them', async (t) => {
  t.strictSame(keysOf(spec('del'), words('a', 'b', 'a')), ['a', 'b', 'a']);
  t.strictSame(keysOf(spec('set'), words('k', 'v', 'get')), ['k']);
  t.notOk(hasArity(spec('del'), []));
  t.ok(hasArity(spec('set'), words('k', 'v', 'nx', 'get')));
  t.notOk(hasArity(spec('get'), words('k', 'l')));
});

t.test('the commands of feature level 0 are exactly those of the released log format', async (t) => {
  const released = `append bitcount bitfield bitfield_ro bitop bitpos copy dbsize decr decrby del dump exists expire expireat
    expiretime flushall flushdb get getbit getdel getex getrange getset incr incrby incrbyfloat keys lcs mget mset msetnx
    object persist pexpire pexpireat pexpiretime psetex pttl randomkey rename renamenx restore scan set setbit setex setnx
    setrange sort sort_ro strlen substr touch ttl type unlink`;
  t.strictSame(
    [...CALLS.keys()].filter((name) => findCall(name, 0)).sort(),
    released.split(/\s+/),
    'a new command needs a new level',
  );
  t.ok(COMMANDS_LEVEL <= SUPPORTED_LEVEL, 'the build supports the level of every command');
});

t.test('arity and key positions are derived from the declared arguments', async (t) => {
  const derived = (name: string): unknown => [spec(name).arity, spec(name).keys, spec(name).values];
  t.strictSame(derived('setex'), [4, [1, 1, 1], [3, 3, 1]]);
  t.strictSame(derived('mset'), [-3, [1, -1, 2], [2, -1, 2]]);
  t.strictSame(derived('bitop'), [-4, [2, -1, 1], [0, 0, 0]]);
  t.strictSame(derived('copy'), [-3, [1, 2, 1], [0, 0, 0]]);
  t.strictSame(keysOf(spec('sort'), words('a', 'limit', '0', '1', 'store', 'b')), ['a', 'b']);
});

t.test('from feature level 1 the value limit applies to values only', async (t) => {
  const limits = { keyBytes: 8, valueBytes: 4 };
  const codeOf = (level: number, name: string, ...args: string[]): string | undefined =>
    sizeError(spec(name), words(...args), limits, level)?.code;
  t.equal(codeOf(0, 'incrby', 'k', '100000'), 'value_too_large', 'old entries replay unchanged');
  t.equal(codeOf(1, 'incrby', 'k', '100000'), undefined);
  t.equal(codeOf(1, 'set', 'k', 'v', 'ex', '100000'), undefined);
  t.equal(codeOf(1, 'mset', 'k', 'v', 'l', 'value'), 'value_too_large');
  t.equal(codeOf(1, 'rename', 'k', 'long name'), 'key_too_large');
});
