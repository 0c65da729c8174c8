import type { Command } from 'commander';
import { ERRORS } from '../../base/errors/catalogue.js';
import type { Status } from '../../client/status.js';
import { connectedText } from '../pasted-command.js';
import { checkRelease } from '../upgrade.js';
import { absencesOf } from '../../observe/findings.js';
import { printJson } from '../output/json.js';
import { printTable } from '../output/table.js';
import { visible } from '../output/visible.js';
import { clientCommand, clientOf, wantsJson } from './client-command.js';
import { learnMembers } from './learn-members.js';

type Row = Readonly<Record<string, unknown>>;

/** Table columns, as pairs of a heading and a field of GET /status. */
const SUMMARY_COLUMNS = [
  ['keyspace', 'keyspace'],
  ['engine', 'engine'],
  ['leader', 'leader'],
  ['keys', 'keys'],
  ['members', 'members'],
] as const;
const KEYSPACE_COLUMNS = [
  ['keyspace', 'keyspace'],
  ['engine', 'engine'],
  ['role', 'role'],
  ['term', 'term'],
  ['leader', 'leader'],
  ['commit', 'commit_index'],
  ['applied', 'applied_index'],
  ['revision', 'revision'],
  ['keys', 'keys'],
  ['reads', 'reads'],
] as const;
const MEMBER_COLUMNS = [
  ['keyspace', 'keyspace'],
  ['this replica', 'member'],
  ['voters', 'voters'],
  ['learners', 'learners'],
] as const;
/** Columns for partitioned keyspaces. */
const PARTITIONED_COLUMNS = [
  ['keyspace', 'keyspace'],
  ['engine', 'engine'],
  ['partitions', 'partitions'],
  ['held here', 'held'],
  ['leaders', 'leaders'],
  ['without leader', 'without_leader'],
  ['revision', 'revision'],
  ['keys', 'keys'],
  ['reads', 'reads'],
] as const;
/** Columns for leaderless keyspaces. */
const LEADERLESS_COLUMNS = [
  ['keyspace', 'keyspace'],
  ['engine', 'engine'],
  ['state', 'state'],
  ['clock', 'clock'],
  ['keys', 'keys'],
  ['behind', 'lag'],
  ['stable', 'stable'],
  ['held up by', 'stable_blocked_by'],
  ['tombstones', 'tombstones'],
  ['overwritten', 'overwritten'],
  ['reads', 'reads'],
] as const;
/** Columns for semisync keyspaces: the quorums of writes and promotions. */
const QUORUM_COLUMNS = [
  ['keyspace', 'keyspace'],
  ['this replica', 'member'],
  ['write quorum', 'write_quorum'],
  ['followers', 'follower_count'],
  ['available', 'available'],
  ['promotion takes', 'promises'],
  ['may be gone', 'failover_tolerance'],
  ['stale ms', 'staleness_ms'],
] as const;
const FOLLOWER_COLUMNS = [
  ['keyspace', 'keyspace'],
  ['follower', 'id'],
  ['state', 'state'],
  ['on its disk', 'durable'],
  ['lag', 'lag'],
  ['silent ms', 'silent_ms'],
] as const;
const PEER_COLUMNS = [
  ['keyspace', 'keyspace'],
  ['peer', 'id'],
  ['alive', 'alive'],
  ['phi', 'phi'],
  ['lacks of ours', 'lag'],
  ['silent ms', 'last_heard_ms'],
  ['syncing', 'syncing'],
] as const;
const LINK_COLUMNS = [
  ['peer', 'peer'],
  ['address', 'address'],
  ['connected', 'connected'],
  ['queued bytes', 'queued_bytes'],
  ['reconnects', 'reconnects'],
] as const;

const ABSENCE_COLUMNS = [
  ['replica', 'replica'],
  ['state', 'finding'],
  ['detail', 'detail'],
] as const;

const WARNING_COLUMNS = [
  ['warning', 'name'],
  ['detail', 'detail'],
] as const;

