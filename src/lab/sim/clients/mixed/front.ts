import { whenKeyspaceIsSettled } from '../../../../api/unknown-keyspace.js';
import type { ReplicaId, Revision } from '../../../../base/brand.js';
import type { Dot } from '../../../../base/dot.js';
import { KvorumError, toKvorumError } from '../../../../base/errors/error.js';
import { LIMITS } from '../../../../base/limits.js';
import { historyText } from '../../../../base/session-format.js';
import type { LockRange } from '../../../../client/lock-context.js';
import { keysOfCall, keysOfCommand } from '../../../../commands/command-keys.js';
import { holdersOf } from '../../../../replica/routing/keyspace-admin.js';
import type { Change } from '../../../../state-machine/index.js';
import { collectionLength } from '../../../../kv/collections/header.js';
import { afterPrefix } from '../../../../kv/prefix.js';
import type { CallRequest, Command, CommandResult, Item, KvReader, ScanOptions } from '../../../../kv/types.js';
import type { Consistency, Keyspace, RequestOptions } from '../../../../replica/router.js';
import { checkLeaseHistories } from '../../../../replica/routing/position/lease-history.js';
import { lineageOf } from '../../../../replica/routing/position/position.js';
import { runReadCall } from '../../../../replica/routing/read-call.js';
import { SessionScope } from '../../../../replica/routing/session/scope.js';
import {
  openWatch,
  watchedPartitions,
  type KeyspaceWatch,
  type WatchSink,
} from '../../../../replica/streams/watch/keyspace-watch.js';
import type { HistoryId, Shown } from '../../checks/mixed/ledger.js';
import type { WatchedChange } from '../../checks/mixed/watch.js';
import { MIXED_KEYSPACE } from '../../world/options.js';
import type { Served } from '../../world/served.js';
import type { Done, Failed, ReadLevel, MixedRequest, WatchMessage, WatchRequest } from './messages.js';
import { withDeadlines } from '../../../../replica/groups/leaderless/deadlines.js';

/** Interval of watch progress messages; shorter than in production because runs are short. */
const PROGRESS_MS = 500;

/** The consistency level names that every engine accepts. */
const LEVEL_NAMES: Readonly<Record<ReadLevel, string>> = { local: 'one', strong: 'quorum' };

export interface ApiFrontendOptions {
  readonly served: Served;
  readonly replicas: readonly ReplicaId[];
  /** True if the keyspace is created at run time. */
  readonly isCreated: boolean;
  readonly keyspace: string;
}

type Outcome = Pick<Done, 'items' | 'result' | 'reply'>;

/**
 * Stands in for the HTTP routes of one replica. It only translates requests for the keyspace, using the production
 * session tokens and watches.
 */
export class ApiFrontend {
  readonly #options: ApiFrontendOptions;

  constructor(options: ApiFrontendOptions) {
    this.#options = options;
  }

  /** The keyspace's history on this replica; null if the replica does not know the keyspace. */
  get history(): HistoryId | null {
    const { isCreated, keyspace, served } = this.#options;
    // No other keyspace is ever dropped.
    if (keyspace !== MIXED_KEYSPACE) return served.keyspace(keyspace) === undefined ? null : 0;
    return isCreated ? served.createdAt(MIXED_KEYSPACE) : 0;
  }

  serve(request: MixedRequest, token: string | null, reply: (answer: Done | Failed) => void): void {
    const { keyspace, served } = this.#options;
    const fail = (error: KvorumError): void => reply({ type: 'failed', error });
    whenKeyspaceIsSettled(served.router, keyspace, () => this.#serve(request, token, reply), fail);
  }

  #serve(request: MixedRequest, token: string | null, reply: (answer: Done | Failed) => void): void {
    const fail = (error: unknown): void => reply({ type: 'failed', error: toKvorumError(error) });
    const keyspace = this.#options.served.keyspace(this.#options.keyspace);
    const { history } = this;
    if (keyspace === undefined || history === null) return fail(new KvorumError('unknown_keyspace'));
    const { router } = this.#options.served;
    try {
      if (request.type === 'write') checkLeaseHistories(request.histories, keyspace);
    } catch (error) {
      return fail(error);
    }
    const session = new SessionScope(router.sessions, token);
    const served = { history, historyText: historyText(lineageOf(keyspace).history) };
    const done = (outcome: Outcome): void => reply({ type: 'done', ...served, token: session.header(), ...outcome });
    const call = { keyspace, session, options: session.optionsFor(keyspace) ?? {}, done, fail };
    if (request.type === 'write') write(call, request);
    else if (request.type === 'query') query(call, request.call);
    else read(call, request);
  }

  /** Opens a watch and returns a function that closes it. */
  watch(request: WatchRequest, send: (message: WatchMessage) => void): () => void {
    const { keyspace, served } = this.#options;
    const closing = new AbortController();
    const open = (): void => this.#watch(request, send, closing.signal);
    whenKeyspaceIsSettled(served.router, keyspace, open, (error) => send({ type: 'failed', error }));
    return () => closing.abort();
  }

  #watch(
    { filter, lastId, partition, partitions, state }: WatchRequest,
    send: (message: WatchMessage) => void,
    closing: AbortSignal,
  ): void {
    if (closing.aborted) return;
    const fail = (error: KvorumError): void => send({ type: 'failed', error });
    const { replicas, served } = this.#options;
    const { scheduler } = served;
    const keyspace = served.keyspace(this.#options.keyspace);
    const { history } = this;
    const onOpened = (watch: KeyspaceWatch): void => {
      if (closing.aborted || history === null) return;
      send({ type: 'opened', history, partitions: keyspace?.partitions?.groups.length ?? 1 });
      watch.start(sinkOf(send));
      closing.addEventListener(
        'abort',
        scheduler.every(PROGRESS_MS, () => watch.progress()),
      );
      closing.addEventListener('abort', () => watch.close());
    };
    if (keyspace === undefined) fail(new KvorumError('unknown_keyspace'));
    else {
      const onElsewhere = (groups: readonly Keyspace[]): void => fail(elsewhere(replicas, keyspace, groups));
      const options = { keyspace, filter, partition, partitions, state, after: lastId ?? undefined, scheduler };
      openWatch(options, { onOpened, onElsewhere, onError: fail });
    }
  }
}

