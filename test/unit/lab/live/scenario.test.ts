import t from 'tap';
import { KvorumError } from '../../../../src/base/errors/error.js';
import { shipped } from '../../../../src/cli/shipped.js';
import type { ClusterDocument } from '../../../../src/lab/live/documents.js';
import { History, LabClock } from '../../../../src/lab/live/history.js';
import { retry } from '../../../../src/lab/live/retry.js';
import { checkScenario, ScenarioRun, type Stage } from '../../../../src/lab/live/scenario-run.js';
import { replayOf, scenarioOf, ShippedScenarios, timelineOf, type Action } from '../../../../src/lab/live/scenario.js';
import { Timeline } from '../../../../src/lab/live/timeline.js';
import { exactly } from '../../../fixtures/patterns.js';

function clusterOf(regions: Readonly<Record<string, string>>): ClusterDocument {
  const replicas = Object.entries(regions).map(([name, region]) => ({
    name,
    id: name,
    region,
    state: 'running',
    clock_offset_ms: 0,
  }));
  const leaders = { raft: replicas[0]?.name, semisync: replicas[1]?.name };
  return { replicas, links: [], leaders, write_quorum: 2 } as unknown as ClusterDocument;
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
  await t.rejects(timelineOf({ faults: [] }), { code: exactly('bad_request') });
  await t.rejects(timelineOf({ faults: [{ at_ms: -1, fault: 'heal' }] }), { message: /faults\/0\/at_ms must be >= 0/ });
});

t.test('a run fails at the first expectation that is not met', async (t) => {
  const put = { put: 'k', value: 'v', in: 'raft', at: 'a' } as const;
  const get = { get: 'k', in: 'raft', at: 'b' } as const;
  for (const [actions, text] of [
    [[{ ...put, fails: true }], /a answered the request for k, which was to fail/],
    [[{ ...get, meanwhile: 'heal' }], /without waiting for: heal/],
    [[put, get, { verdict: 'linearizable', in: 'raft' }], /not linearizable: unwritten value/],
    [[{ ...put, slower_than: 'k' }], /; the fastest took (.+), and that of k \1$/],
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

t.test('refused repetitions do not hide an attempt that may have taken effect', async (t) => {
  const errors = [new KvorumError('outcome_unknown')];
  let nowMs = 0;
  t.capture(performance, 'now', () => (nowMs += 600));
  const attempt = (): Promise<never> => Promise.reject(errors.shift() ?? new KvorumError('not_enough_replicas'));
  await t.rejects(retry(attempt, 1000, new AbortController().signal), { code: exactly('outcome_unknown') });
});

t.test('the proof of two overlapping writes says that they had ended', async (t) => {
  const history = new History('lww', new LabClock());
  const call = (kind: 'put' | 'get', value: string): (() => unknown) => {
    const complete = history.invoke({ client: `${kind} ${value}`, replica: 'a', kind, key: 'k', value });
    return () => complete('ok', value);
  };
  for (const end of [call('put', 'x'), call('put', 'y')]) end();
  for (const value of ['y', 'x']) call('get', value)();
  t.strictSame(history.check()[0]?.sentences.slice(0, 2), [
    '[4] read "x", although [3] had already read "y".',
    'The writes [1] and [2] had ended before [3] began, so the key could not change back.',
  ]);
});

t.test('a recording begins with the faults in force, and goes on after a replayed one', async (t) => {
  const timeline = new Timeline(new LabClock());
  const replicas = THREE.replicas.map((each) =>
    each.name === 'c' ? { ...each, state: 'killed' as const, clock_offset_ms: -2000 } : each,
  );
  const links = [{ between: ['a', 'b'], cut: true, delay_ms: 5, loss_percent: 0 }] as const;
  timeline.addFault('repair', 7000, { ...THREE, replicas, links });
  const saved = timeline.save();
  t.strictSame(saved.setup.slice(3), ['partition a b', 'delay a b 5ms', 'clock c -2s', 'kill c']);
  timeline.load(saved);
  timeline.addReplayedFault('repair', 8000);
  timeline.addFault('kill a', 90_000, THREE);
  t.strictSame(timeline.save(), { ...saved, faults: [...saved.faults, { at_ms: 2000, fault: 'kill a' }] });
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
  const run = new ScenarioRun(1, replayOf({ ...saved, faults }), { ...stage, apply }, 0);
  await run.ended;
  t.equal(run.document().state, 'stopped');
  t.strictSame(applied, ['repair', ...saved.setup, 'kill a']);
});
