import type { Buffer } from 'node:buffer';
import type { LogIndex, ReplicaId } from '../../../base/brand.js';
import { systemClock } from '../../../base/clock.js';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import type { Keyspace, Router, StateDigest } from '../../../replica/router.js';
import { statusOf } from '../../../replica/routing/keyspace-admin.js';
import { dumpMembers, dumpState, hashMembers, type StateDump } from '../views/dump.js';
import type { Exchange } from '../exchange.js';
import { isJsonObject, parseJsonObject, type JsonObject } from '../format/json.js';
import { baseUrlOf, sendToReplica } from '../peers/peer-requests.js';
import { printable } from '../format/query.js';
import { route, type RouteSpec } from '../route.js';
import * as part from '../schema/json-schema.js';
import { followerDocument, leaderMembers, GROUP_WITH_QUORUM_QUERY, type SemisyncView } from '../views/semisync.js';

/** The most keys for which replica-status shows each replica's data instead of a hash. */
const SHOWN_KEYS_MAX = 1000;
const ALL_KEYS = Number.POSITIVE_INFINITY;
/** The time that a follower gets to reach the leader's position; it learns of commits by heartbeat at the latest. */
const CATCH_UP_MS = 3000;
const ANSWER_MS = 8000;
/** The timeout for hashing a large state, which shares the event loop with other work. */
const HASHED_MS = 35_000;
/** If followers have passed the compared position, the comparison is repeated at one this far in the future. */
const AHEAD_MS = 300;
/** The shortest interval over which the write rate is measured. */
const MEASURED_MS_MIN = 20;

function stateOf({ keyspace }: SemisyncView, keysMax: number): Promise<StateDump> {
  return new Promise((resolve, reject) => {
    dumpState(keyspace, keysMax, (dump) => (dump instanceof KvorumError ? reject(dump) : resolve(dump)));
  });
}

function answerLater(exchange: Exchange, work: Promise<string>): void {
  exchange.extendTimeout(CATCH_UP_MS + 2 * HASHED_MS);
  exchange.jsonLater(work);
}

/** Formats this member's state, or its hash. With `at`, the hash is taken at exactly that log position. */
async function dumpBody(
  exchange: Exchange,
  view: SemisyncView,
  hashOnly: boolean,
  at: LogIndex | null,
): Promise<string> {
  const digest = at === null ? null : await view.control.digestAt(at, CATCH_UP_MS);
  const dump = await stateOf(view, hashOnly ? 0 : ALL_KEYS);
  const without = hashOnly || dump.data.startsWith('"data":null');
  const hash = at === null && without ? await view.control.digestAt(null, CATCH_UP_MS) : digest;
  const head = JSON.stringify({ id: exchange.router.self, keyspace: view.keyspace.name }).slice(1, -1);
  const hashed = at === null && !without ? '' : `,${hashMembers(hash)}`;
  return `{${head},${dumpMembers(dump)}${hashed}}`;
}

function positionOf(exchange: Exchange): LogIndex | null {
  const text = exchange.query.get('at');
  if (text === undefined) return null;
  if (/^\d{1,15}$/.test(text)) return Number(text) as LogIndex;
  throw new KvorumError(
    'bad_request',
    `at is ${printable(text)}: allowed is a position of the log, for example offset`,
  );
}

function asksForHash({ query }: Exchange): boolean {
  const value = query.get('hash');
  if (value === undefined || value === '0' || value === 'false') return false;
  if (value === '' || value === '1' || value === 'true') return true;
  throw new KvorumError('bad_request', 'hash takes 1 or 0');
}

/** Formats the leader's state, and compares each follower's with it at the same log position. */
async function replicaStatus(exchange: Exchange, view: SemisyncView): Promise<string> {
  const { control, engine, keyspace } = view;
  if (engine.role !== 'leader') return followerStatus(exchange, view);
  const startMs = systemClock.monotonicMs();
  const digest = await control.digestAt(null, CATCH_UP_MS);
  let dump = await stateOf(view, SHOWN_KEYS_MAX);
  const shown = !dump.data.startsWith('"data":null');
  const ask = (at: LogIndex): Promise<readonly FollowerReport[]> =>
    Promise.all(engine.followers.map(({ peer }) => askFollower(exchange, view, peer, at, shown)));
  let compared: Compared = { digest, found: digest === null ? [] : await ask(digest.index) };
  if (digest !== null && compared.found.some(({ passed }) => passed)) {
    const at = positionAhead(digest.index, keyspace, startMs);
    const [ahead, found] = await Promise.all([control.digestAt(at, CATCH_UP_MS), ask(at)]);
    if (ahead?.index === at) {
      compared = { digest: ahead, found };
      if (shown) dump = await stateOf(view, SHOWN_KEYS_MAX);
    }
  }
  const followers = engine.followers.map((follower, place) => {
    const known = followerDocument(follower, engine, control);
    return [follower.peer, { ...known, ...compareHashes(compared.found[place], compared.digest) }] as const;
  });
  const leader = { id: exchange.router.self, head: engine.lastIndex, write_quorum: engine.writeQuorum };
  const head = JSON.stringify(leader).slice(1, -1);
  return (
    `{"keyspace":${JSON.stringify(keyspace.name)},"id":${JSON.stringify(exchange.router.self)},` +
    `"leader":{${head},${dumpMembers(dump)},${hashMembers(compared.digest)}},` +
    `"in_sync":${JSON.stringify(allInSync(followers.map(([, { in_sync }]) => in_sync)))},` +
    `"followers":${JSON.stringify(Object.fromEntries(followers))}}`
  );
}

