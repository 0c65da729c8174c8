import t from 'tap';
import { beginTurn, EXECUTED, FairShare } from '../../../src/replica/fair-share.js';

/** A share on a clock that only requests and `pass` move. */
function world(cpuMs?: () => number) {
  let nowMs = 0;
  let turns: (() => void)[] = [];
  const timers = new Set<{ readonly atMs: number; readonly task: () => void }>();
  const ran: string[] = [];
  const share = new FairShare({
    clock: { monotonicMs: () => nowMs, ...(cpuMs && { cpuMs }) },
    scheduler: {
      nextTurn: (task) => void turns.push(task),
      after: (delayMs, task) => {
        const timer = { atMs: nowMs + delayMs, task };
        timers.add(timer);
        return () => void timers.delete(timer);
      },
    },
    commandTimeMs: 30_000,
    keepAlive: () => undefined,
  });
  const ask = (kind: string, ms: number): void => {
    if (!share.admits(kind)) return share.wait(kind, () => ask(kind, ms));
    ran.push(`${kind}@${nowMs}`);
    share.run(kind, () => (nowMs += ms));
  };
  const turn = (): void => {
    const due = turns;
    turns = [];
    for (const task of due) task();
  };
  const drain = (): void => {
    for (turn(); turns.length + timers.size > 0; turn()) {
      for (const timer of turns.length === 0 ? [...timers] : []) {
        timers.delete(timer);
        nowMs = Math.max(nowMs, timer.atMs);
        timer.task();
      }
    }
  };
  return { ask, drain, ran, share, turn, scheduled: () => turns.length + timers.size };
}

t.test('heavy reads are spread over iterations, in order', async (t) => {
  const { ask, ran, turn } = world();
  for (const kind of 'abcde') ask(kind, 15);
  t.strictSame(ran, ['a@0', 'b@15']);
  turn();
  t.strictSame(ran.slice(2), ['c@30', 'd@45']);
});

t.test('after a slow request, other kinds go first, and kinds that were slow take turns', async (t) => {
  const { ask, drain, ran } = world();
  for (const kind of ['a', 'a', 'a']) ask(kind, 4000);
  ask('fast', 0);
  ask(EXECUTED, 4000);
  ask(EXECUTED, 4000);
  drain();
  t.strictSame(ran, ['a@0', 'fast@4250', 'executed@4250', 'a@9000', 'executed@13750', 'a@18500']);
});

t.test('one read that has waited passes a spent share', async (t) => {
  const { ask, share } = world();
  ask('local', 100);
  t.strictSame([share.admits('round'), share.admits('round', true), share.admits('round', true)], [false, true, false]);
});

t.test('a request that has only waited for a processor causes no pause', async (t) => {
  let cpuMs = 0;
  const { ask, share } = world(() => (cpuMs += 5));
  ask(EXECUTED, 60);
  ask(EXECUTED, 400);
  t.strictSame([share.admits(EXECUTED), share.slowMs], [true, 0]);
});

t.test('nothing is scheduled on a clock that stands still', async (t) => {
  const { ask, ran, scheduled } = world();
  for (let count = 0; count < 100; count++) ask('a', 0);
  t.strictSame([ran.length, scheduled()], [100, 0]);
});

t.test('a turn grows with the backlog, by bounded processor time', async (t) => {
  /** The commands of 1 ms that one turn runs with a share of a core. */
  const commandsOf = (waitedMs: number, slowdown: number): number => {
    let count = 0;
    const clock = { monotonicMs: () => count * slowdown, wallMs: () => 0, cpuMs: () => count };
    const isTurnOver = beginTurn(clock, -waitedMs);
    while (!isTurnOver(++count * slowdown));
    return count;
  };
  t.strictSame([commandsOf(0, 1), commandsOf(5000, 1)], [10, 90]);
  t.strictSame(
    [commandsOf(0, 20), commandsOf(400, 20), commandsOf(5000, 20), commandsOf(60_000, 100)],
    [1, 40, 50, 10],
  );
});

t.test('kinds get equal time, however many requests each has queued', async (t) => {
  const { ask, drain, ran } = world();
  for (let count = 0; count < 4; count++) ask('long', 30);
  for (let count = 0; count < 6; count++) ask('short', 10);
  drain();
  t.equal(ran.map(([first]) => first).join(''), 'llssslsssl');
});

t.test('the requests of one kind resume in their order, and each once', async (t) => {
  const { ask, drain, share } = world();
  const resumed: number[] = [];
  const callbacks = [0, 1, 2].map((at) => () => void resumed.push(at));
  ask('a', 4000);
  for (const resume of [...callbacks, ...callbacks]) share.wait('a', resume);
  drain();
  t.strictSame(resumed, [0, 1, 2]);
});

t.test("readers' transactions enter one at a time, and wait without a timer", async (t) => {
  const { ask, scheduled, share, turn } = world();
  const entered: string[] = [];
  const enter = (name: string): void => void (share.enterAsReader(() => enter(name)) && entered.push(name));
  for (const name of 'abc') enter(name);
  ask('read', 30);
  turn();
  t.strictSame([entered, scheduled()], [['a'], 0]);
  share.leaveAsReader();
  t.strictSame(entered, ['a', 'b']);
  share.leaveAsReader();
  t.strictSame(entered, ['a', 'b', 'c']);
});

const UNLIMITED = 10_000;

function sizeOf(share: FairShare, nowMs: number): number {
  let pending = 0;
  while (pending < UNLIMITED && share.admitsPipelined(pending, nowMs)) pending++;
  return pending;
}

t.test('the window holds 100 ms of commands, and at least five', async (t) => {
  const sizes = [0, 0.125, 10, 200].map((elapsedMs) => {
    const { share } = world();
    share.onExecuted(elapsedMs, 0);
    return sizeOf(share, 0);
  });
  t.strictSame(sizes, [UNLIMITED, 800, 10, 5]);
});

t.test('the window reopens when commands become fast', async (t) => {
  const { share } = world();
  for (let n = 0; n < 10_000; n++) share.onExecuted(20, 0);
  for (let n = 0; n < 500; n++) share.onExecuted(0.1, 0);
  t.ok(sizeOf(share, 0) > 900);
});

t.test('a replica that executes nothing, such as a former leader, has no window', async (t) => {
  const { share } = world();
  t.equal(sizeOf(share, 0), UNLIMITED);
  share.onExecuted(20, 0);
  t.equal(sizeOf(share, 6000), UNLIMITED);
  share.onExecuted(1, 6000);
  t.equal(sizeOf(share, 6000), 100, 'old samples are discarded');
});
