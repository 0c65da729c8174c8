import { callNamed } from '../../../src/commands/table.js';
import t, { type Test } from 'tap';
import { InvariantViolation } from '../../../src/base/assert.js';
import type { OriginId, Revision } from '../../../src/base/brand.js';
import type { KvorumError } from '../../../src/base/errors/error.js';
import { LIMITS } from '../../../src/base/limits.js';
import { validateBatch } from '../../../src/kv/batch-reader.js';
import { CALLS, type CallSpec, type Reply } from '../../../src/commands/index.js';
import { DottedKv } from '../../../src/kv/dotted/index.js';
import {
  BatchBuilder,
  KvStateMachine,
  type CallRequest,
  type Command,
  type ResultSink,
} from '../../../src/state-machine/index.js';
import { KvState } from '../../../src/kv/state.js';
import { exactly } from '../../fixtures/patterns.js';
import { call, script, transaction } from './hostile-input.js';
import { batchOf, bytes, fresh, MapBase, put, run, textOf } from './support.js';

const MIB = 1024 * 1024;
const OK = { status: exactly('OK') };

function replies(machine: KvStateMachine, ...list: readonly CallRequest[]): readonly Reply[] {
  return run(machine, transaction(...list)).replies ?? [];
}

function withBig(): KvStateMachine {
  const machine = fresh();
  run(machine, { operations: [put('big', 'x'.repeat(MIB))] });
  return machine;
}

/** The command FAULTY changes keys in every way, and then runs `fail`. */
function defineFaulty(t: Test, fail: () => unknown): void {
  t.teardown(() => void (CALLS as Map<string, CallSpec>).delete('faulty'));
  (CALLS as Map<string, CallSpec>).set('faulty', {
    ...callNamed('flushdb'),
    name: 'faulty',
    arity: 1,
    run: (state) => {
      state.delete('kept');
      state.clear();
      state.put('half', bytes('done'), state.nowMs + 1000);
      fail();
      return null;
    },
  });
}

function failures(): ResultSink & { readonly errors: KvorumError[] } {
  const errors: KvorumError[] = [];
  return { errors, onPut: () => undefined, onResult: () => undefined, onFailed: (_, error) => void errors.push(error) };
}

t.test('an exception that the input causes ends the command and undoes it', async (t) => {
  for (const fail of [
    () => (null as unknown as string).length,
    () => new DataView(new ArrayBuffer(1)).getUint32(0),
    () => Buffer.alloc(1).readUIntBE(0.5, 1),
    () => BigInt(0.5),
    () => BigInt('x'),
    () => {
      throw new InvariantViolation('wrong');
    },
  ]) {
    defineFaulty(t, fail);
    const machine = fresh();
    const history = machine.keepHistory();
    replies(machine, call('set', 'kept', '1'), script('redis.call("time")')); // From here on the state has a time.
    const digest = machine.digest();
    const inScript = script('redis.call("set", "x", 1) redis.call("publish", "c", "m") pcall(redis.pcall, "faulty")');
    const result = run(machine, transaction(call('faulty'), inScript));
    const undone = { error: /^ERR A bug in Kvorum ended the command. Its changes are undone/ };
    t.matchStrict(result, { revision: 1, replies: [undone, undone] });
    t.strictSame(
      [result.published, machine.digest(), history.last, machine.nextExpiryMs],
      [undefined, digest, 1, null],
    );
    t.matchStrict(replies(machine, call('set', 'a', '1'), call('faulty'), call('dbsize')), [OK, undone, 2]);
  }
});

t.test('a failure of the machine stops the replica, whatever a script catches', async (t) => {
  const recurse = (): number => recurse() + 1;
  const errors = [
    new RangeError('Array buffer allocation failed'),
    new RangeError('WebAssembly.Memory.grow(): Unable to grow instance memory'),
    new SyntaxError('Invalid regular expression: /a/: Stack overflow'),
    new Error('EIO: i/o error'),
  ];
  const throwing = errors.map((error) => () => {
    throw error;
  });
  for (const fail of [recurse, () => 'x'.repeat(2 ** 30), ...throwing]) {
    defineFaulty(t, fail);
    t.throws(() => replies(fresh(), call('faulty')));
    t.throws(() => replies(fresh(), script('pcall(redis.pcall, "faulty")')));
  }
});

