import { assertDefined } from '../../base/assert.js';
import { systemClock } from '../../base/clock.js';
import { KvorumError } from '../../base/errors/error.js';
import { sleep } from '../../base/timers.js';
import type { TlsOptions } from '../../client/client.js';
import { formatAddress } from '../../config/address.js';
import { describeMachine } from '../workload/machine.js';
import type { WorkloadResult } from '../workload/merge.js';
import type { Cost } from '../workload/meter.js';
import { LoadGenerator } from '../workload/run.js';
import { mixOfReads, type WorkloadSettings } from '../workload/settings.js';
import { TargetMeter } from '../workload/target-meter.js';
import { resolveTarget, type Target } from '../workload/targets.js';
import { QuorumAdmin } from './admin.js';
import { orderStatistic, type DelayRange, type OrderStatistic } from './expected.js';
import { figuresOf, rounded, type Figures } from './figures.js';
import { parityOf } from './parity.js';
import type { Deviation, Parity, QuorumReport, QuorumRow, QuorumSettings } from './summary.js';
import { invalidReasons } from './verdicts.js';

export interface QuorumRequest {
  /** The HTTP addresses of one or more replicas. */
  readonly nodes: readonly string[];
  /** Client TLS options; absent or null for plaintext. */
  readonly tls?: TlsOptions | null;
  /** The keyspace to measure; null for the first semisync keyspace. */
  readonly keyspace: string | null;
  /** The injected delay of each follower; null if unknown. */
  readonly delaysMs: readonly DelayRange[] | null;
  /** The write quorums to measure; empty for all from 1 to the number of followers. */
  readonly writeQuorums: readonly number[];
  readonly settings: QuorumSettings;
  /** How long lagging followers may take to catch up before they count as diverged. */
  readonly parityWaitMs?: number;
  /** The one-minute load average before the measurement. */
  readonly loadBefore: number;
  readonly signal: AbortSignal;
  readonly say: (line: string) => void;
}

/** Values are small, so that the sweep measures latency and not bandwidth. */
export const VALUE_BYTES = 64;
/** The interval between sequential writes when no delay is injected. */
const SPACING_MS_MIN = 20;
const LATE_PERCENTILE = 95;
const LATE_MS_MAX = 5;
const LATE =
  'more than 5 % of the writes started late because the previous one was still in flight, so the machine is too ' +
  'busy for this measurement';
const PARITY_WAIT_MS = 15_000;
const PARITY_POLL_MS = 100;

/** The requests in flight per connection of a burst during the warm-up, which must reach its count over delayed links. */
const WARM_UP_PIPELINE = 8;

/**
 * The interval that keeps sequential writes independent. A write occupies the slowest link twice, with the entry and
 * with its commit notification, and links are FIFO, so a delayed message blocks later ones (rule Q7).
 */
export function spacingFor(delaysMs: readonly DelayRange[]): number {
  const slowest = Math.max(0, ...delaysMs.map(([, max]) => max));
  return Math.ceil(SPACING_MS_MIN + 2 * slowest * 1.2);
}

/** Measures write latency for each write quorum of a semisync keyspace, then restores the original quorum. */
export class QuorumSweep {
  readonly #request: QuorumRequest;
  readonly #target: Target;
  readonly #keyspace: string;
  readonly #generator: LoadGenerator;
  readonly #meter: Promise<TargetMeter>;
  readonly #admin: QuorumAdmin;

  private constructor(request: QuorumRequest, target: Target, keyspace: string, leader: string) {
    this.#request = request;
    this.#target = target;
    this.#keyspace = keyspace;
    this.#generator = new LoadGenerator(1);
    this.#meter = TargetMeter.open(target, this.#generator, request.signal);
    this.#admin = new QuorumAdmin(leader, keyspace, request.tls);
  }

  static async open(request: QuorumRequest): Promise<QuorumSweep> {
    const { tls = null } = request;
    const common = { topology: null, protocol: 'http', leaderOnly: false, tls } as const;
    const asked = await resolveTarget({ ...common, nodes: request.nodes, keyspace: request.keyspace });
    const keyspace = request.keyspace ?? asked.keyspaces.find(({ engine }) => engine === 'semisync')?.name;
    if (keyspace === undefined) {
      const engines = asked.keyspaces.map(({ engine, name }) => `${name} (${engine})`).join(', ');
      throw new KvorumError('usage', `No keyspace of the target has a write quorum: it has ${engines}`);
    }
    const target = await resolveTarget({ ...common, nodes: asked.nodes, keyspace, leaderOnly: true });
    const { tls: secure, ...address } = assertDefined(target.endpoints[0], 'a leader was found');
    const leader = `${secure === undefined ? 'http' : 'https'}://${formatAddress(address)}`;
    return new QuorumSweep(request, target, keyspace, leader);
  }

  async close(): Promise<void> {
    this.#admin[Symbol.dispose]();
    await this.#generator.close();
  }

