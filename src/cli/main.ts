import { Command, CommanderError, Option } from 'commander';
import { isKvorumError, toKvorumError } from '../base/errors/error.js';
import { failureOf } from '../base/errors/failure.js';
import { VERSION } from '../version.js';
import { typedArguments } from './arguments.js';
import { addCredentialOptions } from './credentials.js';
import { withoutPasswords } from './masked-passwords.js';
import { ownCluster } from './own-cluster.js';

const EXIT_CODES = `
Results go to stdout, everything else to stderr.

Exit codes:
  0 ok · 1 unexpected · 2 usage · 3 configuration · 4 cannot connect · 5 no leader or unhealthy
  6 condition failed · 7 not found · 8 outcome unknown · 9 check failed

Examples:
  $ kvorum start configs/local.yaml            # three replicas in this process
  $ kvorum put greeting hello                  # to http://127.0.0.1:8101
  $ kvorum get greeting --node http://127.0.0.1:8102
  $ kvorum get greeting --node 8101,8102,8103  # goes on when one of them is gone
  $ kvorum status -o json
  $ kvorum member list
  $ kvorum config check configs/local.yaml
  $ kvorum wal verify data/n1                  # of a replica that is stopped

Run kvorum <command> --help for its options and examples.`;

interface CommandEntry {
  readonly group: string;
  readonly load: () => Promise<Command>;
}

/**
 * The commands, loaded lazily: `kvorum get` needs neither the topology parser nor LMDB, and starts in half the time.
 */
const COMMANDS: Readonly<Record<string, CommandEntry>> = {
  start: { group: 'Running:', load: async () => (await import('./commands/start.js')).startCommand() },
  lab: { group: 'Running:', load: async () => (await import('./commands/lab.js')).labCommand() },
  init: { group: 'Running:', load: async () => (await import('./commands/init.js')).initCommand() },
  certs: { group: 'Running:', load: async () => (await import('./commands/certs.js')).certsCommand() },
  config: { group: 'Running:', load: async () => (await import('./commands/config.js')).configCommand() },
  wal: { group: 'Running:', load: async () => (await import('./commands/wal.js')).walCommand() },
  recover: { group: 'Running:', load: async () => (await import('./commands/recover.js')).recoverCommand() },
  export: { group: 'Data:', load: async () => (await import('./commands/export.js')).exportCommand() },
  check: { group: 'Running:', load: async () => (await import('./commands/check.js')).checkCommand() },
  sim: { group: 'Running:', load: async () => (await import('./commands/sim.js')).simCommand() },
  bench: { group: 'Running:', load: async () => (await import('./commands/bench.js')).benchCommand() },
  report: { group: 'Running:', load: async () => (await import('./commands/report.js')).reportCommand() },
  put: { group: 'Data:', load: async () => (await import('./commands/write.js')).putCommand() },
  get: { group: 'Data:', load: async () => (await import('./commands/read.js')).getCommand() },
  del: { group: 'Data:', load: async () => (await import('./commands/write.js')).deleteCommand() },
  cas: { group: 'Data:', load: async () => (await import('./commands/write.js')).casCommand() },
  scan: { group: 'Data:', load: async () => (await import('./commands/read.js')).scanCommand() },
  count: { group: 'Data:', load: async () => (await import('./commands/read.js')).countCommand() },
  incr: { group: 'Data:', load: async () => (await import('./commands/write.js')).incrCommand() },
  expire: { group: 'Data:', load: async () => (await import('./commands/write.js')).expireCommand() },
  call: { group: 'Data:', load: async () => (await import('./commands/call.js')).callCommand() },
  watch: { group: 'Data:', load: async () => (await import('./commands/watch.js')).watchCommand() },
  lock: { group: 'Data:', load: async () => (await import('./commands/lock.js')).lockCommand() },
  backup: { group: 'Data:', load: async () => (await import('./commands/backup.js')).backupCommand() },
  restore: { group: 'Data:', load: async () => (await import('./commands/restore.js')).restoreCommand() },
  undo: { group: 'Data:', load: async () => (await import('./commands/undo.js')).undoCommand() },
  archive: { group: 'Data:', load: async () => (await import('./commands/archive.js')).archiveCommand() },
  mirror: { group: 'Data:', load: async () => (await import('./commands/mirror.js')).mirrorCommand() },
  import: { group: 'Data:', load: async () => (await import('./commands/import.js')).importCommand() },
  keyspace: { group: 'Cluster:', load: async () => (await import('./commands/keyspace.js')).keyspaceCommand() },
  member: { group: 'Cluster:', load: async () => (await import('./commands/member.js')).memberCommand() },
  rebalance: { group: 'Cluster:', load: async () => (await import('./commands/rebalance.js')).rebalanceCommand() },
  leader: { group: 'Cluster:', load: async () => (await import('./commands/leader.js')).leaderCommand() },
  quorum: { group: 'Cluster:', load: async () => (await import('./commands/quorum.js')).quorumCommand() },
  failovers: { group: 'Cluster:', load: async () => (await import('./commands/failovers.js')).failoversCommand() },
  upgrade: { group: 'Cluster:', load: async () => (await import('./commands/upgrade.js')).upgradeCommand() },
  doctor: { group: 'Cluster:', load: async () => (await import('./commands/doctor.js')).doctorCommand() },
  top: { group: 'Cluster:', load: async () => (await import('./commands/top.js')).topCommand() },
  completion: {
    group: 'Running:',
    load: async () => (await import('./commands/completion.js')).completionCommand(() => createProgram(['help'])),
  },
  user: { group: 'Cluster:', load: async () => (await import('./commands/user.js')).userCommand() },
  token: { group: 'Cluster:', load: async () => (await import('./commands/token.js')).tokenCommand() },
  status: { group: 'Cluster:', load: async () => (await import('./commands/status.js')).statusCommand() },
};

