import { randomBytes } from 'node:crypto';
import { statSync } from 'node:fs';
import { Command } from 'commander';
import { groupLabel, type GroupId } from '../../base/brand.js';
import { KvorumError } from '../../base/errors/error.js';
import { StoppedDirectory } from '../../replica/control/offline/directory.js';
import {
  leaderlessKeyspaces,
  missingPartitions,
  outdatedPartitions,
  planRecovery,
  recoverAlone,
  type GroupPlan,
  type MissingPartition,
} from '../../replica/control/offline/recover.js';
import { SYSTEM_GROUP } from '../../replica/control/metadata/records.js';
import { printJson } from '../output/json.js';
import { printTable } from '../output/table.js';
import { wantsJson } from './client-command.js';
import { confirm, yesOption } from './confirm.js';

const HELP = `
For a cluster that has lost a majority of its voters for good. The replica whose data directory is named becomes the only
voter of every keyspace, with what it has. Stop all survivors first, and make sure that the lost replicas never run again.
If only some partitions have lost their majority, use kvorum keyspace recover, which keeps the rest of the cluster.

Examples:
  $ kvorum recover --plan data/n1 /mnt/host2/data/n2     # which one has the most complete log? Nothing is changed
  $ kvorum recover data/n1                               # then start n1, and add new replicas under new ids`;

interface Survivor {
  readonly dir: string;
  readonly replica: string;
  readonly cluster: string;
  /** The time of the last write to the survivor's WAL. */
  readonly writtenAt: string;
  readonly groups: readonly GroupPlan[];
  readonly missing: readonly MissingPartition[];
  /** The partitions that go on with the keys from before a split, which the survivor has missed. */
  readonly outdated: readonly GroupId[];
  readonly leaderless: readonly string[];
}

/** `kvorum recover`: rebuilds a cluster that lost its majority from one survivor. */
export function recoverCommand(): Command {
  return new Command('recover')
    .description('Recover from the permanent loss of a majority, using one stopped replica')
    .argument('<dir...>', 'data directory of a survivor, for example data/n1; several with --plan')
    .option('--plan', 'only show what each directory holds, and which of them is the most complete')
    .addOption(yesOption())
    .addHelpText('after', HELP)
    .action(async (dirs: string[], { plan }: { plan?: boolean }, command: Command) => {
      if (plan === true) await showPlan(dirs, wantsJson(command));
      else if (dirs.length > 1)
        throw new KvorumError(
          'usage',
          'Only one replica can be recovered: name one directory, or compare them with --plan',
        );
      else await recover(dirs[0] ?? '', command);
    });
}

function survivorOf(stopped: StoppedDirectory): Survivor {
  const groups = planRecovery(stopped);
  const { cluster, replica } = stopped.identity;
  const last = stopped.replay.segments.at(-1);
  const writtenAt = last === undefined ? '-' : statSync(last.path).mtime.toISOString();
  if (groups.length === 0) {
    throw new KvorumError(
      'usage',
      `${stopped.dir} has no log of a raft or semisync keyspace. If the topology has such a keyspace, recover another survivor; otherwise just start the replica`,
    );
  }
  const [missing, outdated] = [missingPartitions(stopped, groups), outdatedPartitions(stopped)];
  return {
    dir: stopped.dir,
    replica,
    cluster,
    writtenAt,
    groups,
    missing,
    outdated,
    leaderless: leaderlessKeyspaces(stopped),
  };
}

async function recover(dir: string, command: Command): Promise<void> {
  const stopped = await StoppedDirectory.open(dir);
  try {
    const survivor = survivorOf(stopped);
    if (!wantsJson(command)) printSurvivors([survivor]);
    const price = describeLoss(survivor);
    process.stderr.write(`${price}\n`);
    await confirm(command, `${survivor.replica} becomes the only voter of cluster ${survivor.cluster}.`);
    const copy = await recoverAlone(stopped, survivor.groups, randomBytes(16).toString('hex'));
    const removed = distinct(survivor.groups.flatMap(({ others }) => others));
    if (wantsJson(command)) printJson({ ...documentOf(survivor), removed, identity_before: copy });
    else process.stdout.write(`\n${nextSteps(survivor)}\n`);
  } finally {
    await stopped.close();
  }
}

/** The operator's remaining steps after a recovery. */
function nextSteps({ missing, replica }: Survivor): string {
  const refill =
    '\nFill the partitions that it lacks again. Placed ones are out of service until they are started empty:\n' +
    '  kvorum keyspace recover\n' +
    '  kvorum import <file of kvorum export>';
  return (
    `${replica} is the only voter now, and all fencing tokens go on above all earlier ones. Start it, then add replicas under new ids, with empty data directories:\n` +
    '  kvorum member add --host <name>      # in the admin directory, or with topologies written by hand:\n' +
    '  kvorum member add <new id> --peer <host:port> --http <host:port> --promote' +
    (missing.length > 0 ? refill : '')
  );
}

/** Lists every partition that the survivor lacks, with the replicas that hold it. */
function describeMissing({ missing, replica }: Survivor): readonly string[] {
  if (missing.length === 0) return [];
  return [
    `Given up: ALL keys of these partitions, of which ${replica} has no copy. If one of their holders still has its data, save that with \`kvorum export\`.`,
    ...missing.map(
      ({ holders, keyspace, partition }) =>
        `  ${keyspace}/${partition}  ${holders.filter((id) => id !== replica).join(' ')}`,
    ),
  ];
}

