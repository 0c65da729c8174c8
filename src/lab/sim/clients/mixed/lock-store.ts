import type { Revision } from '../../../../base/brand.js';
import { KvorumError } from '../../../../base/errors/error.js';
import type { LockItem, LockStore, LockWatch } from '../../../../client/lock-context.js';
import type { Condition } from '../../../../kv/types.js';
import type { HistoryId, Shown } from '../../checks/mixed/ledger.js';
import { putOf, type ClientParts } from './client.js';
import { Subscription } from './subscription.js';

/** The store interface of the production lock, implemented over the simulated links. */
export class SimulatedLockStore implements LockStore {
  /** The history in which each key was last written. */
  readonly histories = new Map<string, HistoryId>();
  readonly #parts: ClientParts;

  constructor(parts: ClientParts) {
    this.#parts = parts;
  }

  async put(key: string, value: string, options: Parameters<LockStore['put']>[2]): Promise<{ revision: number }> {
    const { ifRevision, timeoutMs, ttlMs } = options;
    const condition: Condition =
      ifRevision === undefined ? { kind: 'absent' } : { kind: 'revision', revision: ifRevision as Revision };
    const command = { operations: [{ ...putOf(key, value), ttlMs, condition, isLock: true }] };
    const { history, result } = await this.#parts.connection.write(command, { timeoutMs });
    const [put] = result.operations;
    if (put === undefined || put.status === 'unmet') throw new KvorumError('precondition_failed');
    this.histories.set(key, history);
    return { revision: put.revision };
  }

  async get(key: string | Uint8Array): Promise<LockItem | null> {
    const name = textOf(key);
    const shown = (await this.#parts.connection.read('strong', [name])).items.get(name);
    return shown === undefined ? null : itemOf(name, shown);
  }

  delete(key: string): Promise<unknown> {
    return this.#parts.connection.write({ operations: [{ op: 'delete', key }] });
  }

  async *entries({ prefix }: { readonly prefix: string }): AsyncGenerator<LockItem> {
    const { items } = await this.#parts.connection.list('strong', prefix);
    for (const [key, shown] of items) yield itemOf(key, shown);
  }

  watch(options: Parameters<LockStore['watch']>[0]): LockWatch {
    return new SimulatedWatch(this.#parts, options);
  }
}

type Event = { readonly changes: readonly { readonly item: LockItem | null }[] };

class SimulatedWatch implements LockWatch {
  readonly ready: Promise<void>;
  readonly #subscription: Subscription;
  readonly #events: Event[] = [];
  #isOpen = false;
  #isClosed = false;
  #error: KvorumError | null = null;
  #wake: () => void = () => undefined;

  constructor(parts: ClientParts, { key, prefix = '', signal }: Parameters<LockStore['watch']>[0]) {
    const filter = key === undefined ? { prefix } : { key: textOf(key) };
    this.#subscription = new Subscription(
      parts,
      { filter, partition: undefined, state: false },
      {
        onOpened: () => {
          this.#isOpen = true;
          this.#wake();
        },
        onEvent: ({ changes }) => {
          this.#events.push({ changes: changes.map((each) => ({ item: each.shown && itemOf(each.key, each.shown) })) });
          this.#wake();
        },
        onEnded: (error) => {
          parts.connection.checkRefusal(error);
          this.#error = error;
          this.#wake();
        },
      },
    );
    signal?.addEventListener('abort', () => this.close(), { once: true });
    this.ready = this.#until(() => this.#isOpen);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Event> {
    while (!this.#isClosed) {
      await this.#until(() => this.#events.length > 0);
      yield* this.#events.splice(0);
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#subscription.close();
    this.#wake();
  }

  async #until(isSo: () => boolean): Promise<void> {
    while (!isSo() && !this.#isClosed) {
      if (this.#error !== null) throw this.#error;
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }
}

function textOf(key: string | Uint8Array): string {
  return typeof key === 'string' ? key : Buffer.from(key).toString('latin1');
}

function itemOf(key: string, { createRevision, revision, value }: Shown): LockItem {
  return { key, keyBytes: Buffer.from(key, 'latin1'), value, revision, createRevision };
}
