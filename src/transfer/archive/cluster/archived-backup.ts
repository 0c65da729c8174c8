/** An archive as the source of `restore` and `export`: it is replayed into a temporary backup file. */
import { createWriteStream } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import { localText, utcText } from '../../../base/time-text.js';
import { visible } from '../../../base/visible.js';
import type { NamedFile } from '../../backup/backup-chain.js';
import { ScratchDisk, scratchFailure } from '../../shared/files/scratch-disk.js';
import { bytesText } from '../../shared/progress.js';
import { checkKeyspacesKnown } from '../unknown-keyspace.js';
import { recordsOf, type Contents } from '../contents.js';
import { planAt, reachOf, restorableSpans, type Choice, rewindSpans } from '../coverage.js';
import { withRecentObjects } from '../recent-objects.js';
import { backupAt } from '../replay.js';
import { isDamage, openArchive } from '../segments.js';
import { surveyArchive, type Survey } from '../survey.js';
import type { ArchiveTarget } from '../target.js';
import { openTarget } from '../targets/targets.js';
import { forReading } from '../unreadable.js';
import type { Wanted } from './sources.js';

/** Replays an archive, and gives `use` the result as a temporary backup file. */
export async function withArchivedBackup(
  address: string,
  wanted: Wanted,
  use: (files: readonly NamedFile[]) => Promise<void>,
): Promise<void> {
  const disk = await ScratchDisk.create();
  try {
    const file = disk.pathOf('replayed.backup');
    const name = await withArchive(address, async (target, found) => {
      await replayTo(file, target, found, wanted);
      return target.address;
    });
    await use([{ file, name }]);
  } finally {
    await disk.close();
  }
}

/** Stands for contents that damage has made unreadable. They restore no time. */
const NO_CONTENTS: Contents = {
  summary: { cluster: '', historyId: null, reports: 0, fromMs: 1, catalogMs: 0 },
  records: new Map(),
  segments: [],
};

/** Opens an archive for reading. Throws if the target has none, or unless `allowsUnreadable`, if its contents are lost. */
export async function withArchive<Result>(
  address: string,
  use: (target: ArchiveTarget, found: Survey) => Promise<Result>,
  { allowsUnreadable = false } = {},
): Promise<Result> {
  const target = withRecentObjects(forReading(await openTarget(address)));
  try {
    const { contents, damage, strays } = await openArchive(target).catch((error: Error) =>
      isDamage(error) ? { contents: null, damage: [error], strays: [] } : Promise.reject(error),
    );
    if (contents !== null) return await use(target, { contents, damage, strays });
    if (allowsUnreadable && damage.length > 0) return await use(target, { contents: NO_CONTENTS, damage });
    throw (
      damage[0] ??
      new KvorumError(
        'time_not_archived',
        `${target.address} holds no archive. Check the address, and the messages of kvorum archive run, which normally writes its first segment after 5 s`,
      )
    );
  } finally {
    target.close();
  }
}

/** Runs a replay with stores in the temporary directory. */
export async function withStores<Result>(replay: (disk: ScratchDisk) => Promise<Result>): Promise<Result> {
  const disk = await ScratchDisk.create();
  try {
    return await replay(disk);
  } catch (error) {
    // The errors of a target are KvorumErrors, so that of a system call is from the temporary directory.
    const cause = isKvorumError(error) && error.code === 'storage_failed' ? error : null;
    throw cause !== null || (error as NodeJS.ErrnoException).syscall !== undefined ? scratchFailure(error) : error;
  } finally {
    await disk.close();
  }
}

async function replayTo(file: string, target: ArchiveTarget, found: Survey, wanted: Wanted): Promise<void> {
  const { progress } = wanted;
  const newestCatalog = ({ contents }: Survey): string | undefined => recordsOf(contents, 'catalog').at(-1)?.id;
  const attempt = async (known: Survey): Promise<void> => {
    const { contents, damage } = known;
    const { at = Infinity, isForRestore, users, warn } = wanted;
    const { choices, lacking } = choose(target, known, wanted);
    const hasNewestUsers = found.damage.length === 0 && newestCatalog(known) === newestCatalog(found);
    let [bytes, leases] = [0, 0];
    const onProgress = (read: number): void => {
      bytes += read;
      progress.show(() => `replayed ${bytesText(bytes)}`);
    };
    const options = { target, contents, isForRestore, withUsers: hasNewestUsers || users === true, onProgress };
    await withStores((disk) =>
      pipeline(
        backupAt(choices, at, { ...options, newStore: () => disk.newRunStore(), onLease: () => leases++ }),
        createWriteStream(file, { mode: 0o600 }),
      ),
    );
    for (const line of timeLines(choices, at)) progress.line(visible(line));
    for (const { message } of damage) warn(message);
    if (lacking.length > 0) warn(`The archive has no complete state of ${lacking.join(', ')}, which is left out.`);
    if (leases > 0) warn(`Locks and registrations are left out (${leases}), since their owners are of the past.`);
    if (isForRestore && !hasNewestUsers)
      warn('The damage may hide that users or tokens were revoked, so only --users restores any.');
    for (const { end, place } of choices.flatMap((choice) => ('chains' in choice ? choice.chains : [])))
      if (end === 'diverged')
        warn(`${place.keyspace} may get writes that the cluster later lost by a forced promotion.`);
  };
  try {
    await attempt(found).catch(async (error: unknown) => {
      if (!isDamage(error) || (found.damage.length > 0 && wanted.at === undefined)) throw error;
      // An older chain or copy may serve. If none does, the refusal names the nearest times that are left.
      await attempt(await surveyArchive(target, found, () => progress.show(() => 'checking the archive')));
    });
  } finally {
    progress.end();
  }
}

