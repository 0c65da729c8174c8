import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { _ } from 'ajv';
import standalone from 'ajv/dist/standalone/index.js';
import { createAjv } from '../config/ajv.js';
import { topologySchema } from '../config/schema.js';
import { metered, METERED_LUA, REFUEL_IMPORT, REFUELED_LUA } from '../lua/metering.js';
import { writeCache } from './bundle.js';
import { GcModes } from './gc-modes.js';

/** Replaces the output of config/file-validator.ts by the code that it would compile. The build calls it before it bundles. */
export function precompileValidator(): void {
  const ajv = createAjv({ code: { source: true, esm: true, formats: _`FORMATS` } });
  ajv.addSchema(topologySchema(), 'topology');
  const code = standalone.default(ajv, { validateFile: 'topology' });
  writeFileSync(
    new URL('../config/file-validator.js', import.meta.url),
    `import { FORMATS } from './ajv.js';\n${code}`,
  );
}

/**
 * Generates the metered Lua modules and the code caches at build time (scripts/build.mjs), so that replicas and commands
 * start faster. The arguments are the paths of their bundles.
 */
export async function prepare(replica: string, keyCommands: string): Promise<void> {
  // V8 accepts a cache only under the flags that it was written with, and only replicas change them.
  await writeCache(keyCommands);
  const lua = readFileSync(createRequire(import.meta.url).resolve('wasmoon-lua5.1/dist/liblua5.1.wasm'));
  writeFileSync(METERED_LUA, metered(lua));
  writeFileSync(REFUELED_LUA, metered(lua, REFUEL_IMPORT));
  new GcModes().beforeThreads();
  await writeCache(replica);
}
