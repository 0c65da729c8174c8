import { RETAINED_BYTES_MAX, type Meter } from './fueled-lua.js';
import { GLOBALS_BEHIND_PROXY, Interpreter, type Compiled, type Script } from './interpreter.js';
import { REGISTRY, type Address, type WasmModule } from './lua-exports.js';
import type { ScriptServer } from './redis-library.js';
import type { Reply } from './reply.js';
import type { ScriptLog } from './script-log.js';
import { readShebang } from './shebang.js';

export type { Script };

interface CompiledScript extends Compiled {
  readonly isReadOnly: boolean;
  readonly allowsOom: boolean;
}

/**
 * The total source size of the scripts that stay compiled. Compiled code is up to about three times as large, and the
 * collector lets the heap double, which stays within RETAINED_BYTES_MAX. BullMQ's 52 scripts have 325 KB.
 */
export const COMPILED_BYTES_MAX = 2 * 1024 * 1024;
/** Steps for each byte of the first line, if it is a shebang. */
const SHEBANG_STEPS = 10;
const NEWLINE = 10;
const BYTECODE_MARK = 0x1b;

/** Runs every script whose source is not in the log. All scripts of a thread share one Lua state. */
export class ScriptRuntime extends Interpreter<CompiledScript> {
  readonly #names: Readonly<Record<'chunk' | 'keys' | 'args', Address>>;

  constructor(module: WasmModule, log: ScriptLog) {
    super(module, log, {
      compiledBytesMax: COMPILED_BYTES_MAX,
      retainedBytesMax: RETAINED_BYTES_MAX,
    });
    const { lua } = this;
    this.#names = {
      chunk: lua.allocateCString('@user_script'),
      keys: lua.pin('KEYS'),
      args: lua.pin('ARGV'),
    };
    this.keep();
  }

  /** Compiles a script and keeps it. Returns the error line if it does not compile. Throws like `run`. */
  check(script: Script, budget: Meter): string | null {
    return this.withCode(script, budget, (code) => (typeof code === 'string' ? code : null));
  }

  /** Runs a script. Throws ScriptAborted, or whatever the budget or a command throws; the script cannot catch these. */
  run(script: Script, keys: readonly Uint8Array[], args: readonly Uint8Array[], server: ScriptServer): Reply {
    return this.withCode(script, server.budget, (code) => {
      if (typeof code === 'string') return { error: code };
      if (code.isReadOnly) server.forbidWrites();
      if (code.allowsOom) server.ignoreBound?.();
      this.#setGlobalList(this.#names.keys, keys);
      this.#setGlobalList(this.#names.args, args);
      this.lua.exports.lua_rawgeti(this.lua.state, REGISTRY, code.reference);
      return this.invoke(script.sha, 0, server, keys[0]);
    });
  }

  #setGlobalList(name: Address, list: readonly Uint8Array[]): void {
    const { exports, state } = this.lua;
    this.lua.pushPinned(state, name);
    this.values.pushList(state, list, 2);
    exports.lua_rawset(state, GLOBALS_BEHIND_PROXY);
  }

  protected compile(source: Uint8Array): CompiledScript | string {
    const { lua } = this;
    if (source[0] === 0x23) lua.charge(SHEBANG_STEPS * Math.max(0, source.indexOf(NEWLINE)));
    const shebang = readShebang(source);
    if (typeof shebang === 'string') return `ERR ${shebang}`;
    const program = source.subarray(shebang.start);
    // Lua does not verify bytecode, which could therefore corrupt the interpreter.
    const failure =
      program[0] === BYTECODE_MARK
        ? 'user_script: bad header in precompiled chunk'
        : lua.load(program, this.#names.chunk);
    if (failure !== null) return `ERR Error compiling script (new function): ${failure}`;
    const reference = lua.exports.luaL_ref(lua.state, REGISTRY);
    return { reference, weight: source.length, isReadOnly: shebang.isReadOnly, allowsOom: shebang.allowsOom };
  }
}
