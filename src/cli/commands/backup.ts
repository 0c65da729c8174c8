import { stat } from 'node:fs/promises';
import type { Command } from 'commander';
import { KvorumError } from '../../base/errors/error.js';
import { readEarlier } from '../../transfer/backup/earlier-backup.js';
import type { PartSummary } from '../../transfer/backup/format/checker.js';
import type { BackupHead } from '../../transfer/backup/format/documents.js';
import { unfinishedWarnings } from '../../transfer/backup/restore/restore-unfinished.js';
import { LIST_UNCONFIRMED, takeBackup } from '../../transfer/backup/take-backup.js';
import { keyspacesMarkedBy05 } from '../../transfer/import/follow/legacy/marks.js';
import { FirstMoveError } from '../../transfer/shared/cluster/cut.js';
import { StoppedSendingError } from '../../transfer/shared/cluster/parts.js';
import { PartLostError } from '../../transfer/shared/cluster/queued-parts.js';
import { naming } from '../../transfer/shared/files/file-error.js';
import { isSameFile, withFiles } from '../../transfer/shared/files/input-file.js';
import { OutputFile } from '../../transfer/shared/files/output-file.js';
import { Findings } from '../../transfer/shared/findings.js';
import { bytesText } from '../../transfer/shared/progress.js';
import { printFindings } from '../output/findings.js';
import { printJson } from '../output/json.js';
import { ProgressLine } from '../output/progress-line.js';
import { formatTable } from '../output/table.js';
import { clientCommand, clientOf, wantsJson } from './client-command.js';

const HELP = `
The cluster keeps serving. Each partition is saved from its own consistent snapshot, with every write acknowledged
before the backup and nothing after the printed revision. The file also holds the options of the keyspaces and,
unless --keyspace is given, the function libraries, and all users and tokens with the hashes of their secrets.
If a replica that may alone have writes of a lww or causal keyspace does not answer, the file is written, and the exit code is 2.
With --since the backup is incremental: it holds the writes and deletes since an earlier backup, full or incremental.

Examples:
  $ kvorum backup monday.backup
  $ kvorum backup carts.backup --keyspace carts
  $ kvorum backup monday.backup.gz
  $ kvorum backup - | zstd > monday.backup.zst
  $ kvorum backup tuesday.backup --since monday.backup
  $ kvorum restore monday.backup tuesday.backup
  $ kvorum restore monday.backup --verify`;

const FOLLOWED =
  'An import --follow of 0.5 has not finished: run `kvorum import --finish` after restoring this backup.';

/** How often a backup to a file begins, if replicas keep stopping. */
const ATTEMPTS_MAX = 5;

interface BackupFlags {
  readonly keyspace?: readonly string[];
  readonly since?: string;
  readonly users?: boolean;
}

export function backupCommand(): Command {
  return clientCommand('backup', 'Back up the keyspaces of a running cluster to a file')
    .argument(
      '<file>',
      'backup file, renamed into place when complete and compressed if it ends with .gz; - for stdout',
    )
    .option('--keyspace <name...>', 'back up only these keyspaces')
    .option('--since <file>', 'incremental backup: only the changes since this backup')
    .option('--users', 'save users and tokens, also with --keyspace')
    .option('--no-users', 'leave users and tokens out')
    .addHelpText('after', HELP)
    .action((path: string, flags: BackupFlags, command: Command) => run(path, flags, command));
}

