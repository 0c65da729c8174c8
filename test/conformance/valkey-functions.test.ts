import t from 'tap';
import { createPrng, type Prng } from '../../src/base/prng.js';
import { pick, type Words } from '../fixtures/call-commands.js';
import { effort, FIRST_SEED } from '../fixtures/effort.js';
import { Nodes } from '../fixtures/nodes.js';
import { startReferenceRedis, startValkeyServer } from '../fixtures/redis-server.js';
import { encodeRequest, RawClient, replyEnd } from '../fixtures/resp-wire.js';
import { inRedisWording } from './valkey-errors.js';

const nodes = await Nodes.create(t, {}, ['n1']);
await nodes.start('n1');
const ours = nodes.client('n1');

async function clientOf(server: Awaited<ReturnType<typeof startReferenceRedis>>): Promise<RawClient | null> {
  if (server === null) return null;
  t.teardown(() => server.stop());
  const client = await RawClient.open(server.port);
  t.teardown(() => client.close());
  return client;
}
const [valkey, redis] = [await clientOf(await startValkeyServer()), await clientOf(await startReferenceRedis())];
const skip = valkey === null && 'there is no valkey-server on this machine';

/** Sorts the libraries and functions in a reply, which Valkey lists in the order of a hash table. */
function ordered(reply: string): string {
  if (!/^[*%]\d/.test(reply)) return reply;
  const bytes = Buffer.from(reply, 'latin1');
  const start = reply.indexOf('\n') + 1;
  const parts: string[] = [];
  for (let at = start; at < bytes.length; at = replyEnd(bytes, at))
    parts.push(ordered(reply.slice(at, replyEnd(bytes, at))));
  const isListing = parts.every((part) => /^[*%]\d\r\n\$\d+\r\n(library_)?name\r\n/.test(part));
  return reply.slice(0, start) + (isListing ? parts.toSorted() : parts).join('');
}

/** Valkey names the first duplicate function in the order of its hash table. */
const TAKEN = /Function \w already exists/g;

/** Sends the commands to both servers in one piece, and returns those whose replies differ. */
async function differences(commands: readonly Words[]): Promise<readonly object[]> {
  const all = [['FUNCTION', 'FLUSH'], ['FLUSHDB'], ...commands];
  const [mine = [], theirs = []] = await Promise.all(
    [ours, valkey as RawClient].map(async (client) => {
      client.send(Buffer.concat(all.map((words) => encodeRequest(...words))));
      return (await client.replies(all.length)).map((reply) => ordered(reply.replace(TAKEN, 'Function is taken')));
    }),
  );
  // Kvorum also names the unknown command.
  return all.flatMap((words, at) =>
    words[0] === 'HELLO' ||
    mine[at]?.replace("from script: 'nosuch'", 'from script') === inRedisWording(theirs[at] ?? '')
      ? []
      : { words, ours: mine[at], valkey: theirs[at] },
  );
}

const load = (code: string): Words => ['FUNCTION', 'LOAD', 'REPLACE', code];
const F = 'function() return 1 end';

const FIRST_LINES = [
  '', '#', '#!', '#!lua', '#! name=a', '#!LUA NAME=a', '#!lua name=', '#!lua name=a name=b', '#!lua name=a x=y', '#!lua name="a"', "#!lua 'name=a'",
  '#!lua name="a', '#!lua name=a-b', '#!perl name=a', '#!perl name=a-b', '#!lua name=a flags=no-writes', '#!lua\tname=a \r', ' #!lua name=a', '#!lua name="\\x41"',
]; // prettier-ignore

const PROGRAMS = [
  '', 'return 1', 'x x', 'a = 1', 'error("x")', 'return math.random()', 'return tostring(1)', 'local t = nil; t.x = 1', 'return KEYS', 'return _G', 'return ("a"):rep(2)',
  'return redis.call("ping")', 'return server.setresp(3)', 'redis.x = 1', 'return redis.REPL_ALL', 'return getmetatable', 'return cjson', 'return redis.sha1hex("")',
  `local known = {redis.log, redis.LOG_DEBUG, redis.REDIS_VERSION, redis.REDIS_VERSION_NUM, server.SERVER_NAME, server.VALKEY_VERSION} redis.register_function('f', ${F})`,
  ...['', "'f'", `'f', ${F}, 1`, `nil, ${F}`, "'f', 'g'", `'', ${F}`, `'a b', ${F}`, `'a\\0b', ${F}`, `7, ${F}`, `'F_1', ${F}`].map((args) => `redis.register_function(${args})`),
  `server.register_function('f', ${F}) server.register_function('f', ${F})`,
  ...['', "function_name='f'", `callback=${F}`, `function_name={}, callback=${F}`, "function_name='f', callback=1", `FUNCTION_NAME='f', Callback=${F}`, '[true]=1'].map(
    (args) => `redis.register_function{${args}}`,
  ),
  ...[
    "description='a\\r\\n\\255\"'", 'description=5', "description=''", 'description={}', 'other=1', "flags='no-writes'", 'flags={}', 'flags={1}', 'flags={{}}', "flags={'x'}",
    "flags={'NO-WRITES','no-writes'}", "flags={'allow-cross-slot-keys','no-cluster','allow-stale','allow-oom','no-writes'}", "flags={a='x'}",
  ].map((more) => `redis.register_function{function_name='f', callback=${F}, ${more}}`),
  "local r = redis r.register_function('f', function() r.register_function('g', function() end) end)",
  "local r = redis r.register_function('f', function() r.x = 1 end)",
]; // prettier-ignore

