import type { ReplicaId } from '../../../base/brand.js';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import type { Keyspace, QuorumChange, Router } from '../../../replica/router.js';
import { groupsOf, membershipsOf } from '../../../replica/routing/keyspace-admin.js';
import { nearestFirst } from '../../slot-ranges.js';
import { atLeader, failureIn, inEachGroup } from '../admin/each-partition.js';
import type { Exchange } from '../exchange.js';
import { flag, number } from '../schema/fields.js';
import { forward, wasForwarded } from '../peers/forward.js';
import type { JsonObject } from '../format/json.js';
import { promoteSelf, PROMOTION_MS_MAX } from '../admin/promote.js';
import { route, type RouteSpec } from '../route.js';
import * as part from '../schema/json-schema.js';
import {
  databasesLike,
  heldViews,
  leaderMembers,
  notLeader,
  quorumMembers,
  semisyncView,
  shortageOf,
  WITH_QUORUM,
  WITH_QUORUM_QUERY,
  type SemisyncView,
} from '../views/semisync.js';
import { quorumRemedy } from '../../../replica/groups/semisync/refusals.js';

/** The status with which a follower refuses a leader-only request; clients of this API expect 403. */
const FORBIDDEN = 403;

function isConnected(router: Router, id: ReplicaId): boolean {
  return router.links().some(({ connected, peer }) => connected && peer === id);
}

/** Shows the write quorum. With partitions, the figures are those of the weakest one held here. */
function showQuorum(exchange: Exchange, keyspace: Keyspace): void {
  const { router } = exchange;
  const repaired = groupsOf(keyspace).find(({ isUnderRepair }) => isUnderRepair === true);
  const holder = repaired && nearestFirst(router, repaired).find((id) => isConnected(router, id));
  if (holder !== undefined && !wasForwarded(exchange)) return forward(exchange, holder);
  const views = heldViews(router, keyspace);
  const { control, engine, members } = views.reduce((one, other) => (isWeaker(other, one) ? other : one));
  if (!members.includes(router.self))
    throw new KvorumError('not_member', `${router.self} is no member of ${keyspace.name}`);
  const { leader, leader_http } = leaderMembers(router, keyspace);
  const partitions = keyspace.partitions === undefined ? {} : { partitions: views.length };
  exchange.json(200, {
    keyspace: keyspace.name,
    ...quorumMembers(control, engine),
    leader,
    leader_http,
    ...partitions,
  });
}

function isWeaker({ engine: one }: SemisyncView, { engine: other }: SemisyncView): boolean {
  if (one.writeQuorum !== other.writeQuorum) return one.writeQuorum < other.writeQuorum;
  // Only a leader knows how many followers are available.
  return one.role === 'leader' && (other.role !== 'leader' || one.available < other.available);
}

function writeQuorumOf(given: unknown, followers: number): number {
  if (typeof given === 'number' && Number.isInteger(given) && given >= 0 && given <= followers) return given;
  const read = given === undefined ? '"write_quorum" is missing' : `"write_quorum" is ${JSON.stringify(given)}`;
  throw new KvorumError('bad_request', `${read}: allowed is a whole number of followers, 1 to ${followers}`);
}

/** Refuses a leader-only request. Without a known leader the status is 503, so that the client retries. */
function forbid(exchange: Exchange, keyspace: Keyspace): void {
  const error = notLeader(exchange.router, keyspace);
  exchange.fail(error, [], error.code === 'not_leader' ? FORBIDDEN : error.spec.http);
}

/**
 * Adds the forced promotion as a remedy to a refused quorum change, which would need the old quorum to commit. If an
 * earlier request has set `writeQuorum`, the error says so, since its refused repetition would suggest the opposite.
 */
function withRemedy(router: Router, keyspace: Keyspace, writeQuorum: number, failure: unknown): KvorumError {
  const error = toKvorumError(failure);
  if (error.code !== 'not_enough_replicas') return error;
  const isSet = groupsOf(keyspace).every((group) => semisyncView(group)?.engine.writeQuorum === writeQuorum);
  const already = isSet ? `The write quorum is ${writeQuorum} already at ${router.self}. ` : '';
  const shortage = shortageOf(router, keyspace);
  const remedy =
    shortage === null
      ? ''
      : `, and a change of the write quorum needs the old one. ${quorumRemedy(shortage, router.self, keyspace.name)}`;
  return new KvorumError(error.code, already + error.message + remedy, { cause: error, extra: error.extra ?? {} });
}

