import { latin1Slice, latin1ToBytes } from '../../native-like/bytes/index.js';
import { countSeed } from '../base/seed-counter.js';
import type { FueledLua } from './fueled-lua.js';
import type { LuaState } from './lua-exports.js';
import { LuaError } from './lua.js';
import { toInt32 } from './numbers.js';
import { ScriptRandom } from './random.js';
import { sha1 } from './redis-helpers.js';

/**
 * The facts that a run's random numbers derive from. They come from outside, so that the simulator can repeat a run.
 */
export interface SeedSource {
  /** A seed that changes with the state of the keyspace. */
  readonly seed: number;
  /** The time of the script, in milliseconds since 1970. */
  readonly nowMs: number;
}

/** Steps for one number, and for deriving a seed. */
const DRAW_STEPS = 10;
const SEED_STEPS = 600;
const KEY_BYTES_MAX = 256;

/**
 * `math.random` and `math.randomseed`. An explicit seed gives the numbers of Redis, and lasts until the script ends.
 * Without one, each run gets a sequence of its own, because scripts build unique ids from it.
 */
export class MathRandom {
  readonly #lua: FueledLua;
  readonly #generator = new ScriptRandom();
  /** The source of the running script's seed; null once the generator is seeded. */
  #source: SeedSource | null = null;
  /** The script's first key, mixed into the seed because the seeds and times of two partitions may coincide. */
  #key: Uint8Array | undefined;

  constructor(lua: FueledLua) {
    this.#lua = lua;
    lua.wrap('math', 'random', () => (l) => this.#draw(l));
    lua.wrap('math', 'randomseed', () => (l) => {
      this.#generator.seed(toInt32(lua.exports.luaL_checknumber(l, 1)));
      this.#source = null;
      return 0;
    });
  }

  /** Binds the functions to one run of a script; null releases them. */
  bind(source: SeedSource | null, key?: Uint8Array): void {
    this.#source = source;
    this.#key = key;
  }

  #derive({ nowMs, seed }: SeedSource): void {
    this.#lua.charge(SEED_STEPS);
    const key = this.#key === undefined ? '' : latin1Slice(this.#key, 0, Math.min(this.#key.length, KEY_BYTES_MAX));
    this.#generator.seedFromHash(sha1(latin1ToBytes(`${seed} ${nowMs} ${countSeed()} ${key}`)));
    this.#source = null;
  }

  /** Redis wraps bounds of `math.random` beyond 32 bits. Here they keep their value, as in earlier releases. */
  #draw(l: LuaState): number {
    const lua = this.#lua;
    const { exports } = lua;
    const count = lua.top(l);
    lua.charge(DRAW_STEPS);
    if (this.#source !== null) this.#derive(this.#source);
    let value = this.#generator.next();
    if (count > 2) throw new LuaError('wrong number of arguments');
    if (count > 0) {
      const low = count === 1 ? 1 : Math.trunc(exports.luaL_checknumber(l, 1)) || 0;
      const high = Math.trunc(exports.luaL_checknumber(l, count)) || 0;
      if (low > high) return lua.argumentError(l, count, 'interval is empty');
      value = Math.floor(value * (high - low + 1)) + low;
    }
    exports.lua_pushnumber(l, value);
    return 1;
  }
}
