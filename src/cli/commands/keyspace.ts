import { Command, Option } from 'commander';
import { parseDatabaseName } from '../../base/databases.js';
import { KvorumError } from '../../base/errors/error.js';
import type { KeyspaceView } from '../../client/status.js';
import { printJson } from '../output/json.js';
import { printTable } from '../output/table.js';
import { clientCommand, clientOf, wantsJson, wholeNumber } from './client-command.js';
import { confirm, yesOption } from './confirm.js';
import { keyspaceRecoverCommand } from './keyspace-recover.js';
import { EVICTION_POLICIES, type BoundOptions } from '../../base/eviction.js';

/** The timeout for creating a keyspace, which waits for its first leaders. */
const CREATE_MS = 20_000;

/** The timeout for a split, which copies all data on every replica. */
const SPLIT_MS = 600_000;

interface CreateFlags {
  readonly conflicts?: string;
  readonly database?: number;
  readonly engine?: string;
  readonly partitions?: number;
  readonly set?: readonly string[];
}

interface AlterFlags extends BoundOptions {
  readonly conflicts?: string;
}

export function keyspaceCommand(): Command {
  return new Command('keyspace')
    .description('Create, list, alter, split, recover and drop keyspaces while the cluster runs')
    .addCommand(listCommand())
    .addCommand(createCommand())
    .addCommand(alterCommand())
    .addCommand(splitCommand())
    .addCommand(keyspaceRecoverCommand())
    .addCommand(reopenCommand())
    .addCommand(dropCommand())
    .addHelpText(
      'after',
      '\nExamples:\n  $ kvorum keyspace create carts --engine causal\n  $ kvorum keyspace list\n  $ kvorum keyspace drop carts',
    );
}

function listCommand(): Command {
  return clientCommand('list', 'List the keyspaces')
    .addHelpText('after', '\nExamples:\n  $ kvorum keyspace list\n  $ kvorum keyspace list -o json')
    .action(async (_flags: unknown, command: Command) => {
      const keyspaces = await clientOf(command).keyspaces();
      if (wantsJson(command)) printJson(keyspaces);
      else printKeyspaces(keyspaces);
    });
}

function printKeyspaces(keyspaces: readonly KeyspaceView[]): void {
  const hasBounds = keyspaces.some(({ bound, eviction }) => (bound ?? eviction) !== undefined);
  const bounds = hasBounds ? ['eviction', 'max bytes', 'stored bytes', 'scripts'] : [];
  const heads = ['keyspace', 'engine', 'partitions', 'from', 'database', ...bounds];
  printTable(
    heads,
    keyspaces.map((view) => rowOf(view).slice(0, heads.length)),
  );
}

function rowOf({
  bound,
  created,
  database,
  engine,
  eviction,
  keyspace,
  max_bytes: maxBytes,
  partitions,
}: KeyspaceView): string[] {
  const from = created
    ? 'kvorum keyspace create'
    : parseDatabaseName(keyspace) === null
      ? 'the topology'
      : 'its first write';
  const stored = bound && `${bound.counting ? '>=' : ''}${bound.stored_bytes}`;
  const account = [
    bound?.policy ?? eviction,
    bound?.max_bytes ?? maxBytes,
    stored,
    bound && (bound.scripts ? 'bounded' : 'exempt'),
  ];
  return [keyspace, engine, partitions, from, database, ...account].map((cell) => String(cell ?? '-'));
}

function createCommand(): Command {
  return clientCommand('create', 'Create a keyspace on every replica', CREATE_MS)
    .argument('<name>')
    .option('--engine <name>', 'raft, semisync, causal or lww', 'raft')
    .option('--conflicts <policy>', 'for causal and lww: lww, siblings or merge')
    .option('--partitions <n>', 'number of partitions, a power of two', wholeNumber)
    .option('--database <n>', 'Redis database number; by default the next free one from 64', wholeNumber)
    .option('--set <option=value>', 'any other option of keyspaces in docs/configuration.md', collect)
    .addHelpText(
      'after',
      '\nExamples:\n  $ kvorum keyspace create carts --engine causal\n  $ kvorum keyspace create orders --partitions 16\n' +
        '  $ kvorum keyspace create feed --engine semisync --set writeQuorum=2',
    )
    .action(
      async (name: string, { conflicts, database, engine, partitions, set = [] }: CreateFlags, command: Command) => {
        const settings = {
          engine,
          ...(conflicts !== undefined && { conflicts }),
          ...(database !== undefined && { database }),
          ...(partitions !== undefined && { partitions }),
          ...settingsOf(set),
        };
        const created = await clientOf(command, CREATE_MS).createKeyspace(name, settings);
        if (wantsJson(command)) printJson(created);
        else process.stdout.write(`keyspace ${created.keyspace} created (engine ${created.engine})\n`);
        for (const warning of created.warnings ?? []) process.stderr.write(`warning: ${warning}\n`);
      },
    );
}

function collect(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, text];
}

/** Parses `--set option=value`, typing numbers and booleans as a topology file would. */
function settingsOf(set: readonly string[]): Record<string, unknown> {
  return Object.fromEntries(
    set.map((text) => {
      const at = text.indexOf('=');
      if (at < 1) throw new KvorumError('usage', `--set takes option=value, not ${text}`);
      const value = text.slice(at + 1);
      return [text.slice(0, at), /^(?:\d+|true|false)$/.test(value) ? (JSON.parse(value) as unknown) : value];
    }),
  );
}

