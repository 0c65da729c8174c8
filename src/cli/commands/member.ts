import { Command, Option } from 'commander';
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import type { KvorumClient } from '../../client/client.js';
import { awaitedSuccessors, hasLeft } from '../../client/member-progress.js';
import {
  describeChange,
  type MemberIntentOptions,
  type MembersChanged,
  type MembersView,
  type NewMember,
} from '../../client/members.js';
import { formatAddress } from '../../config/address.js';
import { isAdminDirectory, ownReplica } from '../own-cluster.js';
import { printJson } from '../output/json.js';
import { lossesOf, progressPrinter } from '../output/member-changes.js';
import { pastedLine } from '../pasted-command.js';
import { clientCommand, clientOf, positiveNumber, wantsJson, wholeNumber } from './client-command.js';
import { printViolations } from './rebalance.js';
import { loweredQuorum } from '../../replica/control/placement/lowered-quorums.js';
import { replicaId } from '../../base/brand.js';
import { confirm, yesOption } from './confirm.js';
import { learnMembers } from './learn-members.js';
import { listCommand } from './member-list.js';

/** The default wait for a removal, which may move partitions. */
const REMOVAL_MS = 60_000;

interface ChangeFlags {
  readonly timeout?: number;
  readonly detach?: boolean;
}

interface AddFlags extends ChangeFlags {
  readonly host?: string;
  readonly peer?: string;
  readonly http?: string;
  readonly redis?: string;
  readonly region?: string;
  readonly promote?: boolean;
}

export function memberCommand(): Command {
  return new Command('member')
    .description('Manage the cluster membership: add, replace, remove, list, downtime')
    .addCommand(listCommand())
    .addCommand(addCommand())
    .addCommand(promoteCommand())
    .addCommand(replaceCommand())
    .addCommand(removeCommand())
    .addCommand(cancelCommand())
    .addCommand(admitCommand())
    .addCommand(downtimeCommand())
    .addHelpText(
      'after',
      '\nExamples:\n  $ kvorum member list\n  $ kvorum member add --host db4\n  $ kvorum member replace n3 --host db5\n' +
        '  $ kvorum member remove n2',
    );
}

/** Builds a subcommand that waits for a membership change. */
function changeCommand(name: string, description: string, defaultMs: string): Command {
  return new Command(name)
    .description(description)
    .addOption(
      new Option('--timeout <ms>', `stop waiting after this time; the change goes on (default: ${defaultMs})`)
        .argParser(positiveNumber)
        .env('KVORUM_TIMEOUT')
        .helpGroup('Connection:'),
    );
}

function detachOption(): Option {
  return new Option('--detach', 'return once the change is recorded; kvorum member list --wait follows it');
}

function changeOptions({ detach, timeout }: ChangeFlags): MemberIntentOptions {
  return {
    onProgress: progressPrinter(),
    ...(timeout !== undefined && { timeoutMs: timeout }),
    ...(detach !== undefined && { detach }),
  };
}

/** Builds a subcommand that brings in a new replica. */
function joinCommand(name: string, description: string, defaultMs: string): Command {
  return changeCommand(name, description, defaultMs)
    .addOption(
      new Option(
        '--host <name>',
        'in the admin directory: write the folder of this host, which votes once it has started and caught up',
      ).conflicts(['peer', 'http', 'redis']),
    )
    .option(
      '--peer <host:port>',
      'peer address; optional if the topology of this directory or of the contacted replica lists it',
    )
    .option('--http <host:port>', 'HTTP address of the replica')
    .option('--redis <host:port>', 'Redis address of the replica')
    .option('--region <name>', 'region or data center of the replica')
    .addOption(detachOption());
}

const NEW_ID = 'a replica id that the cluster has never used; --host picks one';

