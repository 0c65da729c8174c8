import t from 'tap';
import type { ErrorCode } from '../../../../src/base/errors/catalogue.js';
import { KvorumError } from '../../../../src/base/errors/error.js';
import { createPrng } from '../../../../src/base/prng.js';
import { RecordingClient } from '../../../../src/lab/live/client.js';
import type { ClusterDocument, ProofDocument, ReplicaState } from '../../../../src/lab/live/documents.js';
import { LabClock } from '../../../../src/lab/live/history.js';
import type { Reply, LabRequest } from '../../../../src/lab/live/requests.js';
import {
  CONVERGENCE_MS,
  FINISHED_ROUNDS_MAX,
  ROUND_MS,
  ROUND_OPERATIONS,
  Rounds,
  SETTLE_MS,
} from '../../../../src/lab/live/rounds.js';
import { exactly } from '../../../fixtures/patterns.js';

const NAMES = ['a', 'b'] as const;
type Name = (typeof NAMES)[number];

class SteppedClock extends LabClock {
  us = 0;

  override nowUs(): number {
    return ++this.us;
  }
}

/** Two fake replicas under a checker. The test decides what replicates, and which requests fail. */
class Bench {
  readonly clock = new SteppedClock();
  readonly stores = { a: new Map<string, string>(), b: new Map<string, string>() };
  readonly states: Record<Name, ReplicaState> = { a: 'running', b: 'running' };
  readonly rounds: Rounds;
  /** The writes that were answered with an error, each as a function that executes it nevertheless. */
  readonly withheld: (() => void)[] = [];
  isPartitioned = false;
  error: ErrorCode | null = null;
  readonly #clients: Readonly<Record<Name, RecordingClient>>;

  constructor() {
    const send = async (replica: string, request: LabRequest): Promise<Reply> => this.#serve(replica as Name, request);
    this.rounds = new Rounds({ engine: 'raft', clock: this.clock, send, onProof: () => undefined });
    this.#clients = { a: new RecordingClient('a', 'raft', send), b: new RecordingClient('b', 'raft', send) };
  }

