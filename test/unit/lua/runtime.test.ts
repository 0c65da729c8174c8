import t from 'tap';
import { ScriptAborted } from '../../../src/lua/aborts.js';
import { silentLogger } from '../../../src/base/logger.js';
import { createPrng } from '../../../src/base/prng.js';
import { resetSeedCount } from '../../../src/base/seed-counter.js';
import { BUDGET, Budget, BudgetExceeded } from '../../../src/commands/budget.js';
import { scriptLog, scriptRuntime } from '../../../src/lua/index.js';
import { COMPILED_BYTES_MAX } from '../../../src/lua/runtime.js';
import { ScriptLog } from '../../../src/lua/script-log.js';
import { effort } from '../../fixtures/effort.js';
import { choose, hostileScript } from '../kv/hostile-input.js';
import { evaluate, nilServer, run, scriptOf } from './support.js';

function limited(work: number, onProgress?: () => void): { readonly budget: Budget } {
  return { budget: new Budget({ ...BUDGET, work }, onProgress) };
}

function compilationsOf(action: () => unknown): number {
  const before = scriptRuntime().compilations;
  action();
  return scriptRuntime().compilations - before;
}

function spentBy(source: string): number {
  const server = limited(BUDGET.work);
  run(source, server);
  return server.budget.spent;
}

/** Describes every value that a script can reach, and the settings that it can read. */
const WORLD = `
local seen, lines = {}, {}
local function walk(path, value)
  lines[#lines + 1] = path .. '=' .. tostring(value)
  if type(value) ~= 'table' or seen[value] then return end
  seen[value] = true
  for key, each in pairs(value) do
    if key ~= 'KEYS' and key ~= 'ARGV' then walk(path .. '.' .. tostring(key), each) end
  end
  walk(path .. '^', getmetatable(value))
end
walk('_G', _G) walk('string^', getmetatable(''))
for name in ('bit cjson math redis string table'):gmatch('%S+') do lines[#lines + 1] = #_G[name] end
for i, line in ipairs(lines) do lines[i] = tostring(line):match('[^.]*$') end
table.sort(lines)
return {table.concat(lines, ' '), #KEYS, tostring(getmetatable(ARGV)), cjson.encode(math.pi), tostring(redis.call('x'))}`;

t.test('a script is compiled once, and its source is not read again', async (t) => {
  const script = scriptOf('return "kept"');
  t.equal(scriptRuntime().check(script, new Budget()), null);
  const server = nilServer();
  const withoutSource = {
    sha: script.sha,
    get source(): never {
      throw new Error('the source was read');
    },
  };
  t.equal(String.fromCharCode(...(scriptRuntime().run(withoutSource, [], [], server) as Uint8Array)), 'kept');
  t.matchStrict(scriptRuntime().check(scriptOf('x x'), new Budget()), /^ERR Error compiling script/);
});

t.test('the least recently used scripts make room', async (t) => {
  const large = (id: number): string => `return ${id} --${'x'.repeat(COMPILED_BYTES_MAX / 4)}`;
  for (const id of [1, 2, 3, 1, 4]) t.equal(run(large(id)), id);
  t.strictSame(
    [1, 3, 4, 2].map((id) => compilationsOf(() => t.equal(run(large(id)), id))),
    [0, 0, 0, 1],
  );
});

t.test('garbage of many scripts is collected without losing the compiled ones', async (t) => {
  const source = 'return #(("x"):rep(100):rep(100) .. math.random())';
  run(source);
  t.equal(
    compilationsOf(() => Array.from({ length: 2000 }, () => run(source))),
    0,
  );
});

t.test('no script changes what the next one sees', async (t) => {
  const world = run(WORLD);
  for (const source of [
    'x = 1',
    'rawset(_G, "x", 1)',
    'string.rep = nil',
    'rawset(string, "rep", 1)',
    'table.insert(math, 1)',
    'setmetatable(cjson, {})',
    'getmetatable("").__index.len = 1',
    'rawset(getmetatable(""), "__index", {})',
    'getmetatable(_G).__index = nil',
    'rawset(select(2, pairs(string)), "x", 1)',
    'rawset(rawget(_G, "bit"), "x", 1)',
    'table.foreach(_G, function(_, each) pcall(rawset, each, "x", 1) end)',
    'for _, each in next, _G do pcall(rawset, each, "x", 1) end',
    'loadstring("x = 1")()',
    'coroutine.wrap(function() x = 1 end)()',
    'KEYS[1] = 1 setmetatable(ARGV, {})',
    'redis.setresp(3) cjson.encode_number_precision(2)',
    'cjson.encode_number_precision(2) error("x")',
    'cjson.encode_number_precision(2) while true do end',
    'local s = "x" for i = 1, 30 do s = s .. s end',
  ]) {
    try {
      run(source, limited(5e6));
    } catch (error) {
      if (!(error instanceof BudgetExceeded || error instanceof ScriptAborted)) throw error;
    }
    t.strictSame(run(WORLD), world, source);
  }
  run('collectgarbage("stop") collectgarbage("setpause", 900)');
  t.equal(run('return collectgarbage("setpause", 200)'), 200);
});

