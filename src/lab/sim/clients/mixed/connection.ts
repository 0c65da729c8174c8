import { KvorumError } from '../../../../base/errors/error.js';
import type { Prng } from '../../../../base/prng.js';
import type { LockRange } from '../../../../client/lock-context.js';
import { keysOfCall, keysOfCommand } from '../../../../commands/command-keys.js';
import { areRenewals, joinsQueue, withQueuedKey } from '../../../../kv/locks.js';
import type { CallRequest, Command, CommandResult, Session } from '../../../../kv/types.js';
import { tagOf, type HistoryId, type Ledger } from '../../checks/mixed/ledger.js';
import type { MissingWrite } from '../../checks/mixed/lost-writes.js';
import { SessionCheck, type Past } from '../../checks/mixed/session.js';
import { chance, pick } from '../../plan/random.js';
import { Violation, type SimProcess } from '../../world/types.js';
import type { Words } from '../collection-calls.js';
import { callsOf } from '../transactions/requests.js';
import type { Cluster } from './cluster.js';
import type { Done, Failed, ReadLevel, MixedRequest, WriteTraits } from './messages.js';

const PAUSE_MS = 20;
const PAUSE_MS_MAX = 200;
/** The first attempt times out early, as in the real client when another replica is available. */
const FIRST_ATTEMPT_MS = 300;
/** The refusal of an option that merges only at a later level than its command. */
const AWAITS_LEVEL = /(?:merges from|NX needs) feature level/;
const CALL_MS = 2000;
/** The chance of staying with the replica that responded last. */
const LOYALTY = 0.3;

/** The non-retryable errors that a valid request may get. */
const EXPECTED: ReadonlySet<string> = new Set(['causal_history_lost', 'unknown_keyspace', 'compacted']);

type Write = Extract<MixedRequest, { readonly type: 'write' }>;

export interface CallOptions {
  /** The deadline for all attempts together. */
  readonly timeoutMs?: number | undefined;
  /** The replica to ask. By default any is used, and another one after a failure. */
  readonly at?: SimProcess;
}

/**
 * One client's session with the cluster. It carries the session token between replicas, retries what is safe to retry,
 * and checks every response against the session guarantees and the ledger of acknowledged writes. Calls reject with a
 * KvorumError.
 */
export class Connection {
  readonly name: string;
  /** The keyspace of a client that has its own. */
  readonly keyspace: string | undefined;
  /** True while the client is partitioned from all replicas. */
  isCutOff = false;
  /** The number of tokens that were discarded because their history was lost. */
  lostSessions = 0;
  readonly #cluster: Cluster;
  readonly #ledger: Ledger;
  readonly #prng: Prng;
  readonly #check: SessionCheck;
  /** Idle client ids, each with its last sequence number. */
  readonly #idle: Session[] = [];
  /** When each write was first called. A lease repeats its write in further calls, which may find it applied. */
  readonly #firstCallsMs = new WeakMap<Session, number>();
  /** The histories that have answered, by their text. */
  readonly #historyIds = new Map<string, HistoryId>();
  /** The session tokens. Concurrent calls leave several, until a response merges them. */
  #tokens: readonly string[] = [];
  #clientIds = 0;
  #listings = 0;
  #last: SimProcess | null = null;

