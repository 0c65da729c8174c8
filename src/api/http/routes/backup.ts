import { hasLeader } from '../../../base/engines.js';
import { KvorumError } from '../../../base/errors/error.js';
import { sleep } from '../../../base/timers.js';
import { DecodeError } from '../../../kv/decode-error.js';
import type { KvReader } from '../../../kv/types.js';
import { LOAD_ID_MAX } from '../../../commands/chunks.js';
import { readItems } from '../../../transfer/backup/format/items.js';
import type { Keyspace, StateCopy } from '../../../replica/router.js';
import { moveActivityOf, PAUSE_MS_MAX, pauseMoves } from '../../resp/across/move-pause.js';
import { placeOf, streamBackup, type EarlierEnd, type PartPlace } from '../operations/backup-stream.js';
import { catchUp } from '../operations/catch-up.js';
import { statusOf } from '../../../replica/routing/keyspace-admin.js';
import { mediaType } from '../schema/body.js';
import type { Exchange } from '../exchange.js';
import { converted, inQuery, integer, needed, queryFlag, queryText, type Field } from '../schema/fields.js';
import { holderLocation } from '../peers/redirect.js';
import { REVISION_MAX } from '../../../base/revision-floor.js';
import { raiseRevision, restoreItems, type RestoreMode } from '../operations/restore.js';
import { route, type RouteSpec } from '../route.js';
import * as part from '../schema/json-schema.js';
import { BACKUP_SETTINGS_ROUTES } from './backup-settings.js';

const BYTES = 'application/octet-stream';
/** The socket timeout for the checkpoint that precedes a backup, which is slow after many changes. */
const CHECKPOINT_MS = 600_000;
/** The wait for keys in transit. It outlasts the two sweeps that settle an abandoned MOVE. */
const TRANSIT = { firstDelayMs: 20, pauseMs: 2000, waitMs: 30_000 } as const;

export const KEYSPACE = converted(
  queryText('keyspace', { description: 'Or one partition of it, as orders/3. Without it the default keyspace' }),
  (name, exchange) => (name === undefined ? exchange.router.defaultKeyspace : exchange.keyspaceNamed(name)),
);

const { body: SINCE_QUERY = {}, read: readSince } = integer('since', {
  minimum: 0,
  maximum: Number.MAX_SAFE_INTEGER,
  description:
    'Revision of an earlier backup: of keys that have not changed since, only the names are sent. Passed over where it means nothing (src/transfer/backup/FORMAT.md)',
});
const SINCE: Field<number | undefined> = { query: SINCE_QUERY, read: readSince };
const HISTORY = queryText('history', { description: 'The history that the base backup records for that revision' });

const IGNORED = { description: 'Has no effect. The CLI of 0.10 sends it' };
const LOAD = inQuery(
  integer('load', {
    minimum: 1,
    maximum: LOAD_ID_MAX,
    description: 'A random number that all requests for one collection of several chunks share',
  }),
);

const MOVING = converted(
  queryFlag('moving', {
    description:
      'Whether to include the keys that an unfinished MOVE has taken. If absent, the answer waits until none is in transit',
  }),
  (includes, exchange) => (exchange.query.has('moving') ? includes : undefined),
);
const QUEUED = queryFlag('queued', {
  description:
    'The client reads other partitions first, so the response may stay unread for hours. Refused as busy if connections are scarce',
});
const IMPORTING = queryFlag('importing', {
  description: 'The keyspace is in import mode, so values that have expired are written too',
});

/** Passes the read barrier of a keyspace's only group, or redirects to a replica that holds it. A leaderless group gives no reader. */
function withGroup(exchange: Exchange, keyspace: Keyspace, use: (group: Keyspace, reader?: KvReader) => void): void {
  const [group = keyspace, ...others] = keyspace.partitions?.groups ?? [];
  if (others.length > 0) {
    const length = others.length + 1;
    const detail = `Keyspace ${keyspace.name} has ${length} partitions, each with a moment of its own: ask for ${keyspace.name}/0 to ${keyspace.name}/${length - 1}`;
    throw new KvorumError('bad_request', detail);
  }
  if (group.admin?.copy === undefined || group.isUnderRepair === true) {
    const location = holderLocation(exchange, group);
    if (location === null) throw new KvorumError('not_member', `This replica does not hold ${group.name}`);
    exchange.json(307, { location }, ['location', location]);
    return;
  }
  exchange.extendTimeout(CHECKPOINT_MS);
  // The read barrier may have been passed at a peer.
  const start = (_token: number, reader: KvReader): void =>
    exchange.run(() => (group.isUnderRepair === true ? withGroup(exchange, keyspace, use) : use(group, reader)));
  if (!group.can.order) return use(group);
  // The read barrier makes the backup include every write acknowledged before the request, on any replica.
  const reading = { onReadable: start, onError: (_token: number, error: KvorumError) => exchange.fail(error) };
  if (group.can.writeQuorum) group.read('bounded', reading, 0, { here: true });
  else group.read('linearizable', reading, 0);
}

