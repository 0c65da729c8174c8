import { assertDefined } from '../../base/assert.js';
import { checkCausal } from '../check/causal/check.js';
import { checkLinearizable } from '../check/check.js';
import { explainViolation } from '../check/explain.js';
import { createModel } from '../check/model.js';
import { completionOf, type Operation } from '../check/operation.js';
import { quote } from '../check/quote.js';
import type { Anomaly, Engine, OperationDocument, ProofDocument } from './documents.js';

/** Search steps per key: far more than a history of the lab needs, and still only tens of milliseconds. */
const BUDGET_STEPS = 500_000;
const VALUE_CHARS_MAX = 40;
const REGISTER = createModel('register');

/** The lab's time, in microseconds since its start. No two readings are equal, so they order all calls and returns. */
export class LabClock {
  readonly #startMs = performance.now();
  #lastUs = 0;

  nowUs(): number {
    this.#lastUs = Math.max(this.#lastUs + 1, Math.round((performance.now() - this.#startMs) * 1000));
    return this.#lastUs;
  }

  nowMs(): number {
    return Math.round(this.nowUs() / 1000);
  }
}

export interface RecordedOperation extends Operation {
  readonly client: string;
  readonly replica: string;
  readonly kind: 'put' | 'get';
  readonly outcome: 'ok' | 'failed' | 'unknown';
  /** Set for a read after all replicas were seen to agree, whose result is therefore permanent. */
  readonly isFinal?: boolean;
}

export type Invocation = Omit<RecordedOperation, 'call' | 'return' | 'outcome'>;
/** Records the outcome of an operation and, for a read, its value. */
export type Completion = (outcome: RecordedOperation['outcome'], value: string | null) => RecordedOperation;

/**
 * The operations on a set of keys that start absent and that no other history uses, so that the history can be checked
 * on its own and then forgotten. A write in flight or with an unknown outcome may take effect at any later time (rule
 * H2), which makes every intermediate verdict sound.
 */
export class History {
  readonly #engine: Engine;
  readonly #clock: LabClock;
  readonly #operations = new Set<RecordedOperation>();
  readonly #proofs = new Map<'linearizable' | 'lost update' | 'causal', ProofDocument>();
  #isChecked = true;
  #inFlight = 0;
  #isUndecided = false;

  constructor(engine: Engine, clock: LabClock) {
    this.#engine = engine;
    this.#clock = clock;
  }

  get inFlight(): number {
    return this.#inFlight;
  }

  /** Whether the last check ran out of budget, which must not count as a pass (rule H1). */
  get isUndecided(): boolean {
    return this.#isUndecided;
  }

