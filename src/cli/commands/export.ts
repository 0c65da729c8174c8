import { groupLabel } from '../../base/brand.js';
import { once } from 'node:events';
import { statSync } from 'node:fs';
import { Option, type Command } from 'commander';
import { systemClock } from '../../base/clock.js';
import { partitionOf } from '../../base/hash-slot.js';
import { KvorumError } from '../../base/errors/error.js';
import { assertDefined } from '../../base/assert.js';
import { beginsKey, type BackupItem } from '../../transfer/backup/format/items.js';
import { readCollection } from '../../commands/read.js';
import type { Collection } from '../../kv/collections/collection.js';
import { chunksOf } from '../../kv/collections/chunk-copy.js';
import type { Item, KeyString, KvReader } from '../../kv/types.js';
import { StoppedDirectory, type StoppedGroup } from '../../replica/control/offline/directory.js';
import { itemsOf, recordsIn, stateOf, wasDeleted } from '../../replica/control/offline/state.js';
import {
  absentPartitions,
  isUnfetchedChild,
  type AbsentPartition,
} from '../../replica/control/offline/survivor-groups.js';
import { SYSTEM_GROUP } from '../../replica/control/metadata/records.js';
import { visible } from '../output/visible.js';
import { atOption, isArchive, refuseTime, withSources } from '../../transfer/archive/cluster/archived-backup.js';
import { LIST_UNCONFIRMED, settingsOf } from '../../transfer/backup/take-backup.js';
import type { KvorumClient } from '../../client/client.js';
import { exportBackup, exportCluster, type ExportedPage } from '../../transfer/export/export-source.js';
import { exportedGroups } from '../../transfer/export/exported-groups.js';
import { EXPORTED_UNFINISHED, isMarkerItem } from '../../transfer/import/follow/legacy/marks.js';
import { Findings } from '../../transfer/shared/findings.js';
import { lineOf } from '../../transfer/shared/json/json-lines.js';
import { prefixOption } from '../key-prefix.js';
import { exportRdb } from '../../transfer/export/rdb-export.js';
import { RDB_FORMATS, type RdbFormat } from '../../transfer/export/rdb-output.js';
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
  return clientCommand('export', 'Write keys and values as JSON lines, or as an RDB file for Redis')
    .argument(
      '[source...]',
      'a backup (- for stdin) and its increments, an archive, or the data directory of a stopped replica, for example data/n1; default: the running cluster',
    )
    .option('--keyspace <name>', 'only this keyspace')
    .addOption(prefixOption())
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
  findings.print();
  findings.check('the export holds all else');
}

async function exportFrom(
  sources: readonly string[],
  flags: ExportFlags,
  command: Command,
  findings: Findings,
): Promise<void> {
  const { at, format, keyspace, prefix } = flags;
  const [first] = sources;
  if (!sources.some(isArchive)) refuseTime(at, first);
  if (first === undefined) {
    if (keyspace === undefined) await confirmKeyspaces(clientOf(command), findings);
    if (format !== 'jsonl') return await exportRdb(clientOf(command), format, keyspace, findings, prefix);
    return await exportPages(
      exportCluster(clientOf(command), keyspace === undefined ? [] : [keyspace], findings),
      flags,
    );
  }
  if (format !== 'jsonl')
    throw new KvorumError(
      'usage',
      'An RDB file is written from the running cluster: restore the source into one first',
    );
  if (sources.length === 1 && !isArchive(first) && !isFile(first)) return await exportAll(first, flags, findings);
  const warn = (warning: string): void => void process.stderr.write(`warning: ${visible(warning)}\n`);
  const wanted = { at, keyspaces: keyspace === undefined ? [] : [keyspace], isForRestore: false, warn };
  await withSources(sources, wanted, (files) => exportPages(exportBackup(files, keyspace), flags));
}

/** Lets the replica learn of all keyspaces that have been created, if it can. Reading its settings makes it catch up. */
async function confirmKeyspaces(client: KvorumClient, findings: Findings): Promise<void> {
  await client.status(); // Outside the retries, a wrong address fails at once.
  const { access } = await settingsOf(client);
  if (access?.current === false) findings.omit(LIST_UNCONFIRMED);
}

/** Whether the source is a file or pipe. A missing path is treated as a directory, whose reader reports it. */
function isFile(path: string): boolean {
  return path === '-' || statSync(path, { throwIfNoEntry: false })?.isDirectory() === false;
}

async function exportPages(
  pages: AsyncIterable<ExportedPage>,
  { keyspace: only, prefix = '' }: ExportFlags,
): Promise<void> {
  const counts = new Map<string, number>();
  let isFollowed = false;
  for await (const { items: all, keyspace } of pages) {
    const items = all.filter(({ key }) => key.startsWith(prefix));
    counts.set(keyspace, (counts.get(keyspace) ?? 0) + items.filter(beginsKey).length);
    isFollowed ||= all.some(isMarkerItem);
    await print(items.map((item) => lineOf(keyspace, item)).join(''));
  }
  if (only !== undefined && counts.size === 0)
    throw new KvorumError('unknown_keyspace', `There is no keyspace ${only} in it`);
  for (const [keyspace, keys] of counts) process.stderr.write(`${keyspace}: ${keys} keys\n`);
  if (isFollowed) process.stderr.write(`warning: ${EXPORTED_UNFINISHED}\n`);
}

