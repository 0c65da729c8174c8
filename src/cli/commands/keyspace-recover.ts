import type { Command } from 'commander';
import { KvorumError, toKvorumError } from '../../base/errors/error.js';
import { listed } from '../../base/listed.js';
import type { KvorumClient } from '../../client/client.js';
import type { PartitionRecovery, RecoverOptions } from '../../client/placement.js';
import { printJson } from '../output/json.js';
import { printTable } from '../output/table.js';
import { clientCommand, clientOf, nodesIn, wantsJson } from './client-command.js';
import { confirm, yesOption } from './confirm.js';

/** The timeout for a recovery, which waits for the elections of the survivors. */
const RECOVER_MS = 120_000;

const HELP = `
For placed partitions that have lost most of their copies, in a cluster that still has a majority. Each goes on from its most
complete copy, or starts empty if none is left, and is then copied again. Other partitions are not touched.

Examples:
  $ kvorum keyspace recover --plan                  # what would be given up? Nothing is changed
  $ kvorum keyspace recover                         # after the loss of disks
  $ kvorum keyspace recover orders --lost n4,n5     # these hosts will not come back`;

interface Flags {
  readonly lost?: string;
  readonly plan?: boolean;
}

type Partitions = readonly PartitionRecovery[];

export function keyspaceRecoverCommand(): Command {
  return clientCommand('recover', 'Recover partitions that have lost their majority', RECOVER_MS)
    .argument('[name]', 'the keyspace; all by default')
    .option('--lost <ids>', 'give up the copies on these replicas, which are down')
    .option('--plan', 'only show the partitions, and what would be lost')
    .addOption(yesOption())
    .addHelpText('after', HELP)
    .action(async (keyspace: string | undefined, flags: Flags, command: Command) => {
      const request = { keyspace, lost: flags.lost?.split(',') };
      const { client, planned } = await planAt(nodesIn(command), command, request);
      if (!wantsJson(command)) printPlan(planned);
      const due = planned.filter(isDue);
      for (const line of priceOf(due)) process.stderr.write(`${line}\n`);
      let partitions = planned;
      if (flags.plan !== true && due.length > 0) {
        await confirm(command, 'This cannot be undone.');
        partitions = await client.recoverPartitions(request);
        if (!wantsJson(command)) process.stdout.write(outcomeOf(partitions.filter(isDue)));
      }
      if (wantsJson(command)) printJson({ dry_run: flags.plan === true, partitions });
      const waiting = partitions.filter((each) => !isDue(each));
      if (waiting.length === 0) return;
      const down = unionOf(waiting, (each) => each.waits_for);
      const detail = `Not recovered: ${namesOf(waiting)}. Start ${down.join(', ')}, or give up what is only there with --lost ${down.join(',')}`;
      if (flags.plan !== true) throw new KvorumError('not_enough_replicas', detail);
      process.stderr.write(`${detail}\n`);
    });
}

/** Asks the nodes in turn for the plan. A replica that has lost its disk accepts the connection, but cannot answer. */
async function planAt(
  [node, ...others]: readonly string[],
  command: Command,
  request: RecoverOptions,
): Promise<{ readonly client: KvorumClient; readonly planned: Partitions }> {
  const client = clientOf(command, RECOVER_MS, node);
  try {
    return { client, planned: await client.recoverPartitions({ ...request, dryRun: true }) };
  } catch (error) {
    if (others.length === 0 || toKvorumError(error).spec.retry === 'never') throw error;
    return await planAt(others, command, request);
  }
}

function isDue({ waits_for: waitsFor }: PartitionRecovery): boolean {
  return waitsFor.length === 0;
}

function namesOf(partitions: Partitions): string {
  return listed(partitions.map(({ keyspace, partition }) => `${keyspace}/${partition}`));
}

function unionOf(partitions: Partitions, of: (each: PartitionRecovery) => readonly string[]): readonly string[] {
  return [...new Set(partitions.flatMap(of))].sort();
}

function printPlan(partitions: Partitions): void {
  if (partitions.length === 0) return void process.stdout.write('no placed partition has lost its majority\n');
  printTable(
    ['partition', 'engine', 'goes on from', 'given up', 'holders afterwards'],
    partitions.map(({ engine, given_up: givenUp, holders, keyspace, partition, survivors }) => [
      `${keyspace}/${partition}`,
      engine,
      survivors.join(' ') || 'nothing: starts empty',
      givenUp.join(' '),
      holders.join(' '),
    ]),
  );
}

/** The sentences that say what the recovery gives up. */
function priceOf(partitions: Partitions): readonly string[] {
  if (partitions.length === 0) return [];
  const empty = partitions.filter(({ survivors }) => survivors.length === 0);
  const kept = partitions.filter((each) => !empty.includes(each));
  const semisync = unionOf(partitions, ({ engine, keyspace }) => (engine === 'semisync' ? [keyspace] : []));
  const givenUp = unionOf(partitions, (each) => each.given_up).join(', ');
  return [
    kept.length > 0 &&
      `Lost: the writes to ${namesOf(kept)} that reached only the copies given up, even if acknowledged.`,
    empty.length > 0 && `Lost: all keys of ${namesOf(empty)}. Restore or import them afterwards.`,
    `If the old data of ${givenUp} still exists, save it with \`kvorum export\` before it runs again: it then drops these partitions.`,
    `Sessions and watches of ${unionOf(partitions, ({ keyspace }) => [keyspace]).join(', ')} start anew. Fencing tokens go on above all earlier ones.`,
    semisync.length > 0 &&
      `The write quorum of the partitions of ${semisync.join(', ')} becomes 1: raise it with \`kvorum quorum\`.`,
  ].filter((line) => line !== false);
}

function outcomeOf(recovered: Partitions): string {
  if (recovered.length === 0) return '\nthe partitions have regained their majority, and nothing was changed\n';
  return `\nrecovered ${namesOf(recovered)}; \`kvorum rebalance --status\` shows the copies that are being made\n`;
}
