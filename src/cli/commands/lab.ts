import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { Command, InvalidArgumentError, Option } from 'commander';
import { KvorumError } from '../../base/errors/error.js';
import { decodeText } from '../../base/text-encoding.js';
import { suggest } from '../../config/suggest.js';
import { startedByNpm, startedWithNohup, whenNpmIsGone } from '../../host/started-by.js';
import type { LabDocument, RunDocument, SavedTimeline } from '../../lab/live/documents.js';
import { VERBS } from '../../lab/live/faults.js';
import type { RemoteLab } from '../../lab/live/remote.js';
import type { JsonObject } from '../../lab/live/requests.js';
import { printJson } from '../output/json.js';
import { formatEngines, formatEntry, formatProof, formatReplicas } from '../output/lab.js';
import { printTable } from '../output/table.js';
import { visible } from '../output/visible.js';
import { shipped } from '../shipped.js';

const DEFAULT_PORT = 8400;
/** The highest port that leaves room above it for the three ports of each replica. */
const PORT_MAX = 65_000;

const EXAMPLES = `
<replicas> is a comma-separated list of replicas and regions, \`leader\` (of raft) or \`all\`.

Examples:
  $ kvorum lab                          # five replicas in three regions; open the address that it prints
  $ kvorum lab configs/geo.yaml         # the replicas and keyspaces of a topology, on data of the lab's own
  $ kvorum lab kill leader              # in a second terminal
  $ kvorum lab partition eu
  $ kvorum lab delay n1 n3,n4 200
  $ kvorum lab status
  $ kvorum lab repair
  $ kvorum lab run leader-dies
  $ kvorum lab save outage.json
  $ kvorum lab replay outage.json

docs/lab.md describes the faults, the verdicts and the scenario files.`;

interface LabFlags {
  readonly port: number;
  readonly output: string;
}

/** `kvorum lab`: runs a lab until it is stopped. Its subcommands control the lab of another terminal. */
export function labCommand(): Command {
  const lab = new Command('lab')
    .description('Run a local cluster with a web page, inject faults, and see what each engine keeps')
    .usage('[options] [topology.yaml | command]')
    .argument('[topology.yaml]', 'replicas, keyspaces and timing to use; its addresses and data directory are not')
    .addOption(
      new Option('--port <port>', 'port of the lab; the replicas take the free ports above it')
        .default(DEFAULT_PORT)
        .argParser(portNumber)
        .env('KVORUM_LAB_PORT'),
    )
    .allowExcessArguments()
    .addHelpText('after', EXAMPLES)
    .action((file: string | undefined, _flags: unknown, self: Command) => serve(file, self));
  for (const command of [...faultCommands(), ...runCommands(), ...stateCommands()]) lab.addCommand(command);
  return lab;
}

function portNumber(text: string): number {
  if (/^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= PORT_MAX) return Number(text);
  throw new InvalidArgumentError(`A port from 1 to ${PORT_MAX} is needed.`);
}

async function serve(file: string | undefined, command: Command): Promise<void> {
  const { output, port } = command.optsWithGlobals<LabFlags>();
  refuseUnknownCommand(command);
  const stopped = untilStopped();
  const [{ loadTopology }, { LabServer }] = await Promise.all([
    import('../../config/load.js'),
    import('../../lab/live/server.js'),
  ]);
  const { topology } = loadTopology({ file: file ?? shipped('lab/topology.yaml') });
  const server = await LabServer.start({ topology, port, scenarioDirectory: shipped('lab/scenarios') });
  // The lab keeps running when the reader of its output has gone.
  process.stdout.removeAllListeners('error').on('error', () => undefined);
  const { lab, url } = server;
  const { replicas } = lab.cluster();
  if (output === 'json') printJson({ url, directory: lab.directory, replicas });
  else {
    const flag = port === DEFAULT_PORT ? '' : ` --port ${port}`;
    const kvorum = startedByNpm() ? 'npx kvorum' : 'kvorum';
    process.stdout.write(
      `The lab runs ${replicas.length} replicas, with temporary data in ${lab.directory}\n\n` +
        `  open  ${url}\n` +
        `  try   ${kvorum} lab kill leader${flag}    # in a second terminal\n` +
        `        ${kvorum} lab status${flag}\n` +
        `        ${kvorum} put greeting hello --node ${port}\n` +
        '  stop  Ctrl-C\n',
    );
  }
  await stopped;
  await server.close();
  process.stderr.write('the lab has stopped and deleted its data\n');
}

/** Tells a mistyped subcommand from a topology file. */
function refuseUnknownCommand({ args: [word, excess], commands }: Command): void {
  if (word === undefined || (excess === undefined && (existsSync(word) || /[./]/.test(word)))) return;
  const near = suggest(
    word,
    commands.map((each) => each.name()),
  );
  const hint =
    near === null ? 'kvorum lab takes one topology file, or a command of its --help' : `did you mean ${near}?`;
  throw new KvorumError('usage', `${JSON.stringify(word)} is no command of the lab: ${hint}`);
}

/** Resolves on the first signal. Later ones are ignored, since they would only interrupt the brief cleanup. */
function untilStopped(): Promise<void> {
  return new Promise((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => resolve());
    process.on('SIGHUP', () => (startedWithNohup() ? undefined : resolve()));
    whenNpmIsGone(resolve);
  });
}

async function remoteOf(command: Command): Promise<RemoteLab> {
  const remote = await import('../../lab/live/remote.js');
  return new remote.RemoteLab(command.optsWithGlobals<LabFlags>().port);
}

