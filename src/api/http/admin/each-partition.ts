import { Buffer } from 'node:buffer';
import { ERRORS, type ErrorCode } from '../../../base/errors/catalogue.js';
import type { ReplicaId } from '../../../base/brand.js';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import type { Keyspace, Router } from '../../../replica/router.js';
import { heldGroups, membershipsOf, statusOf } from '../../../replica/routing/keyspace-admin.js';
import { parseJsonObject, type JsonObject } from '../format/json.js';
import { baseUrlOf, sendToReplica } from '../peers/peer-requests.js';

/**
 * Partitions that one administrative request changes concurrently. Each change costs a round of messages and fsyncs.
 */
const CONCURRENCY = 16;

/** Counts, for each replica, how many of the locally held partitions it leads. */
export function leaderCounts(keyspace: Keyspace): Record<string, number> {
  const counts = new Map<string, number>();
  for (const group of heldGroups(keyspace)) {
    const leader = group.leader();
    if (leader !== null) counts.set(leader.id, (counts.get(leader.id) ?? 0) + 1);
  }
  return Object.fromEntries([...counts].sort(([one], [other]) => (one < other ? -1 : 1)));
}

/**
 * Runs an administrative task on each group. A failure does not stop the other groups: the error has the code of the
 * first failure, or of one whose outcome is unknown, and lists the failed partitions, so that the request can be repeated.
 */
export async function inEachGroup<T>(
  groups: readonly Keyspace[],
  task: (group: Keyspace) => Promise<T>,
): Promise<readonly T[]> {
  const results: T[] = [];
  const failures: { readonly group: Keyspace; readonly error: KvorumError }[] = [];
  const left = groups.values();
  const work = async (): Promise<void> => {
    for (const group of left) {
      try {
        results.push(await task(group));
      } catch (error) {
        failures.push({ group, error: toKvorumError(error) });
      }
    }
  };
  await Promise.all(Array.from({ length: Math.min(CONCURRENCY, groups.length) }, work));
  const first = failures.find(({ error }) => isUnknown(error)) ?? failures[0];
  if (first === undefined) return results;
  if (groups.length === 1) throw first.error;
  const others = results.length === 0 ? '' : '; the others are done';
  const detail = `${failures.length} of ${groups.length} partitions failed${others}. ${first.group.name}: ${first.error.message}`;
  const failed = failures.map(({ group }) => statusOf(group).partition).sort((one, other) => one - other);
  throw new KvorumError(first.error.code, detail, {
    cause: first.error,
    extra: { failed_partitions: failed, done_partitions: results.length },
  });
}

function isUnknown({ spec }: KvorumError): boolean {
  return spec.retry === 'outcome-unknown';
}

/** The first error of a task in several keyspaces, or one whose outcome is unknown, with `intro` and the names of all that failed; null if none did. */
export function failureIn(
  keyspaces: readonly Keyspace[],
  outcomes: readonly PromiseSettledResult<unknown>[],
  intro: string,
): KvorumError | null {
  const errors = outcomes.flatMap((outcome) => (outcome.status === 'rejected' ? toKvorumError(outcome.reason) : []));
  const first = errors.find(isUnknown) ?? errors[0];
  if (first === undefined) return null;
  const { code, message } = first;
  const names = keyspaces.filter((_, at) => outcomes[at]?.status === 'rejected').map(({ name }) => name);
  return new KvorumError(code, `${intro} ${names.join(', ')}: ${message}`);
}

/** An administrative POST from one replica to another. */
export interface AdminRequest {
  readonly path: string;
  readonly body: JsonObject;
  readonly timeoutMs: number;
}

/** Sends an administrative request to a replica. Resolves to its JSON response, or rejects with its error. */
export function askReplica(router: Router, id: string, { body, path, timeoutMs }: AdminRequest): Promise<JsonObject> {
  const base = baseUrlOf(router, id);
  if (base === null)
    return Promise.reject(
      new KvorumError('cannot_connect', `${id} has no HTTP address, and cannot be asked over HTTP`),
    );
  const headers = { 'content-type': 'application/json' };
  const request = { method: 'POST', url: path, headers, body: Buffer.from(JSON.stringify(body)), client: null };
  return new Promise((resolve, reject) => {
    sendToReplica(router, id as ReplicaId, request, timeoutMs, (outcome) => {
      if ('failed' in outcome && outcome.sent)
        reject(new KvorumError('outcome_unknown', `${base} did not answer: ${outcome.failed}`));
      else if ('failed' in outcome)
        reject(new KvorumError('cannot_connect', `${base} cannot be reached: ${outcome.failed}`));
      else if (outcome.status === 200) resolve(documentIn(outcome.body));
      else reject(refusalIn(outcome, id));
    });
  });
}

/**
 * Runs a request at the leader of a partition, by calling `here` if this replica leads. The leader of a remote
 * partition may be unknown, so its members are tried at most once each, following the hints in their refusals.
 * The request must be idempotent. After an attempt that may have taken effect, a refusal no longer proves anything.
 */
export async function atLeader(
  router: Router,
  group: Keyspace,
  request: AdminRequest,
  here: () => Promise<JsonObject>,
): Promise<JsonObject> {
  const leader = group.leader();
  if (leader?.isSelf === true) return await here();
  const { voters } = membershipsOf(group).latest.membership;
  const unasked = new Set<string>(voters.filter((id) => id !== router.self));
  let refusal = new KvorumError('no_leader', `No leader of ${group.name} is known here`);
  let unknown: KvorumError | null = null;
  let named: unknown = leader?.id;
  for (let [id] = unasked; id !== undefined; [id] = unasked) {
    const asked = typeof named === 'string' && unasked.has(named) ? named : id;
    unasked.delete(asked);
    try {
      return await askReplica(router, asked, { ...request, body: { ...request.body, keyspace: group.name } });
    } catch (error) {
      const failure = toKvorumError(error);
      if (isUnknown(failure)) unknown = failure;
      else if (!ELSEWHERE.has(failure.code)) throw unknown ?? failure;
      named = failure.extra?.['leader'];
      if (failure.code === 'cannot_connect') refusal = new KvorumError('no_leader', failure.message);
    }
  }
  throw unknown ?? refusal;
}

/** Errors after which another member is tried, since it may be the leader. */
const ELSEWHERE: ReadonlySet<string> = new Set(['not_leader', 'no_leader', 'not_member', 'cannot_connect']);

/** Converts the problem document of another replica to an error. */
function refusalIn({ body, status }: { readonly body: Buffer; readonly status: number }, id: string): KvorumError {
  const { code, detail, ...extra } = documentIn(body);
  const known = typeof code === 'string' && Object.hasOwn(ERRORS, code);
  if (!known) return new KvorumError('transfer_failed', `${id} answered ${status}`);
  return new KvorumError(code as ErrorCode, typeof detail === 'string' ? detail : undefined, { extra });
}

function documentIn(body: Buffer): JsonObject {
  try {
    return parseJsonObject(body);
  } catch {
    return {};
  }
}
