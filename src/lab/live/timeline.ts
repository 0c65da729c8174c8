import type {
  AvailabilityDocument,
  ClusterDocument,
  Engine,
  ProofDocument,
  ReplicaState,
  SavedTimeline,
  TimelineEntry,
} from './documents.js';
import { ENGINES, ORDERED_ENGINES } from './documents.js';
import { formatFault, type Fault } from './faults.js';
import type { LabClock } from './history.js';

/** The entries shown; older ones are dropped. */
const ENTRIES_MAX = 100;
/**
 * The faults that a timeline can save and replay. Later ones are not saved, so that the saved ones replay as they ran.
 */
export const SAVED_FAULTS_MAX = 1000;
/** The time between the setup of a replay and its first fault. */
const LEAD_IN_MS = 1000;

/** The fault that puts a replica into a state. */
const CAUSES: Partial<Record<ReplicaState, 'pause' | 'kill' | 'wipe'>> = {
  paused: 'pause',
  killed: 'kill',
  wiped: 'wipe',
};

export const SAMPLE_MS = 250;
/** Samples of availability kept: one minute. */
const SAMPLES_MAX = 240;

/** The faults that bring a repaired cluster into this state. Those that need the cluster's cooperation come first. */
function setupOf({ leaders, links, replicas, write_quorum: followers }: ClusterDocument): readonly string[] {
  const faults: Fault[] = [{ verb: 'quorum', followers }];
  for (const engine of ORDERED_ENGINES) {
    const replica = leaders[engine];
    if (replica !== null) faults.push({ verb: 'lead', replica, engine });
  }
  for (const { between, cut, delay_ms: delayMs, loss_percent: lossPercent } of links) {
    const sides = { replicas: [between[0]], others: [between[1]] };
    if (cut) faults.push({ verb: 'partition', ...sides });
    if (delayMs > 0) faults.push({ verb: 'delay', ...sides, amount: delayMs });
    if (lossPercent > 0) faults.push({ verb: 'drop', ...sides, amount: lossPercent });
  }
  for (const { clock_offset_ms: offsetMs, name, state } of replicas) {
    if (offsetMs !== 0) faults.push({ verb: 'clock', replicas: [name], seconds: offsetMs / 1000 });
    const verb = CAUSES[state];
    if (verb !== undefined) faults.push({ verb, replicas: [name] });
  }
  return faults.map(formatFault);
}

/** The lab's event history: faults, their effects, and the availability of each engine. */
export class Timeline {
  readonly #clock: LabClock;
  #entries: TimelineEntry[] = [];
  #setup: readonly string[] = [];
  /** The faults of the timeline that was last replayed, also those that a stop has left out. Newer ones follow them. */
  #replayed: SavedTimeline['faults'] = [];
  #faults: { readonly atMs: number; readonly fault: string }[] = [];
  /** The anomalies entered since the last fault. */
  readonly #anomalies = new Set<string>();
  readonly #writable: Record<Engine, number[]> = { raft: [], semisync: [], causal: [], lww: [] };
  #samples = 0;

  constructor(clock: LabClock) {
    this.#clock = clock;
  }

  get entries(): readonly TimelineEntry[] {
    return this.#entries;
  }

  /** The number of faults that `save` returns. */
  get recorded(): number {
    return this.#replayed.length + this.#faults.length;
  }

  get availability(): AvailabilityDocument {
    return { until_ms: (this.#samples + 1) * SAMPLE_MS, interval_ms: SAMPLE_MS, writable: this.#writable };
  }

  add(entry: Omit<TimelineEntry, 'at_ms'>, atMs = this.#clock.nowMs()): void {
    const entries = [...this.#entries, { at_ms: atMs, ...entry }];
    this.#entries = entries.sort((one, other) => one.at_ms - other.at_ms).slice(-ENTRIES_MAX);
  }

  /** Enters and records a fault that was injected at `atMs` into a cluster in the state `before`. */
  addFault(fault: string, atMs: number, before: ClusterDocument): void {
    if (this.recorded === 0) this.#setup = setupOf(before);
    if (this.recorded < SAVED_FAULTS_MAX) this.#faults.push({ atMs, fault });
    this.addReplayedFault(fault, atMs);
  }

  /** Enters a fault that the recording has already. */
  addReplayedFault(fault: string, atMs: number): void {
    this.#anomalies.clear();
    this.add({ kind: 'fault', text: fault }, atMs);
  }

  /** Enters the first anomaly of each kind after a fault. */
  addProof({ anomaly, engine }: ProofDocument): void {
    const text = `${engine}: ${anomaly}`;
    if (!this.#anomalies.has(text)) this.add({ kind: 'anomaly', engine, text });
    this.#anomalies.add(text);
  }

  /** Samples the number of writable replicas, also for the intervals that a late timer has skipped. */
  sample(writable: (engine: Engine) => number): void {
    const due = Math.floor(this.#clock.nowMs() / SAMPLE_MS);
    const count = this.#writable.raft.length === 0 ? 1 : Math.min(due - this.#samples, SAMPLES_MAX);
    this.#samples = due;
    for (const engine of ENGINES) {
      const added = Array.from({ length: count }, () => writable(engine));
      this.#writable[engine] = [...this.#writable[engine], ...added].slice(-SAMPLES_MAX);
    }
  }

  save(): SavedTimeline {
    const faults = this.#faults.toSorted((one, other) => one.atMs - other.atMs);
    const startMs = (faults[0]?.atMs ?? 0) - LEAD_IN_MS - (this.#replayed.at(-1)?.at_ms ?? 0);
    const added = faults.map(({ atMs, fault }) => ({ at_ms: atMs - startMs, fault }));
    return { setup: this.#setup, faults: [...this.#replayed, ...added] };
  }

  /** Replaces the recording. */
  load({ faults, setup }: SavedTimeline): void {
    this.#setup = setup;
    this.#replayed = faults;
    this.#faults = [];
  }

  /** Forgets the entries and samples, but not the recording. */
  clear(): void {
    this.#entries = [];
    this.#anomalies.clear();
    for (const engine of ENGINES) this.#writable[engine] = [];
  }
}
