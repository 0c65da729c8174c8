/** What an operator does on reading a finding. To teach the operator a new text, extend a pattern or add a row. */
import { isDeepStrictEqual } from 'node:util';
import { replicaId } from '../../src/base/brand.js';
import { KvorumError } from '../../src/base/errors/error.js';
import { Violation } from '../../src/lab/sim/world/types.js';
import { emptyDisk, type Host } from './host.js';
import {
  addMember,
  editFiles,
  listKeyspaces,
  newHost,
  properFile,
  recover,
  removeMember,
  swapDisk,
} from './procedures.js';
import { portOf, withPort, type KeyspaceName } from './topologies.js';
import type { World } from './world.js';

export interface Advice {
  /** Matches `<replica> <finding>: <detail>`. The group `id` names the member to act on; without it, that is `<replica>`. */
  readonly pattern: RegExp;
  /** Set for steps that give up data or an id, which an operator takes only when waiting has not helped. */
  readonly isLastResort?: true;
  /** Returns false if the step is impossible, or has been taken already. `name` is the pattern's group of that name. */
  follow(world: World, host: Host | undefined, name: string | undefined): Promise<boolean>;
}

/** Builds the step of an advice that concerns one member, and applies only if `isPossible`. */
function on(
  isPossible: (host: Host, world: World) => boolean,
  step: (world: World, host: Host) => Promise<boolean | void>,
): Advice['follow'] {
  return async (world, host) => host !== undefined && isPossible(host, world) && (await step(world, host)) !== false;
}

const always = (): boolean => true;
const stays = (host: Host, world: World): boolean => !world.leaving.has(host);
const start = (_world: World, host: Host): Promise<void> => host.start();
const startEmpty = (world: World, host: Host): Promise<void> => swapDisk(world, host, emptyDisk('ours'));
const isOldCopyMoved = ({ id, mayReuseDots, port }: Host): boolean => mayReuseDots && port !== portOf(id);
const replace = (world: World, host: Host): Promise<boolean> => addMember(world, newHost(world), 'voter', host);

