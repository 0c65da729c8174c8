import { isIntact } from './objects.js';
import type { ArchiveTarget } from './target.js';

const KEPT_BYTES_MAX = 32 * 1024 * 1024;

/**
 * A target that keeps the objects which it has read last. A command reads the newest segments for the contents, and again for
 * each state that it replays. A name has only one content, but an object that is absent or torn may still be written.
 */
export function withRecentObjects(target: ArchiveTarget): ArchiveTarget {
  const kept = new Map<string, Uint8Array>();
  const reading = new Map<string, Promise<Uint8Array | null>>();
  let bytes = 0;
  const fetch = async (name: string): Promise<Uint8Array | null> => {
    const object = await target.get(name).finally(() => reading.delete(name));
    if (object === null || !isIntact(name, object)) return object;
    kept.set(name, object);
    bytes += object.length;
    for (const [oldest, { length }] of kept) {
      if (bytes <= KEPT_BYTES_MAX) break;
      kept.delete(oldest);
      bytes -= length;
    }
    return object;
  };
  return {
    ...target,
    get: async (name) => {
      if (!kept.has(name) && !reading.has(name)) reading.set(name, fetch(name));
      return kept.get(name) ?? (await reading.get(name)) ?? null;
    },
  };
}
