import { setTimeout as sleep } from 'node:timers/promises';
import { assertDefined } from '../../base/assert.js';
import { KvorumError, toKvorumError } from '../../base/errors/error.js';
import { quote } from '../check/quote.js';
import { RecordingClient, type Attempt } from './client.js';
import { compareReplicas, engineOf } from './convergence.js';
import {
  ORDERED_ENGINES,
  type ClusterDocument,
  type ObservationDocument,
  type ProofDocument,
  type RunDocument,
  type StepDocument,
} from './documents.js';
import { parseFault } from './faults.js';
import { History, type LabClock } from './history.js';
import { bodyOf, type Send } from './requests.js';
import { retry } from './retry.js';
import { unmetNeed, type Action, type CountAction, type GetAction, type PutAction, type Scenario } from './scenario.js';
import type { LabKeyspace } from './topology.js';

/**
 * How long an expectation may take to come true. Generous, since the machine may be busy; a pass never waits for it.
 */
const PATIENCE_MS = 60_000;
/** How long a read is left waiting before the fault of its `meanwhile`. */
const MEANWHILE_MS = 700;

/** The parts of the lab that a scenario uses. */
export interface Stage {
  readonly clock: LabClock;
  readonly send: Send;
  cluster(): ClusterDocument;
  /** Applies a fault and returns its resolved text. */
  apply(fault: string): Promise<string>;
  /** Forgets the timeline and the verdicts. */
  clear(): void;
}

interface Step {
  readonly expect: string;
  state: StepDocument['state'];
  readonly observations: ObservationDocument[];
}

type Observed = string | { readonly text: string; readonly proof: ProofDocument };

/** Throws bad_request or unknown_replica if a scenario names what the cluster lacks, before any fault is applied. */
export function checkScenario(scenario: Scenario, { replicas }: ClusterDocument): void {
  const need = unmetNeed(scenario, replicas);
  if (need !== null) throw new KvorumError('bad_request', `The scenario ${need}`);
  const targets = { replicas, leader: replicas[0]?.name ?? null };
  for (const fault of scenario.setup ?? []) parseFault(fault, targets);
  for (const action of scenario.steps.flatMap(({ actions }) => actions)) {
    if ('do' in action) parseFault(action.do, targets);
    if ('meanwhile' in action) parseFault(action.meanwhile, targets);
    const named = 'at' in action ? action.at : 'repaired' in action ? action.repaired : null;
    if (named !== null && !replicas.some(({ name }) => name === named)) {
      throw new KvorumError('unknown_replica', `There is no replica ${JSON.stringify(named)}`);
    }
  }
}

/** One run of a scenario. Its requests form histories of their own, on keys that no other run uses. */
export class ScenarioRun {
  /** Resolves when the run has passed, failed or been stopped. */
  readonly ended: Promise<void>;
  readonly #id: number;
  readonly #scenario: Scenario;
  readonly #stage: Stage;
  readonly #steps: readonly Step[];
  readonly #stopping = new AbortController();
  readonly #histories = new Map<LabKeyspace, History>();
  readonly #clients = new Map<string, RecordingClient>();
  /** The context of the siblings that a client has last read, by client and key. */
  readonly #contexts = new Map<string, string>();
  /** The lowest latency of each `put`, by key. A busy machine distorts it less than the median. */
  readonly #latenciesMs = new Map<string, number>();
  #state: RunDocument['state'] = 'preparing';
  #error: string | null = null;
  #startMs = 0;
  /** The time of the latest fault. */
  #faultMs = performance.now();

  /** `readingMs` is the pause between the announcement of a step and its actions. */
  constructor(id: number, scenario: Scenario, stage: Stage, readingMs: number) {
    this.#id = id;
    this.#scenario = scenario;
    this.#stage = stage;
    this.#steps = scenario.steps.map(({ expect }) => ({ expect, state: 'waiting', observations: [] }));
    this.ended = this.#run(readingMs);
  }

  get isActive(): boolean {
    return this.#state === 'preparing' || this.#state === 'running';
  }

