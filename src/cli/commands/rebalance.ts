import type { Command } from 'commander';
import { setTimeout as sleep } from 'node:timers/promises';
import type { KvorumClient } from '../../client/client.js';
import type { PartitionMove, RebalancePlan, RebalanceProgress } from '../../client/placement.js';
import { printJson } from '../output/json.js';
import { printTable } from '../output/table.js';
import { clientCommand, clientOf, wantsJson } from './client-command.js';
import { confirm, yesOption } from './confirm.js';

/** The timeout for planning, which collects partition sizes from their replicas. */
const PLAN_MS = 20_000;
/** The polling interval of --wait. */
const POLL_MS = 200;

const EXAMPLES = `
Examples:
  $ kvorum rebalance --dry-run             # what would move, and how much that is
  $ kvorum rebalance --wait                # evens out the shares
  $ kvorum rebalance --drain n3 --wait     # n3 stays a member, without partitions
  $ kvorum rebalance --status`;

interface Flags {
  readonly keyspace?: string;
  readonly drain?: string;
  readonly undrain?: string;
  readonly dryRun?: boolean;
  readonly wait?: boolean;
  readonly status?: boolean;
  readonly cancel?: boolean;
}

/** A repeated option adds to the earlier one. */
function joinIds(ids: string, earlier: string | undefined): string {
  return earlier === undefined ? ids : `${earlier},${ids}`;
}

export function rebalanceCommand(): Command {
  return clientCommand('rebalance', 'Spread partitions evenly over the replicas', PLAN_MS)
    .option('--keyspace <name>', 'rebalance only this keyspace')
    .option('--drain <ids>', 'move all partitions off these replicas, and assign them no new ones', joinIds)
    .option('--undrain <ids>', 'let these replicas hold partitions again', joinIds)
    .option('--dry-run', 'only show the moves')
    .option('--wait', 'wait until all moves are done')
    .option('--status', 'show the outstanding moves')
    .option('--cancel', 'cancel the moves that have not begun')
    .addOption(yesOption())
    .addHelpText('after', EXAMPLES)
    .action(async (flags: Flags, command: Command) => {
      const client = clientOf(command, PLAN_MS);
      if (flags.cancel === true) {
        const cancelled = await client.cancelRebalance();
        if (wantsJson(command)) printJson({ cancelled });
        else process.stdout.write(`${cancelled} moves will not be done; those that have begun are finished\n`);
      } else if (flags.status === true) show(command, await client.rebalanceProgress());
      else await rebalance(command, client, flags);
    });
}

async function rebalance(command: Command, client: KvorumClient, flags: Flags): Promise<void> {
  const { drain, dryRun = false, keyspace, undrain, wait } = flags;
  const request = {
    ...(keyspace !== undefined && { keyspace }),
    ...(drain !== undefined && { drain: drain.split(',') }),
    ...(undrain !== undefined && { undrain: undrain.split(',') }),
  };
  if (!dryRun) await confirmQuorums(command, await client.rebalance({ ...request, dryRun: true }));
  const plan = await client.rebalance({ ...request, dryRun });
  if (wantsJson(command)) printJson(plan);
  else showPlan(plan);
  if (wait !== true || dryRun) return;
  while (!(await client.rebalanceProgress()).done) await sleep(POLL_MS);
  if (!wantsJson(command)) process.stdout.write('done\n');
}

/** Asks before moves that lower a write quorum. */
async function confirmQuorums(command: Command, plan: RebalancePlan): Promise<void> {
  if (plan.lowers_quorum !== true) return;
  printViolations(plan);
  await confirm(command, 'These moves lower a write quorum.');
}

export function printViolations({ keyspaces }: RebalancePlan): void {
  for (const { keyspace, violations } of keyspaces) {
    for (const violation of violations) process.stderr.write(`${keyspace}: ${violation}\n`);
  }
}

function showPlan(plan: RebalancePlan): void {
  const { bytes, keyspaces, moves, seconds } = plan;
  if (moves > 0) {
    const rows = keyspaces.flatMap(({ keyspace, moves: all }) =>
      all.map((move) => [...rowOf(keyspace, move), String(move.bytes)]),
    );
    printTable(['keyspace', 'partition', 'from', 'to', 'bytes'], rows);
  }
  if (plan.dry_run || plan.lowers_quorum !== true) printViolations(plan);
  const size = `${(bytes / 1024 / 1024).toFixed(1)} MiB, at least ${seconds} s`;
  process.stdout.write(moves === 0 ? 'nothing has to move\n' : `${moves} moves, ${size}\n`);
}

function rowOf(keyspace: string, { from, partition, to }: PartitionMove): string[] {
  return [keyspace, String(partition), from ?? '-', to ?? '-'];
}

function show(command: Command, progress: RebalanceProgress): void {
  if (wantsJson(command)) return printJson(progress);
  const { done, drained, keyspaces } = progress;
  if (drained.length > 0) process.stdout.write(`drained: ${drained.join(', ')}\n`);
  if (done) {
    process.stdout.write('no partition moves\n');
    return;
  }
  const rows = keyspaces.flatMap(({ keyspace, running }) =>
    running.map((move) => [...rowOf(keyspace, move), move.arrived ? 'leaves the old replica' : 'is copied']),
  );
  printTable(['keyspace', 'partition', 'from', 'to', 'state'], rows);
  const left = keyspaces.reduce((sum, keyspace) => sum + keyspace.left, 0);
  process.stdout.write(`${left} moves have not begun\n`);
}
