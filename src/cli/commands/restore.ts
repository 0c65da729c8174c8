import { Option, type Command } from 'commander';
import { KvorumError } from '../../base/errors/error.js';
import { shellWord } from '../../base/shell.js';
import type { KvorumClient } from '../../client/client.js';
import { withSources } from '../../transfer/archive/cluster/sources.js';
import { readChain, type BackupChain, type NamedFile } from '../../transfer/backup/backup-chain.js';
import type { BackupSummary } from '../../transfer/backup/format/checker.js';
import { restoreBackup, type Restored, type RestoreOptions } from '../../transfer/backup/restore/restore-backup.js';
import { keyspaceMeant } from '../../transfer/backup/restore/restore-databases.js';
import { planRestore } from '../../transfer/backup/restore/restore-plan.js';
import { RestoreLogin } from '../../transfer/backup/restore/restore-users.js';
import { bytesText } from '../../transfer/shared/progress.js';
import { checkKeyspacesKnown } from '../../transfer/archive/unknown-keyspace.js';
import { addPrefixOptions } from '../key-prefix.js';
import { printJson } from '../output/json.js';
import { ProgressLine } from '../output/progress-line.js';
import { DifferingKeys, planText } from '../output/restore-report.js';
import { visible } from '../output/visible.js';
import { atOption } from '../times.js';
import { librariesText, partsTable, summaryText, userCounts, usersText } from './backup.js';
import { clientCommand, clientOf, wantsJson, wholeNumber } from './client-command.js';

const HELP = `
List the full backup first, then its incremental backups in order. All files are verified before anything is written.
Missing keyspaces and function libraries are created. An interrupted restore can be repeated with --overwrite.
--missing lists the keys that it keeps although they differ, and then exits with 2. If the source has several keyspaces, it
needs --keyspace or --prefix.
A cluster without users gets the users and tokens of the backup before the first key. Revisions, and thus fencing tokens, continue
above any that the old cluster can have issued.

Examples:
  $ kvorum restore monday.backup --verify
  $ kvorum restore monday.backup
  $ kvorum restore monday.backup tuesday.backup wednesday.backup
  $ kvorum restore monday.backup --missing --prefix user: --dry-run
  $ kvorum restore monday.backup --keyspace carts --into carts-of-monday
  $ kvorum restore s3://bucket/shop --at 2027-03-02T14:02:59Z --rewind
  $ zstd -dc monday.backup.zst | kvorum restore -`;

interface RestoreFlags {
  readonly verify?: boolean;
  readonly dryRun?: boolean;
  readonly at?: number;
  readonly keyspace?: readonly string[];
  readonly into?: string;
  readonly overwrite?: boolean;
  readonly missing?: boolean;
  readonly rewind?: boolean;
  readonly prefix?: string;
  readonly keys: boolean;
  readonly users?: boolean;
  readonly bumpRevision?: number;
}

/** The timeout of one request, including retries while the replica is busy. */
const REQUEST_MS = 60_000;
const PROTECTED =
  'The cluster has the users of the backup now: every command needs one, also to repeat this restore with --users.';

export function restoreCommand(): Command {
  const restore = clientCommand('restore', 'Restore a backup or an archive into a running cluster', REQUEST_MS)
    .argument('<file...>', 'files from kvorum backup (- for stdin), or the target of kvorum archive run')
    .addOption(atOption())
    .option('--verify', 'only verify the files and show their contents')
    .addOption(new Option('--dry-run', 'print the plan, and write nothing').conflicts('verify'))
    .option('--keyspace <name...>', 'restore only these keyspaces')
    .option('--into <name>', 'restore a single keyspace under this name, or into this Redis database')
    .addOption(
      new Option('--missing', 'allow non-empty keyspaces: only keys that do not exist are written').conflicts(
        'overwrite',
      ),
    )
    .option('--overwrite', 'allow non-empty keyspaces: keys in the backup lose their newer writes, others are kept')
    .addOption(
      new Option(
        '--rewind',
        'make the keyspaces exactly what they were at --at: newer keys go, and clients pause meanwhile',
      ).conflicts(['missing', 'overwrite', 'into', 'verify', 'users', 'keys', 'bumpRevision']),
    );
  return addPrefixOptions(restore)
    .option('--users', 'add missing users and tokens, also with --keyspace or to a cluster that has users')
    .option('--no-users', 'restore no users and tokens')
    .option('--no-keys', 'restore users, keyspaces and revisions only')
    .option(
      '--bump-revision <n>',
      'raise revisions at least this much above those of the backup, if a wrong clock has put tokens above the floor',
      wholeNumber,
    )
    .addHelpText('after', HELP)
    .action(async (paths: readonly string[], flags: RestoreFlags, command: Command) => {
      if (flags.rewind === true) return await (await import('./restore-rewind.js')).runRewind(paths, flags, command);
      const warnings: string[] = [];
      const { at, keyspace: keyspaces = [], users } = flags;
      const warn = (warning: string): void => void warnings.push(warning);
      const wanted = { at, keyspaces, users, isForRestore: true, progress: new ProgressLine(), warn };
      await withSources(paths, wanted, (files) => run(files, flags, command, warnings));
    });
}

