import t from 'tap';
import { assertDefined } from '../../../../../src/base/assert.js';
import type { SimProcess, World } from '../../../../../src/lab/sim/world/types.js';
import { SimulatedWorld } from '../../../../../src/lab/sim/world/world.js';
import type { Delivery, PubSub } from '../../../../../src/replica/streams/pubsub/pubsub.js';
import { CALM, get, KNOBS, leader, processOf, put, started, runUntil } from './fixture.js';

function othersOf(world: World, process: SimProcess): SimProcess[] {
  return [...world.processes.values()].filter((other) => other !== process);
}

function isUp(world: World, from: SimProcess, to: SimProcess): boolean {
  assertDefined(world instanceof SimulatedWorld ? world : null, 'a simulated world');
  const process = (world as SimulatedWorld).processes.get(from.id);
  return process?.run?.transport.isUp(to.id) ?? false;
}

function statsOf(world: World): SimulatedWorld['network']['stats'] {
  return (world as SimulatedWorld).network.stats;
}

/** How often a link of any replica was closed for `reason`. */
function closedFor(world: World, reason: string): number {
  const links = [...(world as SimulatedWorld).processes.values()].flatMap(({ run }) => run?.transport.status() ?? []);
  return links.reduce((sum, { closedBy }) => sum + (closedBy[reason] ?? 0), 0);
}

t.test('a leader that is cut off is replaced, and follows when it is back (rule F3)', async (t) => {
  for (const silent of [true, false]) {
    const world = started(3);
    const old = await leader(world);
    t.equal(await put(world, old, 'a', '1'), null);
    for (const other of othersOf(world, old)) {
      world.network.cut(old.id, other.id, silent);
      world.network.cut(other.id, old.id, silent);
    }
    const next = await leader(world, othersOf(world, old));
    t.equal(await put(world, next, 'a', '2'), null);
    await runUntil(world, () => old.member?.raft.role !== 'leader' || null);
    world.network.healAll();
    await runUntil(world, () => old.member?.appliedIndex === next.member?.appliedIndex || null);
    t.equal(await get(world, old, 'a'), '2');
  }
});

t.test('a half-open link is noticed by silence, on both sides of the pair (rule F3)', async (t) => {
  const world = started(4);
  await leader(world);
  const [one, two] = [processOf(world, 'n1'), processOf(world, 'n2')];
  await runUntil(world, () => (isUp(world, one, two) && isUp(world, two, one)) || null);
  world.network.cut(one.id, two.id, true);
  t.ok(isUp(world, one, two), 'neither end has noticed');
  t.ok(isUp(world, two, one));
  await runUntil(world, () => (!isUp(world, one, two) && !isUp(world, two, one)) || null);
  t.ok(closedFor(world, 'silent') >= 2);
  world.network.heal(one.id, two.id);
  await runUntil(world, () => (isUp(world, one, two) && isUp(world, two, one)) || null);
});

t.test('a paused process is noticed, and its messages wait for it', async (t) => {
  const world = started(5);
  const first = await leader(world);
  const paused = assertDefined(othersOf(world, first)[0], 'a follower');
  paused.pause();
  t.equal(await put(world, first, 'a', '1'), null);
  const applied = paused.member?.appliedIndex;
  await runUntil(world, () => !isUp(world, first, paused) || null);
  t.equal(paused.member?.appliedIndex, applied, 'nothing of it ran');
  paused.resume();
  await runUntil(world, () => isUp(world, first, paused) || null);
  t.equal(await get(world, paused, 'a'), '1');
});

t.test('a flipped byte closes the connection, and no message is changed (rule F3)', async (t) => {
  const world = started(6, { network: { ...CALM, corrupt: 0.02 } });
  const first = await leader(world);
  for (let count = 0; count < 100; count++) await put(world, first, 'a', `${count}`);
  const { corrupted } = statsOf(world);
  t.ok(corrupted > 3);
  const refused = closedFor(world, 'bad_crc') + closedFor(world, 'bad_header');
  t.ok(refused > 0 && refused <= corrupted);
});

t.test('frames that wait behind a clog arrive in order', async (t) => {
  const world = started(7);
  const first = await leader(world);
  for (const other of othersOf(world, first)) world.network.clog(first.id, other.id, world.time.nowMs + 60);
  const before = world.time.nowMs;
  t.equal(await put(world, first, 'a', '1'), null);
  t.ok(world.time.nowMs - before >= 60, 'the answer had to wait');
});