type UseCopy = (copy: StateCopy, place: PartPlace) => void;

/** Takes a snapshot of a keyspace's only group. `use` must close the copy. */
function withCopy(exchange: Exchange, keyspace: Keyspace, use: UseCopy): void {
  withGroup(exchange, keyspace, (group) => {
    const { router } = exchange;
    const place = placeOf(router, group);
    const take = (unheard: readonly string[]): void =>
      exchange.later(group.admin?.copy?.() ?? Promise.reject(new KvorumError('busy')), (copy) =>
        use(copy, { ...place, ...(unheard.length > 0 && { unheard }) }),
      );
    const [{ engine }, config] = [statusOf(group), router.configOf(place.keyspace)];
    if (hasLeader(engine)) return take([]);
    const writes = config !== undefined && 'writes' in config ? config.writes : 'one';
    exchange.later(catchUp(group, router.self, engine.members, writes), take);
  });
}

/** Like `withCopy`, but pauses moves and takes new snapshots until one has no key in transit. */
function withSettledCopy(exchange: Exchange, keyspace: Keyspace, use: UseCopy, waitedMs = 0): void {
  const pause = (ms: number): Promise<void> => pauseMoves(exchange.router, keyspace, ms).catch(() => undefined);
  withCopy(exchange, keyspace, (copy, place) => {
    let isSettled = false;
    try {
      isSettled = (copy.moving?.() ?? []).every(({ facts }) => facts.to === undefined);
    } finally {
      if (!isSettled) copy.close();
    }
    if (isSettled && waitedMs > 0) void pause(0);
    if (isSettled) return use(copy, place);
    if (waitedMs > TRANSIT.waitMs || exchange.isDraining || exchange.request.raw.socket.destroyed)
      throw new KvorumError('busy', `A MOVE is carrying a key out of keyspace ${place.keyspace}`);
    const delayMs = Math.min(TRANSIT.firstDelayMs + waitedMs, TRANSIT.pauseMs / 2);
    const drained = pause(TRANSIT.pauseMs).then(() => sleep(delayMs));
    exchange.later(drained, () => withSettledCopy(exchange, keyspace, use, waitedMs + delayMs));
  });
}

function reportMoves(exchange: Exchange, keyspace: Keyspace): void {
  withGroup(exchange, keyspace, (group, reader) => {
    const { keyspace: name, partitions } = placeOf(exchange.router, group);
    const activity = reader === undefined ? { last_move: 0, moving_to: [] } : moveActivityOf(reader, name);
    exchange.json(200, { partitions, ...activity });
  });
}

function setPause(exchange: Exchange, keyspace: Keyspace, pauseMs: number): void {
  if (!keyspace.can.order)
    throw new KvorumError('unsupported_by_engine', `Keyspace ${keyspace.name} has no leader, and so no MOVE`);
  exchange.jsonLater(pauseMoves(exchange.router, keyspace, pauseMs).then(() => ({ pause_ms: pauseMs })));
}

interface Reads {
  readonly moving: boolean | undefined;
  readonly queued: boolean;
}

function backup(exchange: Exchange, keyspace: Keyspace, earlier: EarlierEnd | null, reads: Reads): void {
  // A client that does not say `moving` may be a mirror, which must not get such keys, or a backup, which must.
  const take = reads.moving === undefined ? withSettledCopy : withCopy;
  take(exchange, keyspace, (copy, place) =>
    streamBackup(exchange, place, copy, earlier, { withMoving: reads.moving !== false, isQueued: reads.queued }),
  );
}

/** The body of a binary request. */
export function octetsOf(exchange: Exchange): Uint8Array {
  // Browsers send this content type across sites only after a CORS preflight.
  if (mediaType(exchange) !== BYTES)
    throw new KvorumError('unsupported_media_type', `The Content-Type must be ${BYTES}`);
  return exchange.body ?? new Uint8Array(0);
}

function restore(exchange: Exchange, keyspace: Keyspace, mode: RestoreMode): void {
  try {
    restoreItems(exchange, keyspace, [...readItems(octetsOf(exchange))], mode);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    throw new KvorumError('bad_request', `The body is no frame of items of a backup: ${error.message}`);
  }
}

