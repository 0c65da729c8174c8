import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { metered, METERED_LUA, REFUEL_IMPORT, REFUELED_LUA } from '../lua/metering.js';
import { writeCache } from './bundle.js';
import { GcModes } from './gc-modes.js';

/**
 * Generates the metered Lua modules and the code cache at build time (scripts/build.mjs), so that replicas start
 * faster. `bundle` is the path of the replica's code.
 */
export function prepare(bundle: string): void {
  const lua = readFileSync(createRequire(import.meta.url).resolve('wasmoon-lua5.1/dist/liblua5.1.wasm'));
  writeFileSync(METERED_LUA, metered(lua));
  writeFileSync(REFUELED_LUA, metered(lua, REFUEL_IMPORT));
  new GcModes().beforeThreads();
  writeCache(bundle);
}