  /** Runs the sweep. `undelayed` measures the baseline on a cluster without delays; null if there is none. */
  async run(
    cluster: { readonly spawned: boolean; readonly topology: string | null },
    undelayed: ((writeQuorum: number) => Promise<Figures>) | null,
  ): Promise<QuorumReport> {
    const { delaysMs, settings } = this.#request;
    const { followers, leader } = await this.#admin.replicaStatus();
    const found = leader.write_quorum;
    const rows: QuorumRow[] = [];
    let restored = false;
    try {
      for (const writeQuorum of this.#quorums(Object.keys(followers).length)) {
        // Interleave baseline and measurement, so that a slow period of the machine affects both alike.
        rows.push(await this.#row(writeQuorum, (await undelayed?.(writeQuorum)) ?? null));
      }
    } finally {
      restored = await this.#restore(found);
    }
    for (const reason of reasonsOf(rows)) this.#request.say(`NOT VALID: ${reason}`);
    return {
      machine: describeMachine(),
      loadBefore: this.#request.loadBefore,
      cluster: {
        ...cluster,
        leader: leader.id,
        followers: Object.keys(followers).length,
        keyspace: this.#keyspace,
        delaysMs,
      },
      settings,
      quorums: rows,
      restored: { writeQuorum: found, done: restored },
      reading: reading(delaysMs !== null, undelayed !== null),
    };
  }

  /** Warms the cluster up, so that JIT compilation does not distort the first write quorum's figures. */
  async warmUp(): Promise<void> {
    const { say, settings, signal } = this.#request;
    const measuredSeconds = (settings.sequentialWrites * settings.spacingMs) / 1000;
    const load = this.#settings({ clients: settings.concurrentWrites, pipeline: WARM_UP_PIPELINE });
    const { isWarm, operations } = await (await this.#meter).warmUp(load, this.#target.endpoints, measuredSeconds);
    signal.throwIfAborted();
    say(`warm-up of ${operations} writes${isWarm ? '' : ', ended by its time limit'}`);
    await this.#parity(); // Followers beyond the write quorum have fallen behind.
  }

  /** Measures only sequential writes at `writeQuorum`, and leaves that quorum in force. */
  async sequentialAt(writeQuorum: number): Promise<Figures> {
    await this.#admin.setWriteQuorum(writeQuorum);
    const { figures } = await this.#sequential();
    this.#request.say(`W=${writeQuorum}  no delays    ${described(figures)}`);
    return figures;
  }

  #quorums(followers: number): readonly number[] {
    const { writeQuorums } = this.#request;
    if (writeQuorums.length === 0) return Array.from({ length: followers }, (_, at) => at + 1);
    const most = Math.max(...writeQuorums);
    if (most > followers) throw new KvorumError('usage', `A write quorum of ${most}: there are ${followers} followers`);
    return writeQuorums;
  }

  async #row(writeQuorum: number, undelayed: Figures | null): Promise<QuorumRow> {
    const { delaysMs, say } = this.#request;
    await this.#admin.setWriteQuorum(writeQuorum);
    const concurrent = figuresOf(await this.#concurrent());
    say(`W=${writeQuorum}  concurrent   ${described(concurrent)}`);
    const { cost, figures: sequential } = await this.#sequential();
    say(`W=${writeQuorum}  sequential   ${described(sequential)}`);
    const parity = await this.#parity();
    const away = parity.followers.filter(({ inSync }) => !inSync).map(({ id, mismatches }) => `${id} (${mismatches})`);
    say(
      `W=${writeQuorum}  parity       ${away.length === 0 ? 'all followers match the leader' : `DIFFERENT: ${away.join(', ')}`}`,
    );
    const expected = delaysMs === null ? null : orderStatistic(delaysMs, writeQuorum);
    return {
      writeQuorum,
      expectedMs: expected === null ? null : rounded(expected.meanMs, 3),
      expectedP50Ms: expected === null ? null : rounded(expected.medianMs, 3),
      concurrent,
      sequential,
      cost,
      undelayed,
      deviation: expected === null ? null : deviationOf(sequential, expected, undelayed),
      parity,
    };
  }

  /** Measures bursts of concurrent writes on an idle cluster. The first burst is a discarded warm-up. */
  async #concurrent(): Promise<WorkloadResult[]> {
    const { settings, signal } = this.#request;
    const { concurrentWrites, rounds, spacingMs } = settings;
    const results: WorkloadResult[] = [];
    for (let round = 0; round <= rounds; round++) {
      await sleep(spacingMs);
      const changes = { clients: concurrentWrites, operations: concurrentWrites, seed: round + 1 };
      // Unmetered, because the meter's own connections would delay so short a burst.
      const result = await this.#generator.run(this.#settings(changes), this.#target.endpoints, { signal });
      signal.throwIfAborted();
      if (round > 0) results.push(result);
    }
    return results;
  }