function alterCommand(): Command {
  return clientCommand('alter', 'Change a bound or its policy, or let a causal or lww keyspace merge', CREATE_MS)
    .argument('<name>', 'a keyspace; for a bound also a Redis database number')
    .option('--conflicts <policy>', 'merge; there is no way back')
    .option('--max-bytes <n>', 'the bound on stored bytes; 0 removes it', wholeNumber)
    .addOption(new Option('--eviction <policy>', 'the keys to evict beyond the bound').choices(EVICTION_POLICIES))
    .option('--bound-scripts', 'refuse scripts that add data to the full keyspace (the default)')
    .option('--no-bound-scripts', 'let all scripts run')
    .addOption(yesOption())
    .addHelpText(
      'after',
      '\nExamples:\n  $ kvorum keyspace alter pages --max-bytes 50000000000\n' +
        '  $ kvorum keyspace alter 2 --max-bytes 1000000000 --eviction allkeys-lru\n  $ kvorum keyspace alter carts --conflicts merge --yes',
    )
    .action(async (name: string, flags: AlterFlags, command: Command) => {
      const view = await alter(command, name, flags);
      const options = flags.conflicts === undefined ? boundOptionsOf(view) : `conflicts: ${flags.conflicts}`;
      if (wantsJson(command)) printJson(view);
      else process.stdout.write(`keyspace ${view.keyspace} has ${options}\n`);
      for (const warning of view.warnings ?? []) process.stderr.write(`warning: ${warning}\n`);
    });
}

function boundOptionsOf({ bound_scripts: boundScripts, eviction, max_bytes: maxBytes }: KeyspaceView): string {
  const options = Object.entries({ maxBytes, eviction, boundScripts: boundScripts !== false });
  return options.flatMap(([option, value]) => (value === undefined ? [] : `${option}: ${value}`)).join(', ');
}

async function alter(command: Command, name: string, flags: AlterFlags): Promise<KeyspaceView> {
  const { boundScripts, conflicts, eviction, maxBytes } = flags;
  if ((conflicts === undefined) === ((maxBytes ?? eviction ?? boundScripts) === undefined))
    throw new KvorumError('usage', 'Give either --conflicts, or any of --max-bytes, --eviction and --bound-scripts');
  if (conflicts === undefined)
    return await clientOf(command, CREATE_MS).setBound(name, { maxBytes, eviction, boundScripts });
  if (conflicts === 'merge') await confirm(command, `Keyspace ${name} keeps its data, and cannot be switched back.`);
  return await clientOf(command, CREATE_MS).setConflicts(name, conflicts);
}

function splitCommand(): Command {
  return clientCommand('split', 'Split each partition in two, online', SPLIT_MS)
    .argument('<name>')
    .option('--cancel', 'cancel the split in progress and keep the current partitions')
    .addHelpText('after', '\nExamples:\n  $ kvorum keyspace split default\n  $ kvorum keyspace split default --cancel')
    .action(async (name: string, { cancel = false }: { readonly cancel?: boolean }, command: Command) => {
      const client = clientOf(command, cancel ? CREATE_MS : SPLIT_MS);
      const { partitions } = await (cancel ? client.cancelSplit(name) : client.splitKeyspace(name));
      const has = `keyspace ${name} has ${partitions} partition${partitions === 1 ? '' : 's'}`;
      if (wantsJson(command)) printJson({ keyspace: name, partitions, ...(cancel && { cancelled: true }) });
      else process.stdout.write(`${cancel ? 'split cancelled: ' : ''}${has}\n`);
    });
}

function reopenCommand(): Command {
  return clientCommand('reopen', 'Give up an unfinished restore --rewind, and serve its keyspaces as they are')
    .addOption(yesOption())
    .addHelpText(
      'after',
      '\nRepeat the rewind instead, unless its archive is lost.\n\nExamples:\n  $ kvorum keyspace reopen',
    )
    .action(async (_flags: unknown, command: Command) => {
      const cluster = (await import('../../transfer/revert/cluster/http-target.js')).httpTarget(clientOf(command));
      const { rewind } = await cluster.catalog();
      const keyspaces = rewind?.endedMs === null ? rewind.keyspaces : [];
      if (keyspaces.length > 0 && rewind?.abandonedMs !== null)
        await confirm(command, `The keys of ${keyspaces.join(', ')} stay a mix of two times.`);
      await cluster.rewind({ step: 'open', id: 0 });
      if (wantsJson(command)) printJson({ reopened: keyspaces });
      else
        process.stdout.write(
          keyspaces.length > 0 ? `reopened ${keyspaces.join(', ')}\n` : 'no rewind was unfinished\n',
        );
    });
}

function dropCommand(): Command {
  return clientCommand('drop', 'Delete a keyspace with all its data', CREATE_MS)
    .argument('<name>')
    .addOption(yesOption())
    .addHelpText('after', '\nExamples:\n  $ kvorum keyspace drop carts\n  $ kvorum keyspace drop carts --yes')
    .action(async (name: string, _flags: unknown, command: Command) => {
      await confirm(command, `Keyspace ${name} is deleted on every replica, with all its data.`);
      await clientOf(command, CREATE_MS).dropKeyspace(name);
      if (wantsJson(command)) printJson({ dropped: name });
      else process.stdout.write(`keyspace ${name} dropped\n`);
    });
}
