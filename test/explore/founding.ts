/** The clusters that worlds begin with. Each is founded once per process, and worlds get copies of its disks. */
import { assert, assertDefined } from '../../src/base/assert.js';
import { groupId } from '../../src/base/brand.js';
import { SYSTEM_GROUP } from '../../src/replica/control/metadata/records.js';
import { del, put } from '../fixtures/replica/leaderless-caller.js';
import { userWith } from '../fixtures/users.js';
import { copyOf, emptyDisk, type Disk, type History } from './host.js';
import type { Write } from './ledger.js';
import { FOUNDERS, foundingFile, isLeaderless, KEYSPACES, SHAPES, type Shape } from './topologies.js';
import { World, type WorldOptions } from './world.js';

/** The ports of the second cluster begin above this one. */
export const THEIR_PORTS = 20;
/** Worlds begin later than any founding has ended, so that no clock runs backwards. */
const BEGIN_MS = 60_000;
/** The seeds of the foundings. They differ from a world's, which would otherwise draw the same directory ids. */
const SEEDS = { ours: 1001, theirs: 1002 } as const;

interface Founded {
  readonly disks: ReadonlyMap<string, Disk>;
  readonly writes: readonly Write[];
}

const foundings = new Map<string, Promise<Founded>>();

function founded(shape: Shape, history: keyof typeof SEEDS): Promise<Founded> {
  const founding = foundings.get(`${shape} ${history}`) ?? found(shape, history);
  foundings.set(`${shape} ${history}`, founding);
  return founding;
}

async function found(shape: Shape, history: keyof typeof SEEDS): Promise<Founded> {
  const world = new World(shape, { seed: SEEDS[history] });
  const file = foundingFile(shape, history === 'ours' ? 0 : THEIR_PORTS);
  for (const id of FOUNDERS) await world.addHost(id, id, file, emptyDisk(history)).start();
  await world.cluster.ready();
  await world.host('n1').node?.router.system?.users.ensureAdmin(userWith('ann', { role: 'admin' }), false);
  await world.wait(2000);
  if (shape === 'mixed') await world.cluster.lead('n1', groupId('feed', 0));
  // A collected tombstone gives the leaderless groups a collection point, below which they refuse batches.
  for (const keyspace of world.host('n1').node?.router.keyspaces ?? []) {
    await put(keyspace, 'deleted', 'v');
    await del(keyspace, 'deleted');
  }
  world.ledger.send(world.host('n1'), true);
  await world.wait(2000);
  assert(
    world.writes.every(({ outcome }) => outcome === 'ok'),
    'a new cluster takes writes',
  );
  for (const host of world.hosts) await host.stop();
  await world.close();
  return { disks: new Map(world.hosts.map(({ disk, id }) => [id, disk])), writes: world.writes };
}

/** A copy of a founder's disk as it was before the world began. Its writes enter the world's ledger. */
export async function foundedDisk(world: World, history: Exclude<History, 'former'>, id: string): Promise<Disk> {
  const { disks, writes } = await founded(world.shape, history);
  const unknown = writes.filter(({ key }) => !world.writes.some((write) => write.key === key));
  world.ledger.writes.push(...structuredClone(unknown));
  return copyOf(assertDefined(disks.get(id), `${id} is a founder`));
}

/** Founds the clusters of a shape. A world's time would run on while it waited for a founding. */
export async function createWorld(shape: Shape, options: WorldOptions): Promise<World> {
  await founded(shape, 'ours');
  await founded(shape, 'theirs');
  return new World(shape, options);
}

/** Starts the founders. n1 leads, so that an event needs only two targets: n1 and the follower n3. */
export async function begin(world: World): Promise<void> {
  const { cluster, shape } = world;
  await cluster.sleep(BEGIN_MS);
  for (const id of FOUNDERS) {
    const host = world.addHost(id, id, foundingFile(shape), await foundedDisk(world, 'ours', id));
    world.members.set(id, host);
    await host.start();
  }
  const isReady = (): boolean => world.hosts.every((host) => host.isReady);
  assert(await world.wait(20_000, isReady), 'the founders become ready');
  assert(
    world.writes.every(({ isPrivate }) => isPrivate || shape === 'leaderless'),
    'a cluster with a system group has a user',
  );
  const led = SHAPES[shape].filter((name) => !isLeaderless(name) && !('replicationFactor' in KEYSPACES[name]));
  if (led.length > 0)
    for (const group of [SYSTEM_GROUP, ...led.map((name) => groupId(name, 0))]) await cluster.lead('n1', group);
}
