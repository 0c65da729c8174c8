/** Programs that use registrations, locks and watches as the manual advises. `ServicesClient` runs them. */
import type { Revision } from '../../../../base/brand.js';
import { isKvorumError, KvorumError } from '../../../../base/errors/error.js';
import type { LockContext } from '../../../../client/lock-context.js';
import { acquire, register, type Lock } from '../../../../client/lock.js';
import { Violation } from '../../world/types.js';
import { putOf, type ClientParts } from './client.js';
import { SimulatedLockStore } from './lock-store.js';
import { SimulatedWatchTransport } from './watch-transport.js';

export const LOCK_NAME = 'a';
/** The pause of a program that starts over after an error. */
const RESTART_MS = 100;

function isClosed(reason: unknown): boolean {
  return isKvorumError(reason) && reason.extra?.['closed'] === true;
}

function aborted(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => (signal.aborted ? resolve(null) : signal.addEventListener('abort', resolve)));
}

/** The service of docs/discovery.md: it registers again after each loss, until its client is closed. */
export class Service {
  readonly key: string;
  readonly ttlMs: number;
  readonly parts: ClientParts;
  readonly #store: SimulatedLockStore;
  readonly #closing = new AbortController();

  constructor(parts: ClientParts, key: string, ttlMs: number) {
    this.parts = parts;
    this.key = key;
    this.ttlMs = ttlMs;
    this.#store = new SimulatedLockStore(parts);
    this.#store.onDeleted = () => {
      if (!this.#closing.signal.aborted)
        parts.cluster.fail(new Violation('living-owner-listed', `the client of ${key} deletes it, and lives on`));
    };
  }

  async run(): Promise<void> {
    const { cluster } = this.parts;
    const context = this.#store.context(this.#closing.signal);
    for (;;) {
      try {
        const { lost } = await register(context, this.key, this.key, { ttlMs: this.ttlMs });
        cluster.statistics.mixed.registrations++;
        await aborted(lost);
        if (isClosed(lost.reason)) return;
        // A real client would reopen, and the service would run on.
        if (this.#closing.signal.aborted)
          throw new Violation('close-ends-owner', `${this.key} takes the close of its client for a loss`);
        cluster.statistics.mixed.registrationsLost++;
      } catch (error) {
        if (isClosed(error)) return;
        if (!isKvorumError(error)) throw error;
        await cluster.sleep(RESTART_MS);
      }
    }
  }

  close(): void {
    this.#closing.abort(new KvorumError('cannot_connect', 'The client was closed', { extra: { closed: true } }));
  }
}

/** The watcher of docs/discovery.md: it keeps a copy of a prefix, and starts over with an empty one after an error. */
export class Registry {
  /** The revision of each key. */
  readonly copy = new Map<string, number>();
  isSynced = false;
  /** The number of watches that have ended with an error. */
  restarts = 0;
  readonly prefix: string;
  readonly #parts: ClientParts;
  readonly #closing = new AbortController();

  constructor(parts: ClientParts, prefix: string) {
    this.#parts = parts;
    this.prefix = prefix;
  }

  async run(): Promise<void> {
    const { cluster } = this.#parts;
    const { signal } = this.#closing;
    const transport = new SimulatedWatchTransport(this.#parts);
    while (!signal.aborted) {
      try {
        for await (const { changes, synced } of transport.watch({ prefix: this.prefix }, { state: true, signal })) {
          for (const { item, key } of changes) {
            if (item === null) this.copy.delete(key ?? '');
            else this.copy.set(key ?? '', item.revision);
          }
          this.isSynced ||= synced === true;
        }
      } catch (error) {
        if (signal.aborted) return;
        if (!isKvorumError(error)) throw error;
        this.isSynced = false;
        this.restarts++;
        this.copy.clear();
        await cluster.sleep(RESTART_MS);
      }
    }
  }

  close(): void {
    this.#closing.abort();
  }
}

/** A program that takes the lock, and may extend its key. */
export class Contender {
  readonly parts: ClientParts;
  readonly #context: LockContext;

  constructor(parts: ClientParts) {
    this.parts = parts;
    this.#context = new SimulatedLockStore(parts).context();
  }

  acquire(ttlMs: number, timeoutMs: number): Promise<Lock> {
    return acquire(this.#context, 'lock', LOCK_NAME, { ttlMs, timeoutMs });
  }

  /** Writes the lock's key with a plain put, unless it is gone. */
  async overwrite({ key, token }: Lock, ttlMs: number): Promise<void> {
    const { cluster, connection } = this.parts;
    const shown = (await connection.read('strong', [key])).items.get(key);
    if (shown?.createRevision !== token) return;
    const condition = { kind: 'revision', revision: shown.revision as Revision } as const;
    await connection.write({ operations: [{ ...putOf(key, 'mine'), ttlMs, condition }] });
    cluster.statistics.mixed.locksOverwritten++;
  }

  /** Throws Violation if the holder was told that its key is gone, and the key exists. */
  async checkLoss({ key, lost, token }: Lock): Promise<void> {
    const { connection } = this.parts;
    if (!String(lost.reason).includes('deleted')) return;
    // A write is ordered in the log, whereas a deposed semisync leader may serve a stale read.
    await connection.write({ operations: [{ op: 'delete', key: `{${LOCK_NAME}}absent` }] });
    if ((await connection.read('strong', [key])).items.get(key)?.createRevision !== token) return;
    throw new Violation('lease-kept', `${connection.name} is told that ${key} is gone, which exists`);
  }
}