export const BACKUP_ROUTES: readonly RouteSpec[] = [
  route('GET', '/admin/backup', {
    id: 'backup',
    needs: 'backup',
    isAudited: true,
    tag: 'admin',
    summary: 'Everything that this replica has of a keyspace, or of one partition, in one moment',
    description:
      'A part of a backup file, as src/transfer/backup/FORMAT.md describes it. It is whole when it ends with the frame that says so. ' +
      'The backup holds every write acknowledged before the request. Of a leaderless keyspace it holds the local state of this replica.',
    fields: {
      keyspace: KEYSPACE,
      since: SINCE,
      history: HISTORY,
      collections: queryFlag('collections', IGNORED),
      expiringFields: queryFlag('expiring_fields', IGNORED),
      longKeys: queryFlag('long_keys', IGNORED),
      moving: MOVING,
      queued: QUEUED,
    },
    response: part.responses([400, 404, 503], {
      200: { description: 'Frames', content: { [BYTES]: { schema: { type: 'string', format: 'binary' } } } },
      307: part.json('A replica that holds the partition', { location: part.TEXT }),
    }),
    handle: (exchange, { history, keyspace, moving, queued, since }) =>
      backup(exchange, keyspace, since === undefined ? null : { revision: since, history }, { moving, queued }),
  }),
  route('GET', '/admin/backup/moves', {
    id: 'moveActivity',
    needs: 'backup',
    tag: 'admin',
    summary: 'The MOVE commands out of a keyspace, or out of one partition',
    description: 'A backup compares the answers before and after its snapshots (src/transfer/backup/FORMAT.md).',
    fields: { keyspace: KEYSPACE },
    response: part.responses([400, 404, 503], {
      200: part.json('The id of the last move or 0, and the destinations of the running ones', {
        partitions: part.COUNT,
        last_move: part.COUNT,
        moving_to: part.list(part.TEXT),
      }),
      307: part.json('A replica that holds the partition', { location: part.TEXT }),
    }),
    handle: (exchange, { keyspace }) => reportMoves(exchange, keyspace),
  }),
  route('POST', '/admin/backup/moves', {
    id: 'pauseMoves',
    needs: 'backup',
    tag: 'admin',
    summary: 'Delay new MOVE commands out of a keyspace, while a backup takes its snapshots',
    fields: {
      keyspace: KEYSPACE,
      pauseMs: needed(
        integer('pause_ms', { minimum: 0, maximum: PAUSE_MS_MAX, description: 'Replaces an earlier pause; 0 ends it' }),
        '"pause_ms" is missing',
      ),
    },
    response: part.responses([400, 404, 415, 503, 504], {
      200: part.json('Every partition has the pause', { pause_ms: part.COUNT }),
    }),
    handle: (exchange, { keyspace, pauseMs }) => setPause(exchange, keyspace, pauseMs),
  }),
  route('POST', '/admin/restore', {
    id: 'restore',
    needs: 'admin',
    tag: 'admin',
    summary: 'Write the items of one frame of a backup',
    description:
      'The body is that of a frame of items. Each is a write of its own: a request that failed may be repeated. Values that have expired are left out. ' +
      'The chunks of a collection come in order, one request at a time; the last one replaces the key.',
    fields: { keyspace: KEYSPACE, load: LOAD, importing: IMPORTING },
    bodyBytes: 'batch',
    response: part.responses([400, 404, 409, 413, 415, 503, 504], {
      200: part.json('All are written', { keys: part.COUNT, expired: part.COUNT }),
    }),
    handle: (exchange, { importing, keyspace, load }) => restore(exchange, keyspace, { load, isImporting: importing }),
  }),
  route('POST', '/admin/restore/missing', {
    id: 'restoreMissing',
    needs: 'admin',
    tag: 'admin',
    summary: 'Write the items of one frame of a backup whose keys do not exist',
    description:
      'As POST /admin/restore. Once a collection is reported as kept, send no more of its chunks. ' +
      'A leaderless keyspace reads each string before it writes, so a concurrent write may be replaced.',
    fields: { keyspace: KEYSPACE, load: LOAD },
    bodyBytes: 'batch',
    response: part.responses([400, 404, 409, 413, 415, 503, 504], {
      200: part.json('Each key is written or kept', {
        keys: part.COUNT,
        expired: part.COUNT,
        kept: part.COUNT,
        kept_keys_base64: part.list(part.TEXT),
      }),
    }),
    handle: (exchange, { keyspace, load }) => restore(exchange, keyspace, { load, isMissingOnly: true }),
  }),
  route('POST', '/admin/restore/revision', {
    id: 'raiseRevision',
    needs: 'admin',
    tag: 'admin',
    summary: 'Raise the revision of every partition of a keyspace, so that fencing tokens keep rising across a restore',
    description:
      'No revision is lowered and no key changes. A watch that lags in a raised partition ends with `compacted`. From now on, new keyspaces begin at the revision floor.',
    fields: {
      keyspace: KEYSPACE,
      revision: needed(
        integer('revision', { minimum: 1, maximum: REVISION_MAX, description: 'Later writes get higher ones' }),
        '"revision" is missing',
      ),
    },
    response: part.responses([400, 404, 415, 503, 504], {
      200: part.json('No partition is below it', { keyspace: part.TEXT, revision: part.COUNT }),
    }),
    handle: (exchange, { keyspace, revision }) => raiseRevision(exchange, keyspace, revision),
  }),
  ...BACKUP_SETTINGS_ROUTES,
];
