import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import { constants, Script } from 'node:vm';
import { crc32 } from 'node:zlib';

/**
 * A bundle: a CommonJS file that the build makes of a module and all its imports, with V8's code cache beside it. The
 * cache cuts the CPU time of starting a replica thread to 60 %.
 */
interface Compiled {
  readonly script: Script;
  readonly run: () => object;
}

const WRAPPER = ['(function (exports, require, module, __filename, __dirname) {', '\n})'] as const;

function compile(path: string, cachedData?: Buffer): Compiled {
  const script = new Script(WRAPPER.join(readFileSync(path, 'utf8')), {
    filename: path,
    importModuleDynamically: constants.USE_MAIN_CONTEXT_DEFAULT_LOADER,
    ...(cachedData !== undefined && { cachedData }),
  });
  const run = (): object => {
    const module = { exports: {} };
    const start = script.runInThisContext() as (...given: readonly unknown[]) => void;
    start(module.exports, createRequire(path), module, path, dirname(path));
    return module.exports;
  };
  return { script, run };
}

function cachePath(path: string): string {
  return `${path}.compiled`;
}

/**
 * The seal in the first line of a cache file, which binds the cache to the Node.js binary that wrote it. V8 checks only its
 * own version, which many releases of Node.js share, and crashes on the cache of another binary or on a damaged one.
 * A cryptographic hash would load node:crypto, which costs a command line about half of what the cache saves.
 */
function sealOf(cache: Buffer): Buffer {
  const { arch, config, execPath, platform, versions } = process;
  return Buffer.from(`${JSON.stringify([versions, platform, arch, config, statSync(execPath).size, crc32(cache)])}\n`);
}

/** Returns the code cache of a bundle, if it has one that this Node.js binary can use. */
export function readCache(path: string): Buffer | undefined {
  try {
    const file = readFileSync(cachePath(path));
    const sealBytes = file.indexOf('\n') + 1;
    const cache = file.subarray(sealBytes);
    return sealOf(cache).equals(file.subarray(0, sealBytes)) ? cache : undefined;
  } catch {
    return undefined; // The code cache is optional: it only speeds up the start.
  }
}

/** Runs a bundle and returns its exports. */
export function runBundle(path: string, onCompiled?: () => void): object {
  const { run } = compile(path, readCache(path));
  onCompiled?.();
  return run();
}

/**
 * Writes the code cache of a bundle. V8 caches only the functions that have run: those called on load, and those that the
 * bundle's export `warmUp` calls, if it has one.
 */
export async function writeCache(path: string): Promise<void> {
  const { run, script } = compile(path);
  await (run() as { readonly warmUp?: () => Promise<void> }).warmUp?.();
  const cache = script.createCachedData();
  writeFileSync(cachePath(path), Buffer.concat([sealOf(cache), cache]));
}
