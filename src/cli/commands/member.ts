import { Command, Option } from 'commander';
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import type { KvorumClient } from '../../client/client.js';
import type { MemberChangeOptions, MembersChanged, MembersView, MemberView } from '../../client/members.js';
import { formatAddress } from '../../config/address.js';
import { ownReplica } from '../own-cluster.js';
import { printJson } from '../output/json.js';
import { printTable } from '../output/table.js';
import { clientOf, positiveNumber, wantsJson, wholeNumber } from './client-command.js';
import { confirm, yesOption } from './confirm.js';

interface ChangeFlags {
  readonly keyspace?: string;
  readonly timeout?: number;
}

interface AddFlags extends ChangeFlags {
  readonly peer?: string;
  readonly http?: string;
  readonly redis?: string;
  readonly region?: string;
  readonly promote?: boolean;
}

export function memberCommand(): Command {
  return new Command('member')
    .description('Manage the cluster membership: add, promote, remove, list, downtime')
    .addCommand(listCommand())
    .addCommand(addCommand())
    .addCommand(promoteCommand())
    .addCommand(removeCommand())
    .addCommand(downtimeCommand())
    .addHelpText(
      'after',
      '\nExamples:\n  $ kvorum member list\n  $ kvorum member add n4 --peer 10.0.0.4:7101 --http 10.0.0.4:8101 --promote\n' +
        '  $ kvorum member remove n2',
    );
}

/** Builds a subcommand that waits for a membership change. */
function changeCommand(name: string, description: string, defaultMs: string): Command {
  return new Command(name)
    .description(description)
    .option('--keyspace <name>', 'limit the change to this keyspace (default: all)')
    .addOption(
      new Option('--timeout <ms>', `give up after this time (default: ${defaultMs})`)
        .argParser(positiveNumber)
        .env('KVORUM_TIMEOUT')
        .helpGroup('Connection:'),
    );
}

function changeOptions({ keyspace, timeout }: ChangeFlags): MemberChangeOptions {
  return { ...(keyspace === undefined ? {} : { keyspace }), ...(timeout === undefined ? {} : { timeoutMs: timeout }) };
}

function addCommand(): Command {
  return changeCommand('add', 'Add a replica as a learner', '8000, and 60000 with --promote')
    .argument('<id>', 'a replica id that the cluster has never used')
    .option(
      '--peer <host:port>',
      'peer address; optional if the topology of this directory or of the contacted replica lists it',
    )
    .option('--http <host:port>', 'HTTP address of the replica')
    .option('--redis <host:port>', 'Redis address of the replica')
    .option('--region <name>', 'region or data center of the replica')
    .option('--promote', 'wait until the learner has caught up, then make it a voter')
    .addHelpText(
      'after',
      `
Start the new replica first, with an empty data directory and a topology that names a present member (docs/members.md).

Examples:
  $ kvorum member add n4 --peer 10.0.0.4:7101 --http 10.0.0.4:8101
  $ kvorum member add n4 --peer 10.0.0.4:7101 --promote
  $ kvorum member add n4 --peer 10.0.0.4:7101 --promote    # again: goes on where it stopped`,
    )
    .action(async (id: string, flags: AddFlags, command: Command) => {
      const { http, peer, promote, redis, region } = {
        ...(flags.peer === undefined && (await addressesOf(id))),
        ...flags,
      };
      const member = {
        id,
        ...(peer === undefined ? {} : { peer }),
        ...(http === undefined ? {} : { http }),
        ...(redis === undefined ? {} : { redis }),
        ...(region === undefined ? {} : { region }),
      };
      const options = { ...changeOptions(flags), ...(promote === undefined ? {} : { promote }) };
      const client = clientOf(command);
      const changed = await client.addMember(member, options).catch(withReasonOf(command, client, id, http));
      show(command, changed, promote === true ? 'is a voter already' : 'is a member already');
      if (promote === true) await warnOfAsync(command, client);
      if (promote !== true && !wantsJson(command)) {
        process.stderr.write(`${id} is a learner and does not vote yet: kvorum member promote ${id}\n`);
      }
    });
}

