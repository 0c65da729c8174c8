import t, { type Test } from 'tap';
import { createRespServer } from '../../src/api/resp/index.js';
import { createFakeRouter } from '../fixtures/fake-router-resp.js';
import { startReferenceRedis, withReportedVersion } from '../fixtures/redis-server.js';
import { encodeRequest, RawClient } from '../fixtures/resp-wire.js';

/** Sends the commands in one piece to both servers. Null, with the reason reported, where there is no redis-server 7.4 to compare with. */
async function runOnBoth(t: Test, commands: readonly (readonly string[])[]): Promise<readonly string[][] | null> {
  const redis = await startReferenceRedis();
  t.teardown(() => redis?.stop());
  if (redis === null || !redis.version.startsWith('7.4.')) {
    t.plan(0, 'there is no redis-server 7.4 on this machine');
    return null;
  }
  const server = await createRespServer(createFakeRouter(), { host: '127.0.0.1', port: 0 });
  t.teardown(() => server.close());
  const requests = Buffer.concat(commands.map((words) => encodeRequest(...words)));
  return Promise.all(
    [server.address.port, redis.port].map(async (port) => {
      const client = await RawClient.open(port);
      client.socket.write(requests);
      const replies = await client.replies(commands.length);
      client.close();
      return replies;
    }),
  );
}

function compare(t: Test, commands: readonly (readonly string[])[], replies: readonly string[][] | null): void {
  for (const [at, words] of commands.entries())
    if (replies !== null) t.equal(replies[0]?.[at], replies[1]?.[at], words.join(' '));
}

