// A replica loads WebAssembly, native addons and the code of its threads from the files of its package, which a bundler
// leaves behind. This module turns the obscure failures that would follow into advice.

import { existsSync } from 'node:fs';
import { KvorumError } from '../base/errors/error.js';

function bundled(): KvorumError {
  return new KvorumError(
    'usage',
    "An embedded cluster needs the files of its package, and cannot run from a bundle: mark 'kvorum' as external, as with " +
      "--external:kvorum of esbuild. A program that only connects can bundle 'kvorum/client'",
  );
}

/** Throws `usage` if this code does not run from the package's own files. */
export function checkNotBundled(): void {
  // A CommonJS bundle has no URL. The path is no literal, which a bundler would take for an asset and copy.
  const [url, path] = [import.meta.url as string | undefined, ['..', 'lua', 'lua51.wasm'].join('/')];
  if (url?.startsWith('file:') !== true || !existsSync(new URL(path, url))) throw bundled();
}

// In an ES module, esbuild's stand-in for `require` throws, so the next import would end the program before `createCluster`.
try {
  if (typeof require === 'function') require('node:fs');
} catch {
  throw bundled();
}
