/** Rebuilds the state of a past time from an archive, as the frames of a backup. */
import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import { MAGIC, type BackupHead, type PartEnd } from '../backup/format/documents.js';
import { FRAME, FrameDecoder, sealJson } from '../backup/format/frames.js';
import type { BackupItem } from '../backup/format/items.js';
import { assertDefined } from '../../base/assert.js';
import { KvorumError } from '../../base/errors/error.js';
import { DecodeError } from '../../kv/decode-error.js';
import { framesOf } from '../../replica/backup-frames.js';
import type { CopiedCollection, StateCopy } from '../../replica/group-admin.js';
import type { CheckpointStore } from '../../storage/storage.js';
import { VERSION } from '../../version.js';
import { readBlob } from './blobs.js';
import { recordsOf, type CatalogDocument, type CatalogVersion, type Chain, type Contents } from './contents.js';
import type { Choice } from './coverage.js';
import { LeaderlessReplay } from './leaderless-replay.js';
import { holds, settleMoves, type MovedKey } from './moves.js';
import { decoded } from './objects.js';
import { OrderedReplay, type ReplayedPartition } from './replayed-partition.js';
import { firstNeeded } from './retention.js';
import { batchesOf, isDamage, readSegments, segmentsBetween, type Block } from './segments.js';
import type { ArchiveTarget } from './target.js';
import { damagedObject } from './unreadable.js';

export interface ReplayOptions {
  readonly target: ArchiveTarget;
  readonly contents: Contents;
  /** Returns an empty store, which the caller closes later. */
  readonly newStore: () => CheckpointStore;
  /** Reports the bytes of the archive that were read. */
  readonly onProgress?: ((bytes: number) => void) | undefined;
}

/** The memtables of all partitions, at which the largest is flushed. */
const MEMTABLE_BYTES_MAX = 48 * 1024 * 1024;

export async function install(
  chain: Chain,
  { newStore, onProgress, target }: ReplayOptions,
): Promise<ReplayedPartition> {
  const store = newStore();
  const sink = store.openInstall();
  try {
    for await (const chunk of readBlob(target, assertDefined(chain.snapshot, 'a chosen chain has its snapshot'))) {
      sink.write(chunk);
      onProgress?.(chunk.length);
    }
  } catch (error) {
    sink.abort();
    throw error;
  }
  const Replay = chain.cursor.vector === undefined ? OrderedReplay : LeaderlessReplay;
  return new Replay(chain, store, await sink.finish());
}

/**
 * Replays chains up to a time, in one pass over their segments. A damaged segment fails the replay only if it may hold
 * entries that the time needs. Rejects with `archive_damaged`.
 */
export async function replayChains(
  chains: readonly Chain[],
  atMs: number,
  options: ReplayOptions,
): Promise<readonly ReplayedPartition[]> {
  const { contents, onProgress, target } = options;
  const partitions = new Map<string, ReplayedPartition>();
  for (const chain of chains) partitions.set(chain.id, await install(chain, options));
  const all = [...partitions.values()];
  const isOver = ({ chain, index, isDone }: ReplayedPartition): boolean => isDone || index === chain.cursor.index;
  const last = chains.reduce((highest, { lastSequence }) => Math.max(highest, lastSequence), 0);
  let damage: KvorumError | null = null;
  const incomplete = ({ chain: { place } }: ReplayedPartition): KvorumError =>
    damage ??
    new KvorumError('archive_damaged', `${target.address} lacks entries of ${place.keyspace}/${place.partition}`);
  const names = all.every(isOver) ? [] : segmentsBetween(contents, firstNeeded(chains), last);
  for (const { name, result } of readSegments(target, names)) {
    const segment = await result.catch((error: unknown) => {
      if (!isDamage(error)) throw error;
      damage = error;
    });
    for (const block of segment?.blocks ?? []) {
      const partition = partitions.get(block.chain);
      // A chain that a survey has cut ends before its later blocks.
      if (partition === undefined || isOver(partition)) continue;
      if (block.after !== partition.index) throw incomplete(partition);
      await applyBlock(partition, block, atMs, all).catch(malformed(target, name));
      onProgress?.(block.batches.length);
    }
    for (const record of segment?.records ?? []) {
      const partition = partitions.get(record.id);
      if (partition === undefined || record.kind !== 'chain' || record.toMs < atMs) continue;
      if (!isOver(partition) && record.cursor.index !== partition.index) throw incomplete(partition);
      partition.isDone = true;
    }
    if (all.every(isOver)) break;
  }
  for (const partition of all) {
    if (!isOver(partition)) throw incomplete(partition);
    partition.nowMs = Math.min(atMs, partition.chain.toMs);
  }
  return all;
}