async function print(text: string): Promise<void> {
  if (text !== '' && !process.stdout.write(text)) await once(process.stdout, 'drain');
}

async function exportAll(dir: string, flags: ExportFlags, findings: Findings): Promise<void> {
  const { keyspace } = flags;
  const stopped = await StoppedDirectory.open(dir);
  try {
    const groups = stopped.groups.filter((group) => keyspace === undefined || group.keyspace === keyspace);
    if (groups.length === 0 && keyspace !== undefined) {
      const known = [...new Set(stopped.groups.map((group) => group.keyspace))].join(', ');
      throw new KvorumError('unknown_keyspace', `${dir} holds nothing of keyspace ${keyspace}; it has: ${known}`);
    }
    const ids = stopped.groups.map(({ group }) => group);
    const records = recordsIn(stopped);
    // Without the metadata, a group whose checkpoint is missing must be reported as damaged.
    const deleted = ids.includes(SYSTEM_GROUP)
      ? stopped.groups.filter((group) => wasDeleted(stopped, group, records)).map(({ group }) => group)
      : [];
    const unfetched = absentPartitions(stopped, records).filter(isUnfetchedChild);
    const { current, leftOut, parents } = exportedGroups(
      ids,
      records,
      stopped.identity.layouts ?? [],
      deleted,
      unfetched,
      stopped.self,
    );
    for (const group of groups) {
      const isSystemByName = keyspace !== undefined && group.group === SYSTEM_GROUP;
      if (current.has(group.group) || isSystemByName) await exportGroup(stopped, group, flags, findings);
      const children = parents.get(group.group);
      if (children !== undefined) await exportGroup(stopped, group, flags, findings, (key) => isOfAny(children, key));
    }
    for (const each of leftOut) {
      if (keyspace !== undefined && each.keyspace !== keyspace) continue;
      if (each.isObsolete === true) process.stderr.write(`passed over: ${each.text}\n`);
      else findings.omit(each.text);
    }
  } finally {
    await stopped.close();
  }
}

function isOfAny(children: readonly AbsentPartition[], key: KeyString): boolean {
  return children.some(
    ({ partition, record: { config } }) => partitionOf(key, config.partitions, config.hashSeed) === partition,
  );
}

async function exportGroup(
  stopped: StoppedDirectory,
  group: StoppedGroup,
  flags: ExportFlags,
  findings: Findings,
  isWanted: (key: KeyString) => boolean = () => true,
): Promise<void> {
  const { committed: committedOnly = false, prefix = '' } = flags;
  const { reader, unsure } = stateOf(stopped, group, { committedOnly, nowMs: systemClock.wallMs() });
  let keys = 0;
  for (const [key, item] of itemsOf(reader)) {
    if (!key.startsWith(prefix) || !isWanted(key)) continue;
    for (const exported of exportedItems(reader, key, item)) {
      if (beginsKey(exported)) keys++;
      await print(lineOf(group.keyspace, exported));
    }
  }
  process.stderr.write(`${groupLabel(group.group)}: ${keys} keys${unsureText(group, unsure, committedOnly)}\n`);
  if (group.engine === 'leaderless' && unsure > 0)
    findings.omit(`${unsure} batches of ${groupLabel(group.group)}, which depend on writes that are not here`);
  const { log, mark } = group;
  if (mark === null || (log?.baseIndex ?? 0) <= mark.index) return;
  const writes = `the writes to ${groupLabel(group.group)} after entry ${mark.index}`;
  findings.omit(`${writes}, since its checkpoint ends before its log begins: export another replica`);
}

function unsureText({ engine }: StoppedGroup, unsure: number, committedOnly: boolean): string {
  if (unsure === 0 || engine === 'leaderless') return '';
  const what = `${unsure} log entries that are not known to be committed`;
  return committedOnly ? `, without ${what}: acknowledged writes may be among them` : `, with ${what}`;
}

function* exportedItems(reader: KvReader, key: KeyString, item: Item): Generator<BackupItem, void, undefined> {
  const { expiresAtMs = null, modRevision: revision, siblings = [item], type } = item;
  if (type === undefined) {
    yield { key, revision, values: siblings.map(({ end, source, start }) => ({ source, start, end, expiresAtMs })) };
    return;
  }
  const open = (): Collection => assertDefined(readCollection(reader, key), 'a stopped state does not change');
  for (const chunk of chunksOf(open, expiresAtMs)) yield { key, revision, values: [], chunk };
}