function failHere(exchange: Exchange, keyspace: Keyspace, writeQuorum: number, failure: unknown): void {
  // The remedy is left to the forwarding replica, which names the whole keyspace.
  const error = wasForwarded(exchange)
    ? toKvorumError(failure)
    : withRemedy(exchange.router, keyspace, writeQuorum, failure);
  if (error.code === 'not_leader') forbid(exchange, keyspace);
  else exchange.fail(error);
}

function changeDocument({ name }: Keyspace, followers: number, change: QuorumChange): JsonObject {
  const { before, effectiveIndex, failoverTolerance, writeQuorum } = change;
  return {
    keyspace: name,
    write_quorum: writeQuorum,
    old: before,
    new: writeQuorum,
    effective_offset: effectiveIndex,
    failover_tolerance: failoverTolerance,
    follower_count: followers,
  };
}

function followersOf(group: Keyspace): number {
  return group.admin?.semisync?.followers ?? Math.max(0, membershipsOf(group).latest.membership.voters.length - 1);
}

/** Sends a quorum change to the leader of each partition. */
function changeAtLeaders(router: Router, keyspace: Keyspace, writeQuorum: number): Promise<readonly JsonObject[]> {
  const request = { path: '/admin/quorum', body: { write_quorum: writeQuorum }, timeoutMs: PROMOTION_MS_MAX };
  return inEachGroup(groupsOf(keyspace), (group) =>
    atLeader(router, group, request, async () => {
      const [{ control }] = heldViews(router, group);
      return changeDocument(group, control.followers, await control.setWriteQuorum(writeQuorum));
    }),
  );
}

/** Answers a quorum change once the undeclared databases have it too, which are as durable as the default keyspace. */
function answerChange(exchange: Exchange, keyspace: Keyspace, writeQuorum: number, document: JsonObject): void {
  const { router } = exchange;
  const databases = databasesLike(router, keyspace);
  const names = databases.map(({ name }) => name);
  const changes = Promise.allSettled(databases.map((each) => changeAtLeaders(router, each, writeQuorum)));
  exchange.extendTimeout(PROMOTION_MS_MAX);
  exchange.later(changes, (outcomes) => {
    const failure = failureIn(
      databases,
      outcomes,
      `${keyspace.name} has the write quorum ${writeQuorum}. It is not set in`,
    );
    if (failure !== null) exchange.fail(failure);
    else exchange.json(200, { ...document, ...(names.length > 0 && { databases: names }) });
  });
}

/** The response shows the figures of one of the partitions. */
function setQuorumOfPartitions(exchange: Exchange, keyspace: Keyspace, given: unknown): void {
  const { router } = exchange;
  const writeQuorum = writeQuorumOf(given, Math.min(...groupsOf(keyspace).map(followersOf)));
  exchange.extendTimeout(PROMOTION_MS_MAX);
  changeAtLeaders(router, keyspace, writeQuorum).then(
    (all) =>
      answerChange(exchange, keyspace, writeQuorum, {
        ...(all.find(({ old }) => old !== writeQuorum) ?? all[0]),
        keyspace: keyspace.name,
        partitions: all.length,
      }),
    (failure: unknown) => exchange.fail(withRemedy(router, keyspace, writeQuorum, failure)),
  );
}

function setQuorum(exchange: Exchange, keyspace: Keyspace, given: unknown): void {
  if (keyspace.partitions !== undefined) return setQuorumOfPartitions(exchange, keyspace, given);
  const [{ control }] = heldViews(exchange.router, keyspace);
  const leader = keyspace.leader();
  // Before bootstrap the members are unknown, and so is the valid range of the quorum.
  const noMembersYet = leader === null && control.followers === 0;
  if (leader?.isSelf === false || noMembersYet) {
    forbid(exchange, keyspace);
    return;
  }
  const writeQuorum = writeQuorumOf(given, control.followers);
  control.setWriteQuorum(writeQuorum).then(
    (change) =>
      answerChange(exchange, keyspace, change.writeQuorum, changeDocument(keyspace, control.followers, change)),
    (failure: unknown) => exchange.run(() => failHere(exchange, keyspace, writeQuorum, failure)),
  );
}

function promote(exchange: Exchange, keyspace: Keyspace, force: boolean, given: unknown): void {
  const { router } = exchange;
  const views = heldViews(router, keyspace);
  const followers = Math.min(...views.map(({ control }) => control.followers));
  const writeQuorum = given === undefined ? undefined : writeQuorumOf(given, followers);
  if (writeQuorum !== undefined && !force) {
    throw new KvorumError('bad_request', '"write_quorum" takes "force": true; POST /admin/quorum changes it otherwise');
  }
  // A replica that is shutting down refuses leadership, as happens when the whole cluster stops.
  const leaving = exchange.router.readiness().some(({ name, ok }) => name === 'draining' && !ok);
  if (leaving) throw new KvorumError('draining', `${exchange.router.self} is about to stop`);
  exchange.extendTimeout(PROMOTION_MS_MAX);
  exchange.jsonLater(promoteSelf(router, keyspace, force, writeQuorum));
}

