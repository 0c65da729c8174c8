import { randomInt } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { KvorumError } from '../../base/errors/error.js';
import { createPrng } from '../../base/prng.js';
import { systemScheduler } from '../../base/scheduler.js';
import type { Topology } from '../../config/topology.js';
import { LabCluster } from './cluster.js';
import {
  ENGINES,
  type ClusterDocument,
  type Engine,
  type LabDocument,
  type RunDocument,
  type SavedTimeline,
} from './documents.js';
import { formatFault, parseFault } from './faults.js';
import { LabClock } from './history.js';
import { Load } from './load.js';
import type { Send } from './requests.js';
import { Rounds } from './rounds.js';
import { checkScenario, ScenarioRun, type Stage } from './scenario-run.js';
import { replayOf, ShippedScenarios, type Scenario } from './scenario.js';
import { SAMPLE_MS, Timeline } from './timeline.js';
import { keyspaceName, labTopology, PortAllocator } from './topology.js';

/** The interval between two requests of the load, to the engines in turn: 67 requests a second in all. */
const REQUEST_MS = 15;
const AUDIT_MS = 1000;

export interface LabOptions {
  readonly topology: Topology;
  /** The port above which the replicas get theirs. */
  readonly port: number;
  readonly scenarioDirectory: string;
}

/** A cluster under a checked load, with its timeline and the scenario that runs on it. */
export class Lab implements Stage {
  readonly clock = new LabClock();
  readonly send: Send = (replica, request) => this.#cluster.send(replica, request);
  readonly scenarios: ShippedScenarios;
  readonly #topology: Topology;
  readonly #timeline = new Timeline(this.clock);
  readonly #engines: readonly { readonly engine: Engine; readonly rounds: Rounds; readonly load: Load }[];
  readonly #stopTimers: readonly (() => void)[];
  #cluster: LabCluster;
  #run: ScenarioRun | null = null;
  #runs = 0;
  #turn = 0;
  /** Whether the cluster has served since it was created. The load waits for that, so that it shows only faults. */
  #hasServed = false;
  /** Whether availability is sampled, which begins when every client has had its first write. */
  #isSampling = false;
  /** The latest reset, or the shutdown. */
  #renewed: Promise<void> = Promise.resolve();
  #isClosed = false;

  /** Starts the replicas, in a new temporary directory, without waiting for them. */
  static async start({ port, scenarioDirectory, topology }: LabOptions): Promise<Lab> {
    const directory = await mkdtemp(join(tmpdir(), 'kvorum-lab-'));
    try {
      return new Lab(await labTopology(topology, directory, new PortAllocator(port)), scenarioDirectory);
    } catch (error) {
      await rm(directory, { recursive: true, force: true });
      throw error;
    }
  }

