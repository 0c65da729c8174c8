import type { Command } from 'commander';
import { KvorumError } from '../../base/errors/error.js';
import type { Status } from '../../client/status.js';
import { VERSION } from '../../version.js';
import { printJson } from '../output/json.js';
import { printTable } from '../output/table.js';
import { checkRelease, upgradePlan } from '../upgrade.js';
import { clientCommand, clientOf, wantsJson } from './client-command.js';

const EXAMPLES = `
Changes nothing: prints the restart order and the upgrade notes. docs/upgrading.md has the commands.

Examples:
  $ kvorum upgrade --node http://10.0.0.1:8101     # with the new version of this program`;

export function upgradeCommand(): Command {
  return clientCommand(
    'upgrade',
    `Check for a rolling upgrade to ${VERSION}, and print its steps; changes nothing`,
    5000,
  )
    .addHelpText('after', EXAMPLES)
    .action(async (_flags: unknown, command: Command) => {
      const first = checkRelease(await clientOf(command, 5000).status());
      const replicas = await Promise.all(first.replicas.map((replica) => statusOf(command, replica)));
      const plan = upgradePlan(replicas, VERSION);
      if (wantsJson(command)) return printJson({ version: VERSION, ...plan });
      if (plan.steps.length === 0) {
        process.stdout.write(`all ${replicas.length} replicas run ${VERSION}\n`);
        return;
      }
      printTable(
        ['restart', 'version', 'leads'],
        plan.steps.map(({ id, leads, version }) => [id, version, leads.join(', ') || '-']),
      );
      process.stdout.write(
        `\nRestart them with ${VERSION} in this order, each when the one before is ready (GET /readyz).\n` +
          plan.notes.map((note) => `${note}\n`).join(''),
      );
    });
}

/** Fetches a replica's status, and fails unless it is ready: an upgrade with a replica down may lose the majority. */
async function statusOf(command: Command, { http, id }: Status['replicas'][number]): Promise<Status> {
  if (http === null) throw new KvorumError('usage', `${id} has no HTTP address: its version cannot be read`);
  const status = checkRelease(await clientOf(command, 5000, http).status());
  if (status.ready) return status;
  const reasons = status.not_ready.map(({ detail, name }) => `${name}: ${detail}`);
  throw new KvorumError(
    'check_failed',
    `${id} is not ready, so that no other one may be restarted: ${reasons.join('; ')}`,
  );
}