export function statusCommand(): Command {
  return clientCommand(
    'status',
    'Show a replica: keyspaces, leaders, peers, and the restorable time; exit code 5 when not ready',
  )
    .option('--details', 'add terms, log positions, quorums and lag, as for a replica that is not ready')
    .addHelpText(
      'after',
      '\nExamples:\n  $ kvorum status\n  $ kvorum status --details\n  $ kvorum status --node http://127.0.0.1:8102 -o json',
    )
    .action(async ({ details = false }: { readonly details?: boolean }, command: Command) => {
      const status = checkRelease(await clientOf(command).status());
      if (wantsJson(command)) printJson(status);
      else printStatus(command, status, details || !status.ready);
      await learnMembers(command);
      if (status.ready) return;
      process.stderr.write(`replica ${status.id} is not ready: ${reasonOf(status)}\n`);
      process.exitCode = ERRORS.no_leader.exit;
    });
}

function printStatus(command: Command, status: Status, hasDetails: boolean): void {
  const { archives, cluster, draining, feature_level: level, id, keyspaces, links, ready, version } = status;
  const state = draining ? 'draining' : ready ? 'ready' : 'not ready';
  const uptime = `${Math.round(status.uptime_ms / 1000)} s`;
  process.stdout.write(`replica ${id} · cluster ${cluster} · ${state} · up ${uptime}\n`);
  process.stdout.write(`kvorum ${version}${levelText(level)}\n`);
  if (hasDetails) printKeyspaces(keyspaces);
  else printSection(keyspaces.map(summaryRow), SUMMARY_COLUMNS);
  printSection(links, hasDetails ? LINK_COLUMNS : LINK_COLUMNS.slice(0, 3));
  const restorable =
    archives.length === 0 ? ['no archive is known: see kvorum archive run'] : archives.flatMap(archiveLines);
  process.stdout.write(`\n${restorable.map(visible).join('\n')}\n`);
  const connected = <Row extends { readonly detail: string }>(row: Row): Pick<Row, keyof Row> => ({
    ...row,
    detail: connectedText(command, row.detail),
  });
  printSection(status.warnings.map(connected), WARNING_COLUMNS);
  printSection(absencesOf(status).map(connected), ABSENCE_COLUMNS);
}

/** The time is the last that this replica has learned of, so it is known without a majority too. */
function archiveLines({
  is_running: isRunning,
  lag_ms: lagMs,
  restorable_to_ms: toMs,
  target,
  trouble,
}: Status['archives'][number]): string[] {
  const state =
    toMs === null
      ? 'not restorable yet'
      : `restorable up to ${new Date(toMs).toISOString()} (${Math.round(lagMs / 1000)} s ago)`;
  return [
    `archive ${target}`,
    `  ${state}`,
    ...(isRunning ? [] : ['  no archiver reports; kvorum archive show reads the time from the archive']),
    ...(trouble === null ? [] : [`  last error: ${trouble}`]),
  ];
}

function summaryRow(row: Row): Row {
  const leader = isPartitioned(row) ? partitionedRow(row)['leaders'] : row['leader'];
  return { ...row, leader, members: membersText(row) };
}

/** The members of a keyspace in a few words, with their health as far as this replica knows it. */
function membersText(row: Row): string {
  // Only a placed keyspace has `held`. Of any other, each replica holds all partitions.
  if (isPartitioned(row))
    return `${cell(row['held'] ?? row['partitions'])} of ${cell(row['partitions'])} partitions here`;
  if (isLeaderless(row)) {
    const peers = peerRows(row);
    return `${peers.filter(({ alive }) => alive === true).length} of ${peers.length} peers alive`;
  }
  if (hasQuorum(row)) {
    const { available = null, follower_count: followers, write_quorum: quorum } = row;
    const text = `write quorum ${cell(quorum)} of ${cell(followers)} followers`;
    return available === null ? text : `${text}, ${cell(available)} available`;
  }
  const { learners, voters } = membershipRow(row);
  return `voters ${cell(voters)}${learners === null ? '' : `, learners ${cell(learners)}`}`;
}

function printKeyspaces(all: readonly Row[]): void {
  const keyspaces = all.filter((keyspace) => !isPartitioned(keyspace));
  const leaderless = keyspaces.filter(isLeaderless);
  const led = keyspaces.filter((keyspace) => !isLeaderless(keyspace));
  printSection(led, KEYSPACE_COLUMNS);
  printSection(all.filter(isPartitioned).map(partitionedRow), PARTITIONED_COLUMNS);
  const quorums = led.filter(hasQuorum);
  const voting = led.filter((keyspace) => !hasQuorum(keyspace));
  printSection(voting.map(membershipRow), MEMBER_COLUMNS);
  printSection(quorums, QUORUM_COLUMNS);
  printSection(quorums.flatMap(followerRows), FOLLOWER_COLUMNS);
  printSection(leaderless.map(leaderlessRow), LEADERLESS_COLUMNS);
  printSection(leaderless.flatMap(peerRows), PEER_COLUMNS);
}

