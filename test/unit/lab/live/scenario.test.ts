import t from 'tap';
import { KvorumError } from '../../../../src/base/errors/error.js';
import { shipped } from '../../../../src/cli/shipped.js';
import type { ClusterDocument } from '../../../../src/lab/live/documents.js';
import { LabClock } from '../../../../src/lab/live/history.js';
import { checkScenario, ScenarioRun, type Stage } from '../../../../src/lab/live/scenario-run.js';
import { replayOf, scenarioOf, ShippedScenarios, type Action } from '../../../../src/lab/live/scenario.js';
import { Timeline } from '../../../../src/lab/live/timeline.js';
import { exactly } from '../../../fixtures/patterns.js';

function clusterOf(regions: Readonly<Record<string, string>>): ClusterDocument {
  const replicas = Object.entries(regions).map(([name, region]) => ({ name, id: name, region, state: 'running' }));
  const leaders = { raft: replicas[0]?.name, semisync: replicas[1]?.name };
  return { replicas, leaders, write_quorum: 2 } as unknown as ClusterDocument;
}

const THREE = clusterOf({ a: 'x', b: 'x', c: 'y' });

/** A stage on which every write succeeds and every read returns "other". */
function stageOf(applied: string[]): Stage {
  return {
    clock: new LabClock(),
    send: async () => ({ body: { value: 'other' }, error: null, session: null }),
    cluster: () => THREE,
    apply: async (fault) => (applied.push(fault), fault),
    clear: () => undefined,
  };
}

t.test('the shipped scenarios are valid, and follow the names of another topology where they can', async (t) => {
  const builtIn = clusterOf({ n1: 'eu', n2: 'eu', n3: 'us', n4: 'us', n5: 'ap' });
  for (const [cluster, count] of [
    [builtIn, 10],
    [THREE, 7],
  ] as const) {
    const scenarios = new ShippedScenarios(shipped('lab/scenarios'), cluster.replicas);
    const available = scenarios.summaries.filter(({ unavailable }) => unavailable === null);
    t.equal(available.length, count);
    for (const { name } of available) checkScenario(await scenarios.named(name), cluster);
  }
  const scenarios = new ShippedScenarios(shipped('lab/scenarios'), THREE.replicas);
  t.matchStrict((await scenarios.named('leader-dies')).steps[1], {
    expect: /^a is killed/,
    actions: [{ do: exactly('kill a') }],
  });
  const regional = await scenarios.named('region-lost');
  t.throws(() => checkScenario(regional, THREE), { message: /needs the regions eu \(2\)/ });
  t.throws(() => scenarios.named('../topology'), { message: /use leader-dies, / });
});

t.test('a wrong scenario or timeline is refused before it begins', async (t) => {
  const withAction = (action: object): object => ({ title: 'x', steps: [{ expect: 'x', actions: [action] }] });
  for (const [value, message] of [
    [null, /scenario must be object/],
    [{ title: 'x' }, /required property 'steps'/],
    [withAction({ kill: 'a' }), /needs one of do, put/],
    [withAction({ put: 'k', value: 1, in: 'raft', at: 'a' }), /steps\/0\/actions\/0\/value must be string/],
    [withAction({ get: 'k', in: 'paxos', at: 'a' }), /: raft, semisync, causal, lww, siblings/],
    [withAction({ get: 'k', in: 'raft', at: 'a', return: 'v' }), /additional properties: return/],
    [withAction({ put: 'k', value: 'v', in: 'raft', at: 'a', times: 1e6 }), /must be <= 100/],
  ] as const) {
    await t.rejects(scenarioOf(value), { code: exactly('bad_request'), message });
  }
  for (const action of [{ do: 'kill d' }, { get: 'k', in: 'raft', at: 'd' }]) {
    const scenario = await scenarioOf(withAction(action));
    t.throws(() => checkScenario(scenario, THREE), { code: exactly('unknown_replica') });
  }
  await t.rejects(replayOf({ faults: [] }), { code: exactly('bad_request') });
  await t.rejects(replayOf({ faults: [{ at_ms: -1, fault: 'heal' }] }), { message: /faults\/0\/at_ms must be >= 0/ });
});

t.test('a run fails at the first expectation that is not met', async (t) => {
  const put = { put: 'k', value: 'v', in: 'raft', at: 'a' } as const;
  const get = { get: 'k', in: 'raft', at: 'b' } as const;
  for (const [actions, text] of [
    [[{ ...put, fails: true }], /a answered the request for k, which was to fail/],
    [[{ ...get, meanwhile: 'heal' }], /without waiting for: heal/],
    [[put, get, { verdict: 'linearizable', in: 'raft' }], /not linearizable: unwritten value/],
    [[put, { verdict: 'linearizable', in: 'raft', finds: 'stale read' }], /finds no stale read/],
  ] as const satisfies readonly (readonly [readonly Action[], RegExp])[]) {
    const applied: string[] = [];
    const steps = [
      { expect: 'first', actions },
      { expect: 'second', actions: [{ do: 'kill a' }] },
    ];
    const run = new ScenarioRun(1, { title: 'x', steps }, stageOf(applied), 0);
    await run.ended;
    t.hasStrict(run.document(), { state: 'failed', steps: [{ state: 'failed' }, { state: 'waiting' }] });
    t.matchStrict(run.document().steps[0]?.observations.at(-1), { as_expected: false, text });
    t.strictSame(applied, ['repair']);
  }
});

t.test('a count repeats a refused increment, but not one that may have been applied', async (t) => {
  const errors = [new KvorumError('busy'), null, new KvorumError('outcome_unknown'), null];
  const send: Stage['send'] = async () => ({ body: { value: '1' }, error: errors.shift() ?? null, session: null });
  const steps = [{ expect: 'x', actions: [{ count: 'k', in: 'merge', at: 'a', times: 2 } as const] }];
  const run = new ScenarioRun(1, { title: 'x', steps }, { ...stageOf([]), send }, 0);
  await run.ended;
  t.strictSame([run.document().state, errors], ['failed', [null]]);
});

t.test('a saved timeline restores the leaders, keeps the intervals, and can be stopped', async (t) => {
  const timeline = new Timeline(new LabClock());
  timeline.addFault('kill a', 50_000, THREE);
  timeline.addFault('restart a', 3_650_000, clusterOf({ c: 'y' }));
  const saved = timeline.save();
  t.strictSame(saved, {
    setup: ['quorum 2', 'lead a raft', 'lead b semisync'],
    faults: [
      { at_ms: 1000, fault: 'kill a' },
      { at_ms: 3_601_000, fault: 'restart a' },
    ],
  });
  const applied: string[] = [];
  const stage = stageOf(applied);
  const apply: Stage['apply'] = (fault) => {
    if (fault === 'kill a') setImmediate(() => run.stop());
    return stage.apply(fault);
  };
  const faults = saved.faults.map(({ at_ms, fault }) => ({ at_ms: at_ms - 1000, fault }));
  const run = new ScenarioRun(1, await replayOf({ ...saved, faults }), { ...stage, apply }, 0);
  await run.ended;
  t.equal(run.document().state, 'stopped');
  t.strictSame(applied, ['repair', ...saved.setup, 'kill a']);
});
