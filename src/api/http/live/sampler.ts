import { systemClock } from '../../../base/clock.js';
import { toKvorumError } from '../../../base/errors/error.js';
import type { EventView } from '../../../observe/cluster-view.js';
import type { ApiFailure, ApiResponse, ReplicaInfo, Router } from '../../../replica/router.js';
import type { SampleSources } from '../context.js';
import { getAtPort } from '../peers/port-probe.js';
import { baseUrl, sendToReplica } from '../peers/peer-requests.js';
import { takeSample, type RequestCounts, type Sample } from './sample.js';

/** The time after which a replica counts as not answering: far above a slow turn, and short enough to watch. */
const ANSWER_MS = 2500;

/** The latest knowledge about one replica. */
export interface Observation {
  /** The sample, the reason why the last request failed, or null before the first outcome. */
  readonly sample: Sample | string | null;
  /** The local wall clock at the request and the response, by which `doctor` compares clocks. */
  readonly askedMs: number;
  readonly answeredMs: number;
  /** The requests per second between the last two samples. */
  readonly rates: RequestCounts | null;
  /** The last events that the replica reported, which are kept while it is down. */
  readonly events: readonly EventView[];
}

/** Samples one replica, with at most one request in flight. */
export class Sampler {
  observation: Observation = { sample: null, askedMs: 0, answeredMs: 0, rates: null, events: [] };
  readonly #router: Router;
  readonly #sources: SampleSources;
  readonly #answerMs: number;
  #isAsking = false;

  constructor(router: Router, sources: SampleSources, answerMs = ANSWER_MS) {
    this.#answerMs = answerMs;
    this.#router = router;
    this.#sources = sources;
  }

  /** Updates `observation`, unless the previous request is still in flight. Never rejects. */
  async refresh(replica: ReplicaInfo, isLinked: boolean): Promise<void> {
    if (this.#isAsking) return;
    this.#isAsking = true;
    const askedMs = systemClock.wallMs();
    const sample = await this.#sample(replica, isLinked).catch((error: unknown) => toKvorumError(error).message);
    this.#isAsking = false;
    const before = this.observation;
    const failed = typeof sample === 'string';
    this.observation = {
      sample,
      askedMs,
      answeredMs: systemClock.wallMs(),
      rates: failed ? null : ratesBetween(this.#previous, sample),
      events: (failed ? undefined : sample.events) ?? before.events,
    };
  }

  get #previous(): Sample | null {
    const { sample } = this.observation;
    return typeof sample === 'string' ? null : sample;
  }

  async #sample(replica: ReplicaInfo, isLinked: boolean): Promise<Sample | string> {
    const journal = this.#previous?.journal;
    if (replica.id === this.#router.self) return takeSample(this.#router, this.#sources, journal);
    const url = `/admin/sample?journal=${encodeURIComponent(journal ?? '')}`;
    const outcome = await this.#get(replica, isLinked, url);
    if ('failed' in outcome) return outcome.failed;
    if (outcome.status !== 200) return `it answered with status ${outcome.status}`;
    return parseSample(outcome.body, this.#router.cluster, replica.id) ?? 'another server answers at its address';
  }

  /** Asks over the peer link. If that is down, the HTTP port tells a broken link from a dead replica. */
  #get({ http, id }: ReplicaInfo, isLinked: boolean, url: string): Promise<ApiResponse | ApiFailure> {
    const base = baseUrl(http);
    if (base === null) return Promise.resolve({ failed: 'it serves no HTTP API', sent: false });
    if (!isLinked) return getAtPort(this.#router, base, url, this.#answerMs);
    const request = { method: 'GET', url, headers: { accept: 'application/json' }, body: null, client: null };
    return new Promise((resolve) => sendToReplica(this.#router, id, request, this.#answerMs, resolve));
  }
}

/** Parses a response; null unless it is the status of the expected replica. */
function parseSample(body: Uint8Array, cluster: string, id: string): Sample | null {
  try {
    const sample = JSON.parse(new TextDecoder().decode(body)) as Sample;
    const hasLists = [sample.links, sample.replicas, sample.keyspaces, sample.members].every((list) =>
      Array.isArray(list),
    );
    return sample.id === id && sample.cluster === cluster && hasLists ? sample : null;
  } catch {
    return null;
  }
}

/** Converts the counts of two samples to rates. Null across a restart. */
export function ratesBetween(before: Sample | null, after: Sample): RequestCounts | null {
  if (before === null || after.uptime_ms <= before.uptime_ms) return null;
  const [from, to] = [before.requests, after.requests];
  const seconds = (after.uptime_ms - before.uptime_ms) / 1000;
  const rate = (first: number, last: number): number => Math.max(0, last - first) / seconds;
  return {
    reads: rate(from.reads, to.reads),
    writes: rate(from.writes, to.writes),
    failed: rate(from.failed, to.failed),
    buckets: to.buckets.map((count, bucket) => rate(from.buckets[bucket] ?? 0, count)),
  };
}
