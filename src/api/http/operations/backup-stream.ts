import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { systemClock } from '../../../base/clock.js';
import { nextTurn } from '../../../base/timers.js';
import type { PartHead } from '../../../transfer/backup/format/documents.js';
import { framesOf } from '../../../replica/backup-frames.js';
import { ENGINE_CAPABILITIES } from '../../../replica/capabilities.js';
import type { StateCopy } from '../../../replica/group-admin.js';
import type { Keyspace, Router } from '../../../replica/router.js';
import { statusOf } from '../../../replica/routing/keyspace-admin.js';
import type { Exchange } from '../exchange.js';

/** Idle timeout for a client that stops reading a backup, whose snapshot occupies disk space meanwhile. */
const IDLE_TIMEOUT_MS = 60_000;
/** The idle timeout of a part that waits for all earlier parts of its backup. */
const QUEUED_TIMEOUT_MS = 6 * 3_600_000;

/** The end of the earlier backup that an incremental one builds on; see PartHead. */
export interface EarlierEnd {
  readonly revision: number;
  /** Undefined if the client did not name the history of the earlier backup. */
  readonly history: string | undefined;
}

/** The keyspace and partition that a part of a backup belongs to. */
export type PartPlace = Omit<PartHead, 'revision' | 'replica' | 'taken_at_ms' | 'keys'>;

/**
 * Describes a group for the backup header. Call it before taking the snapshot: a split or a move may replace the group
 * meanwhile.
 */
export function placeOf(router: Router, group: Keyspace): PartPlace {
  const whole = router.keyspaces.find((each) => each.partitions?.groups.includes(group) === true) ?? group;
  const groups = whole.partitions?.groups ?? [group];
  const hashSeed = router.configOf(whole.name)?.hashSeed; // The seed is saved even for a single partition, which may be split later.
  const { engine } = statusOf(group);
  return {
    keyspace: whole.name,
    engine: group.engine,
    partitions: groups.length,
    ...(hashSeed !== undefined && { hash_seed: hashSeed }),
    ...(group.leaderless !== null && { conflicts: group.leaderless.conflicts }),
    ...(engine.engine === 'semisync' && { write_quorum: engine.writeQuorum }),
    partition: groups.indexOf(group),
  };
}

/**
 * Streams a snapshot as backup frames, one per turn and with backpressure. With `earlier`, values that have not changed
 * since are left out. `withMoving` adds the keys that a MOVE has taken.
 */
export function streamBackup(
  exchange: Exchange,
  place: PartPlace,
  copy: StateCopy,
  earlier: EarlierEnd | null,
  { isQueued, withMoving }: { readonly isQueued: boolean; readonly withMoving: boolean },
): void {
  const head = headOf(exchange.router, place, copy, earlier);
  void streamFrames(exchange, framesOf(head, copy, withMoving), isQueued)
    .then((isWhole) => (isWhole ? exchange.router.onBackupSent(head.taken_at_ms) : undefined))
    .finally(() => copy.close());
}

type Frames = Iterable<Buffer> | AsyncIterable<Buffer>;

/** Responds with frames, one per turn and with backpressure. Resolves to whether all were sent. */
export async function streamFrames(exchange: Exchange, frames: Frames, isQueued = false): Promise<boolean> {
  // Like a watch, a queued part leaves the last connections to other requests, and ends when the replica drains.
  const end = (): void => void response?.destroy();
  const response: ServerResponse | null = exchange.stream('application/octet-stream', isQueued ? end : undefined);
  if (response === null) return false;
  exchange.extendTimeout(isQueued ? QUEUED_TIMEOUT_MS : IDLE_TIMEOUT_MS);
  try {
    await sendAll(response, frames, () => exchange.isDraining);
    return true;
  } catch {
    response.destroy(); // The missing last frame tells the client that the stream is incomplete.
    return false;
  }
}

/** Concurrent streams queue for turns, so that many delay other requests no more than one does. */
let lastTurn: Promise<void> = Promise.resolve();

async function sendAll(response: ServerResponse, frames: Frames, isOver: () => boolean): Promise<void> {
  const gone = new AbortController();
  response.once('close', () => gone.abort());
  for await (const frame of frames) {
    if (!response.write(frame)) await once(response, 'drain', { signal: gone.signal });
    await (lastTurn = lastTurn.then(() => nextTurn()));
    if (isOver()) throw new Error('the replica is shutting down');
    gone.signal.throwIfAborted();
  }
  response.end();
}

function headOf(router: Router, place: PartPlace, copy: StateCopy, earlier: EarlierEnd | null): PartHead {
  const { history, keys, revision } = copy;
  return {
    ...place,
    revision,
    ...(ENGINE_CAPABILITIES[place.engine].order && sinceOf(history, revision, earlier)),
    ...(copy.isImporting === true && { importing: true }),
    replica: router.self,
    taken_at_ms: Math.floor(systemClock.wallMs()),
    keys,
  };
}

/** Falls back to a full backup if the earlier backup's revision belongs to another history. */
function sinceOf(history: string, revision: number, earlier: EarlierEnd | null): Pick<PartHead, 'history' | 'since'> {
  if (earlier === null || earlier.revision > revision) return { history };
  return (earlier.history ?? history) === history ? { history, since: earlier.revision } : { history };
}
