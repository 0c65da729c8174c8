import type { ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Consistency, Keyspace, Router } from '../../../replica/router.js';
import { adminOf, groupsOf, membershipsOf } from '../../../replica/routing/keyspace-admin.js';
import { consistencyNamed } from '../operations/read.js';
import { atLeader, inEachGroup } from '../admin/each-partition.js';
import type { Exchange } from '../exchange.js';
import { KEYSPACE, needed, text } from '../schema/fields.js';
import { wasForwarded } from '../peers/forward.js';
import type { JsonObject } from '../format/json.js';
import { baseUrl } from '../peers/peer-requests.js';
import { promoteTarget, PROMOTION_MS_MAX } from '../admin/promote.js';
import { route, type RouteSpec } from '../route.js';
import * as part from '../schema/json-schema.js';

const PROMETHEUS = 'text/plain; version=0.0.4; charset=utf-8';

/** Returns the name that /admin/read-policy uses for a consistency. */
function policyOf(consistency: Consistency): string {
  return consistency === 'linearizable' ? 'readindex' : consistency;
}

function policyMembers(keyspace: Keyspace): Record<string, string> {
  const consistency = keyspace.defaultConsistency;
  return { keyspace: keyspace.name, policy: policyOf(consistency), consistency };
}

function transferLeader(exchange: Exchange, keyspace: Keyspace, target: string | undefined): void {
  const replica = exchange.router.replicas.find(({ id }) => id === target);
  if (target !== undefined && replica === undefined) {
    throw new KvorumError('unknown_replica', `There is no replica ${JSON.stringify(target)}`);
  }
  if (!keyspace.can.order) {
    throw new KvorumError(
      'unsupported_operation',
      `The keyspace ${keyspace.name} has no leader: every member takes writes`,
    );
  }
  const { router } = exchange;
  const to = replica?.id ?? null;
  exchange.extendTimeout(PROMOTION_MS_MAX);
  if (keyspace.partitions === undefined)
    exchange.jsonLater(transferGroup(router, keyspace, to, !wasForwarded(exchange)));
  else
    exchange.jsonLater(to === null ? handOverPartitions(router, keyspace) : transferPartitions(router, keyspace, to));
}

async function transferGroup(
  router: Router,
  group: Keyspace,
  target: ReplicaId | null,
  mayAsk = true,
): Promise<JsonObject> {
  if (group.can.writeQuorum) return await promoteTarget(router, group, target, mayAsk);
  requireLeading(group);
  return { keyspace: group.name, leader: await adminOf(group).transferLeader(target) };
}

function requireLeading(keyspace: Keyspace): void {
  const leader = keyspace.leader();
  if (leader === null) throw new KvorumError('no_leader');
  if (leader.isSelf) return;
  const url = baseUrl(leader.http);
  const extra = { leader: leader.id, leader_http: url };
  throw new KvorumError('not_leader', `The leader is ${leader.id}: ask it${url === null ? '' : ` at ${url}`}`, {
    extra,
  });
}

/** Makes `target` the leader of every partition in which it votes. */
async function transferPartitions(router: Router, keyspace: Keyspace, target: ReplicaId): Promise<JsonObject> {
  const groups = groupsOf(keyspace).filter((group) => membershipsOf(group).latest.membership.voters.includes(target));
  if (groups.length === 0)
    throw new KvorumError('transfer_failed', `${target} is no voter in any partition of ${keyspace.name}`);
  const request = { path: '/admin/transfer-leader', body: { target }, timeoutMs: PROMOTION_MS_MAX };
  await inEachGroup(groups, (group) => {
    const here = (): Promise<JsonObject> => transferGroup(router, group, target);
    return group.can.writeQuorum ? here() : atLeader(router, group, request, here);
  });
  return { keyspace: keyspace.name, leader: target, partitions: groups.length };
}