async function newMember(id: string | undefined, flags: AddFlags): Promise<NewMember> {
  if (id === undefined) throw new KvorumError('usage', 'Name the new host with --host, or the id of the new replica');
  const { http, peer, redis, region } = { ...(flags.peer === undefined && (await addressesOf(id))), ...flags };
  return {
    id,
    ...(peer === undefined ? {} : { peer }),
    ...(http === undefined ? {} : { http }),
    ...(redis === undefined ? {} : { redis }),
    ...(region === undefined ? {} : { region }),
  };
}

function addCommand(): Command {
  return joinCommand(
    'add',
    'Add a host, or a replica whose topology is written by hand',
    '8000, and 60000 with --promote',
  )
    .argument('[id]', NEW_ID)
    .option('--promote', 'make it a voter once it has caught up; otherwise it stays a learner')
    .addHelpText(
      'after',
      `
The new replica may start before or after the command, which is safe to repeat (docs/members.md).

Examples:
  $ kvorum member add --host db4
  $ kvorum member add n4 --peer 10.0.0.4:7101 --http 10.0.0.4:8101 --promote`,
    )
    .action(async (id: string | undefined, flags: AddFlags, command: Command) => {
      const { host, promote = false, region } = flags;
      const client = clientOf(command);
      if (host !== undefined) {
        const { admitHost } = await import('./member-host.js');
        await admitHost(command, { host, id, region, replaces: [] });
        return;
      }
      const member = await newMember(id, flags);
      const changed = await client
        .addMember(member, { ...changeOptions(flags), promote })
        .catch(withReasonOf(command, client, member.id, member.http));
      show(command, changed, promote ? 'is a voter already' : 'is a member already');
      if (promote) await warnOfAsync(command, client);
      else if (!wantsJson(command))
        process.stderr.write(
          `${id} is a learner and does not vote yet: ${pastedLine(command, ['member', 'promote', member.id])}\n`,
        );
      await learnMembers(command);
    });
}

function replaceCommand(): Command {
  return joinCommand('replace', 'Replace a replica, dead or alive, by a new one', '60000')
    .argument('<id>', 'the replica that leaves, or the folder of a host with several')
    .argument('[new-id]', NEW_ID)
    .addOption(yesOption())
    .addHelpText(
      'after',
      `
A running replica leaves after the new one votes, and an unreachable one before.

Examples:
  $ kvorum member replace n3 --host db4
  $ kvorum member replace n3 n4 --peer 10.0.0.4:7101 --http 10.0.0.4:8101`,
    )
    .action(async (old: string, id: string | undefined, flags: AddFlags, command: Command) => {
      const { host, region } = flags;
      const client = clientOf(command);
      if (host !== undefined) {
        const { admitHost } = await import('./member-host.js');
        const { ids } = await confirmRemoval(command, client, old);
        await admitHost(command, { host, id, region, replaces: ids });
        return;
      }
      const member = await newMember(id, flags);
      const { successors } = await confirmRemoval(command, client, old);
      const changed = await client
        .replaceMember(old, member, changeOptions(flags))
        .catch(withReasonOf(command, client, member.id, member.http));
      show(command, changed, 'is a voter already');
      if (!wantsJson(command) && flags.detach !== true) process.stdout.write(`${old} removed\n`);
      await learnMembers(command, undefined, successors);
    });
}

/** The replicas that a name stands for: in the admin directory, `n3` is also the host of `n3-1` and `n3-2`. */
function replicasNamed({ changes, members }: MembersView, name: string): readonly string[] {
  const all = [...new Set([...members, ...changes].map(({ id }) => id))];
  const ofHost = all.filter((id) => /^(n\d+)-\d+$/.exec(id)?.[1] === name);
  return ofHost.length === 0 || all.includes(name) || !isAdminDirectory()
    ? [name]
    : ofHost.toSorted((one, other) => one.localeCompare(other, 'en', { numeric: true }));
}

interface Removal {
  readonly ids: readonly string[];
  /** Their recorded successors that have yet to start. */
  readonly successors: readonly string[];
  /** For each unreachable replica, the keyspaces in which it may have the only copy of a write. */
  readonly atRisk: ReadonlyMap<string, readonly string[]>;
}

