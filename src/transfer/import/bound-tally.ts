/** Compares the data of an import with the bounds of its keyspaces, which never stop the import itself. */
import { kvorumLine } from '../../base/shell.js';
import type { KeyspaceView } from '../../client/status.js';
import type { CollectionType } from '../../kv/types.js';
import { roomyBound, type DatabaseSize } from './bound-advice.js';
import type { ImportContext, Page } from './import-source.js';
import type { Target } from './import-targets.js';
import type { StoredSize } from './stored-size.js';

/** The types in which job queues keep their order. */
const QUEUE_TYPES: ReadonlySet<CollectionType> = new Set(['list', 'zset', 'stream']);

/** Announces the effect of `bytes` on a keyspace that has `presentBytes` already, with the remedy. Returns false if they fit. */
function warnOfBound(context: ImportContext, view: KeyspaceView, bytes: number, presentBytes = 0): boolean {
  const { keyspace } = view;
  const [maxBytes, policy] = [maxBytesOf(view), view.bound?.policy ?? view.eviction];
  if (bytes + presentBytes <= maxBytes) return false;
  const evicting =
    policy?.startsWith('volatile') === true
      ? 'evict imported keys that expire, or else refuse writes'
      : 'evict imported keys';
  const excess =
    bytes > maxBytes
      ? `exceeds its bound of ${maxBytes} bytes, so it will`
      : `and its present keys may exceed its bound of ${maxBytes} bytes, and it will then`;
  const alter = ['keyspace', 'alter', keyspace, '--max-bytes', String(roomyBound(bytes + presentBytes))];
  context.findings.warn(
    `the data for keyspace ${keyspace} ${excess} ${policy === 'noeviction' ? 'refuse writes' : evicting}. Raise the bound:`,
    kvorumLine(alter, context.connection),
  );
  return true;
}

/** Announces the effect of a bound on a keyspace that leaves import mode. Returns false if its data fits. */
export function warnOfStored(context: ImportContext, view: KeyspaceView): boolean {
  const { bound, keyspace } = view;
  if (bound === undefined) return false;
  if (warnOfBound(context, view, bound.stored_bytes)) return true;
  if (bound.counting)
    context.findings.warn(
      `keyspace ${keyspace} is still being counted: ${bound.policy} applies beyond ${bound.max_bytes} bytes`,
    );
  return bound.counting;
}

/** The view of an unwritten database may have the option, and no bound in force yet. */
function maxBytesOf(view: KeyspaceView): number {
  return view.bound?.max_bytes ?? view.max_bytes ?? Infinity;
}

export class BoundTally {
  readonly sizes = new Map<Target, DatabaseSize & { readonly view: KeyspaceView }>();
  readonly #sizesAll: boolean;
  #size: StoredSize | null = null;

  /** Sizing costs about as much as a load, so it skips keyspaces without a bound unless `sizesAll` is set. */
  constructor(sizesAll = false) {
    this.#sizesAll = sizesAll;
  }

  async add({ items, target }: Page, view = target.view): Promise<void> {
    if (!this.#sizesAll && maxBytesOf(view) === Infinity) return;
    // Imported lazily: the module loads all commands.
    const size = (this.#size ??= new (await import('./stored-size.js')).StoredSize());
    let { bytes = 0, mayHoldJobs = false } = this.sizes.get(target) ?? {};
    for (const item of items) {
      const { chunk } = item;
      bytes += size.add(item);
      mayHoldJobs ||= chunk?.isLast === true && chunk.expiresAtMs === null && QUEUE_TYPES.has(chunk.type);
    }
    this.sizes.set(target, { bytes, mayHoldJobs, view });
  }

  /** `keepsKeys` is false if the import empties its databases first. */
  warn(context: ImportContext, keepsKeys: boolean): void {
    for (const { bytes, view } of this.sizes.values())
      warnOfBound(context, view, bytes, keepsKeys ? view.bound?.stored_bytes : 0);
  }
}