  get proofs(): readonly ProofDocument[] {
    return [...this.#proofs.values()];
  }

  /** Records a call. Must precede the request. */
  invoke(invocation: Invocation): Completion {
    const open: RecordedOperation = { ...invocation, call: this.#clock.nowUs(), return: null, outcome: 'unknown' };
    this.#operations.add(open);
    this.#inFlight++;
    return (outcome, value) => {
      const completed = { ...open, value, return: this.#clock.nowUs(), outcome };
      this.#operations.delete(open);
      if (completionOf(completed) !== 'silent') this.#operations.add(completed);
      this.#inFlight--;
      this.#isChecked = false;
      return completed;
    };
  }

  /** Checks the history so far, and returns the proofs that are new. Each property is refuted at most once. */
  check(): readonly ProofDocument[] {
    if (this.#isChecked) return [];
    this.#isChecked = true;
    this.#isUndecided = false;
    const all = [...this.#operations];
    const read = new Set(all.flatMap(({ kind, value }) => (kind === 'get' ? [value] : [])));
    // An open write that nobody has read can be taken never to happen; without such writes the search stays linear.
    const operations = all.filter((each) => completionOf(each) !== 'open' || read.has(each.value));
    const checks = {
      linearizable: () => this.#checkLinearizable(operations),
      // Without the other reads, the only possible violation is a write that is missing from the final state.
      'lost update': () =>
        this.#checkLinearizable(operations.filter((each) => each.kind === 'put' || each.isFinal === true)),
      causal: () => this.#checkCausal(operations),
    };
    return (['linearizable', 'lost update', 'causal'] as const).flatMap((name) => {
      const proof = this.#proofs.has(name) ? null : checks[name]();
      if (proof === null) return [];
      const isNew = !this.proofs.some(
        ({ anomaly, property }) => anomaly === proof.anomaly && property === proof.property,
      );
      this.#proofs.set(name, proof);
      return isNew ? [proof] : [];
    });
  }

  #checkLinearizable(operations: readonly RecordedOperation[]): ProofDocument | null {
    const { verdict, violation } = checkLinearizable(operations, REGISTER, { budget: BUDGET_STEPS });
    this.#isUndecided ||= verdict === 'unknown';
    if (violation === null) return null;
    const explanation = explainViolation(violation, REGISTER);
    const shown = explanation.witnesses.map(({ operation }) => operation as RecordedOperation);
    const culprit = explanation.culprit as RecordedOperation;
    return {
      engine: this.#engine,
      property: 'linearizable',
      ...explainRead(culprit, shown, operations),
      operations: shown.map(operationDocument),
      culprit: shown.indexOf(culprit),
    };
  }

  #checkCausal(operations: readonly RecordedOperation[]): ProofDocument | null {
    const { verdict, violation } = checkCausal(operations);
    this.#isUndecided ||= verdict === 'unknown';
    if (violation === null) return null;
    return {
      engine: this.#engine,
      property: 'causal',
      anomaly: violation.pattern === 'ThinAirRead' ? 'unwritten value' : 'causality violation',
      sentences: violation.sentences,
      operations: (violation.operations as readonly RecordedOperation[]).map(operationDocument),
      culprit: violation.operations.indexOf(violation.culprit),
    };
  }
}

/** Names the anomaly of a read that cannot be linearized, and argues it from the shown operations. */
function explainRead(
  culprit: RecordedOperation,
  shown: readonly RecordedOperation[],
  all: readonly RecordedOperation[],
): { readonly anomaly: Anomaly; readonly sentences: readonly string[] } {
  const number = (operation: RecordedOperation): string => `[${shown.indexOf(operation) + 1}]`;
  const { value } = culprit;
  const result = `${number(culprit)} ${value === null ? 'found the key absent' : `read ${quote(value, VALUE_CHARS_MAX)}`}`;
  if (value !== null && !all.some((each) => each.kind === 'put' && each.key === culprit.key && each.value === value)) {
    const sentences = [`${result}, which no recorded write can have stored.`, 'Has another client written this key?'];
    return { anomaly: 'unwritten value', sentences };
  }
  const newer = shown.findLast(
    (each) => each.outcome === 'ok' && each.value !== value && (each.return ?? Infinity) < culprit.call,
  );
  const conclusion = 'No order of these operations on a single copy of the key gives that result.';
  if (newer === undefined) return { anomaly: 'stale read', sentences: [`${result}.`, conclusion] };
  const newerValue = quote(newer.value, VALUE_CHARS_MAX);
  if (culprit.isFinal === true && newer.kind === 'put') {
    const sentences = [
      `${number(newer)} wrote ${newerValue} and was acknowledged.`,
      `After all replicas had converged, ${result}: the later write is lost.`,
    ];
    return { anomaly: 'lost update', sentences };
  }
  const before = `${number(newer)} had already ${newer.kind === 'put' ? 'written' : 'read'} ${newerValue}`;
  // Two reads that differ contradict each other only if the write of the second value cannot lie between them.
  const ended = shown.filter(
    (each) => each.kind === 'put' && each.outcome === 'ok' && (each.return ?? Infinity) < newer.call,
  );
  const isSettled = newer.kind === 'get' && ended.some((each) => each.value === value);
  const writes = `The ${ended.length === 1 ? 'write' : 'writes'} ${ended.map(number).join(' and ')}`;
  const why = isSettled ? [`${writes} had ended before ${number(newer)} began, so the key could not change back.`] : [];
  return { anomaly: 'stale read', sentences: [`${result}, although ${before}.`, ...why, conclusion] };
}

/** The proof that two replicas differ, from the local reads of one key at all replicas; null if they agree. */
export function divergenceProof(engine: Engine, reads: readonly RecordedOperation[]): ProofDocument | null {
  const other = reads.find(({ value }) => value !== reads[0]?.value);
  if (other === undefined) return null;
  const first = assertDefined(reads[0], 'there is a read');
  const holds = ({ replica, value }: RecordedOperation): string =>
    `${replica} ${value === null ? 'lacks the key' : `holds ${quote(value, VALUE_CHARS_MAX)}`}`;
  return {
    engine,
    property: 'converged',
    anomaly: 'divergence',
    sentences: [`No client writes this key any more, yet ${holds(first)} [1] and ${holds(other)} [2].`],
    operations: [first, other].map(operationDocument),
    culprit: 1,
  };
}

export function operationDocument(operation: RecordedOperation): OperationDocument {
  const { call, client, key, kind, outcome, replica, return: end, value } = operation;
  return {
    client,
    replica,
    kind,
    key,
    value,
    call_ms: call / 1000,
    return_ms: end === null ? null : end / 1000,
    outcome,
  };
}
