import type { Cursor } from '../../../transfer/archive/source.js';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { cursorAt } from '../../../replica/groups/leaderless/delta-order.js';
import { encodePage, encodeSnapshot } from '../../archive-frames.js';
import { forgetArchive } from '../../archive-records.js';
import { localSource, partitionNamed } from '../../archive-source.js';
import type { Exchange } from '../exchange.js';
import { streamFrames } from '../operations/backup-stream.js';
import { baseUrl } from '../peers/peer-requests.js';
import { holderLocation } from '../peers/redirect.js';
import { route, type RouteSpec } from '../route.js';
import { converted, flag, inQuery, integer, needed, queryFlag, queryText, text, type Field } from '../schema/fields.js';
import * as part from '../schema/json-schema.js';

const BYTES = 'application/octet-stream';
/** The socket timeout for the checkpoint that precedes a snapshot, which is slow after many changes. */
const CHECKPOINT_MS = 600_000;
/** The bound on a target's address and an archiver's id, which the system group stores. */
const NAME_CHARACTERS_MAX = 2000;

/** An archiver polls these routes several times a second. */
const POLLED = { needs: 'backup', isAudited: false, tag: 'admin', operation: 'archive' } as const;

const FRAMES = part.responses([400, 404, 503, 504], {
  200: { description: 'Frames', content: { [BYTES]: { schema: { type: 'string', format: 'binary' } } } },
  307: part.json('A replica that holds the partition', { location: part.TEXT }),
});

function count(name: string, description: string): Field<number | undefined> {
  return integer(name, { minimum: 0, maximum: Number.MAX_SAFE_INTEGER, description });
}

export function neededCount(name: string, description: string): Field<number> {
  return needed(count(name, description), `"${name}" is missing`);
}

function boundedName(name: string, description: string): Field<string | undefined> {
  return converted(text(name, { description, maxLength: NAME_CHARACTERS_MAX }), (value) => {
    if ((value?.length ?? 0) <= NAME_CHARACTERS_MAX) return value;
    throw new KvorumError('bad_request', `"${name}" has more than ${NAME_CHARACTERS_MAX} characters`);
  });
}

export function neededName(name: string, description: string): Field<string> {
  return needed(boundedName(name, description), `"${name}" is missing`);
}

const PARTITION = needed(queryText('partition', { description: 'As orders/3, or orders' }), '"partition" is missing');
const TARGET = neededName('target', "The archive's address");

/** A list with a space between its items, none of which has one. */
function words(name: string, description: string): Field<readonly string[] | undefined> {
  return converted(text(name, { description }), (value) => value?.split(' '));
}

const VECTOR = converted(
  words('vector', 'The last batch of each origin, as origin:seq:boot, with spaces between'),
  (dots = []) =>
    dots.map((dot) => {
      const [, origin, seq, boot] = /^(.+):(\d{1,15}):(\d{1,15})$/.exec(dot) ?? [];
      if (origin === undefined) throw new KvorumError('bad_request', 'An item of "vector" is not origin:seq:boot');
      return [origin, Number(seq), Number(boot)] as const;
    }),
);

function redirect(exchange: Exchange, location: string): void {
  exchange.json(307, { location }, ['location', location]);
}

/** Redirects to a holder if this replica is none, and returns true if it did. */
function sentToHolder(exchange: Exchange, partition: string): boolean {
  const group = partitionNamed(exchange.router, partition);
  const isRemote = group !== undefined && (group.admin === null || group.isUnderRepair === true);
  const location = isRemote ? holderLocation(exchange, group) : null;
  if (location !== null) redirect(exchange, location);
  return location !== null;
}

function sendPage(exchange: Exchange, partition: string, cursor: Cursor, among?: readonly string[]): void {
  const hasTail = exchange.router.system?.tails.read(cursor) !== undefined;
  if (!hasTail && among === undefined && sentToHolder(exchange, partition)) return;
  const read = localSource(exchange.router).readLog(partition, cursor, among);
  exchange.later(read, (page) => exchange.send(200, BYTES, encodePage(page)));
}

function sendSnapshot(exchange: Exchange, partition: string, prefersOrigin: boolean): void {
  if (sentToHolder(exchange, partition)) return;
  exchange.extendTimeout(CHECKPOINT_MS);
  const sent = localSource(exchange.router)
    .openSnapshot(partition, prefersOrigin)
    .then(async (snapshot) => {
      try {
        exchange.checkRights();
        return await streamFrames(exchange, encodeSnapshot(snapshot));
      } finally {
        snapshot.close();
      }
    })
    .catch((error: unknown) => {
      // The first snapshot of a partition takes a write, which a semisync follower refuses.
      const isForLeader = isKvorumError(error) && error.code === 'not_leader';
      const base = isForLeader ? baseUrl(partitionNamed(exchange.router, partition)?.leader()?.http ?? null) : null;
      if (base === null) throw error;
      redirect(exchange, base + exchange.url);
    });
  exchange.later(sent, () => undefined);
}