/** With KEYS a and b, of which a is 10 and b is not there, and ARGV 5 and x. */
const SCRIPTS = [
  '#!lua\nreturn 1', '#!lua flags=\nreturn 1', '#!lua flags=no-writes\nreturn redis.call("get",KEYS[1])', '#!lua flags=no-writes\nreturn redis.call("set",KEYS[1],1)',
  '#!lua flags=no-writes,allow-oom\nerror("x")', '#!lua flags=what\nreturn 1', '#!lua name=x\nreturn 1', '#!perl\nreturn 1', '#!lua',
  'return cjson.encode(cjson.decode("[0.0,-5e3,-1,0.3e-3,-2E-2,1023.2,0e10]"))', 'cjson.encode_keep_buffer(false) return 1',
  'return {unpack({1,2,3},-2,2147483647)}', 'return {unpack({1,2,3},0,2147483647)}', 'return {unpack({1,2,3},1,2)}', 'local x=unpack(1)', 'setmetatable(_G,{}) return 1', 'setmetatable(redis,{}) return 1', 'return #setmetatable({1},{})', 'local x=unpack({},"x")', 'local x=unpack()', 'return {unpack({1,2,3},"2")}', 'return {unpack({1,2,3},1,{})}',
  ...[7997, 7998, 7999, 8000, 8001, 20_000].flatMap((length) => [`return #{unpack({},1,${length})}`, `local t={} for i=1,${length} do t[i]=i end return #{unpack(t)}`]), 'return {unpack({1,2,3})}',
  ...['brpoplpush","a","b","0', 'bzpopmin","a","0', 'cluster","reset', 'save', 'subscribe","a', 'acl","whoami', 'latency","latest', 'config","get","x'].map(
    (command) => `return redis.pcall("${command}")`,
  ),
  'return 1', 'return 3.99', 'return -3.99', 'return 2^60', 'return "x"', 'return true', 'return false', 'return nil', 'return',
  'return {1,2,{3,"x",{}},nil,4}', 'return {1,false,true,"x"}', 'return {ok="fine"}', 'return {err="My bad"}', 'return {err="ERR x"}',
  'return {double=3.5}', 'return {big_number="12"}', 'return {verbatim_string={string="x",format="txt"}}', 'return {a=1}', 'return print',
  'return KEYS', 'return ARGV', 'return #KEYS', 'return KEYS[3]', 'return redis.call("get",KEYS[1])', 'return redis.call("get",KEYS[2])',
  'return tostring(redis.call("get",KEYS[2]))', 'return redis.call("get",KEYS[1])+ARGV[1]', 'return redis.call("set",KEYS[2],1.5)',
  'return redis.call("mget",KEYS[1],KEYS[2])', 'return redis.call("incrby",KEYS[1],ARGV[1])', 'return redis.call("incr",KEYS[1],"y")',
  'return redis.call("incrby",KEYS[1],ARGV[2])', 'return redis.pcall("incrby",KEYS[1],ARGV[2])', 'return redis.call("nosuch")',
  'return redis.call()', 'return redis.call("get",{})', 'return redis.call("multi")', 'return redis.call("eval","return 1",0)',
  'return redis.call("subscribe","x")', 'return redis.call("echo",0.1)', 'return redis.call("echo",1e15)', 'return redis.call("ping")',
  'return redis.call("set",KEYS[2],"v").ok', 'return redis.call("type",KEYS[1])', 'return redis.call("exists",KEYS[1],KEYS[2])',
  'redis.call("set",KEYS[2],"kept") error("later")', 'redis.call("set",KEYS[2],"kept") return redis.call("incr",KEYS[2])',
  'return foo', 'foo=1', 'local x=1 x.y=2', 'error("x")', 'error("x",0)', 'error({err="E1 my"})', 'x x', 'return "a', 'return 1 + nil',
  'redis.x=1', 'string.x=1', 'KEYS=1', 'return pcall(function() return foo end)', 'return select(2,pcall(error,"x"))',
  'return redis.error_reply("x")', 'return redis.error_reply("-X y")', 'return redis.error_reply("X y")', 'return redis.status_reply("x")',
  'return redis.error_reply()', 'return redis.sha1hex("a")', 'return redis.sha1hex()', 'return redis.setresp(4)', 'return redis.setresp(3)',
  'redis.setresp(3) return tostring(redis.call("get",KEYS[2]))', 'return redis.REDIS_VERSION', 'return redis.log(redis.LOG_WARNING,"x")',
  'return loadstring("return 1")()', 'return dofile', 'return os', 'return io', 'return _VERSION', 'return type(_G)', 'return require',
  'return tostring(0.1).." "..tostring(1e100).." "..tostring(10/2).." "..tostring(-0.0)', 'return string.format("%5.2f|%d|%s",1.239,7,"x")',
  'math.randomseed(7) return {tostring(math.random()),math.random(100),math.random(5,10)}', 'return ("a,b"):gsub(",",";")', 'return math.huge',
  'return {string.find("hello","l+")}', 'local t={5,2,9} table.sort(t) return t', 'return table.concat({1,2,3},"-")', 'return unpack({7,8})',
  'local s="" for k in pairs({a=1,b=2,c=3,dd=4,eee=5,[1]=6}) do s=s..k end return s', 'return coroutine.wrap(function() return 7 end)()',
  'return cjson.encode({1,2,3})', 'return cjson.encode({})', 'return cjson.encode({a={b={1,"x",true}}})', 'return cjson.encode({[1]=1,[20]=2})',
  'return cjson.encode("a/b\\"\\\\\\127\\1\\n")', 'return cjson.encode({0.1,1e20,123456789012345678,-5})', 'return cjson.encode(1/0)',
  'return cjson.encode(cjson.null)', 'return cjson.encode({[1.5]=1})', 'return cjson.encode({[true]=1})', 'return cjson.encode(redis.call)',
  'return cjson.encode()', 'return cjson.encode(redis.call("mget",KEYS[1],KEYS[2]))', 'return cjson.decode("[1,2,{\\"a\\":[]}]")',
  'return cjson.decode("{\\"a\\":\\"\\\\u00e9\\\\ud83d\\\\ude00\\\\n\\"}").a', 'return tostring(cjson.decode("[null,1.5e2]")[2])',
  'return cjson.decode("[1,2")', 'return cjson.decode("{a:1}")', 'return cjson.decode("nul")', 'return cjson.decode("")', 'return cjson.decode("[1,]")',
  'return cjson.decode("{\\"a\\":1")', 'return cjson.decode("1 2")', 'return cjson.decode("\\"\\\\x\\"")', 'return cjson.decode("\\"a")', 'return cjson.decode({})',
  'return cjson.decode("{\\"a\\" 1}")', 'return cjson.decode("\\"\\\\ud83d\\"")', 'return tostring(cjson.decode("0x10"))', 'return cjson.decode("[1 2]")',
  'return {bit.tobit(2^40+5),bit.bnot(1),bit.band(0xff,0x0f,3),bit.bor(1,2,4),bit.bxor(5,1),bit.bswap(0x12345678)}',
  'return {bit.lshift(1,31),bit.rshift(-1,28),bit.arshift(-16,2),bit.rol(0x12345678,12),bit.ror(0x12345678,12),bit.lshift(1,33)}',
  'return {bit.tohex(255),bit.tohex(-1,4),bit.tohex(255,-8),bit.tohex(5,2)}', 'return bit.band("x")', 'return bit.tobit(1.5)', 'return bit.tobit(2.5)',
  'return struct.pack(">I2<I4bhLd",258,1,-1,-2,7,1.5)', 'return {struct.unpack(">I2s<i4",struct.pack(">I2s<i4",258,"hey",-9))}',
  'return {struct.size("!8bi4d"),struct.size("<HHc5x")}', 'return {struct.unpack("bc0",struct.pack("bc0",3,"abc"))}', 'return struct.pack("z",1)',
  'return struct.unpack("I4","ab")', 'return struct.size("s")', 'return struct.pack("!8bd",1,2)', 'return struct.unpack("s","abc")',
  'return cmsgpack.pack({1,2,{a="x"}},"y",true,nil,1.5,0.1,-5,300,-300,70000,-70000,2^40,-2^40)', 'return cmsgpack.pack(("x"):rep(40))',
  'return {cmsgpack.unpack(cmsgpack.pack(1,"x",{1,2},-7,2^33))}', 'return cmsgpack.unpack(cmsgpack.pack({a={b="c"}})).a.b', 'return cmsgpack.pack()',
  'return {cmsgpack.unpack_one(cmsgpack.pack(1,2,3))}', 'return {cmsgpack.unpack_limit(cmsgpack.pack(1,2,3),2,1)}', 'return cmsgpack.unpack("\\200\\219")',
  'return cmsgpack.unpack("\\205")', 'return cmsgpack.unpack("")', 'return {cmsgpack.unpack_one(cmsgpack.pack(1,2,3),2)}',
]; // prettier-ignore