t.test('a failed read of the checkpoint stops the replica, whatever its class', async (t) => {
  const broken = (): never => {
    throw new TypeError('the store is broken');
  };
  for (const command of [
    { operations: [{ op: 'get', key: 'a' }] } as const,
    transaction(call('get', 'a')),
    transaction(call('keys', '*')),
    transaction(script('pcall(redis.call, "get", "a")')),
  ]) {
    const base = new MapBase();
    const machine = KvStateMachine.open(base, null);
    Object.assign(base, { get: broken, range: broken });
    t.throws(() => run(machine, command), { message: exactly('the store is broken') });
  }
});

t.test('a failed operation changes neither keys nor the session table', async (t) => {
  const machine = fresh();
  const digest = machine.digest();
  const operations = [put('a', '1'), { op: 'put', key: 'b', value: bytes('2'), ttlMs: 5 } as const];
  const command = { operations, session: { clientId: 'c', seq: 1 } };
  const { restore } = t.capture(KvState.prototype, 'useTime', () => {
    throw new TypeError('wrong');
  });
  const sink = failures();
  machine.applyBatch(batchOf(command), sink);
  restore();
  t.hasStrict(sink.errors, [{ code: 'internal' }]);
  t.equal(machine.digest(), digest);
  t.matchStrict(run(machine, command), { duplicate: false, revision: 1 });
});

t.test('a leaderless group skips a command that it cannot apply', async (t) => {
  const machine = DottedKv.open(new MapBase(), null, { conflicts: 'lww', conflictLog: 0 });
  const payload = batchOf({ operations: [{ op: 'increment', key: 'a', delta: 1n }] }, transaction(call('get', 'a')), {
    operations: [put('b', '1')],
  });
  const sink = failures();
  const origin = 'n1~1' as OriginId;
  machine.apply({ origin, seq: 1, boot: 1, counter: 1, commands: 3, wallMs: 1, dependencies: [], payload }, sink);
  t.hasStrict(sink.errors, [{ code: 'unsupported_operation' }, { code: 'unsupported_operation' }]);
  t.strictSame([machine.reader.size, textOf(machine.reader.get('b'))], [1, '1']);
});

t.test('a command that replicas could not decode or send does not get into a batch', async (t) => {
  const builder = new BatchBuilder();
  builder.addCommand({ operations: [put('a', '1')] });
  const guarded = (condition: NonNullable<Command['guards']>[number]['condition']): Command => ({
    operations: [],
    guards: [{ key: 'a', condition }],
  });
  const value = new Uint8Array(LIMITS.valueBytesCeiling + 1);
  t.throws(() => builder.addCommand(guarded({ kind: 'value', value })), { code: exactly('value_too_large') });
  t.throws(
    () => builder.addCommand(guarded({ kind: 'revision', revision: (2 ** 60) as Revision })),
    InvariantViolation,
  );
  t.throws(
    () => builder.addCommand({ operations: [{ op: 'increment', key: 'a', delta: 2n ** 64n }] }),
    InvariantViolation,
  );
  const large = call('eval', value, '0');
  t.throws(() => builder.addCommand(transaction(large, large, large, large)), { code: exactly('request_too_large') });
  t.equal(builder.count, 1);
  t.ok(validateBatch(builder.take()));
});

/** Shows addresses, the order of `pairs` and the use of memory, which scripts in existing logs may depend on. */
const FINGERPRINT = script(
  'local s = "" for k in pairs({[{}]=1,[{}]=2,[type]=3}) do s = s .. tostring(k) end return s .. gcinfo()',
);
const RELEASED_FINGERPRINT = 'table: 0x40dca0table: 0x40dcc8function: 0x40881040';