const BODIES = [
  'return {keys, args}', 'return KEYS', 'return ARGV', 'return', 'return {1.5, true, false, "x", {ok="fine"}}', 'return {map={a=1}}', 'return {err="My bad"}',
  'return server.call("set", keys[1], args[1])', 'return redis.call("get", keys[1])', 'return redis.call("incr", keys[1])', 'return redis.pcall("incr", keys[1])',
  'error("x")', 'error({err="E1 my"})', 'local x = nil; return x.y', 'x = 1', 'return x', 'redis.register_function("g", function() end)', 'rawset(_G, "x", 1)',
  'setmetatable(_G, {})', 'getmetatable(_G).__index.redis = 1', 'return cjson.encode(args)', 'return {bit.band(6, 3), struct.size("i4"), #cmsgpack.pack(1), math.floor(2.5)}',
  'return redis.sha1hex(args[1])', 'return server.acl_check_cmd("set", "a", "b")', 'return redis.error_reply("X y")', 'return server.status_reply("x")', 'return server == redis',
  'redis.setresp(3) return redis.call("hgetall", "none")', 'return loadstring("return 1")()', 'return select(2, pcall(error, "x"))',
  ...['call("nosuch")', 'call("get")', 'pcall("multi")', 'call()', 'call("get", {})', 'setresp()', 'acl_check_cmd("x")', 'log()', 'log("x", "y")', 'log(9, "x")', 'set_repl()'].map(
    (call) => `return server.${call}`,
  ),
  ...['"blpop", "l", 0', '"brpoplpush", "l", "m", 0', '"blmove", "l", "m", "left", "left", 0', '"blmpop", 0, 1, "l", "left"'].map(
    (words) => `redis.call("rpush", "l", "a") return {redis.call(${words}), redis.call(${words})}`,
  ),
  'redis.call("zadd", "z", 1, "a") return {redis.call("bzpopmin", "z", 0), redis.call("bzpopmax", "z", 0)}', 'return redis.call("wait", 1, 0)',
  'return {redis.call("xread", "block", 0, "streams", "s", "$")}',
  'redis.call("del", "s") redis.call("xadd", "s", "1-1", "a", "b") redis.call("xgroup", "create", "s", "g", 0) return redis.call("xreadgroup", "group", "g", "c", "block", 0, "streams", "s", ">")',
  'return type(os.clock())', 'error({})',
]; // prettier-ignore

t.test('libraries are accepted, refused and listed as by Valkey', { skip }, async (t) => {
  const codes = [
    '#!lua name=a',
    ...FIRST_LINES.map((line) => `${line}\nredis.register_function('f', ${F})`),
    ...PROGRAMS.map((program) => `#!lua name=a\n${program}`),
  ];
  const tried = codes.flatMap((code) => [
    load(code),
    ['FUNCTION', 'LIST', 'WITHCODE'],
    ['FCALL', 'f', '0'],
    ['FUNCTION', 'FLUSH'],
  ]);
  for (const version of ['3', '2']) t.strictSame(await differences([['HELLO', version], ...tried]), []);
});

t.test('functions give the results and errors of Valkey', { skip }, async (t) => {
  const calls = BODIES.flatMap((body) => [
    load(`#!lua name=a\nlocal function f(keys, args)\n${body}\nend redis.register_function('Run', f)
      redis.register_function{function_name='read', callback=f, flags={'no-writes'}}`),
    ...['FCALL run', 'FCALL read', 'FCALL_RO run', 'FCALL_RO READ'].map((call) => `${call} 1 k v`.split(' ')),
  ]);
  for (const version of ['3', '2']) t.strictSame(await differences([['HELLO', version], ...calls]), []);
});