  #serve(replica: Name, { body, method, path }: LabRequest): Reply {
    const key = decodeURIComponent(/kv\/([^?]+)/.exec(path)?.[1] ?? '');
    const stores = this.isPartitioned ? [this.stores[replica]] : Object.values(this.stores);
    const execute = (): void => {
      for (const store of stores) if (method === 'PUT') store.set(key, String(body?.['value']));
      for (const store of stores) if (method === 'DELETE') store.delete(key);
    };
    if (this.error !== null) {
      this.withheld.push(execute);
      return { body: {}, error: new KvorumError(this.error), session: null };
    }
    execute();
    const value = this.stores[replica].get(key);
    const isAbsent = method === 'GET' && value === undefined;
    return { body: { value }, error: isAbsent ? new KvorumError('key_not_found') : null, session: null };
  }

  async put(at: Name, key = 0): Promise<void> {
    await this.rounds.run(({ history, keys }, value) => this.#clients[at].put(history, at, keys[key] ?? '', value));
  }

  async get(at: Name, key = 0): Promise<void> {
    await this.rounds.run(({ history, keys }) => this.#clients[at].get(history, at, keys[key] ?? ''));
  }

  /** Fills the round with reads of its other key, so that the next round begins. */
  async finishRound(): Promise<void> {
    for (let count = 0; count < ROUND_OPERATIONS; count++) await this.get('a', 1);
  }

  async audit(afterMs = SETTLE_MS + 1): Promise<void> {
    this.clock.us += afterMs * 1000;
    const replicas = NAMES.map((name) => ({ name, state: this.states[name] }));
    await this.rounds.audit({ replicas, has_faults: this.isPartitioned } as unknown as ClusterDocument);
  }

  /** The statuses of linearizable, causal and converged. */
  get verdicts(): string {
    return Object.values(this.rounds.document().verdicts)
      .map(({ status }) => status)
      .join(' ');
  }

  proof(anomaly: ProofDocument['anomaly']): readonly string[] {
    const proof = this.rounds.document().proofs.find((each) => each.anomaly === anomaly);
    return (proof?.operations ?? []).map(
      ({ kind, replica, value }, at) => `${replica} ${kind} ${value}${at === proof?.culprit ? '!' : ''}`,
    );
  }
}

t.test('a stale read is proved by the operations that show it, and is still causal', async (t) => {
  const bench = new Bench();
  t.equal(bench.verdicts, 'pending pending pending', 'nothing holds before anything is checked');
  for (const at of ['a', 'b', 'a'] as const) await bench.put(at);
  await bench.get('b');
  t.equal(bench.verdicts, 'holds holds pending');
  bench.isPartitioned = true;
  await bench.put('a');
  await bench.get('b');
  t.equal(bench.verdicts, 'violated holds pending');
  t.strictSame(bench.proof('stale read'), ['a put 3', 'a put 5', 'b get 3!']);
  t.equal(bench.rounds.document().proofs[0]?.sentences[0], '[3] read "3", although [2] had already written "5".');
  bench.rounds.clear();
  t.equal(bench.verdicts, 'pending pending pending');
});

t.test('an effect without its cause violates causality', async (t) => {
  const bench = new Bench();
  bench.isPartitioned = true;
  await bench.put('a', 0);
  await bench.put('a', 1);
  bench.stores.b.set('round-1/y', '2');
  await bench.get('b', 1);
  await bench.get('b', 0);
  t.equal(bench.verdicts, 'violated violated pending');
  t.strictSame(bench.proof('causality violation'), ['a put 1', 'a put 2', 'b get 2', 'b get null!']);
});

t.test('a lost update is found by the final read, although no client read the key', async (t) => {
  const bench = new Bench();
  bench.isPartitioned = true;
  await bench.put('a');
  await bench.put('b');
  await bench.finishRound();
  await bench.audit(2 * CONVERGENCE_MS);
  t.equal(bench.verdicts, 'holds holds diverged', 'divergence during a fault is no violation');
  t.strictSame(bench.proof('divergence'), ['a get 1', 'b get 2!']);
  bench.isPartitioned = false;
  bench.stores.b.set('round-1/x', '1');
  await bench.audit();
  t.equal(bench.verdicts, 'violated holds holds');
  t.strictSame(bench.proof('lost update'), ['a put 1', 'b put 2', 'a get 1!']);
  t.strictSame(bench.proof('divergence'), []);
  t.strictSame([bench.rounds.size, bench.stores.a.size], [1, 0], 'the round and its keys are gone');
});

t.test('replicas that stay different without a fault violate convergence', async (t) => {
  const bench = new Bench();
  await bench.put('a');
  await bench.finishRound();
  bench.stores.b.clear();
  await bench.audit();
  t.equal(bench.verdicts, 'holds holds diverged');
  await bench.audit(CONVERGENCE_MS);
  t.equal(bench.verdicts, 'holds holds violated');
  t.strictSame(bench.proof('divergence'), ['a get 1', 'b get null!']);
});

t.test('a round that blocked clients keep short is compared in time', async (t) => {
  const bench = new Bench();
  for (let count = 0; count < 2; count++) await bench.finishRound();
  await bench.audit();
  t.equal(bench.verdicts, 'holds holds holds');
  bench.isPartitioned = true;
  await bench.put('a');
  await bench.audit(ROUND_MS);
  t.equal(bench.verdicts, 'holds holds pending', 'rounds from before the fault do not vouch for it');
  await bench.get('a');
  await bench.audit();
  t.equal(bench.verdicts, 'holds holds diverged');
});

t.test('a refused write must not take effect', async (t) => {
  const bench = new Bench();
  bench.error = 'no_leader';
  await bench.put('a');
  bench.error = null;
  bench.withheld.pop()?.();
  await bench.get('b');
  t.equal(bench.verdicts, 'violated violated pending');
  t.strictSame(bench.proof('unwritten value'), ['b get 1!']);
});

t.test('writes of unknown outcome raise no alarm on a single copy, whenever they take effect', async (t) => {
  const bench = new Bench();
  const prng = createPrng(7);
  for (let count = 0; count < 10 * ROUND_OPERATIONS; count++) {
    bench.error = prng.float() < 0.4 ? 'outcome_unknown' : null;
    const at = prng.float() < 0.5 ? 'a' : 'b';
    await (prng.float() < 0.5 ? bench.put(at, prng.between(0, 1)) : bench.get(at, prng.between(0, 1)));
    bench.error = null;
    if (prng.float() < 0.3) bench.withheld.splice(prng.between(0, bench.withheld.length), 1)[0]?.();
    if (count % 20 === 0) await bench.audit();
    bench.rounds.check();
  }
  t.equal(bench.verdicts, 'holds holds holds');
});

t.test('a write in flight may be read', async (t) => {
  const bench = new Bench();
  const answered = bench.put('a');
  t.strictSame(bench.rounds.document().operations, 0);
  await Promise.all([bench.get('b'), answered]);
  t.equal(bench.verdicts, 'holds holds pending');
});

t.test('memory stays bounded while a replica is down, and the verdict admits what was not compared', async (t) => {
  const bench = new Bench();
  bench.states.b = 'killed';
  for (let count = 0; count < FINISHED_ROUNDS_MAX + 4; count++) await bench.finishRound();
  await bench.audit();
  t.equal(bench.rounds.size, FINISHED_ROUNDS_MAX + 1);
  t.matchStrict(bench.rounds.document().verdicts.converged, { status: exactly('pending'), detail: /b cannot be read/ });
  bench.states.b = 'running';
  while (bench.rounds.size > 1) await bench.audit();
  t.matchStrict(bench.rounds.document().verdicts.converged, {
    status: exactly('holds'),
    detail: /120 rounds; 3 rounds could not be/,
  });
});