export const ARCHIVE_ROUTES: readonly RouteSpec[] = [
  route('GET', '/admin/archive/catalog', {
    ...POLLED,
    id: 'archiveCatalog',
    summary: 'The identity and the settings of the cluster, for an archiver',
    description: 'The answer has the hashes of passwords and tokens.',
    response: part.responses([400, 503], {
      200: part.json('The settings are those of GET /admin/backup/settings', {
        cluster: part.TEXT,
        history_id: part.MAYBE_TEXT,
        complete_ms: part.COUNT,
        settings: { type: 'object' },
        drops: part.OBJECTS,
        libraries_revision: part.COUNT,
        rewind: part.maybe({ type: 'object' }),
        hurry_until_ms: part.COUNT,
        feature_level: part.COUNT,
      }),
    }),
    handle: (exchange) =>
      exchange.later(localSource(exchange.router).catalog(), ({ cluster, drops, settings, ...catalog }) => {
        const { completeMs, featureLevel = 0, historyId, hurryUntilMs = 0, librariesRevision, rewind } = catalog;
        const facts = { history_id: historyId, complete_ms: completeMs, libraries_revision: librariesRevision };
        exchange.json(200, {
          cluster,
          settings,
          drops,
          ...facts,
          rewind,
          hurry_until_ms: hurryUntilMs,
          feature_level: featureLevel,
        });
      }),
  }),
  route('GET', '/admin/archive/libraries', {
    ...POLLED,
    id: 'archiveLibraries',
    summary: 'The function libraries, for an archiver',
    description: 'Unlike GET /admin/functions, it fails while the system group has no quorum.',
    response: part.responses([400, 503], { 200: part.json('With every change', { libraries: part.OBJECTS }) }),
    handle: (exchange) =>
      exchange.later(localSource(exchange.router).libraries(), (libraries) => exchange.json(200, { libraries })),
  }),
  route('GET', '/admin/archive/snapshot', {
    id: 'archiveSnapshot',
    needs: 'backup',
    isAudited: true,
    tag: 'admin',
    summary: 'A fresh checkpoint of a partition, and its position in the log',
    fields: {
      partition: PARTITION,
      origin: queryFlag('origin', { description: 'Prefer the state with which the partition began' }),
    },
    response: FRAMES,
    handle: (exchange, { origin, partition }) => sendSnapshot(exchange, partition, origin),
  }),
  route('GET', '/admin/archive/log', {
    ...POLLED,
    id: 'archiveLog',
    summary: 'About 4 MiB of the committed entries after a position, or the reason why the log does not continue it',
    description: 'The replica keeps the entries after the position for a minute, up to 64 MiB beyond retainBytes.',
    fields: {
      partition: PARTITION,
      group: needed(queryText('group', { description: 'The group of the position' }), '"group" is missing'),
      index: inQuery(neededCount('index', 'The last entry that the client has')),
      term: inQuery(neededCount('term', "That entry's term")),
      termId: inQuery(neededCount('term_id', "That term's id")),
    },
    response: FRAMES,
    handle: (exchange, { partition, ...cursor }) => sendPage(exchange, partition, cursor),
  }),
  route('POST', '/admin/archive/deltas', {
    ...POLLED,
    id: 'archiveDeltas',
    summary: 'Like GET /admin/archive/log, for the batches of a leaderless partition that a version vector lacks',
    fields: {
      partition: neededName('partition', 'As orders/3, or orders'),
      group: neededName('group', 'The group of the vector'),
      vector: VECTOR,
      among: words('among', 'The replicas that may answer, with spaces between'),
    },
    response: FRAMES,
    handle: (exchange, { among, group, partition, vector }) =>
      sendPage(exchange, partition, cursorAt(group, vector), among),
  }),
  route('POST', '/admin/archive/report', {
    ...POLLED,
    id: 'reportArchive',
    summary: 'Claim an archive for an archiver, and record up to when it can restore the cluster',
    fields: {
      target: TARGET,
      server: boundedName('server', "The server of the target's bucket"),
      archiveId: boundedName('archive_id', 'The id inside the archive, if it has one'),
      writer: neededName('writer', "The archiver's random id"),
      reports: neededCount('reports', 'The highest count of reports that the archive holds'),
      restorableToMs: integer('restorable_to_ms', {
        minimum: 0,
        maximum: 2 ** 48,
        description: 'If absent, the recorded time stays',
      }),
      trouble: text('trouble', { description: "The archiver's present error" }),
      isLast: flag('last', { description: 'The archiver stops, and gives up its claim' }),
    },
    response: part.responses([400, 415, 503, 504], {
      200: part.json('The verdict', {
        kind: part.oneOf('granted', 'standby', 'foreign'),
        reports: part.maybe(part.COUNT),
        written: part.maybe(part.FLAG),
        storedMs: part.maybe(part.COUNT),
      }),
    }),
    handle: (exchange, { restorableToMs = null, trouble = null, ...report }) =>
      exchange.jsonLater(localSource(exchange.router).report({ ...report, restorableToMs, trouble })),
  }),
  route('DELETE', '/admin/archive', {
    id: 'forgetArchive',
    needs: 'admin',
    tag: 'admin',
    summary: 'Forget an archive that is gone for good, which ends its warning',
    description: 'No object of the archive is deleted. An archiver that still runs records the archive again.',
    fields: { target: TARGET },
    response: part.responses([400, 415, 503, 504], {
      200: part.json('Whether it was known', { forgotten: part.FLAG }),
    }),
    handle: (exchange, { target }) =>
      exchange.jsonLater(forgetArchive(exchange.router, target).then((forgotten) => ({ forgotten }))),
  }),
];