t.test('scripts at the limits of memory, length and depth get an answer, and leave Lua as it was', async (t) => {
  const many = 'local s, t = redis.call("get", "big"), {} for i = 1, 70 do t[i] = s end';
  const fill = `local s, t, i, list, result = redis.call("get", "big"), {}, 0, nil, {1, 2}
    for n = 1, 3000 do t[n] = false end
    local function texts(n) local p = s:sub(1, n) while true do i = i + 1 t[i] = p .. string.char(i % 256, math.floor(i / 256)) .. s:sub(1, i) end end
    local function tables() while true do list = {list} end end
    collectgarbage("stop") pcall(texts, 2^20) pcall(texts, 2^15) pcall(texts, 2^10) pcall(tables)`;
  const deep = (last: string): string =>
    `local n = 0 local function f() n = n + 1 if n < 190 then return select(2, pcall(f)) end return select(2, pcall(${last})) end return f()`;
  const noMemory = { error: /not enough memory/ };
  for (const [source, expected, written] of [
    ['return redis.sha1hex(false)', bytes('da39a3ee5e6b4b0d3255bfef95601890afd80709'), true],
    [`${many} return cjson.encode(t)`, noMemory, true],
    [`${many} return cmsgpack.pack(t)`, noMemory, true],
    [`${many} return struct.pack(("s"):rep(70), unpack(t))`, noMemory, true],
    [`${many} return t`, { error: /^ERR The command has run, but its reply was dropped/ }, true],
    [`local s = redis.call("get", "big") s = s..s..s..s s = s..s..s..s return s${'..s'.repeat(126)}`, noMemory, true],
    [`${fill} return result`, { error: /^ERR Script ended: not enough memory. Its changes are undone/ }, false],
    ['return struct.unpack("dc0f", "\\255\\255\\255\\255\\255\\255\\255\\255") and 1', 1, true],
    ['return #redis.error_reply(("\\n"):rep(3e5) .. "x").err', 300_005, true],
    [`return #(function() ${deep('cjson.decode, ("["):rep(2000)')} end)() > 0`, 1, true],
    [`local t = {} t[1] = t return #(function() ${deep('cjson.encode, t')} end)() > 0`, 1, true],
  ] as const) {
    const machine = withBig();
    const [reply, fingerprint] = replies(machine, script(`redis.call("set", "a", 1) ${source}`), FINGERPRINT);
    t.matchStrict([reply, machine.reader.has('a')], [expected, written], source.slice(-60));
    t.strictSame(fingerprint, bytes(RELEASED_FINGERPRINT));
  }
});

t.test('the replies of a transaction are bounded, and its writes are the same', async (t) => {
  const machine = withBig();
  const reads = Array.from({ length: 70 }, () => call('get', 'big'));
  const found = replies(
    machine,
    call('mget', ...reads.map(() => 'big')),
    ...reads,
    call('getdel', 'big'),
    call('set', 'a', '1'),
  );
  t.equal(found.filter((reply) => reply instanceof Uint8Array).length, 63);
  const refused = { error: /^ERR Reply too large/ };
  t.matchStrict([found[0], ...found.slice(-3)], [refused, refused, { error: /^ERR The command has run/ }, OK]);
  t.strictSame([machine.reader.has('big'), machine.reader.has('a')], [false, true]);
});

t.test('the keyspace events of a script are kept only while they are few', async (t) => {
  const machine = fresh();
  const history = machine.keepHistory();
  history.keepsCauses = true;
  const deleting = (rounds: number): CallRequest =>
    script(
      `local t = {} for i = 1, 7000 do t[i] = "k" end for _ = 1, ${rounds} do redis.call("mset", unpack(t)) redis.call("del", "k") end redis.call("incr", "a")`,
    );
  replies(machine, deleting(1));
  const cause = history.causeOf(history.last);
  const events = cause !== null && 'events' in cause ? cause.events.map(([{ name }]) => name) : [];
  t.strictSame([events.length, ...new Set(events)], [3504, 'new', 'set', 'del', 'incrby']);
  replies(machine, deleting(120));
  t.strictSame([history.causeOf(history.last), textOf(machine.reader.get('a'))], [null, '2']);
});