t.test('a lossy, copying, reordering network loses no acknowledged write', async (t) => {
  const network = { ...CALM, loss: 0.1, duplicate: 0.2, reorder: 0.2, slowTail: 0.02 };
  const world = started(8, { network });
  const written: string[] = [];
  for (let count = 0; count < 60; count++) {
    const process = await leader(world);
    if ((await put(world, process, `k${count}`, 'x')) === null) written.push(`k${count}`);
  }
  t.ok(written.length > 30);
  world.network.faults = CALM;
  const last = await leader(world);
  for (const key of written) t.equal(await get(world, last, key), 'x', key);
  const { copied, lost } = statsOf(world);
  t.ok(lost > 0 && copied > 0);
});

t.test('a reordering network keeps the order of the writes that a follower forwards', async (t) => {
  const world = started(8);
  const first = await leader(world);
  const [follower] = othersOf(world, first) as [SimProcess];
  t.equal(await put(world, follower, 'a', 'first'), null);
  world.network.faults = { ...CALM, reorder: 0.5, delayMeanMs: 5 };
  const revisions: number[] = [];
  const waiter = {
    onPut: (token: number, _created: boolean, revision: number) => void (revisions[token] = revision),
    onResult: () => t.fail('a put has no result'),
    onError: (_token: number, error: Error) => t.error(error),
  };
  const bytes = { source: Buffer.from('a'), start: 0, end: 1 };
  for (let token = 0; token < 50; token++) {
    follower.request((keyspace) => keyspace.put(bytes, bytes, waiter, token));
    const nextMs = world.time.nowMs + 1;
    await runUntil(world, () => world.time.nowMs >= nextMs || null);
  }
  await runUntil(world, () => Object.keys(revisions).length === 50 || null);
  t.strictSame(
    revisions,
    revisions.toSorted((one, other) => one - other),
  );
});

t.test('a reset link comes back by itself', async (t) => {
  const world = started(9);
  await leader(world);
  const [one, two] = [processOf(world, 'n1'), processOf(world, 'n2')];
  world.network.reset(one.id, two.id);
  await runUntil(world, () => !isUp(world, one, two) || null);
  await runUntil(world, () => isUp(world, one, two) || null);
  t.ok(isUp(world, two, one), 'the other direction was left alone');
});

t.test('links come up after Hellos that overtook each other', async (t) => {
  for (let seed = 40; seed < 50; seed++) {
    const world = started(seed, { network: { ...CALM, delayMeanMs: 150, slowTail: 0.2 } });
    await world.time.run(3000);
    world.network.faults = CALM;
    const processes = [...world.processes.values()];
    const missing = (): number =>
      processes.flatMap((from) => processes.filter((to) => from !== to && !isUp(world, from, to))).length;
    await runUntil(world, () => missing() === 0 || null, 20_000);
    t.equal(missing(), 0, `seed ${seed}`);
  }
});

t.test('a connection that outlasts a silent cut loses no pub/sub frame, as with TCP', async (t) => {
  const world = started(9, { knobs: { ...KNOBS, asServer: true } });
  await leader(world);
  const [one, two] = [processOf(world, 'n1'), processOf(world, 'n2')];
  const pubsubOf = ({ served }: SimProcess): PubSub => assertDefined(served, 'a running process').redis.pubsub;
  const heard: string[] = [];
  const onDelivery = ({ payload }: Delivery): void => void heard.push(Buffer.from(payload).toString());
  const publish = (text: string): boolean =>
    one.request(() => pubsubOf(one).publish({ kind: 'channel', channel: 'c', payload: Buffer.from(text) }));
  two.request(() => pubsubOf(two).subscribe('channel', 'c', { onDelivery }));
  await runUntil(world, () => pubsubOf(one).subscriptions.subscribers('channel', 'c') === 1 || null);
  world.network.cut(one.id, two.id, true);
  publish('during');
  const healMs = world.time.nowMs + 50;
  await runUntil(world, () => world.time.nowMs >= healMs || null);
  world.network.heal(one.id, two.id);
  publish('after');
  await runUntil(world, () => heard.includes('after') || null);
  t.strictSame(heard, ['during', 'after']);
});
