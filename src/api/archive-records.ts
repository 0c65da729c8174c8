/**
 * The archives that the cluster knows of, as one JSON document per key `archive/<hash>` in the system group.
 * Without a system group, each replica keeps the records that were reported to it in memory.
 */
import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import { CLAIM_MS, DELETION_RECORD, type Report, type Verdict } from '../transfer/archive/source.js';
import { KvorumError } from '../base/errors/error.js';
import type { KvReader, Operation } from '../kv/types.js';
import { ARCHIVE_PREFIX } from '../replica/control/metadata/archive-notes.js';
import { itemsUnder, parse } from '../replica/control/metadata/records.js';
import { isDamage } from '../replica/damage-errors.js';
import type { Keyspace, Router } from '../replica/router.js';
import { groupsOf } from '../replica/routing/keyspace-admin.js';
import { commandOf } from './resp/across/move-side.js';
import { readOf, submitted } from './resp/keyspace-promises.js';

/** Every replica reads all records for each status, scrape and range deletion. */
export const ARCHIVES_MAX = 16;
const TROUBLE_CHARACTERS_MAX = 500;

export interface ArchiveRecord extends Pick<
  Report,
  'archiveId' | 'reports' | 'restorableToMs' | 'server' | 'target' | 'trouble'
> {
  /** The archiver that has the claim; null after it has stopped. */
  readonly writer: string | null;
  /** The cluster's history id when the archive was begun. A recovery gives the cluster another one. */
  readonly historyId?: string | null;
  /** The cluster times of the first report and of the last one. */
  readonly sinceMs: number;
  readonly reportedMs: number;
}

const IN_MEMORY = new WeakMap<Router, Map<string, ArchiveRecord>>();

function keyOf(name: string): string {
  return ARCHIVE_PREFIX + createHash('sha256').update(name).digest('hex').slice(0, 32);
}

/** The records by their keys. */
type Records = ReadonlyMap<string, ArchiveRecord>;

function recordsIn(reader: KvReader): Records {
  return new Map(Array.from(itemsUnder(reader, ARCHIVE_PREFIX), ([key, item]) => [key, parse(item) as ArchiveRecord]));
}

/** The key of the report's record, which is a free one for a new archive. A record from before 0.10 has neither an id nor a server. */
function keyFor(all: Records, { archiveId, server, target, writer }: Report): string {
  const agree = (one?: string, other?: string): boolean => one === other || one === undefined || other === undefined;
  const here = [...all].filter(([, record]) => record.target === target && agree(record.server, server));
  const [known] =
    [...all].find(([, record]) => archiveId !== undefined && record.archiveId === archiveId) ??
    here.find(([, record]) => record.writer === writer) ??
    here.find(([, record]) => agree(record.archiveId, archiveId)) ??
    [];
  if (known !== undefined) return known;
  let key = keyOf(archiveId ?? target);
  while (all.has(key)) key = keyOf(key);
  return key;
}

/** The archives as far as this replica has applied them. */
export function archivesOf(router: Router): readonly ArchiveRecord[] {
  if (router.system === undefined) return [...(IN_MEMORY.get(router)?.values() ?? [])];
  const { reader = null } = router.system.group;
  try {
    return reader === null ? [] : [...recordsIn(reader).values()];
  } catch (error) {
    if (isDamage(error)) return []; // Status and warnings must go on while the system group is repaired.
    throw error;
  }
}