/** Shows what the placed keyspaces lack without these replicas. The removal itself reports a plan that is impossible. */
async function warnOfPlacement(client: KvorumClient, drain: readonly string[]): Promise<void> {
  const plan = await client.rebalance({ dryRun: true, drain }).catch(() => null);
  if (plan !== null) printViolations(plan);
}

/** Names the keyspaces of all replicas whose write quorum falls without `ids`. */
async function warnOfQuorums(client: KvorumClient, view: MembersView, ids: readonly string[]): Promise<void> {
  const { keyspaces } = await client.status();
  const racks = { of: (id: string) => view.members.find((member) => member.id === id)?.rack ?? null };
  for (const { keyspace, voters } of view.keyspaces) {
    const writeQuorum = keyspaces.find((each) => each.keyspace === keyspace)?.['write_quorum'];
    const after = voters.filter((id) => !ids.includes(id));
    const lowered = loweredQuorum(
      voters.map(replicaId),
      after.map(replicaId),
      typeof writeQuorum === 'number' ? writeQuorum : null,
      racks,
    );
    if (lowered !== null) process.stderr.write(`${keyspace}: ${lowered}\n`);
  }
}

/** Says what a removal may lose, and asks for consent. `isFinal` means that no successor takes over. */
async function confirmRemoval(command: Command, client: KvorumClient, name: string, isFinal = false): Promise<Removal> {
  const view = await client.members();
  const ids = replicasNamed(view, name);
  const silent = view.members.filter(({ connected, id, role }) => ids.includes(id) && !connected && role !== 'removed');
  // The view omits placed keyspaces.
  const keyspaces = silent.length === 0 ? [] : (await client.status()).keyspaces;
  const leaderless = keyspaces.flatMap(({ engine, keyspace }) =>
    engine === 'lww' || engine === 'causal' ? keyspace : [],
  );
  const atRisk = new Map(silent.map(({ id }) => [id, leaderless]));
  process.stderr.write(lossesOf(atRisk, 'before'));
  if (isFinal) await warnOfPlacement(client, ids);
  if (isFinal) await warnOfQuorums(client, view, ids);
  await confirm(command, `${name} leaves the cluster for ever: it cannot come back, and its id cannot be used again.`);
  return { ids, atRisk, successors: awaitedSuccessors(view, ids) };
}

