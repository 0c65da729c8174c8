import type { IncomingMessage } from 'node:http';
import { CLIENT_NAME_HEADER } from '../../base/author.js';
import { performance } from '../../base/timers.js';
import { keptName, KEYS_MAX, type LoadMonitor } from '../../replica/load/monitor.js';

/** The header in which a replica tells for how long it has executed a forwarded request, which counts at the sender. */
export const EXECUTED_HEADER = 'x-kvorum-executed-ms';

/** Follows one HTTP request for the load monitor. */
export class LoadTrace {
  /** True unless the request reads or writes keys and has one response. A watch or a backup is never slow. */
  waitsByDesign = true;
  readonly #monitor: LoadMonitor;
  readonly #startMs = performance.now();
  readonly #unreadMs: number;
  readonly #heavyBeforeMs: number;
  /** The time of this replica's handlers that have ended, and that which a leader or another replica has reported. */
  #ownMs = 0;
  #reportedMs = 0;
  /** The start of the running handler; null between handlers. */
  #runningSinceMs: number | null = null;
  #keyspace = '';
  #keys: readonly string[] = [];
  #writes = false;

  constructor(monitor: LoadMonitor) {
    this.#monitor = monitor;
    this.#unreadMs = monitor.timeline?.unreadMs(this.#startMs) ?? 0;
    this.#heavyBeforeMs = monitor.options.share.heavyMs;
  }

  /** Runs a handler of the request, and counts its time. */
  run(handle: () => void): void {
    if (this.#runningSinceMs !== null) return handle();
    const startMs = (this.#runningSinceMs = performance.now());
    try {
      handle();
    } finally {
      this.#ownMs += performance.now() - startMs;
      this.#runningSinceMs = null;
    }
  }

  onData(keyspace: string, keys: readonly string[], writes: boolean): void {
    this.#keyspace = keyspace;
    this.#keys = keys;
    this.#writes = writes;
    this.waitsByDesign = false;
  }

  onExecuted(milliseconds = 0): void {
    this.#reportedMs += milliseconds;
  }

  get timeMs(): number {
    const nowMs = performance.now();
    return this.#ownMs + this.#reportedMs + nowMs - (this.#runningSinceMs ?? nowMs);
  }

  count(request: IncomingMessage, user: string | null, command: string, bytes: number, hasFailed: boolean): void {
    const keys = this.#keys;
    const { timeMs } = this;
    const wait = {
      startMs: this.#startMs,
      endMs: performance.now(),
      executedMs: timeMs,
      earlierMs: 0,
      heavyBeforeMs: this.#heavyBeforeMs,
      writes: this.#writes,
      hasFailed,
    };
    this.#monitor.count(
      {
        protocol: 'http',
        user: user ?? 'default',
        address: request.socket.remoteAddress ?? '',
        name: keptName(String(request.headers[CLIENT_NAME_HEADER] ?? '')),
        command,
        keyspace: this.#keyspace,
        keys: keys.slice(0, KEYS_MAX).map(keptName),
        keyCount: keys.length,
        weight: 1,
        timeMs,
        bytes,
      },
      this.waitsByDesign ? null : { wait, connectionMs: 0, executingMs: 0, unreadMs: this.#unreadMs },
    );
  }
}
