import { Command } from 'commander';
import { hasLeader } from '../../base/engines.js';
import { KvorumError } from '../../base/errors/error.js';
import type { KeyspaceStatus, Status } from '../../client/status.js';
import { printJson } from '../output/json.js';
import { printTable } from '../output/table.js';
import { clientCommand, clientOf, wantsJson, wholeNumber } from './client-command.js';
import { confirm, yesOption } from './confirm.js';

/** The timeout for a promotion, which may wait for promises for several election timeouts. */
const PROMOTION_MS = 60_000;

/** The timeout for a replica's status. A slower replica counts as leading nothing. */
const STATUS_MS = 3000;

const TRANSFER_EXAMPLES = `
Examples:
  $ kvorum leader transfer
  $ kvorum leader transfer --to n2
  $ kvorum leader transfer --to n2 --keyspace feed --force
  $ kvorum leader transfer --to n1 --force --write-quorum 1    # followers are gone for good`;

interface TransferFlags {
  readonly force?: boolean;
  readonly to?: string;
  readonly keyspace?: string;
  readonly writeQuorum?: number;
}

export function leaderCommand(): Command {
  return new Command('leader')
    .description('Show the leaders, or transfer leadership')
    .addCommand(showCommand())
    .addCommand(transferCommand())
    .addHelpText('after', '\nExamples:\n  $ kvorum leader show\n  $ kvorum leader transfer --to n2');
}

function showCommand(): Command {
  return clientCommand('show', 'Show the leader of each keyspace')
    .addHelpText('after', '\nExamples:\n  $ kvorum leader show\n  $ kvorum leader show -o json')
    .action(async (_flags: unknown, command: Command) => {
      const leaders = await leadersOf(command);
      if (wantsJson(command)) printJson(leaders);
      else printLeaders(leaders);
    });
}

/**
 * A row of `kvorum leader show`. A partitioned keyspace has one per leading replica, and one for leaderless partitions.
 */
interface Leadership {
  readonly keyspace: string;
  readonly leader: string | null;
  readonly http: string | null;
  readonly partitions?: number;
}

async function leadersOf(command: Command): Promise<readonly Leadership[]> {
  const first = await clientOf(command).status();
  const ordered = first.keyspaces.filter(hasLeader);
  const httpOf = (leader: string | null): string | null => first.replicas.find(({ id }) => id === leader)?.http ?? null;
  // A replica only knows the leaders of partitions it holds. If it lacks some, ask each replica what it leads.
  const isPartial = ({ held, partitions }: KeyspaceStatus): boolean => held !== undefined && held !== partitions;
  const others = ordered.some(isPartial) ? await statusesOf(command, first) : [];
  return ordered.flatMap((status): readonly Leadership[] => {
    const { keyspace, leader = null, partitions } = status;
    if (partitions === undefined) return [{ keyspace, leader, http: httpOf(leader) }];
    const rows = first.replicas.flatMap(({ http, id }) => {
      const own = others.find((other) => other.id === id)?.keyspaces.find((each) => each.keyspace === keyspace);
      const led = (isPartial(status) ? (own ?? status) : status).leaders?.[id] ?? 0;
      return led === 0 ? [] : { keyspace, leader: id, http, partitions: led };
    });
    const unled = partitions - rows.reduce((sum, row) => sum + row.partitions, 0);
    return unled > 0 ? [...rows, { keyspace, leader: null, http: null, partitions: unled }] : rows;
  });
}

/** The statuses of the other replicas that answer. */
async function statusesOf(command: Command, { id: asked, replicas }: Status): Promise<readonly Status[]> {
  const nodes = replicas.flatMap(({ http, id }) => (id === asked || http === null ? [] : http));
  const answers = await Promise.allSettled(nodes.map((node) => clientOf(command, STATUS_MS, node).status()));
  return answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []));
}

function printLeaders(leaders: readonly Leadership[]): void {
  const hasPartitions = leaders.some(({ partitions }) => partitions !== undefined);
  printTable(
    ['keyspace', 'leader', 'http', ...(hasPartitions ? ['partitions'] : [])],
    leaders.map(({ http, keyspace, leader, partitions = 1 }) => [
      keyspace,
      leader ?? '-',
      http ?? '-',
      ...(hasPartitions ? [String(partitions)] : []),
    ]),
  );
}