/** Combines the comparisons: false if any follower differs, otherwise null if any was not compared. */
function allInSync(each: readonly (boolean | null)[]): boolean | null {
  if (each.includes(false)) return false;
  return each.includes(null) ? null : true;
}

interface Compared {
  /** The leader's hash; null if it was not ready in time. */
  readonly digest: StateDigest | null;
  /** The followers' reports, in the order of the engine's status. */
  readonly found: readonly FollowerReport[];
}

/** Extrapolates the log position in AHEAD_MS from the write rate since `startMs`, when the leader was at `from`. */
function positionAhead(from: LogIndex, keyspace: Keyspace, startMs: number): LogIndex {
  const { appliedIndex } = statusOf(keyspace).engine as SemisyncView['engine'];
  const perMs = (appliedIndex - from) / Math.max(MEASURED_MS_MIN, systemClock.monotonicMs() - startMs);
  return (appliedIndex + 1 + Math.round(perMs * AHEAD_MS)) as LogIndex;
}

/** A follower's report of its state, or the reason why there is none. */
interface FollowerReport {
  readonly error: string | null;
  readonly hash: string | null;
  /** The follower had already applied entries beyond the requested position. */
  readonly passed: boolean;
  /** The follower's JSON members for the response. */
  readonly members: Readonly<Record<string, unknown>>;
}

async function askFollower(
  exchange: Exchange,
  { keyspace }: SemisyncView,
  id: ReplicaId,
  at: LogIndex,
  withData: boolean,
): Promise<FollowerReport> {
  const base = baseUrlOf(exchange.router, id);
  if (base === null) return unanswered(`${id} has no HTTP address`);
  const query = `keyspace=${encodeURIComponent(keyspace.name)}&at=${at}${withData ? '' : '&hash=1'}`;
  const answer = await dumpOf(exchange.router, { id, base }, `/dump?${query}`, withData ? ANSWER_MS : HASHED_MS);
  if (typeof answer === 'string') return unanswered(answer);
  const { binary, collections, commit, data, epoch, hash, keys, last, offset, revision } = answer;
  const others = { ...(binary !== undefined && { binary }), ...(collections !== undefined && { collections }) };
  const shown = withData ? { data: data ?? null, ...others } : { hash };
  const members = { received: last, applied: offset, commit, epoch, revision, keys, ...shown };
  if (typeof hash === 'string') return { error: null, hash, passed: false, members };
  const passed = Number(offset) >= at;
  const late = `it has not applied ${at} within ${CATCH_UP_MS} ms`;
  return { error: passed ? 'it went on before it could be compared: ask again' : late, hash: null, passed, members };
}

function unanswered(error: string): FollowerReport {
  return { error, hash: null, passed: false, members: {} };
}

/** Compares a follower's hash with the leader's. `in_sync` is null if no comparison was possible. */
function compareHashes(
  found: FollowerReport | undefined,
  digest: StateDigest | null,
): { readonly in_sync: boolean | null; readonly error: string | null } {
  if (found === undefined || digest === null) {
    return { in_sync: null, error: 'this replica could not compute its own hash in time' };
  }
  const { error, hash, members, passed } = found;
  const answered = Object.keys(members).length > 0;
  const inSync = hash === null ? (answered && !passed ? false : null) : hash === digest.digest;
  return { in_sync: inSync, error, ...members };
}

/** Fetches the dump of another replica. Resolves to an error text on failure. */
function dumpOf(
  router: Router,
  to: { readonly id: ReplicaId; readonly base: string },
  url: string,
  timeoutMs: number,
): Promise<JsonObject | string> {
  const request = { method: 'GET', url, headers: { accept: 'application/json' }, body: null, client: null };
  return new Promise<JsonObject | string>((resolve) => {
    sendToReplica(router, to.id, request, timeoutMs, (outcome) => {
      if ('failed' in outcome) resolve(`${to.base} cannot be reached: ${outcome.failed}`);
      else resolve(readDump(outcome.status, outcome.body));
    });
  }).catch((error: unknown) => toKvorumError(error).message);
}

