import type { Command } from 'commander';
import type { FailoversView } from '../../client/quorum.js';
import { printJson } from '../output/json.js';
import { printTable } from '../output/table.js';
import { clientCommand, clientOf, wantsJson } from './client-command.js';
import { visibleJson } from '../output/visible.js';

interface FailoverFlags {
  readonly file?: string;
  readonly keyspace?: string;
}

export function failoversCommand(): Command {
  return clientCommand('failovers', 'Show leader changes, and the writes that this replica rolled back')
    .option('--file <name>', 'print the writes in this lost-writes file as JSON lines')
    .option('--keyspace <name>', 'keyspace (default: the default keyspace, or else the first semisync one)')
    .addHelpText(
      'after',
      '\nExamples:\n  $ kvorum failovers --node http://127.0.0.1:8200\n  $ kvorum failovers --file <file> > lost.ndjson',
    )
    .action(async ({ file, keyspace }: FailoverFlags, command: Command) => {
      await (file === undefined ? list(command, keyspace) : dump(command, file, keyspace));
    });
}

async function list(command: Command, keyspace: string | undefined): Promise<void> {
  const view = await clientOf(command).failovers(keyspace);
  if (wantsJson(command)) printJson(view);
  else {
    const rows = view.failovers.map(({ before, discarded, epoch, forced, leader, partition, start_offset }) => [
      ...(partition === undefined ? [] : [String(partition)]),
      String(epoch),
      leader,
      before ?? '-',
      String(start_offset),
      forced ? 'yes' : 'no',
      discarded === null ? '0' : String(discarded.writes),
      discarded === null ? '0' : acknowledgedOf(discarded),
      discarded?.file ?? '-',
    ]);
    const partition = view.failovers[0]?.partition === undefined ? [] : ['partition'];
    printTable(
      [...partition, 'epoch', 'leader', 'before', 'from offset', 'forced', 'discarded', 'acknowledged', 'file'],
      rows,
    );
  }
  const { acknowledged_lost: lost, maybe_acknowledged_lost: maybe } = view;
  const where = `of ${view.keyspace} were rolled back on ${view.id}`;
  if (lost > 0) process.stderr.write(`${lost} acknowledged writes ${where}\n`);
  if (maybe > 0) process.stderr.write(`${maybe} writes that may have been acknowledged ${where}\n`);
  for (const { discarded } of view.failovers) {
    if (discarded?.before_log !== true) continue;
    process.stderr.write(
      `more writes before those in ${discarded.file} were lost with a checkpoint that was replaced\n`,
    );
  }
}

/** Formats the number of acknowledged writes: `1`, or `1 to 3` if uncertain. */
function acknowledgedOf(discarded: NonNullable<FailoversView['failovers'][number]['discarded']>): string {
  const { acknowledged, maybe_acknowledged: maybe } = discarded;
  return maybe === 0 ? String(acknowledged) : `${acknowledged} to ${acknowledged + maybe}`;
}

async function dump(command: Command, file: string, keyspace: string | undefined): Promise<void> {
  const lost = await clientOf(command).lostWrites(file, keyspace);
  if (wantsJson(command)) {
    printJson(lost);
    return;
  }
  const { commands } = lost;
  for (const each of Array.isArray(commands) ? (commands as unknown[]) : []) {
    process.stdout.write(`${visibleJson(each)}\n`);
  }
  if (lost['truncated'] === true)
    process.stderr.write('These are not all writes of the file: it is too long or damaged\n');
}