/** Hands over all partitions that this replica leads. The response names the replica that took most of them. */
async function handOverPartitions(router: Router, keyspace: Keyspace): Promise<JsonObject> {
  const groups = groupsOf(keyspace).filter((group) => group.leader()?.isSelf === true);
  if (groups.length === 0) {
    if (keyspace.leader() !== null) requireLeading(keyspace);
    const detail = `${router.self} leads no partition of ${keyspace.name}: name the target, or ask the replica that is to give up its partitions`;
    throw new KvorumError('bad_request', detail);
  }
  const results = await inEachGroup(groups, (group) => transferGroup(router, group, null));
  const leaders = results.map(({ leader }) => leader);
  const share = (id: unknown): number => leaders.filter((leader) => leader === id).length;
  const [leader] = [...new Set(leaders)].toSorted((one, other) => share(other) - share(one));
  return { keyspace: keyspace.name, leader, partitions: share(leader) };
}

const POLICY = { keyspace: part.TEXT, policy: part.TEXT, consistency: part.TEXT } as const;
const POLICIES = { ...POLICY, keyspaces: part.list(part.record(POLICY)) } as const;

export const ADMIN_ROUTES: readonly RouteSpec[] = [
  route('GET', '/metrics', {
    id: 'metrics',
    needs: 'metrics',
    tag: 'admin',
    operation: 'metrics',
    summary: 'Metrics for Prometheus',
    response: { 200: part.text('Text format 0.0.4') },
    handle: (exchange) =>
      exchange.later(exchange.router.metricsText(), (metrics) => exchange.send(200, PROMETHEUS, metrics)),
  }),
  route('GET', '/admin/metrics', {
    id: 'metricsJson',
    needs: 'metrics',
    tag: 'admin',
    operation: 'metrics',
    summary: 'Metrics as JSON',
    response: { 200: part.document('One element per metric', part.OBJECTS) },
    handle: (exchange) => exchange.jsonLater(exchange.router.metricsJson()),
  }),
  route('GET', '/admin/read-policy', {
    id: 'readPolicy',
    needs: 'user',
    tag: 'admin',
    summary: 'The default read consistency',
    response: {
      200: part.json('The default keyspace, and all keyspaces', POLICIES),
    },
    handle: (exchange) => {
      const { defaultKeyspace, keyspaces } = exchange.router;
      exchange.json(200, { ...policyMembers(defaultKeyspace), keyspaces: keyspaces.map(policyMembers) });
    },
  }),
  route('POST', '/admin/read-policy', {
    id: 'setReadPolicy',
    needs: 'admin',
    tag: 'admin',
    summary: 'Change what reads of this replica see by default, until it restarts',
    echoes: POLICIES,
    fields: {
      policy: needed(
        text('policy', {
          description: 'stale, readindex or lease; leader, strong or follower; of a leaderless keyspace a level',
        }),
        '"policy" is missing, for example stale, readindex or lease',
      ),
      keyspace: KEYSPACE,
    },
    response: part.responses([400, 404, 415], { 200: part.json('The policy now', POLICY) }),
    handle: (exchange, { keyspace, policy }) => {
      keyspace.defaultConsistency = consistencyNamed(exchange.router, keyspace, policy);
      exchange.json(200, policyMembers(keyspace));
    },
  }),
  route('POST', '/admin/transfer-leader', {
    id: 'transferLeader',
    needs: 'admin',
    tag: 'admin',
    summary: 'Hand leadership to another replica',
    description:
      'Ask the leader. Without target the most advanced follower is chosen. Where there is a write quorum any replica may be ' +
      'asked with a target, which is promoted. With partitions any replica may be asked: the target gets all that it holds; without ' +
      'target the replica that is asked gives up those that it leads.',
    fields: { keyspace: KEYSPACE, target: text('target') },
    bodyIs: 'optional',
    response: part.responses([400, 404, 415, 503], {
      200: part.json('The new leader', {
        keyspace: part.TEXT,
        leader: part.TEXT,
        partitions: part.maybe({ ...part.COUNT, description: 'Partitions that the new leader was given' }),
      }),
    }),
    handle: (exchange, { keyspace, target }) => transferLeader(exchange, keyspace, target),
  }),
];
