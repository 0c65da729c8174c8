/** How far the cluster's archives are behind, for GET /status, the warnings and the metrics. */
import { shellWord } from '../base/shell.js';
import { visible } from '../base/visible.js';
import type { ArchiveView } from '../observe/cluster-view.js';
import type { Warning } from '../observe/warnings.js';
import type { Router } from '../replica/router.js';
import { unfinishedText } from '../transfer/revert/rewind-text.js';
import { archivesOf, type ArchiveRecord } from './archive-records.js';

/** Four times the interval at which an idle archiver advances. The alert KvorumArchiveBehind has the same bound. */
const BEHIND_MS = 120_000;
/** An archiver reports every few seconds. */
const SILENT_MS = 30_000;

/** The archive's address, with its server or its id if another archive has the same one. */
function nameOf(record: ArchiveRecord, all: readonly ArchiveRecord[]): string {
  const { archiveId, server, target } = record;
  const namesakes = all.filter((other) => other !== record && other.target === target);
  if (namesakes.length === 0) return target;
  return `${target} (${(namesakes.some((other) => other.server === server) ? archiveId : server) ?? 'no id'})`;
}

function viewOf(record: ArchiveRecord, all: readonly ArchiveRecord[], nowMs: number): ArchiveView {
  const { reportedMs, restorableToMs, sinceMs, trouble, writer } = record;
  // After a clock has stepped back, the times of a dead archiver lie in the future.
  const silentMs = Math.abs(nowMs - reportedMs);
  return {
    target: nameOf(record, all),
    restorable_to_ms: restorableToMs,
    lag_ms: Math.floor(Math.max(silentMs, nowMs - (restorableToMs ?? sinceMs))),
    is_running: writer !== null && silentMs < SILENT_MS,
    trouble,
  };
}

export function archiveViews(router: Router): readonly ArchiveView[] {
  return archivesOf(router).map((record, _, all) => viewOf(record, all, router.nowMs()));
}

/** The text names no age, so that all replicas give the same one. */
function detailOf(
  { is_running: isRunning, restorable_to_ms: toMs, target, trouble }: ArchiveView,
  address: string,
  isRecovered: boolean,
): string {
  const state =
    toMs === null
      ? 'has reported no restorable time yet'
      : `restores the cluster only up to ${new Date(toMs).toISOString()}`;
  const word = shellWord(address);
  if (isRecovered)
    return visible(
      `${target} ${state}. It is from before a recovery, and cannot be continued: start \`kvorum archive run\` with a new directory or prefix, and run \`kvorum archive forget ${word}\`, which deletes no object`,
    );
  const advice = isRunning
    ? `Its archiver runs, ${trouble === null ? 'and reports no error: it is still taking snapshots, or cannot keep up' : 'and goes on once its error is mended'}`
    : `No archiver reports on it: start \`kvorum archive run ${word}\`. In a cluster with users, an archiver needs KVORUM_TOKEN of a user with the role backup, and one that is refused cannot report. If the archive is gone for good, run \`kvorum archive forget ${word}\``;
  // The error comes first, since it may name a safer remedy, such as a missing mount.
  const error = trouble === null ? '' : `The archiver's last error: ${trouble}. `;
  return visible(`${target} ${state}. ${error}${advice}`);
}

export function rewindWarnings({ system }: Router): readonly Warning[] {
  const { rewind = null } = system ?? {};
  return rewind?.endedMs === null ? [{ name: 'rewind_unfinished', detail: unfinishedText(rewind) }] : [];
}

export function archiveWarnings(router: Router): readonly Warning[] {
  const { historyId } = router;
  return archivesOf(router).flatMap((record, _, all): Warning | readonly Warning[] => {
    const view = viewOf(record, all, router.nowMs());
    const isRecovered = historyId !== null && (record.historyId ?? historyId) !== historyId;
    if (view.lag_ms > BEHIND_MS) return { name: 'archive_behind', detail: detailOf(view, record.target, isRecovered) };
    const detail = visible(`The archiver of ${view.target} reports: ${view.trouble}`);
    return view.is_running && view.trouble !== null ? { name: 'archive_failing', detail } : [];
  });
}
