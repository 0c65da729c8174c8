import type { ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { errorOfAll } from '../../../base/errors/partial.js';
import type { Operation } from '../../../kv/types.js';
import type { Keyspace, ReadOptions, Router } from '../../../replica/router.js';
import { leaderlessControlOf } from '../../../replica/routing/keyspace-admin.js';
import { submitted } from '../../resp/keyspace-promises.js';
import { acknowledgedMembers, optionsOf } from '../operations/acknowledged.js';
import type { Exchange } from '../exchange.js';
import { converted, KEYSPACE, queryText, text } from '../schema/fields.js';
import { printable } from '../format/query.js';
import { regionsDocument } from '../views/regions.js';
import { listing } from '../middleware/authorize.js';
import { route, type RouteSpec } from '../route.js';
import * as part from '../schema/json-schema.js';
import { submit } from '../operations/write.js';
import { ENTRIES } from './batch.js';

const ONLY = { description: 'Only this region' } as const;

function checkedRegion(name: string | undefined, { router }: Exchange): string | undefined {
  if (name === undefined || router.replicas.some(({ region }) => region === name)) return name;
  throw new KvorumError('bad_request', `No replica is in the region ${printable(name)}`);
}

const REGION = converted(queryText('region', ONLY), checkedRegion);
const REGION_TO_ASK = converted(text('region', ONLY), checkedRegion);

/** The level of /replicate: a region has a write once a majority of its replicas has it. */
const LEVEL = 'each_quorum';

function replicate(exchange: Exchange, keyspace: Keyspace, entries: readonly Operation[]): void {
  const answer = (revision: number): void => {
    const head = `{"result":"ok","keyspace":${JSON.stringify(keyspace.name)},"entries":${entries.length}`;
    exchange.json(200, `${head},"revision":${revision}${acknowledgedMembers(exchange, LEVEL)}}`);
  };
  const options = optionsOf(exchange, LEVEL);
  if (keyspace.can.order) {
    submit(exchange, keyspace, entries, null, ({ revision }) => answer(revision), options);
    return;
  }
  const each = entries.map((operation) =>
    submitted(keyspace, { operations: [operation] }, options, exchange.author).then(({ revision }) => revision),
  );
  exchange.later(Promise.allSettled(each), (outcomes) => {
    const refused = outcomes.flatMap((outcome) =>
      outcome.status === 'rejected' ? [outcome.reason as KvorumError] : [],
    );
    const [first] = refused;
    if (first === undefined) answer(Math.max(...outcomes.map((outcome) => ('value' in outcome ? outcome.value : 0))));
    else if (refused.length === entries.length) throw errorOfAll(first, refused);
    else {
      const detail = `${refused.length} of ${entries.length} writes are not known to be in every region: ${first.message}`;
      throw new KvorumError('outcome_unknown', detail, { cause: first });
    }
  });
}

/**
 * Returns the replicas to synchronize with: those of the named region, else those of other regions, else all others.
 */
function sources({ region: own, replicas, self }: Router, region: string | undefined): readonly ReplicaId[] {
  const others = replicas.filter(({ id }) => id !== self);
  const there = others.filter((other) => (region === undefined ? other.region !== own : other.region === region));
  return (there.length === 0 && region === undefined ? others : there).map(({ id }) => id);
}

function synchronize(exchange: Exchange, keyspace: Keyspace, region: string | undefined): void {
  const { router } = exchange;
  const from = sources(router, region);
  const options: ReadOptions = { maxStalenessMs: 0, here: true, ...(!keyspace.can.order && { from }) };
  const compared = (): Promise<readonly ReplicaId[]> => leaderlessControlOf(keyspace)?.scrub() ?? Promise.resolve([]);
  const waiter = {
    onReadable: (): void =>
      exchange.run(() =>
        exchange.jsonLater(
          compared().then((differing) => ({
            id: router.self,
            region: router.region,
            keyspace: keyspace.name,
            from,
            equal: differing.length === 0,
            differing,
          })),
        ),
      ),
    onError: (_token: number, error: KvorumError): void => exchange.run(() => exchange.fail(error)),
  };
  keyspace.read('bounded', waiter, 0, options);
}

const NAMES = part.list(part.TEXT);

export const REGION_ROUTES: readonly RouteSpec[] = [
  route('GET', '/admin/regions', {
    id: 'regions',
    needs: 'user',
    tag: 'admin',
    summary: 'Regions, their replicas, and which levels can be met now',
    fields: { region: REGION },
    response: part.responses([400], {
      200: part.json('Read from the local state of this replica', {
        id: part.TEXT,
        region: part.MAYBE_TEXT,
        regions: part.list(
          part.record({
            region: part.MAYBE_TEXT,
            replicas: part.list(
              part.record({
                id: part.TEXT,
                connected: {
                  ...part.FLAG,
                  description: 'Whether the answering replica has a peer link to this replica',
                },
                round_trip_ms: {
                  type: ['number', 'null'],
                  description: 'The shortest of the last 16 that a leaderless keyspace has measured; null: not known',
                },
              }),
            ),
          }),
        ),
        keyspaces: part.list(part.record({ keyspace: part.TEXT, engine: part.TEXT, reads: NAMES, writes: NAMES })),
      }),
    }),
    handle: (exchange, { region }) => exchange.json(200, regionsDocument(exchange.router, region)),
  }),
  ...['/replicate', '/replicate/'].map((path) =>
    route('POST', path, {
      id: 'replicate',
      needs: 'write',
      uses: ({ entries, keyspace }) => ({
        commands: ['mset'],
        access: 'write',
        keyspace,
        keys: entries.map(({ key }) => key),
      }),
      tag: 'admin',
      operation: 'replicate',
      summary: 'Write keys, and answer when every region has them',
      description:
        'Writes with ?consistency=each_quorum. In a keyspace with a leader, the writes are one atomic batch.',
      fields: { keyspace: KEYSPACE, entries: ENTRIES },
      bodyBytes: 'batch',
      response: part.responses([400, 404, 413, 415, 503, 504], {
        200: part.json('A majority of the replicas of each region has them on their disks', {
          result: { const: 'ok' },
          keyspace: part.TEXT,
          entries: part.COUNT,
          revision: part.COUNT,
          ...part.ACKNOWLEDGED,
        }),
      }),
      handle: (exchange, { entries, keyspace }) => replicate(exchange, keyspace, entries),
    }),
  ),
  route('POST', '/replicate/sync', {
    id: 'replicateSync',
    needs: 'read',
    uses: ({ keyspace }) => ({ ...listing(), keyspace }),
    tag: 'admin',
    operation: 'replicate',
    summary: 'Answer when this replica has what the other regions have now',
    description:
      'Without a leader their replicas are asked for what they have acknowledged, and hashes are compared; with one it is all that was committed.',
    fields: { keyspace: KEYSPACE, region: REGION_TO_ASK },
    bodyIs: 'optional',
    response: part.responses([400, 404, 415, 503], {
      200: part.json('This replica has caught up', {
        id: part.TEXT,
        region: part.MAYBE_TEXT,
        keyspace: part.TEXT,
        from: { ...NAMES, description: 'The replicas that were compared with' },
        equal: part.FLAG,
        differing: { ...NAMES, description: 'Replicas that hold something else although they have seen the same' },
      }),
    }),
    handle: (exchange, { keyspace, region }) => synchronize(exchange, keyspace, region),
  }),
];