/** The first row that matches any finding and is possible is followed, so the harmless steps come first. */
export const ADVICE: readonly Advice[] = [
  {
    pattern: /no_answer: .*Does it run|it waits for (?<id>n\d) to run/,
    follow: on(({ exit, node }) => node === null && exit === null, start),
  },
  { pattern: /no_answer: .*Does it run/, follow: async (world, host) => host === undefined && alignFiles(world) },
  { pattern: /(?<id>n\d) has moved, first make sure/, follow: on(isOldCopyMoved, startEmpty) },
  { pattern: /kvorum member admit (?<id>n\d) (?<name>\w+)/, follow: admit },
  {
    pattern: /topologies the same|same address in all|Add the declaration|topologies differ|has it in its topology/,
    follow: alignFiles,
  },
  { pattern: /the topology lacks keyspaces? (?<name>.+?), which/, isLastResort: true, follow: declare },
  { pattern: /restart (?<id>n\d) to open its copy/, follow: on(always, start) },
  { pattern: /not_ready: admission: this process has run beside/, follow: on(always, yieldToClone) },
  { pattern: /\b[Ss]top (it|the clone|that process)\b/, follow: stopOutsiders },
  { pattern: /not_ready: admission: .*restart it if that process was the wrong one/, follow: on(always, start) },
  {
    pattern: /[Mm]ount (its|the right|the) disk|bring a disk back/,
    follow: on(({ unmounted }) => unmounted !== null, mount),
  },
  {
    pattern: /If the data of (?<id>n\d) is of another cluster/,
    follow: on(({ disk }) => disk.history !== 'ours', startEmpty),
  },
  {
    pattern:
      /(not_ready: \w+|exited): (?!.*If the data of).*([Mm]ove|[Kk]eep) (its|this|the) data directory.* (aside|away)/,
    follow: on(({ disk }) => disk.keys.size > 0, moveAside),
  },
  { pattern: /exited: history_lost/, follow: on(stays, replace) },
  { pattern: /put back to older copies\. Stop (?<id>n\d)/, follow: on(always, giveUpForgotten) },
  {
    pattern: /address_not_followed: (?<id>n\d) runs at the new address/,
    isLastResort: true,
    follow: on(always, vouch),
  },
  {
    pattern: /kvorum member add (?<id>n\d) --peer/,
    isLastResort: true,
    follow: on(stays, (world, host) => addMember(world, host, world.learners.has(host) ? 'learner' : 'voter')),
  },
  { pattern: /Add replicas if there are too few/, isLastResort: true, follow: addCopies },
  { pattern: /Keyspace (?<name>\w+) was declared again.*delete it from every/, isLastResort: true, follow: unlist },
  { pattern: /kvorum member replace(?: (?<id>n\d)|`)/, isLastResort: true, follow: on(stays, replace) },
  { pattern: /kvorum member remove (?<id>n\d)/, isLastResort: true, follow: on(always, removeMember) },
  // A restored majority lists the members of its snapshot, among them hosts that are gone.
  { pattern: /kvorum member remove (?<name>n\d)/, isLastResort: true, follow: removeRetired },
  { pattern: /kvorum keyspace recover(?: --lost (?<name>n\d))?/, isLastResort: true, follow: recoverPartitions },
  { pattern: /kvorum leader transfer .*--force/, isLastResort: true, follow: forcePromotion },
  { pattern: /`kvorum recover` on a survivor/, isLastResort: true, follow: recoverFullest },
  { pattern: /If none has, .* move the data directories of all replicas away/, isLastResort: true, follow: startOver },
  // Without a majority, a replacement is refused with no_leader, for which docs/members.md advises a recovery.
  {
    pattern: /exited: history_lost|kvorum member replace/,
    isLastResort: true,
    follow: async (world) => !hasLeader(world) && recoverFullest(world),
  },
];

async function alignFiles(world: World): Promise<boolean> {
  const wrong = [...world.members.values()].filter(({ file, id }) => !isDeepStrictEqual(file, properFile(world, id)));
  await editFiles(world, wrong, (_file, { id }) => properFile(world, id));
  return wrong.length > 0;
}

/** Stops the processes that are no members: clones, former members and the replicas of another cluster. */
async function stopOutsiders(world: World): Promise<boolean> {
  const outsiders = world.hosts.filter((host) => host.node !== null && !world.isMember(host));
  for (const host of outsiders) await host.stop();
  return outsiders.length > 0;
}

/** Stops an original whose clone the peers took for the moved replica while it was down. */
async function yieldToClone(world: World, original: Host): Promise<boolean> {
  const clone = world.hosts.find(
    (host) => host.name === `clone-${original.id}` && host !== original && host.node !== null,
  );
  if (clone === undefined) return false;
  await world.retire(original);
  world.members.set(clone.id, clone);
  world.ledger.onDiskLost(world.disksOf());
  return true;
}

function moveAside(world: World, host: Host): Promise<void> {
  if (host.disk.history === 'ours' && world.rewound === null)
    throw new Violation('advice-ends-trouble', `doctor advises to empty ${host.name}, whose data directory is sound`);
  return startEmpty(world, host);
}

/** Founds the cluster anew if no member has formed it. The disks are kept, since their keys are to be exported. */
async function startOver(world: World): Promise<boolean> {
  const hosts = world.staying;
  if (hosts.some(({ node }) => node?.replica.admission.open !== false)) return false;
  for (const host of hosts) await host.stop();
  for (const host of hosts) {
    world.ledger.witnesses.add(host.disk);
    host.disk = emptyDisk('ours');
    host.isSound = false;
  }
  for (const host of hosts) await host.start();
  return true;
}

/** Stops a member that a restored majority does not know, and keeps its disk. */
async function giveUpForgotten(world: World, host: Host): Promise<void> {
  world.ledger.witnesses.add(host.disk);
  await world.retire(host);
}

async function removeRetired(world: World, _host: Host | undefined, name: string | undefined): Promise<boolean> {
  const retired = world.hosts.find((host) => host.name === name && !world.members.has(host.id));
  return retired !== undefined && (await removeMember(world, retired));
}

/** Admits a directory only if it is the one that the operator has set up for the member. */
async function admit(world: World, host: Host | undefined, folder: string | undefined): Promise<boolean> {
  if (folder === undefined || host?.node?.storage.folder !== folder) return false;
  const members = world.contacts.find((each) => each !== host)?.node?.router.system?.members;
  return succeeds(
    world,
    members?.admit(host.node.id, folder).then(() => true),
  );
}

/** The time in which the peers tell an empty directory why it waits. */
const TOLD_MS = 5000;

/** Acts as an operator who has replaced a disk on purpose, and so gives up its leaderless writes without waiting for `doctor`. */
export async function admitNewDisk(world: World, host: Host): Promise<void> {
  const isAsked = (): boolean =>
    host.node?.replica.repair.status().waitsBecause?.includes('give those writes up') === true;
  await world.wait(TOLD_MS, () => isAsked() || host.isReady);
  if (isAsked()) await admit(world, host, host.node?.storage.folder ?? undefined);
}

async function mount(world: World, host: Host): Promise<void> {
  const { unmounted: own } = host;
  host.unmounted = null;
  if (own !== null) await swapDisk(world, host, own);
}

/** Puts the new address of a replica into the file of one running member. */
async function vouch(world: World, { id, port }: Host): Promise<boolean> {
  const unaware = world.contacts.filter(({ file }) => file.ports[id] !== port).slice(0, 1);
  await editFiles(world, unaware, (file) => withPort(file, id, port));
  return unaware.length > 0;
}

async function declare(world: World, _host: Host | undefined, name: string | undefined): Promise<boolean> {
  const names = ((name?.split(', ') ?? []) as KeyspaceName[]).filter((each) => !world.keyspaces.includes(each));
  if (names.length === 0) return false;
  world.isRelisted = true;
  await listKeyspaces(world, [...world.keyspaces, ...names]);
  return true;
}

async function unlist(world: World, _host: Host | undefined, name: string | undefined): Promise<boolean> {
  const others = world.keyspaces.filter((each) => each !== name);
  if (others.length === world.keyspaces.length) return false;
  await listKeyspaces(world, others);
  return true;
}

/** Resolves to false if the cluster refuses a command. */
async function succeeds(world: World, command: Promise<unknown> | undefined): Promise<boolean> {
  try {
    return (await command) !== undefined;
  } catch (error) {
    if (!(error instanceof KvorumError)) throw error;
    world.say(`  refused: ${error.message}`);
    return false;
  }
}

function addCopies(world: World): Promise<boolean> {
  if (world.voters.length < 2) return addMember(world, newHost(world), 'voter');
  const placement = world.contacts[0]?.node?.router.system?.placement;
  return succeeds(world, placement?.rebalance({ drain: [], undrain: [], dryRun: false }));
}

async function recoverPartitions(world: World, _host: Host | undefined, name: string | undefined): Promise<boolean> {
  const recovery = world.contacts[0]?.node?.router.system?.recovery;
  if (recovery === undefined || recovery.unavailable.length === 0) return false;
  world.ledger.keepOnly(world.disksOf(), 'pairs');
  return succeeds(world, recovery.recover({ lost: name === undefined ? [] : [replicaId(name)], dryRun: false }));
}

/** The running members, by the number of their writes. */
function fullestFirst(world: World): readonly Host[] {
  return world.contacts.toSorted((one, other) => other.disk.keys.size - one.disk.keys.size);
}

async function forcePromotion(world: World): Promise<boolean> {
  const [host] = fullestFirst(world);
  const feed = host?.node?.router.keyspace('feed');
  if (host === undefined || feed === undefined || feed.leader() !== null) return false;
  world.ledger.keepOnly([host.disk], 'feed');
  return succeeds(world, feed.admin?.semisync?.promote(true));
}

function hasLeader({ contacts }: World): boolean {
  return contacts.some(({ node }) => node?.router.system?.group.leader()?.isSelf);
}

async function recoverFullest(world: World): Promise<boolean> {
  for (const survivor of fullestFirst(world)) if (await recover(world, survivor)) return true;
  return false;
}