function levelText(level: Status['feature_level']): string {
  if (level === null) return '';
  const waits = level.waits_for.length === 0 ? '' : ` (${level.supported} waits for ${level.waits_for.join(', ')})`;
  return ` · feature level ${level.current}${waits}`;
}

/** Prints a table after an empty line, unless it has no rows. */
function printSection(records: readonly Row[], columns: readonly (readonly [string, string])[]): void {
  if (records.length === 0) return;
  process.stdout.write('\n');
  printTable(
    columns.map(([heading]) => heading),
    records.map((record) => columns.map(([, member]) => cell(record[member]))),
  );
}

function isPartitioned({ partitions }: Row): boolean {
  return partitions !== undefined;
}

/** Formats a partitioned keyspace's leaders as `n1 22, n2 21, n3 21`. */
function partitionedRow(row: Row): Row {
  const leaders = Object.entries((row['leaders'] ?? {}) as Row).map(([id, count]) => `${id} ${String(count)}`);
  return { ...row, leaders: leaders.join(', ') || null };
}

function isLeaderless({ clock }: Row): boolean {
  return clock !== undefined;
}

function hasQuorum({ write_quorum: writeQuorum }: Row): boolean {
  return writeQuorum !== undefined;
}

/** The follower rows of a semisync keyspace; empty unless this replica leads it. */
function followerRows({ followers, keyspace }: Row): Row[] {
  return Array.isArray(followers) ? (followers as readonly Row[]).map((follower) => ({ keyspace, ...follower })) : [];
}

function leaderlessRow(row: Row): Row {
  const { stable_blocked_by: blockers } = row;
  return { ...row, stable_blocked_by: Array.isArray(blockers) ? blockers.join(' ') || null : null };
}

function peerRows({ keyspace, peers }: Row): Row[] {
  return Array.isArray(peers) ? (peers as readonly Row[]).map((peer) => ({ keyspace, ...peer })) : [];
}

/** Formats a membership row. Outgoing voters are in parentheses. */
function membershipRow({ keyspace, member, membership }: Row): Row {
  const { learners = [], outgoing = [], voters = [] } = (membership ?? {}) as Partial<Row>;
  const list = (ids: unknown): string[] => (Array.isArray(ids) ? ids.map(String) : []);
  const leaving = list(outgoing).filter((id) => !list(voters).includes(id));
  const voting = [...list(voters), ...leaving.map((id) => `(${id})`)];
  return { keyspace, member, voters: voting.join(' ') || null, learners: list(learners).join(' ') || null };
}

function cell(value: unknown): string {
  if (typeof value === 'boolean') return value ? 'yes' : 'no';
  if (typeof value === 'string') return value;
  return value === null || value === undefined ? '-' : JSON.stringify(value);
}

function reasonOf({ draining, keyspaces, not_ready: failed }: Status): string {
  if (draining) return 'it is shutting down';
  const apart = failed.find(({ name }) => name === 'formation' || name === 'admission');
  if (apart !== undefined) return apart.detail;
  const outside = keyspaces.filter(({ member }) => member === null || member === 'removed');
  if (outside.length > 0) return `it is no member of ${outside.map(({ keyspace }) => keyspace).join(', ')}`;
  const waiting = keyspaces.filter((row) => isLeaderless(row) && row['state'] !== 'ready');
  if (waiting.length > 0) return waiting.map(({ keyspace, state }) => `${keyspace} is ${String(state)}`).join(', ');
  const headless = keyspaces.filter(
    (row) => (!isLeaderless(row) && row['leader'] === null) || Number(row['without_leader'] ?? 0) > 0,
  );
  const names = headless.map(({ keyspace }) => keyspace);
  const causes = failed.map(({ detail, name }) => `${name}: ${detail}`).join('; ');
  if (names.length === 0) return causes || 'see /readyz?verbose';
  return `no leader for ${names.join(', ')}${causes && ` (${causes})`}`;
}