/** Names the `semisync` keyspaces that keep the write quorum 0 with which a cluster of one replica begins. */
async function warnOfAsync(command: Command, client: KvorumClient): Promise<void> {
  const status = wantsJson(command) ? null : await client.status().catch(() => null);
  for (const { keyspace, write_quorum: writeQuorum } of status?.keyspaces ?? []) {
    if (writeQuorum !== 0) continue;
    process.stderr.write(
      `keyspace ${keyspace} acknowledges writes that only its leader has: kvorum quorum 1 --keyspace ${keyspace}\n`,
    );
  }
}

/** A replica's addresses according to kvorum.yaml in the working directory. */
async function addressesOf(id: string): Promise<AddFlags> {
  const { http = null, peer, redis = null, region = null } = (await ownReplica(id)) ?? {};
  if (peer === undefined) return {};
  return {
    peer: formatAddress(peer.advertise),
    ...(http !== null && { http: formatAddress(http.advertise) }),
    ...(redis !== null && { redis: formatAddress(redis.advertise) }),
    ...(region !== null && { region }),
  };
}

function promoteCommand(): Command {
  return changeCommand('promote', 'Make a learner a voter', '8000, and 60000 with --wait')
    .argument('<id>')
    .option('--wait', 'wait until the learner has caught up')
    .addHelpText('after', '\nExamples:\n  $ kvorum member promote n4\n  $ kvorum member promote n4 --wait')
    .action(async (id: string, flags: ChangeFlags & { readonly wait?: boolean }, command: Command) => {
      const options = { ...changeOptions(flags), ...(flags.wait === undefined ? {} : { wait: flags.wait }) };
      const client = clientOf(command);
      const changed = await client.promoteMember(id, options).catch(withReasonOf(command, client, id));
      show(command, changed, 'is a voter already');
      await warnOfAsync(command, client);
    });
}

function removeCommand(): Command {
  return changeCommand('remove', 'Remove a replica permanently; its id is never reused', '8000')
    .argument('<id>')
    .addOption(yesOption())
    .addHelpText(
      'after',
      '\nA leader hands over before it goes. Stop the process of the removed replica afterwards.\n' +
        'Removing a replica that is down or cut off discards the lww and causal writes that only it has.\n\n' +
        'Examples:\n  $ kvorum member remove n2',
    )
    .action(async (id: string, flags: ChangeFlags, command: Command) => {
      await confirm(
        command,
        `${id} leaves the cluster for ever: it cannot come back, and its id cannot be used again. ` +
          'If it is down or cut off, the lww and causal writes that only it has are discarded.',
      );
      const changed = await clientOf(command).removeMember(id, changeOptions(flags));
      show(command, changed, 'was removed before');
      if (wantsJson(command)) return;
      // A removed member still has an address only if the contacted replica's topology lists it.
      const listed = changed.members.some(
        (member) => member.id === id && member.role === 'removed' && member.peer !== null,
      );
      process.stderr.write('stop its process; keep its data directory until you miss no data\n');
      process.stderr.write(`if ${id} was down or cut off, the lww and causal writes that only it has are discarded\n`);
      if (listed) {
        process.stderr.write(
          `take ${id} out of the topology files as well: the next \`kvorum start\` with one that lists it starts a replica ` +
            'that all others refuse\n' +
            'mark the replicas that remain `joining: true` there, or one that loses its disk may form a second cluster\n',
        );
      }
      for (const { keyspace, voters } of changed.keyspaces) {
        if (voters.length === 1 && changed.results.some((result) => result.keyspace === keyspace))
          process.stderr.write(`keyspace ${keyspace} now acknowledges writes that only ${voters[0]} has\n`);
      }
    });
}

