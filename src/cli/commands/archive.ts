import { randomBytes } from 'node:crypto';
import { Command } from 'commander';
import { systemClock } from '../../base/clock.js';
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import { systemScheduler } from '../../base/scheduler.js';
import { Archiver } from '../../transfer/archive/archiver.js';
import { withArchive } from '../../transfer/archive/cluster/archived-backup.js';
import { clusterSource } from '../../transfer/archive/cluster/cluster-source.js';
import { overviewOf, type Overview } from '../../transfer/archive/cluster/overview.js';
import { verifyArchive } from '../../transfer/archive/cluster/verify.js';
import type { Survey } from '../../transfer/archive/survey.js';
import type { ArchiveTarget } from '../../transfer/archive/target.js';
import { openTarget } from '../../transfer/archive/targets/targets.js';
import { checkWritable } from '../../transfer/archive/targets/writable.js';
import { overviewText } from '../output/archive-overview.js';
import { printJson } from '../output/json.js';
import { ProgressLine } from '../output/progress-line.js';
import { connectedLine } from '../pasted-command.js';
import { visible } from '../output/visible.js';
import { duration } from '../times.js';
import { changesCommand } from './archive-changes.js';
import { clientCommand, clientOf, wantsJson } from './client-command.js';

const TARGET = 'a directory, or s3://bucket/prefix';

function examples(...lines: readonly string[]): string {
  return `\nExamples:\n${lines.map((line) => `  $ kvorum ${line}`).join('\n')}`;
}

export function archiveCommand(): Command {
  return new Command('archive')
    .description('Keep a continuous archive, from which any moment can be restored')
    .addCommand(runCommand())
    .addCommand(showCommand())
    .addCommand(changesCommand())
    .addCommand(verifyCommand())
    .addCommand(forgetCommand())
    .addHelpText(
      'after',
      examples(
        'archive run s3://bucket/shop --keep 7d',
        'archive show s3://bucket/shop',
        'restore s3://bucket/shop --at 2027-03-02T14:02:59Z --rewind',
      ),
    );
}

interface RunFlags {
  readonly keep?: number;
  readonly shortenFrom?: number;
  readonly copyEvery?: number;
}

function runCommand(): Command {
  return clientCommand('run', 'Archive the cluster until Ctrl-C; a second archiver of the target is a standby')
    .argument('<target>', TARGET)
    .option('--keep <time>', 'how long past times stay restorable (default: as before; 7d for a new archive)', duration)
    .option(
      '--shorten-from <time>',
      "confirm a shorter --keep, which deletes history, by naming the archive's present one",
      duration,
    )
    .option(
      '--copy-every <time>',
      'take the snapshots of leaderless keyspaces more often than daily, which shortens a replay',
      duration,
    )
    .addHelpText('after', examples('archive run s3://bucket/shop --keep 30d', 'archive run /mnt/archive/shop'))
    .action(run);
}

async function run(address: string, { copyEvery, keep, shortenFrom }: RunFlags, command: Command): Promise<void> {
  using client = clientOf(command);
  const source = clusterSource(client);
  // The archiver outlasts every error, but a wrong login at its start is a mistake of the command line.
  await source.catalog().catch((error: unknown) => {
    if (isKvorumError(error) && ['forbidden', 'unauthenticated', 'wrong_password'].includes(error.code)) throw error;
  });
  const target = await openTarget(address);
  checkWritable(target);
  const archiver = new Archiver({
    source,
    target,
    keepMs: keep,
    shortenFromMs: shortenFrom,
    copyEveryMs: copyEvery,
    newWriter: () => randomBytes(6).toString('hex'),
    clock: systemClock,
    scheduler: systemScheduler,
    onNotice: (text) => process.stderr.write(`${visible(text)}\n`),
  });
  for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => archiver.stop());
  try {
    await archiver.run();
  } finally {
    target.close();
  }
}

function print(command: Command, found: Overview, footer = ''): void {
  const deletions = found.deletions.map(({ rewind, ...deletion }) =>
    rewind === undefined ? deletion : { ...deletion, rewind: connectedLine(command, rewind) },
  );
  const overview = { ...found, deletions };
  if (wantsJson(command)) printJson(overview);
  else process.stdout.write(overviewText(overview) + footer);
}

const UNCHECKED = '\nA damaged object may go unnoticed here: only kvorum archive verify reads them all.\n';

function showCommand(): Command {
  return new Command('show')
    .description('List the restorable times, the gaps, and the time before each flush, drop or deletion of a range')
    .argument('<target>', TARGET)
    .addHelpText('after', UNCHECKED + examples('archive show s3://bucket/shop'))
    .action((address: string, _flags: unknown, command: Command) =>
      withArchive(address, async (target, found) => print(command, await overviewOf(target, found, false), UNCHECKED)),
    );
}

function verifyCommand(): Command {
  return new Command('verify')
    .description('Read and replay the whole archive, without changing it')
    .argument('<target>', TARGET)
    .addHelpText('after', examples('archive verify s3://bucket/shop'))
    .action((address: string, _flags: unknown, command: Command) =>
      withArchive(address, (target, found) => verify(target, found, command), { allowsUnreadable: true }),
    );
}

async function verify(target: ArchiveTarget, found: Survey, command: Command): Promise<void> {
  const progress = new ProgressLine();
  try {
    const { contents, damage } = await verifyArchive(target, found, progress);
    progress.end();
    for (const name of found.strays ?? []) progress.line(`warning: no archiver has written ${name}, which is ignored`);
    print(command, await overviewOf(target, { contents, damage }, true));
    if (damage.length > 0)
      throw new KvorumError('archive_damaged', `${target.address} has damaged or missing objects: ${damage.length}`);
    progress.line(`verified in ${progress.seconds.toFixed(1)} s`);
  } finally {
    progress.end();
  }
}

function forgetCommand(): Command {
  return clientCommand('forget', 'Tell the cluster that an archive has ended for good; its objects stay')
    .argument('<target>', 'the target, as kvorum doctor names it')
    .addHelpText('after', examples('archive forget s3://bucket/shop'))
    .action(async (address: string, _flags: unknown, command: Command) => {
      const target = await openTarget(address);
      target.close();
      using client = clientOf(command);
      if (!(await client.forgetArchive(target.address)))
        throw new KvorumError(
          'usage',
          `The cluster knows no archive ${target.address}. kvorum doctor names one that is behind`,
        );
      if (wantsJson(command)) printJson({ forgotten: target.address });
      else process.stdout.write(`forgot ${visible(target.address)}\n`);
    });
}
