/** The expected values were recorded from the state machine of release 4495295b. They must never change. */
import { Buffer } from 'node:buffer';
import t from 'tap';
import { untyped, type Reply } from '../../../src/lua/reply.js';
import { KvStateMachine } from '../../../src/state-machine/index.js';
import { call, transaction } from '../kv/hostile-input.js';
import { applyAll, batchOf, MapBase } from '../kv/support.js';

function isList(reply: Reply): reply is readonly Reply[] {
  return Array.isArray(reply);
}

function show(reply: Reply): string {
  if (reply === null) return 'nil';
  if (typeof reply !== 'object') return `:${reply}`;
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString('latin1');
  if (isList(reply)) return `[${reply.map(show).join(', ')}]`;
  if ('status' in reply) return `+${reply.status}`;
  return 'error' in reply ? `-${reply.error}` : show(untyped(reply));
}

function replay(source: string, ...args: readonly string[]): string {
  const machine = KvStateMachine.open(new MapBase(), null);
  const [result] = applyAll(machine, batchOf(transaction(call('eval', source, '1', 'k', ...args))));
  return show(result !== undefined && 'replies' in result ? (result.replies?.[0] ?? null) : null);
}

const OUTCOMES: readonly (readonly [source: string, reply: string])[] = [
  ["return string.format('%d %u %x', 1800000000123, 5e9, 2^40)", '-2147483648 0 0'],
  ["return {tostring(tonumber('ffffffffff', 16)), ('abcdef'):sub(2, 2^40), ('ab'):rep(2^32 + 2)}", '[4294967295, , ]'],
  [
    "local s = '' for k in pairs({[{}] = 1, [{}] = 2, [{}] = 3, [type] = 4}) do s = s .. tostring(k) .. ' ' end return s",
    'table: 0x40d448 table: 0x40dcc8 table: 0x40dcf0 function: 0x408810 ',
  ],
  [
    "return {tostring(redis.call), tostring(cjson.encode), tostring(collectgarbage('count')), tostring(_G)}",
    '[function: 0x40bc30, function: 0x40cbe0, 40.1005859375, table: 0x410f88]',
  ],
  ['return {tostring(math.random()), math.random(100), math.random(2^40)}', '[0.041630344484761, :46, :917891238828]'],
  ['math.randomseed(-7.5) return {tostring(math.random()), math.random(5, 10)}', '[0.07521187517569, :9]'],
  [
    'return {type(cjson.new), type(cjson.encode_max_depth), type(cjson._NAME), tostring(getmetatable(_G)), tostring(next(_G))}',
    '[nil, nil, nil, false, nil]',
  ],
  [
    "return {cjson.encode({123456789012345, 0.1}), redis.call('echo', 1700000000000.03125), select(2, pcall(cjson.decode, '+1'))}",
    '[[1.2345678901235e+14,0.1], 1700000000000.0313, Expected value but found invalid token at character 1]',
  ],
  [
    "local ok, why = pcall(redis.call, 'incrby', 'k', 'x') return {type(why), why.err}",
    '[table, ERR value is not an integer or out of range]',
  ],
  [
    "return {redis.pcall('select', 0).err, redis.pcall('info').err, redis.pcall('hset', 'k', 'f', 1).err, redis.pcall('time', 1).err}",
    '[ERR This Redis command is not allowed from script, ERR This Redis command is not allowed from script, ERR Unknown Redis command called from script, ERR Unknown Redis command called from script]',
  ],
  [
    "return {redis.pcall('get').err, redis.pcall('get', {}).err, redis.pcall('pubsub').err, redis.pcall('publish', 'c').err}",
    '[ERR Wrong number of args calling Redis command from script, ERR Lua redis lib command arguments must be strings or integers, ERR Unknown Redis command called from script, ERR Wrong number of args calling Redis command from script]',
  ],
  [
    "return {select(2, pcall(redis.sha1hex)), select(2, pcall(redis.setresp)), redis.acl_check_cmd('nosuch'), redis.log(1)}",
    '[wrong number of arguments, RESP version must be 2 or 3., :1]',
  ],
  ["rawset(_G, 'x', 1) rawset(string, 'y', 2) getmetatable('').z = 3 return {x, string.y}", '[:1, :2]'],
  ["return select(2, pcall(string.find, 'a', ('a'):rep(1001)))", 'the pattern has more than 1000 characters'],
  [
    'return select(2, pcall(function() return string.find(nil) end))',
    "kvorum:23: bad argument #1 to 'run' (string expected, got nil)",
  ],
  [
    "local t = {} pcall(function() for i = 1, 100 do t[i] = redis.call('setrange', 'k', 2^20 - 8, i) and redis.call('get', 'k') end end) return #t",
    '-ERR Script ended: it took more steps than a script may. Its changes are undone',
  ],
  ['error({})', '-ERR unknown error script: 367bf7fe449ba40e54d99d9086aa3c2164008136, on @user_script:1.'],
  [
    'return nosuch',
    "-ERR user_script:1: Script attempted to access nonexistent global variable 'nosuch' script: 100e7d6e08587ed416717dc6d703eca312809a20, on @user_script:1.",
  ],
];

/** The most iterations of an empty loop that may precede the source before the step limit strikes. */
const SPARE_ITERATIONS: readonly (readonly [source: string, iterations: number])[] = [
  ['return 1', 19_997_860],
  ["local t = {} for i = 1, 3000 do t['k' .. i] = {i} end table.sort(KEYS) return #t", 19_432_215],
  [
    "for i = 1, 200 do redis.call('set', KEYS[1], i * 1.5) redis.call('mget', KEYS[1], 'x') redis.pcall('incr', KEYS[1]) end",
    19_304_726,
  ],
  [
    "for i = 1, 50 do pcall(error, 'x') pcall(redis.call, 'nosuch') pcall(cjson.decode, '{') coroutine.wrap(pcall)(type) end",
    19_992_673,
  ],
  ["return cjson.decode(cjson.encode({a = {1, 2.5, ('x\\n'):rep(400)}, [3] = cjson.null, b = true})).a", 19_993_640],
  ["return {cmsgpack.unpack(cmsgpack.pack({a = 1}, {1, 'x', 2^40}, ('y'):rep(700)))}", 19_992_983],
  [
    "return {struct.size('!8bd'), bit.tohex(bit.bxor('7', 1)), struct.unpack('>I2sdc3', struct.pack('>I2sdc3', 1, 'a', 2, 'abcd'))}",
    19_995_702,
  ],
  [
    "return {redis.sha1hex(('z'):rep(5000)), ('a,b'):gsub(',', ';'), math.random(9), loadstring('return 1')(), unpack({1, 2})}",
    19_979_076,
  ],
  [
    "redis.setresp(3) return {{ok = 'a'}, {err = 'b c'}, {map = {a = 'b'}}, {set = {c = 1}}, {double = 1}, {verbatim_string = {string = 'v'}}, {big_number = '1'}, true}",
    19_994_868,
  ],
  ["error('x')", 19_996_060],
];

t.test('a logged script of level 0 has the result that it had in the release, right or wrong', async (t) => {
  for (const [source, reply] of OUTCOMES) t.equal(replay(source), reply, source);
});

t.test('the step limit strikes at the same iteration as in the release', async (t) => {
  for (const [source, iterations] of SPARE_ITERATIONS) {
    const isEnded = (count: number): boolean =>
      replay(`for i = 1, ARGV[1] do end ${source}`, String(count)).includes('more steps than a script may');
    t.strictSame([isEnded(iterations), isEnded(iterations + 1)], [false, true], source);
  }
});
