import { assert } from '../../../base/assert.js';
import { createPrng, type Prng } from '../../../base/prng.js';
import type { ReplicaId } from '../../../base/brand.js';
import type { Consistency } from '../../../replica/router.js';
import type { Operation, Outcome, Value } from '../../check/index.js';
import { chance, pick } from '../plan/random.js';
import type { ClientPlan } from '../plan/plan.js';
import { exponential } from '../world/chance.js';
import type { SimProcess, VirtualTime } from '../world/types.js';
import { certaintyAfter, certaintyOf, placeOf, worthRetrying, type Answer, type Place } from './answer.js';
import type { History } from './history.js';
import { commandOf, drawIntent, type Intent } from './intent.js';
import { SemisyncRouting } from './semisync/routing.js';
import type { OrderedRequest, Sender } from './wire.js';

export interface ClientStats {
  ok: number;
  /** The number of compare-and-sets that found another value, which is a definite result. */
  mismatch: number;
  failed: number;
  unknown: number;
  retries: number;
  duplicatesSent: number;
}

export interface ClientContext {
  readonly time: VirtualTime;
  readonly wire: Sender;
  readonly history: History;
  readonly stats: ClientStats;
  /** The replicas that currently take requests; never empty. */
  replicas(): readonly SimProcess[];
}

/** Limit on attempts per operation, so that every client terminates. */
const ATTEMPTS_MAX = 8;
const BACKOFF_MS = [2, 10, 40, 150] as const;

/** Read levels that may be stale. They stay out of the history and are checked when they are served. */
const UNCHECKED: readonly Consistency[] = ['stale', 'leader', 'follower', 'bounded'];

/** A client's operation in progress. */
interface Current {
  readonly intent: Intent;
  readonly call: number;
  readonly request: OrderedRequest;
  attempts: number;
  /** True once an attempt had an unknown outcome. After that, only a success gives certainty. */
  mayHaveHappened: boolean;
  /** The applied position of the responding replica. */
  place: Place | null;
}

/** A closed-loop client that runs one operation at a time and knows only its responses. */
export class Client {
  readonly #plan: ClientPlan;
  readonly #context: ClientContext;
  readonly #prng: Prng;
  readonly #number: number;
  readonly #known = new Map<string, Value>();
  readonly #isTwin: boolean;
  /** Counts abandoned operations. A client that has lost track of a request needs a new id (rule H2). */
  #generation = 0;
  #seq = 0;
  #done = 0;
  #last: ReplicaId | null = null;
  /** The client's routing and session state for semisync; null for other engines. */
  readonly #routing: SemisyncRouting | null;
  #current: Current | null = null;
  #draining = false;

  /** `isTwin` marks a client that shares its id with another. */
  constructor(plan: ClientPlan, number: number, isTwin: boolean, context: ClientContext) {
    this.#plan = plan;
    this.#number = number;
    this.#isTwin = isTwin;
    this.#context = context;
    this.#prng = createPrng(plan.seed);
    this.#routing = plan.semisync === undefined ? null : new SemisyncRouting(plan.semisync);
  }

  /** True if the client has finished and has no operation in flight. */
  get ended(): boolean {
    return this.#current === null && (this.#draining || this.#done >= this.#plan.operations);
  }

  start(): void {
    this.#think();
  }

  /** Lets the current operation finish, and starts no other. */
  drain(): void {
    this.#draining = true;
  }