t.test('random numbers repeat only after math.randomseed, and only in that script', async (t) => {
  const draw = 'return math.random() .. " " .. math.random()';
  const seeded = run(`math.randomseed(5) ${draw}`);
  t.equal(run(`math.randomseed(5) ${draw}`), seeded);
  const draws = Array.from({ length: 100 }, () => run('math.randomseed(5)') ?? run(draw));
  t.equal(new Set([seeded, ...draws]).size, 101);
  const history = (): unknown => {
    resetSeedCount();
    return [5, 5, 6].map((nowMs) => run(draw, { nowMs }));
  };
  t.strictSame(history(), history(), 'the same history gives the same numbers');
});

t.test('every script has its memory, whatever the ones before it left', async (t) => {
  const fill = (mib: number): string =>
    `local t, s = {}, redis.call("get") for i = 1, ${mib} do t[i] = s .. string.char(i) end return #t`;
  const server = { call: () => new Uint8Array(1024 * 1024) };
  for (const mib of [12, 55]) t.equal(run(fill(mib), server), mib);
  t.throws(() => run(fill(80), server), /not enough memory: a script has at most 64 MiB/);
  t.throws(
    () => run(`pcall(function() ${fill(80)} end) return 1`, server),
    /not enough memory/,
    'even if it is caught',
  );
  t.equal(run(fill(55), server), 55);
  const sameArgument =
    'local t, s = {}, redis.call("get") for i = 1, 5000 do t[i] = s end redis.call("del", unpack(t))';
  t.throws(() => run(sameArgument, server), /a script has at most 64 MiB/);
  const repeated = 'local t = {"x"} for i = 1, 30 do t = {t, t} end return t';
  t.throws(() => run(repeated, { budget: { charge: () => {} } }), /not enough memory/, 'a reply is bounded too');
});

t.test('an allocation that fails on this machine ends only the script', async (t) => {
  const call = (): never => {
    throw new RangeError('Array buffer allocation failed');
  };
  t.throws(() => run('pcall(redis.call, "get")', { call }), { message: /^ERR Script ended: not enough memory/ });
  t.equal(run('return 1'), 1);
});

t.test('no script outlasts its budget or catches the error', async (t) => {
  for (const endless of [
    'while true do end',
    'while true do pcall(function() while true do end end) end',
    'while true do xpcall(error, function() while true do end end) end',
    'while true do coroutine.resume(coroutine.create(function() while true do end end)) end',
    'return ("a"):rep(100000):find(("a*"):rep(30) .. "b")',
    'return (""):rep(2^31 - 1)',
    'while true do pcall(redis.call, "get", "x") end',
    'local c = cjson.new() c.encode_sparse_array(false, 0) return c.encode({[2^31 - 1] = 1})',
    'return struct.pack("!1073741824 b", 1) .. struct.size(("b"):rep(1e5))',
  ]) {
    const server = limited(1e6);
    t.throws(() => run(endless, server), BudgetExceeded, endless);
    t.ok(server.budget.spent < 1.5e6);
    t.equal(run('return 1'), 1);
  }
});

t.test('an exhausted budget costs no compiled script', async (t) => {
  run('return 2');
  t.throws(() => run('return 2', limited(1)), BudgetExceeded);
  t.equal(
    compilationsOf(() => run('return 2')),
    0,
  );
});

t.test('a loop without calls reports progress', async (t) => {
  let reports = 0;
  run(
    'for i = 1, 5e6 do end',
    limited(BUDGET.work, () => reports++),
  );
  t.ok(reports >= 5, `${reports} reports`);
});