/** Describes the writes and the members that a recovery gives up. */
export function describeLoss(survivor: Survivor): string {
  const { groups, leaderless, outdated, replica, writtenAt } = survivor;
  const others = distinct(groups.flatMap(({ members }) => members)).filter((id) => id !== replica);
  const lines = [
    `Lost: every write that was acknowledged after these entries and is only on ${others.join(', ') || 'no other replica'}.`,
    `The log of ${replica} was written last at ${writtenAt}.`,
  ];
  if (others.length > 0) {
    lines.push(`${others.join(', ')} cannot come back with the data that they have, and their ids are used up.`);
  }
  if (leaderless.length > 0)
    lines.push(`${leaderless.join(', ')} (lww, causal): the writes that have not reached ${replica} are lost.`);
  if (outdated.length > 0)
    lines.push(
      `${outdated.map(groupLabel).join(', ')}: ${replica} has missed a split, and has the keys from before it.`,
    );
  const lowered = [...new Set(groups.filter(({ engine }) => engine === 'semisync').map(({ keyspace }) => keyspace))];
  if (lowered.length > 0) {
    lines.push(
      `${lowered.join(', ')} (semisync): no follower is left to wait for. A write waits for one as soon as a replica was added; ` +
        'raise that with `kvorum quorum`.',
    );
  }
  return [...lines, ...describeMissing(survivor)].join('\n');
}

function distinct(ids: readonly string[]): readonly string[] {
  return [...new Set(ids)].sort();
}

async function showPlan(dirs: readonly string[], json: boolean): Promise<void> {
  const survivors: Survivor[] = [];
  for (const dir of dirs) {
    const stopped = await StoppedDirectory.read(dir);
    try {
      survivors.push(survivorOf(stopped));
    } finally {
      await stopped.close();
    }
  }
  const clusters = new Set(survivors.map(({ cluster }) => cluster));
  if (clusters.size > 1)
    throw new KvorumError('usage', `The directories are of different clusters: ${[...clusters].join(', ')}`);
  const best = mostComplete(survivors);
  const quorate = hasMajority(survivors);
  if (json) printJson({ survivors: survivors.map(documentOf), most_complete: best?.dir ?? null, majority: quorate });
  else {
    printSurvivors(survivors);
    for (const line of survivors.flatMap(describeMissing)) process.stderr.write(`${line}\n`);
    process.stdout.write(best === null ? `\n${NO_BEST}\n` : `\nmost complete: ${best.dir}\n`);
    if (survivors.length === 1) process.stderr.write(`${NOT_COMPARED}\n`);
  }
  if (quorate) process.stderr.write('these replicas are a majority: start them, and nothing is lost\n');
  else if (hasMajority(survivors.map(ofSystemGroup))) process.stderr.write(`${ONLY_PARTITIONS}\n`);
}

/** The survivor without its placed partitions. */
function ofSystemGroup(survivor: Survivor): Survivor {
  return { ...survivor, groups: survivor.groups.filter(({ group }) => group === SYSTEM_GROUP), missing: [] };
}

const ONLY_PARTITIONS =
  'these replicas are a majority of the cluster: start them, and `kvorum keyspace recover` gives up less than this command';
const NOT_COMPARED =
  'only one directory was compared: of several survivors, take the highest term, then the highest last entry';
const NO_BEST =
  'none is the most complete in every keyspace: choose by the keyspace that matters, and export the others first';

/**
 * The survivor with the most up-to-date log in every group, by Raft's rule: later term, then longer log. Null if there
 * is none.
 */
export function mostComplete<T extends Pick<Survivor, 'groups'>>(survivors: readonly T[]): T | null {
  const groups = new Set(survivors.flatMap((survivor) => survivor.groups.map(({ group }) => group)));
  const placeIn = (survivor: T, group: string): readonly [number, number] => {
    const found = survivor.groups.find((plan) => plan.group === group);
    return [found?.lastTerm ?? 0, found?.lastIndex ?? 0];
  };
  const leads = (one: T): boolean =>
    [...groups].every((group) =>
      survivors.every((other) => {
        const [a, b] = [placeIn(one, group), placeIn(other, group)];
        return a[0] > b[0] || (a[0] === b[0] && a[1] >= b[1]);
      }),
    );
  return survivors.find(leads) ?? null;
}

function hasMajority(survivors: readonly Survivor[]): boolean {
  const present = new Set(survivors.map(({ replica }) => replica));
  const all = survivors.flatMap(({ groups, missing }) => [
    ...groups.map(({ voters }) => voters),
    ...missing.map(({ holders }) => holders),
  ]);
  return all.length > 0 && all.every((voters) => 2 * voters.filter((id) => present.has(id)).length > voters.length);
}

function printSurvivors(survivors: readonly Survivor[]): void {
  printTable(
    ['directory', 'replica', 'keyspace', 'engine', 'voters', 'term', 'last entry', 'log written'],
    survivors.flatMap(({ dir, groups, replica, writtenAt }) =>
      groups.map(({ engine, group, lastIndex, lastTerm, voters }) =>
        [dir, replica, groupLabel(group), engine, voters.join(' '), lastTerm, lastIndex, writtenAt].map(String),
      ),
    ),
  );
}

function documentOf({ cluster, dir, groups, missing, replica, writtenAt }: Survivor): Record<string, unknown> {
  return {
    dir,
    replica,
    cluster,
    log_written_at: writtenAt,
    missing_partitions: missing,
    keyspaces: groups.map(({ committed, engine, group, keyspace, lastIndex, lastTerm, voters }) => ({
      keyspace,
      group,
      engine,
      voters,
      last_term: lastTerm,
      last_index: lastIndex,
      known_committed: committed,
    })),
  };
}
