import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { Socket } from 'node:net';
import type { HttpServer } from '../api/http/index.js';
import type { Logger } from '../base/logger.js';
import { clearTimeout, performance, setImmediate, setTimeout } from '../base/timers.js';
import type { Router } from '../replica/router.js';
import type { Beat, Relayed, ToStandIn } from './stand-in-messages.js';

/** The block after which the stand-in takes over. Shorter ones are not worth a process. */
const BLOCKED_MS_MIN = 300;
/** A shift outlasts its block, because the next slow request may follow after a pause. */
const LINGER_MS = 2000;
/** The time without a shift after which the process is ended. */
const IDLE_MS = 5 * 60_000;
/** The time after a failure of the process before another one is started. */
const RETRY_MS = 10_000;

export interface StoodFor {
  readonly router: Pick<Router, 'certificates' | 'links' | 'liveness' | 'self'>;
  readonly http: Pick<HttpServer, 'adopt' | 'listener'> | null;
}

/**
 * Speaks for a replica whose thread a long command blocks, for as long as that command makes progress. The stand-in
 * answers liveness probes on new HTTP connections, and relays all other new ones, which wait as they would have. It also
 * sends pulses to the peers under TLS, whose streams take only one write per block.
 *
 * It is a process (stand-in-main.ts), because Node.js shares a listener only between processes. It starts on demand.
 */
export class StandIn {
  readonly #logger: Logger;
  #replica: StoodFor | null = null;
  #child: ChildProcess | null = null;
  #failedMs = Number.NEGATIVE_INFINITY;
  #blockedSinceMs: number | null = null;
  #isOnShift = false;
  #timer: NodeJS.Timeout | undefined;
  #relayed = 0;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** True if a long block will be covered. */
  get isAvailable(): boolean {
    return this.#replica !== null && performance.now() - this.#failedMs >= RETRY_MS;
  }

  standFor(replica: StoodFor): void {
    this.#replica = replica;
  }

  /** Called about twice per heartbeat interval from within a long command. It needs no event loop. */
  onBlocked(): void {
    const nowMs = performance.now();
    if (this.#blockedSinceMs === null) setImmediate(() => (this.#blockedSinceMs = null));
    this.#blockedSinceMs ??= nowMs;
    const replica = this.#replica;
    if (replica === null || !this.isAvailable) return;
    if (!this.#isOnShift && nowMs - this.#blockedSinceMs < BLOCKED_MS_MIN) return;
    const pulsed = replica.router.links().filter(({ encrypted }) => encrypted === true);
    if (replica.http === null && pulsed.length === 0) return;
    const beat: Beat = { liveness: replica.router.liveness(), peers: pulsed.map(({ address }) => address) };
    try {
      const child = (this.#child ??= this.#start(replica));
      if (!this.#isOnShift) this.#begin(child, replica, beat);
      else if (child.stdin?.writableLength === 0) child.stdin.write(`${JSON.stringify(beat)}\n`);
    } catch (error) {
      return this.#onFailed(String(error)); // The command must not see it.
    }
    this.#after(LINGER_MS, () => this.#end());
  }

  #start({ http }: StoodFor): ChildProcess {
    const env = { ...process.env, NODE_OPTIONS: '' };
    const child = fork(new URL('./stand-in-main.js', import.meta.url), [], {
      env,
      execArgv: [],
      stdio: ['pipe', 'ignore', 'ignore', 'ipc'],
    });
    const onFailed = (detail: string): void => {
      if (this.#child === child) this.#onFailed(detail);
    };
    child.on('error', ({ message }) => onFailed(message));
    child.on('exit', (code, signal) => onFailed(`The process has ended with ${signal ?? code}`));
    child.stdin?.on('error', () => undefined);
    child.on('message', ({ refusal, remoteAddress }: Relayed, socket) => {
      if (!(socket instanceof Socket) || http === null) return;
      this.#relayed++;
      socket.once('close', () => this.#relayed--);
      http.adopt(socket, remoteAddress, refusal);
    });
    return child;
  }

  #begin(child: ChildProcess, { http, router }: StoodFor, beat: Beat): void {
    const { http: httpTls = null, peer = null } = router.certificates ?? {};
    const message: ToStandIn = {
      type: 'begin',
      self: router.self,
      beat,
      connectionsMax: http?.listener.maxConnections ?? 0,
      httpTls: httpTls && { config: httpTls.config, options: httpTls.options },
      peerTls: peer?.options ?? null,
    };
    this.#isOnShift = true;
    // A whole server would accept connections, and lose them, while the process is still loading its modules.
    const { _handle: handle } = (http?.listener ?? {}) as { readonly _handle?: Socket | null };
    child.send(message, handle ?? undefined);
  }

  #end(): void {
    this.#isOnShift = false;
    this.#child?.send({ type: 'end' } satisfies ToStandIn);
    this.#retireLater();
  }

  #retireLater(): void {
    this.#after(IDLE_MS, () => (this.#relayed === 0 ? this.#stop() : this.#retireLater()));
  }

  #after(delayMs: number, task: () => void): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(task, delayMs).unref();
  }

  #onFailed(detail: string): void {
    this.#failedMs = performance.now();
    this.#logger.warn('stand_in_failed', { detail: `Probes are not answered during long commands: ${detail}` });
    this.#stop();
  }

  #stop(): void {
    clearTimeout(this.#timer);
    this.#child?.kill('SIGKILL');
    this.#child = null;
    this.#isOnShift = false;
  }

  /** Resolves when the process has ended, and so no longer holds the listener. */
  async close(): Promise<void> {
    const child = this.#child;
    this.#replica = null;
    this.#stop();
    if (child?.pid !== undefined) await once(child, 'exit').catch(() => undefined);
  }
}
