import { EventEmitter } from 'node:events';
import t from 'tap';
import { AcceptHold } from '../../../src/base/accept-drain.js';

const HOLD_MS_MAX = 30;

/** An event loop on virtual time with one listener, and a turn of `turnMs` that is always due. */
class Loop {
  nowMs = 1000;
  queued = 0;
  /** The start time of each turn. */
  readonly turns: number[] = [];
  readonly #server = new EventEmitter();
  readonly #turnMs: number;
  #immediates: (() => void)[] = [];
  readonly drain = new AcceptHold(
    HOLD_MS_MAX,
    { monotonicMs: () => this.nowMs },
    (task) => void this.#immediates.push(task),
  );

  constructor(turnMs: number) {
    this.#turnMs = turnMs;
    this.drain.watch(this.#server);
    this.#schedule();
  }

  #schedule(): void {
    this.#immediates.push(() =>
      this.drain.run(() => {
        this.turns.push(this.nowMs);
        this.nowMs += this.#turnMs;
        this.#schedule();
      }),
    );
  }

  iterate(event = 'connection'): void {
    if (this.queued > 0) {
      this.queued--;
      this.nowMs += 0.1;
      this.#server.emit(event);
    }
    const due = this.#immediates;
    this.#immediates = [];
    for (const task of due) task();
  }
}

t.test('a queue of connections is emptied before the next turn', async (t) => {
  for (const event of ['connection', 'drop']) {
    const loop = new Loop(100);
    loop.queued = 200;
    while (loop.queued > 0) loop.iterate(event);
    t.strictSame([loop.turns.length, loop.drain.isHolding], [0, true], event);
    loop.iterate();
    t.strictSame(
      [loop.turns.length, loop.drain.isHolding],
      [1, false],
      'the first iteration without a connection ends it',
    );
  }
});

t.test('a flood of connections leaves turns half of the time, and delays none for long', async (t) => {
  for (const turnMs of [1, 10, 100]) {
    const loop = new Loop(turnMs);
    loop.queued = Infinity;
    while (loop.nowMs < 11_000) loop.iterate();
    const waits = loop.turns.slice(1).map((startMs, at) => startMs - (loop.turns[at] ?? 0) - turnMs);
    t.ok(Math.max(...waits) < HOLD_MS_MAX + 1, `turns of ${turnMs} ms`);
    t.ok(loop.turns.length * turnMs > 4000, `${loop.turns.length} turns`);
  }
});

t.test('held tasks keep their order, and without a drain nothing is held', async (t) => {
  const loop = new Loop(1);
  const ran: number[] = [];
  loop.drain.run(() => ran.push(0));
  loop.queued = 1;
  loop.iterate();
  for (const number of [1, 2, 3]) loop.drain.run(() => ran.push(number));
  t.strictSame(ran, [0]);
  loop.iterate();
  t.strictSame(ran, [0, 1, 2, 3]);
});
