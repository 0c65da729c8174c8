import { once } from 'node:events';
import { statSync } from 'node:fs';
import { Option, type Command } from 'commander';
import { KvorumError } from '../../base/errors/error.js';
import { isArchive, refuseTime, withSources } from '../../transfer/archive/cluster/sources.js';
import { confirmKeyspaces, exportBackup, exportCluster } from '../../transfer/export/export-source.js';
import { exportPages } from '../../transfer/export/json-export.js';
import { exportRdb } from '../../transfer/export/rdb-export.js';
import { RDB_FORMATS, type RdbFormat } from '../../transfer/export/rdb-output.js';
import { OutputFile } from '../../transfer/shared/files/output-file.js';
import { Findings } from '../../transfer/shared/findings.js';
import { addPrefixOptions } from '../key-prefix.js';
import { printFindings } from '../output/findings.js';
import { ProgressLine } from '../output/progress-line.js';
import { visible } from '../output/visible.js';
import { atOption } from '../times.js';
import { clientCommand, clientOf } from './client-command.js';

const HELP = `
Prints one key per line: {"keyspace":"default","key":"a","value":"1","revision":7}. Bytes that are not UTF-8 go into
"key_base64" and "value_base64". A collection has "type" and "elements", and a large one takes several lines.
Without a source, the running cluster at --node is read, each partition from a consistent snapshot. To export a data
directory, stop its replica first; its log is not modified. If data is left out, the exit code is 2.

--format rdb writes the databases and function libraries of the running cluster as a file that Redis 7.0 and later and
Valkey load. Expiring hash fields need rdb-redis-7.4 or rdb-valkey-9, which only that server and its successors load.

Examples:
  $ kvorum export > all.ndjson
  $ kvorum export monday.backup --keyspace carts > carts.ndjson
  $ kvorum export monday.backup tuesday.backup --prefix user:7
  $ kvorum export s3://bucket/shop --at '10 minutes ago' --prefix user:7
  $ kvorum export data/n1 > all.ndjson
  $ kvorum export --format rdb > dump.rdb
  $ kvorum import all.ndjson --node http://127.0.0.1:8101`;

interface ExportFlags {
  readonly keyspace?: string;
  readonly prefix?: string;
  readonly at?: number;
  readonly committed?: boolean;
  readonly format: 'jsonl' | RdbFormat;
}

/** `kvorum export`: dumps a running cluster, a backup, or a stopped replica's data directory. */
export function exportCommand(): Command {
  const exporting = clientCommand('export', 'Write keys and values as JSON lines, or as an RDB file for Redis')
    .argument(
      '[source...]',
      'a backup (- for stdin) and its increments, an archive, or the data directory of a stopped replica, for example data/n1; default: the running cluster',
    )
    .option('--keyspace <name>', 'only this keyspace');
  return addPrefixOptions(exporting)
    .addOption(atOption())
    .option('--committed', 'for a data directory: omit log entries that the replica does not know to be committed')
    .addOption(
      new Option('--format <name>', 'JSON lines, or an RDB file')
        .choices(['jsonl', ...Object.keys(RDB_FORMATS)])
        .default('jsonl'),
    )
    .addHelpText('after', HELP)
    .action(run);
}

async function run(sources: readonly string[], flags: ExportFlags, command: Command): Promise<void> {
  const findings = new Findings();
  await exportFrom(sources, flags, command, findings);
  printFindings(findings);
  findings.check('the export holds all else');
}

async function exportFrom(
  sources: readonly string[],
  flags: ExportFlags,
  command: Command,
  findings: Findings,
): Promise<void> {
  const { at, committed = false, format, keyspace, prefix = '' } = flags;
  const [first] = sources;
  const keyspaces = keyspace === undefined ? [] : [keyspace];
  const progress = new ProgressLine();
  const options = { keyspace, prefix, findings, progress, write: print };
  if (!sources.some(isArchive)) refuseTime(at, first);
  if (first === undefined) {
    if (keyspace === undefined) await confirmKeyspaces(clientOf(command), findings);
    if (format === 'jsonl') return await exportPages(exportCluster(clientOf(command), keyspaces, findings), options);
    if (process.stdout.isTTY) throw new KvorumError('usage', 'An RDB file is binary: redirect it, as in > dump.rdb');
    return await exportRdb(clientOf(command), format, await OutputFile.open('-'), options);
  }
  if (format !== 'jsonl')
    throw new KvorumError(
      'usage',
      'An RDB file is written from the running cluster: restore the source into one first',
    );
  if (sources.length === 1 && !isArchive(first) && !isFile(first)) {
    // Imported lazily: the module loads the storage and the state machine.
    const { exportDirectory } = await import('../../transfer/export/directory-export.js');
    return await exportDirectory(first, { ...options, committedOnly: committed });
  }
  const warn = (warning: string): void => progress.line(`warning: ${visible(warning)}`);
  const wanted = { at, keyspaces, isForRestore: false, progress, warn };
  await withSources(sources, wanted, (files) => exportPages(exportBackup(files, keyspace, warn), options));
}

/** Whether the source is a file or pipe. A missing path is treated as a directory, whose reader reports it. */
function isFile(path: string): boolean {
  return path === '-' || statSync(path, { throwIfNoEntry: false })?.isDirectory() === false;
}

async function print(text: string): Promise<void> {
  if (text !== '' && !process.stdout.write(text)) await once(process.stdout, 'drain');
}