function transferCommand(): Command {
  return clientCommand('transfer', 'Transfer leadership to another voter', PROMOTION_MS)
    .option('--to <id>', 'new leader (default: the most up-to-date voter)')
    .option(
      '--keyspace <name>',
      'default: the default keyspace, or the first semisync one if the command cannot apply to that',
    )
    .option('--force', 'engine semisync: promote with the members that answer, even if acknowledged writes may be lost')
    .option(
      '--write-quorum <n>',
      'with --force: write quorum of the new epoch; --to may name the current leader',
      wholeNumber,
    )
    .addOption(yesOption())
    .addHelpText('after', TRANSFER_EXAMPLES)
    .action(async (flags: TransferFlags, command: Command) => {
      const { force = false, to, writeQuorum } = flags;
      if (writeQuorum !== undefined && !force) throw new KvorumError('usage', '--write-quorum needs --force');
      if (force && to === undefined)
        throw new KvorumError('usage', '--force needs --to: the most up-to-date replica is not known');
      const keyspace = flags.keyspace ?? (await substituteKeyspace(command, force));
      if (force) await promoteByForce(command, { ...flags, ...(keyspace !== undefined && { keyspace }) });
      else {
        const transferred = await clientOf(command, PROMOTION_MS).transferLeader(to, keyspace);
        const { keyspace: name, leader, partitions } = transferred;
        if (wantsJson(command)) printJson(transferred);
        else process.stdout.write(`${leader} leads${shareOf(partitions)} (keyspace ${name})\n`);
      }
    });
}

/** Picks the first semisync keyspace, and says so, if the default one has no leader or cannot be forced. */
async function substituteKeyspace(command: Command, force: boolean): Promise<string | undefined> {
  const [usual, ...others] = (await clientOf(command).status()).keyspaces;
  if (usual === undefined || usual.engine === 'semisync' || (usual.engine === 'raft' && !force)) return undefined;
  const name = others.find(({ engine }) => engine === 'semisync')?.keyspace;
  if (name !== undefined)
    process.stderr.write(`${usual.keyspace} has the engine ${usual.engine}, so this applies to keyspace ${name}\n`);
  return name;
}

function shareOf(partitions: number | undefined): string {
  return partitions === undefined ? '' : ` ${partitions} partition${partitions === 1 ? '' : 's'}`;
}

/** Sends a forced promotion to the new leader itself, since the old leader and most others may be down. */
async function promoteByForce(command: Command, { keyspace, to, writeQuorum }: TransferFlags): Promise<void> {
  await confirm(
    command,
    `${to} becomes leader with the members that answer: acknowledged writes may be lost for good.`,
  );
  const client = clientOf(command);
  const { members } = await client.members();
  // A replica that has lost its disk knows no members, but has a topology.
  const known = members.length > 0 ? members : (await client.status()).replicas;
  const node = known.find(({ id }) => id === to)?.http ?? null;
  if (node === null) throw new KvorumError('unknown_replica', `${to} is no member with an HTTP address`);
  const promoted = await clientOf(command, PROMOTION_MS, node).promote({
    force: true,
    ...(keyspace === undefined ? {} : { keyspace }),
    ...(writeQuorum === undefined ? {} : { writeQuorum }),
  });
  if (wantsJson(command)) {
    printJson(promoted);
    return;
  }
  const { databases, keyspace: name, leader, loss_possible: loss, promised, required } = promoted;
  const how = promised.length === 0 ? 'as before' : `by ${promised.length} of ${required} promises`;
  const quorum = writeQuorum === undefined ? '' : `, write quorum ${promoted.write_quorum}`;
  process.stdout.write(`${leader} leads${shareOf(promoted.partitions)} (keyspace ${name}) ${how}${quorum}\n`);
  if (databases !== undefined) process.stdout.write(`${leader} also leads ${databases.join(', ')}\n`);
  if (loss) process.stderr.write('acknowledged writes may be lost: see kvorum failovers on each replica\n');
}
