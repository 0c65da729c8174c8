import t from 'tap';
import { assertDefined } from '../../../../src/base/assert.js';
import { createPrng, type Prng } from '../../../../src/base/prng.js';
import { withTime } from '../../../../src/kv/batch-time.js';
import { EVICTION_LEVEL } from '../../../../src/kv/feature-level.js';
import type { Command } from '../../../../src/kv/types.js';
import { recount } from '../../../../src/lab/sim/checks/mixed/cache.js';
import { pick } from '../../../../src/lab/sim/plan/random.js';
import { KvStateMachine } from '../../../../src/state-machine/index.js';
import { batchOf, bytes, MapBase, put } from '../support.js';

function commandOf(lines: string): Command {
  const list = lines.split('; ').map((line) => {
    const [name = '', ...args] = line.split(' ');
    return { name, args: args.map(bytes) };
  });
  return {
    operations: [],
    calls: { list, keyBytes: 100, valueBytes: 100_000, level: EVICTION_LEVEL, isEffects: true },
  };
}

function draw(prng: Prng, expires: boolean): Command {
  const [key, other, field] = [`k${prng.between(0, 11)}`, `k${prng.between(0, 11)}`, `f${prng.between(0, 5)}`];
  const value = 'v'.repeat(pick(prng, [1, 300, 5000]));
  if (prng.between(0, 4) === 0) return { operations: [put(key, value)] };
  if (prng.between(0, 60) === 0) return commandOf(`flushdb; rpush ${key} ${value} ${value}`);
  return commandOf(
    pick(prng, [
      `hset ${key} ${field} ${value}`,
      `hdel ${key} ${field}`,
      `del ${key}; hset ${key} a ${value} ${field} b`,
      `rpush ${key} ${value}`,
      `lpop ${key}`,
      `zadd ${key} 1 ${field}${value}`,
      `append ${key} ${value}`,
      `del ${key}`,
      `rename ${key} ${other}`,
      `copy ${key} ${other} replace`,
      ...(expires ? [`pexpire ${key} 9`, `persist ${key}`, `hpexpire ${key} 5 fields 2 a ${field}`] : []),
    ]),
  );
}

t.test('the count equals a full scan, whatever is written during the census, and changes no state', async (t) => {
  const wrong: string[] = [];
  let compared = 0;
  for (let seed = 1; seed <= 20; seed++) {
    const [prng, base] = [createPrng(seed), new MapBase()];
    const untracked = KvStateMachine.open(new MapBase(), null);
    let kv = KvStateMachine.open(base, null);
    for (let step = 1; step <= 300; step++) {
      const payload = withTime(batchOf(draw(prng, seed % 2 === 0)), 1_800_000_000_000 + step, 0);
      for (const machine of [kv, untracked]) machine.applyBatch(payload, null);
      if (step % 25 === 0) {
        kv.settle(Number.POSITIVE_INFINITY);
        const frozen = kv.freeze();
        base.flush(frozen);
        kv.thaw();
        if (step % 100 === 0) kv = KvStateMachine.open(base, frozen.meta);
        kv.defer();
      }
      if (step % 100 === 15) kv.trackUsage('allkeys-lru');
      kv.usage?.count(1);
      if (kv.usage?.isCounted !== true) continue;
      const scanned = [recount(kv.reader), kv.reader.size];
      const counted = [kv.usage.bytes, assertDefined(kv.usage.victims, 'the policy evicts').evictable];
      if (scanned.join() !== counted.join())
        wrong.push(`seed ${seed}, step ${step}: ${counted.join()} of ${scanned.join()}`);
      compared++;
    }
    if (kv.digest() !== untracked.digest()) wrong.push(`seed ${seed}: the digests differ`);
  }
  t.strictSame(wrong.slice(0, 3), []);
  t.ok(compared > 2000);
});

t.test('edits of tree nodes in place are counted, also those that are rolled back for a split', async (t) => {
  const prng = createPrng(1);
  const kv = KvStateMachine.open(new MapBase(), null);
  kv.trackUsage('noeviction');
  for (let step = 0; step < 1500; step++) {
    const member = `${prng.between(0, 300)}`.repeat(12);
    const line = pick(prng, [`zadd z ${prng.between(0, 999)} ${member}`, `zrem z ${member}`, `rpush l ${member}`]);
    kv.applyBatch(withTime(batchOf(commandOf(line)), 1_800_000_000_000, 0), null);
    if (step > 700) kv.usage?.count(1);
  }
  t.equal(kv.usage?.bytes, recount(kv.reader));
});