  private constructor(topology: Topology, scenarioDirectory: string) {
    this.#topology = topology;
    const replicas = topology.replicas.map(({ id, region }) => ({ name: id, region }));
    this.scenarios = new ShippedScenarios(scenarioDirectory, replicas);
    const { clock, send } = this;
    const prng = createPrng(randomInt(2 ** 31));
    this.#engines = ENGINES.map((engine) => {
      const rounds = new Rounds({ engine, clock, send, onProof: (proof) => this.#timeline.addProof(proof) });
      return { engine, rounds, load: new Load({ engine, replicas: topology.local, rounds, send, prng }) };
    });
    this.#cluster = this.#newCluster();
    this.#stopTimers = [
      systemScheduler.every(REQUEST_MS, () => this.#step()),
      systemScheduler.every(SAMPLE_MS, () => this.#sample()),
      systemScheduler.every(AUDIT_MS, () => this.#audit()),
    ];
  }

  /** The temporary directory that holds all data of the lab. */
  get directory(): string {
    return this.#topology.dataDir;
  }

  cluster(): ClusterDocument {
    return this.#cluster.document();
  }

  document(): LabDocument {
    const cluster = this.cluster();
    const engines = this.#engines.map(({ engine, load, rounds }) => ({
      engine,
      keyspace: keyspaceName(engine),
      clients: load.document(cluster.replicas),
      ...rounds.document(),
    }));
    const { availability, entries: timeline, recorded } = this.#timeline;
    const run = this.#run?.document() ?? null;
    return { cluster, engines, availability, timeline, recorded, scenarios: this.scenarios.summaries, run };
  }

  async apply(text: string, isReplayed = false): Promise<string> {
    await this.#renewed;
    const before = this.cluster();
    const fault = parseFault(text, { replicas: before.replicas, leader: before.leaders.raft });
    const atMs = this.clock.nowMs();
    await this.#cluster.apply(fault);
    const applied = formatFault(fault);
    if (isReplayed) this.#timeline.addReplayedFault(applied, atMs);
    else this.#timeline.addFault(applied, atMs, before);
    return applied;
  }

  clear(): void {
    this.#timeline.load({ setup: [], faults: [] });
    this.#clearResults();
  }

  #clearResults(): void {
    if (this.#run?.isActive === false) this.#run = null;
    this.#timeline.clear();
    for (const { rounds } of this.#engines) rounds.clear();
  }

  saveTimeline(): SavedTimeline {
    return this.#timeline.save();
  }

  /** Begins a scenario. Throws `busy` while another one runs. */
  run(scenario: Scenario, readingMs: number, stage: Stage = this): RunDocument {
    if (this.#run?.isActive === true) {
      throw new KvorumError('busy', `"${this.#run.document().title}" is still running: wait for it, or stop it`);
    }
    checkScenario(scenario, this.cluster());
    this.#run = new ScenarioRun(++this.#runs, scenario, stage, readingMs);
    return this.#run.document();
  }

  /** Begins a replay. The whole timeline becomes the recording at once, so that a stop loses none of its faults. */
  replay(timeline: SavedTimeline): RunDocument {
    const run = this.run(replayOf(timeline), 0, {
      clock: this.clock,
      send: this.send,
      cluster: () => this.cluster(),
      apply: (fault) => this.apply(fault, true),
      clear: () => this.#clearResults(),
    });
    this.#timeline.load(timeline);
    return run;
  }

  /** Stops the running scenario. Its faults stay in force. */
  stopRun(): void {
    this.#run?.stop();
  }

  /** Replaces the cluster by an empty one: the way back after a majority was wiped. */
  reset(): Promise<void> {
    return this.#renew(() => {
      if (this.#isClosed) return;
      this.#hasServed = false;
      this.#isSampling = false;
      this.clear();
      for (const { load } of this.#engines) load.beginSessions();
      this.#cluster = this.#newCluster();
    });
  }

  /** Kills the replicas and deletes the lab's directory. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const stop of this.#stopTimers) stop();
    await this.#renew(() => undefined);
    await rm(this.directory, { recursive: true, force: true });
  }

  #renew(afterClosing: () => void): Promise<void> {
    this.stopRun();
    const renewed = this.#renewed.then(() => this.#cluster.close()).then(afterClosing);
    this.#renewed = renewed.catch(() => undefined);
    return renewed;
  }

  #newCluster(): LabCluster {
    const onEvent = this.#timeline.add.bind(this.#timeline);
    return new LabCluster({ topology: this.#topology, onEvent });
  }

  #step(): void {
    const { has_faults, leaders, replicas } = this.cluster();
    this.#hasServed ||= has_faults || (leaders.raft !== null && leaders.semisync !== null);
    if (this.#hasServed) void this.#engines[this.#turn++ % this.#engines.length]?.load.step(replicas);
  }

  #sample(): void {
    const { has_faults, replicas } = this.cluster();
    const writable = new Map<Engine, number>();
    for (const { engine, load, rounds } of this.#engines) {
      rounds.check();
      writable.set(engine, load.document(replicas).filter(({ write }) => write.state === 'ok').length);
    }
    this.#isSampling ||= has_faults || [...writable.values()].every((count) => count === replicas.length);
    if (this.#isSampling) this.#timeline.sample((engine) => writable.get(engine) ?? 0);
  }

  #audit(): void {
    const cluster = this.cluster();
    for (const { rounds } of this.#engines) void rounds.audit(cluster);
    void this.#listWriteQuorum(cluster);
  }

  /** Lists a change of the write quorum that the lab has not confirmed itself. */
  async #listWriteQuorum(before: ClusterDocument): Promise<void> {
    const followers = await this.#cluster.refreshWriteQuorum();
    if (followers !== null) this.#timeline.addFault(`quorum ${followers}`, this.clock.nowMs(), before);
  }
}
