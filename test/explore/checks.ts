/** The invariants of a world. test/README.md lists them. */
import { Violation } from '../../src/lab/sim/world/types.js';
import { put, read } from '../fixtures/replica/leaderless-caller.js';
import type { Host } from './host.js';
import type { Write } from './ledger.js';
import { isLeaderless, type KeyspaceName } from './topologies.js';
import type { World } from './world.js';

/** The time for a few elections, a rebuild or a catch-up. */
const PATIENCE_MS = 20_000;
/** The time within which a stranger has met the members. */
export const MEETING_MS = 1500;

/** The checks that hold at every moment. */
export function checkAlways(world: World): void {
  for (const host of world.hosts) {
    checkExit(world, host);
    if (host.node === null) continue;
    host.look();
    const { history, keys } = host.disk;
    const held = world.writes.filter(({ key }) => keys.has(key));
    const foreign = held.filter(({ histories }) => !histories.includes(history));
    if (foreign.length > 0)
      throw new Violation('no-foreign-write', `${host.name} (${history}) holds ${keysOf(foreign)}`);
    const { access } = host.node.router;
    const isOpen = access.missing === null && !access.anonymous.isNobody;
    if (isOpen && held.some(({ histories, isPrivate }) => isPrivate && histories.includes('ours')))
      throw new Violation('login-required', `${host.name} serves the cluster's keys without a login`);
  }
}

/** A process may end only to refuse its data directory, or to save writes that the others have lost. */
function checkExit({ rewound }: World, { exit, name }: Host): void {
  if (exit === null || exit.code === 'data_dir_mismatch' || (exit.code === 'history_lost' && rewound !== null)) return;
  throw new Violation('no-assertion-fails', `${name} ends with ${exit.code}: ${exit.message}`);
}

/** Checks both clusters: the hosts of the second one are those outside ours that run on their own data. */
export async function checkMajorityReady(world: World): Promise<void> {
  const theirs = world.hosts.filter((host) => host.disk.history === 'theirs' && host.isSound && host.node !== null);
  const troubles = (): readonly string[] => [...world.healthyMajority, ...theirs].flatMap((host) => host.troubles);
  if (troubles().length > 0 && !(await world.wait(PATIENCE_MS, () => troubles().length === 0)))
    throw new Violation('majority-ready', troubles().join('; '));
}

/** The running processes that a healthy majority has had the time to refuse. */
function refusedStrangers(world: World): readonly Host[] {
  const sinceMs = world.cluster.nowMs - MEETING_MS;
  const met = world.healthyMajority.filter(({ startedMs }) => startedMs <= sinceMs);
  if (2 * met.length <= world.voters.length) return [];
  return world.hosts.filter((host) => {
    if (host.node === null || host.startedMs > sinceMs) return false;
    // Nobody dials a former member, so it is refused only where its file still leads. Two of them are a majority.
    const formers = world.hosts.filter(({ disk, node }) => node !== null && disk.history === 'former');
    if (formers.length > 1 && formers.includes(host)) return false;
    if (host.disk.history === 'former')
      return met.some(({ id, port }) => id !== host.id && host.file.ports[id] === port);
    if (host.disk.history !== 'ours') return world.isMember(host);
    // Without its original, a clone cannot be told from a replica that has moved.
    return !world.isMember(host) && met.some(({ id }) => id === host.id);
  });
}

/** Writes to every keyspace at every process, and checks that no refused stranger acknowledges. */
export async function writeEverywhere(world: World): Promise<void> {
  const strangers = refusedStrangers(world);
  const sent = world.hosts.map((host) => ({ host, writes: world.ledger.send(host, world.isMember(host)) }));
  await world.wait(600, () => sent.every(({ writes }) => writes.every(({ outcome }) => outcome !== null)));
  for (const { host, writes } of sent.filter((each) => each.writes.length > 0)) {
    world.say(
      `  writes at ${host.name}: ${writes.map(({ keyspace, outcome }) => `${keyspace} ${outcome ?? 'waits'}`).join(', ')}`,
    );
    const taken = writes.filter(({ outcome }) => outcome === 'ok');
    if (strangers.includes(host) && taken.length > 0)
      throw new Violation('stranger-takes-no-write', `${host.name} acknowledges ${keysOf(taken)}`);
  }
}

