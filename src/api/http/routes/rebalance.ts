import { replicaId, type ReplicaId } from '../../../base/brand.js';
import type { Router } from '../../../replica/router.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Move, Violation } from '../../../cluster/planner/types.js';
import type {
  PlacementControl,
  KeyspacePlan,
  RebalancePlan,
  RebalanceProgress,
} from '../../../replica/system-control.js';
import type { Exchange } from '../exchange.js';
import { converted, flag, given, text, type Field } from '../schema/fields.js';
import { route, type RouteSpec } from '../route.js';
import * as part from '../schema/json-schema.js';

/** The socket timeout for planning, which asks other replicas for the sizes of their partitions. */
const PLAN_MS = 25_000;

function controlOf({ router }: Exchange): PlacementControl {
  if (router.system !== undefined) return router.system.placement;
  throw new KvorumError(
    'unsupported_operation',
    'No keyspace of the topology votes, and none has partitions that move',
  );
}

/** Declares a list of replica ids: an array in the body, or comma-separated in the query. */
export function ids(name: string, description: string): Field<readonly ReplicaId[]> {
  return {
    body: { [name]: { ...part.list(part.TEXT), description } },
    read: (exchange, body) => {
      const value = given(exchange, body, name) ?? [];
      const list: unknown = typeof value === 'string' ? value.split(',') : value;
      if (Array.isArray(list) && list.every((id) => typeof id === 'string')) return list.map(replicaId);
      throw new KvorumError('bad_request', `"${name}" must be a list of ids of replicas`);
    },
  };
}

function moveJson({ from, partition, to }: Move): Record<string, unknown> {
  return { partition, from, to };
}

function violationText(violation: Violation): string {
  const where = violation.region === null ? '' : ` in region ${violation.region}`;
  if (violation.rule === 'copies') return `${violation.placed} copies${where} instead of ${violation.required}`;
  if (violation.rule === 'racks') return `${violation.partitions} partitions have two copies in one rack${where}`;
  return `replicas${where} hold from ${violation.least} to ${violation.most} partitions`;
}

/** The effect of the plan on the write quorum of a `semisync` keyspace. Draining a whole region drops copies, and violates no rule. */
function quorumTexts(router: Router, { keyspace: name, load, moves }: KeyspacePlan): readonly string[] {
  const keyspace = router.keyspace(name);
  if (keyspace?.can.writeQuorum !== true || moves.every(({ to }) => to !== null)) return [];
  const copies = [...load.values()].reduce((sum, held) => sum + held, 0) / (keyspace.partitions?.groups.length ?? 1);
  const highest = Math.max(1, copies - 1); // The last follower acknowledges its own removal.
  return [`a write quorum above ${highest} holds the moves up: kvorum quorum ${highest} --keyspace ${name}`];
}

function planJson(
  router: Router,
  { bytes, drained, keyspaces, seconds }: RebalancePlan,
  dryRun: boolean,
): Record<string, unknown> {
  return {
    dry_run: dryRun,
    moves: keyspaces.reduce((sum, { moves }) => sum + moves.length, 0),
    bytes,
    seconds: Math.ceil(seconds),
    drained,
    lowers_quorum: keyspaces.some(({ lowered }) => lowered !== null),
    keyspaces: keyspaces.map((plan) => ({
      keyspace: plan.keyspace,
      moves: plan.moves.map((move) => ({ ...moveJson(move), bytes: move.bytes })),
      load: Object.fromEntries(plan.load),
      violations: [
        ...plan.violations.map(violationText),
        ...(plan.lowered === null ? [] : [plan.lowered]),
        ...quorumTexts(router, plan),
      ],
    })),
  };
}

function progressJson({ drained, keyspaces }: RebalanceProgress): Record<string, unknown> {
  return {
    done: keyspaces.length === 0,
    drained,
    keyspaces: keyspaces.map(({ keyspace, left, running }) => ({
      keyspace,
      left,
      running: running.map((move) => ({ ...moveJson(move), arrived: move.arrived })),
    })),
  };
}

