/** Random histories against the simulator's specification, with far more full syncs per second than whole replicas allow, wrong clocks and upgrades. */
import assert from 'node:assert/strict';
import t from 'tap';
import { createPrng } from '../../../../src/base/prng.js';
import { FIRST_WRITER_LEVEL, FORMAT_LEVEL, MERGE_LEVEL } from '../../../../src/kv/feature-level.js';
import { executionOf } from '../../../../src/lab/sim/checks/leaderless/truth.js';
import { callsIn } from '../../../../src/lab/sim/checks/merging/commands.js';
import { describeKey, describeValue } from '../../../../src/lab/sim/checks/merging/describe.js';
import { MergeHistory } from '../../../../src/lab/sim/checks/merging/history.js';
import { MergingRequests } from '../../../../src/lab/sim/clients/merging/requests.js';
import { drawMix } from '../../../../src/lab/sim/plan/draw/merging.js';
import { chance, pick, weighted } from '../../../../src/lab/sim/plan/random.js';
import type { MergeCommand } from '../../../../src/replica/groups/leaderless/merge-executor.js';
import { effort, FIRST_SEED } from '../../../fixtures/effort.js';
import { Group, type Member } from './members.js';

const STEPS = 120;

/** Runs one history, and returns the number of keys with a value that were compared. */
function check(seed: number): number {
  const prng = createPrng(seed);
  const group = new Group(pick(prng, [MERGE_LEVEL, FORMAT_LEVEL]));
  const [history, requests] = [new MergeHistory(), new MergingRequests(prng, drawMix(prng), () => group.nowMs)];
  const [upgradeStep, skewMs] = [prng.between(0, STEPS), pick(prng, [0, 100, 3_600])];
  const run = (member: Member, commands: readonly MergeCommand[]): void => {
    const { kv, origin } = member;
    const [seen, counter] = [new Map(kv.vector), kv.counter + 1];
    const leveled = commands.map((each) =>
      each.calls ? { ...each, calls: { ...each.calls, level: FORMAT_LEVEL } } : each,
    );
    member.run(...leveled);
    const dot = { origin, seq: kv.vector.get(origin) ?? 0 };
    const { payload, wallMs: nowMs } = group.batches.at(-1) ?? assert.fail();
    history.add({
      dot,
      counter,
      dependencies: seen,
      writes: [],
      execution: executionOf({ commands, seen, nowMs }, payload),
    });
  };
  /** A member of an old level would refuse ZADD NX. */
  const commandFor = (member: Member): MergeCommand => {
    const command = requests.command();
    const isRefused = member.level < FIRST_WRITER_LEVEL && callsIn(command).some((words) => words.includes('nx'));
    return isRefused ? commandFor(member) : command;
  };
  const settle = (member: Member): void => {
    group.heal();
    const settled = { counter: member.kv.counter, origins: [] };
    run(member, [{ operations: [], upkeep: { settled, expiring: { fromMs: 0, toMs: group.nowMs }, expired: [] } }]);
  };
  let compared = 0;
  for (let step = 0; step < STEPS; step++, group.nowMs += 10) {
    const member = pick(prng, group.members);
    const other = pick(
      prng,
      group.members.filter((each) => each !== member),
    );
    for (const each of seed % 2 === 0 ? group.members : []) each.stepPasses(requests.keys);
    weighted<() => unknown>(prng, [
      [
        () =>
          run(
            member,
            Array.from({ length: pick(prng, [1, 1, 3]) }, () => commandFor(member)),
          ),
        20,
      ],
      [() => member.receive(() => chance(prng, 0.7)), 6],
      [() => member.syncFrom(other, chance(prng, 0.3)), 6],
      [() => member.kv.collect(member.kv.merged.settled.counter, group.nowMs, Infinity), 2],
      [() => member.restart(), 1],
      [() => settle(member), 1],
      [() => (member.aheadMs = skewMs * prng.between(-1, 1)), 2],
      [() => (member.level = step < upgradeStep ? member.level : FORMAT_LEVEL), 3],
    ])();
    for (const key of requests.keys) {
      const value = history.valueAt(key, member.kv.vector, member.reader.nowMs);
      const [shown, specified] = [describeKey(member.reader, key), describeValue(value)];
      assert(shown === specified, `seed ${seed}, step ${step}: ${key} is ${shown}, not ${specified}`);
      if (value !== null) compared++;
    }
  }
  return compared;
}

t.test('members show what the specification says', async (t) => {
  const count = effort(10, 300);
  let compared = 0;
  for (let seed = FIRST_SEED; seed < FIRST_SEED + count; seed++) compared += check(seed);
  t.ok(compared > count * STEPS);
});
