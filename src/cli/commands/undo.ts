import type { Command } from 'commander';
import { KvorumError } from '../../base/errors/error.js';
import { utcText } from '../../base/time-text.js';
import { httpTarget } from '../../transfer/revert/cluster/http-target.js';
import { withOpenArchive } from '../../transfer/revert/cluster/open-archive.js';
import { randomId } from '../../transfer/revert/cluster/rewind-cluster.js';
import { CLIENTS } from '../../transfer/revert/undo-traces.js';
import { undo, type Undone, type UndoRequest } from '../../transfer/revert/undo.js';
import { KeyActionPrinter } from '../output/key-actions.js';
import { ProgressLine } from '../output/progress-line.js';
import { pastedLine } from '../pasted-command.js';
import { addSelectionOptions, selectionOf, type SelectionFlags } from '../selection-options.js';
import { clientCommand, clientOf, wantsJson } from './client-command.js';

const HELP = `
Each key, field, member or entry gets what it held before the first selected write. One that somebody else has written since is a
conflict: the undo then lists all conflicts, writes nothing, and exits with 2. An interrupted undo can be repeated.

Examples:
  $ kvorum undo s3://bucket/shop --since 2027-03-02T14:02Z --until 2027-03-02T14:12Z --by deploy-42 --dry-run
  $ kvorum undo s3://bucket/shop --since '10 minutes ago' --by 10.0.0.7 --prefix price:`;

const COUNTERS_ADVICE = 'To subtract the selected amounts from the counters, unless they hand out ids:';
const PARTIAL_ADVICE = 'To undo all but the conflicts:';

/** The timeout of one request, including retries while the replica is busy. */
const REQUEST_MS = 20_000;

interface UndoFlags extends SelectionFlags {
  readonly dryRun?: boolean;
  readonly partial?: boolean;
  readonly counters?: boolean;
}

export function undoCommand(): Command {
  const command = clientCommand('undo', 'Take back chosen writes from an archive, and no others', REQUEST_MS);
  return addSelectionOptions(command.argument('<target>', 'the target of kvorum archive run'), true)
    .option('--partial', 'write the rest although conflicts remain')
    .option('--counters', 'subtract the selected increments from counters that others have changed since')
    .option('--dry-run', 'list what would happen to each key, and change nothing')
    .addHelpText('after', HELP)
    .action((address: string, flags: UndoFlags) => run(address, flags, command));
}

async function run(address: string, flags: UndoFlags, command: Command): Promise<void> {
  const request = {
    ...selectionOf(flags),
    isPartial: flags.partial === true,
    invertsIncrements: flags.counters === true,
  };
  const [isDryRun, progress] = [flags.dryRun === true, new ProgressLine()];
  const printer = new KeyActionPrinter(wantsJson(command), progress);
  command.setOptionValue('keyspace', undefined); // The client would take the list for its own keyspace.
  command.setOptionValue('clientName', CLIENTS.undo);
  using client = clientOf(command, REQUEST_MS);
  const options = { cluster: httpTarget(client), isDryRun, random: randomId, onKey: printer.onKey, warn: printer.warn };
  const undone = await withOpenArchive(address, progress, (open) => undo(request, { ...open, ...options }));
  const { counters, deleted, isRefused, kept, restored, unchanged, untilMs, writes } = undone;
  const repeated = (more: Partial<UndoRequest>): string =>
    `  ${pastedLine(command, wordsOf(address, { ...request, untilMs, ...more }), request.prefix)}`;
  const advice = [
    ...(counters > 0 ? [COUNTERS_ADVICE, repeated({ invertsIncrements: true })] : []),
    ...(isRefused && restored + deleted > 0 ? [PARTIAL_ADVICE, repeated({ isPartial: true })] : []),
  ];
  const changed = isRefused && !isDryRun ? { restored: 0, deleted: 0 } : { restored, deleted };
  const span = { since: utcText(request.sinceMs), until: utcText(untilMs) };
  printer.end(
    { dry_run: isDryRun, ...span, writes, refused: isRefused, ...changed, unchanged, kept },
    [resultText(undone, isDryRun), ...advice].join('\n'),
  );
  if (writes === 0)
    throw new KvorumError(
      'usage',
      'No write matches. kvorum archive changes --summary lists the authors and their times',
    );
  if (isRefused)
    throw new KvorumError(
      'undo_conflict',
      `${kept} keys have conflicts, so nothing ${isDryRun ? 'would be' : 'was'} changed`,
    );
  if (kept === 0) return;
  const cause = request.isPartial ? '' : ', whose conflicts arose while the undo wrote';
  throw new KvorumError(
    'undo_conflict',
    `${kept} keys ${isDryRun ? 'would be' : 'were'} kept${cause}. All others ${isDryRun ? 'would be' : 'are'} undone`,
  );
}

/** The words of the command, apart from its prefix. The times are absolute, so that it selects the same writes. */
function wordsOf(address: string, request: UndoRequest): readonly string[] {
  const { by, invertsIncrements, isPartial, keyspaces, sinceMs, untilMs = 0 } = request;
  return [
    'undo',
    address,
    `--since=${utcText(sinceMs)}`,
    `--until=${utcText(untilMs)}`,
    ...by.map((name) => `--by=${name}`),
    ...keyspaces.map((name) => `--keyspace=${name}`),
    ...(invertsIncrements ? ['--counters'] : []),
    ...(isPartial ? ['--partial'] : []),
  ];
}

function resultText({ deleted, isRefused, kept, restored, unchanged, writes }: Undone, isDryRun: boolean): string {
  const [run, rest] = [`${isDryRun ? 'dry run of ' : ''}${writes} writes`, `${unchanged} unchanged, ${kept} kept`];
  if (!isRefused) return `${run}: ${restored} keys restored, ${deleted} deleted, ${rest}`;
  return `${run}: nothing is changed, since ${kept} keys have conflicts. Without them: ${restored} keys to restore, ${deleted} to delete, ${unchanged} unchanged`;
}
