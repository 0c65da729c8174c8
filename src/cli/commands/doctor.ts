import type { Command } from 'commander';
import { systemClock } from '../../base/clock.js';
import { ERRORS } from '../../base/errors/catalogue.js';
import { toKvorumError } from '../../base/errors/error.js';
import type { Status } from '../../client/status.js';
import { faultsAmong, findingsOf, type Examined, type Finding } from '../../observe/findings.js';
import { printJson } from '../output/json.js';
import { printTable } from '../output/table.js';
import { keyspacesMarkedBy05, UNFINISHED_05 } from '../../transfer/import/follow/legacy/marks.js';
import { connectedText } from '../pasted-command.js';
import { checkRelease } from '../upgrade.js';
import { clientCommand, clientOf, nodesIn, wantsJson } from './client-command.js';
import { learnMembers } from './learn-members.js';

const EXAMPLES = `
Collects the health checks and warnings of every replica, then compares their versions, clocks, addresses and members.
Exit code 9 if there is a finding, other than a change that waits for the start of its new replica.

Examples:
  $ kvorum doctor
  $ kvorum doctor --node http://10.0.0.1:8101,http://10.0.0.2:8101 -o json`;

export function doctorCommand(): Command {
  return clientCommand('doctor', 'Diagnose a cluster and suggest remedies', 5000)
    .addHelpText('after', EXAMPLES)
    .action(async (_flags: unknown, command: Command) => {
      const examined = await Promise.all((await replicasOf(command)).map((replica) => examine(command, replica)));
      const findings = [...findingsOf(examined), ...(await importFindings(command, examined))].map((found) => ({
        ...found,
        detail: connectedText(command, found.detail),
      }));
      if (wantsJson(command)) printJson({ replicas: examined.length, findings });
      else if (findings.length === 0) {
        process.stdout.write(`${examined.length} replica${examined.length === 1 ? '' : 's'}: nothing is wrong\n`);
      } else {
        printTable(['replica', 'finding', 'detail'], rowsOf(findings));
      }
      await learnMembers(command);
      if (faultsAmong(findings, examined).length > 0) process.exitCode = ERRORS.check_failed.exit;
    });
}

/** Replicas warn of import mode themselves, which an import of 0.5 does not use. */
async function importFindings(command: Command, examined: readonly Examined[]): Promise<Finding[]> {
  const node = examined.find(({ status }) => typeof status !== 'string')?.node ?? null;
  if (node === null) return [];
  const views = await keyspacesMarkedBy05(clientOf(command, 5000, node), (name) => clientOf(command, 5000, node, name));
  const detail = `${views.map(({ keyspace }) => keyspace).join(', ')}: ${UNFINISHED_05}`;
  return views.length === 0 ? [] : [{ replica: 'cluster', finding: 'import_unfinished', detail }];
}

/** One row for each finding, with all replicas that have it. */
function rowsOf(findings: readonly Finding[]): string[][] {
  const rows = new Map<string, string[]>();
  for (const { detail, finding, replica } of findings) {
    const [before] = rows.get(`${finding} ${detail}`) ?? [];
    rows.set(`${finding} ${detail}`, [before === undefined ? replica : `${before} ${replica}`, finding, detail]);
  }
  return [...rows.values()];
}

type Replica = Pick<Status['replicas'][number], 'http' | 'id'>;

/**
 * Lists the replicas known to any reachable one. If none is reachable, returns those in --node so that each is
 * reported.
 */
async function replicasOf(command: Command): Promise<readonly Replica[]> {
  try {
    return (await clientOf(command, 5000).status()).replicas;
  } catch (error) {
    const nodes = nodesIn(command);
    if (nodes.length === 1 || toKvorumError(error).code !== 'cannot_connect') throw error;
    return nodes.map((node) => ({ id: node.replace(/^https?:\/\//, ''), http: node }));
  }
}

async function examine(command: Command, { http, id }: Replica): Promise<Examined> {
  const askedMs = systemClock.wallMs();
  const status =
    http === null
      ? 'no HTTP address'
      : await clientOf(command, 5000, http)
          .status()
          .then(checkRelease)
          .catch((error: unknown) => toKvorumError(error).message);
  return { id, node: http, askedMs, answeredMs: systemClock.wallMs(), status };
}
