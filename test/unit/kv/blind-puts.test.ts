import t from 'tap';
import { KvStateMachine, type FrozenState } from '../../../src/state-machine/index.js';
import { KvorumError } from '../../../src/base/errors/error.js';
import { createPrng } from '../../../src/base/prng.js';
import { exactly } from '../../fixtures/patterns.js';
import { batchOf, fresh, MapBase, put, textOf } from './support.js';
import { effort } from '../../fixtures/effort.js';

/** Machines with the same checkpoint and the same log after it; the puts of the first one are blind. */
function twins(base = new MapBase()): { blind: KvStateMachine; eager: KvStateMachine } {
  const before = fresh();
  before.applyBatch(
    batchOf({ operations: [put('a', '1')] }, { operations: [put('a', '2')] }, { operations: [put('b', '')] }),
    null,
  );
  const frozen = before.freeze();
  base.flush(frozen);
  const [blind, eager] = [1, 2].map(() => KvStateMachine.open(base, frozen.meta)) as [KvStateMachine, KvStateMachine];
  blind.defer();
  for (const machine of [blind, eager]) {
    machine.keepHistory();
    const puts = ['a', 'new', 'a', 'b', 'a', 'new'].map((key, at) => ({ operations: [put(key, `${at}`)] }));
    machine.applyBatch(batchOf(...puts), null);
  }
  return { blind, eager };
}

t.test('keys of blind puts are looked up when they are asked for', async (t) => {
  const { blind, eager } = twins();
  t.notOk(blind.isSettled);
  t.ok(blind.reader.has('new'));
  for (const key of ['a', 'new', 'b']) t.strictSame({ ...blind.reader.get(key) }, { ...eager.reader.get(key) }, key);
  t.equal(textOf(blind.reader.get('a')), '4');
  t.ok(blind.isSettled);
  t.equal(blind.reader.size, 3);
  t.equal(blind.digest(), eager.digest());
});

t.test('a scan shows them as they are', async (t) => {
  const { blind, eager } = twins();
  const all = { start: '', end: null, limit: 10, maxBytes: 1000 };
  t.strictSame(JSON.stringify(blind.reader.scan(all)), JSON.stringify(eager.reader.scan(all)));
});

t.test('those who watch see the changes of blind puts as they are', async (t) => {
  const { blind, eager } = twins();
  const history = blind.keepHistory();
  t.equal(history.last - history.first, 5);
  for (let revision = history.first; revision <= history.last; revision++) {
    t.strictSame(JSON.stringify(history.at(revision)), JSON.stringify(eager.keepHistory().at(revision)));
  }
});

t.test('they are looked up in steps, and the size is estimated in between', async (t) => {
  const { blind, eager } = twins();
  blind.settle(1);
  t.notOk(blind.isSettled);
  t.equal(blind.reader.sizeEstimate, 3);
  t.ok(blind.isSettled);
  blind.applyBatch(batchOf({ operations: [put('c', '')] }), null);
  t.ok(blind.isSettled, 'from then on keys are looked up at once');
  t.strictSame(twins().blind.freeze().meta, eager.freeze().meta, 'a checkpoint has all');
});

t.test('the size is estimated also if their lookup meets damage', async (t) => {
  const base = new MapBase();
  const { blind } = twins(base);
  const damaged = (): never => {
    throw new KvorumError('checkpoint_corrupt');
  };
  Object.assign(base, { get: damaged, peek: damaged });
  t.equal(blind.reader.sizeEstimate, 5);
  t.throws(() => blind.reader.size, { code: exactly('checkpoint_corrupt') });
});

t.test('to delete all keys leaves none to be looked up', async (t) => {
  const { blind, eager } = twins();
  const flush = { operations: [], calls: { list: [{ name: 'flushdb', args: [] }], keyBytes: 100, valueBytes: 100 } };
  for (const machine of [blind, eager]) machine.applyBatch(batchOf(flush), null);
  t.ok(blind.isSettled);
  t.equal(blind.reader.size, 0);
  t.equal(blind.digest(), eager.digest());
  const { last } = blind.keepHistory();
  t.strictSame(JSON.stringify(blind.keepHistory().at(last)), JSON.stringify(eager.keepHistory().at(last)));
});

t.test('whatever comes between them, checkpoints and their failures included, the state is the same', async (t) => {
  const flush = { operations: [], calls: { list: [{ name: 'flushdb', args: [] }], keyBytes: 100, valueBytes: 100 } };
  for (let seed = 1; seed <= effort(100, 300); seed++) {
    const prng = createPrng(seed);
    const bases = [new MapBase(), new MapBase()];
    const machines = bases.map((base) => KvStateMachine.open(base, null));
    machines[0]?.defer();
    const frozen: (readonly ReturnType<KvStateMachine['freeze']>[])[] = [];
    for (let step = 0; step < 80; step++) {
      const key = `k${prng.between(0, 12)}`;
      const kind = prng.between(0, 19);
      if (kind < 12)
        for (const machine of machines) machine.applyBatch(batchOf({ operations: [put(key, `${step}`)] }), null);
      else if (kind < 14) {
        const command = { operations: [{ op: 'delete', key } as const] };
        for (const machine of machines) machine.applyBatch(batchOf(command), null);
      } else if (kind === 14) for (const machine of machines) machine.applyBatch(batchOf(flush), null);
      else if (kind === 15) t.strictSame(machines[0]?.reader.get(key)?.version, machines[1]?.reader.get(key)?.version);
      else if (kind === 16) t.equal(machines[0]?.reader.size, machines[1]?.reader.size, `seed ${seed}, step ${step}`);
      else if (kind === 17 && frozen.length === 0 && machines[0]?.isSettled)
        frozen.push(machines.map((machine) => machine.freeze()));
      else if (kind > 17) {
        const states = frozen.pop();
        for (const [at, machine] of machines.entries()) {
          if (states === undefined) continue;
          if (kind === 18) machine.abandonFreeze();
          else {
            bases[at]?.flush(states[at] as FrozenState);
            machine.thaw();
          }
        }
      }
    }
    t.equal(machines[0]?.digest(), machines[1]?.digest(), `seed ${seed}`);
  }
});