function sinkOf(send: (message: WatchMessage) => void): WatchSink {
  const watched = (changes: readonly Change[]): readonly WatchedChange[] =>
    changes.map(({ hasExpired, item, key }) => ({
      key,
      shown: item && shownOf(item),
      ...(hasExpired && { hasExpired }),
    }));
  return {
    onChanges: (id, changes) =>
      send({ type: 'event', id, revision: changes[0]?.revision ?? 0, changes: watched(changes) }),
    onState: (id, changes, synced) => send({ type: 'state', id, changes: watched(changes), synced }),
    onProgress: (id, _revision, synced) => send({ type: 'progress', id, synced }),
    flush: () => true,
    onEnd: (error) => send({ type: 'failed', error }),
  };
}

/** The error for a watch that is not local. The real route redirects to a replica that holds all groups, if any. */
function elsewhere(replicas: readonly ReplicaId[], keyspace: Keyspace, groups: readonly Keyspace[]): KvorumError {
  const holds = (id: ReplicaId): boolean => groups.every((group) => holdersOf(group).includes(id));
  if (groups.length === 1 || replicas.some(holds)) return new KvorumError('not_member');
  return new KvorumError('crosses_partitions', undefined, { extra: watchedPartitions(keyspace, groups) });
}

interface Call {
  readonly keyspace: Keyspace;
  readonly session: SessionScope;
  readonly options: RequestOptions;
  readonly done: (outcome: Outcome) => void;
  readonly fail: (error: KvorumError) => void;
}

function write(
  { done, fail, keyspace, options, session }: Call,
  { author, command }: Extract<MixedRequest, { type: 'write' }>,
): void {
  const [key = ''] = keysOfCommand(command);
  const onResult = (_token: number, result: CommandResult): void => {
    session.observeWrite(keyspace, key, result);
    if (result.error === null) done({ items: new Map(), result });
    else fail(new KvorumError(result.error));
  };
  const onPut = (token: number, created: boolean, revision: Revision, dot?: Dot): void => {
    const operations = [{ status: created ? 'created' : 'replaced', previous: null, integer: null, revision } as const];
    onResult(token, { revision, operations, error: null, duplicate: false, ...(dot !== undefined && { dot }) });
  };
  keyspace.submit(
    forEngine(keyspace, command),
    { author, onPut, onResult, onError: (_token, error) => fail(error) },
    0,
    options,
  );
}

/** Converts TTLs to absolute times for a leaderless keyspace, as the receiving replica does. */
function forEngine({ leaderless }: Keyspace, command: Command): Command {
  return leaderless === null || leaderless.awaitsClocks?.() === true ? command : withDeadlines(command, leaderless);
}

function read(
  { done, fail, keyspace, options, session }: Call,
  request: Extract<MixedRequest, { type: 'read' | 'list' }>,
): void {
  const asked =
    request.type === 'read' ? { keys: request.keys } : { range: { ...rangeOf(request), reverse: request.reverse } };
  const onReadable = (_token: number, reader: KvReader): void => {
    const found = 'keys' in asked ? itemsOf(reader, asked.keys) : reader.scan(asked.range).items;
    session.observeReading(keyspace, reader, asked.keys ?? found.map(([key]) => key));
    done({ items: new Map(found.map(([key, item]) => [key, shownOf(item)])), result: null });
  };
  const waiter = { onReadable, onError: (_token: number, error: KvorumError) => fail(error) };
  keyspace.read(consistencyOf(keyspace, request.level), waiter, 0, { ...options, ...asked });
}

function query({ done, fail, keyspace, options }: Call, call: CallRequest): void {
  const onReadable = (_token: number, reader: KvReader, reply = runReadCall(reader, call, keyspace.limits)): void =>
    done({ items: new Map(), result: null, reply });
  const waiter = { onReadable, onError: (_token: number, error: KvorumError) => fail(error) };
  keyspace.read(consistencyOf(keyspace, 'local'), waiter, 0, { ...options, keys: keysOfCall(call), call });
}

function consistencyOf({ can }: Keyspace, level: ReadLevel): Consistency {
  const name = LEVEL_NAMES[level];
  return can.reads.get(name) ?? (can.aliases.get(name) as Consistency);
}

/** The scan of a prefix. One page suffices for the few keys that clients list. */
function rangeOf({ end, limit = LIMITS.scanKeys, prefix }: LockRange): ScanOptions {
  return { start: prefix, end: end ?? afterPrefix(prefix), limit, maxBytes: LIMITS.scanBytes };
}

function itemsOf(reader: KvReader, keys: readonly string[]): readonly (readonly [string, Item])[] {
  return keys.flatMap((key) => {
    const item = reader.get(key);
    return item === undefined ? [] : [[key, item] as const];
  });
}

function shownOf(item: Item): Shown {
  const { createRevision, end, expiresAtMs, modRevision, source, start, type, version } = item;
  const value =
    type === undefined
      ? Buffer.from(source.subarray(start, end)).toString('latin1')
      : `${type} of ${collectionLength(item)}`;
  const shown = { value, revision: modRevision, createRevision, version };
  return { ...shown, ...(expiresAtMs !== undefined && { expires: true }), ...(type !== undefined && { type }) };
}
