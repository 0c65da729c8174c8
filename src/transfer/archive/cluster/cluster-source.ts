/** A cluster as the source of an archive, through the routes under /admin/archive. */
import type { IncomingMessage } from 'node:http';
import { json } from 'node:stream/consumers';
import { bodiesOf, decodePage } from '../../../api/archive-frames.js';
import {
  DOUBTFUL_BREAKS,
  type ArchiveSource,
  type Catalog,
  type Cursor,
  type PartitionSnapshot,
  type Verdict,
} from '../source.js';
import type { SavedLibrary } from '../../backup/format/documents.js';
import { performance } from '../../../base/timers.js';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { messageOf } from '../../../base/errors/is-error.js';
import type { KvorumClient } from '../../../client/client.js';
import type { Endpoint } from '../../../client/endpoints.js';
import { query } from '../../../client/query.js';
import type { Requests } from '../../../client/requests.js';

/** The silence after which a poll goes to the next replica. */
const POLL_MS = 3000;
/** A stream may be silent for long, during a checkpoint or under backpressure. Pings show that its replica still runs. */
const STREAM = { silenceMs: 600_000, pingEveryMs: 1000 } as const;
/** A replica that has restarted names no authors for up to this time, unless the cluster has a system group. */
const TELL_ALL_MS = 2000;
/** The errors that every replica would give. */
const FINAL: ReadonlySet<string> = new Set(['bad_request', 'forbidden', 'unauthenticated']);

interface Request<Result> {
  /** Requests with one subject stay at the replica that has served the last of them, since it retains the log. */
  readonly subject: string;
  readonly path: string;
  /** Makes the request a POST. */
  readonly body?: object;
  readonly isStream?: true;
  /** Skips the replicas that have failed lately, since a silent one would delay every poll. */
  readonly isOptional?: boolean;
  read(response: IncomingMessage): Promise<Result>;
  /** Ranks a result that another replica may improve on, the best one with 0; -1 for any other result. */
  poorness?(result: Result): number;
}

/** A body that breaks off or fails its checksum is a fault of the connection, and so worth a retry. */
function brokenOff(error: unknown): KvorumError {
  return new KvorumError('cannot_connect', `A replica's answer broke off: ${messageOf(error)}`, { cause: error });
}

async function* whole(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  try {
    yield* chunks;
  } catch (error) {
    throw brokenOff(error);
  }
}

/** Sends each request to one replica after another, until one serves it. */
class Replicas {
  readonly #requests: Requests;
  readonly #lastServed = new Map<string, Endpoint>();

  constructor(requests: Requests) {
    this.#requests = requests;
  }

  async ask<Result>(request: Request<Result>): Promise<Result> {
    const last = this.#lastServed.get(request.subject);
    const candidates = new Set([
      ...(last === undefined || last.isFailing ? [] : [last]),
      ...this.#requests.readers(false),
    ]);
    const [poor, errors]: [Result[], KvorumError[]] = [[], []];
    // The loop also visits the endpoints that redirects add.
    for (const endpoint of candidates) {
      if (request.isOptional === true && endpoint.avoidUntilMs > performance.now()) continue;
      try {
        const response = await this.#open(endpoint, request);
        if (typeof response === 'string') {
          candidates.add(this.#requests.endpointAt(response));
          continue;
        }
        const result = await request.read(response).catch((error: unknown) => Promise.reject(brokenOff(error)));
        endpoint.succeeded(null);
        const rank = request.poorness?.(result) ?? -1;
        if (rank >= 0) poor[rank] = result;
        else {
          this.#lastServed.set(request.subject, endpoint);
          return result;
        }
      } catch (error) {
        if (!isKvorumError(error) || FINAL.has(error.code)) throw error;
        if (error.code === 'cannot_connect' || error.code === 'read_timeout') this.#requests.avoid(endpoint);
        errors.push(error);
      }
    }
    this.#lastServed.delete(request.subject);
    // `poor` has holes at the ranks that no replica has given, and `Object.values` skips them.
    if (poor.length > 0) return Object.values(poor)[0] as Result;
    throw failureOf(errors);
  }

  /** Sends a request to every replica, whose answers do not matter. */
  tellAll(path: string): void {
    for (const endpoint of new Set(this.#requests.readers(false))) {
      this.#requests.openOnce(endpoint, path, { timeoutMs: POLL_MS }).then(
        (response) => typeof response === 'string' || response.on('error', () => undefined).resume(),
        () => undefined,
      );
    }
  }

  /** Resolves to the response, or to the address that it redirects to. */
  async #open(endpoint: Endpoint, { body, isStream, path }: Request<unknown>): Promise<IncomingMessage | string> {
    if (isStream !== true) return await this.#requests.openOnce(endpoint, path, { body, timeoutMs: POLL_MS });
    const hung = new AbortController();
    const stopPings = pingUntilStopped(endpoint, () => hung.abort());
    try {
      const options = { timeoutMs: STREAM.silenceMs, signal: hung.signal };
      const response = await this.#requests.openOnce(endpoint, path, options);
      if (typeof response === 'string') stopPings();
      else {
        hung.signal.addEventListener('abort', () => response.destroy(new Error(`${endpoint.base} does not answer`)));
        response.once('close', stopPings);
      }
      return response;
    } catch (error) {
      stopPings();
      throw error;
    }
  }
}

