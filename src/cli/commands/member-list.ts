import { Command, Option } from 'commander';
import { toKvorumError } from '../../base/errors/error.js';
import { hasLeft } from '../../client/member-progress.js';
import { describeProgress, type MembersView, type MemberView, type MemberWaitOptions } from '../../client/members.js';
import { printJson } from '../output/json.js';
import { progressPrinter } from '../output/member-changes.js';
import { printTable } from '../output/table.js';
import { clientOf, positiveNumber, wantsJson } from './client-command.js';
import { learnMembers } from './learn-members.js';
import { shellWord } from '../../base/shell.js';

interface Flags {
  readonly all?: boolean;
  readonly wait?: boolean;
  readonly timeout?: number;
}

export function listCommand(): Command {
  return new Command('list')
    .description('List the members, their replication progress and the changes under way')
    .addOption(
      new Option('--timeout <ms>', 'give up after this time (default: 10000, and never with --wait)')
        .argParser(positiveNumber)
        .env('KVORUM_TIMEOUT')
        .helpGroup('Connection:'),
    )
    .option('--all', 'include removed members')
    .option('--wait', 'first wait until no replica is joining or leaving, and no partition moves')
    .addHelpText(
      'after',
      '\nExamples:\n  $ kvorum member list\n  $ kvorum member list --wait\n  $ kvorum member list -o json',
    )
    .action(async ({ all = false, timeout, wait = false }: Flags, command: Command) => {
      const waiting = { onProgress: progressPrinter(), ...(timeout !== undefined && { timeoutMs: timeout }) };
      const view = await withProgress(
        await (wait ? settledView(command, waiting) : clientOf(command).members()),
        command,
      );
      await learnMembers(command, view);
      if (wantsJson(command)) printJson(view);
      else printMembers(view, all);
    });
}

/** Waits for the end of all changes. If the contacted replica is removed, the wait goes on at the members that it knew. */
async function settledView(command: Command, options: MemberWaitOptions): Promise<MembersView> {
  const startMs = performance.now();
  const client = clientOf(command);
  try {
    return await client.waitForMembers(options);
  } catch (error) {
    if (toKvorumError(error).code !== 'not_member') throw error;
    const view = await client.members();
    const nodes = view.members.flatMap(({ http, id }) => (hasLeft(view, id) ? [] : (http ?? [])));
    const timeoutMs = Math.floor(startMs + (options.timeoutMs ?? Infinity) - performance.now());
    if (nodes.length === 0 || timeoutMs <= 0) throw error;
    process.stderr.write(`${view.id} was removed: asking the other members\n`);
    const others = clientOf(command, undefined, nodes.join(','));
    return await others.waitForMembers({ ...options, ...(Number.isFinite(timeoutMs) && { timeoutMs }) });
  }
}

/** Adds replication progress to the view by querying the leaders, which alone know it. */
async function withProgress(view: MembersView, command: Command): Promise<MembersView> {
  const nodes = view.keyspaces.flatMap(({ keyspace, leader_http: http, leaders }) => {
    if (leaders !== undefined)
      return view.members.flatMap((member) => (member.id in leaders ? (member.http ?? []) : []));
    return http !== null && view.members.some((member) => isUnknown(member, keyspace)) ? http : [];
  });
  const answers = await Promise.all([...new Set(nodes)].map((node) => membersAt(command, node)));
  const ordered = new Set(view.keyspaces.map(({ keyspace }) => keyspace));
  const members = view.members.map((member) => ({
    ...member,
    keyspaces: member.keyspaces.map((there) => {
      const known = answers
        .flatMap((answer) => answer?.members.find(({ id }) => id === member.id)?.keyspaces ?? [])
        .filter(({ keyspace, lag }) => keyspace === there.keyspace && ordered.has(keyspace) && lag !== null);
      // Each leader reports its own partitions; keep the greatest lag.
      return known.toSorted((one, other) => (other.lag ?? 0) - (one.lag ?? 0))[0] ?? there;
    }),
  }));
  return { ...view, members };
}

function isUnknown({ keyspaces }: MemberView, name: string): boolean {
  return keyspaces.some(({ keyspace, lag, role }) => keyspace === name && lag === null && role !== 'removed');
}

function membersAt(command: Command, node: string): Promise<MembersView | null> {
  const { timeout } = command.optsWithGlobals<{ timeout?: number }>();
  return clientOf(command, timeout, node)
    .members()
    .catch(() => null);
}

function printMembers(view: MembersView, all: boolean): void {
  const removed = view.members.filter(({ role }) => role === 'removed').map(({ id }) => id);
  const shown = all ? view.members : view.members.filter(({ role }) => role !== 'removed');
  // Show the match index only for a single log, since several groups have no common position.
  const isOneLog =
    view.keyspaces.length === 1 && view.leaderless.length === 0 && view.keyspaces[0]?.leaders === undefined;
  printTable(
    ['id', 'role', 'keyspaces', 'peer', 'http', ...(isOneLog ? ['match'] : []), 'lag', 'disk', 'connected'],
    shown.map((member) => [
      member.id,
      roleCell(member),
      member.keyspaces.map(({ keyspace }) => keyspace).join(' '),
      member.peer ?? '-',
      member.http ?? '-',
      ...(isOneLog ? [String(member.keyspaces[0]?.match_index ?? '-')] : []),
      lagCell(member),
      member.folder_known ? 'known' : '-',
      member.connected ? 'yes' : 'no',
    ]),
  );
  if (hasLeft(view, view.id))
    process.stderr.write(`${view.id} was removed, so this list is outdated: name another replica with --node\n`);
  for (const line of describeProgress(view.changes, view.moves ?? 0)) process.stderr.write(`${line}\n`);
  if (!all && removed.length > 0) process.stderr.write(`removed, never to be used again: ${removed.join(', ')}\n`);
  for (const { joint, keyspace } of view.keyspaces) {
    if (joint && view.changes.length === 0) process.stderr.write(`keyspace ${keyspace}: a change is under way\n`);
  }
  const unknown = view.members.some(({ keyspaces }) =>
    keyspaces.some(({ lag, role }) => lag === null && role !== 'removed'),
  );
  const leader = view.keyspaces.find(({ leader_http: http }) => http !== null);
  if (unknown && leader !== undefined) {
    process.stderr.write(
      `only the leader knows the progress of the members: --node ${shellWord(leader.leader_http ?? '')}\n`,
    );
  }
}

/** The highest role; one per keyspace while the replica is a full member of some only. */
function roleCell({ keyspaces, role }: MemberView): string {
  const isFull = keyspaces.every(
    (there) => there.role === 'leader' || there.role === 'voter' || there.role === 'member',
  );
  const same = isFull || keyspaces.every((there) => there.role === role);
  return same ? role : keyspaces.map((there) => `${there.keyspace}: ${there.role}`).join(', ');
}

/** The greatest lag, and its keyspace where there are several. */
function lagCell({ keyspaces }: MemberView): string {
  const [most] = keyspaces
    .filter(({ lag }) => lag !== null)
    .toSorted((one, other) => (other.lag ?? 0) - (one.lag ?? 0));
  if (most === undefined) return '-';
  return keyspaces.length === 1 || most.lag === 0 ? String(most.lag) : `${most.lag} (${most.keyspace})`;
}