/** Names the `semisync` keyspaces that keep the write quorum 0 with which a cluster of one replica begins. */
async function warnOfAsync(command: Command, client: KvorumClient): Promise<void> {
  const status = wantsJson(command) ? null : await client.status().catch(() => null);
  for (const { keyspace, write_quorum: writeQuorum } of status?.keyspaces ?? []) {
    if (writeQuorum !== 0) continue;
    process.stderr.write(
      `keyspace ${keyspace} acknowledges writes that only its leader has: ${pastedLine(command, ['quorum', '1', '--keyspace', keyspace])}\n`,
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
  return changeCommand('remove', 'Remove a replica permanently; its id is never reused', String(REMOVAL_MS))
    .argument('<id>', 'the replica, or the folder of a host with several')
    .addOption(detachOption())
    .addOption(yesOption())
    .addHelpText(
      'after',
      '\nThe replica hands over its leaderships, its partitions and the writes that only it has. Stop it afterwards.\n' +
        'Removing a replica that is down or cut off discards the lww and causal writes that only it has.\n\n' +
        'Examples:\n  $ kvorum member remove n2',
    )
    .action(async (name: string, flags: ChangeFlags, command: Command) => {
      const client = clientOf(command);
      const { atRisk, ids } = await confirmRemoval(command, client, name, true);
      const lost = new Map(atRisk);
      const print = progressPrinter();
      const options: MemberIntentOptions = {
        timeoutMs: REMOVAL_MS,
        ...changeOptions(flags),
        onProgress: (changes, moves) => {
          for (const { id, may_lose: keyspaces } of changes) lost.set(id, keyspaces);
          print(changes, moves);
        },
      };
      const changed = await (ids.includes(name)
        ? client.removeMember(name, options)
        : removeHost(client, name, ids, options));
      show(command, changed, 'was removed before');
      await learnMembers(command, undefined, ids);
      if (flags.detach === true) return;
      process.stderr.write(lossesOf(lost, 'after'));
      if (wantsJson(command)) return;
      process.stderr.write('stop its process; keep its data directory until you miss no data\n');
      for (const { keyspace, voters } of changed.keyspaces) {
        if (voters.length === 1 && changed.results.some((result) => result.keyspace === keyspace))
          process.stderr.write(`keyspace ${keyspace} now acknowledges writes that only ${voters[0]} has\n`);
      }
    });
}

/** Records all removals of a host before it waits, so that an interrupted wait leaves none out. */
async function removeHost(
  client: KvorumClient,
  name: string,
  ids: readonly string[],
  options: MemberIntentOptions,
): Promise<MembersChanged> {
  for (const id of ids) await client.removeMember(id, { ...options, detach: true });
  const { detach = false, ...waiting } = options;
  if (detach) return { ...(await client.members()), id: name, results: [] };
  const view = await client.waitForMembers({ ...waiting, ids });
  if (view.members.some(({ id }) => ids.includes(id) && !hasLeft(view, id)))
    throw new KvorumError('unsupported_operation', `The removal of ${name} was withdrawn meanwhile`);
  return {
    ...view,
    id: name,
    results: view.keyspaces.map(({ keyspace }) => ({ keyspace, ok: true, done: ['removed'] })),
  };
}

function cancelCommand(): Command {
  return clientCommand('cancel', 'Withdraw the addition or removal of a replica')
    .argument('<id>', 'the replica, or the folder of a host with several')
    .addHelpText(
      'after',
      '\nTo withdraw a replacement, name the new replica. A promotion or removal that is final goes on.\n\n' +
        'Examples:\n  $ kvorum member cancel n4',
    )
    .action(async (name: string, _flags: unknown, command: Command) => {
      const client = clientOf(command);
      let view = await client.members();
      const ids = replicasNamed(view, name);
      for (const id of ids) view = await client.cancelMemberChange(id);
      const stays = view.members.some(({ id }) => ids.includes(id));
      show(command, { ...view, id: name, results: [] }, stays ? 'stays a member' : 'is not joining');
      await learnMembers(command, undefined, ids);
    });
}

function admitCommand(): Command {
  return clientCommand('admit', 'Admit an empty data directory at a new address in place of a lost disk')
    .argument('<id>', 'the member whose disk is lost')
    .argument('<directory>', 'the id of the empty data directory, as kvorum doctor names it')
    .addOption(yesOption())
    .addHelpText(
      'after',
      '\nThe replica gets all data of the cluster, so make sure that it is not meant for another one.\n\n' +
        'Examples:\n  $ kvorum member admit n3 5f0c1d9e7a3b4c2d8e6f10a2b3c4d5e6',
    )
    .action(async (id: string, directory: string, _flags: unknown, command: Command) => {
      const { admit } = await import('./member-admit.js');
      await admit(id, directory, command);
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

/** Prints the outcome of a membership change, one line per keyspace, or else what the recorded change waits for. */
function show(command: Command, changed: MembersChanged, unchanged: string): void {
  if (wantsJson(command)) {
    printJson(changed);
    return;
  }
  if (changed.results.length === 0) {
    const ids: readonly unknown[] = replicasNamed(changed, changed.id);
    const own = changed.changes.filter(({ id, replaced_by: successor }) => ids.includes(id) || ids.includes(successor));
    process.stdout.write(`${own.map(describeChange).join('\n') || `${changed.id} ${unchanged}`}\n`);
  }
  for (const { done, keyspace } of changed.results) {
    const what = done.length === 0 ? unchanged : done.join(' and ');
    process.stdout.write(`${changed.id} ${what} (keyspace ${keyspace})\n`);
  }
}
