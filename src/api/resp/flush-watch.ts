import { FLUSHES } from '../../access/denied-commands.js';
import type { Principal } from '../../access/principal.js';
import type { KvorumError } from '../../base/errors/error.js';
import { flushReportedIn } from '../../commands/flush-report.js';
import { isError } from '../../commands/replies.js';
import type { CallRequest, CommandResult } from '../../kv/types.js';
import type { Flush } from '../flush-audit.js';
import { hostIn } from './client-host.js';
import type { Client } from './client.js';

type Flusher = Pick<Client, 'address' | 'principal' | 'server'>;

/** A pending write that flushes, or whose scripts may. The connection may change its user and keyspace before the result. */
interface Watched {
  readonly principal: Principal;
  readonly keyspace: string;
  /** The positions and names of the flushes among the calls. */
  readonly flushes: readonly (readonly [at: number, name: string])[];
  readonly callCount: number;
}

const NO_FLUSHES: Watched['flushes'] = [];

export function auditFlush(
  { address, principal: { token, user }, server }: Flusher,
  flush: Pick<Flush, 'action' | 'details' | 'keyspace' | 'result' | 'written'>,
): void {
  server.flushAudit.record({ ...flush, user, token, host: hostIn(address), from: address });
}

/** Audits the flushes among one connection's writes: plain, queued or scripted, and also after the connection has closed. */
export class FlushWatch {
  readonly #client: Flusher;
  /** By reply slot. */
  readonly #watched = new Map<number, Watched>();

  constructor(client: Flusher) {
    this.#client = client;
  }

  onSubmit(slot: number, keyspace: string, calls: readonly CallRequest[]): void {
    const flushes = calls.some(isFlush)
      ? calls.flatMap((call, at) => (isFlush(call) ? [[at, call.name] as const] : []))
      : NO_FLUSHES;
    if (flushes.length === 0 && !calls.some(isScript)) return;
    this.#watched.set(slot, { principal: this.#client.principal, keyspace, flushes, callCount: calls.length });
  }

  /** Returns the write's keyspace if the write has run FLUSHALL, which has emptied only that keyspace; otherwise null. */
  onResult(slot: number, result: CommandResult): string | null {
    const watched = this.#take(slot);
    const { replies } = result;
    // A transaction whose watched keys have changed has no replies.
    if (watched === undefined || replies === undefined) return null;
    const queued = watched.flushes.flatMap(([at, action]) => (isError(replies[at]) ? [] : action));
    for (const action of queued) this.#audit(watched, { action, result: 'ok', written: result });
    const action = flushReportedIn(replies, watched.callCount);
    if (action !== null) this.#audit(watched, { action, details: { script: true }, result: 'ok', written: result });
    return action === 'flushall' || queued.includes('flushall') ? watched.keyspace : null;
  }

  onError(slot: number, error: KvorumError): void {
    const watched = this.#take(slot);
    if (watched === undefined || error.spec.retry !== 'outcome-unknown') return;
    for (const [, action] of watched.flushes) this.#audit(watched, { action, result: error.code, written: null });
  }

  #take(slot: number): Watched | undefined {
    const watched = this.#watched.get(slot);
    if (watched !== undefined) this.#watched.delete(slot);
    return watched;
  }

  #audit({ keyspace, principal }: Watched, flush: Pick<Flush, 'action' | 'details' | 'result' | 'written'>): void {
    const { address, server } = this.#client;
    auditFlush({ address, principal, server }, { ...flush, keyspace });
  }
}

function isFlush({ name }: CallRequest): boolean {
  return FLUSHES.includes(name);
}

function isScript({ script }: CallRequest): boolean {
  return script !== undefined;
}
