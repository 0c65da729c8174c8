/** Forwards a client's request to the replica that has to serve it: the leader, or the `forwardTo` replica of `/kvs`. */
import { CLIENT_NAME_HEADER } from '../../../base/author.js';
import type { ReplicaId } from '../../../base/brand.js';
import { systemClock } from '../../../base/clock.js';
import { KvorumError } from '../../../base/errors/error.js';
import { clearTimeout, setTimeout } from '../../../base/timers.js';
import { PARKED_MS_MAX } from '../../../replica/groups/common/parked.js';
import type { ApiFailure, Keyspace } from '../../../replica/router.js';
import type { Exchange } from '../exchange.js';
import { isJsonObject, parseJsonObject } from '../format/json.js';
import { EXECUTED_HEADER } from '../load-trace.js';
import { forwardingDeclined, redirectedToLeader } from './redirect.js';
import { baseUrlOf, FORWARDED, sendToReplica, type PeerOutcome } from './peer-requests.js';
import { leaderMembers } from '../views/semisync.js';

type PeerAnswer = Exclude<PeerOutcome, ApiFailure>;

/** Timeout of a forwarded request: longer than the other replica takes to answer `outcome_unknown` itself. */
const TIMEOUT_MS = 10_000;
const SOCKET_SLACK_MS = 1000;
const REQUEST_HEADERS = [
  'content-type',
  'accept',
  'if-match',
  'if-none-match',
  'x-kvorum-client-id',
  CLIENT_NAME_HEADER,
  'x-kvorum-seq',
  'x-kvorum-session',
  'x-kvorum-context',
  'x-kvorum-deleting',
  'x-kvorum-lock',
  'x-kvorum-history',
  'x-request-id',
  'prefer',
] as const;
const ANSWER_HEADERS = [
  'x-kvorum-session',
  'x-kvorum-session-dropped',
  'x-kvorum-revision',
  'x-kvorum-duplicate',
  'x-kvorum-siblings',
  'x-kvorum-type',
  'x-kvorum-context',
  'retry-after',
  'etag',
  'vary',
  'allow',
] as const;

const READS: ReadonlySet<string> = new Set(['GET', 'HEAD']);

/** Error codes which guarantee that a forwarded request had no effect. */
const NOT_DONE: ReadonlySet<unknown> = new Set(['not_leader', 'no_leader', 'draining']);

/** True if another replica forwarded the request to this one. */
export function wasForwarded(exchange: Exchange): boolean {
  return exchange.header(FORWARDED) !== undefined;
}

/** Returns the replica that forwarded the request; null for a direct request. */
export function askedAt(exchange: Exchange): ReplicaId | null {
  const sender = exchange.header(FORWARDED);
  return exchange.router.replicas.find(({ id }) => id === sender)?.id ?? null;
}

/**
 * Forwards the request to another replica, and relays its status and body unchanged. Throws if it cannot be sent.
 * `changes` marks a write, whose outcome is unknown without a response. `notDone` is called if the request certainly
 * had no effect; it may retry, or call `answer` to relay the failure.
 */
export function forward(
  exchange: Exchange,
  id: ReplicaId,
  changes = !READS.has(exchange.request.method),
  notDone: (answer: () => void) => void = (answer) => answer(),
): void {
  const base = baseOf(exchange, id);
  exchange.extendTimeout(TIMEOUT_MS + SOCKET_SLACK_MS);
  const headers: Record<string, string> = {};
  for (const name of REQUEST_HEADERS) {
    const value = exchange.header(name);
    if (value !== undefined) headers[name] = value;
  }
  const { body, principal, request, router, url } = exchange;
  const client = { user: principal.user, token: principal.token, address: request.raw.socket.remoteAddress ?? '' };
  sendToReplica(router, id, { method: request.method, url, headers, body, client }, TIMEOUT_MS, (outcome) => {
    const answer = (): void =>
      exchange.run(() => {
        if ('failed' in outcome) throw failureOf(base, changes, outcome);
        if (outcome.status === 404 && codeOf(outcome) === 'route_not_found') throw olderVersion(id);
        relayResponse(exchange, id, outcome);
      });
    if (isNotDone(outcome, changes)) notDone(answer);
    else answer();
  });
}

function relayResponse(exchange: Exchange, id: ReplicaId, outcome: PeerAnswer): void {
  exchange.session = null; // The response carries the other replica's session token.
  const { body, headers, status } = outcome;
  exchange.trace?.onExecuted(Number(headers[EXECUTED_HEADER] ?? 0));
  const type = headers['content-type'] ?? null;
  const others = [...passedOn(outcome), 'x-kvorum-forwarded-to', id];
  const { 'content-length': length } = headers;
  if (exchange.request.method === 'HEAD' && length !== undefined) exchange.sendHead(status, type, length, others);
  else exchange.send(status, type, body, others);
}

/** True if a retry is safe: always for a read, and for a write only if it was never sent or was refused. */
function isNotDone(outcome: PeerOutcome, changes: boolean): boolean {
  if ('failed' in outcome) return !outcome.sent || !changes;
  return outcome.status === 503 && NOT_DONE.has(codeOf(outcome));
}

function codeOf({ body }: PeerAnswer): unknown {
  try {
    const document = parseJsonObject(body);
    return isJsonObject(document) ? document['code'] : null;
  } catch {
    return null;
  }
}

function baseOf(exchange: Exchange, id: ReplicaId): string {
  if (wasForwarded(exchange)) {
    throw cannotForward(`another replica passed it on already, and ${id} should serve it`);
  }
  const base = baseUrlOf(exchange.router, id);
  if (base === null) throw cannotForward(`${id} should serve it, and has no HTTP address`);
  return base;
}

