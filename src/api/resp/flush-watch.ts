import { FLUSHES } from '../../access/denied-commands.js';
import type { KvorumError } from '../../base/errors/error.js';
import { flushReportedIn } from '../../commands/flush-report.js';
import { isError } from '../../commands/replies.js';
import type { CallRequest, CommandResult } from '../../kv/types.js';
import type { Flush } from '../flush-audit.js';
import { hostIn } from './client-host.js';
import type { Client } from './client.js';

type Flusher = Pick<Client, 'address' | 'principal' | 'server'>;

/** A pending write that flushes, or whose scripts may. */
interface Watched {
  /** The positions and names of the flushes among the calls. */
  readonly flushes: readonly (readonly [at: number, name: string])[];
  readonly callCount: number;
}

/** A script that is not part of a transaction. Such scripts are frequent, so none is recorded before its result. */
const LONE_SCRIPT: Watched = { flushes: [], callCount: 1 };

export function auditFlush(
  { address, principal: { token, user }, server }: Flusher,
  flush: Pick<Flush, 'action' | 'details' | 'keyspace' | 'result' | 'written'>,
): void {
  server.flushAudit.record({ ...flush, user, token, host: hostIn(address), from: address });
}

/**
 * Audits the flushes among one connection's writes: plain, queued or scripted, and also after the connection has closed.
 * SELECT and AUTH wait for these writes, so the connection's keyspace and user at the result are those of the request.
 */
export class FlushWatch {
  readonly #client: Flusher & Pick<Client, 'keyspace'>;
  /** By reply slot. */
  readonly #watched = new Map<number, Watched>();

  constructor(client: Flusher & Pick<Client, 'keyspace'>) {
    this.#client = client;
  }

  onSubmit(slot: number, calls: readonly CallRequest[]): void {
    if (!calls.some(isFlush) && (calls.length === 1 || !calls.some(isScript))) return;
    const flushes = calls.flatMap((call, at) => (isFlush(call) ? [[at, call.name] as const] : []));
    this.#watched.set(slot, { flushes, callCount: calls.length });
  }

  /** Returns true if the write has run FLUSHALL, which has emptied only the write's own keyspace. */
  onResult(slot: number, result: CommandResult): boolean {
    const { callCount, flushes } = this.#take(slot) ?? LONE_SCRIPT;
    const { replies } = result;
    // A transaction whose watched keys have changed has no replies.
    if (replies === undefined) return false;
    const scripted = flushReportedIn(replies, callCount);
    if (scripted === null && flushes.length === 0) return false;
    const queued = flushes.flatMap(([at, action]) => (isError(replies[at]) ? [] : action));
    for (const action of queued) this.#audit({ action, result: 'ok', written: result });
    if (scripted !== null) this.#audit({ action: scripted, details: { script: true }, result: 'ok', written: result });
    return scripted === 'flushall' || queued.includes('flushall');
  }

  onError(slot: number, error: KvorumError): void {
    const watched = this.#take(slot);
    if (watched === undefined || error.spec.retry !== 'outcome-unknown') return;
    for (const [, action] of watched.flushes) this.#audit({ action, result: error.code, written: null });
  }

  #take(slot: number): Watched | undefined {
    const watched = this.#watched.size === 0 ? undefined : this.#watched.get(slot);
    if (watched !== undefined) this.#watched.delete(slot);
    return watched;
  }

  #audit(flush: Pick<Flush, 'action' | 'details' | 'result' | 'written'>): void {
    auditFlush(this.#client, { ...flush, keyspace: this.#client.keyspace.name });
  }
}

function isFlush({ name }: CallRequest): boolean {
  return FLUSHES.includes(name);
}

function isScript({ script }: CallRequest): boolean {
  return script !== undefined;
}