  stop(): void {
    if (!this.isActive) return;
    this.#state = 'stopped';
    for (const step of this.#steps) if (step.state === 'running') step.state = 'waiting';
    this.#stopping.abort();
  }

  document(): RunDocument {
    return { id: this.#id, title: this.#scenario.title, state: this.#state, error: this.#error, steps: this.#steps };
  }

  async #run(readingMs: number): Promise<void> {
    const { signal } = this.#stopping;
    try {
      await this.#prepare();
      for (const [at, step] of this.#steps.entries()) {
        signal.throwIfAborted();
        this.#state = 'running';
        step.state = 'running';
        await sleep(readingMs, undefined, { signal });
        if (at === 0) this.#startMs = performance.now();
        for (const action of this.#scenario.steps[at]?.actions ?? []) {
          const observed = await this.#act(action);
          signal.throwIfAborted();
          const { proof = null, text } = typeof observed === 'string' ? { text: observed } : observed;
          step.observations.push({ text, as_expected: true, proof });
        }
        step.state = 'passed';
      }
      this.#state = 'passed';
    } catch (error) {
      if (!signal.aborted) this.#fail(toKvorumError(error));
    }
  }

  #fail({ extra, message }: KvorumError): void {
    const step = this.#steps.find(({ state }) => state === 'running');
    this.#state = 'failed';
    if (step === undefined) {
      this.#error = message;
      return;
    }
    step.state = 'failed';
    step.observations.push({
      text: message,
      as_expected: false,
      proof: (extra?.['proof'] ?? null) as ProofDocument | null,
    });
  }