t.test('libraries are charged for each byte that they work on', async (t) => {
  const setup = 'local s, z = ("b"):rep(1e5), ("\\0"):rep(1e5) local j = cjson.encode(z) ';
  const base = spentBy(setup);
  for (const work of [
    'cjson.encode(z)',
    'cjson.decode(j)',
    'struct.size(s)',
    'redis.sha1hex(s)',
    'redis.error_reply(s)',
  ]) {
    t.ok(spentBy(setup + work) - base > 4e4, work);
  }
});

t.test('the budget admits 100,000 simple calls, and the longest loop of level 0', async (t) => {
  t.equal(evaluate('for i = 1, 1e5 do redis.call("set", "job:" .. i, i) end return redis.call("dbsize")'), 100_000);
  t.equal(evaluate('for i = 1, 2e7 do end return 1'), 1);
});

t.test('recursion ends with an error of the script', async (t) => {
  for (const [source, error] of [
    ['local function f() return 1 + f() end f()', /stack overflow/],
    ['local function f() ("a"):gsub("a", f) end f()', /stack overflow/],
    ['cjson.encode_max_depth(1e9) local t = {} t[1] = t cjson.encode(t)', /excessive nesting/],
    ['cjson.decode_max_depth(1e9) cjson.decode(("["):rep(1e5))', /too many nested/],
  ] as const) {
    t.matchStrict(run(source), { error }, source);
  }
  t.throws(() => run('return pcall(string.find, "", ("a?"):rep(1001))'), /more than 1000 quantifiers/);
});

t.test('bytecode is refused', async (t) => {
  t.matchStrict(run('\u001bLua'), { error: /precompiled/ });
  t.matchStrict(run('return select(2, loadstring(string.dump(function() end)))'), /compiled code/);
  t.matchStrict(run('return select(2, load(function() return string.dump(function() end) end))'), /compiled code/);
  t.equal(run('local parts = {"return ", "7"} return load(function() return table.remove(parts, 1) end)()'), 7);
});

t.test('no argument of a library function breaks the runtime', async (t) => {
  const names = run(`local names = {}
    for name, each in pairs(_G) do
      if type(each) == 'function' then names[#names + 1] = name end
      if type(each) == 'table' and each ~= _G then
        for field, value in pairs(each) do if type(value) == 'function' then names[#names + 1] = name .. '.' .. field end end
      end
    end
    table.sort(names) return names`) as readonly string[];
  const world = run(WORLD);
  const prng = createPrng(1);
  const failures: string[] = [];
  for (let count = effort(1000, 20_000); count > 0; count--) {
    const source = hostileScript(prng, choose(prng, names));
    try {
      run(source, limited(1e6));
    } catch (error) {
      if (!(error instanceof BudgetExceeded)) failures.push(`${source}: ${String(error)}`);
    }
  }
  t.strictSame(failures, []);
  t.strictSame(run(WORLD), world);
});

t.test('redis.log writes to the log, at a bounded rate', async (t) => {
  const lines: unknown[] = [];
  const logger = { ...silentLogger, warn: (event: string, fields?: object) => void lines.push({ event, ...fields }) };
  scriptLog.logger = logger;
  run('redis.log(redis.LOG_WARNING, "gr\\195\\188n\\27", 7) redis.log(redis.LOG_DEBUG, "x")');
  scriptLog.logger = silentLogger;
  t.strictSame(lines.splice(0), [{ event: 'script_log', message: 'grün  7' }]);

  let nowMs = 0;
  const log = new ScriptLog({ monotonicMs: () => nowMs });
  log.logger = logger;
  for (; nowMs < 2000; nowMs++) log.write(3, 'x');
  t.equal(lines.length, 200);
});

t.test(
  'a script may neither write past a read-only table, nor send a malformed call to the library redis',
  async (t) => {
    for (const [source, error] of [
      ['rawset(_G, "x", 1)', /Attempt to modify a readonly table/],
      ['rawset(string, "y", 2)', /Attempt to modify a readonly table/],
      ['table.insert(redis, 7)', /Attempt to modify a readonly table/],
      ['redis.log("no level")', /^ERR redis.log\(\) requires two arguments or more/],
      ['redis.log(9, "x")', /^ERR Invalid log level/],
      ['redis.set_repl()', /^ERR redis.set_repl\(\) requires one argument/],
    ] as const)
      t.matchStrict(run(source), { error }, source);
  },
);

t.test('the bounds of math.random may exceed 32 bits', async (t) => {
  t.equal(run('return math.random(2^40, 2^40)'), 2 ** 40);
});
