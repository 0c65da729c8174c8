import t from 'tap';
import { TurnAllowance } from '../../../src/replica/groups/execution/turn-allowance.js';
import { EXECUTED, TimeShare } from '../../../src/replica/time-share.js';

/** A share on a clock that only requests and `pass` move. */
function world(cpuMs?: () => number) {
  let nowMs = 0;
  let turns: (() => void)[] = [];
  const timers = new Set<{ readonly atMs: number; readonly task: () => void }>();
  const ran: string[] = [];
  const share = new TimeShare({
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
  t.same(ran, ['a@0', 'b@15']);
  turn();
  t.same(ran.slice(2), ['c@30', 'd@45']);
});

t.test('after a slow request, other kinds go first, and kinds that were slow take turns', async (t) => {
  const { ask, drain, ran } = world();
  for (const kind of ['a', 'a', 'a']) ask(kind, 4000);
  ask('fast', 0);
  ask(EXECUTED, 4000);
  ask(EXECUTED, 4000);
  drain();
  t.same(ran, ['a@0', 'fast@4250', 'executed@4250', 'a@9000', 'executed@13750', 'a@18500']);
});

t.test('one read that has waited passes a spent share', async (t) => {
  const { ask, share } = world();
  ask('local', 100);
  t.same([share.admits('round'), share.admits('round', true), share.admits('round', true)], [false, true, false]);
});

t.test('a request that has only waited for a processor causes no pause', async (t) => {
  let cpuMs = 0;
  const { ask, share } = world(() => (cpuMs += 5));
  ask(EXECUTED, 60);
  ask(EXECUTED, 400);
  t.same([share.admits(EXECUTED), share.slowMs], [true, 0]);
});

t.test('nothing is scheduled on a clock that stands still', async (t) => {
  const { ask, ran, scheduled } = world();
  for (let count = 0; count < 100; count++) ask('a', 0);
  t.same([ran.length, scheduled()], [100, 0]);
});

t.test('a turn grows with the backlog, by bounded processor time', async (t) => {
  /** The commands of 1 ms that one turn runs with a share of a core. */
  const commandsOf = (waitedMs: number, slowdown: number): number => {
    let count = 0;
    const clock = { monotonicMs: () => count * slowdown, wallMs: () => 0, cpuMs: () => count };
    const allowance = new TurnAllowance(clock, -waitedMs);
    while (!allowance.isOver(++count * slowdown));
    return count;
  };
  t.same([commandsOf(0, 1), commandsOf(5000, 1)], [10, 90]);
  t.same([commandsOf(0, 20), commandsOf(400, 20), commandsOf(5000, 20), commandsOf(60_000, 100)], [1, 40, 50, 10]);
});
