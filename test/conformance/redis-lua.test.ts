import { Buffer } from 'node:buffer';
import t from 'tap';
import { formatShortest } from '../../src/lua/numbers.js';
import { untyped, type Reply } from '../../src/lua/reply.js';
import { startReferenceRedis } from '../fixtures/redis-server.js';
import { RawClient } from '../fixtures/resp-wire.js';
import { stage } from '../unit/lua/support.js';

function isList(reply: Reply): reply is readonly Reply[] {
  return Array.isArray(reply);
}

function resp(reply: Reply): string {
  if (reply === null) return '$-1\r\n';
  if (typeof reply !== 'object') return `:${reply}\r\n`;
  if (reply instanceof Uint8Array) return `$${reply.length}\r\n${Buffer.from(reply).toString('latin1')}\r\n`;
  if (isList(reply)) return `*${reply.length}\r\n${reply.map(resp).join('')}`;
  if ('status' in reply) return `+${reply.status}\r\n`;
  if ('error' in reply) return `-${reply.error}\r\n`;
  return resp(untyped(reply, formatShortest));
}

function lines(text: string): string[] {
  return text.trim().split(/\n\s*/);
}

/** Returns the results or the error of an expression as one text. */
function shown(expression: string): string {
  return `local function show(...) local t = {} for i = 1, select('#', ...) do t[i] = tostring((select(i, ...))) end
    return table.concat(t, '|') end return show(pcall(function() return ${expression} end))`;
}

function forEach(values: readonly string[], templates: readonly string[]): string[] {
  return templates.flatMap((template) => values.map((value) => shown(template.replaceAll('$', () => value))));
}

const NUMBERS =
  `0 -1 2 1.9 -1.9 2^31-1 2^31 -2^31 -2^31-1 2^32 2^32+2 -2^32+2 1800000000123 -1800000000123 "1800000000123"
  2^53 2^63-1024 2^63 -2^63 2^64-2048 2^64 1/0 -1/0 0/0 "x"`.split(/\s+/);

const INTEGER_USES = lines(`
  string.format('%d %i %u %x %X %o', $, $, $, $, $, $)
  string.format('%25d|%-25d|%025d|%+d|% d|%.20d|%+030.22d|%.d|%%|%s', $, $, $, $, $, $, $, $, $)
  string.format('%#x|%#X|%#o|%#025x|%-#25o|%+u|%.0x|%#.0o|%5.2s', $, $, $, $, $, $, $, $, 'abc')
  string.format('%c', $):byte()
  string.format('%100d', $)
  string.format('%------d', $)
  string.format('%d %d', $)
  string.format('%d %', $)
  ('abcdef'):sub(2, $), ('abcdef'):sub($), ('abcdef'):sub($, -2)
  ('abcdef'):byte($)
  ('abcdef'):byte(3, $)
  ('abcdef'):find('c', $)
  ('abcdef'):find('', $, true)
  ('abcdef'):match('.', $)
  ('aaaa'):gsub('a', 'b', $)
  string.char($):byte()
  select($, 'a', 'b', 'c')
  unpack({1, 2, 3}, $, 3)
  unpack({1, 2, 3}, 2, $)
  table.concat({1, 2, 3}, ',', $)
  table.remove({1, 2, 3}, $)
  math.ldexp(1, $)
  tonumber('11', $)
  math.randomseed($), math.random(1000)
  math.randomseed(1), math.random(-5, $ % 2^30)
  redis.call('echo', ($ == $ and $ or 1))
  cjson.encode({$})
  bit.tobit($), bit.tohex($)
`);

const PACKED_USES = ['cmsgpack.pack($):byte(1, -1)', "struct.pack('>i8I8lLi4', $, $, $, $, $):byte(1, -1)"];

const DIGITS = ['ffffffffff', '0xFFFFFFFFFFFFF', '-1', '-ff', '+10', ' 77777777777777 ', '1'.repeat(70), `-${'1'.repeat(70)}`, 'zzzzzzzzzz', '', '1 1', '0', '000012']; // prettier-ignore

const JSON_TEXTS = String.raw`0x10 -0x1 01 -01 +1 + inf -inf nan NaN Infinity -Infinity - -a 1. .5 -.5 1e 1e5 1E+2 -0 0.1 1e999 12345678901234567890
  123456789012345 nul null tru [1,] [1e2x] {"a":1,} {"a" "\u0041\u00e9\ud83d\ude00\/\b" "\u0000" "\ud83d\u0041" "\ude00" "\u12" "\U0041" "\q" "a\
  [[[1]]] {"a":{"b":{"c":1}}} 1,2 [true,false,null] "abc`.split(/\s+/); // prettier-ignore