async function run(path: string, flags: BackupFlags, command: Command, attempt = 1): Promise<void> {
  const { keyspace: names = [], since, users = names.length === 0 } = flags;
  command.setOptionValue('keyspace', undefined); // Keep the client unbound to a keyspace: the backup requests each by name.
  if (since !== undefined) await refuseSameFile(path, since);
  const file = await OutputFile.open(path);
  const [progress, findings] = [new ProgressLine(), new Findings()];
  try {
    const onRead = (bytes: number): void => progress.show(() => `read ${bytesText(bytes)} of ${since}`);
    const earlier =
      since === undefined
        ? null
        : await withFiles([since], ([from = since]) => readEarlier(from, onRead).catch(naming(since)));
    const onProgress = (bytes: number, name: string): void => progress.show(() => `${bytesText(bytes)}, ${name}`);
    const followed = await keyspacesMarkedBy05(clientOf(command), (name) =>
      clientOf(command, undefined, undefined, name),
    );
    const { bytes, head, isListCurrent, keys, late, parts } = await takeBackup(clientOf(command), file, {
      names,
      earlier,
      users,
      onProgress,
    });
    await file.finish();
    progress.end();
    const isFollowed = followed.some(({ keyspace }) => names.length === 0 || names.includes(keyspace));
    if (!isListCurrent && names.length === 0) findings.omit(LIST_UNCONFIRMED);
    for (const part of parts) findings.omitUnheard(part);
    const warnings = [
      ...warningsOf(head, users),
      ...unfinishedWarnings(parts),
      ...lateWarnings(late),
      ...(isFollowed ? [FOLLOWED] : []),
      ...(file.warning === null ? [] : [file.warning]),
    ];
    // The file is complete, so a summary that cannot be printed is no failure.
    for (const stream of [process.stdout, process.stderr])
      stream.removeAllListeners('error').on('error', () => undefined);
    for (const warning of warnings) process.stderr.write(`warning: ${warning}\n`);
    const out = file.isStdout ? process.stderr : process.stdout;
    if (wantsJson(command) && !file.isStdout)
      printJson({ file: path, keys, bytes, parts, ...userCounts(head), warnings });
    else
      out.write(
        `${partsTable(parts)}\n${usersText(head)}${librariesText(head)}${summaryText(keys, bytes, progress.seconds)}\n`,
      );
  } catch (error) {
    progress.end();
    file.discard();
    const isCurable = [FirstMoveError, PartLostError, StoppedSendingError].some((kind) => error instanceof kind);
    // Bytes sent to a pipe cannot be taken back, and stdin cannot be read again.
    if (!isCurable || file.directory === undefined || since === '-' || attempt === ATTEMPTS_MAX) throw error;
    await run(path, { ...flags, keyspace: names }, command, attempt + 1);
  }
  printFindings(findings);
  findings.check('the backup holds all else, and can be restored');
}

function lateWarnings(late: readonly string[]): readonly string[] {
  if (late.length === 0) return [];
  return [`Saved later than the other partitions: ${late[0]}${late.length > 1 ? ` and ${late.length - 1} more` : ''}.`];
}

async function refuseSameFile(path: string, since: string): Promise<void> {
  const [written, read] = await Promise.all([path, since].map((name) => stat(name).catch(() => undefined)));
  if (written?.isFile() !== true || read === undefined || !isSameFile(written, read)) return;
  throw new KvorumError(
    'usage',
    `The increment would replace ${since}, without which it cannot be restored: name another file`,
  );
}

function warningsOf({ access, protected: isProtected }: BackupHead, wantsUsers: boolean): readonly string[] {
  if (access?.current === false)
    return ['The system group has no majority: users and tokens are saved as this replica knows them.'];
  const isInTopology = wantsUsers && isProtected === true && access?.users.length === 0;
  return isInTopology ? ['The user of auth.password is not saved: keep the topology file.'] : [];
}

/** The numbers of users and tokens in a backup; null if it has none saved. */
export function userCounts({ access }: BackupHead): { readonly users: number | null; readonly tokens: number | null } {
  return { users: access?.users.length ?? null, tokens: access?.tokens.length ?? null };
}

/** The summary line about users; empty for a cluster without users. */
export function usersText({ access, protected: isProtected }: BackupHead): string {
  if (isProtected === false) return '';
  if (access === undefined) return 'without users and tokens\n';
  return `${access.users.length} users and ${access.tokens.length} tokens, with the hashes of their secrets\n`;
}

export function librariesText({ functions }: BackupHead): string {
  return functions === undefined ? '' : `${functions.length} function libraries\n`;
}

export function partsTable(parts: readonly PartSummary[]): string {
  const rows = parts.map(({ engine, keys, keyspace, partition, partitions, revision, taken_at_ms: takenMs }) => [
    partitions === 1 ? keyspace : `${keyspace}/${partition}`,
    engine,
    String(revision),
    String(keys),
    new Date(takenMs).toISOString(),
  ]);
  return formatTable(['keyspace', 'engine', 'revision', 'keys', 'as of'], rows);
}

export function summaryText(keys: number, bytes: number, seconds: number): string {
  return `${keys} keys, ${bytesText(bytes)} in ${seconds.toFixed(1)} s`;
}
