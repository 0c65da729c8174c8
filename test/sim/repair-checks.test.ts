import t from 'tap';
import { assertDefined } from '../../src/base/assert.js';
import { groupId } from '../../src/base/brand.js';
import { createPrng } from '../../src/base/prng.js';
import { History } from '../../src/lab/sim/clients/history.js';
import { isServedHere } from '../../src/lab/sim/clients/wire.js';
import type { Plan } from '../../src/lab/sim/plan/plan.js';
import { runPlan } from '../../src/lab/sim/run.js';
import { unlessDamaged } from '../../src/lab/sim/world/damaged-reads.js';
import type { Observer, SimProcess } from '../../src/lab/sim/world/types.js';
import type { Keyspace } from '../../src/replica/router.js';
import { corrupt } from '../../src/storage/runs/errors.js';
import { effort, FIRST_SEED } from '../fixtures/effort.js';
import { directed, LEADERLESS, repairing, repeated } from '../mutants/directed.js';
import { leader, put, started } from '../unit/lab/sim/world/fixture.js';

/** Sessions read the unacknowledged writes of isolated replicas, one of which then loses its disk. */
function losingReadWrites(engine: 'lww' | 'causal', seed: number): Plan {
  const kinds = ['expiry', 'pipeline', ...Array.from({ length: 24 }, () => 'session' as const)] as const;
  const clients = kinds.map((kind, at) => ({ kind, seed: 100 * seed + at, fromMs: 90 + 20 * at, thinkMeanMs: 200 }));
  const isolation = ['isolate', { target: 'any', direction: 'both', durationMs: 700, silent: true }] as const;
  const plan = directed(repeated(6, isolation), {
    ...LEADERLESS,
    engine,
    seed,
    clients: 0,
    everyMs: 1,
    safetyMs: 800,
    knobs: { repairs: true, leaseReads: false },
    mixed: { isCreated: false, partitions: 1, clocksAheadMs: [0, 0, 0], clients },
  });
  const options = { target: 'follower', loss: 'nothing', restartMs: 2 };
  return { ...plan, nemeses: [...plan.nemeses, { atMs: 750, nemesis: 'lose-disk', seed, options }] };
}

for (const engine of (['lww', 'causal'] as const).slice(0, effort(1, 2))) {
  t.test(`${engine}: a session that has read a write of a lost disk is refused, and never goes back`, async (t) => {
    let refused = 0;
    for (let seed = FIRST_SEED; seed < FIRST_SEED + 60 && refused < effort(1, 12); seed++) {
      const { statistics, violation } = await runPlan(losingReadWrites(engine, seed));
      t.equal(violation, null, `seed ${seed}`);
      refused += statistics.mixed.historiesRefused;
    }
    t.ok(refused > 0);
  });
}

t.test('a world beyond repair checks its history', async (t) => {
  const client = { keys: 20, paddingBytes: 2000, thinkMeanMs: 5, operations: 30 };
  const plan = repairing(['damage-all-copies'], { client, everyMs: 300 });
  const sound = await runPlan(plan);
  t.strictSame([sound.violation, sound.statistics.repair.beyondRepair], [null, 1]);
  const misread: History['push'] = function (this: History, operation) {
    this.operations.push(operation.kind === 'get' ? { ...operation, value: 'never written' } : operation);
  };
  t.capture(History.prototype, 'push', misread);
  t.equal((await runPlan(plan)).violation?.invariant, 'linearizability');
});

t.test('a checker tolerates corruption only in a block that was damaged', async (t) => {
  const world = started(1);
  t.teardown(() => world.close());
  const process = await leader(world);
  const { disk } = process;
  const settle = (): Promise<unknown> => world.time.run(world.time.nowMs + 100, () => false);
  for (let at = 0; at < 30; at++) await put(world, process, `k${at}`, 'v'.repeat(400));
  await settle();
  process.crash('nothing');
  const target = { file: 'table', how: 'flip', group: groupId('default', 0) } as const;
  const { path } = assertDefined(disk.damage(createPrng(1), target), 'there is a table');
  const isNamed = (offset: number): boolean => disk.damageNamedBy(corrupt(path, offset, '').message) !== undefined;
  const offsets = Array.from({ length: 16_384 }, (_, offset) => offset);
  t.strictSame([offsets.some(isNamed), offsets.every(isNamed)], [true, false]);
  const meet = (file: string): null =>
    unlessDamaged(disk, () => {
      throw corrupt(file, offsets.findIndex(isNamed), 'a block has a wrong checksum');
    });
  meet(path);
  await t.resolves(settle());
  world.time.after(0, () => meet(`${path}.other`));
  await t.rejects(settle(), /^true-damage: /);
});

t.test('the acknowledgements of a group are checked while its replica repairs another one', async (t) => {
  const placed = { regions: 1, partitions: 2, perRegion: false };
  const damage = { target: 'follower', file: 'manifest', how: 'flip', restartAfterMs: 0, isOfSystem: false };
  let isChecked = false;
  const observer: Observer = {
    onTurn: (process) => {
      const { keyspace, served } = process;
      if (keyspace === null || served === null) return;
      const isRepairing = [...served.members.keys()].some((group) => !served.repair.serves(group));
      isChecked ||= isRepairing && isServedHere(process, keyspace, '{a}') !== isServedHere(process, keyspace, '{b}');
    },
  };
  const plan = repairing([['damage', damage]], { placed, client: { keys: 8, thinkMeanMs: 5, operations: 20 } });
  t.strictSame([(await runPlan(plan, { observers: [observer] })).violation, isChecked], [null, true]);
});

t.test('a semisync replica without a leader is checked, unless it relays the answer of a peer', async (t) => {
  const partitions = { of: () => 0, groups: [{ leader: () => null }] };
  const keyspace = { can: { writeQuorum: true }, partitions } as unknown as Keyspace;
  for (const isRelaying of [false, true]) {
    const process = { served: { isRelaying: () => isRelaying } } as SimProcess;
    t.equal(isServedHere(process, keyspace, 'k'), !isRelaying);
  }
});
