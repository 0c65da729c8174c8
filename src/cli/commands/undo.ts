import type { Command } from 'commander';
import { KvorumError } from '../../base/errors/error.js';
import { utcText } from '../../base/time-text.js';
import { httpTarget } from '../../transfer/revert/cluster/http-target.js';
import { withOpenArchive } from '../../transfer/revert/cluster/open-archive.js';
import { randomId } from '../../transfer/revert/cluster/rewind-cluster.js';
import { undo, type Undone } from '../../transfer/revert/undo.js';
import { KeyActionPrinter } from '../output/key-actions.js';
import { ProgressLine } from '../output/progress-line.js';
import { addSelectionOptions, selectionOf, type SelectionFlags } from '../selection-options.js';
import { clientCommand, clientOf, wantsJson } from './client-command.js';

const HELP = `
Each key gets what it held before the first selected write, or is deleted if it held nothing. A key that somebody else has written
since is kept and listed, with the other keys of its transactions, and the exit code is 2. An interrupted undo can be repeated.

Examples:
  $ kvorum undo s3://bucket/shop --since 2027-03-02T14:02Z --until 2027-03-02T14:12Z --by deploy-42 --dry-run
  $ kvorum undo s3://bucket/shop --since '10 minutes ago' --by 10.0.0.7 --prefix price:`;

/** The timeout of one request, including retries while the replica is busy. */
const REQUEST_MS = 20_000;

interface UndoFlags extends SelectionFlags {
  readonly dryRun?: boolean;
}

export function undoCommand(): Command {
  const command = clientCommand('undo', 'Take back chosen writes from an archive, and no others', REQUEST_MS);
  return addSelectionOptions(command.argument('<target>', 'the target of kvorum archive run'), true)
    .option('--dry-run', 'list what would happen to each key, and change nothing')
    .addHelpText('after', HELP)
    .action((address: string, flags: UndoFlags) => run(address, flags, command));
}

async function run(address: string, flags: UndoFlags, command: Command): Promise<void> {
  const [selection, isDryRun, progress] = [selectionOf(flags), flags.dryRun === true, new ProgressLine()];
  const printer = new KeyActionPrinter(wantsJson(command), progress);
  command.setOptionValue('keyspace', undefined); // The client would take the list for its own keyspace.
  command.setOptionValue('clientName', 'kvorum-undo');
  using client = clientOf(command, REQUEST_MS);
  const options = { cluster: httpTarget(client), isDryRun, random: randomId, onKey: printer.onKey, warn: printer.warn };
  const undone = await withOpenArchive(address, progress, (open) => undo(selection, { ...open, ...options }));
  const { untilMs, ...counts } = undone;
  printer.end(
    { dry_run: isDryRun, since: utcText(selection.sinceMs), until: utcText(untilMs), ...counts },
    resultText(undone, isDryRun),
  );
  if (undone.writes === 0)
    throw new KvorumError(
      'usage',
      'No write matches. kvorum archive changes --summary lists the authors and their times',
    );
  if (undone.kept > 0)
    throw new KvorumError('undo_conflict', `${undone.kept} keys ${isDryRun ? 'would be' : 'were'} kept`);
}

function resultText({ deleted, kept, restored, unchanged, writes }: Undone, isDryRun: boolean): string {
  const counts = `${restored} keys restored, ${deleted} deleted, ${unchanged} already as before, ${kept} kept`;
  return `${isDryRun ? 'dry run of ' : ''}${writes} writes: ${counts}`;
}