/** Plans the replay. Throws unless the archive has the wanted time, and unless `allowsAbsent` the wanted keyspaces at that time. */
export function choose(
  { address }: ArchiveTarget,
  { contents, damage }: Survey,
  { at, keyspaces }: Pick<Wanted, 'at' | 'keyspaces'>,
  allowsAbsent = false,
): ReturnType<typeof planAt> {
  const known = [...new Set(recordsOf(contents, 'lifetime').map(({ keyspace }) => keyspace))];
  checkKeyspacesKnown(address, keyspaces, known);
  const plan = planAt(contents, at ?? Infinity, keyspaces);
  const spans = restorableSpans(contents, keyspaces);
  const rewound = rewindSpans(contents, keyspaces).find(
    ([from, to]) => from <= (at ?? Infinity) && (at ?? Infinity) <= to,
  );
  if (rewound !== undefined) {
    const detail = `${at === undefined ? 'The newest state' : localText(at)} is inside a rewind, when the keys were a mix of two times`;
    throw new KvorumError('time_not_archived', `${detail}. ${nearestText(contents, keyspaces, at ?? Infinity)}`);
  }
  const isCovered =
    at === undefined
      ? damage.length === 0 && (plan.choices.length > 0 || plan.lacking.length === 0)
      : spans.some(([from, to]) => from <= at && at <= to);
  if (!isCovered) {
    const why = damage
      .map(({ message }) => `${message}. `)
      .slice(0, 3)
      .join('');
    const what = at === undefined ? 'its newest state' : localText(at);
    const isBegun = at !== undefined && at >= contents.summary.fromMs && at <= contents.summary.catalogMs;
    const gap =
      isBegun && plan.lacking.length > 0
        ? `, which is in a gap of ${plan.lacking.join(', ')}; --keyspace restores others`
        : '';
    const detail = `${why}${address} cannot restore ${what}${gap}. ${copiesText(contents, plan.lacking, at ?? Infinity)}${nearestText(contents, keyspaces, at ?? Infinity)}`;
    throw new KvorumError(damage.length > 0 ? 'archive_damaged' : 'time_not_archived', detail);
  }
  const absent = keyspaces.find((name) => !plan.choices.some(({ keyspace }) => keyspace === name));
  if (absent === undefined || allowsAbsent) return plan;
  const detail = `${address} has no keyspace ${absent} at that time. kvorum archive show lists the time before a drop`;
  throw new KvorumError('time_not_archived', detail);
}

/** Names the last copy before `atMs` of each keyspace that has one. */
function copiesText(contents: Contents, keyspaces: readonly string[], atMs: number): string {
  const texts = keyspaces.map((name) => {
    const copy = recordsOf(contents, 'copy').findLast((each) => each.keyspace === name && each.atMs < atMs);
    return copy && `${name} has an older copy, which --keyspace ${name} --at ${utcText(copy.atMs)} restores. `;
  });
  return texts.join('');
}

function nearestText(contents: Contents, keyspaces: readonly string[], atMs: number): string {
  const spans = restorableSpans(contents, keyspaces);
  const nearest = [spans.findLast(([, toMs]) => toMs < atMs)?.[1], spans.find(([fromMs]) => fromMs > atMs)?.[0]];
  const options = nearest.flatMap((ms) => (ms === undefined ? [] : `--at ${utcText(ms)}`));
  return options.length === 0 ? 'It has no restorable time' : `The nearest: ${options.join(' and ')}`;
}

/** States the time of the result, and that of each copy. */
function timeLines(choices: readonly Choice[], atMs: number): readonly string[] {
  const reachedMs = atMs === Infinity ? Math.min(...choices.filter((choice) => 'chains' in choice).map(reachOf)) : atMs;
  const zoned = (ms: number): string => [...new Set([localText(ms), utcText(ms)])].join(' = ');
  return [
    ...(reachedMs === Infinity
      ? []
      : [`${atMs === Infinity ? 'the newest state, complete up to' : 'the state at'} ${zoned(reachedMs)}`]),
    ...choices.flatMap((choice) =>
      'copy' in choice ? `${choice.keyspace} has no leader: its copy of ${zoned(choice.copy.atMs)}` : [],
    ),
  ];
}