const REQUESTS =
  `FUNCTION|FUNCTION x|FUNCTION LOAD|FUNCTION LOAD x y|FUNCTION LOAD REPLACE|FUNCTION DELETE|FUNCTION DELETE a|FUNCTION DELETE A|FUNCTION DELETE b
  |FUNCTION FLUSH x|FUNCTION FLUSH SYNC x|FUNCTION FLUSH async|FUNCTION KILL|FUNCTION STATS|FUNCTION STATS x|FUNCTION DUMP x|FUNCTION RESTORE|FUNCTION RESTORE x
  |FUNCTION RESTORE x y|FUNCTION RESTORE x y z|FUNCTION LIST|FUNCTION LIST x|FUNCTION LIST LIBRARYNAME|FUNCTION LIST libraryname [a] withcode
  |FUNCTION LIST WITHCODE WITHCODE|FUNCTION LIST LIBRARYNAME * LIBRARYNAME b|FCALL|FCALL f|FCALL none x|FCALL f x|FCALL f -1|FCALL f 2 k|FCALL_RO g 2 k|GET k|SET k 5`
    .split('|')
    .map((line) => line.trim().split(' '));

/** A library whose functions read a key, or count their calls in it and in an upvalue. */
function drawLibrary(prng: Prng): string {
  const names = [pick(prng, ['f', 'F', 'g']), pick(prng, ['h', 'i'])];
  const functions = names.slice(prng.between(0, 1)).map((name) => {
    const version = prng.between(0, 99);
    const [flags, body] = pick(prng, [
      ['', `calls = calls + 1 return {${version}, calls, redis.call('incr', keys[1])}`],
      ["'no-writes'", `return {${version}, redis.call('get', keys[1])}`],
    ]);
    return `redis.register_function{function_name='${name}', flags={${flags}}, callback=function(keys) ${body} end}`;
  });
  return `#!lua name=${pick(prng, ['a', 'b', 'A'])}\nlocal calls = 0\n${functions.join('\n')}\n--${'-'.repeat(pick(prng, [0, 0, 5000]))}`;
}

function drawCommand(prng: Prng): Words {
  const call = (): Words => [pick(prng, ['FCALL', 'FCALL', 'FCALL_RO']), pick(prng, ['f', 'G', 'h', 'i']), '1', 'k'];
  const loading = (): Words => ['FUNCTION', 'LOAD', ...pick(prng, [[], ['replace']]), drawLibrary(prng)];
  const other = (): Words => pick(prng, REQUESTS);
  return pick(prng, [call, call, loading, other])();
}

t.test('generated sequences give the replies of Valkey, alone and in transactions', { skip }, async (t) => {
  t.strictSame(await differences([load(`#!lua name=a\nredis.register_function('f', ${F})`), ...REQUESTS]), []);
  for (let seed = FIRST_SEED; seed < FIRST_SEED + effort(10, 100); seed++) {
    const prng = createPrng(seed);
    const parts = Array.from({ length: 12 }, () => {
      const commands = Array.from({ length: prng.between(1, 6) }, () => drawCommand(prng));
      return prng.between(0, 2) === 0 ? [['MULTI'], ...commands, ['EXEC']] : commands;
    });
    const found = await differences([['HELLO', String(2 + (seed % 2))], ...parts.flat()]);
    t.strictSame(found, [], `seed ${seed}`);
  }
});

function payloadIn(reply: string): Buffer {
  return Buffer.from(reply.slice(reply.indexOf('\n') + 1, -2), 'latin1');
}

for (const [name, theirs] of Object.entries({ Valkey: valkey, Redis: redis })) {
  t.test(`payloads are exchanged with ${name}, under each policy`, { skip: theirs === null }, async (t) => {
    const library = (title: string, called: string, result: number): Words =>
      load(
        `#!lua name=${title}\nredis.register_function('${called}', function() return ${result} end) --${'ab'.repeat(500)}`,
      );
    const outcomes = [];
    for (const [from, to] of [
      [ours, theirs],
      [theirs, ours],
    ] as [RawClient, RawClient][]) {
      // prettier-ignore
      for (const words of [['FUNCTION', 'FLUSH'], library('a', 'f', 1), library('b', 'g', 2)]) await from.ask(...words);
      const payload = payloadIn(await from.ask('FUNCTION', 'DUMP'));
      const replies = [];
      for (const policy of [[], ['APPEND'], ['replace'], ['FLUSH']]) {
        for (const present of [library('c', 'h', 3), library('a', 'h', 4), library('c', 'g', 5)]) {
          for (const words of [['FUNCTION', 'FLUSH'], present]) await to.ask(...words);
          replies.push(await to.ask('FUNCTION', 'RESTORE', payload, ...policy));
          for (const called of ['f', 'g', 'h']) replies.push(await to.ask('FCALL', called, '0'));
        }
      }
      replies.push(await to.ask('FUNCTION', 'RESTORE', payload.subarray(1)));
      await to.ask('SET', 'k', 'v');
      replies.push(await to.ask('FUNCTION', 'RESTORE', payloadIn(await to.ask('DUMP', 'k'))));
      outcomes.push(replies);
    }
    t.strictSame(outcomes[1], outcomes[0]);
    t.strictSame(outcomes[1]?.slice(0, 4), ['+OK\r\n', ':1\r\n', ':2\r\n', ':3\r\n']);
  });
}