/** Reports a batch that cannot be decoded as damage of its segment. */
export function malformed(target: ArchiveTarget, name: string): (error: unknown) => never {
  return (error) => {
    const causes = [error, (error as Error).cause];
    throw causes.some((each) => each instanceof DecodeError) ? damagedObject(target, name, 'is malformed') : error;
  };
}

/** The growth of memtables after which those of all partitions are added up again. The log does not bound that growth. */
export const CHECKED_BYTES = 256 * 1024;

export async function applyBlock(
  partition: ReplayedPartition,
  block: Block,
  atMs: number,
  all: readonly ReplayedPartition[],
): Promise<void> {
  let uncheckedBytes = 0;
  for (const { payload, timeMs } of batchesOf(block)) {
    if ((partition.isDone = timeMs > atMs)) break;
    const before = partition.memtableBytes;
    partition.apply(payload);
    if ((uncheckedBytes += partition.memtableBytes - before) < CHECKED_BYTES) continue;
    uncheckedBytes = 0;
    await flushIfFull(all);
  }
  partition.index = block.last;
  await flushIfFull(all);
}

export async function flushIfFull(all: readonly ReplayedPartition[]): Promise<void> {
  while (all.reduce((sum, { memtableBytes }) => sum + memtableBytes, 0) > MEMTABLE_BYTES_MAX) {
    const largest = all.reduce((one, other) => (other.memtableBytes > one.memtableBytes ? other : one));
    if (!(await largest.flush())) return;
  }
}

async function readCatalog(target: ArchiveTarget, { blob }: CatalogVersion): Promise<CatalogDocument> {
  const chunks: Buffer[] = [];
  for await (const chunk of readBlob(target, blob)) chunks.push(chunk);
  return decoded(target, `${blob.name}.0`, () => JSON.parse(Buffer.concat(chunks).toString()) as CatalogDocument);
}

export interface BackupOptions extends ReplayOptions {
  /**
   * True if the backup is for a restore. It then lacks locks and registrations, whose owners are of the past, and it states the
   * newest revisions that the archive knows, so that fencing tokens go on above those.
   */
  readonly isForRestore: boolean;
  /** Called for each lock or registration that a backup for a restore leaves out. */
  readonly onLease?: () => void;
  /** False if damage may hide a later revocation, so that the backup must hold no users and tokens. */
  readonly withUsers: boolean;
}

/** Yields a backup file with the state at `atMs`, and with the newest users and tokens, since a revoked one must not return. */
export async function* backupAt(
  choices: readonly Choice[],
  atMs: number,
  options: BackupOptions,
): AsyncGenerator<Uint8Array, void, undefined> {
  const hash = createHash('sha256');
  const end = { parts: 0, keys: 0 };
  const decoder = new FrameDecoder();
  hash.update(MAGIC);
  yield Buffer.from(MAGIC);
  for await (const bytes of framesAt(choices, atMs, options)) {
    hash.update(bytes);
    for (const { body, kind } of decoder.read(bytes)) {
      if (kind !== FRAME.partEnd) continue;
      end.parts++;
      end.keys += (JSON.parse(body.toString()) as PartEnd).keys;
    }
    yield bytes;
  }
  yield sealJson(FRAME.fileEnd, { ...end, sha256: hash.digest('hex') });
}

