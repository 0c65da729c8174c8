import t from 'tap';
import { runPlan } from '../../src/lab/sim/run.js';
import type { Observer } from '../../src/lab/sim/world/types.js';
import { IS_LONG } from '../fixtures/effort.js';
import { DAMAGED_PAIR, PAIR, repairing, semisyncReading, SINGLE, type Setting } from '../mutants/directed.js';

for (const founding of ['grown', 'replaced'] as const) {
  t.test(`each disk of a ${founding} cluster is lost in turn`, async (t) => {
    const plan = repairing([['lose-disks-in-turn', { count: 3 }]], { knobs: { founding }, clients: 1 });
    const { statistics, violation } = await runPlan(plan);
    t.strictSame([violation, statistics.repair.replacements], [null, 3]);
  });
}

t.test('an only copy returns with its disk', async (t) => {
  const plan = repairing([['lose-disk', { target: 'leader', loss: 'nothing', restartMs: 2 }]], SINGLE);
  const { statistics, violation } = await runPlan(plan);
  t.strictSame([violation, statistics.repair.unmounts, statistics.repair.replacements], [null, 1, 0]);
});

t.test('a rebuild does not wait for the timeout of a snapshot that was sent to its silent member', async (t) => {
  const plan = repairing([['lose-disks-in-turn', { count: 3 }]]);
  const { statistics, violation } = await runPlan(plan);
  t.strictSame([violation, statistics.repair.wipes], [null, 3]);
});

t.test('a new incarnation does not rebuild the children that it has copied itself in a split', async (t) => {
  const actions = [['lose-disks-in-split', { steps: 1, count: 1 }], 'split'] as const;
  const plan = repairing(actions, { ...semisyncReading('strong'), clients: 0, everyMs: 1 });
  const rebuilt = new Set<string>();
  const observer: Observer = {
    onMessage: (_process, group, { type }) => type === 'rebuildRequest' && rebuilt.add(group),
  };
  const { statistics, violation } = await runPlan(plan, { observers: [observer] });
  t.strictSame([violation, statistics.splits, [...rebuilt].sort()], [null, 1, ['default/0', '~system/0']]);
});

t.test('a replica whose system group has a damaged table becomes a new incarnation', async (t) => {
  const damage = { target: 'follower', file: 'table', how: 'flip', restartAfterMs: 0, isOfSystem: true };
  const placed = { regions: 1, partitions: 4, copies: 3, perRegion: false };
  const { statistics, violation } = await runPlan(
    repairing([['damage', damage]], { placed, clients: 0, livenessMs: 2000 }),
  );
  t.strictSame([violation, statistics.repair.replacements], [null, 1]);
});

for (const setting of [{ engine: 'raft' as const }, { ...semisyncReading('strong'), clients: 2 }]) {
  t.test(`a ${setting.engine} group of two is rebuilt from its survivor`, async (t) => {
    const loss = ['lose-disk', { target: 'leader', loss: 'nothing', restartMs: 2 }] as const;
    const { statistics, violation } = await runPlan(repairing([loss], { ...setting, ...PAIR }));
    t.strictSame([violation, statistics.repair.wipes], [null, 1]);
  });
}

const WRITERS = {
  keys: 60,
  mix: { put: 8, get: 0, append: 0, cas: 1, delete: 1, increment: 0 },
  operations: 40,
  paddingBytes: 400,
  thinkMeanMs: 8,
  timeoutMs: 1500,
  retry: 0,
};

