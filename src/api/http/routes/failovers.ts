import { KvorumError } from '../../../base/errors/error.js';
import { statusOf } from '../../../replica/routing/keyspace-admin.js';
import { givenClientId } from '../../../state-machine/client-ids.js';
import type { CallRequest, Operation, ValueRef } from '../../../kv/types.js';
import type { DiscardedWrites, Failover, Keyspace, LostWrites } from '../../../replica/router.js';
import { keyMembers, valueMembers } from '../format/bytes.js';
import type { Exchange } from '../exchange.js';
import { queryText } from '../schema/fields.js';
import { printable } from '../format/query.js';
import { route, type RouteSpec } from '../route.js';
import * as part from '../schema/json-schema.js';
import { heldViews, WITH_QUORUM_QUERY } from '../views/semisync.js';

function discardedDocument({
  acknowledged,
  beforeLog = false,
  certain,
  entries,
  file,
  fromIndex,
  maybeAcknowledged,
  toIndex,
  writes,
}: DiscardedWrites): Record<string, unknown> {
  return {
    file,
    from_offset: fromIndex,
    to_offset: toIndex,
    entries,
    writes,
    acknowledged,
    maybe_acknowledged: maybeAcknowledged,
    certain,
    before_log: beforeLog,
  };
}

function failoverDocument({ before, discarded, epoch, forced, leader, startIndex }: Failover): Record<string, unknown> {
  return {
    epoch,
    leader,
    before,
    start_offset: startIndex,
    forced,
    discarded: discarded === null ? null : discardedDocument(discarded),
  };
}

/** Formats an operation as JSON text by hand, since keys and values may be any bytes. */
function operationJson(operation: Operation): string {
  const head = `"op":"${operation.op}",${keyMembers(operation.key)}`;
  if (operation.op === 'increment') return `{${head},"by":"${operation.delta}"}`;
  if (!('value' in operation)) return `{${head}}`;
  return `{${head},${valueMembers(whole(operation.value))}}`;
}

function whole(source: Uint8Array): ValueRef {
  return { source, start: 0, end: source.length };
}

function callJson({ args, name }: CallRequest): string {
  return `{"name":${JSON.stringify(name)},"arguments":[${args.map((each) => `{${valueMembers(whole(each))}}`).join(',')}]}`;
}

function commandJson({ command, epoch, index }: LostWrites['commands'][number]): string {
  const { calls, operations, session } = command;
  const client =
    session === undefined ? '' : `,"client_id":${JSON.stringify(givenClientId(session.clientId))},"seq":${session.seq}`;
  const called = calls === undefined ? '' : `,"calls":[${calls.list.map(callJson).join(',')}]`;
  return `{"offset":${index},"epoch":${epoch}${client},"operations":[${operations.map(operationJson).join(',')}]${called}}`;
}

async function failovers(exchange: Exchange, keyspace: Keyspace, file: string | undefined): Promise<string> {
  const head = JSON.stringify({ id: exchange.router.self, keyspace: keyspace.name }).slice(1, -1);
  const views = heldViews(exchange.router, keyspace);
  if (file === undefined) {
    const known: (Failover & { readonly partition?: number })[] = [];
    for (const { control, keyspace: group } of views) {
      const where = keyspace.partitions === undefined ? {} : { partition: statusOf(group).partition };
      for (const failover of await control.failovers()) known.push({ ...failover, ...where });
    }
    const acknowledged = known.reduce((sum, { discarded }) => sum + (discarded?.acknowledged ?? 0), 0);
    const maybe = known.reduce((sum, { discarded }) => sum + (discarded?.maybeAcknowledged ?? 0), 0);
    const shown = JSON.stringify(
      known.map(({ partition, ...failover }) => ({ partition, ...failoverDocument(failover) })),
    );
    return `{${head},"acknowledged_lost":${acknowledged},"maybe_acknowledged_lost":${maybe},"failovers":${shown}}`;
  }
  let lost: LostWrites | null = null;
  for (const { control } of views) lost ??= await control.lostWrites(file);
  if (lost === null) {
    throw new KvorumError(
      'lost_writes_not_found',
      `${exchange.router.self} has no file of lost writes ${printable(file)}`,
    );
  }
  const facts = JSON.stringify(discardedDocument(lost)).slice(1, -1);
  return `{${head},${facts},"commands":[${lost.commands.map(commandJson).join(',')}]}`;
}

const DISCARDED = {
  file: part.TEXT,
  from_offset: part.OFFSET,
  to_offset: part.OFFSET,
  entries: part.COUNT,
  writes: part.COUNT,
  acknowledged: {
    ...part.COUNT,
    description: 'Rolled-back writes that were acknowledged: possible only after a forced promotion',
  },
  maybe_acknowledged: {
    ...part.COUNT,
    description:
      'Other rolled-back writes that may have been acknowledged, which a follower or a restarted replica cannot tell',
  },
  certain: { ...part.FLAG, description: 'false: some of them may have survived after all' },
  before_log: {
    ...part.FLAG,
    description:
      'true: there was more before them, in the checkpoint alone, which a full sync replaced: it is not in the file',
  },
} as const;

export const FAILOVER_ROUTES: readonly RouteSpec[] = [
  route('GET', '/admin/failovers', {
    id: 'failovers',
    needs: 'admin',
    tag: 'admin',
    summary: 'Changes of leader that this replica knows of, newest first, and the writes that it rolled back',
    fields: { keyspace: WITH_QUORUM_QUERY, file: queryText('file', { description: 'The writes in this file' }) },
    response: part.responses([400, 404], {
      200: part.document(
        'Failovers, or the commands of a file',
        part.object(
          {
            id: part.TEXT,
            keyspace: part.TEXT,
            acknowledged_lost: part.COUNT,
            maybe_acknowledged_lost: part.COUNT,
            failovers: part.list(
              part.record({
                partition: part.maybe(part.COUNT),
                epoch: part.COUNT,
                leader: part.TEXT,
                before: part.MAYBE_TEXT,
                start_offset: part.OFFSET,
                forced: part.FLAG,
                discarded: { ...part.record(DISCARDED), type: ['object', 'null'] },
              }),
            ),
            ...DISCARDED,
            commands: part.list({ type: 'object' }),
          },
          ['id', 'keyspace'],
        ),
      ),
    }),
    handle: (exchange, { file, keyspace }) => exchange.jsonLater(failovers(exchange, keyspace, file)),
  }),
];