function downtimeCommand(): Command {
  return new Command('downtime')
    .description('Announce a planned stop, so that the partitions of the replica are not copied elsewhere')
    .argument('<id>')
    .option('--minutes <n>', 'how long the announcement lasts at most; 0 ends it', wholeNumber, 60)
    .addHelpText(
      'after',
      '\nThe announcement ends by itself when the replica is back.\n\n' +
        'Examples:\n  $ kvorum member downtime n2\n  $ kvorum member downtime n2 --minutes 240',
    )
    .action(async (id: string, { minutes }: { readonly minutes: number }, command: Command) => {
      const untilMs = await clientOf(command).announceDowntime(id, minutes * 60_000);
      if (wantsJson(command)) printJson({ id, until_ms: untilMs });
      else if (minutes === 0) process.stdout.write(`no downtime of ${id} is announced\n`);
      else process.stdout.write(`${id} keeps its partitions until ${new Date(untilMs).toISOString()}\n`);
    });
}

/** Adds the new replica's own diagnosis to a `not_caught_up` error; the other replicas do not know the cause. */
function withReasonOf(
  command: Command,
  client: KvorumClient,
  id: string,
  http?: string,
): (error: unknown) => Promise<never> {
  return async (cause) => {
    if (!isKvorumError(cause) || cause.code !== 'not_caught_up') throw cause;
    const view = await client.members().catch(() => null);
    const node = http ?? view?.members.find((member) => member.id === id)?.http ?? null;
    const reason = node === null ? null : await notReadyBecause(command, node);
    if (reason === null) throw cause;
    throw new KvorumError(cause.code, `${cause.message}. ${id} reports: ${reason}`, {
      cause,
      extra: cause.extra ?? {},
    });
  };
}

const ASK_MS = 2000;

/** The failing health checks of a replica; null if it is ready. */
async function notReadyBecause(command: Command, node: string): Promise<string | null> {
  try {
    const { checks, ready } = await clientOf(command, ASK_MS, node).health({ timeoutMs: ASK_MS });
    const failed = checks.filter(({ ok }) => !ok).map(({ detail, name }) => `${name} failed: ${detail}`);
    return ready ? null : failed.join('; ');
  } catch {
    return `nothing: no replica answers at ${node}. Does it run?`;
  }
}

/** Prints the outcome of a membership change, one line per keyspace. */
function show(command: Command, changed: MembersChanged, unchanged: string): void {
  if (wantsJson(command)) {
    printJson(changed);
    return;
  }
  for (const { done, keyspace } of changed.results) {
    const what = done.length === 0 ? unchanged : done.join(' and ');
    process.stdout.write(`${changed.id} ${what} (keyspace ${keyspace})\n`);
  }
}

function listCommand(): Command {
  return new Command('list')
    .description('List the members and their replication progress')
    .addOption(
      new Option('--timeout <ms>', 'give up after this time (default: 10000)')
        .argParser(positiveNumber)
        .env('KVORUM_TIMEOUT')
        .helpGroup('Connection:'),
    )
    .option('--all', 'include removed members')
    .addHelpText(
      'after',
      '\nExamples:\n  $ kvorum member list\n  $ kvorum member list --all\n  $ kvorum member list -o json',
    )
    .action(async ({ all = false }: { all?: boolean }, command: Command) => {
      const view = await withProgress(await clientOf(command).members(), command);
      if (wantsJson(command)) printJson(view);
      else printMembers(view, all);
    });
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
    ['id', 'role', 'keyspaces', 'peer', 'http', ...(isOneLog ? ['match'] : []), 'lag', 'folder', 'connected'],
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
  if (!all && removed.length > 0) process.stderr.write(`removed, never to be used again: ${removed.join(', ')}\n`);
  for (const { joint, keyspace } of view.keyspaces) {
    if (joint) process.stderr.write(`keyspace ${keyspace}: a change is under way\n`);
  }
  const unknown = view.members.some(({ keyspaces }) =>
    keyspaces.some(({ lag, role }) => lag === null && role !== 'removed'),
  );
  const leader = view.keyspaces.find(({ leader_http: http }) => http !== null);
  if (unknown && leader !== undefined) {
    process.stderr.write(`only the leader knows the progress of the members: --node ${leader.leader_http}\n`);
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
