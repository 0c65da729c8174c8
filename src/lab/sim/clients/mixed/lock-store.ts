import type { Revision } from '../../../../base/brand.js';
import { KvorumError } from '../../../../base/errors/error.js';
import { QUEUED_MARK, queuedKey } from '../../../../base/queued-key.js';
import {
  historiesOf,
  type Leased,
  type LeaseRequest,
  type LockContext,
  type LockItem,
  type LockRange,
  type LockStore,
  type LockWatch,
  type LockWatchOptions,
  type Renewal,
  type RenewalResult,
} from '../../../../client/lock-context.js';
import { LEASES_LEVEL } from '../../../../kv/feature-level.js';
import type { Condition, Operation, Session } from '../../../../kv/types.js';
import type { HistoryId, Shown } from '../../checks/mixed/ledger.js';
import { Violation } from '../../world/types.js';
import { putOf, type ClientParts } from './client.js';
import { SimulatedWatchTransport } from './watch-transport.js';

/** The store interface of the production lock, implemented over the simulated links. */
export class SimulatedLockStore implements LockStore {
  /** The history in which each key was last written. */
  readonly histories = new Map<string, HistoryId>();
  /** True while the client takes locks with puts, as an election with a large value does. */
  isUnqueued = false;
  /** Called when a delete has taken effect. */
  onDeleted: () => void = () => undefined;
  readonly #parts: ClientParts;
  readonly #watches: SimulatedWatchTransport;
  readonly #sessions = new WeakMap<LeaseRequest, Session>();
  /** The leases that this client has created, each as its history and key. */
  readonly #created = new Set<string>();
  #names = 0;

  constructor(parts: ClientParts) {
    this.#parts = parts;
    this.#watches = new SimulatedWatchTransport(parts);
  }

  /** A context for the production code, on the world's time. */
  context(closing: AbortSignal = new AbortController().signal): LockContext {
    const { cluster, connection } = this.#parts;
    const scheduler = { after: (delayMs: number, task: () => void) => cluster.after(delayMs, task) };
    return {
      store: this,
      closing,
      clock: { monotonicMs: () => cluster.nowMs },
      scheduler,
      background: scheduler,
      uniqueName: () => `${connection.name}.${++this.#names}`,
      hadContact: () => true,
    };
  }

  async lease(request: LeaseRequest, onSending: () => void): Promise<Leased> {
    if (this.isUnqueued) throw new KvorumError('value_too_large');
    const { connection } = this.#parts;
    const { isQueued, ttlMs, value } = request;
    const keyAt = (revision: number): string =>
      isQueued ? queuedKey(textOf(request.key), revision) : textOf(request.key);
    const put: Operation = {
      ...putOf(keyAt(0), textOf(value)),
      ttlMs,
      isLock: true,
      lease: isQueued ? 'queued' : 'registered',
    };
    const session = this.#sessions.get(request) ?? connection.nextSession();
    this.#sessions.set(request, session);
    onSending();
    const { history, historyText, result } = await connection.write({
      operations: [put],
      level: LEASES_LEVEL,
      session,
    });
    const revision = result.operations[0]?.revision ?? 0;
    this.histories.set(keyAt(revision), history);
    this.#created.add(`${history} ${keyAt(revision)}`);
    return { revision, result: result.operations[0]?.status ?? 'created', history: historyText };
  }

  /** Fails the run if a write has changed a queued key of another client. */
  #checkOwn(history: HistoryId, key: string): void {
    const { cluster, connection } = this.#parts;
    if (!key.includes(QUEUED_MARK) || this.#created.has(`${history} ${key}`)) return;
    cluster.fail(
      new Violation('own-lease', `${connection.name} changes ${key}, which it has not created in ${history}`),
    );
  }

  async renew(renewals: readonly Renewal[], timeoutMs: number): Promise<RenewalResult[]> {
    const operations = renewals.map(({ key, revision, ttlMs }): Operation => {
      return { op: 'renew', key: textOf(key), revision: revision as Revision, ttlMs };
    });
    const options = { timeoutMs, histories: historiesOf(renewals) };
    const { history, result } = await this.#parts.connection.write({ operations, level: LEASES_LEVEL }, options);
    const results = result.operations.map(({ status }) => (status === 'found' ? 'renewed' : 'gone'));
    for (const [at, { key }] of renewals.entries()) if (results[at] === 'renewed') this.#checkOwn(history, textOf(key));
    return results;
  }

  keyBytes(key: string | Uint8Array): number {
    return key.length;
  }

  async put(
    key: string,
    value: string | Uint8Array,
    options: Parameters<LockStore['put']>[2],
  ): Promise<{ revision: number }> {
    const { history: histories, ifRevision, timeoutMs, ttlMs } = options;
    const condition: Condition =
      ifRevision === undefined ? { kind: 'absent' } : { kind: 'revision', revision: ifRevision as Revision };
    const command = { operations: [{ ...putOf(key, textOf(value)), ttlMs, condition, isLock: true }] };
    const { history, result } = await this.#parts.connection.write(command, { timeoutMs, histories });
    const [put] = result.operations;
    if (put === undefined || put.status === 'unmet') throw new KvorumError('precondition_failed');
    this.#checkOwn(history, key);
    this.histories.set(key, history);
    return { revision: put.revision };
  }

  async get(key: string | Uint8Array): Promise<LockItem | null> {
    const name = textOf(key);
    const shown = (await this.#parts.connection.read('strong', [name])).items.get(name);
    return shown === undefined ? null : itemOf(name, shown);
  }

  mget(keys: readonly (string | Uint8Array)[]): Promise<(LockItem | null)[]> {
    return Promise.all(keys.map((key) => this.get(key)));
  }

  async delete(key: string | Uint8Array, options: Parameters<LockStore['delete']>[1]): Promise<void> {
    const { history: histories, ifRevision } = options;
    const condition = ifRevision !== undefined && {
      condition: { kind: 'revision', revision: ifRevision as Revision } as const,
    };
    const { history, result } = await this.#parts.connection.write(
      { operations: [{ op: 'delete', key: textOf(key), ...condition }] },
      { histories },
    );
    if (result.operations[0]?.status !== 'deleted') return;
    this.#checkOwn(history, textOf(key));
    this.onDeleted();
  }

  async *entries({ end, limit, prefix, reverse }: LockRange): AsyncGenerator<LockItem> {
    const { connection } = this.#parts;
    const range = { prefix, ...(end !== undefined && { end }), ...(limit && { limit }), ...(reverse && { reverse }) };
    const { items } = await (end === undefined && limit === undefined
      ? connection.list('strong', prefix)
      : connection.listRange(range));
    for (const [key, shown] of items) yield itemOf(key, shown);
  }

  watch({ key, prefix = '', signal }: LockWatchOptions): LockWatch {
    return this.#watches.watch(key === undefined ? { prefix } : { key: textOf(key) }, { signal });
  }
}

function textOf(key: string | Uint8Array): string {
  return typeof key === 'string' ? key : Buffer.from(key).toString('latin1');
}

function itemOf(key: string, { createRevision, revision, value }: Shown): LockItem {
  return { key, keyBytes: Buffer.from(key, 'latin1'), value, revision, createRevision };
}
