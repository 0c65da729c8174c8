/** One replica as the source of an archive. The HTTP routes and the simulator share it. */
import { Buffer } from 'node:buffer';
import {
  UNTIMED,
  type ArchiveSource,
  type Break,
  type Catalog,
  type Cursor,
  type LogPage,
  type PartitionSnapshot,
} from '../transfer/archive/source.js';
import type { SavedLibrary } from '../transfer/backup/format/documents.js';
import { KvorumError } from '../base/errors/error.js';
import { decodeBatch } from '../kv/batch-reader.js';
import { lagMsOf, lagOf, timeOf } from '../kv/batch-time.js';
import { PRIVATE } from '../kv/private-records.js';
import type { Command } from '../kv/types.js';
import type { LogSlice } from '../replica/group-admin.js';
import type { GroupLog, Keyspace, LogSnapshot, Router } from '../replica/router.js';
import { groupsOf } from '../replica/routing/keyspace-admin.js';
import { reportArchive } from './archive-records.js';
import { catchUp, lineageOf, settingsOf } from './cluster-settings.js';
import { placeOf } from './http/operations/backup-stream.js';
import { commandOf } from './resp/across/move-side.js';
import { submitted } from './resp/keyspace-promises.js';

const SCRATCH_RECORD = `${PRIVATE.group}scratch`;
/** Writes an expired record and reclaims it. That reads the time, so the group timestamps all later entries. */
const USE_TIME = commandOf([
  ['private.store', SCRATCH_RECORD, '1', '1'],
  ['private.reclaim', SCRATCH_RECORD],
]);

/** Returns the group of a partition that is named as in `ArchiveSource`; undefined if the name has none here. */
export function partitionNamed(router: Router, name: string): Keyspace | undefined {
  const [, keyspaceName = name, number] = /^(.*)\/(\d+)$/.exec(name) ?? [];
  const keyspace = router.keyspace(keyspaceName);
  const groups = keyspace === undefined || keyspace.unwritten !== undefined ? [] : groupsOf(keyspace);
  return number === undefined && groups.length > 1 ? undefined : groups[Number(number ?? 0)];
}

function heldPartition(router: Router, name: string): Keyspace {
  const group = partitionNamed(router, name);
  // The replica may not have applied the creation or the split yet, so the error is one to retry elsewhere.
  if (group === undefined) throw new KvorumError('not_member', `This replica knows no partition ${name}`);
  if (group.admin === null || group.isUnderRepair === true)
    throw new KvorumError('not_member', `This replica does not hold ${name}`);
  return group;
}

function logOf({ admin, name }: Keyspace): GroupLog {
  if (admin?.log === undefined) throw new KvorumError('unsupported_by_engine', `${name} has no log`);
  return admin.log;
}

/**
 * The time for which a read behind a barrier is complete. A replica that has just started goes by its own clock until it
 * hears its peers, so the time at the request may have been far ahead.
 */
function completeMsOf(router: Router, askedMs: number): number {
  return Math.floor(Math.min(askedMs, router.nowMs()));
}

async function catalogOf(router: Router): Promise<Catalog> {
  router.onArchiver?.();
  const askedMs = router.nowMs();
  // The list of keyspaces lags behind the system group while the children of a split are being written.
  const isCurrent = (await catchUp(router)) && router.system?.isFollowed !== false;
  return {
    cluster: router.cluster,
    historyId: router.historyId,
    completeMs: isCurrent ? completeMsOf(router, askedMs) : 0,
    settings: settingsOf(router, isCurrent),
    drops: router.system?.drops ?? [],
    librariesRevision: router.system?.functions.known.revision ?? 0,
    rewind: router.system?.rewind ?? undefined,
    hurryUntilMs: router.system?.hurryUntilMs,
    featureLevel: router.featureLevel?.current,
  };
}

async function librariesOf(router: Router): Promise<readonly SavedLibrary[]> {
  if (!(await catchUp(router))) throw new KvorumError('no_leader', 'The system group has no quorum');
  const { all = [] } = router.system?.functions.known ?? {};
  return all.map(({ name, source }) => ({ name, code_base64: Buffer.from(source).toString('base64') }));
}

/** A batch that only raises the group's feature level has a few bytes. */
const LEVEL_BATCH_BYTES_MAX = 8;