const EXPRESSIONS = lines(String.raw`
  ('ab'):rep(2^32 + 2)
  (function() local t = {1, 2} table.insert(t, 2^32 + 1, 9) return unpack(t) end)()
  pcall(redis.call, 'incrby', 'a', 'x')
  pcall(redis.call)
  pcall(redis.call, 'get')
  pcall(redis.call, 'get', {})
  pcall(redis.pcall, 'multi') and redis.pcall('multi').err
  pcall(error, {err = 'x'})
  pcall(error, {err = 1})
  pcall(error)
  pcall(error, 'x', 2)
  pcall(function() return 1, {err = 'x'}, 3 end) and 1
  type(select(2, pcall(error, {code = 1})) or nil)
  xpcall(function() redis.call('incrby', 'a', 'x') end, function(e) return e.err end)
  xpcall(function() redis.setresp(4) end, type)
  select(2, coroutine.resume(coroutine.create(function() redis.call('multi') end))).err
  coroutine.wrap(function() return redis.call('incr', 'n'), cjson.encode({1}), ('%d'):format(2^40) end)()
  redis.sha1hex()
  redis.sha1hex(1.5), redis.sha1hex({})
  redis.setresp()
  redis.log(redis.LOG_DEBUG, 'a', 1, {})
  redis.set_repl(redis.REPL_ALL)
  redis.acl_check_cmd()
  redis.acl_check_cmd('nosuch')
  redis.acl_check_cmd({})
  redis.acl_check_cmd('SET', 'a', 1), redis.acl_check_cmd('config', 'get', 'x')
  redis.call('select', 0).ok
  redis.call('select', 'x')
  redis.call('select')
  redis.call('time', 1)
  redis.call('ping', 1, 2)
  redis.call('echo')
  redis.call('publish', 'c')
  redis.call('PubLish', 'c', 'm')
  redis.call('info', 'nosuch')
  redis.call('info'):match('redis_version:%d+'), redis.call('INFO', 'Replication'):match('role:%a+')
  redis.call('echo', 1700000000000.03125), redis.call('echo', 1e17), redis.call('echo', 1e-5), redis.call('echo', -0.25)
  type(getmetatable(_G)), type(getmetatable(_G).__index), getmetatable(redis), getmetatable('').__index == string
  rawget(_G, 'redis') == redis, rawget(_G, 'nosuch'), type(rawget(string, 'rep')), _G._G == _G, next(bit) ~= nil
  table.sort(redis), table.remove(redis)
  setmetatable(_G, {})
  setmetatable(getmetatable(''), {})
  _G[1]
  _G[{}]
  getfenv
  newproxy
  loadstring('return KEYS[1], nosuch')()
  loadstring('x = 1')()
  loadstring('x x')
  load(function() return nil end)()
  pairs()
  next(1)
  tonumber()
  tonumber('1', nil), tonumber(255, 16), tonumber('1e1', 10), tonumber('0x1ffffffff')
  math.random(0)
  math.random(2, 1)
  math.random('x')
  math.random(1, 2, 3)
  math.randomseed()
  (('x'):rep(3000) .. 'y'):find(('x'):rep(2000) .. 'y')
  (('-'):rep(3000)):find(('-'):rep(2000), 1, true)
  cjson._NAME, cjson._VERSION, cmsgpack._NAME, cmsgpack._VERSION, cjson.new().null == cjson.null
  cjson.encode_sparse_array()
  cjson.encode_max_depth(), cjson.decode_max_depth(), cjson.encode_number_precision(), cjson.encode_keep_buffer()
  cjson.encode_invalid_numbers(), cjson.decode_invalid_numbers()
  cjson.decode('\0\0')
  cjson.decode('"a\0b"')
  cjson.decode('[1]\0x')[1]
  cjson.decode(12.5)
  cjson.decode()
  cjson.decode(('['):rep(1001))
  cjson.encode(('\0a/'):rep(3) .. ('x'):rep(40) .. '\255')
  cjson.encode({123456789012345, 123456789012355, 0.000012345, 1e14, 99999999999999.5, -1e-300})
  cjson.encode({[2^40] = 1})
  cjson.encode({[1/0] = 1})
  cjson.encode({coroutine.create(function() end)})
`);

