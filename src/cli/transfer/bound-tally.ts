import { beginsKey } from '../../backup/items.js';
import { OVERHEAD_BYTES } from '../../base/eviction.js';
import type { Page } from './import-source.js';

/**
 * Warns once per keyspace when an import exceeds its option `maxBytes`, which never stops the import itself. The sum
 * omits the overhead of elements and the keys that the keyspace already has.
 */
export class BoundTally {
  readonly #warn: (text: string) => void;
  readonly #bytes = new Map<string, number>();

  constructor(warn: (text: string) => void) {
    this.#warn = warn;
  }

  add({ items, target }: Page): void {
    const { eviction, keyspace, max_bytes: maxBytes } = target.view;
    let bytes = this.#bytes.get(keyspace) ?? 0;
    if (!target.exists || maxBytes === undefined || bytes > maxBytes) return;
    for (const item of items) {
      if (beginsKey(item)) bytes += OVERHEAD_BYTES + item.key.length;
      bytes += item.chunk?.elements.length ?? 0;
      for (const { end, start } of item.values) bytes += end - start;
    }
    this.#bytes.set(keyspace, bytes);
    if (bytes <= maxBytes) return;
    const evicting =
      eviction?.startsWith('volatile') === true
        ? 'evict imported keys that expire, or else refuse writes'
        : 'evict imported keys';
    const effect = eviction === 'noeviction' ? 'refuse writes' : evicting;
    this.#warn(
      `the data for keyspace ${keyspace} exceeds its bound of ${maxBytes} bytes, so it will ${effect}: raise the bound (docs/cache.md)`,
    );
  }
}