t.test('scripts get the same replies as from redis-server, and leave the same keys', async (t) => {
  const commands = ['2', '3'].flatMap((version) => [
    ['HELLO', version, 'SETNAME', 'x'],
    // Types that only RESP3 has are answered as the strings that RESP2 has for them.
    ...SCRIPTS.filter((script) => version === '2' || !/{(double|big_number|verbatim_string)=/.test(script)).flatMap(
      (script) => [
        ['SET', 'a', '10'],
        ['DEL', 'b'],
        ['EVAL', script, '2', 'a', 'b', '5', 'x'],
        ['MGET', 'a', 'b'],
      ],
    ),
  ]);
  const replies = await runOnBoth(t, commands);
  // Connection ids differ, and only Kvorum names an unknown command.
  const comparable = (reply: string): string =>
    withReportedVersion(reply)
      .replace(/id\r\n:\d+/, 'id')
      .replace("script: 'nosuch'", 'script');
  compare(t, commands.slice(1), replies?.map((each) => each.slice(1).map(comparable)) ?? null);
});

t.test('requests to run scripts are checked as in redis-server', async (t) => {
  const sha = 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db'; // Of `return 1`.
  const commands = [
    'SCRIPT FLUSH',
    'EVAL', 'EVAL x', 'EVAL x y', 'EVAL x 1', 'EVAL x -1', 'EVAL x 2 a', `EVALSHA ${sha} 0`, `EVALSHA_RO ${sha} 0`, 'SCRIPT', 'SCRIPT x', 'SCRIPT LOAD',
    'SCRIPT KILL', 'SCRIPT FLUSH x', 'SCRIPT FLUSH', `SCRIPT EXISTS ${sha} x`, 'SCRIPT LOAD return|1', `SCRIPT EXISTS x ${sha}`, `EVALSHA ${sha} 0`,
    `EVALSHA ${sha.toUpperCase()} 0`, 'SCRIPT LOAD x|x', 'EVAL_RO return|redis.call("set","a",1) 0', 'EVAL_RO return|redis.call("get","a") 1 a', `EVALSHA_RO ${sha} 0`,
    'MULTI', `EVALSHA ${sha} 0`, 'EVALSHA none 0', 'EVAL return|2 0', 'SCRIPT LOAD return|2', 'EXEC', 'SCRIPT FLUSH ASYNC', `EVALSHA ${sha} 0`,
  ].map((line) => line.split(' ').map((word) => word.replace('|', ' '))); // prettier-ignore
  compare(t, commands, await runOnBoth(t, commands));
});