function pingUntilStopped({ caller }: Endpoint, onSilent: () => void): () => void {
  const ping = {
    method: 'GET',
    path: '/livez',
    headers: {},
    body: null,
    timeoutMs: POLL_MS,
    background: true,
  } as const;
  let isStopped = false;
  const timer = setTimeout(() => {
    caller.send(ping).then(
      () => isStopped || timer.refresh(),
      () => isStopped || onSilent(),
    );
  }, STREAM.pingEveryMs).unref();
  return () => {
    isStopped = true;
    clearTimeout(timer);
  };
}

/** The most telling error of a request that no replica has served. */
function failureOf(errors: readonly KvorumError[]): KvorumError {
  const answered = errors.find(({ code }) => code !== 'cannot_connect');
  return answered ?? errors[0] ?? new KvorumError('not_member', 'No replica holds the partition at the moment');
}

async function snapshotOf(response: IncomingMessage): Promise<PartitionSnapshot> {
  const bodies = bodiesOf(response);
  const head = JSON.parse(String((await bodies.next()).value)) as Pick<
    PartitionSnapshot,
    'cursor' | 'origin' | 'place'
  >;
  return { ...head, chunks: whole(bodies), close: () => void response.destroy() };
}

async function catalogOf(response: IncomingMessage): Promise<Catalog> {
  const body = (await json(response)) as Pick<Catalog, 'cluster' | 'drops' | 'rewind' | 'settings'> &
    Record<string, unknown>;
  return {
    cluster: body.cluster,
    historyId: body['history_id'] as string | null,
    completeMs: Number(body['complete_ms']),
    settings: body.settings,
    drops: body.drops,
    rewind: body.rewind,
    hurryUntilMs: Number(body['hurry_until_ms'] ?? 0),
    featureLevel: Number(body['feature_level'] ?? 0),
    librariesRevision: Number(body['libraries_revision']),
  };
}

/** A version vector may be too long for a query. */
function pageRequest(
  partition: string,
  { group, index, term, termId, vector }: Cursor,
  among: readonly string[] | undefined,
): Pick<Request<unknown>, 'body' | 'path'> {
  if (vector === undefined)
    return { path: `/admin/archive/log${query({ partition, group, index, term, term_id: termId })}` };
  const dots = vector.map((dot) => dot.join(':')).join(' ');
  return {
    path: '/admin/archive/deltas',
    body: { partition, group, vector: dots || undefined, among: among?.join(' ') },
  };
}

export function clusterSource(client: KvorumClient): ArchiveSource {
  // The choice of replicas is no part of the client's public interface.
  const replicas = new Replicas(client['requests']);
  let toldMs = -Infinity;
  return {
    catalog: async () => {
      const path = '/admin/archive/catalog';
      const poorness = ({ completeMs }: Catalog): number => (completeMs === 0 ? 0 : -1);
      const catalog = await replicas.ask({ subject: '', path, read: catalogOf, poorness });
      // Only a system group stores denials. Without one, each replica must hear of the archiver, so that its writes name their authors.
      if (catalog.settings.access.takes_denials !== true && performance.now() - toldMs >= TELL_ALL_MS) {
        toldMs = performance.now();
        replicas.tellAll(path);
      }
      return catalog;
    },
    libraries: () =>
      replicas.ask({
        subject: '',
        path: '/admin/archive/libraries',
        read: async (response) => ((await json(response)) as { readonly libraries: SavedLibrary[] }).libraries,
      }),
    report: ({ archiveId, isLast, restorableToMs, trouble, ...report }) =>
      replicas.ask({
        subject: '',
        path: '/admin/archive/report',
        body: {
          ...report,
          archive_id: archiveId,
          last: isLast,
          ...(restorableToMs !== null && { restorable_to_ms: Math.floor(restorableToMs) }),
          ...(trouble !== null && trouble !== '' && { trouble: trouble.slice(0, 1000) }),
        },
        read: (response) => json(response) as Promise<Verdict>,
      }),
    openSnapshot: (partition, prefersOrigin) =>
      replicas.ask({
        subject: partition,
        path: `/admin/archive/snapshot${query({ partition, origin: prefersOrigin === true ? 'true' : undefined })}`,
        isStream: true,
        read: snapshotOf,
      }),
    readLog: (partition, cursor, among) =>
      replicas.ask({
        subject: among === undefined ? partition : `${partition} unheard`,
        ...pageRequest(partition, cursor, among),
        isOptional: among !== undefined,
        read: decodePage,
        poorness: (page) => (typeof page === 'string' ? DOUBTFUL_BREAKS.indexOf(page) : -1),
      }),
  };
}
