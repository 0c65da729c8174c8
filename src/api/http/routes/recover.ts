import { KvorumError } from '../../../base/errors/error.js';
import type { PartitionRecoveryPlan } from '../../../replica/system-control.js';
import { route, type RouteSpec } from '../route.js';
import { converted, flag, text } from '../schema/fields.js';
import * as part from '../schema/json-schema.js';
import { ids } from './rebalance.js';

/** The socket timeout: each keyspace waits for the elections of its survivors. */
const RECOVER_MS = 120_000;
const IDS = part.list(part.TEXT);

function planJson({ givenUp, waitsFor, ...rest }: PartitionRecoveryPlan): Record<string, unknown> {
  return { ...rest, given_up: givenUp, waits_for: waitsFor };
}

export const RECOVER_ROUTES: readonly RouteSpec[] = [
  route('POST', '/admin/recover', {
    id: 'recoverPartitions',
    needs: 'admin',
    tag: 'admin',
    summary: 'Let the placed partitions that have lost their majority go on from a survivor',
    bodyIs: 'optional',
    description: 'Acknowledged writes that the survivor lacks are lost. A partition without a survivor starts empty.',
    fields: {
      keyspace: converted(
        text('keyspace', { description: 'Restricts the request to this keyspace' }),
        (name, exchange) => (name === undefined ? undefined : exchange.keyspaceNamed(name).name),
      ),
      lost: ids('lost', 'Replicas that are down, and whose copies are given up'),
      dryRun: flag('dry_run', { description: 'Returns the plan without carrying it out' }),
    },
    response: part.responses([400, 404, 409, 415, 503, 504], {
      200: part.json('The partitions that could not go on', {
        dry_run: part.FLAG,
        partitions: part.list(
          part.record({
            keyspace: part.TEXT,
            engine: part.TEXT,
            partition: part.COUNT,
            survivors: { ...IDS, description: 'The replicas whose data is kept; without any, it starts empty' },
            given_up: IDS,
            holders: { ...IDS, description: 'The replicas that hold it once its copies are made' },
            waits_for: { ...IDS, description: 'Holders that are down and not lost; with any, it is left as it is' },
          }),
        ),
      }),
    }),
    handle: (exchange, request) => {
      const { system } = exchange.router;
      if (system === undefined) throw new KvorumError('unsupported_operation', 'No keyspace has placed partitions');
      exchange.extendTimeout(RECOVER_MS);
      exchange.later(system.recovery.recover(request), (plans) =>
        exchange.json(200, { dry_run: request.dryRun, partitions: plans.map(planJson) }),
      );
    },
  }),
];
