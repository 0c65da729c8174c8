import { NO_BODY } from '../../../../base/multiplex-format.js';
import { onAbort } from '../../../../base/on-abort.js';
import { unlessAborted } from '../../../../client/abort.js';
import { KeyPrefix } from '../../../../client/key-prefix.js';
import { CallError, type StreamAnswer, type TextStream } from '../../../../client/http.js';
import type { WatchEndpoint, WatchRequest, WatchTransport } from '../../../../client/watch-transport.js';
import { Watch } from '../../../../client/watch.js';
import type { Filter } from '../../../../replica/streams/watch/filter.js';
import type { WatchedChange } from '../../checks/mixed/watch.js';
import { pick } from '../../plan/random.js';
import { shuffled } from '../../plan/nemesis/stage.js';
import type { ClientParts } from './client.js';
import type { WatchMessage, WatchRequest as Watched } from './messages.js';

/** The lifetimes of connections amid faults, after which a proxy or a restart breaks them. */
const CONNECTION_MS = [600, 2000, 5000] as const;
/** The timeout of an attempt, and the silence that ends a stream: two progress events. */
const SILENCE_MS = 1100;
const TIMEOUT_MS = 2000;

const HEAD = { session: null, servedBy: null, location: null };

class Endpoint implements WatchEndpoint {
  readonly base: string;
  isFailing = false;

  constructor(base: string) {
    this.base = base;
  }

  succeeded(): void {
    this.isFailing = false;
  }
}

/** Runs the client's `Watch` over the simulated links. The path of a request is its watched keys as JSON. */
export class SimulatedWatchTransport implements WatchTransport {
  readonly base = 'the cluster';
  readonly closing: AbortSignal = new AbortController().signal;
  readonly time: WatchTransport['time'];
  readonly #parts: ClientParts;
  readonly #endpoints = new Map<string, Endpoint>();

  constructor(parts: ClientParts) {
    const { cluster } = parts;
    this.#parts = parts;
    this.time = {
      nowMs: () => cluster.nowMs,
      sleep: (ms, signal) => (signal === undefined ? cluster.sleep(ms) : unlessAborted(cluster.sleep(ms), signal)),
    };
  }

  watch(filter: Filter, { signal, state = false }: { signal?: AbortSignal | undefined; state?: boolean }): Watch {
    return new Watch(this, {
      pathOf: (range) => JSON.stringify({ ...range, filter, state }),
      named: { partition: undefined, partitions: undefined },
      keyPrefix: new KeyPrefix(undefined),
      after: undefined,
      isOfLease: false,
      timeoutMs: TIMEOUT_MS,
      state,
      signal,
    });
  }

  get replicas(): number {
    return this.#parts.cluster.replicas.length;
  }

  readers(): readonly [Endpoint, ...Endpoint[]] {
    const { cluster, prng } = this.#parts;
    return shuffled(prng, [...cluster.replicas]).map(({ id }) => this.endpointAt(id)) as [Endpoint, ...Endpoint[]];
  }

  endpointAt(base: string): Endpoint {
    const endpoint = this.#endpoints.get(base) ?? new Endpoint(base);
    this.#endpoints.set(base, endpoint);
    return endpoint;
  }

  avoid({ base }: WatchEndpoint): void {
    this.endpointAt(base).isFailing = true;
  }

  follow({ base }: WatchEndpoint, { headers, path, signal }: WatchRequest): Promise<StreamAnswer> {
    const { cluster, connection, prng } = this.#parts;
    const to = cluster.replicas.find(({ id }) => id === base);
    const request = { ...(JSON.parse(path) as Watched), lastId: headers['last-event-id'] ?? null };
    return new Promise((resolve, reject) => {
      const stream = new Stream(() => {
        for (const stop of [disconnect, cancelSilence, cancelLife, leaveSignal]) stop?.();
        reject(new CallError({ stage: 'sent', reason: 'the connection broke', timedOut: false }));
      });
      const close = (): void => stream.close();
      let isOpen = false;
      let cancelSilence = cluster.after(SILENCE_MS, close);
      const cancelLife = cluster.after(pick(prng, CONNECTION_MS), () => (cluster.isDraining ? undefined : close()));
      const onMessage = (message: WatchMessage): void => {
        if (connection.isCutOff) return;
        cluster.trace?.(connection.name, `${base}: watch ${path}: ${JSON.stringify(message)}`);
        cancelSilence();
        cancelSilence = cluster.after(SILENCE_MS, close);
        if (message.type === 'opened') {
          isOpen = true;
          return resolve({ ...HEAD, status: 200, body: NO_BODY, stream });
        }
        if (message.type !== 'failed') return stream.push(textOf(message));
        const { code, extra, message: detail, spec } = message.error;
        if (code === 'cannot_connect' || code === 'outcome_unknown') return close();
        if (code !== 'crosses_partitions' || !cluster.isPlaced) connection.checkRefusal(message.error);
        const problem = JSON.stringify({ ...extra, code, detail, status: spec.http });
        if (isOpen) stream.push(`event: end\ndata: ${problem}\n\n`);
        else resolve({ ...HEAD, status: spec.http, body: Buffer.from(problem), stream: null });
        close();
      };
      const disconnect = to && cluster.watch(to, { ...request, keyspace: connection.keyspace }, onMessage);
      const leaveSignal = onAbort(signal, () => (isOpen ? undefined : close()));
    });
  }
}

class Stream implements TextStream {
  readonly #onClosed: () => void;
  #text = '';
  #reading: ((text: string | null) => void) | null = null;
  #isClosed = false;

  constructor(onClosed: () => void) {
    this.#onClosed = onClosed;
  }

  push(text: string): void {
    this.#text += text;
    if (this.#reading !== null) this.read(this.#reading);
  }

  read(then: (text: string | null) => void): void {
    const text = this.#text;
    this.#text = '';
    this.#reading = text === '' && !this.#isClosed ? then : null;
    if (this.#reading === null) then(text === '' ? null : text);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#onClosed();
    this.push('');
  }
}

/** A message as the server-sent event that the HTTP route would send. */
function textOf(message: Extract<WatchMessage, { readonly id: string }>): string {
  const event = (name: string, data: object): string =>
    `event: ${name}\nid: ${message.id}\ndata: ${JSON.stringify(data)}\n\n`;
  if (message.type === 'progress') return event('progress', { synced: message.synced });
  const changes = message.changes.map(jsonOf);
  if (message.type === 'state') return event('state', { revision: 0, changes, synced: message.synced });
  return event('message', { revision: message.revision, changes });
}

function jsonOf({ hasExpired, key, shown }: WatchedChange): object {
  if (shown === null) return { type: hasExpired === true ? 'expire' : 'delete', key };
  const { createRevision, revision, value, version } = shown;
  return { type: 'put', key, value, revision, create_revision: createRevision, version };
}
