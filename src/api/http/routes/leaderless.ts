import { KvorumError } from '../../../base/errors/error.js';
import { CONFLICTS } from '../../../config/topology.js';
import type { Keyspace } from '../../../replica/router.js';
import type { Exchange } from '../exchange.js';
import { converted, limit, queryText, text } from '../schema/fields.js';
import {
  leaderlessView,
  leaderlessViews,
  overwrittenJson,
  syncDocument,
  type LeaderlessView,
} from '../views/leaderless.js';
import { route, type RouteSpec } from '../route.js';
import * as part from '../schema/json-schema.js';

const CONFLICTS_DEFAULT = 100;

/** Returns the view of the named keyspace, or of every leaderless one. */
function viewsOf(name: string | undefined, exchange: Exchange): readonly LeaderlessView[] {
  if (name === undefined) return leaderlessViews(exchange.router);
  const keyspace: Keyspace = exchange.keyspaceNamed(name);
  const view = leaderlessView(keyspace);
  if (view !== null) return [view];
  throw new KvorumError('unsupported_operation', `The keyspace ${name} has a leader: its writes have one order`);
}

const ONLY = { description: 'Restricts the request to this keyspace' } as const;
const IN_QUERY = converted(queryText('keyspace', ONLY), viewsOf);
const IN_BODY = converted(text('keyspace', ONLY), viewsOf);

/** Lists the values that last-writer-wins discarded in favour of concurrent writes, newest first. */
function conflicts(exchange: Exchange, views: readonly LeaderlessView[], atMost: number): void {
  const keyspaces = views.map(({ control, keyspace }) => {
    const { entries, total } = control.overwritten(atMost);
    const name = JSON.stringify(keyspace.name);
    const shown = entries.map(overwrittenJson).join(',');
    return `{"keyspace":${name},"policy":"${control.conflicts}","total":${total},"conflicts":[${shown}]}`;
  });
  exchange.json(200, `{"id":${JSON.stringify(exchange.router.self)},"keyspaces":[${keyspaces.join(',')}]}`);
}

function answerSync(exchange: Exchange, status: number, views: readonly LeaderlessView[]): void {
  const { self } = exchange.router;
  exchange.json(status, { id: self, keyspaces: views.map((view) => syncDocument(view, self)) });
}

async function scrubbed({ control, keyspace }: LeaderlessView): Promise<Record<string, unknown>> {
  const differing = await control.scrub();
  return { keyspace: keyspace.name, equal: differing.length === 0, differing };
}

const BATCHES = part.list(part.record({ origin: part.TEXT, replica: part.TEXT, batches: part.COUNT }));
const VECTOR = {
  type: 'object',
  additionalProperties: part.COUNT,
  description: 'Per origin, up to which of its batches everything is there',
} as const;

const PEER = part.record({
  id: part.TEXT,
  alive: { ...part.FLAG, description: 'Whether the answering replica considers the peer alive' },
  phi: {
    type: ['number', 'null'],
    description: 'Phi of the accrual failure detector; above 8 the peer counts as down',
  },
  last_heard_ms: { type: ['integer', 'null'], minimum: 0 },
  lag: { ...part.COUNT, description: 'Batches of the answering replica that this peer lacks' },
  origin: part.MAYBE_TEXT,
  syncing: part.FLAG,
});

const SYNC_VIEW = part.record({
  id: part.TEXT,
  keyspaces: part.list(
    part.record({
      keyspace: part.TEXT,
      engine: part.TEXT,
      state: { type: 'string', enum: ['starting', 'syncing', 'behind', 'ready'] },
      synced: part.FLAG,
      clock: part.COUNT,
      vector: VECTOR,
      behind: BATCHES,
      buffered: BATCHES,
      stable: part.COUNT,
      stable_blocked_by: part.list(part.TEXT),
      peers: part.list(PEER),
    }),
  ),
});

const STAMP = part.record({ version: part.TEXT, replica: part.TEXT, wall_ms: { type: 'integer' } });

export const LEADERLESS_ROUTES: readonly RouteSpec[] = [
  route('GET', '/admin/conflicts', {
    id: 'conflicts',
    needs: 'admin',
    tag: 'admin',
    summary: 'Values that concurrent writes replaced, newest first',
    description:
      'Values that last-writer-wins has discarded, and in a merging keyspace descriptions of the types that another type hides, as far as this replica remembers.',
    fields: { views: IN_QUERY, atMost: limit(CONFLICTS_DEFAULT, 'Per keyspace; more') },
    response: part.responses([400, 404], {
      200: part.json('Per leaderless keyspace', {
        id: part.TEXT,
        keyspaces: part.list(
          part.record({
            keyspace: part.TEXT,
            policy: { type: 'string', enum: CONFLICTS },
            total: part.COUNT,
            conflicts: part.list(
              part.record({
                ...part.KEY_FIELDS,
                winner: STAMP,
                loser: STAMP,
                lost: { type: 'string', enum: ['put', 'delete'] },
                ...part.VALUE_FIELDS,
                value_bytes: { ...part.COUNT, description: 'Size of the whole value; only its beginning is kept' },
              }),
            ),
          }),
        ),
      }),
    }),
    handle: (exchange, { atMost, views }) => conflicts(exchange, views, atMost),
  }),
  route('GET', '/admin/sync', {
    id: 'sync',
    needs: 'user',
    tag: 'admin',
    summary: 'The replication progress of this replica in each leaderless keyspace',
    fields: { views: IN_QUERY },
    response: part.responses([400, 404], { 200: part.document('Per leaderless keyspace', SYNC_VIEW) }),
    handle: (exchange, { views }) => answerSync(exchange, 200, views),
  }),
  route('POST', '/admin/sync', {
    id: 'syncNow',
    needs: 'admin',
    tag: 'admin',
    summary: 'Ask every live member for what it has, now',
    description: 'Answers at once, with the state before; GET /admin/sync shows when it is done.',
    fields: { views: IN_BODY },
    bodyIs: 'optional',
    response: part.responses([400, 404, 415], { 202: part.document('Asked', SYNC_VIEW) }),
    handle: (exchange, { views }) => {
      for (const { control } of views) control.gossipNow();
      answerSync(exchange, 202, views);
    },
  }),
  route('POST', '/admin/scrub', {
    id: 'scrub',
    needs: 'admin',
    tag: 'admin',
    summary: 'Compare range hashes with all members now',
    fields: { views: IN_BODY },
    bodyIs: 'optional',
    response: part.responses([400, 404, 415, 503], {
      200: part.json('Members that hold something else although they have seen the same', {
        id: part.TEXT,
        keyspaces: part.list(part.record({ keyspace: part.TEXT, equal: part.FLAG, differing: part.list(part.TEXT) })),
      }),
    }),
    handle: (exchange, { views }) => {
      const all = Promise.all(views.map(scrubbed));
      exchange.jsonLater(all.then((keyspaces) => ({ id: exchange.router.self, keyspaces })));
    },
  }),
];