const PARTITIONS = part.maybe({
  ...part.COUNT,
  description: 'The number of partitions that the answer covers',
});

const DATABASES = part.maybe({
  ...part.list(part.TEXT),
  description: 'The undeclared databases that were changed with the default keyspace',
});

const QUORUM = {
  keyspace: part.TEXT,
  partitions: PARTITIONS,
  write_quorum: { ...part.COUNT, description: 'Followers that must acknowledge a write' },
  follower_count: part.COUNT,
  failover_tolerance: {
    type: 'integer',
    description: 'Members that may be down while a lossless promotion is still possible',
  },
} as const;

const SHOWN_QUORUM = {
  ...QUORUM,
  available: {
    ...part.MAYBE_COUNT,
    description: 'Followers that could acknowledge now; known to the leader',
  },
  promises: { ...part.COUNT, description: 'Members that it takes for a promotion without loss' },
  leader: part.MAYBE_TEXT,
  leader_http: part.MAYBE_TEXT,
} as const;

export const QUORUM_ROUTES: readonly RouteSpec[] = [
  route('GET', '/admin/quorum', {
    id: 'showQuorum',
    needs: 'user',
    tag: 'admin',
    summary: 'The write quorum, as far as this replica knows',
    fields: { keyspace: WITH_QUORUM_QUERY },
    response: part.responses([400, 404, 503], {
      200: part.json('The write quorum, and what it means for a promotion', SHOWN_QUORUM),
    }),
    handle: (exchange, { keyspace }) => showQuorum(exchange, keyspace),
  }),
  route('POST', '/admin/quorum', {
    id: 'setQuorum',
    needs: 'admin',
    tag: 'admin',
    summary: 'Change how many followers have a write before it is answered; leader only',
    description:
      'Answered when the change itself is committed, with the old quorum. Writes in progress keep theirs. It is part of the ' +
      'log: it survives restarts and promotions. For a keyspace with partitions any replica may be asked, and changes all of them. ' +
      'A change in the default keyspace includes its undeclared databases.',
    echoes: SHOWN_QUORUM,
    fields: {
      writeQuorum: { ...number('write_quorum', { description: '1 to the number of followers' }), isNeeded: true },
      keyspace: WITH_QUORUM,
    },
    response: part.responses([400, 403, 404, 415, 503, 504], {
      200: part.json('In force for every later write', {
        ...QUORUM,
        databases: DATABASES,
        old: part.COUNT,
        new: part.COUNT,
        effective_offset: { ...part.COUNT, description: 'Entries after it take the new quorum' },
      }),
    }),
    handle: (exchange, { keyspace, writeQuorum }) => setQuorum(exchange, keyspace, writeQuorum),
  }),
  route('POST', '/admin/promote', {
    id: 'promote',
    needs: 'admin',
    tag: 'admin',
    summary: 'Make this replica the leader',
    description:
      'Refused when too few members promise to follow it for every acknowledged write to be among theirs. force: with ' +
      'the members that answer, even if acknowledged writes may be lost; /admin/failovers lists those. write_quorum, with force only: ' +
      'where followers are gone for good, and too few are left to change it. The leader itself may be asked for that. ' +
      'A forced promotion in the default keyspace includes its undeclared databases.',
    fields: {
      keyspace: WITH_QUORUM,
      force: flag('force'),
      writeQuorum: number('write_quorum', { description: 'The write quorum of the new epoch; with force only' }),
    },
    bodyIs: 'optional',
    response: part.responses([400, 404, 409, 415, 503], {
      200: part.json('This replica is the leader', {
        keyspace: part.TEXT,
        leader: part.TEXT,
        partitions: PARTITIONS,
        databases: DATABASES,
        epoch: part.COUNT,
        promised: { ...part.list(part.TEXT), description: 'Members that promised to follow' },
        required: { ...part.COUNT, description: 'The number of promises that preserves all acknowledged writes' },
        loss_possible: part.FLAG,
        write_quorum: { ...part.COUNT, description: 'The write quorum of the new epoch' },
      }),
    }),
    handle: (exchange, { force, keyspace, writeQuorum }) => promote(exchange, keyspace, force, writeQuorum),
  }),
];
