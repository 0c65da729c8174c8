import { clearTimeout, performance, setTimeout } from '../base/timers.js';
import type { Endpoint, Endpoints } from './endpoints.js';
import { parseObject } from './problems.js';
import type { KeyspaceStatus, Status } from './status.js';

/** Intervals between status polls: normally, and while no leader is known. */
const EVERY_MS = 10_000;
const SOON_MS = 100;
const TIMEOUT_MS = 2000;
/** The polls during a call that may have met a slow disk, which its replica needs a moment to detect. */
const SLOW_POLLS = { afterMs: 150, everyMs: 500, max: 6 };
/** The readiness checks that a replica fails while it still answers, to send its clients elsewhere. */
const SENDING_AWAY: ReadonlySet<string> = new Set(['draining', 'disk']);

/**
 * Discovers the cluster's members and leader in the background. Calls trigger polls but never wait for them; an idle
 * client sends nothing.
 */
export class Discovery {
  readonly #endpoints: Endpoints;
  readonly #keyspace: string | undefined;
  readonly #headers: Readonly<Record<string, string>>;
  #nextMs = 0;
  #lastMs = -SOON_MS;
  #asking = false;
  #isWatching = false;
  /** The keyspace's engine; null until discovered. */
  #engine: KeyspaceStatus['engine'] | null = null;

  constructor(endpoints: Endpoints, keyspace: string | undefined, authorization: string | null) {
    this.#headers = { accept: 'application/json', ...(authorization !== null && { authorization }) };
    this.#endpoints = endpoints;
    this.#keyspace = keyspace;
  }

  /** Whether the keyspace is leaderless, and so does not deduplicate retried writes. */
  get isLeaderless(): boolean {
    return isLeaderlessEngine(this.#engine);
  }

  /** Starts a poll if one is due. Called on every attempt. */
  look(nowMs: number): void {
    if (this.#asking || nowMs < this.#nextMs) return;
    void this.#askAll(nowMs);
  }

  async #askAll(nowMs: number): Promise<void> {
    this.#asking = true;
    this.#lastMs = nowMs;
    await Promise.all(this.#endpoints.toAsk(nowMs).map((endpoint) => this.#ask(endpoint)));
    this.#asking = false;
    const settled = this.isLeaderless || this.#endpoints.hasLeader;
    this.#nextMs = performance.now() + (settled ? EVERY_MS : SOON_MS);
  }

  /** Brings the next poll forward, after a failure. */
  soon(): void {
    this.#nextMs = Math.min(this.#nextMs, this.#lastMs + SOON_MS);
  }

  /** Polls while an attempt is slow, so that the next call finds a better replica. One attempt is watched at a time. */
  watch<Outcome>(attempt: Promise<Outcome>): Promise<Outcome> {
    if (this.#isWatching) return attempt;
    this.#isWatching = true;
    let left = SLOW_POLLS.max;
    const poll = (): void => {
      this.#nextMs = Math.min(this.#nextMs, this.#lastMs + SLOW_POLLS.everyMs);
      this.look(performance.now());
      if (--left > 0) timer = setTimeout(poll, SLOW_POLLS.everyMs).unref();
    };
    let timer = setTimeout(poll, SLOW_POLLS.afterMs).unref();
    return attempt.finally(() => {
      clearTimeout(timer);
      this.#isWatching = false;
    });
  }

  async #ask(endpoint: Endpoint): Promise<void> {
    try {
      const call = {
        method: 'GET',
        path: '/status',
        headers: this.#headers,
        body: null,
        timeoutMs: TIMEOUT_MS,
      } as const;
      const { body, servedBy, status } = await endpoint.caller.send({ ...call, background: true });
      const document = status === 200 ? parseObject(body) : null;
      if (document === null || !isStatus(document)) throw new Error('no replica of Kvorum');
      const own = document.keyspaces.find(({ keyspace }) => keyspace === (this.#keyspace ?? keyspace));
      this.#engine = own?.engine ?? this.#engine;
      // A removed replica goes on answering, with an outdated list of members. So does one that reaches no partition's leader.
      const unserved = `keyspace ${own?.keyspace}`;
      const isLeaving = document.not_ready.some(({ name }) => SENDING_AWAY.has(name) || name === unserved);
      endpoint.isLeaving = isLeaving && this.#endpoints.hasOtherThan(endpoint);
      if (endpoint.isLeaving) return endpoint.failed(performance.now());
      endpoint.succeeded(servedBy);
      this.#endpoints.learn(endpoint, document, own?.leader ?? null);
    } catch {
      endpoint.failed(performance.now());
    }
  }
}

function isLeaderlessEngine(engine: unknown): boolean {
  return engine === 'lww' || engine === 'causal';
}

function isStatus(document: Readonly<Record<string, unknown>>): document is Status {
  const { cluster, keyspaces, replicas } = document;
  return typeof cluster === 'string' && Array.isArray(keyspaces) && Array.isArray(replicas);
}
