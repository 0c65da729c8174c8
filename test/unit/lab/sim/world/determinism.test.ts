import { createHook } from 'node:async_hooks';
import t from 'tap';
import { createPrng } from '../../../../../src/base/prng.js';
import { performance as realPerformance } from '../../../../../src/base/timers.js';
import { ReadTransaction } from '../../../../../src/commands/read.js';
import type { CrashLoss, SimProcess, World } from '../../../../../src/lab/sim/world/types.js';
import { effort } from '../../../../fixtures/effort.js';
import { run } from '../../../lua/support.js';
import { CALM, KNOBS, worldOf } from './fixture.js';

const LOSSES: readonly CrashLoss[] = ['nothing', 'unsynced', 'sectors', 'bytes'];

/** A world in which everything goes wrong now and then, and clients that write to anybody. */
function stormyWorld(seed: number): World {
  const prng = createPrng(seed).fork('storm');
  const world = worldOf(seed, {
    replicas: prng.between(1, 5),
    network: {
      ...CALM,
      loss: prng.float() / 10,
      duplicate: prng.float() / 5,
      reorder: prng.float() / 5,
      corrupt: prng.between(0, 1) * 0.01,
      slowTail: 0.01,
    },
    disk: { syncMeanMs: prng.between(1, 10), slowTail: 0.02 },
    knobs: { ...KNOBS, leaseReads: prng.between(0, 1) === 1 },
  });
  const processes = [...world.processes.values()];
  const any = (): SimProcess => processes[prng.between(0, processes.length - 1)] as SimProcess;
  for (const process of processes) process.start();
  for (let count = 0; count < 30; count++) world.time.after(prng.between(0, 2000), () => disturb(world, any(), prng));
  for (let count = 0; count < 200; count++) {
    world.time.after(prng.between(100, 2000), () => {
      const source = Buffer.from(`key-${count % 7}`);
      const key = { source, start: 0, end: source.length };
      const onDone = (): void => world.time.fold(count);
      any().request((keyspace) => keyspace.put(key, key, { onPut: onDone, onResult: onDone, onError: onDone }, 0));
    });
  }
  return world;
}

function disturb(world: World, process: SimProcess, prng: ReturnType<typeof createPrng>): void {
  const other = [...world.processes.keys()][prng.between(0, world.processes.size - 1)] ?? process.id;
  switch (prng.between(0, 9)) {
    case 0:
    case 1:
      if (process.state === 'running' || process.state === 'paused') {
        process.crash(LOSSES[prng.between(0, 3)] ?? 'nothing');
      } else if (process.state === 'down') process.start();
      return;
    case 2:
      process.pause();
      world.time.after(prng.between(1, 300), () => process.resume());
      return;
    case 3:
      if (other !== process.id) world.network.cut(process.id, other, prng.between(0, 1) === 0);
      return;
    case 4:
      world.network.healAll();
      return;
    case 5:
      world.network.clog(process.id, other, world.time.nowMs + prng.between(1, 200));
      return;
    case 6:
      process.setClock(0.9 + prng.float() / 5, prng.between(-1000, 1000));
      return;
    case 7:
      process.slow(prng.between(0, 3));
      return;
    case 8:
      process.checkpoint();
      return;
    default:
      process.disk.failNext(prng.between(1, 20), prng.between(0, 1) === 0 ? 'EIO' : 'ENOSPC');
  }
}

async function outcomeOf(seed: number): Promise<readonly number[]> {
  const world = stormyWorld(seed);
  await world.time.run(3000);
  const { events, hash } = world.time;
  world.close();
  return [events, hash];
}

t.test('two runs of a seed agree in every event (rule T1)', async (t) => {
  const hashes = new Set<number | undefined>();
  for (let seed = 1; seed <= effort(6, 20); seed++) {
    const outcome = await outcomeOf(seed);
    t.strictSame(await outcomeOf(seed), outcome, `seed ${seed}`);
    hashes.add(outcome[1]);
  }
  t.equal(hashes.size, effort(6, 20), 'and two seeds do not');
});

t.test('the random numbers of scripts and reads do not depend on earlier worlds (rule T1)', async (t) => {
  const reader = { nowMs: 1 } as ConstructorParameters<typeof ReadTransaction>[0];
  const drawInNewWorld = (): readonly unknown[] => {
    const world = worldOf(1);
    const drawn = [run('return math.random(2^30)'), new ReadTransaction(reader).random.float()];
    world.close();
    return drawn;
  };
  t.strictSame(drawInNewWorld(), drawInNewWorld());
});

t.test('nothing in a world asks the machine that it runs on (rule T1)', async (t) => {
  const refuse = (name: string) => (): never => {
    throw new Error(`${name} was called in a simulated world`);
  };
  const expected = await outcomeOf(7);
  t.intercept(Math, 'random', { value: refuse('Math.random') });
  t.intercept(Date, 'now', { value: refuse('Date.now') });
  t.intercept(performance, 'now', { value: refuse('performance.now') });
  t.intercept(realPerformance, 'now', { value: refuse('performance.now') });
  const resources = new Set<string>();
  const hook = createHook({ init: (_id, type) => void resources.add(type) }).enable();
  const outcome = await outcomeOf(7).finally(() => hook.disable());
  t.strictSame([resources.has('Timeout'), resources.has('Immediate')], [false, false], 'no timer was started');
  t.strictSame(outcome, expected);
});