  #think(): void {
    this.#context.time.after(this.#plan.thinkMeanMs * exponential(this.#prng), () => this.#begin());
  }

  #begin(): void {
    if (this.#draining || this.#done >= this.#plan.operations) return;
    assert(this.#current === null, 'one operation at a time');
    this.#done++;
    const unique = `${this.#number}.${this.#done};`;
    const intent = drawIntent(this.#prng, this.#plan, unique, this.#known, !(this.#isTwin && this.#generation === 0));
    this.#current = {
      intent,
      call: this.#context.history.tick(),
      request: this.#requestOf(intent),
      attempts: 0,
      mayHaveHappened: false,
      place: null,
    };
    this.#attempt(this.#current);
  }

  #requestOf(intent: Intent): OrderedRequest {
    if (intent.kind === 'get') {
      const request: OrderedRequest = { type: 'read', key: intent.key, consistency: intent.consistency };
      return this.#routing === null ? request : this.#routing.withReadOptions(request);
    }
    const session = this.#plan.session ? { clientId: this.#sessionId, seq: ++this.#seq } : null;
    return { type: 'write', command: commandOf(intent, session) };
  }

  /** The current client id. Only the first one is shared with a twin. */
  get #sessionId(): string {
    return this.#generation === 0 ? this.#plan.id : `${this.#number}.${this.#generation}`;
  }

  #attempt(current: Current): void {
    current.attempts++;
    const { hedge, session, timeoutMs } = this.#plan;
    const { time, wire } = this.#context;
    const replicas = this.#route(current.request);
    const twice = (session || current.request.type === 'read') && chance(this.#prng, hedge);
    const targets = replicas.slice(0, twice ? 2 : 1);
    if (targets.length > 1) this.#context.stats.duplicatesSent++;
    let waiting = targets.length;
    let uncertain = false;
    const stops: (() => void)[] = [];
    const end = (answer: Answer, from: ReplicaId | null): void => {
      for (const stop of stops) stop();
      this.#onAnswer(current, answer, from);
    };
    stops.push(time.after(timeoutMs, () => end({ type: 'timeout' }, null)));
    for (const target of targets) {
      const stop = wire.send(target, current.request, (answer, from) => {
        waiting--;
        uncertain ||= certaintyOf(answer) === 'unknown';
        // A refusal of one hedged request says nothing about the other, so wait for that too.
        if (certaintyOf(answer) !== 'done' && waiting > 0) return;
        end(uncertain && certaintyOf(answer) !== 'done' ? { type: 'lost' } : answer, from);
      });
      stops.push(stop);
    }
  }

  /** Picks a target, usually the replica that responded last, and a second one for a hedged request. */
  #route(request: OrderedRequest): SimProcess[] {
    const all = [...this.#context.replicas()];
    const isLoyal = chance(this.#prng, this.#plan.loyalty) && this.#routing?.isFollowerRead(request) !== true;
    const first = isLoyal ? all.find(({ id }) => id === this.#last) : undefined;
    const chosen = this.#routing?.choose(request, all) ?? first ?? pick(this.#prng, all);
    const others = all.filter((each) => each !== chosen);
    return others.length === 0 ? [chosen] : [chosen, pick(this.#prng, others)];
  }

  #onAnswer(current: Current, answer: Answer, from: ReplicaId | null): void {
    if (this.#current !== current) return;
    const certainty = certaintyAfter(answer, current.mayHaveHappened);
    this.#last = certaintyOf(answer) === 'done' ? from : null;
    this.#routing?.onAnswer(current.request, answer, from);
    if (certainty === 'done') return this.#finish(current, answer);
    const isRead = current.intent.kind === 'get';
    if (certainty === 'unknown' && !isRead) current.mayHaveHappened = true;
    if (this.#mayRetry(current, answer)) {
      this.#context.stats.retries++;
      this.#context.time.after(pick(this.#prng, BACKOFF_MS), () => this.#attempt(current));
      return;
    }
    if (certainty === 'unknown' && !isRead) this.#abandon(current);
    else this.#end(current, 'failed', current.intent.kind === 'get' ? null : valueOf(current.intent));
  }

  #mayRetry(current: Current, answer: Answer): boolean {
    if (current.attempts >= ATTEMPTS_MAX || !worthRetrying(answer)) return false;
    if (!current.mayHaveHappened) return !this.#draining && current.attempts < BACKOFF_MS.length;
    // Without a session a second attempt could take effect as well (rule F6).
    return this.#plan.session && chance(this.#prng, this.#plan.retry);
  }

  #abandon(current: Current): void {
    this.#record(current, 'unknown', valueOf(current.intent), null);
    this.#generation++;
    this.#seq = 0;
    this.#next();
  }

  #finish(current: Current, answer: Answer): void {
    const { intent } = current;
    const { history } = this.#context;
    current.place = placeOf(answer);
    if (answer.type === 'read') {
      this.#known.set(intent.key, answer.value);
      this.#end(current, 'ok', answer.value);
      return;
    }
    assert(answer.type === 'written', 'a successful response is a read or a write');
    const { integer, status } = answer;
    if (intent.kind === 'increment') {
      this.#context.stats.ok++;
      const { call, place } = current;
      const end = history.tick();
      history.pushIncrement({ client: this.#name, key: intent.key, call, return: end, sum: integer }, place);
      this.#next();
      return;
    }
    if (status === 'unmet') {
      this.#known.delete(intent.key);
      this.#end(current, 'mismatch', valueOf(intent));
      return;
    }
    this.#learn(intent, status === 'absent');
    this.#end(current, 'ok', valueOf(intent), intent.kind === 'delete' ? status === 'deleted' : undefined);
  }

  #learn(intent: Intent, wasAbsent: boolean): void {
    if (intent.kind === 'put' || intent.kind === 'cas') this.#known.set(intent.key, intent.value);
    else if (intent.kind === 'delete') this.#known.set(intent.key, null);
    else if (intent.kind === 'append' && !wasAbsent) {
      const before = this.#known.get(intent.key);
      if (before !== undefined) this.#known.set(intent.key, (before ?? '') + intent.value);
    }
  }

  #end(current: Current, outcome: Outcome, value: Value, existed?: boolean): void {
    this.#record(current, outcome, value, this.#context.history.tick(), existed);
    this.#next();
  }

  #record(current: Current, outcome: Outcome, value: Value, end: number | null, existed?: boolean): void {
    const { history, stats } = this.#context;
    stats[outcome]++;
    const { call, intent } = current;
    if (intent.kind === 'increment') {
      if (outcome === 'unknown') {
        history.increments.push({ client: this.#name, key: intent.key, call, return: null, sum: null });
      }
      return;
    }
    if (intent.kind === 'get' && UNCHECKED.includes(intent.consistency)) return;
    const operation: Operation = {
      client: this.#name,
      kind: intent.kind,
      key: intent.key,
      value,
      call,
      return: end,
      outcome,
    };
    const expected = intent.kind === 'cas' ? { expected: intent.expected } : {};
    history.push({ ...operation, ...expected, ...(existed === undefined ? {} : { existed }) }, current.place);
  }

  get #name(): string {
    return `${this.#number}.${this.#generation}`;
  }

  #next(): void {
    this.#current = null;
    this.#think();
  }
}

function valueOf(intent: Intent): Value {
  return intent.kind === 'put' || intent.kind === 'append' || intent.kind === 'cas' ? intent.value : null;
}
