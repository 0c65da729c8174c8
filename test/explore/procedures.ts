/** The manual's procedures, which both the events and the doctor's advice use. */
import { replicaId } from '../../src/base/brand.js';
import { KvorumError } from '../../src/base/errors/error.js';
import type { MemberRequest } from '../../src/replica/member-control.js';
import { emptyDisk, type Disk, type Host } from './host.js';
import { recovered } from './recovery.js';
import { intentsOf } from './stages.js';
import { addressOf, foundingFile, portOf, type KeyspaceName, type TopologyFile } from './topologies.js';
import type { World } from './world.js';

/** The time that an operator gives a restarted replica before going on. */
const RESTART_MS = 4000;

/** Starts a member on another disk. Its present one is gone. */
export async function swapDisk(world: World, host: Host, disk: Disk): Promise<void> {
  await host.stop();
  host.disk = disk;
  host.mayReuseDots = false;
  world.lostCopies++;
  host.isSound = false;
  world.ledger.onDiskLost(world.disksOf());
  world.requireSurvivorFor(host);
  await host.start();
}

/** Edits the files of some hosts, and restarts those that run, one at a time. */
export async function editFiles(
  world: World,
  hosts: readonly Host[],
  edit: (file: TopologyFile, host: Host) => TopologyFile,
  afterRestart?: (host: Host) => Promise<void>,
): Promise<void> {
  for (const host of hosts) {
    host.file = edit(host.file, host);
    if (host.node === null) continue;
    world.requireSurvivorFor(host);
    await host.start();
    await world.wait(RESTART_MS, () => host.isReady);
    await afterRestart?.(host);
  }
}

/** Gives all members the same keyspaces. */
export function listKeyspaces(
  world: World,
  keyspaces: readonly KeyspaceName[],
  afterRestart?: (host: Host) => Promise<void>,
): Promise<void> {
  world.keyspaces = keyspaces;
  return editFiles(world, world.staying, (file) => ({ ...file, keyspaces }), afterRestart);
}

/** The file that a replica should have: the founders and itself at their present addresses, and the cluster's keyspaces. */
export function properFile(world: World, id: string): TopologyFile {
  const founders = Object.keys(foundingFile(world.shape).ports);
  const joining = [...new Set([...world.members.keys(), id])].filter((each) => !founders.includes(each));
  // Without a system group, the files say who is a member.
  const listed = [...founders.filter((each) => world.shape !== 'leaderless' || world.members.has(each)), ...joining];
  const ports = Object.fromEntries(listed.map((each) => [each, world.members.get(each)?.port ?? portOf(each)]));
  return { ports, joining, keyspaces: world.keyspaces };
}

/** Sets up a host under an unused id, without starting it. */
export function newHost(world: World): Host {
  const id = `n${Math.max(...world.hosts.map((host) => portOf(host.id))) + 1}`;
  return world.addHost(id, id, properFile(world, id), emptyDisk('ours'));
}

/**
 * Sends a `kvorum member` command with `--detach`; returns whether a member has recorded it. It returns in the turn that
 * commits the intent, since the response comes some stages later.
 */
async function order(world: World, request: MemberRequest): Promise<boolean> {
  const state = request.op === 'remove' ? 'leaving' : 'joining';
  const isRecorded = (): boolean => intentsOf(world).some((each) => each.id === request.id && each.state === state);
  const wasRecorded = isRecorded();
  for (const host of world.contacts.filter(({ id }) => id !== request.id)) {
    const answer: { refusal?: string | null } = {};
    const asked = refusalAt(host, request).then((refusal) => (answer.refusal = refusal));
    const isAnswered = (): boolean => answer.refusal !== undefined || (!wasRecorded && isRecorded());
    await Promise.race([asked, world.cluster.until('the intent', isAnswered)]);
    if (typeof answer.refusal !== 'string') return true;
    world.say(`  ${host.name} refuses to ${request.op} ${request.id}: ${answer.refusal}`);
  }
  return false;
}

async function refusalAt({ node }: Host, request: MemberRequest): Promise<string | null> {
  try {
    const outcomes = await node?.router.system?.members.change(request, null);
    return outcomes === undefined ? 'it has no system group' : (outcomes.find(({ ok }) => !ok)?.error?.message ?? null);
  } catch (error) {
    if (error instanceof KvorumError) return error.message;
    throw error;
  }
}

/** `kvorum member add` or `member replace`, and the start of the new host. */
export async function addMember(
  world: World,
  host: Host,
  role: 'voter' | 'learner',
  replaces?: Host,
): Promise<boolean> {
  const id = replicaId(host.id);
  const member = { id, folder: null, peer: addressOf(host.port), http: null, redis: null, region: null };
  const request = {
    op: 'add',
    id,
    member,
    promote: role === 'voter',
    replaces: replaces && replicaId(replaces.id),
  } as const;
  if (!(await order(world, request))) return false;
  world.members.set(host.id, host);
  if (role === 'learner') world.learners.add(host);
  if (replaces !== undefined) onLeaving(world, replaces);
  host.isSound = false;
  if (host.node === null) await host.start();
  return true;
}

export async function removeMember(world: World, host: Host): Promise<boolean> {
  if (!(await order(world, { op: 'remove', id: replicaId(host.id) }))) return false;
  onLeaving(world, host);
  return true;
}

/** A replica that cannot be reached leaves without handing over the writes that only it has. */
function onLeaving(world: World, host: Host): void {
  world.leaving.add(host);
  world.lostCopies++;
  if (!host.isSound || host.node === null) world.ledger.onDiskLost(world.disksOf(world.staying));
}

/** `kvorum recover` as in docs/recovery.md; returns false if the command refuses the survivor. */
export async function recover(world: World, survivor: Host): Promise<boolean> {
  const running = [...world.members.values()].filter(({ node }) => node !== null);
  for (const host of running) await host.stop();
  const folder = Math.floor(world.cluster.nowMs).toString(16).padStart(32, 'a');
  try {
    survivor.disk.fs = await recovered(survivor.disk.fs, world.cluster.dirOf(survivor.name), folder);
  } catch (error) {
    if (!(error instanceof KvorumError) || !['not_member', 'usage'].includes(error.code)) throw error;
    world.say(`  recover refuses ${survivor.name}: ${error.message}`);
    for (const host of running) await host.start();
    return false;
  }
  for (const { histories } of world.writes) if (histories.includes('ours')) histories.push('former');
  world.ledger.keepOnly([survivor.disk]);
  for (const host of world.hosts.filter(
    (each) => each !== survivor && (each.disk.history === 'ours' || world.isMember(each)),
  )) {
    if (world.isMember(host)) await world.retire(host);
    if (host.disk.history === 'ours') host.disk.history = 'former';
  }
  // The survivor may never have heard of a keyspace that only a lost file declared.
  world.keyspaces = world.keyspaces.filter((name) => name !== 'late' || survivor.file.keyspaces.includes(name));
  world.leaving.clear();
  world.learners.clear();
  survivor.isSound = true;
  await survivor.start();
  return true;
}