/** The entries that the command line may need: those it names, or all when it asks for help or names none; none for the version. */
function neededFor(args: readonly string[]): [string, CommandEntry][] {
  if (args.length === 1 && (args[0] === '-V' || args[0] === '--version')) return [];
  const all = Object.entries(COMMANDS);
  const named = all.filter(([name]) => args.includes(name));
  const first = args.findIndex((arg) => Object.hasOwn(COMMANDS, arg));
  const asksForHelp = args.some((arg, at) => arg === 'help' || ((arg === '-h' || arg === '--help') && at < first));
  return asksForHelp || named.length === 0 ? all : named;
}

/** Commands that need no client, or read the topology themselves. */
const WITHOUT_CLIENT: ReadonlySet<string | undefined> = new Set([
  'start',
  'lab',
  'config',
  'init',
  'sim',
  'check',
  'wal',
]);

async function createProgram(args: readonly string[]): Promise<Command> {
  const found = WITHOUT_CLIENT.has(args[0]) ? null : await ownCluster().catch(toKvorumError);
  const own = isKvorumError(found) ? null : found;
  const program = new Command('kvorum')
    .description('A replicated key-value store: each keyspace chooses its replication protocol.')
    .version(VERSION, '-V, --version')
    .addOption(
      new Option('--node <url>', 'HTTP address of a replica, or several separated by commas for failover')
        // The error of an invalid file takes the place of the default, and stops any command that needs it (`nodesIn`).
        .default(
          isKvorumError(found) ? found : (own?.node ?? 'http://127.0.0.1:8101'),
          isKvorumError(found) ? 'none' : undefined,
        )
        .env('KVORUM_NODE'),
    )
    .addOption(pemOption('--ca <file>', 'trusted certificate authorities (https)', 'KVORUM_CA', own?.ca))
    .addOption(pemOption('--cert <file>', 'client certificate', 'KVORUM_CERT', own?.cert))
    .addOption(pemOption('--key <file>', 'private key of the client certificate', 'KVORUM_KEY', own?.key))
    .addOption(new Option('-o, --output <format>', 'output format').choices(['table', 'json']).default('table'))
    .configureHelp({ showGlobalOptions: true })
    .showSuggestionAfterError(true)
    .showHelpAfterError('(add --help for more)')
    .addHelpText('after', EXIT_CODES);
  addCredentialOptions(program);
  for (const [, { group, load }] of neededFor(args)) program.addCommand((await load()).helpGroup(group));
  exitWithErrors(program);
  return program;
}

function pemOption(flags: string, description: string, variable: string, fallback: string | undefined): Option {
  const option = new Option(flags, description).env(variable);
  return fallback === undefined ? option : option.default(fallback);
}

/** Usage errors are thrown, so that they end with the exit code of the catalogue instead of commander's. */
function exitWithErrors(command: Command): void {
  command.exitOverride();
  command.configureOutput({ outputError: printMasked });
  command.configureHelp({ showGlobalOptions: command.parent !== null });
  for (const child of command.commands) exitWithErrors(child);
}

/** Prints an error with passwords masked, since errors quote arguments such as URLs. */
function printMasked(text: string): void {
  const { KVORUM_MIRROR_TO, KVORUM_NODE } = process.env;
  process.stderr.write(withoutPasswords(text, [...process.argv, KVORUM_MIRROR_TO, KVORUM_NODE]));
}

function onStreamErrors(): void {
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') process.exit(0); // `kvorum scan | head` is not an error.
    void failAtOnce(failureOf(error, 'stdout'));
  });
  process.stderr.on('error', () => undefined); // A closed stderr is no reason to exit.
}

/** The first failure's report. Later ones are dropped, since a stdout error also rejects the pending write. */
let reported: Promise<void> | null = null;

function fail(error: unknown): Promise<void> {
  return (reported ??= report(error));
}

async function failAtOnce(error: unknown): Promise<never> {
  await fail(error);
  process.exit();
}

async function report(error: unknown): Promise<void> {
  const failure = failureOf(error);
  const { formatError } = await import('./output/error.js');
  printMasked(`${formatError(failure)}\n`);
  const isBug = failure.code === 'internal' && !isKvorumError(error);
  if (isBug && error instanceof Error) printMasked(`${error.stack ?? ''}\n`);
  process.exitCode = failure.spec.exit;
}

/** Runs the command line and sets the exit code. */
export async function main(argv: readonly string[]): Promise<void> {
  onStreamErrors();
  try {
    const args = typedArguments(argv.slice(2));
    const program = await createProgram(args);
    await program.parseAsync(args, { from: 'user' });
  } catch (error) {
    if (!(error instanceof CommanderError)) return fail(error);
    // Commander's errors are usage errors, including the help shown for a missing subcommand.
    process.exitCode = error.exitCode === 0 ? 0 : 2;
  }
}