  /** Measures single writes at a steady rate, slow enough for each to find the links empty. */
  async #sequential(): Promise<{ readonly figures: Figures; readonly cost: Cost }> {
    const { sequentialWrites, spacingMs, warmUpSeconds } = this.#request.settings;
    const changes = { clients: 1, operations: sequentialWrites, rate: 1000 / spacingMs, warmUpSeconds };
    const result = await (await this.#meter).run(this.#settings(changes), this.#target.endpoints);
    this.#request.signal.throwIfAborted();
    const figures = figuresOf([result]);
    const lateMs = result.lateness.count === 0 ? 0 : result.lateness.percentile(LATE_PERCENTILE) / 1e6;
    const invalid = lateMs <= LATE_MS_MAX ? figures.invalid : [...figures.invalid, LATE];
    return { figures: { ...figures, invalid }, cost: result.cost };
  }

  #settings(changes: Partial<WorkloadSettings>): WorkloadSettings {
    const { settings } = this.#request;
    return {
      driver: settings.protocol,
      keyspace: this.#keyspace,
      clients: 1,
      pipeline: 1,
      threads: 1,
      rate: null,
      mix: mixOfReads(0),
      distribution: 'sequential',
      keys: settings.concurrentWrites,
      valueBytes: { min: settings.valueBytes, max: settings.valueBytes },
      seed: 1,
      warmUpSeconds: 0,
      seconds: null,
      operations: 1,
      timeoutMs: 10_000,
      waitReplicas: 0,
      ...changes,
    };
  }

  /** Polls until all followers match the leader, or until lag can no longer explain the difference. */
  async #parity(): Promise<Parity> {
    const endMs = systemClock.monotonicMs() + (this.#request.parityWaitMs ?? PARITY_WAIT_MS);
    for (;;) {
      const parity = parityOf(await this.#admin.replicaStatus());
      if (parity.inSync || systemClock.monotonicMs() > endMs) return parity;
      this.#request.signal.throwIfAborted();
      await sleep(PARITY_POLL_MS);
    }
  }

  async #restore(writeQuorum: number): Promise<boolean> {
    try {
      await this.#admin.setWriteQuorum(writeQuorum);
      return true;
    } catch (error) {
      this.#request.say(`warning: the write quorum was not restored to ${writeQuorum}: ${(error as Error).message}`);
      return false;
    }
  }
}

/** Compares the sequential latency with the formula; returns null if no write succeeded. */
export function deviationOf(
  { count, meanMs, p50Ms }: Figures,
  expected: OrderStatistic,
  undelayed: Figures | null,
): Deviation | null {
  if (meanMs === null || p50Ms === null) return null;
  const overheadMs = undelayed?.meanMs ?? null;
  const differenceMs = meanMs - expected.meanMs;
  const percent = ((differenceMs - (overheadMs ?? 0)) / expected.meanMs) * 100;
  const p50Percent = ((p50Ms - (undelayed?.p50Ms ?? 0) - expected.medianMs) / expected.medianMs) * 100;
  const high = expected.meanMs * 1.05 + (overheadMs ?? 0);
  return {
    differenceMs: rounded(differenceMs, 3),
    overheadMs,
    percent: rounded(percent, 2),
    p50Percent: rounded(p50Percent, 2),
    standardErrorPercent: rounded((expected.deviationMs / Math.sqrt(count) / expected.meanMs) * 100, 2),
    within5PercentAndOverhead: meanMs >= expected.meanMs * 0.95 && meanMs <= high,
  };
}

function reading(delaysKnown: boolean, overheadKnown: boolean): string[] {
  const lines = [
    'The formula applies only to sequential writes: each one waits for the W-th fastest follower.',
    'Concurrent writes share ordered links, so head-of-line blocking makes their curve nearly flat, near the longest delay.',
  ];
  if (!delaysKnown) return [...lines, 'The follower delays are unknown, so there is no expected latency.'];
  const overhead = overheadKnown ? 'measured on the same topology without delays' : 'not measured here';
  return [
    ...lines,
    'expectedMs is the mean of the W-th smallest of F follower delays, each uniform in [a, b]: a + (b - a) W / (F + 1).',
    `deviation.percent is (mean - overhead - expected) / expected of the sequential writes; the overhead is ${overhead}.`,
    'deviation.p50Percent is the same ratio for medians, which stalls of the machine affect less than means.',
    'The target is a deviation within 5 %, net of overhead. It is only reported: missing it does not fail the run.',
  ];
}

/** The distinct reasons for invalid figures, which the progress lines only flag. */
function reasonsOf(rows: readonly QuorumRow[]): ReadonlySet<string> {
  return new Set(rows.flatMap(invalidReasons));
}

function described({ count, failed, invalid, meanMs, p50Ms, p99Ms, unknown }: Figures): string {
  const ms = (value: number | null): string => `${value === null ? '-' : value.toFixed(2)} ms`.padStart(9);
  const errors = failed + unknown > 0 ? `  ${failed} failed, ${unknown} unknown` : '';
  const mark = invalid.length > 0 ? '  NOT VALID' : '';
  return `${String(count).padStart(5)} writes  mean ${ms(meanMs)}  p50 ${ms(p50Ms)}  p99 ${ms(p99Ms)}${errors}${mark}`;
}
