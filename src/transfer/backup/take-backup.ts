import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import { systemClock } from '../../base/clock.js';
import { KvorumError } from '../../base/errors/error.js';
import type { PartSummary } from './format/checker.js';
import { MAGIC, type BackupHead, type PartEnd } from './format/documents.js';
import { FRAME, sealJson, type Frame } from './format/frames.js';
import { PartIncrement, type EarlierPart } from './format/increment.js';
import { keyspaceIn, type ClusterSettings } from './format/settings.js';
import type { BackupOptions } from '../../client/admin.js';
import type { KvorumClient } from '../../client/client.js';
import type { KeyspaceView } from '../../client/status.js';
import { VERSION } from '../../version.js';
import { openCut } from '../shared/cluster/cut.js';
import type { EarlierBackup } from './earlier-backup.js';
import { partName, splitMeanwhile } from '../shared/cluster/parts.js';
import type { PartFrames } from '../shared/cluster/queued-parts.js';
import { RETRY_TIMEOUT_MS, withRetries } from '../shared/retries.js';
import { librariesOf } from './saved-libraries.js';

export const LIST_UNCONFIRMED = 'any keyspace that was created without this replica, which reaches no majority';

export interface TakenBackup {
  readonly head: BackupHead;
  readonly parts: readonly PartSummary[];
  readonly keys: number;
  readonly bytes: number;
  /** The parts whose snapshots are later than the others. */
  readonly late: readonly string[];
  /** False if the system group had no majority to confirm the list of keyspaces. */
  readonly isListCurrent: boolean;
}

export interface BackupTarget {
  /** The place for temporary files; by default that of the system. */
  readonly directory?: string | undefined;
  write(bytes: Uint8Array): Promise<void>;
}

export interface TakeOptions {
  /** The keyspaces to back up; empty for all. */
  readonly names: readonly string[];
  /** The base of an incremental backup; null for a full one. */
  readonly earlier: EarlierBackup | null;
  /** Whether users and tokens are saved. */
  readonly users: boolean;
  /** Reports the bytes written so far, and the part being read. */
  readonly onProgress: (bytes: number, keyspace: string) => void;
}

export async function takeBackup(
  client: KvorumClient,
  target: BackupTarget,
  { earlier, names, onProgress, users }: TakeOptions,
): Promise<TakenBackup> {
  const { cluster } = await client.status();
  if (earlier !== null && earlier.cluster !== cluster) {
    const detail = `The earlier backup is of cluster ${earlier.cluster}, this one is ${cluster}`;
    throw new KvorumError('backup_not_continued', detail);
  }
  const { access, keyspaces: known, protected: isProtected, redis } = await settingsOf(client);
  const functions = names.length === 0 ? await librariesOf(client) : [];
  const baseOf = basesIn(earlier, known);
  const optionsOf = (view: KeyspaceView, partition: number): BackupOptions => {
    const base = baseOf(view, partition);
    return { history: base?.history, since: base?.revision, moving: true };
  };
  using cut = await openCut(client, names, { optionsOf, directory: target.directory });
  const [keyspaces, settings] = [cut.views, { ...cut.settings, ...known }];
  const hash = createHash('sha256');
  let bytes = 0;
  const write = async (piece: Buffer): Promise<void> => {
    hash.update(piece);
    bytes += piece.length;
    await target.write(piece);
  };
  await write(Buffer.from(MAGIC));
  const head: BackupHead = {
    cluster,
    version: VERSION,
    taken_at_ms: Math.floor(systemClock.wallMs()),
    keyspaces: keyspaces.map(({ keyspace }) => keyspace),
    selected: names.length > 0,
    ...(earlier !== null && { continues: { sha256: earlier.sha256, taken_at_ms: earlier.taken_at_ms } }),
    settings: Object.fromEntries(
      Object.entries(settings).filter(([name]) => names.length === 0 || names.includes(name)),
    ),
    ...(redis !== undefined && { redis }),
    protected: isProtected,
    ...(users && { access }),
    ...(functions.length > 0 && { functions }),
  };
  await write(sealJson(FRAME.file, head));
  const parts: PartSummary[] = [];
  for (const view of keyspaces) {
    const { keyspace, partitions } = view;
    for (let partition = 0; partition < partitions; partition++) {
      const name = partName(keyspace, partition, partitions);
      const base = baseOf(view, partition);
      const sent = cut.read(keyspace, { name, partitions, options: optionsOf(view, partition) });
      const frames = base === undefined ? sent : changesOf(sent, base);
      let next = await frames.next();
      for (; next.done !== true; next = await frames.next()) {
        await write(next.value.bytes);
        onProgress(bytes, name);
      }
      const part = next.value;
      if (part.keyspace !== keyspace || part.partitions !== partitions) throw splitMeanwhile(keyspace);
      parts.push(part);
    }
  }
  await checkLineages(client, head);
  await cut.confirm();
  const keys = parts.reduce((sum, part) => sum + part.keys, 0);
  const end = sealJson(FRAME.fileEnd, { parts: parts.length, keys, sha256: hash.digest('hex') });
  await target.write(end);
  const late = parts.length > 1 ? [...cut.late] : [];
  return { head, parts, keys, bytes: bytes + end.length, late, isListCurrent: access.current };
}

/** Finds the part of the earlier backup that a partition continues. */
function basesIn(
  earlier: EarlierBackup | null,
  settings: BackupHead['settings'],
): (view: KeyspaceView, partition: number) => EarlierPart | undefined {
  return ({ keyspace, partitions }, partition) => {
    if (lineagesDiffer(earlier?.settings, settings, keyspace)) return undefined;
    const base = earlier?.parts.find((part) => part.keyspace === keyspace && part.partition === partition);
    return base?.partitions === partitions ? base : undefined;
  };
}

async function checkLineages(client: KvorumClient, { keyspaces, settings }: BackupHead): Promise<void> {
  const after = await settingsOf(client);
  const replaced = keyspaces.find((keyspace) => lineagesDiffer(settings, after.keyspaces, keyspace));
  if (replaced !== undefined) {
    throw new KvorumError('busy', `Keyspace ${replaced} was created again while it was read: take the backup again`);
  }
}

/** Whether two keyspaces of one name are known to be of different clusters or creations. */
function lineagesDiffer(one: BackupHead['settings'], other: BackupHead['settings'], keyspace: string): boolean {
  const [before, now] = [one, other].map((settings) => keyspaceIn(settings, keyspace)?.lineage);
  return before !== undefined && now !== undefined && before !== now;
}

/** Fetches users, tokens and keyspace options. */
export function settingsOf(client: KvorumClient): Promise<ClusterSettings> {
  return withRetries(RETRY_TIMEOUT_MS, () => client.backupSettings());
}

/** Yields the frames of a part's changes since an earlier backup, or the whole part if that cannot be continued. */
async function* changesOf(
  frames: PartFrames,
  earlier: EarlierPart,
): AsyncGenerator<Pick<Frame, 'bytes'>, PartSummary, undefined> {
  let increment: PartIncrement | null = null;
  for (;;) {
    const next = await frames.next();
    if (next.done === true) return next.value;
    const { body, kind } = next.value;
    if (kind === FRAME.part) {
      const head = JSON.parse(body.toString()) as PartSummary;
      if (head.since !== undefined) increment = new PartIncrement(earlier, head.keys);
    } else increment?.accept(next.value);
    if (kind === FRAME.partEnd && increment !== null) {
      for (const bytes of increment.finish((JSON.parse(body.toString()) as PartEnd).unchanged)) yield { bytes };
    }
    if (kind !== FRAME.unchanged) yield next.value;
  }
}