/** The record after `report`; null if another archiver has the claim. */
function recordAfter(all: Records, key: string, report: Report, router: Router): ArchiveRecord | null {
  const nowMs = Math.floor(router.nowMs());
  const { target, writer } = report;
  const stored = all.get(key);
  if (stored === undefined && all.size >= ARCHIVES_MAX) {
    const detail = `The cluster has ${ARCHIVES_MAX} archives already: remove one with kvorum archive forget <target>`;
    throw new KvorumError('bad_request', detail);
  }
  // A report from the future is void too, so that a clock which steps back does not prolong the claim.
  if (stored !== undefined && (stored.writer ?? writer) !== writer && Math.abs(nowMs - stored.reportedMs) < CLAIM_MS)
    return null;
  // An archiver that outlives a recovery may report once more before it notices.
  const writtenId = stored?.restorableToMs === null ? null : stored?.historyId;
  return {
    target,
    server: report.server ?? stored?.server,
    archiveId: report.archiveId ?? stored?.archiveId,
    writer: report.isLast ? null : writer,
    reports: Math.max(stored?.reports ?? 0, report.reports) + 1,
    restorableToMs: report.restorableToMs ?? stored?.restorableToMs ?? null,
    trouble: report.trouble?.slice(0, TROUBLE_CHARACTERS_MAX) ?? null,
    historyId: writtenId ?? router.historyId,
    sinceMs: Math.min(stored?.sinceMs ?? nowMs, nowMs),
    reportedMs: nowMs,
  };
}

function granted({ reports, restorableToMs }: ArchiveRecord): Verdict {
  return { kind: 'granted', reports, ...(restorableToMs !== null && { written: true }) };
}

function standby({ restorableToMs: storedMs = null }: Partial<ArchiveRecord> = {}): Verdict {
  return { kind: 'standby', ...(storedMs !== null && { storedMs }) };
}

/** Never `foreign`: the archiver may have reported to other replicas meanwhile. */
function reportInMemory(router: Router, report: Report): Verdict {
  const all = IN_MEMORY.get(router) ?? new Map<string, ArchiveRecord>();
  const key = keyFor(all, report);
  const record = recordAfter(all, key, report, router);
  if (record === null) return standby(all.get(key));
  IN_MEMORY.set(router, all.set(key, record));
  return granted(record);
}

async function isApplied(system: Keyspace, operation: Operation): Promise<boolean> {
  const { operations } = await submitted(system, { operations: [operation] });
  return operations[0]?.status !== 'unmet';
}

export async function reportArchive(router: Router, report: Report): Promise<Verdict> {
  const system = router.system?.group;
  if (system === undefined) return reportInMemory(router, report);
  for (let attempt = 0; attempt < 3; attempt++) {
    const { all, key, revision } = await readOf(system, 'linearizable', {}, (reader) => {
      const records = recordsIn(reader);
      const chosen = keyFor(records, report);
      return { all: records, key: chosen, revision: reader.get(chosen)?.modRevision };
    });
    if ((all.get(key)?.reports ?? Infinity) < report.reports) return { kind: 'foreign' };
    const record = recordAfter(all, key, report, router);
    if (record === null) return standby(all.get(key));
    const condition =
      revision === undefined ? ({ kind: 'absent' } as const) : ({ kind: 'revision', revision } as const);
    if (await isApplied(system, { op: 'put', key, value: Buffer.from(JSON.stringify(record)), condition }))
      return granted(record);
  }
  throw new KvorumError('busy', 'Several archivers report on this archive at once');
}

/** Removes the records with an address, and resolves to whether there was one. An archiver that still runs writes its record again. */
export async function forgetArchive(router: Router, target: string): Promise<boolean> {
  const system = router.system?.group;
  const all = system === undefined ? IN_MEMORY.get(router) : await readOf(system, 'linearizable', {}, recordsIn);
  const keys = [...(all ?? [])].flatMap(([key, record]) => (record.target === target ? key : []));
  for (const key of keys) {
    if (system === undefined) IN_MEMORY.get(router)?.delete(key);
    else await submitted(system, { operations: [{ op: 'delete', key }] });
  }
  return keys.length > 0;
}

/** Marks the start of a range deletion in the log of each partition, if an archive reads them. It never fails the deletion. */
export async function markDeletion(router: Router, keyspace: Keyspace, bounds: object): Promise<void> {
  if (!keyspace.can.order || archivesOf(router).length === 0) return;
  const value = Buffer.from(JSON.stringify(bounds));
  const command = commandOf([['private.set', DELETION_RECORD, value]]);
  await Promise.allSettled(groupsOf(keyspace).map((group) => submitted(group, command, { ignoresBound: true })));
}