async function run(
  files: readonly NamedFile[],
  flags: RestoreFlags,
  command: Command,
  warnings: string[],
): Promise<void> {
  const progress = new ProgressLine();
  for (const warning of warnings) progress.line(`warning: ${visible(warning)}`);
  try {
    const chain = await readChain(files, (bytes) => progress.show(() => `checked ${bytesText(bytes)}`));
    const { summary } = chain;
    if (flags.verify === true) return showSummary(command, chain, progress);
    const chosen = chosenIn(summary, flags);
    // Each client of the login overwrites `flags.keyspace`.
    const isWhole = flags.keyspace === undefined && flags.into === undefined && flags.prefix === undefined;
    const login = new RestoreLogin((keyspace, token) => {
      command.setOptionValue('keyspace', keyspace);
      if (token !== undefined) command.parent?.setOptionValue('token', token);
      return clientOf(command, REQUEST_MS);
    });
    await reportBootstrapWait(login.client(), progress);
    const into = flags.into === undefined ? undefined : await keyspaceMeant(login.client(), flags.into);
    const names = new Map(chosen.map((name) => [name, into ?? name]));
    const expected = summary.parts.reduce((sum, { keys, keyspace }) => sum + (names.has(keyspace) ? keys : 0), 0);
    const differing = new DifferingKeys(wantsJson(command));
    const options: RestoreOptions = {
      names,
      isWhole,
      overwrite: flags.overwrite === true,
      missing: flags.missing === true,
      prefix: flags.prefix,
      keys: flags.keys,
      users: flags.users,
      bump: flags.bumpRevision,
      warn: (warning) => {
        warnings.push(warning);
        progress.line(`warning: ${warning}`);
      },
      onProtected: () => progress.line(PROTECTED),
      onProgress: (done) => progress.show(() => `${done}${flags.prefix === undefined ? ` of ${expected}` : ''} keys`),
      onDiffering: (keyspace, key, kind) => {
        progress.end();
        return differing.add(keyspace, key, kind);
      },
    };
    if (flags.dryRun === true) {
      const plan = await planRestore(chain, login, options);
      progress.end();
      return differing.end({ dry_run: true, ...plan, warnings }, planText(plan), true);
    }
    const restored = await restoreBackup(chain, login, options);
    progress.end();
    const result = { ...restored, keyspaces: [...names.values()], warnings };
    differing.end(result, resultText(restored, progress.seconds), false);
  } finally {
    progress.end();
  }
}

/** Reports at once that the cluster is not bootstrapped, since the restore would wait a minute for a leader in vain. */
async function reportBootstrapWait(client: KvorumClient, progress: ProgressLine): Promise<void> {
  const health = await client.health().catch(() => null);
  const formation = health?.checks.find(({ name, ok }) => name === 'formation' && !ok);
  if (formation !== undefined) progress.line(`waiting for the cluster: ${formation.detail}`);
}

function resultText(
  { created, expired, kept, keys, libraries, revisions, tokens, users }: Restored,
  seconds: number,
): string {
  const raised = Object.entries(revisions).map(([name, revision]) => `${name} above ${revision}`);
  const lines = [
    created.length > 0 && `created ${created.join(', ')}`,
    `${keys} keys restored in ${seconds.toFixed(1)} s${expired === 0 ? '' : `, ${expired} had expired`}`,
    kept !== undefined && `${kept} keys existed and were kept`,
    users.length + tokens > 0 && `${users.length} users and ${tokens} tokens restored`,
    libraries.length > 0 && `${libraries.length} function libraries restored`,
    raised.length > 0 && `revisions and fencing tokens go on: ${raised.join(', ')}`,
  ];
  return lines.flatMap((line) => (line === false ? [] : `${line}\n`)).join('');
}

function showSummary(command: Command, { summary, warnings = [] }: BackupChain, progress: ProgressLine): void {
  progress.end();
  for (const warning of warnings) process.stderr.write(`warning: ${warning}\n`);
  const { access: _hashes, functions, ...shown } = summary;
  if (wantsJson(command))
    return printJson({ ...shown, ...userCounts(summary), libraries: functions?.map(({ name }) => name), warnings });
  const { bytes, cluster, keys, parts } = summary;
  const content = `${partsTable(parts)}\n${usersText(summary)}${librariesText(summary)}${summaryText(keys, bytes, progress.seconds)}`;
  process.stdout.write(
    `whole backup of ${summary.selected === true ? 'selected keyspaces of ' : ''}cluster ${cluster}\n${content}\n`,
  );
}

function chosenIn(
  { keyspaces }: BackupSummary,
  { into, keys, keyspace, missing, prefix }: RestoreFlags,
): readonly string[] {
  checkKeyspacesKnown('The backup', keyspace ?? [], keyspaces);
  const chosen = keyspace ?? keyspaces;
  if (into !== undefined && chosen.length !== 1) {
    throw new KvorumError(
      'usage',
      `--into takes one keyspace, and these are ${chosen.length}: choose one with --keyspace`,
    );
  }
  if (missing === true && keys && chosen.length > 1 && (keyspace ?? prefix) === undefined) {
    const all = keyspaces.map(shellWord).join(' ');
    const detail = `--missing would bring back the deleted keys of ${chosen.length} keyspaces. Choose those that lost keys with --keyspace or --prefix. For all of them, as after an interrupted restore, add --keyspace ${all}`;
    throw new KvorumError('usage', detail);
  }
  return chosen;
}
