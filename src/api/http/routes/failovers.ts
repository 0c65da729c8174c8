import { KvorumError } from '../../../base/errors/error.js';
import { statusOf } from '../../../replica/routing/keyspace-admin.js';
import type { DiscardedWrites, Failover, Keyspace, LostWrites } from '../../../replica/router.js';
import type { Exchange } from '../exchange.js';
import { queryText } from '../schema/fields.js';
import { printable } from '../format/query.js';
import { route, type RouteSpec } from '../route.js';
import * as part from '../schema/json-schema.js';
import { lostCommandJson } from '../views/lost-writes.js';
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
  const facts = JSON.stringify({ ...discardedDocument(lost), truncated: lost.truncated === true }).slice(1, -1);
  return `{${head},${facts},"commands":[${lost.commands.map(lostCommandJson).join(',')}]}`;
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
            truncated: { ...part.FLAG, description: 'true: the file is damaged, or has more commands than are listed' },
            commands: {
              ...part.list({ type: 'object' }),
              description:
                'Each has offset, epoch, time_ms and operations, and may have guards, otherwise, calls and changes. An ' +
                'operation has its expiry, and its condition in if. A condition is written as in a transaction',
            },
          },
          ['id', 'keyspace'],
        ),
      ),
    }),
    handle: (exchange, { file, keyspace }) => exchange.jsonLater(failovers(exchange, keyspace, file)),
  }),
];
