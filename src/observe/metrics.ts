import { Counter, Gauge, Registry } from 'prom-client';
import { assertDefined } from '../base/assert.js';
import { VERSION } from '../version.js';
import {
  ACROSS_PARTITIONS,
  METRICS,
  type HistogramName,
  type LabelsArgument,
  type MetricName,
  type SampledName,
} from './catalogue.js';
import { Distribution, PlainHistogram } from './histogram.js';
import { RequestAccounts, type RequestTotals } from './request-accounts.js';
import { observeRuntime, type RuntimeProbe } from './runtime.js';
import { SLOW_REQUEST_MS } from './warnings.js';

/** The receiver of the values that a collector reads during a scrape. */
export interface MetricSink {
  /**
   * Sets a gauge's current value or a counter's total. Values that several partitions set for one series are aggregated
   * according to ACROSS_PARTITIONS.
   */
  set<Name extends SampledName>(name: Name, value: number, ...labels: LabelsArgument<Name>): void;
}

/** The metrics of one replica. Recording costs additions; text is made at each scrape. */
export interface Metrics {
  /** Counts an answered client request and its latency. `operation` is one of a small fixed set, such as `put`. */
  observeRequest(
    api: 'http' | 'resp',
    operation: string,
    outcome: 'ok' | 'rejected' | 'unknown',
    milliseconds: number,
    count?: number,
  ): void;
  /** Counts a refused request by its catalogue code. */
  countRefused(api: 'http' | 'resp', code: string): void;
  /** A series of a histogram, to be kept by the code that records into it: `series.observe(seconds)`. */
  histogram<Name extends HistogramName>(name: Name, ...labels: LabelsArgument<Name>): Distribution;
  /** `collect` is called at each scrape and reports the current values. Keep it short: it runs on the replica's loop. */
  onScrape(collect: (sink: MetricSink) => void): void;
  /** Renders all metrics in the Prometheus text format, version 0.0.4. */
  text(): Promise<string>;
  /** Renders all metrics as an array of { name, help, type, values: [{ labels, value }] }. */
  json(): Promise<unknown>;
  /** The longest event loop stall of the last one to two minutes. */
  blockedMs(): number;
  /** Records a sample of the event loop's lag. */
  onLag(lagMs: number): void;
  /** Reports that the replica accepts clients. Discards event loop stalls of the startup, which delayed no request. */
  onListening(): void;
  /** Requests since the start that took longer than SLOW_REQUEST_MS, by operation. Blocking operations are excluded. */
  slowRequests(): ReadonlyMap<string, number>;
  /** The request counters, without the cost of a scrape. */
  requestTotals(): readonly RequestTotals[];
  /** Stops watching the event loop. */
  close(): void;
}

/** Creates the metrics of one replica: its id becomes the label `replica` of every series. */
export function createMetrics(labels: { readonly replica: string }): Metrics {
  return new ReplicaMetrics(labels.replica);
}

interface SampledValue {
  readonly name: SampledName;
  value: number;
  readonly labels: Readonly<Record<string, string>> | undefined;
}

/** Aggregates one more partition's value into a series. */
function combined(name: SampledName, before: number, value: number): number {
  const across = ACROSS_PARTITIONS[name];
  if (across === undefined) return before + value;
  return across === 'highest' ? Math.max(before, value) : Math.min(before, value);
}

class ReplicaMetrics implements Metrics {
  readonly #registry = new Registry();
  readonly #sampled = new Map<string, Counter | Gauge>();
  readonly #histograms = new Map<string, PlainHistogram>();
  readonly #collectors: ((sink: MetricSink) => void)[] = [];
  readonly #requests: RequestAccounts;
  readonly #runtime: RuntimeProbe;
  /** The values collected in the current scrape. */
  readonly #values = new Map<string, SampledValue>();
  readonly #sink: MetricSink = {
    set: (name, value, ...[labels]) => {
      const series = labels === undefined ? name : `${name} ${Object.values(labels).join(' ')}`;
      const found = this.#values.get(series);
      if (found === undefined) this.#values.set(series, { name, value, labels });
      else found.value = combined(name, found.value, value);
    },
  };

  constructor(replica: string) {
    this.#registry.setDefaultLabels({ replica });
    for (const name of Object.keys(METRICS) as MetricName[]) this.#register(name);
    this.#requests = new RequestAccounts((name, given) => this.#series(name, given));
    this.#runtime = observeRuntime();
    this.onScrape((sink) => sink.set('kvorum_build_info', 1, { version: VERSION, node: process.version }));
    this.onScrape((sink) => this.#requests.collect(sink));
    this.onScrape((sink) => this.#runtime.collect(sink));
  }

  #register(name: MetricName): void {
    const { type, help, labels } = METRICS[name];
    const labelNames = [...labels];
    const registers = [this.#registry];
    if (type === 'histogram') {
      this.#histograms.set(name, new PlainHistogram({ name, help, labelNames, registry: this.#registry }));
    } else if (type === 'counter') {
      this.#sampled.set(name, new Counter({ name, help, labelNames, registers }));
    } else {
      this.#sampled.set(name, new Gauge({ name, help, labelNames, registers }));
    }
  }

  observeRequest(
    api: 'http' | 'resp',
    operation: string,
    outcome: 'ok' | 'rejected' | 'unknown',
    milliseconds: number,
    count = 1,
  ): void {
    this.#requests.observe(api, operation, outcome, milliseconds / 1000, count);
  }

  countRefused(api: 'http' | 'resp', code: string): void {
    this.#requests.refused(api, code);
  }

  histogram<Name extends HistogramName>(name: Name, ...[labels]: LabelsArgument<Name>): Distribution {
    return this.#series(name, { ...labels });
  }

  #series(name: HistogramName, labels: Readonly<Record<string, string>>): Distribution {
    const series = new Distribution(labels);
    assertDefined(this.#histograms.get(name), `${name} is in the catalogue`).add(series);
    return series;
  }

  onScrape(collect: (sink: MetricSink) => void): void {
    this.#collectors.push(collect);
  }

  #collect(): void {
    for (const metric of this.#sampled.values()) metric.reset();
    for (const [name, metric] of this.#sampled) {
      // prom-client shows a metric without labels as 0 before it is set, although nothing was measured.
      if (METRICS[name as MetricName].labels.length === 0) metric.remove();
    }
    for (const collect of this.#collectors) collect(this.#sink);
    for (const { labels, name, value } of this.#values.values()) {
      const metric = assertDefined(this.#sampled.get(name), `${name} is in the catalogue`);
      if (metric instanceof Counter) metric.inc({ ...labels }, value);
      else metric.set({ ...labels }, value);
    }
    this.#values.clear();
  }

  text(): Promise<string> {
    this.#collect();
    return this.#registry.metrics();
  }

  json(): Promise<unknown> {
    this.#collect();
    return this.#registry.getMetricsAsJSON();
  }

  /** Records a sample of the event loop's lag. */
  onLag(lagMs: number): void {
    this.#runtime.onLag(lagMs);
  }

  blockedMs(): number {
    return this.#runtime.blockedMs();
  }

  onListening(): void {
    this.#runtime.reset();
  }

  slowRequests(): ReadonlyMap<string, number> {
    return this.#requests.slowerThan(SLOW_REQUEST_MS / 1000);
  }

  requestTotals(): readonly RequestTotals[] {
    return this.#requests.totals;
  }

  close(): void {
    this.#runtime.close();
  }
}
