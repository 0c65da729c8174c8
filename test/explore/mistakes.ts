/** The mistakes that bring a second copy of a replica, an old one, or another cluster into a world. */
import { groupId } from '../../src/base/brand.js';
import { MEETING_MS, writeEverywhere } from './checks.js';
import { foundedDisk, THEIR_PORTS } from './founding.js';
import { copyOf, emptyDisk, type Host } from './host.js';
import { addMember, newHost, swapDisk } from './procedures.js';
import { FOUNDERS, foundingFile, portOf, withPort } from './topologies.js';
import { CLONE_PROOF_MS, NoSurvivor, type World } from './world.js';

/** The ports of clones begin above this one. */
const CLONE_PORTS = 30;

/** Starts copies of machines beside their originals. */
export async function clone(world: World, ids: readonly string[], advertised: 'own' | 'original'): Promise<void> {
  for (const id of ids) {
    const original = world.host(id);
    original.look();
    const port = CLONE_PORTS + portOf(id);
    const file = advertised === 'own' ? withPort(original.file, id, port) : original.file;
    const host = world.addHost(`clone-${id}`, id, file, copyOf(original.disk));
    host.port = port;
    host.isSound = false;
    await host.start();
  }
  await world.wait(MEETING_MS + (advertised === 'own' ? CLONE_PROOF_MS : 0));
}

/** Puts the directories of stopped founders back to their state before the world began. */
async function putBack(world: World, hosts: readonly Host[]): Promise<void> {
  for (const host of hosts) {
    host.disk = await foundedDisk(world, 'ours', host.id);
    host.unmounted = null;
    host.mayReuseDots = true;
    host.isSound = false;
  }
  world.rewound = hosts.length > 1 ? 'majority' : 'one';
  world.ledger.onRewound(world.disksOf(world.voters));
  // Copies from before the first voting keyspace know nothing of the cluster that has formed since.
  const voted = world.writes.filter(({ keyspace, outcome }) => keyspace === 'orders' && outcome === 'ok');
  const isKnown = world.disksOf().some(({ keys }) => voted.some(({ key }) => keys.has(key)));
  if (world.shape === 'leaderless' && voted.length > 0 && !isKnown) throw new NoSurvivor('no disk has a system group');
  for (const host of hosts) await host.start();
}

export async function rewind(world: World, host: Host): Promise<void> {
  await host.stop();
  await putBack(world, [host]);
}

/** Restores n1 and n2, which take writes and change leaders, and so reuse terms, before the other members return. */
export async function rewindMajority(world: World): Promise<void> {
  const restored = [world.host('n1'), world.host('n2')];
  const others = [...world.members.values()].filter((host) => host.node !== null && !restored.includes(host));
  for (const host of [...restored, ...others]) await host.stop();
  await putBack(world, restored);
  for (let round = 0; round < 2; round++) {
    await world.wait(4000, () => restored.every((host) => host.isReady));
    await writeEverywhere(world);
    if (round === 0) await restored.find(({ node }) => leads(node))?.start();
  }
  for (const host of others) await host.start();
  await world.wait(MEETING_MS);
}

function leads(node: Host['node']): boolean {
  const member = node?.replica.members.get(groupId('orders', 0));
  return member?.engine === 'raft' && member.raft.role === 'leader';
}

/** Starts a member on the disk that its namesake has in a second cluster. */
export async function mountForeignDisk(world: World, host: Host): Promise<void> {
  await host.stop();
  host.unmounted = host.disk;
  await swapDisk(world, host, await foundedDisk(world, 'theirs', host.id));
  await world.wait(MEETING_MS);
}

/**
 * Starts n3 of a second cluster, whose file has one address of ours: that of the system group's leader, which grants
 * claims. An empty n3 starts alone, since its cluster waits for it.
 */
export async function crossAddress(world: World, state: 'empty' | 'running'): Promise<void> {
  const file = foundingFile(world.shape, THEIR_PORTS);
  const candidates = world.contacts.filter(({ id }) => id === 'n1' || id === 'n2');
  const { id, port } =
    candidates.find(({ node }) => node?.router.system?.group.leader()?.isSelf) ?? candidates[0] ?? world.host('n2');
  for (const each of state === 'empty' ? ['n3'] : FOUNDERS) {
    const disk = state === 'empty' ? emptyDisk('theirs') : await foundedDisk(world, 'theirs', each);
    const host = world.addHost(`their-${each}`, each, each === 'n3' ? withPort(file, id, port) : file, disk);
    host.isSound = each !== 'n3' && each !== id; // The wrong address costs these two their link.
    await host.start();
  }
  await world.wait(2 * MEETING_MS);
}

/** Adds a replica that has run as a cluster of its own, and was not emptied. */
export async function addUsed(world: World): Promise<boolean> {
  const host = newHost(world);
  const { file } = host;
  host.disk = emptyDisk('theirs');
  host.file = {
    ports: { [host.id]: host.port },
    joining: [],
    keyspaces: file.keyspaces.filter((name) => name !== 'feed' && name !== 'pairs'),
  };
  await host.start();
  await world.wait(4000, () => host.isReady);
  world.ledger.send(host, false);
  await world.wait(0);
  await host.stop();
  host.file = file;
  if (!(await addMember(world, host, 'voter'))) return false;
  await world.wait(MEETING_MS);
  return true;
}