function readDump(status: number, body: Buffer): JsonObject | string {
  try {
    const document = parseJsonObject(body);
    if (status === 200 && isJsonObject(document)) return document;
    return `it answered ${status}: ${JSON.stringify(document['detail'] ?? null)}`;
  } catch {
    return `it answered ${status} without JSON`;
  }
}

/** Formats replica-status on a follower, which knows only its own state and the leader's address. */
async function followerStatus(exchange: Exchange, view: SemisyncView): Promise<string> {
  const { self } = exchange.router;
  const dump = await stateOf(view, SHOWN_KEYS_MAX);
  const { leader, leader_http } = leaderMembers(exchange.router, view.keyspace);
  const own = `{"state":${JSON.stringify(dump.role)},"received":${dump.last},"applied":${dump.offset},${dumpMembers(dump)}}`;
  return (
    `{"keyspace":${JSON.stringify(view.keyspace.name)},"id":${JSON.stringify(self)},` +
    `"leader":${JSON.stringify(leader === null ? null : { id: leader, http: leader_http })},"in_sync":null,` +
    `"followers":{${JSON.stringify(self)}:${own}}}`
  );
}

const DATA = { type: ['object', 'null'], additionalProperties: part.TEXT } as const;
const STATE = {
  role: part.TEXT,
  epoch: part.COUNT,
  offset: { ...part.OFFSET, description: 'The applied log position' },
  commit: part.OFFSET,
  last: part.OFFSET,
  revision: part.COUNT,
  keys: part.COUNT,
  data: { ...DATA, description: 'Every key and value that is text; null when that is too much' },
  data_left_out: { ...part.TEXT, description: 'Why data is null' },
  collections: part.maybe({
    ...part.list(part.record(part.ANY_ITEM_FIELDS)),
    description: 'The keys that are not strings, with their type and length',
  }),
  binary: {
    ...part.list(part.object({ ...part.KEY_FIELDS, ...part.VALUE_FIELDS })),
    description: 'Entries that are not UTF-8',
  },
  hash: { ...part.MAYBE_TEXT, description: 'Equal on replicas that agree at hash_offset; null: already beyond it' },
  hash_offset: part.MAYBE_COUNT,
};

const FOLLOWER = part.object({
  ...STATE,
  id: part.TEXT,
  state: { ...part.TEXT, description: 'online, lagging, probe or fullsync: only the first counts' },
  sent: part.OFFSET,
  received: part.OFFSET,
  durable: part.OFFSET,
  applied: part.OFFSET,
  lag: { ...part.COUNT, description: 'Entries of the leader that it does not have on its disk' },
  silent_ms: part.MAYBE_COUNT,
  in_sync: {
    ...part.MAYBE_FLAG,
    description: 'Whether the state hash equals that of the leader; null if not compared',
  },
  error: part.MAYBE_TEXT,
});

export const REPLICA_STATUS_ROUTES: readonly RouteSpec[] = [
  route('GET', '/admin/replica-status', {
    id: 'replicaStatus',
    needs: 'admin',
    tag: 'admin',
    summary: 'The data of the leader, and what each follower has of it',
    description:
      'With more than 1000 keys: hashes at the same position of the log. A follower shows itself and names the leader.',
    fields: { view: GROUP_WITH_QUORUM_QUERY },
    response: part.responses([400, 404, 503], {
      200: part.json('Leader and followers', {
        keyspace: part.TEXT,
        id: part.TEXT,
        leader: {
          ...part.object({
            ...STATE,
            id: part.TEXT,
            http: part.MAYBE_TEXT,
            head: part.OFFSET,
            write_quorum: part.COUNT,
          }),
          type: ['object', 'null'],
        },
        in_sync: {
          ...part.MAYBE_FLAG,
          description: 'Whether all followers are in sync; null: not all could be compared',
        },
        followers: { type: 'object', additionalProperties: FOLLOWER },
      }),
    }),
    handle: (exchange, { view }) => answerLater(exchange, replicaStatus(exchange, view)),
  }),
  route('GET', '/dump', {
    id: 'dump',
    needs: 'admin',
    tag: 'admin',
    operation: 'scan',
    summary: 'Everything that this replica has applied',
    description: 'For inspection and tests: beyond 10000 keys or 16 MiB there is a hash instead of the data.',
    fields: {
      view: GROUP_WITH_QUORUM_QUERY,
      hash: { query: { hash: { ...part.FLAG, description: 'The hash only' } }, read: asksForHash },
      at: {
        query: { at: { ...part.OFFSET, description: 'The hash at exactly this position; waits for it' } },
        read: positionOf,
      },
    },
    response: part.responses([400, 404, 503], {
      200: part.document(
        'The state',
        part.object({ id: part.TEXT, keyspace: part.TEXT, ...STATE }, [
          'id',
          'keyspace',
          'role',
          'epoch',
          'offset',
          'keys',
          'data',
        ]),
      ),
    }),
    handle: (exchange, { at, hash, view }) => answerLater(exchange, dumpBody(exchange, view, hash, at)),
  }),
];
