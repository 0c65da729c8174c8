import { existsSync } from 'node:fs';
import { Command } from 'commander';
import { KvorumError, toKvorumError } from '../../base/errors/error.js';
import { loadTopology } from '../../config/load.js';
import type { Topology } from '../../config/topology.js';
import { Launcher } from '../../host/launcher.js';
import { fitConnections, openFilesLimit } from '../../host/open-files.js';
import { checkRunsHere } from '../../host/runs-here.js';
import { createLogger } from '../../observe/logger.js';
import { printDiagnostics } from '../output/diagnostics.js';
import { describeData, endpointsDocument, formatEndpoints, formatServing } from '../output/endpoints.js';
import { printJson } from '../output/json.js';
import { OWN_TOPOLOGY } from '../own-cluster.js';
import { withOwnAddresses } from '../own-addresses.js';
import { shipped } from '../shipped.js';
import { drainWhenSignalled, killThisProcess } from '../signals.js';
import { addTopologyFlags, topologyFlags } from './config.js';

const EXAMPLES = `
Examples:
  $ kvorum start                                             # kvorum.yaml of this directory, or else an example of three replicas
  $ kvorum start configs/local.yaml                          # every replica of the file, a thread each
  $ kvorum start configs/raft.yaml --memory                  # keep nothing
  $ kvorum start configs/local.yaml --log-level info         # more messages on stderr
  $ kvorum start configs/raft.yaml --replica node1           # one replica here, the others in other processes
  $ kvorum start configs/hosts/n1.yaml                       # one replica of a cluster of hosts
  $ kvorum start my.yaml --replica n4 --join                 # a new replica of an existing cluster
  $ KVORUM_TIMING_HEARTBEAT_MS=100 kvorum start my.yaml      # any option may come from the environment

Ctrl-C, SIGTERM or closing the terminal drains: leadership is transferred, requests finish, and the log is synced.
A second Ctrl-C stops at once. docs/service.md describes how to run Kvorum as a service.
Every option is described in docs/configuration.md.`;

/** `kvorum start`: prints at once what it starts and where, prints the endpoints once the replicas listen, and runs until it is stopped. */
export function startCommand(): Command {
  const command = new Command('start')
    .description('Run the local replicas of a topology')
    .argument(
      '[topology.yaml]',
      `topology file (default: ${OWN_TOPOLOGY}, or else the example configs/local.yaml of the package)`,
    )
    .option('--join', 'the local replicas join an existing cluster, and wait for `kvorum member add`')
    .addHelpText('after', EXAMPLES)
    .action((file: string | undefined, _flags: unknown, self: Command) => run(file ?? defaultTopology(), self));
  return addTopologyFlags(command);
}

function defaultTopology(): string {
  if (existsSync(OWN_TOPOLOGY)) return OWN_TOPOLOGY;
  const example = shipped('local.yaml');
  process.stderr.write(`no ${OWN_TOPOLOGY} in this directory: starting the example ${example}\n`);
  return example;
}

async function run(file: string, command: Command): Promise<void> {
  const startedMs = performance.now();
  serveWithoutReaders();
  const { topology: asRead, warnings } = loadTopology({ file, env: process.env, flags: topologyFlags(command.opts()) });
  checkRunsHere(asRead);
  const wanted = command.opts()['join'] === true ? joining(asRead) : asRead;
  const { topology, warning } = fitConnections(wanted, openFilesLimit());
  const json = command.optsWithGlobals()['output'] === 'json';
  const data = describeData(topology);
  process.stderr.write(`starting ${topology.local.join(', ')} of cluster ${topology.cluster}, ${data}\n`);
  printDiagnostics(warnings);
  if (warning !== null) process.stderr.write(`warning: ${warning}\n`);
  const logger = createLogger({ level: topology.log.level, replica: 'host' });
  const launcher = new Launcher({ topology, logger });
  const drained = drainWhenSignalled({
    drain: () => launcher.drain(),
    stop: () => launcher.stop(),
    reload: () => launcher.reloadCertificates(),
  });
  const ended = Promise.race([drained, untilHung(launcher)]);
  const started = await launcher.start().catch((error: unknown) => {
    throw withOwnAddresses(toKvorumError(error), topology);
  });
  const serving = started && (await launcher.waitForLeaders());
  if (launcher.ending) return ended; // The launcher was stopped before it was ready.
  const replicas = launcher.members;
  const tookMs = (): number => performance.now() - startedMs;
  const waitingFor = serving ? null : (launcher.waitingFor ?? 'no leader is known');
  if (json) printJson(endpointsDocument(topology, replicas, { tookMs: tookMs(), waitingFor }));
  else {
    process.stdout.write(formatEndpoints(topology, replicas, { data, tookMs: tookMs(), waitingFor }));
    if (!serving) void printWhenServing(launcher, tookMs);
  }
  await Promise.race([ended, untilUseless(launcher)]);
}

async function printWhenServing(launcher: Launcher, tookMs: () => number): Promise<void> {
  if (await launcher.untilServing()) {
    process.stdout.write(formatServing(launcher.members, tookMs()));
  }
}

/** Ignores stdout errors, so that `kvorum start … | head -5` keeps serving. */
function serveWithoutReaders(): void {
  process.stdout.removeAllListeners('error');
  process.stdout.on('error', () => undefined);
}

function joining(topology: Topology): Topology {
  const { local, replicas } = topology;
  return {
    ...topology,
    replicas: replicas.map((replica) => (local.includes(replica.id) ? { ...replica, joining: true } : replica)),
  };
}

/** Rejects when too many replicas have failed for the others to be of use: the exit status reports it to the process manager. */
async function untilUseless(launcher: Launcher): Promise<never> {
  const last = await launcher.untilUseless(({ error, id }) => {
    process.stderr.write(`replica ${id} stays down: ${error?.message ?? 'unknown reason'}\n`);
  });
  await launcher.drain();
  throw last.error ?? new KvorumError('internal', `Replica ${last.id} failed`);
}

/** Kills the process once a thread hangs, since that thread would keep its data directory locked and block the exit. */
async function untilHung(launcher: Launcher): Promise<never> {
  await launcher.untilHung();
  process.stderr.write('a thread hangs: the process drains its other replicas and kills itself\n');
  await launcher.drain();
  killThisProcess('SIGKILL');
  return new Promise(() => undefined);
}