/** The error for a route that this replica has, and the replica that must serve it lacks. */
function olderVersion(id: ReplicaId): KvorumError {
  return new KvorumError(
    'unsupported_operation',
    `${id} must serve this request, and runs an older version: upgrade it`,
  );
}

function cannotForward(why: string): KvorumError {
  return new KvorumError('cannot_connect', `Cannot forward request: ${why}`);
}

function passedOn({ headers }: PeerAnswer): string[] {
  return ANSWER_HEADERS.flatMap((name) => {
    const value = headers[name];
    return typeof value === 'string' ? [name, value] : [];
  });
}

/** Converts a transport failure to an error. A write that was sent may have taken effect. */
function failureOf(base: string, changes: boolean, { failed, sent }: ApiFailure): KvorumError {
  if (!sent || !changes) return cannotForward(`${base} cannot be reached: ${failed}`);
  return new KvorumError('outcome_unknown', `${base} did not answer: ${failed}`);
}

/**
 * Redirects or forwards a request that only the leader can serve, and returns true if it did. Raft groups forward by
 * themselves, and leaderless ones have no leader.
 */
export function forwardedToLeader(exchange: Exchange, keyspace: Keyspace, kind: 'read' | 'write'): boolean {
  if (redirectedToLeader(exchange, keyspace)) return true;
  return keyspace.can.writeQuorum && forwarded(exchange, keyspace, kind);
}

/** Errors of a local member after which the leader may still serve the request. */
const ELSEWHERE: ReadonlySet<string> = new Set(['not_leader', 'too_stale']);

export function failOrForward(
  exchange: Exchange,
  keyspace: Keyspace,
  kind: 'read' | 'write',
  error: KvorumError,
): void {
  // Raft forwards writes by itself, except at levels that only the leader can confirm.
  const elsewhere = keyspace.can.order && ELSEWHERE.has(error.code);
  const group = groupLedBy(keyspace, error.extra?.['leader']);
  if (elsewhere && (redirectedToLeader(exchange, group) || forwarded(exchange, group, kind))) return;
  if (error.code !== 'not_leader' || !keyspace.can.order) return exchange.fail(error);
  const refuse = (): void =>
    exchange.fail(new KvorumError(error.code, error.message, { extra: leaderMembers(exchange.router, group) }));
  // A refusal from the middle of a handover can arrive before this replica has heard of the successor.
  const awaitsLeader = group.partitions === undefined && (group.leader() === null || group.isUnderRepair === true);
  if (awaitsLeader && !wasForwarded(exchange) && !forwardingDeclined(exchange))
    toLeader(exchange, group, kind === 'write').retry(() => exchange.run(refuse));
  else refuse();
}

/**
 * Returns a partition that the named replica leads, or else the keyspace: partitions may have different leaders. A
 * local partition is preferred, because a remote one does not know its leader's address.
 */
export function groupLedBy(keyspace: Keyspace, leader: unknown): Keyspace {
  const led = keyspace.partitions?.groups.filter((group) => group.leader()?.id === leader) ?? [];
  return led.find((group) => group.leader()?.http !== null) ?? led[0] ?? keyspace;
}

/** Forwards to the known leader, and returns whether it did. A request is forwarded only once. */
function forwarded(exchange: Exchange, keyspace: Keyspace, kind: 'read' | 'write'): boolean {
  const leader = keyspace.leader();
  if (leader === null || leader.isSelf || leader.http === null || wasForwarded(exchange)) return false;
  toLeader(exchange, keyspace, kind === 'write').ask(leader.id);
  return true;
}

/** The delay before the same leader is tried again, since it may have come back. */
const AGAIN_MS = 250;
/** The most forwarded requests that wait for a new leader; further ones fail at once. */
const RETRYING_MAX = 1024;

let retrying = 0;

interface LeaderAttempts {
  ask(leader: ReplicaId): void;
  /** Asks the next leader that becomes known, or calls `answer` if none does. */
  retry(answer: () => void): void;
}

/**
 * Forwards a request to the leader. If that replica is unreachable or deposed, waits up to PARKED_MS_MAX for the next
 * leader and retries; without one, the client gets the last refusal. A write that may have taken effect is never sent
 * again.
 */
function toLeader(exchange: Exchange, keyspace: Keyspace, changes: boolean): LeaderAttempts {
  const untilMs = systemClock.monotonicMs() + PARKED_MS_MAX;
  let asked: ReplicaId | null = null;
  const ask = (id: ReplicaId): void => {
    asked = id;
    forward(exchange, id, changes, retry);
  };
  const retry = (answer: () => void): void => {
    const leftMs = untilMs - systemClock.monotonicMs();
    if (retrying >= RETRYING_MAX || leftMs <= 0) return answer();
    retrying++;
    const reachable = (): ReplicaId | null => {
      const leader = keyspace.leader();
      return leader !== null && leader.http !== null ? leader.id : null;
    };
    const proceed = (): void => {
      clearTimeout(timer);
      stopWaiting();
      retrying--;
      const next = reachable();
      if (next === null || (next === asked && leftMs <= AGAIN_MS)) retry(answer);
      else exchange.run(() => ask(next));
    };
    const timer = setTimeout(proceed, Math.min(leftMs, AGAIN_MS));
    const stopWaiting = exchange.router.heldRequests.when(() => (reachable() ?? asked) !== asked, proceed);
  };
  return { ask, retry };
}