async function* framesAt(
  choices: readonly Choice[],
  atMs: number,
  options: BackupOptions,
): AsyncGenerator<Buffer, void, undefined> {
  const { contents, isForRestore, target } = options;
  yield sealJson(FRAME.file, await headAt(choices, atMs, options));
  const chains = choices.flatMap((choice) => ('chains' in choice ? choice.chains : []));
  const replayed = await replayChains(chains, atMs, options);
  const settled = settleMoves(replayed);
  for (const choice of choices) {
    if ('copy' in choice) yield* readBlob(target, choice.copy.blob);
    for (const partition of replayed.filter(({ chain }) => chain.place.keyspace === choice.keyspace)) {
      const { chain } = partition;
      const copy = await partition.copy();
      try {
        const revision = Math.max(copy.revision, isForRestore ? newestRevision(contents, chain) : 0);
        const facts = { revision, replica: 'archive', taken_at_ms: Math.min(atMs, chain.toMs), keys: copy.keys };
        const head = { ...partition.place, ...facts, ...(copy.isImporting === true && { importing: true as const }) };
        const moved = [...(settled.get(choice.keyspace) ?? [])].filter(([key]) =>
          holds(partition, choice.keyspace, key),
        );
        yield* framesOf(head, selected(copy, new Map(moved), facts.taken_at_ms, options), true);
      } finally {
        copy.close();
      }
    }
  }
}

export async function headAt(
  choices: readonly Choice[],
  atMs: number,
  { contents, target, withUsers }: Pick<BackupOptions, 'contents' | 'target' | 'withUsers'>,
): Promise<BackupHead> {
  const versions = recordsOf(contents, 'catalog');
  const last = versions.at(-1);
  const keyspaces = choices.map(({ keyspace }) => keyspace);
  const head = {
    cluster: contents.summary.cluster,
    version: VERSION,
    taken_at_ms: contents.summary.catalogMs,
    keyspaces,
  };
  // Without a readable catalog, the keyspaces get the options that their parts state.
  if (last === undefined) return { ...head, protected: true };
  const then = versions.findLast((version) => version.atMs <= atMs) ?? versions[0] ?? last;
  const newest = await readCatalog(target, last);
  const { functions, settings } = then === last ? newest : await readCatalog(target, then);
  return {
    ...head,
    settings: Object.fromEntries(Object.entries(settings.keyspaces).filter(([name]) => keyspaces.includes(name))),
    ...(settings.redis !== undefined && { redis: settings.redis }),
    protected: newest.settings.protected,
    ...(withUsers && { access: newest.settings.access }),
    ...(functions.length > 0 && { functions }),
  };
}

/** The highest revision of the chain's partition. After a split or a new creation, that of any partition counts. */
function newestRevision(contents: Contents, { place }: Chain): number {
  const isRelated = ({ keyspace, partition, partitions }: Chain['place']): boolean =>
    keyspace === place.keyspace && (partitions !== place.partitions || partition === place.partition);
  return recordsOf(contents, 'chain').reduce(
    (highest, each) => (isRelated(each.place) ? Math.max(highest, each.revision) : highest),
    0,
  );
}

/** Leaves out the keys that had expired at `atMs`, which the log deletes a little later, and for a restore the leases. `moved` overrides the copy. */
function selected(
  copy: StateCopy,
  moved: ReadonlyMap<string, MovedKey | null>,
  atMs: number,
  { isForRestore, onLease }: BackupOptions,
): Pick<StateCopy, 'moving' | 'next'> {
  const isWanted = (item: BackupItem | CopiedCollection): boolean => {
    const value = 'values' in item ? item.values[0] : undefined;
    const expiries = 'values' in item ? item.values : [item];
    const expiresAtMs = expiries.reduce((last, each) => Math.max(last, each.expiresAtMs ?? Infinity), 0);
    const isLease = expiresAtMs >= atMs && isForRestore && value?.isLock === true;
    if (isLease) onLease?.();
    return expiresAtMs >= atMs && !isLease;
  };
  const moving = [...moved.values()]
    .filter((item) => item !== null)
    .filter(isWanted)
    .sort((one, other) => (one.key < other.key ? -1 : 1))
    .map((item) => ({
      facts: { key: item.movedKey, saved_as: item.key },
      read: () => ({ ...item, revision: copy.revision + 1 }),
    }));
  const next: StateCopy['next'] = (maxBytes) =>
    copy.next(maxBytes)?.filter((item) => !moved.has(item.key) && isWanted(item)) ?? null;
  return { moving: () => moving, next };
}