const MOVE = { partition: part.COUNT, from: part.MAYBE_TEXT, to: part.MAYBE_TEXT } as const;
const IDS = part.list(part.TEXT);
const DRY = 'Returns the plan without starting it';
/**
 * Both spellings of the dry-run flag: `dry_run` like the other fields, and `dryRun` as other stores' clients send it.
 */
const DRY_RUN: readonly [Field<boolean>, Field<boolean>] = [flag('dry_run', { description: DRY }), flag('dryRun', { description: DRY })]; // prettier-ignore

const PLAN = part.json('The moves, which are done one after the other from now on', {
  dry_run: part.FLAG,
  moves: part.COUNT,
  bytes: { ...part.COUNT, description: 'To be sent, by the sizes of the last checkpoints' },
  seconds: { ...part.COUNT, description: 'The minimum duration' },
  drained: { ...IDS, description: 'Replicas that are to hold nothing' },
  lowers_quorum: {
    ...part.FLAG,
    description: 'The moves leave acknowledged writes in fewer racks; `violations` says where',
  },
  keyspaces: part.list(
    part.record({
      keyspace: part.TEXT,
      moves: part.list(part.record({ ...MOVE, bytes: part.COUNT })),
      load: { type: 'object', additionalProperties: part.COUNT, description: 'Partitions of each replica afterwards' },
      violations: {
        ...part.list(part.TEXT),
        description: 'Placement rules that the available replicas cannot satisfy',
      },
    }),
  ),
});

export const REBALANCE_ROUTES: readonly RouteSpec[] = [
  route('GET', '/admin/rebalance', {
    id: 'rebalanceProgress',
    needs: 'user',
    tag: 'admin',
    summary: 'The moves of partitions that are left to be done, as far as this replica knows',
    response: part.responses([409], {
      200: part.json('Progress', {
        done: part.FLAG,
        drained: IDS,
        keyspaces: part.list(
          part.record({
            keyspace: part.TEXT,
            left: { ...part.COUNT, description: 'Moves that have not begun' },
            running: part.list(
              part.record({ ...MOVE, arrived: { ...part.FLAG, description: 'The new replica serves it already' } }),
            ),
          }),
        ),
      }),
    }),
    handle: (exchange) => exchange.json(200, progressJson(controlOf(exchange).progress)),
  }),
  route('POST', '/admin/rebalance', {
    id: 'rebalance',
    needs: 'admin',
    tag: 'admin',
    summary: 'Spread partitions evenly over the replicas, with the fewest moves',
    bodyIs: 'optional',
    description: 'Any replica takes the request. It is answered when the plan is recorded; GET shows how far it is.',
    fields: {
      keyspace: converted(
        text('keyspace', { description: 'Restricts the request to this keyspace' }),
        (name, exchange) => (name === undefined ? undefined : exchange.keyspaceNamed(name)),
      ),
      drain: ids('drain', 'Replicas that are to give away what they hold, and get nothing any more'),
      undrain: ids('undrain', 'Replicas that may hold partitions again'),
      dry: DRY_RUN[0],
      dryRun: DRY_RUN[1],
    },
    response: part.responses([400, 404, 409, 415, 503, 504], { 200: PLAN }),
    handle: (exchange, { drain, dry, dryRun: dryToo, keyspace, undrain }) => {
      const dryRun = dry || dryToo;
      exchange.extendTimeout(PLAN_MS);
      const request = { drain, undrain, dryRun, ...(keyspace !== undefined && { keyspace }) };
      exchange.later(controlOf(exchange).rebalance(request), (plan) =>
        exchange.json(200, planJson(exchange.router, plan, dryRun)),
      );
    },
  }),
  route('DELETE', '/admin/rebalance', {
    id: 'cancelRebalance',
    needs: 'admin',
    tag: 'admin',
    summary: 'Begin no further move; those that have begun are finished',
    response: part.responses([409, 503, 504], { 200: part.json('Cancelled', { cancelled: part.COUNT }) }),
    handle: (exchange) => {
      exchange.extendTimeout(PLAN_MS);
      exchange.later(controlOf(exchange).cancel(), (cancelled) => exchange.json(200, { cancelled }));
    },
  }),
];