for (const [setting, target] of [
  ...(IS_LONG ? [[{ engine: 'raft' }, 'leader']] : []), // Needs the most worlds.
  [{ engine: 'raft' }, 'follower'],
  [semisyncReading('strong'), 'leader'],
] as readonly (readonly [Setting, string])[]) {
  t.test(`writes that meet the damage at a ${setting.engine} ${target} get their results`, async (t) => {
    const damage = { target, file: 'table', how: 'scatter', restartAfterMs: 600_000, isOfSystem: false };
    const knobs = { cacheBytes: 0, scrubRateBytes: 20_000 };
    const client = { ...setting.client, ...WRITERS };
    let replays = 0;
    const observer: Observer = { onMessage: (_process, _group, { type }) => type === 'replayResponse' && replays++ };
    // In most worlds the scrubber or a compaction finds the damage first.
    for (let seed = 1; seed <= 60; seed++) {
      const plan = repairing([['damage', damage]], { ...setting, seed, knobs, client, clients: 6, everyMs: 1200 });
      const nemeses = plan.nemeses.map((each) => ({ ...each, seed, atMs: 150 }));
      const { statistics, violation } = await runPlan({ ...plan, nemeses }, { observers: [observer] });
      t.strictSame([violation, statistics.clients.unknown], [null, 0], `seed ${seed}`);
      if (replays > 0) break;
    }
    t.ok(replays > 0, 'a peer has supplied results');
  });
}

t.test('the survivor of two is elected although the damaged copy had a longer log', async (t) => {
  const { statistics, violation } = await runPlan(DAMAGED_PAIR);
  t.strictSame([violation, statistics.repair.groupsSetAside], [null, 1]);
});

t.test('one sound semisync copy is promoted with the floors of two damaged ones', async (t) => {
  const setting = { ...semisyncReading('strong'), clients: 2, livenessMs: 5000 };
  const { statistics, violation } = await runPlan(repairing([['damage-two-copies', { how: 'flip' }]], setting));
  t.strictSame([violation, statistics.repair.groupsSetAside], [null, 2]);
});

t.test('a rebuilt semisync member that loses its manifest is rebuilt again, although its log is whole', async (t) => {
  const loss = ['lose-disks-in-turn', { count: 3 }] as const;
  const damage = { target: 'follower', file: 'manifest', how: 'delete', restartAfterMs: 0, isOfSystem: false };
  const setting = { ...semisyncReading('strong'), clients: 0, everyMs: 4000, livenessMs: 5000 };
  const knobs = { ...setting.knobs, retainBytes: 1_000_000 };
  const { statistics, violation } = await runPlan(repairing([loss, ['damage', damage]], { ...setting, knobs }));
  t.strictSame([violation, statistics.repair.wipes, statistics.repair.groupsSetAside], [null, 3, 1]);
});

t.test('a disk that is brought back to restore the majority does not commit its own retirement', async (t) => {
  const plan = repairing([['lose-majority', { target: 'leader', durationMs: 3000 }]], { clients: 0 });
  const { statistics, violation } = await runPlan(plan);
  t.strictSame([violation, statistics.repair.outages, statistics.repair.replacements], [null, 1, 1]);
});

const FIVE = { ...semisyncReading('strong'), replicas: 5, clients: 1, livenessMs: 5000 };

for (const [target, isKept] of [
  ['leader', true],
  ['follower', false],
] as const) {
  t.test(
    `with a write quorum of 1 in 5 and a member down, a ${target} is ${isKept ? 'kept' : 'replaced'}`,
    async (t) => {
      const outage = ['crash', { target: 'follower', restartMs: 1500 }] as const;
      const loss = ['lose-disk', { target, loss: 'nothing', restartMs: 2 }] as const;
      const plan = repairing([outage, loss], { ...FIVE, everyMs: 100, safetyMs: 2500 });
      // Repair begins only once all members have raised the feature level.
      const nemeses = plan.nemeses.map((each) => ({ ...each, atMs: each.atMs + 600 }));
      const down = new Set<string>();
      let downAtRetirement: number | undefined;
      const observer: Observer = {
        onCrashed: ({ id }) => down.add(id),
        onStarted: ({ id }) => down.delete(id),
        onRepair: ({ repair }) => repair.incarnations.epoch > 0 && (downAtRetirement ??= down.size),
      };
      const { violation } = await runPlan({ ...plan, nemeses }, { observers: [observer] });
      t.strictSame([violation, downAtRetirement], [null, isKept ? 0 : 1]);
    },
  );
}
