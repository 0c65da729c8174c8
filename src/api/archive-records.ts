/**
 * The archives that the cluster knows of, as one JSON document per key `archive/<hash of the target>` in the system group.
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

export interface ArchiveRecord extends Pick<Report, 'reports' | 'restorableToMs' | 'target' | 'trouble'> {
  /** The archiver that has the claim; null after it has stopped. */
  readonly writer: string | null;
  /** The cluster's history id when the archive was begun. A recovery gives the cluster another one. */
  readonly historyId?: string | null;
  /** The cluster times of the first report and of the last one. */
  readonly sinceMs: number;
  readonly reportedMs: number;
}

const IN_MEMORY = new WeakMap<Router, Map<string, ArchiveRecord>>();

function keyOf(target: string): string {
  return ARCHIVE_PREFIX + createHash('sha256').update(target).digest('hex').slice(0, 32);
}

function recordsIn(reader: KvReader): ArchiveRecord[] {
  return Array.from(itemsUnder(reader, ARCHIVE_PREFIX), ([, item]) => parse(item) as ArchiveRecord);
}

/** The archives as far as this replica has applied them. */
export function archivesOf(router: Router): readonly ArchiveRecord[] {
  if (router.system === undefined) return [...(IN_MEMORY.get(router)?.values() ?? [])];
  const { reader = null } = router.system.group;
  try {
    return reader === null ? [] : recordsIn(reader);
  } catch (error) {
    if (isDamage(error)) return []; // Status and warnings must go on while the system group is repaired.
    throw error;
  }
}

/** The record after `report`; null if another archiver has the claim. */
function recordAfter(all: readonly ArchiveRecord[], report: Report, router: Router): ArchiveRecord | null {
  const nowMs = Math.floor(router.nowMs());
  const { target, writer } = report;
  const stored = all.find((record) => record.target === target);
  if (stored === undefined && all.length >= ARCHIVES_MAX) {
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

/** Never `foreign`: the archiver may have reported to other replicas meanwhile. */
function reportInMemory(router: Router, report: Report): Verdict {
  const record = recordAfter(archivesOf(router), report, router);
  if (record === null) return { kind: 'standby' };
  IN_MEMORY.set(router, (IN_MEMORY.get(router) ?? new Map<string, ArchiveRecord>()).set(report.target, record));
  return granted(record);
}

async function isApplied(system: Keyspace, operation: Operation): Promise<boolean> {
  const { operations } = await submitted(system, { operations: [operation] });
  return operations[0]?.status !== 'unmet';
}

export async function reportArchive(router: Router, report: Report): Promise<Verdict> {
  const system = router.system?.group;
  if (system === undefined) return reportInMemory(router, report);
  const key = keyOf(report.target);
  for (let attempt = 0; attempt < 3; attempt++) {
    const { all, revision } = await readOf(system, 'linearizable', {}, (reader) => ({
      all: recordsIn(reader),
      revision: reader.get(key)?.modRevision,
    }));
    if (all.some(({ reports, target }) => target === report.target && reports < report.reports))
      return { kind: 'foreign' };
    const record = recordAfter(all, report, router);
    if (record === null) return { kind: 'standby' };
    const condition =
      revision === undefined ? ({ kind: 'absent' } as const) : ({ kind: 'revision', revision } as const);
    if (await isApplied(system, { op: 'put', key, value: Buffer.from(JSON.stringify(record)), condition }))
      return granted(record);
  }
  throw new KvorumError('busy', 'Several archivers report on this archive at once');
}

/** Removes the record of an archive, and resolves to whether there was one. An archiver that still runs writes it again. */
export async function forgetArchive(router: Router, target: string): Promise<boolean> {
  if (router.system === undefined) return IN_MEMORY.get(router)?.delete(target) === true;
  const { operations } = await submitted(router.system.group, { operations: [{ op: 'delete', key: keyOf(target) }] });
  return operations[0]?.status === 'deleted';
}

/** Marks the start of a range deletion in the log of each partition, if an archive reads them. It never fails the deletion. */
export async function markDeletion(router: Router, keyspace: Keyspace, bounds: object): Promise<void> {
  if (!keyspace.can.order || archivesOf(router).length === 0) return;
  const value = Buffer.from(JSON.stringify(bounds));
  const command = commandOf([['private.set', DELETION_RECORD, value]]);
  await Promise.allSettled(groupsOf(keyspace).map((group) => submitted(group, command, { ignoresBound: true })));
}
