import { setDefaultAutoSelectFamilyAttemptTimeout } from 'node:net';
import { Command, CommanderError, Option } from 'commander';
import { ADDRESS_ATTEMPT_MS } from '../base/dialling.js';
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
  $ kvorum put greeting hello                  # to the cluster of ./kvorum.yaml, or else to 127.0.0.1:8101
  $ kvorum get greeting --node http://127.0.0.1:8102
  $ kvorum get greeting --node 8101,8102,8103  # goes on when one of them is gone
  $ kvorum status -o json
  $ kvorum member list
  $ kvorum config check configs/local.yaml
  $ kvorum wal verify data/n1                  # of a replica that is stopped

Run kvorum <command> --help for its options and examples.`;

/** Commands by name, in the order of the help. Each is loaded only if the command line may need it. */
export type Commands = Readonly<Record<string, CommandEntry>>;

interface CommandEntry {
  /** The heading under which the help lists the command. */
  readonly group: string;
  readonly load: () => Promise<Command>;
}

/** The group of the help that also lists the command `help`. */
export const SETUP = 'Setup:';

/** The entries that the command line may need: those it names, or all when it asks for help or names none; none for the version. */
function neededFor(args: readonly string[], commands: Commands): [string, CommandEntry][] {
  if (args.length === 1 && (args[0] === '-V' || args[0] === '--version')) return [];
  const all = Object.entries(commands);
  const named = all.filter(([name]) => args.includes(name));
  const first = args.findIndex((arg) => Object.hasOwn(commands, arg));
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

export async function createProgram(args: readonly string[], commands: Commands): Promise<Command> {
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
    .commandsGroup(SETUP)
    .helpCommand(true)
    .showSuggestionAfterError(true)
    .showHelpAfterError('(add --help for more)')
    .addHelpText('after', EXIT_CODES);
  addCredentialOptions(program);
  for (const [, { group, load }] of neededFor(args, commands)) program.addCommand((await load()).helpGroup(group));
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

function fail(error: unknown, program?: Command): Promise<void> {
  return (reported ??= report(error, program));
}

async function failAtOnce(error: unknown): Promise<never> {
  await fail(error);
  process.exit();
}

async function report(error: unknown, program?: Command): Promise<void> {
  const failure = failureOf(error);
  const { formatError } = await import('./output/error.js');
  const { connectedText } = await import('./pasted-command.js');
  printMasked(`${formatError(failure, program && ((text) => connectedText(program, text)))}\n`);
  const isBug = failure.code === 'internal' && !isKvorumError(error);
  if (isBug && error instanceof Error) printMasked(`${error.stack ?? ''}\n`);
  process.exitCode = failure.spec.exit;
}

/** Runs the command line and sets the exit code. */
export async function runProgram(argv: readonly string[], commands: Commands): Promise<void> {
  onStreamErrors();
  // Log rotation sends these. Node.js would open a debugger without a login for the first, and exit for the second.
  for (const signal of ['SIGUSR1', 'SIGUSR2']) process.on(signal, () => undefined);
  // The libraries for Redis, PostgreSQL and S3 dial with Node's default.
  setDefaultAutoSelectFamilyAttemptTimeout(ADDRESS_ATTEMPT_MS);
  let program: Command | undefined;
  try {
    const args = typedArguments(argv.slice(2));
    program = await createProgram(args, commands);
    await program.parseAsync(args, { from: 'user' });
  } catch (error) {
    if (!(error instanceof CommanderError)) return fail(error, program);
    // Commander's errors are usage errors, including the help shown for a missing subcommand.
    process.exitCode = error.exitCode === 0 ? 0 : 2;
  }
}