function wantsJson(command: Command): boolean {
  return command.optsWithGlobals<LabFlags>().output === 'json';
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}

/** One subcommand per verb. The lab parses the arguments, because only it knows its replicas. */
function faultCommands(): readonly Command[] {
  return Object.entries(VERBS).map(([verb, { help, usage }]) => {
    const command = new Command(verb).description(help).helpGroup('Faults:');
    if (usage !== '')
      command.arguments(usage.replace(/\[others\] <(\w+)>/, '[others] [$1]')).usage(`[options] ${usage}`);
    return command.action(async () => {
      const fault = [verb, ...command.args].join(' ');
      const answer = await (await remoteOf(command)).request<{ readonly fault: string }>('faults', { fault });
      if (wantsJson(command)) printJson(answer);
      else print(answer.fault);
    });
  });
}

function runCommands(): readonly Command[] {
  const scenarios = new Command('scenarios').description('List the guided scenarios').action(async () => {
    const state = await (await remoteOf(scenarios)).request<LabDocument>('state');
    if (wantsJson(scenarios)) return printJson(state.scenarios);
    const rows = state.scenarios.map(({ name, summary, unavailable }) => [name, unavailable ?? summary]);
    return printTable(['scenario', 'summary'], rows);
  });
  const run = new Command('run')
    .description('Run a scenario; exits with 9 if an expectation is not met')
    .argument('<name | file.yaml>')
    .action(async (name: string) => {
      await follow(run, /[./]/.test(name) ? { scenario: await readDocument(name) } : { name });
    });
  const save = new Command('save')
    .description('Save the faults of the timeline (default: to stdout)')
    .argument('[file.json]')
    .action(async (file: string | undefined) => {
      const timeline = await (await remoteOf(save)).request<SavedTimeline>('timeline');
      if (timeline.faults.length === 0) throw new KvorumError('usage', 'The timeline has no fault to save yet');
      if (file === undefined) printJson(timeline);
      else writeFileSync(file, `${JSON.stringify(timeline, null, 2)}\n`);
    });
  const replay = new Command('replay')
    .description('Repair the cluster and replay a saved timeline')
    .argument('<file.json>')
    .action(async (file: string) => follow(replay, { timeline: await readDocument(file) }));
  const stop = plainCommand('stop', 'Stop the running scenario or replay; its faults stay');
  return [scenarios, run, save, replay, stop].map((command) => command.helpGroup('Scenarios and timelines:'));
}

function stateCommands(): readonly Command[] {
  const status = new Command('status').description('Show the replicas, who answers, the verdicts and their proofs');
  status.action(async () => {
    const state = await (await remoteOf(status)).request<LabDocument>('state');
    if (wantsJson(status)) return printJson(state);
    const proofs = state.engines.flatMap((engine) => engine.proofs.map(formatProof));
    return print([formatReplicas(state.cluster), formatEngines(state.engines), ...proofs].join('\n\n'));
  });
  const timeline = new Command('timeline').description('Show the latest faults, elections and anomalies');
  timeline.action(async () => {
    const state = await (await remoteOf(timeline)).request<LabDocument>('state');
    if (wantsJson(timeline)) printJson(state.timeline);
    else for (const entry of state.timeline) print(formatEntry(entry));
  });
  const clear = plainCommand('clear', 'Forget the timeline and the verdicts');
  const reset = plainCommand('reset', 'Replace the cluster by an empty one');
  return [status, timeline, clear, reset].map((command) => command.helpGroup('State:'));
}

function plainCommand(name: string, description: string): Command {
  const command = new Command(name).description(description);
  return command.action(async () => void (await (await remoteOf(command)).request(name, {})));
}

/** Reads a YAML file, or a JSON file, which is YAML too. */
async function readDocument(file: string): Promise<unknown> {
  const text = decodeText(readFileSync(file));
  const { parse } = await import('yaml');
  try {
    return parse(text) as unknown;
  } catch (cause) {
    throw new KvorumError('usage', `${file} is not valid YAML or JSON: ${(cause as Error).message}`, { cause });
  }
}

/** Begins a run and prints its progress. Throws check_failed unless it passes. */
async function follow(command: Command, body: JsonObject): Promise<void> {
  const remote = await remoteOf(command);
  const { id } = await remote.request<RunDocument>('run', body);
  let printed = 0;
  for await (const run of remote.follow('run')) {
    if (run?.id !== id) throw new KvorumError('check_failed', 'The run was ended from elsewhere');
    const lines = transcriptOf(run);
    if (!wantsJson(command)) for (const line of lines.slice(printed)) print(line);
    printed = Math.max(printed, lines.length);
    if (run.state === 'preparing' || run.state === 'running') continue;
    if (wantsJson(command)) printJson(run);
    if (run.state === 'passed') return;
    const reason = run.state === 'stopped' ? 'The run was stopped' : 'An expectation was not met';
    throw new KvorumError('check_failed', run.error ?? reason);
  }
}

/** The lines of a run so far. Later states only append to them. */
function transcriptOf({ steps, title }: RunDocument): readonly string[] {
  const begun = steps.filter(({ state }) => state !== 'waiting');
  const lines = begun.flatMap(({ expect, observations }, at) => [
    `\n${at + 1}. ${visible(expect)}`,
    ...observations.map(({ as_expected: isExpected, proof, text }) => {
      const line = `   ${isExpected ? '' : 'UNEXPECTED: '}${visible(text)}`;
      return proof === null ? line : `${line}\n     ${formatProof(proof).replaceAll('\n', '\n     ')}`;
    }),
  ]);
  return [visible(title), ...lines];
}
