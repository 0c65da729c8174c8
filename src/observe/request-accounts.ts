import type { HistogramName, LabelsOf } from './catalogue.js';
import { SECONDS_BUCKETS, type Distribution } from './histogram.js';
import type { MetricSink } from './metrics.js';

type Api = 'http' | 'resp';
type Outcome = 'ok' | 'rejected' | 'unknown';

/**
 * Bound on distinct label values. Operations and codes are fixed sets; this guards against a caller passing client
 * input.
 */
const LABEL_VALUES_MAX = 512;
/** Operations that are slow by design: blocking ones, and those that stream large responses or make changes. */
const WAITING: ReadonlySet<string> = new Set(['wait', 'watch', 'replicate_sync', 'admin', 'archive']);

interface Account {
  readonly api: Api;
  readonly operation: string;
  ok: number;
  rejected: number;
  unknown: number;
  readonly duration: Distribution;
}

/** The requests of one API and operation since the start. */
export type RequestTotals = Readonly<Account>;

/** Client request counters by API, operation and outcome. Recording costs a Map lookup and three additions. */
export class RequestAccounts {
  readonly #createSeries: (name: HistogramName, labels: LabelsOf<HistogramName>) => Distribution;
  readonly #accounts: Readonly<Record<Api, Map<string, Account>>> = { http: new Map(), resp: new Map() };
  readonly #refused: Readonly<Record<Api, Map<string, number>>> = { http: new Map(), resp: new Map() };

  constructor(createSeries: (name: HistogramName, labels: LabelsOf<HistogramName>) => Distribution) {
    this.#createSeries = createSeries;
  }

  observe(api: Api, operation: string, outcome: Outcome, seconds: number, count: number): void {
    const account = this.#accounts[api].get(operation) ?? this.#open(api, operation);
    account[outcome] += count;
    account.duration.observe(seconds, count);
  }

  #open(api: Api, wanted: string): Account {
    const accounts = this.#accounts[api];
    const operation = accounts.size < LABEL_VALUES_MAX ? wanted : 'other';
    const existing = accounts.get(operation);
    if (existing !== undefined) return existing;
    const duration = this.#createSeries('kvorum_client_request_duration_seconds', { api, op: operation });
    const account: Account = { api, operation, ok: 0, rejected: 0, unknown: 0, duration };
    accounts.set(operation, account);
    return account;
  }

  refused(api: Api, wanted: string): void {
    const codes = this.#refused[api];
    const code = codes.has(wanted) || codes.size < LABEL_VALUES_MAX ? wanted : 'other';
    codes.set(code, (codes.get(code) ?? 0) + 1);
  }

  get totals(): readonly RequestTotals[] {
    return [...this.#accounts.http.values(), ...this.#accounts.resp.values()];
  }

  /** Counts the requests slower than `seconds`, which must be one of SECONDS_BUCKETS, by API and operation. */
  slowerThan(seconds: number): ReadonlyMap<string, number> {
    const first = SECONDS_BUCKETS.indexOf(seconds) + 1;
    const slow = new Map<string, number>();
    for (const account of this.totals) {
      if (WAITING.has(account.operation)) continue;
      const count = account.duration.counts.subarray(first).reduce((sum, each) => sum + each, 0);
      if (count > 0) slow.set(`${account.api} ${account.operation}`, count);
    }
    return slow;
  }

  collect(sink: MetricSink): void {
    for (const api of ['http', 'resp'] as const) {
      for (const account of this.#accounts[api].values()) {
        for (const outcome of ['ok', 'rejected', 'unknown'] as const) {
          sink.set('kvorum_client_requests_total', account[outcome], { api, op: account.operation, outcome });
        }
      }
      for (const [code, count] of this.#refused[api]) sink.set('kvorum_client_refused_total', count, { api, code });
    }
  }
}