  constructor(
    name: string,
    cluster: Cluster,
    prng: Prng,
    own?: { readonly keyspace: string; readonly ledger: Ledger },
  ) {
    this.name = name;
    this.#cluster = cluster;
    this.#prng = prng;
    this.keyspace = own?.keyspace;
    const ledger = (this.#ledger = own?.ledger ?? cluster.ledger);
    const isDropped = own === undefined ? cluster.isDropped : (): boolean => false;
    this.#check = new SessionCheck({ client: name, ledger, isDropped, isLost: cluster.lostWrites.isLost });
  }

  read(level: ReadLevel, keys: readonly string[], options: CallOptions = {}): Promise<Done> {
    return this.#call({ type: 'read', level, keys }, options);
  }

  /** Lists a prefix, forwards and in reverse by turns. */
  list(level: ReadLevel, prefix: string, options: CallOptions = {}): Promise<Done> {
    return this.#call({ type: 'list', level, prefix, reverse: this.#listings++ % 2 === 1 }, options);
  }

  /** Reads a part of a prefix from the latest state. */
  listRange(range: LockRange): Promise<Done> {
    return this.#call({ type: 'list', level: 'strong', ...range, reverse: range.reverse ?? false }, {});
  }

  /** Runs a read-only Redis command on the replica's own state, or on that of a holder of its partition. */
  query(words: Words, options: CallOptions = {}): Promise<Done> {
    return this.#call({ type: 'query', call: callsOf([words], false).list[0] as CallRequest }, options);
  }

  /** Writes, and rejects with `outcome_unknown` if that may have taken effect. */
  async write(
    command: Command,
    options: CallOptions & WriteTraits = {},
  ): Promise<Done & { readonly result: CommandResult }> {
    for (const each of command.operations) {
      if (each.op === 'delete' || (each.op === 'put' && each.ttlMs !== undefined)) this.#ledger.mayVanish(each.key);
    }
    const isNamed = this.#cluster.isOrdered && command.calls === undefined && !areRenewals(command.operations);
    const session = isNamed ? (command.session ?? this.nextSession()) : null;
    const { changes, histories } = options;
    if (session !== null && !this.#firstCallsMs.has(session)) this.#firstCallsMs.set(session, this.#cluster.nowMs);
    const done = await this.#call(
      { type: 'write', command: session === null ? command : { ...command, session }, changes, histories },
      options,
    );
    if (session !== null) this.#idle.push(session);
    return { ...done, result: done.result as CommandResult };
  }

  /** Retries `call` until it succeeds; meant for the final requests to a healed cluster. */
  async retryUntilDone<T>(call: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await call();
      } catch (error) {
        if (!(error instanceof KvorumError)) throw error;
        await this.#cluster.sleep(PAUSE_MS_MAX);
      }
    }
  }

  /** Throws Violation unless a valid request may get this error. */
  checkRefusal({ code, message, spec }: KvorumError): void {
    if (code === 'unsupported_operation' && this.#cluster.mayBeOldAt(this.#cluster.nowMs - CALL_MS)) return;
    if (code === 'checkpoint_corrupt' && this.#cluster.isLastingDamage(message)) return;
    if (code !== 'internal' && (spec.retry !== 'never' || EXPECTED.has(code))) return;
    throw new Violation('true-refusal', `${this.name} is answered ${code}: ${message}`);
  }

  /** The session for a write. It is used again once that write has succeeded. */
  nextSession(): Session {
    const { clientId, seq } = this.#idle.pop() ?? { clientId: `${this.name}.${++this.#clientIds}`, seq: 0 };
    return { clientId, seq: seq + 1 };
  }

  async #call(request: MixedRequest, { at, timeoutMs = CALL_MS }: CallOptions): Promise<Done> {
    const cluster = this.#cluster;
    const { clients } = cluster.statistics;
    const calledMs = cluster.nowMs;
    let isUnsettled = false;
    let to = at ?? this.#choose();
    for (let attempt = 0; ; attempt++) {
      const leftMs = calledMs + timeoutMs - cluster.nowMs;
      const attemptMs = Math.min(
        leftMs,
        cluster.attemptMs,
        at === undefined ? FIRST_ATTEMPT_MS * 2 ** attempt : leftMs,
      );
      const answer = await this.#attempt(to, request, attemptMs, calledMs);
      if (answer.type === 'done') {
        clients.ok++;
        return answer;
      }
      const { error } = answer;
      isUnsettled ||= request.type === 'write' && error.spec.retry === 'outcome-unknown';
      const pauseMs = Math.min(PAUSE_MS * 2 ** attempt, PAUSE_MS_MAX);
      const isOver = error.spec.retry === 'never' || cluster.nowMs + pauseMs >= calledMs + timeoutMs;
      if (isOver || (isUnsettled && !isRepeatable(request))) {
        clients[isUnsettled ? 'unknown' : 'failed']++;
        throw isUnsettled ? new KvorumError('outcome_unknown', error.message) : error;
      }
      clients.retries++;
      // Follow the leader hint, as the HTTP API does by forwarding.
      const leader = cluster.replicas.find(({ id }) => id === error.extra?.['leader'] && id !== to.id);
      await cluster.sleep(leader === undefined || attempt > 0 ? pauseMs : 0);
      to = leader ?? at ?? pick(this.#prng, cluster.replicas);
    }
  }

  #choose(): SimProcess {
    return this.#last !== null && chance(this.#prng, LOYALTY) ? this.#last : pick(this.#prng, this.#cluster.replicas);
  }

  async #attempt(to: SimProcess, request: MixedRequest, timeoutMs: number, calledMs: number): Promise<Done | Failed> {
    const cluster = this.#cluster;
    if (this.isCutOff) {
      await cluster.sleep(timeoutMs);
      return { type: 'failed', error: new KvorumError('cannot_connect') };
    }
    const keys = keysOf(request);
    const sent = this.#tokens;
    const past = this.#check.before(keys);
    const isStrong = request.type === 'read' && request.level === 'strong' && cluster.isOrdered;
    const checkStrong = isStrong ? this.#ledger.beforeStrongRead(keys) : null;
    const answer = await cluster.send(
      to,
      { ...request, keyspace: this.keyspace },
      sent.length === 0 ? null : sent.join(','),
      timeoutMs,
    );
    cluster.trace?.(this.name, `${to.id}: ${request.type} ${keys.join(' ')}: ${describe(answer)}`);
    cluster.guard(() => {
      if (answer.type === 'failed' && this.#isOfEndedLease(request, answer.error)) return;
      if (answer.type === 'failed') return this.#onFailed(past, keys, answer.error, calledMs);
      this.#historyIds.set(answer.historyText, answer.history);
      this.#last = to;
      this.#check.served(past, answer.history);
      this.#takeToken(sent, answer);
      if (request.type === 'write') return this.#onWritten(past, request, answer, calledMs);
      if (request.type === 'query') return;
      if (request.level === 'local' && [...past.floors.values()].some((floor) => floor > 0))
        cluster.statistics.mixed.sessionReads++;
      if (request.type === 'list') checkOrder([...answer.items.keys()], request.reverse);
      for (const key of new Set([...keys, ...answer.items.keys()])) {
        const shown = answer.items.get(key) ?? null;
        // The write of a queued key may never be acknowledged, and nothing else names that key.
        if (shown?.expires === true) this.#ledger.mayVanish(key);
        checkStrong?.(answer.history, key, shown);
        this.#check.read(past, answer.history, key, shown);
        if (shown !== null) this.#ledger.sighted(answer.history, key, shown);
      }
    });
    return answer;
  }

  /** Stores a response's token, which subsumes the tokens that its request carried. */
  #takeToken(sent: readonly string[], { history, token }: Done): void {
    const others = history === this.#check.history ? this.#tokens.filter((each) => !sent.includes(each)) : [];
    if (this.#check.enter(history)) this.#tokens = [...others, token];
  }

  /** Whether a write was refused for the history of a lease, which says nothing about the session. */
  #isOfEndedLease(request: MixedRequest, { code }: KvorumError): boolean {
    if (code !== 'causal_history_lost' || request.type !== 'write') return false;
    const named = request.histories?.split(',').flatMap((text) => this.#historyIds.get(text) ?? []) ?? [];
    return this.keyspace === undefined && named.some(this.#cluster.isDropped);
  }

  #onFailed(past: Past, keys: readonly string[], error: KvorumError, calledMs: number): void {
    if (error.code === 'unsupported_by_engine' && this.#cluster.mayAwaitMergeAt(calledMs)) return;
    if (
      error.code === 'unsupported_by_engine' &&
      AWAITS_LEVEL.test(error.message) &&
      this.#cluster.mayBeOldAt(calledMs)
    )
      return;
    if (error.code === 'crosses_partitions' && new Set(keys.map(tagOf)).size > 1) return;
    // A re-created keyspace does not know the client's sequence numbers.
    if (error.code !== 'session_evicted') this.checkRefusal(error);
    if (error.code !== 'causal_history_lost') return;
    const missing = (error.extra?.['missing'] ?? []) as readonly MissingWrite[];
    this.#check.refused(past, error.message, this.#cluster.isOrdered ? [] : missing);
    this.#cluster.statistics.mixed.historiesRefused++;
    this.lostSessions++;
    this.#tokens = [];
    this.#check.forget();
  }

  #onWritten(past: Past, request: Write, { history, result }: Done, lastCalledMs: number): void {
    const { session } = request.command;
    const calledMs = (session && this.#firstCallsMs.get(session)) ?? lastCalledMs;
    const ledger = this.#ledger;
    for (const { key, revision, value } of result === null ? [] : changesOf(request, result, history)) {
      if (joinsQueue(request.command.operations)) ledger.mayVanish(key);
      // Between two attempts, a concurrent call of the session may already have read this write.
      if (result?.duplicate === true) this.#check.saw(history, key, revision);
      else this.#check.wrote(past, history, key, revision);
      ledger.acknowledged(history, { key, revision, calledMs });
      if (value !== null) ledger.sighted(history, key, { revision, value });
    }
  }
}

/** False for a command with calls: its replies are not stored, so it has no client id and a retry would apply twice. */
function isRepeatable(request: MixedRequest): boolean {
  return request.type !== 'write' || request.command.calls === undefined;
}

function checkOrder(keys: readonly string[], reverse: boolean): void {
  const ascending = reverse ? keys.toReversed() : keys;
  if (ascending.every((key, at) => (ascending[at - 1] ?? '') < key)) return;
  throw new Violation('listing-order', `a ${reverse ? 'reverse' : 'forward'} listing has the keys ${keys.join(' ')}`);
}

function keysOf(request: MixedRequest): readonly string[] {
  if (request.type === 'list') return [];
  if (request.type === 'query') return keysOfCall(request.call);
  return request.type === 'read' ? request.keys : [...new Set(keysOfCommand(request.command))];
}

/** The changes that a command made. `value` is null for a delete or an unknown value. */
function changesOf(
  { changes, command }: Write,
  result: CommandResult,
  history: HistoryId,
): readonly { readonly key: string; readonly revision: number; readonly value: string | null }[] {
  const { held, operations, revision } = result;
  if (held === false) return [];
  if (command.calls !== undefined)
    return (changes?.(result, history) ?? [...new Set(keysOfCommand(command))]).map((key) => ({
      key,
      revision,
      value: null,
    }));
  return withQueuedKey(command.operations, operations[0]?.revision ?? 0).flatMap((operation, at) => {
    const { revision: changedAt = 0, status } = operations[at] ?? {};
    if (status !== 'created' && status !== 'replaced' && status !== 'deleted') return [];
    const value = operation.op === 'put' ? Buffer.from(operation.value).toString('latin1') : null;
    return { key: operation.key, revision: changedAt, value };
  });
}

function describe(answer: Done | Failed): string {
  if (answer.type === 'failed') return `${answer.error.code}: ${answer.error.message}`;
  const { history, items, result } = answer;
  const shown = [...items].map(([key, { revision, value }]) => `${key}=${value}@${revision}`);
  const written = result?.operations.map(({ revision, status }) => `${status}@${revision}`) ?? [];
  return `${[...shown, ...written].join(' ')} (history ${history})`;
}