  /** Brings the cluster into the state that every scenario starts from. */
  async #prepare(): Promise<void> {
    const stage = this.#stage;
    await stage.apply('repair');
    await this.#eventually(() => {
      const { leaders, replicas } = stage.cluster();
      const late = replicas.find(({ state }) => state !== 'running');
      if (late !== undefined) throw unexpected(`${late.name} is still ${late.state}: reset the lab`);
      const without = ORDERED_ENGINES.find((engine) => leaders[engine] === null);
      if (without !== undefined) throw unexpected(`${without} has no leader: reset the lab`);
    });
    for (const fault of this.#scenario.setup ?? []) await this.#eventually(() => stage.apply(fault));
    this.#stopping.signal.throwIfAborted();
    stage.clear();
  }

  #eventually<Result>(attempt: () => Result | Promise<Result>): Promise<Result> {
    return retry(attempt, PATIENCE_MS, this.#stopping.signal);
  }

  async #act(action: Action): Promise<Observed> {
    if ('put' in action) return this.#put(action);
    if ('get' in action)
      return action.meanwhile === undefined ? this.#get(action) : this.#getWhile(action, action.meanwhile);
    if ('count' in action) return this.#count(action);
    if ('agree' in action) return this.#agree(action.in, action.agree, action.on);
    if ('repaired' in action) return this.#awaitRepair(action.repaired);
    if ('leader' in action) return this.#awaitLeader(action);
    if ('verdict' in action) return this.#verdict(action);
    const waitMs = this.#startMs + (action.at_ms ?? 0) - performance.now();
    await sleep(Math.max(0, waitMs), undefined, { signal: this.#stopping.signal });
    this.#faultMs = performance.now();
    // A transfer or a quorum change needs the cluster's cooperation, which may take an election.
    const apply = (): Promise<string> => this.#stage.apply(action.do);
    return `$ ${await (/^\s*(lead|quorum)\b/.test(action.do) ? this.#eventually(apply) : apply())}`;
  }

  async #put(action: PutAction): Promise<string> {
    const { at, by = `a client of ${at}`, times, value } = action;
    const put = (key: string): Promise<Attempt> => {
      const context = this.#contexts.get(`${by} ${action.in} ${key}`);
      return this.#client(by, action.in).put(this.#history(action.in), at, key, value, context);
    };
    const what = times === undefined ? `${action.put} = ${quote(value)}` : `${times} keys`;
    const result = await this.#request(action, action.put, put, () => undefined);
    const text = `${action.in}: ${by} writes ${what}${action.by === undefined ? '' : ` at ${at}`}: ${result}`;
    if (action.slower_than === undefined) return text;
    const otherMs = this.#latenciesMs.get(action.slower_than);
    if (otherMs === undefined) throw unexpected(`No earlier put has written ${action.slower_than}`);
    const ownMs = this.#latenciesMs.get(action.put) ?? 0;
    const compared = `${text}; the fastest took ${duration(ownMs)}, and that of ${action.slower_than} ${duration(otherMs)}`;
    if (ownMs > otherMs) return compared;
    throw unexpected(compared);
  }

  async #count({ at, by, count: name, in: keyspace, times = 1 }: CountAction): Promise<string> {
    const who = by ?? `a client of ${at}`;
    const client = this.#client(who, keyspace);
    const key = this.#key(name);
    let total = '';
    for (let done = 0; done < times; done++) {
      total = await (keyspace === 'merge'
        ? this.#increment(client, at, key)
        : this.#readAndAdd(client, this.#history(keyspace), at, key));
    }
    const how = keyspace === 'merge' ? 'INCR' : 'GET and SET';
    return `${keyspace}: ${who} adds ${times} to ${name}${by === undefined ? '' : ` at ${at}`} with ${how}, and sees ${total}`;
  }

  /** Repeats only a refused increment: one with an unknown outcome could count twice. */
  async #increment(client: RecordingClient, at: string, key: string): Promise<string> {
    const reply = await this.#eventually(async () => {
      const attempt = await client.increment(at, key);
      if (attempt.error !== null && attempt.error.spec.retry !== 'outcome-unknown') throw attempt.error;
      return attempt;
    });
    return String(bodyOf(reply)['value']);
  }

  async #readAndAdd(client: RecordingClient, history: History, at: string, key: string): Promise<string> {
    const succeed = (send: () => Promise<Attempt>): Promise<Attempt> =>
      this.#eventually(async () => {
        const attempt = await send();
        if (attempt.error !== null) throw attempt.error;
        return attempt;
      });
    const { operation } = await succeed(() => client.get(history, at, key));
    const total = String(Number(operation.value) + 1);
    await succeed(() => client.put(history, at, key, total));
    return total;
  }

  async #get(action: GetAction): Promise<string> {
    const { at, by = `a client of ${at}`, returns, times } = action;
    const subject = `${action.in}: ${by} reads ${times === undefined ? action.get : `${times} keys`}${action.by === undefined ? '' : ` at ${at}`}`;
    let found = '';
    const get = (key: string): Promise<Attempt> => this.#client(by, action.in).get(this.#history(action.in), at, key);
    const result = await this.#request(action, action.get, get, (attempt) => {
      const { context } = attempt.body;
      if (typeof context === 'string') this.#contexts.set(`${by} ${action.in} ${attempt.operation.key}`, context);
      found = describeValues(valuesOf(attempt));
      const expected = returns === undefined ? found : describeValues([returns].flat());
      if (found !== expected) throw unexpected(`${subject}: ${found} instead of ${expected}`);
    });
    if (action.fails === true) return `${subject}: ${result}`;
    return `${subject}: ${times === undefined ? found : 'all are there'}`;
  }

  /**
   * Sends a request once if it is to fail, and otherwise until it succeeds and `judge` accepts it. Describes the
   * outcome.
   */
  async #request(
    action: PutAction | GetAction,
    name: string,
    send: (key: string) => Promise<Attempt>,
    judge: (attempt: Attempt) => void,
  ): Promise<string> {
    const { at, fails, in: keyspace, times } = action;
    if (fails === true) {
      const { error, operation } = await send(this.#key(name));
      if (error === null) throw unexpected(`${keyspace}: ${at} answered the request for ${name}, which was to fail`);
      return operation.outcome === 'failed' ? `refused (${error.code})` : `no result (${error.code})`;
    }
    const names = times === undefined ? [name] : Array.from({ length: times }, (_, count) => `${name}-${count + 1}`);
    const latenciesMs: number[] = [];
    for (const each of names) {
      const startMs = performance.now();
      await this.#eventually(async () => {
        const attempt = await send(this.#key(each));
        if (attempt.error !== null) throw unexpected(`${keyspace}: ${at} still answers ${attempt.error.message}`);
        judge(attempt);
      });
      latenciesMs.push(performance.now() - startMs);
    }
    const medianMs = latenciesMs.sort((one, other) => one - other)[latenciesMs.length >> 1] ?? 0;
    if ('put' in action) this.#latenciesMs.set(name, Math.min(...latenciesMs));
    return `acknowledged ${times === undefined ? 'after' : 'with a median latency of'} ${duration(medianMs)}`;
  }

  async #getWhile(action: GetAction, fault: string): Promise<string> {
    const startMs = performance.now();
    const reading = this.#get(action);
    const early = await Promise.race([reading, sleep(MEANWHILE_MS, null, { signal: this.#stopping.signal })]);
    if (early !== null) throw unexpected(`${early}, without waiting for: ${fault}`);
    const applied = await this.#stage.apply(fault);
    return `${await reading}, after waiting ${duration(performance.now() - startMs)} until "${applied}"`;
  }

  async #agree(keyspace: LabKeyspace, name: string, on: string | undefined): Promise<string> {
    const stage = this.#stage;
    const key = this.#key(name);
    const startMs = performance.now();
    const reads = await this.#eventually(async () => {
      const { missing, reads: all } = await compareReplicas(keyspace, [key], stage.cluster().replicas, stage);
      const found = new Set(all.map((read) => describeValues(valuesOf(read))));
      if (missing.length > 0) throw unexpected(`${keyspace}: ${missing.join(', ')} cannot be read`);
      if (found.size === 1 && (on === undefined || found.has(quote(on)))) return all;
      throw unexpected(`${keyspace}: the replicas hold ${name} = ${[...found].join(' or ')}`);
    });
    const tookMs = performance.now() - startMs;
    const first = assertDefined(reads[0], 'the replicas agree on a value');
    await this.#eventually(async () => {
      const auditor = this.#client('final read', keyspace);
      const { error } = await auditor.get(this.#history(keyspace), first.operation.replica, key, { isFinal: true });
      if (error !== null) throw error;
    });
    return `${keyspace}: all ${reads.length} replicas hold ${name} = ${describeValues(valuesOf(first))} after ${duration(tookMs)}`;
  }

  async #awaitRepair(replica: string): Promise<string> {
    await this.#eventually(() => {
      const { detail, state } = this.#stage.cluster().replicas.find(({ name }) => name === replica) ?? {};
      if (state !== 'running' || detail !== null) throw unexpected(`${replica} is not repaired: ${detail ?? state}`);
    });
    return `${replica} is whole ${duration(performance.now() - this.#faultMs)} after the last fault`;
  }

  async #awaitLeader({ leader: engine, not = [] }: Extract<Action, { leader: unknown }>): Promise<string> {
    const startMs = performance.now();
    const name = await this.#eventually(() => {
      const leader = this.#stage.cluster().leaders[engine];
      if (leader !== null && !not.includes(leader)) return leader;
      throw unexpected(`${engine}: ${leader === null ? 'there is no leader' : `${leader} still leads`}`);
    });
    const tookMs = performance.now() - startMs;
    return `${engine}: ${name} leads${tookMs < 50 ? '' : ` after ${duration(tookMs)}`}`;
  }

  #verdict({ finds, in: engine, verdict: property }: Extract<Action, { verdict: unknown }>): Observed {
    const history = this.#history(engine);
    history.check();
    const proofs = history.proofs.filter((proof) => proof.property === property);
    const subject = `${engine}: the checker finds the requests of this scenario`;
    const proof = proofs.find(({ anomaly }) => finds === undefined || anomaly === finds);
    if (proof !== undefined) {
      const text = `${subject} not ${property}: ${proof.anomaly}`;
      if (finds === undefined) throw new KvorumError('check_failed', text, { extra: { proof } });
      return { text, proof };
    }
    if (history.isUndecided) throw unexpected(`${engine}: the checker ran out of budget`);
    if (finds !== undefined) throw unexpected(`${engine}: the checker finds no ${finds}`);
    return `${subject} ${property}`;
  }

  #key(name: string): string {
    return `run-${this.#id}/${name}`;
  }

  #history(keyspace: LabKeyspace): History {
    const history = this.#histories.get(keyspace) ?? new History(engineOf(keyspace), this.#stage.clock);
    this.#histories.set(keyspace, history);
    return history;
  }

  #client(name: string, keyspace: LabKeyspace): RecordingClient {
    const client = this.#clients.get(`${name} ${keyspace}`) ?? new RecordingClient(name, keyspace, this.#stage.send);
    this.#clients.set(`${name} ${keyspace}`, client);
    return client;
  }
}

/** The siblings that a read returned, or else its one value. */
function valuesOf({ body: { siblings }, operation }: Attempt): readonly (string | null)[] {
  return Array.isArray(siblings)
    ? (siblings as { value: string | null }[]).map(({ value }) => value)
    : [operation.value];
}

function describeValues(values: readonly (string | null)[]): string {
  return values
    .map((value) => quote(value))
    .sort()
    .join(' and ');
}

function duration(milliseconds: number): string {
  return milliseconds < 1000 ? `${Math.round(milliseconds)} ms` : `${(milliseconds / 1000).toFixed(1)} s`;
}

function unexpected(text: string): KvorumError {
  return new KvorumError('check_failed', text);
}