/** Checks that a member takes writes in its leaderless keyspaces. */
export async function checkServesLeaderless(world: World, host: Host): Promise<void> {
  if (host.mayReuseDots) return;
  const names = host.file.keyspaces.filter(isLeaderless);
  let writes: readonly Write[] = [];
  const isServed = (): boolean => {
    if (writes.filter(({ outcome }) => outcome === 'ok').length === names.length) return true;
    if (writes.every(({ outcome }) => outcome !== null)) writes = world.ledger.send(host, true, names);
    return false;
  };
  if (!(await world.wait(5000, isServed)))
    throw new Violation('keeps-serving', `${host.name} takes no leaderless write: ${host.troubles.join('; ')}`);
}

/** Checks a cluster without trouble as its clients see it. Leaderless copies get the time to converge. */
export async function checkContent(world: World): Promise<void> {
  const endMs = world.cluster.nowMs + PATIENCE_MS;
  for (const keyspace of world.keyspaces) {
    // The only file that listed a keyspace may have gone before any replica read it.
    const isListed = world.staying.some(({ file }) => file.keyspaces.includes(keyspace));
    if (!isListed && world.writes.every((write) => write.keyspace !== keyspace || write.duty === 'none')) continue;
    for (let found = await violationIn(world, keyspace); found !== null; found = await violationIn(world, keyspace)) {
      if (world.cluster.nowMs > endMs) throw found;
      await world.wait(1000);
    }
  }
}

async function violationIn(world: World, name: KeyspaceName): Promise<Violation | null> {
  const writes = world.writes.filter(({ keyspace }) => keyspace === name);
  const views = await Promise.all(
    world.staying.map(async (host) => ({ host, keys: await keysAt(world, host, name, writes) })),
  );
  let first: { readonly name: string; readonly keys: ReadonlySet<string> } | null = null;
  for (const { host, keys } of views) {
    if (typeof keys === 'string')
      return new Violation('keeps-serving', `doctor finds nothing, but ${host.name} answers ${keys} in ${name}`);
    const lost = writes.filter((write) => !keys.has(write.key) && !world.ledger.excuses(write));
    if (lost.length > 0) return new Violation('acknowledged-present', `${host.name} lacks ${keysOf(lost)}`);
    const other = (first ??= { name: host.name, keys });
    const differing = writes.filter(({ key }) => keys.has(key) !== other.keys.has(key));
    if (differing.length > 0)
      return new Violation('convergence', `${host.name} and ${other.name} differ in ${keysOf(differing)}`);
  }
  return null;
}

/** The keys that a client reads at a host after a write of its own, or the error that it gets. */
async function keysAt(
  world: World,
  host: Host,
  name: KeyspaceName,
  writes: readonly Write[],
): Promise<Set<string> | string> {
  const own = host.node?.router.keyspace(name);
  if (own === undefined) return 'unknown_keyspace';
  // A semisync follower redirects writes to its leader, and a learner has no copy to read.
  const leader =
    world.contacts.map(({ node }) => node?.router.keyspace(name)).find((each) => each?.leader()?.isSelf) ?? own;
  const keyspace = own.engine === 'semisync' && world.learners.has(host) ? leader : own;
  const { error } = await put(own.engine === 'semisync' ? leader : own, 'probe', 'v');
  if (error !== null) return `${error.code} (${error.message})`;
  const level = own.engine === 'raft' ? 'linearizable' : own.engine === 'semisync' ? 'follower' : 'one';
  const reads = await Promise.all(writes.map(({ key }) => read(keyspace, key, level)));
  const failure = reads.find(({ ok }) => !ok)?.error;
  if (failure) return `${failure.code} (${failure.message})`;
  return new Set(writes.flatMap(({ key }, at) => (reads[at]?.value === null ? [] : key)));
}

function keysOf(writes: readonly Write[]): string {
  const keys = writes.map(({ key }) => key);
  return keys.length <= 3 ? keys.join(', ') : `${keys.slice(0, 3).join(', ')} and ${keys.length - 3} more`;
}
