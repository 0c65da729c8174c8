import { Buffer } from 'node:buffer';
import t from 'tap';
import { SCRIPT_STEPS } from '../../../src/lua/legacy/runtime.js';
import { legacyRuntime, scriptsFailure, ScriptTooLong } from '../../../src/lua/index.js';
import type { Reply } from '../../../src/lua/reply.js';

function run(source: string, call: (name: string, args: readonly Uint8Array[]) => Reply = () => null): unknown {
  const reply = legacyRuntime().run({ source: Buffer.from(source), keys: [], args: [], seed: 1 }, call);
  return reply instanceof Uint8Array ? Buffer.from(reply).toString('latin1') : reply;
}

t.test('each script begins in the same state, whatever ran before it', async (t) => {
  t.equal(scriptsFailure(), null);
  const addresses =
    'local s = "" for k in pairs({[{}]=1,[{}]=2,[{}]=3}) do s = s .. tostring(k) end return s .. math.random()';
  const first = run(addresses);
  t.matchStrict(first, /^table: 0x/);
  for (const other of [
    'local t = {} for i = 1, 1e5 do t[i] = {i} end return #t',
    'return string.rep("x", 2e6):len()',
    'error("x")',
    'local t = {} for i = 1, 1e9 do t[i] = i end',
    'while true do end',
    'rawset(string, "x", 1) return string.x',
  ]) {
    t.doesNotThrow(() => {
      try {
        run(other);
      } catch (error) {
        if (!(error instanceof ScriptTooLong)) throw error;
      }
    }, other);
    t.equal(run(addresses), first, `after ${other}`);
  }
});

t.test('whatever takes time is bounded, in the interpreter and outside of it', async (t) => {
  for (const endless of [
    'while true do end',
    'while true do pcall(function() while true do end end) end',
    'local f f = function() return f() end f()',
    'return ("a"):rep(100000):find(("a*"):rep(30) .. "b")',
    'local a, b = ("x"):rep(1e6), ("x"):rep(1e6) .. "y" while a < b do end',
    'local t = {} while true do table.insert(t, 1, 1) end',
    'while true do redis.call("get", "x") end',
    'local s = "" while true do s = s .. "x" end',
    'while true do cjson.decode(cjson.encode({1, 2, 3})) end',
    'while true do coroutine.wrap(function() while true do end end)() end',
    'return setmetatable({}, {__index = function(t, k) while true do end end}).x',
  ]) {
    t.throws(() => run(endless), { message: /^ERR Script ended/ }, endless);
  }
  t.ok(SCRIPT_STEPS > 1e6, 'and what takes a while is not');
  t.equal(run('local sum = 0 for i = 1, 1e6 do sum = sum + i end return sum'), 500_000_500_000);
});

t.test('too much memory is an error of the script', async (t) => {
  t.matchStrict(run('local s = "x" for i = 1, 30 do s = s .. s end'), { error: /not enough memory/ });
  t.equal(run('local s = "x" for i = 1, 23 do s = s .. s end return #s'), 2 ** 23);
});

t.test('an error of a command ends the script, unless it is caught', async (t) => {
  const fails = (): Reply => ({ error: 'ERR no' });
  t.matchStrict(run('return redis.call("x")', fails), { error: /^ERR no script: [\da-f]{40}, on @user_script:1\.$/ });
  t.equal(run('local ok, e = pcall(redis.call, "x") return tostring(ok) .. e.err', fails), 'falseERR no');
  t.equal(run('return redis.pcall("x").err', fails), 'ERR no');
});

t.test('compiled code is refused', async (t) => {
  t.matchStrict(run('\u001bLua'), { error: /precompiled/ });
  t.matchStrict(run('return select(2, loadstring(string.dump(function() return 1 end)))'), /compiled code/);
  t.matchStrict(
    run('return select(2, load(coroutine.wrap(function() coroutine.yield("\\27Lua") end)))'),
    /compiled code/,
  );
  t.equal(run('local parts = {"return ", "7"} return load(function() return table.remove(parts, 1) end)()'), 7);
});
