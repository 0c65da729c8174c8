import t from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import { KvorumError } from '../../../src/base/errors/error.js';
import { createPrng } from '../../../src/base/prng.js';
import { crc64 } from '../../../src/commands/algorithms/crc64.js';
import { BudgetExceeded } from '../../../src/commands/budget.js';
import { boundCall, withCurrentCode } from '../../../src/commands/function-calls.js';
import { decodeLibraries, encodeLibraries } from '../../../src/commands/function-dump.js';
import { Libraries, type Library } from '../../../src/commands/libraries.js';
import { LibraryCompiler } from '../../../src/commands/library-compiler.js';
import { UNMETERED } from '../../../src/kv/collections/meter.js';
import { DEFAULT_CALLER } from '../../../src/kv/script-caller.js';
import { functionRuntime } from '../../../src/lua/index.js';
import { nilServer, plain, run } from './support.js';

let nonces = 0;

/** Compiles a library whose function `f` has this body, and the upvalue `kept`. */
async function libraryOf(body: string): Promise<Library> {
  const host = { mintNonce: () => String(nonces++), pause: () => Promise.resolve(), onProgress: () => {} };
  const code = `#!lua name=a\nlocal kept = {}\nredis.register_function('f', function(keys, args) ${body} end)`;
  const library = await new LibraryCompiler(host).compile(Buffer.from(code), () => false);
  if ('error' in library) throw new Error(library.error);
  return library;
}

function call(library: Library, argument = ''): unknown {
  const server = nilServer();
  const args = [Buffer.from(argument)];
  return plain(functionRuntime().call({ library, name: 'f', keys: [], args, isReadOnly: false }, server));
}

t.test('a library is compiled once, and keeps its upvalues until a call meets a limit', async (t) => {
  const library = await libraryOf('kept[#kept + 1] = 1 loadstring(args[1])() return #kept');
  const { compilations } = functionRuntime();
  t.strictSame(
    [call(library), call(library, 'collectgarbage()'), call(library, 'pcall(rawset, _G, "x", 1)')],
    [1, 2, 3],
  );
  t.matchStrict(call(library, 'error("x")'), { error: /x script: on / });
  run('collectgarbage("stop")');
  t.equal(call(library), 5, 'scripts have a Lua state of their own');
  t.equal(functionRuntime().compilations, compilations);
  t.throws(() => call(library, 'while true do end'), BudgetExceeded);
  t.equal(call(library), 1);
});

t.test('upvalues that keep growing are dropped, and cost no call its memory', async (t) => {
  const library = await libraryOf('kept[#kept + 1] = #kept .. ("x"):rep(1000):rep(4000) return #kept');
  const counts = Array.from({ length: 40 }, () => call(library) as number);
  t.ok(Math.max(...counts) > 4 && Math.max(...counts) <= 17, String(counts));
});

t.test('scripts have `server`', async (t) => {
  t.equal(run('return server == redis and server.SERVER_NAME'), 'kvorum');
});

t.test("the leader runs the newer of its own code and the proposer's", async (t) => {
  const [own, proposed] = [await libraryOf('return 1'), await libraryOf('return 2')];
  const chosen = (leader: Libraries, revision: number, carriesCode: boolean): unknown => {
    const found = new Libraries([proposed]).find('F');
    const request = { name: 'fcall', args: [Buffer.from('F'), Buffer.from('0')] };
    const list = [boundCall(request, { found, revision, carriesCode, caller: DEFAULT_CALLER })];
    const calls = withCurrentCode({ list, keyBytes: 1, valueBytes: 1 }, () => leader);
    if (calls instanceof KvorumError) return calls.code;
    const { args, script } = assertDefined(calls.list[0], 'the call stays');
    return script?.target === undefined ? 'not found' : args[0];
  };
  const leader = new Libraries([own], 5);
  t.equal(chosen(leader, 4, true), own.source);
  t.equal(chosen(leader, 5, false), own.source);
  t.equal(chosen(leader, 6, true), proposed.source);
  t.equal(chosen(leader, 6, false), 'busy');
  t.equal(chosen(leader, 0, true), proposed.source, 'a transaction that changes libraries fixes the code');
  t.equal(chosen(new Libraries([], 5), 4, true), 'not found');
});

t.test('a damaged payload with a valid checksum gives libraries or an error', async (t) => {
  const sources = [Buffer.from('#!lua name=a\n'.repeat(9)), Buffer.from('12')];
  const payload = encodeLibraries(sources, UNMETERED);
  t.strictSame(plain(decodeLibraries(payload, UNMETERED)), sources.map(String));
  const prng = createPrng(1);
  const errors = new Set<string>();
  for (let round = 0; round < 3000; round++) {
    const body = payload.slice(0, prng.between(2, payload.length - 8));
    body[prng.between(0, 4)] = prng.between(0, 255);
    const decoded = decodeLibraries(Buffer.concat([body, crc64(body)]), UNMETERED);
    if ('error' in decoded) errors.add(decoded.error.slice(4, 13));
  }
  t.strictSame([...errors].toSorted(), ['A cluster', 'Failed lo', 'Pre-GA fu', 'given typ']);
});
