import { Command } from 'commander';
import { partsOf } from '../../base/author.js';
import { KvorumError } from '../../base/errors/error.js';
import { utcText } from '../../base/time-text.js';
import { ChangeSummary, type SummaryRow } from '../../transfer/revert/change-summary.js';
import { listChanges, type ListedChange } from '../../transfer/revert/changes.js';
import { withOpenArchive } from '../../transfer/revert/cluster/open-archive.js';
import { JsonListPrinter } from '../output/json.js';
import { authorText, drained, keyJson, keyText } from '../output/key-actions.js';
import { ProgressLine } from '../output/progress-line.js';
import { printTable } from '../output/table.js';
import { addSelectionOptions, selectionOf, type SelectionFlags } from '../selection-options.js';
import { wantsJson } from './client-command.js';

const HELP = `
Each line has the time, the kind of change, the keyspace, the key, and the author: its user, and its client's name or else address.
The command does not contact the cluster, so it lacks the last 10 s.

Examples:
  $ kvorum archive changes s3://bucket/shop --since '1 hour ago' --prefix price:
  $ kvorum archive changes s3://bucket/shop --since '1 hour ago' --summary
  $ kvorum archive changes s3://bucket/shop --since 2027-03-02T14:02Z --by deploy-42 -o json`;

interface ChangesFlags extends SelectionFlags {
  readonly summary?: boolean;
}

export function changesCommand(): Command {
  const command = new Command('changes')
    .description('List who has changed which key, and when')
    .argument('<target>', 'a directory, or s3://bucket/prefix');
  return addSelectionOptions(command, false)
    .option('--summary', 'count the changes by minute and author')
    .addHelpText('after', HELP)
    .action((address: string, flags: ChangesFlags) => run(address, flags, wantsJson(command)));
}

/** Remembers the last result, since consecutive changes mostly have one time and one author. */
function remembered<Given, Result>(format: (given: Given) => Result): (given: Given) => Result {
  let last: readonly [Given, Result] | null = null;
  return (given) => {
    if (last === null || last[0] !== given) last = [given, format(given)];
    return last[1];
  };
}

async function run(address: string, flags: ChangesFlags, isJson: boolean): Promise<void> {
  const [selection, progress] = [selectionOf(flags), new ProgressLine()];
  const [timeOf, authorOf] = [remembered(utcText), remembered(authorText)];
  const lineOf = ({ author, key, keyspace, kind, timeMs }: ListedChange): string =>
    `${timeOf(timeMs)}  ${kind.padEnd(6)}  ${keyspace}  ${key === null ? '*' : keyText(key)}  ${authorOf(author)}\n`;
  const documentOf = ({ author, key, keyspace, kind, timeMs }: ListedChange): object => ({
    time: timeOf(timeMs),
    kind,
    keyspace,
    ...(key === null ? { key } : keyJson(key)),
    author: partsOf(author),
  });
  await withOpenArchive(address, progress, async (open) => {
    const { fromMs, gaps, pages, toMs } = listChanges(open.tail, selection, open);
    const summary = flags.summary === true ? new ChangeSummary() : null;
    const json = isJson ? new JsonListPrinter(summary === null ? 'changes' : 'summary') : null;
    for await (const page of pages) {
      progress.end();
      if (summary !== null) summary.add(page);
      else if (json === null) process.stdout.write(page.map(lineOf).join(''));
      else json.add(page.map(documentOf));
      await drained();
    }
    if (summary !== null) printSummary(summary.rows, json);
    json?.end({ from: utcText(fromMs), to: utcText(toMs), gaps });
    if (fromMs > selection.sinceMs && flags.since !== undefined)
      progress.line(`the archive begins at ${utcText(fromMs)}`);
    if (toMs < (selection.untilMs ?? Infinity)) progress.line(`the archive is complete up to ${utcText(toMs)}`);
    if (gaps.length > 0) throw new KvorumError('time_not_archived', `The list lacks ${gaps.join(', and ')}`);
  });
}

function printSummary(rows: readonly SummaryRow[], json: JsonListPrinter | null): void {
  const minuteOf = ({ minuteMs }: SummaryRow): string => `${utcText(minuteMs).slice(0, 'YYYY-MM-DDThh:mm'.length)}Z`;
  if (json !== null)
    return json.add(
      rows.map((row) => ({
        minute: minuteOf(row),
        author: partsOf(row.author),
        first: utcText(row.firstMs),
        last: utcText(row.lastMs),
        ...row.counts,
      })),
    );
  printTable(
    ['minute', 'author', 'created', 'updated', 'deleted', 'flushes', 'first change'],
    rows.map((row) => {
      const { created, deleted, flushes, updated } = row.counts;
      return [
        minuteOf(row),
        authorText(row.author),
        ...[created, updated, deleted, flushes].map(String),
        utcText(row.firstMs),
      ];
    }),
  );
}
