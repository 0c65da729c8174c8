import { replicaId, type ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { parseAddress, formatAddress, isWildcard } from '../../../config/address.js';
import type { MemberInfo } from '../../../engines/raft/membership.js';
import { DIRECTORY_ID } from '../../../replica/control/admission/claims.js';
import type { ReplicaInfo } from '../../../replica/router.js';
import type { KeyspaceOutcome, MemberControl, MemberRequest } from '../../../replica/member-control.js';
import { textOfBytes } from '../format/bytes.js';
import type { Exchange } from '../exchange.js';
import { converted, flag, inQueryToo, integer, text, type Field } from '../schema/fields.js';
import { failureOf, outcomeDocument } from '../views/member-outcomes.js';
import { membersDocument } from '../views/members.js';
import { printable } from '../format/query.js';
import { route, type RouteSpec, type ValuesOf } from '../route.js';
import * as part from '../schema/json-schema.js';

/** The default timeout of a membership change: shorter than the client's default. */
const CHANGE_MS = 8000;
/** The default timeout of a removal that is not blocked. */
const REMOVAL_MS = 2 * CHANGE_MS;
/** The default timeout when waiting for a learner, which may need a full snapshot. */
const CATCH_UP_MS = 60_000;
const TIMEOUT_MS_MAX = 600_000;
/** Added to a change's timeout to get the idle timeout of its socket. */
const SOCKET_SLACK_MS = 10_000;
const DOWNTIME_MS = 3_600_000;
const DOWNTIME_MS_MAX = 30 * 24 * DOWNTIME_MS;
/** The syntax of replica ids, as in a topology file. */
const ID = /^[A-Za-z0-9_-]{1,64}$/;

function idNamed(text: string | null | undefined): ReplicaId {
  if (text === undefined) throw new KvorumError('bad_request', '"id" is missing: the id of the replica');
  if (text !== null && ID.test(text)) return replicaId(text);
  const shown = text === null ? 'The id' : printable(text);
  throw new KvorumError('bad_request', `${shown} is no id: letters, digits, - and _, at most 64 of them`);
}

function directoryNamed(text: string | undefined): string {
  if (text !== undefined && DIRECTORY_ID.test(text)) return text;
  throw new KvorumError('bad_request', '"directory" must be the 32 hexadecimal digits that kvorum doctor names');
}

function addressOf(name: 'peer' | 'http' | 'redis', given: string | undefined): string | null {
  if (given === undefined) return null;
  const address = parseAddress(given.replace(/^http:\/\//, '').replace(/\/$/, ''));
  const problem = typeof address === 'string' ? address : addressProblem(address);
  if (typeof address !== 'string' && problem === null) return formatAddress(address);
  throw new KvorumError('bad_request', `"${name}" is ${printable(given)}: ${problem ?? 'no address'}`);
}

function addressProblem({ host, port }: { readonly host: string; readonly port: number }): string | null {
  if (port === 0) return 'the port must be known beforehand';
  return isWildcard(host) ? 'others connect to it, and a wildcard is not an address to connect to' : null;
}

/** Builds the description of a new member. Omitted fields come from this replica's topology. */
function memberInfo({ router }: Exchange, given: ValuesOf<typeof MEMBER_FIELDS>): MemberInfo {
  const { http, id, peer, redis, region, replaces } = given;
  const known = router.replicas.find((replica) => replica.id === id);
  const info: MemberInfo = {
    id,
    folder: null,
    peer: addressOf('peer', peer) ?? known?.peer ?? null,
    http: addressOf('http', http) ?? withoutScheme(known?.http ?? null),
    redis: addressOf('redis', redis) ?? known?.redis ?? null,
    region: region ?? known?.region ?? null,
  };
  if (info.peer === null) {
    throw new KvorumError('bad_request', `"peer" is missing: where the other replicas reach ${id}, as host:port`);
  }
  const other = router.replicas.find(
    (replica) => replica.id !== id && replica.id !== replaces && replica.peer === info.peer,
  );
  if (other !== undefined) throw addressTaken(other);
  return info;
}

function withoutScheme(http: string | null): string | null {
  return http === null ? null : http.replace(/^http:\/\//, '');
}

function addressTaken({ id, peer }: ReplicaInfo): KvorumError {
  return new KvorumError('already_member', `${peer} is the peer address of ${id}`, { extra: { member: { id, peer } } });
}

/** Throws `unsupported_operation` for a cluster without a system group, whose members are those of its topology. */
function membersOf({ router }: Exchange): MemberControl {
  if (router.system !== undefined) return router.system.members;
  const detail = 'The members can be changed at run time only where a keyspace votes: change the topologies instead';
  throw new KvorumError('unsupported_operation', detail);
}

function change(exchange: Exchange, request: MemberRequest, timeoutMs: number, detach = false): void {
  const members = membersOf(exchange);
  exchange.extendTimeout(timeoutMs + SOCKET_SLACK_MS);
  const changed = members.change(request, detach ? null : timeoutMs);
  exchange.later(changed, (outcomes) => answer(exchange, request.id, outcomes, detach));
}

function answer(exchange: Exchange, id: ReplicaId, outcomes: readonly KeyspaceOutcome[], isDetached = false): void {
  const { router } = exchange;
  const failure = failureOf(id, [...router.keyspaces, ...(router.system ? [router.system.group] : [])], outcomes);
  if (failure !== null) throw failure;
  const added = outcomes.some(({ done }) => done.includes('added'));
  const { changes, keyspaces, leaderless, members } = membersDocument(router);
  const results = outcomes.map(outcomeDocument);
  exchange.json(isDetached ? 202 : added ? 201 : 200, { id, results, members, keyspaces, leaderless, changes });
}

const ROLE = part.oneOf('leader', 'voter', 'leaving', 'learner', 'member', 'removed');
const MAYBE_COUNT = { ...part.MAYBE_COUNT, description: 'Known to the leader only' } as const;
const ID_LIST = part.list(part.TEXT);

const MEMBER = part.record({
  id: part.TEXT,
  role: { ...ROLE, description: 'Its highest role in any keyspace' },
  region: part.MAYBE_TEXT,
  rack: part.maybe({ ...part.TEXT, description: 'Its rack, after `<region>/` if it has a region' }),
  peer: part.MAYBE_TEXT,
  http: part.MAYBE_TEXT,
  redis: part.MAYBE_TEXT,
  folder_known: { ...part.FLAG, description: 'Whether the data directory of the member is known' },
  connected: { ...part.FLAG, description: 'Whether the answering replica has a peer link to this replica' },
  keyspaces: part.list(
    part.record({
      keyspace: part.TEXT,
      role: ROLE,
      match_index: MAYBE_COUNT,
      lag: MAYBE_COUNT,
      active: { type: ['boolean', 'null'], description: 'Has answered recently; known to the leader only' },
    }),
  ),
});

const KEYSPACE = part.record({
  keyspace: part.TEXT,
  leader: part.MAYBE_TEXT,
  leader_http: part.MAYBE_TEXT,
  leaders: part.maybe({ type: 'object', description: 'The number of partitions that each replica leads' }),
  index: { ...part.COUNT, description: 'Index of the log entry with the latest membership' },
  committed_index: part.COUNT,
  committed: { ...part.FLAG, description: 'false: what is in force may still be undone' },
  joint: { ...part.FLAG, description: 'A change is under way: decisions need voters and outgoing voters' },
  voters: ID_LIST,
  outgoing: ID_LIST,
  learners: ID_LIST,
  removed: { ...ID_LIST, description: 'Ids that are never used again' },
});

const LEADERLESS = part.record({ keyspace: part.TEXT, engine: part.TEXT, members: ID_LIST });

const CHANGE = part.record({
  id: part.TEXT,
  state: part.oneOf('joining', 'leaving'),
  peer: part.MAYBE_TEXT,
  replaced_by: part.MAYBE_TEXT,
  waits_for: part.TEXT,
  blocked: { ...part.FLAG, description: 'A member must start again, or an operator must act' },
  may_lose: { ...ID_LIST, description: 'Keyspaces that lose the writes which only this unreachable replica has' },
});

const VIEW = {
  changes: {
    ...part.list(CHANGE),
    description: 'The replicas that are joining or leaving; all other members are active',
  },
  members: part.list(MEMBER),
  keyspaces: { ...part.list(KEYSPACE), description: 'Keyspaces with a leader' },
  leaderless: {
    ...part.list(LEADERLESS),
    description: 'Leaderless keyspaces, which follow the membership of the cluster',
  },
} as const;

const MOVES = { ...part.COUNT, description: 'Unfinished partition moves, such as those to a new voter' } as const;
const CAUGHT_UP = { ...part.FLAG, description: 'False while `changes` may lack a recorded change' } as const;

const RESULT = part.record({
  keyspace: part.TEXT,
  ok: part.FLAG,
  done: {
    ...part.list({ type: 'string', enum: ['added', 'promoted', 'removed'] }),
    description: 'The steps that this request took; empty if the change was already made',
  },
  index: part.maybe({ ...part.COUNT, description: 'Index of the log entry that completed the change' }),
  code: part.maybe(part.TEXT),
  detail: part.maybe(part.TEXT),
  retry: part.maybe(part.TEXT),
});

const CHANGED = part.record({ id: part.TEXT, results: part.list(RESULT), ...VIEW });

const PROBLEMS = [400, 404, 409, 503, 504];
/** An unknown field would be ignored, so that a change meant for one keyspace would reach all. */
const NO_KEYSPACE = inQueryToo(
  converted(text('keyspace', { description: 'Refused: a change applies to all keyspaces' }), (name) => {
    if (name === undefined) return;
    throw new KvorumError('bad_request', 'A change of members applies to all keyspaces: leave "keyspace" out');
  }),
);
const DETACH = flag('detach', { description: 'Answer once the intent is recorded; `changes` shows its progress' });
const RECORDED = part.document('The intent is recorded', CHANGED);

const ID_IN_PATH: Field<ReplicaId> = {
  path: { id: { ...part.TEXT, description: 'Id of the replica' } },
  read: (exchange) => idNamed(textOfBytes(exchange.parameter('id') ?? '')),
};

function timeout(description?: string): Field<number | undefined> {
  const help = description === undefined ? {} : { description };
  return integer('timeout_ms', { minimum: 1, maximum: TIMEOUT_MS_MAX, default: CHANGE_MS, ...help });
}

const REPEATABLE =
  'Any replica takes the request. It is answered when the change is committed in every keyspace; `results` has what ' +
  'happened in each, in a problem document, too. It may be repeated, and goes on after its timeout.';

const MEMBER_FIELDS = {
  id: {
    ...converted(text('id', { description: 'An id that no replica of the cluster has ever had' }), idNamed),
    isNeeded: true,
  },
  promote: flag('promote', { description: 'Wait until it has caught up, and make it a voter' }),
  timeoutMs: timeout('Timeout of the whole change; 60000 by default with promote'),
  keyspace: NO_KEYSPACE,
  detach: DETACH,
  replaces: converted(text('replaces', { description: 'A member that leaves in exchange; implies promote' }), (id) =>
    id === undefined ? undefined : idNamed(id),
  ),
  peer: text('peer', { description: 'host:port where the other replicas reach it' }),
  http: text('http'),
  redis: text('redis'),
  region: text('region'),
} as const;

export const MEMBER_ROUTES: readonly RouteSpec[] = [
  route('GET', '/admin/members', {
    id: 'listMembers',
    needs: 'user',
    tag: 'admin',
    summary: 'The members of every keyspace, as far as this replica knows',
    description:
      'A follower may show a stale membership. Only the leader knows the replication progress of each member.',
    response: {
      200: part.json('Members', { id: part.TEXT, cluster: part.TEXT, ...VIEW, moves: MOVES, caught_up: CAUGHT_UP }),
    },
    handle: (exchange) => exchange.json(200, membersDocument(exchange.router)),
  }),
  route('POST', '/admin/members', {
    id: 'addMember',
    needs: 'admin',
    tag: 'admin',
    summary: 'Add a replica as a learner, and promote it when asked',
    description: `${REPEATABLE} Addresses that are left out are those of the topology of the replica that is asked.`,
    fields: MEMBER_FIELDS,
    response: part.responses([...PROBLEMS, 415], {
      200: part.document('The replica was a member already', CHANGED),
      201: part.document('Added', CHANGED),
      202: RECORDED,
    }),
    handle: (exchange, values) => {
      const { id, promote, replaces, timeoutMs = promote || replaces !== undefined ? CATCH_UP_MS : CHANGE_MS } = values;
      const refusal = exchange.router.featureLevel?.refusalOf(id) ?? null;
      if (refusal !== null) throw new KvorumError('unsupported_operation', `${id} cannot be added: ${refusal}`);
      change(
        exchange,
        { op: 'add', id, member: memberInfo(exchange, values), promote, replaces },
        timeoutMs,
        values.detach,
      );
    },
  }),
  route('POST', '/admin/members/:id/promote', {
    id: 'promoteMember',
    needs: 'admin',
    tag: 'admin',
    summary: 'Make a learner a voter',
    description: `${REPEATABLE} A learner that has not caught up is refused, unless the request waits for it.`,
    fields: {
      id: ID_IN_PATH,
      wait: flag('wait', { description: 'Wait until it has caught up' }),
      timeoutMs: timeout('Timeout of the whole change; 60000 by default with wait'),
      keyspace: NO_KEYSPACE,
    },
    bodyIs: 'optional',
    response: part.responses([...PROBLEMS, 415], { 200: part.document('The replica is a voter', CHANGED) }),
    handle: (exchange, { id, wait, timeoutMs = wait ? CATCH_UP_MS : CHANGE_MS }) =>
      change(exchange, { op: 'promote', id, wait }, timeoutMs),
  }),
  route('POST', '/admin/members/:id/cancel', {
    id: 'cancelMemberChange',
    needs: 'admin',
    tag: 'admin',
    summary: 'Withdraw the addition or removal of a replica',
    description:
      'A leaving replica stays, unless its removal is final. A joining one leaves, unless it is being promoted already.',
    fields: { id: ID_IN_PATH },
    bodyIs: 'optional',
    response: part.responses(PROBLEMS, { 200: part.document('The intent is withdrawn, or there was none', CHANGED) }),
    handle: (exchange, { id }) => {
      exchange.extendTimeout(CHANGE_MS + SOCKET_SLACK_MS);
      exchange.later(exchange.router.system?.members.cancel(id) ?? Promise.resolve(), () => answer(exchange, id, []));
    },
  }),
  route('POST', '/admin/members/:id/admit', {
    id: 'admitMember',
    needs: 'admin',
    tag: 'admin',
    summary: 'Admit an empty data directory under the name of a member',
    description:
      'Needed if the member holds an `lww` or `causal` keyspace that acknowledges writes on one replica, which are then given up, or if the ' +
      'directory is at another address, and its topology has the addresses of no majority of the members. ' +
      'The warning `replica_empty` or `peer_not_admitted` names it. With `repair.auto`, it then replaces the directory of the member. ' +
      'The admission is recorded whether or not the directory waits, and changes nothing while the member is connected.',
    fields: {
      id: ID_IN_PATH,
      directory: {
        ...converted(text('directory', { description: 'The id of the empty data directory' }), directoryNamed),
        isNeeded: true,
      },
    },
    response: part.responses([...PROBLEMS, 415], {
      200: part.json('The admission is recorded', { id: part.TEXT, directory: part.TEXT }),
    }),
    handle: (exchange, { directory, id }) => {
      const { system } = exchange.router;
      if (system === undefined)
        throw new KvorumError(
          'unsupported_operation',
          `No keyspace votes: put the address of ${id} into the topologies`,
        );
      exchange.extendTimeout(CHANGE_MS + SOCKET_SLACK_MS);
      exchange.later(system.members.admit(id, directory), () => exchange.json(200, { id, directory }));
    },
  }),
  route('POST', '/admin/members/:id/downtime', {
    id: 'announceDowntime',
    needs: 'admin',
    tag: 'admin',
    summary: 'Announce a planned stop, during which the partitions of the replica stay where they are',
    description: 'Any replica takes the request. The announcement ends when the replica is back, or its time is over.',
    fields: {
      id: ID_IN_PATH,
      durationMs: integer('duration_ms', {
        minimum: 0,
        maximum: DOWNTIME_MS_MAX,
        default: DOWNTIME_MS,
        description: 'How long the announcement lasts at most; 0 ends it',
      }),
    },
    bodyIs: 'optional',
    response: part.responses([...PROBLEMS, 415], {
      200: part.json('Announced', { id: part.TEXT, until_ms: { ...part.COUNT, description: 'Unix milliseconds' } }),
    }),
    handle: (exchange, { durationMs = DOWNTIME_MS, id }) => {
      const { system } = exchange.router;
      if (system === undefined)
        throw new KvorumError('unsupported_operation', 'No keyspace has partitions that move: just stop the replica');
      exchange.extendTimeout(CHANGE_MS + SOCKET_SLACK_MS);
      const announced = system.placement.announceDowntime(id, durationMs);
      exchange.later(announced, (untilMs) => exchange.json(200, { id, until_ms: untilMs }));
    },
  }),
  route('DELETE', '/admin/members/:id', {
    id: 'removeMember',
    needs: 'admin',
    tag: 'admin',
    summary: 'Remove a replica for ever',
    description: `${REPEATABLE} Its id is never used again. It first hands over its leaderships, its partitions and the writes that only it has.`,
    fields: {
      id: ID_IN_PATH,
      timeoutMs: inQueryToo(
        timeout(
          'Timeout of the whole change; 16000 by default unless the removal is blocked. The clients of the replica get up to half of a given timeout to leave, otherwise about 4 s',
        ),
      ),
      keyspace: NO_KEYSPACE,
      detach: inQueryToo(DETACH),
    },
    bodyIs: 'optional',
    response: part.responses(PROBLEMS, { 200: part.document('The replica is removed', CHANGED), 202: RECORDED }),
    handle: (exchange, { detach, id, timeoutMs }) => {
      const request = { op: 'remove', id, hasDefaultTimeout: timeoutMs === undefined } as const;
      change(exchange, request, timeoutMs ?? REMOVAL_MS, detach);
    },
  }),
];