/** The cluster time at which a batch was logged, or one of UNTIMED. */
function timeOfBatch(payload: Uint8Array): number {
  const timeMs = timeOf(payload);
  if (timeMs > 0) return Math.round(timeMs + lagMsOf(lagOf(payload)));
  const batch = payload.length <= LEVEL_BATCH_BYTES_MAX ? decodeBatch(payload) : null;
  const isLevel = ({ calls, minRevision, operations }: Command): boolean =>
    operations.length === 0 && (calls ?? minRevision) === undefined;
  return batch?.ok === true && batch.commands.every(isLevel) ? UNTIMED.level : UNTIMED.write;
}

/** Reads from the partition's member, or from the tail that its group has left. */
async function readSlice(router: Router, name: string, cursor: Cursor): Promise<LogSlice | Break> {
  const fromTail = (): LogSlice | Break | undefined => router.system?.tails.read(cursor);
  const tail = fromTail();
  if (tail !== undefined) return tail;
  if (partitionNamed(router, name) === undefined) return 'replaced';
  // The group may end during the read barrier.
  return await logOf(heldPartition(router, name))
    .read(cursor)
    .catch((error: Error) => fromTail() ?? Promise.reject(error));
}

async function readLog(
  router: Router,
  name: string,
  cursor: Cursor,
  among?: readonly string[],
): Promise<LogPage | Break> {
  if (among?.includes(router.self) === false) throw new KvorumError('not_member', 'Another replica was asked for');
  const askedMs = router.nowMs();
  let slice = await readSlice(router, name, cursor);
  if (slice === 'replaced') {
    // The cursor may be of a split or a creation that this replica has yet to apply.
    if (!(await catchUp(router))) throw new KvorumError('no_leader', 'The system group has no quorum');
    slice = await readSlice(router, name, cursor);
  }
  if (typeof slice === 'string') return slice;
  return {
    batches: slice.entries.flatMap(({ kind, payload, timeMs }) =>
      kind === 'commands' ? { timeMs: timeMs ?? timeOfBatch(payload), payload } : [],
    ),
    cursor: slice.cursor,
    completeMs: slice.isLast ? completeMsOf(router, Math.min(askedMs, slice.completeMs ?? askedMs)) : 0,
    nowMs: Math.ceil(router.nowMs()),
    groupMs: slice.groupMs,
    revision: slice.revision,
    ...(slice.unheard !== undefined && { unheard: slice.unheard }),
  };
}

async function openSnapshot(router: Router, name: string, prefersOrigin: boolean): Promise<PartitionSnapshot> {
  const group = heldPartition(router, name);
  const [log, place] = [logOf(group), placeOf(router, group)];
  const lineage = lineageOf(router.keyspace(place.keyspace) ?? group);
  const open = (): Promise<LogSnapshot | null> => log.openSnapshot(prefersOrigin);
  const snapshot = (await open()) ?? (await submitted(group, USE_TIME, { ignoresBound: true }).then(open));
  if (snapshot === null) throw new KvorumError('busy', `${name} has yet to begin its timestamps`);
  const { cursor, originRevision: revision } = snapshot;
  const origin = revision === null ? null : { revision, lineage };
  return { cursor, origin, place, chunks: chunksOf(snapshot), close: () => snapshot.close() };
}

// oxlint-disable-next-line require-await -- The interface is that of a remote source.
async function* chunksOf(snapshot: LogSnapshot): AsyncGenerator<Uint8Array> {
  try {
    for (let chunk = snapshot.next(); chunk !== null; chunk = snapshot.next()) yield chunk;
  } finally {
    snapshot.close();
  }
}

/**
 * Calls reject with `not_member` for a partition that this replica does not hold. The first snapshot of a `semisync`
 * partition may reject with `not_leader`, because it takes a write.
 */
export function localSource(router: Router): ArchiveSource {
  return {
    catalog: () => catalogOf(router),
    libraries: () => librariesOf(router),
    report: async (report) => {
      return await reportArchive(router, report);
    },
    openSnapshot: (partition, prefersOrigin = false) => openSnapshot(router, partition, prefersOrigin),
    readLog: (partition, cursor, among) => readLog(router, partition, cursor, among),
  };
}
