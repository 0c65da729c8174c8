/** The native addons, loaded at their first use. A bundler would fail on an import, before host/not-bundled.ts gives its advice. */
import { createRequire } from 'node:module';
import type * as Crc32 from '@node-rs/crc32';
import type * as Snappy from 'snappy';

let loaded: (Pick<typeof Crc32, 'crc32'> & typeof Snappy) | undefined;

export function addons(): NonNullable<typeof loaded> {
  if (loaded !== undefined) return loaded;
  const load = createRequire(import.meta.url);
  return (loaded = { crc32: (load('@node-rs/crc32') as typeof Crc32).crc32, ...(load('snappy') as typeof Snappy) });
}