/** Each runs with `c` as a new instance of cjson, because Redis keeps the settings of the global one. */
const JSON_SETTINGS = lines(`
  c.encode_sparse_array(true), c.encode({[1] = 1, [20] = 2}):len()
  c.encode_sparse_array(false, 0), c.encode({[12] = 1})
  c.encode_sparse_array('off', 1, 2), c.encode({[3] = 1})
  c.encode_sparse_array(nil, nil, 30)
  c.encode_sparse_array(true, -1)
  c.encode_sparse_array(true, 1, 1, 1)
  c.encode_max_depth(2), c.encode({{1}}), c.encode({{{1}}})
  c.encode_max_depth(0)
  c.encode_max_depth('x')
  c.decode_max_depth('2'), c.decode('[[1]]')[1][1], c.decode(' [ [ {} ] ]')
  c.encode_number_precision(3), c.encode({math.pi, 1234, 0.125, 1125, 1135, 999.5, 1e-7}), cjson.encode(math.pi)
  c.encode_number_precision(1), c.encode({2.5, 3.5, 0.25, 9.5, 10, -25})
  c.encode_number_precision(15)
  c.encode_keep_buffer(false), c.encode_keep_buffer('on')
  c.encode_keep_buffer('null')
  c.encode_invalid_numbers('null'), c.encode({1/0, 0/0})
  c.encode_invalid_numbers(true), c.encode({1/0, -1/0, 0/0})
  c.encode_invalid_numbers(1)
  c.encode_invalid_numbers({})
  c.new().encode_max_depth()
`);

const STATEMENTS = lines(`
  getmetatable('').x = 1
  getmetatable(_G).__index = nil
  cjson.encode = nil
  KEYS[1] = 'x' return KEYS
  error()
  error({err = 1})
  error({err = 'E1 mine'})
  error(redis.error_reply('E1 mine'))
  local ok, why = pcall(redis.call, 'incrby', 'a', 'x') error(why)
  local ok, why = pcall(redis.call, 'incrby', 'a', 'x') return redis.error_reply(why)
  return redis.sha1hex()
  return string.rep()
  return ('x'):sub({})
  return cjson.encode_max_depth(0)
  return {1, 'a', {ok = 'b'}, {err = 'c d'}, {map = {a = 1}}, {set = {a = 1}}, {double = 0.1}, ('x'):rep(100), 2^63}
  local s = ('y'):rep(20000) return {s, redis.call('echo', s), s}
  local r = {} for _, t in ipairs({redis, cjson, math, string, table, bit, struct, coroutine}) do for k in pairs(t) do if k ~= 'SERVER_NAME' and k ~= 'VALKEY_VERSION' and k ~= 'VALKEY_VERSION_NUM' then r[#r + 1] = k end end end table.sort(r) return r
`);

const SCRIPTS = [
  ...forEach(NUMBERS.map((number) => `(${number})`), INTEGER_USES),
  ...forEach(['-1.9', '2^31', '-2^31-1', '1800000000123', '-1800000000123', '2^63', '2^64-2048'], PACKED_USES),
  ...forEach(DIGITS, [2, 8, 16, 36].map((base) => `('%.0f'):format(tonumber('$', ${base}) or -1)`)),
  ...JSON_TEXTS.flatMap((text) => ['true', 'false'].map((isLenient) => `local c = cjson.new() c.decode_invalid_numbers(${isLenient}) c.encode_invalid_numbers(true) c.decode_max_depth(2) ${shown(`c.encode(c.decode([==[${text}]==]))`)}`)),
  ...EXPRESSIONS.map(shown),
  ...JSON_SETTINGS.map((expression) => `local c = cjson.new() ${shown(expression)}`),
  ...STATEMENTS,
]; // prettier-ignore

t.test('Lua and its libraries give the results and errors of redis-server', async (t) => {
  const redis = await startReferenceRedis();
  t.teardown(() => redis?.stop());
  if (redis === null || !redis.version.startsWith('7.4.'))
    return t.plan(0, 'there is no redis-server 7.4 on this machine');
  const client = await RawClient.open(redis.port);
  t.teardown(() => client.close());
  const differences: string[] = [];
  for (const script of SCRIPTS) {
    const args = ['1', 'a', '5'];
    await client.ask('FLUSHALL');
    const expected = await client.ask('EVAL', script, ...args);
    const actual = resp(stage(script, { args }).replies[0] ?? null);
    if (actual !== expected)
      differences.push(
        JSON.stringify({ script: script.replace(/local function show[^]*?show/, ''), expected, actual }),
      );
  }
  t.strictSame(differences, [], `${SCRIPTS.length} scripts`);
});
