import t from 'tap';
import { replicaId, type ReplicaId } from '../../../../../src/base/brand.js';
import type { Clock } from '../../../../../src/base/clock.js';
import { silentLogger } from '../../../../../src/base/logger.js';
import { ClusterTime, DELETE_AFTER_MS, FOLLOW_MS } from '../../../../../src/replica/groups/leaderless/cluster-time.js';

const START_MS = Date.UTC(2026, 0, 1);
const HOUR_MS = 3_600_000;
const MINUTE_MS = 60_000;

/** Replicas that send each other their clocks every second, each with a monotonic clock that began at another time. */
class Clocks {
  readonly ids: readonly ReplicaId[];
  readonly wrong = new Map<string, number>();
  readonly silent = new Set<string>();
  /** For how long a machine did not run, by now. */
  readonly stoodMs = new Map<string, number>();
  readonly logged: string[] = [];
  readonly times = new Map<ReplicaId, ClusterTime>();
  nowMs = START_MS;

  constructor(count: number) {
    this.ids = Array.from({ length: count }, (_, at) => replicaId(`n${at + 1}`));
    for (const id of this.ids) this.restart(id);
  }

  clockOf(id: ReplicaId): Clock {
    const bootMs = this.nowMs - 1000 * (1 + this.ids.indexOf(id));
    return {
      monotonicMs: () => this.nowMs - bootMs - (this.stoodMs.get(id) ?? 0),
      wallMs: () => this.nowMs + (this.wrong.get(id) ?? 0),
    };
  }

  restart(name: string): void {
    const id = replicaId(name);
    const log = (event: string, fields: unknown): void =>
      void this.logged.push(`${id} ${event} ${JSON.stringify(fields)}`);
    const time = new ClusterTime({
      self: id,
      clock: this.clockOf(id),
      logger: { ...silentLogger, warn: log, info: log },
    });
    time.onMembers(this.ids);
    this.times.set(id, time);
  }

  /** Time passes for the others only. */
  suspend(name: string, ms: number): void {
    const machine = this.times.get(replicaId(name)) as ClusterTime;
    this.times.delete(replicaId(name));
    this.run(ms);
    this.stoodMs.set(name, ms);
    this.times.set(replicaId(name), machine);
  }

  of(name: string): ClusterTime {
    return this.times.get(replicaId(name)) as ClusterTime;
  }

  run(ms: number): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      this.nowMs += Math.min(1000, endMs - this.nowMs);
      for (const [id, time] of this.times) {
        time.check();
        for (const [from, other] of this.times) {
          if (from === id || this.silent.has(from) || this.silent.has(id)) continue;
          time.observe(from, this.nowMs + (this.wrong.get(from) ?? 0), other.agreedMs());
        }
      }
    }
  }

  /** By how much each replica's time is wrong. */
  get errors(): readonly number[] {
    return [...this.times.values()].map((time) => time.nowMs() - this.nowMs);
  }
}

t.test('one clock of three changes no time to live, whatever it does', (t) => {
  for (const wrongMs of [HOUR_MS, -HOUR_MS, 20 * MINUTE_MS, -20 * MINUTE_MS, 365 * 24 * HOUR_MS]) {
    const clocks = new Clocks(3);
    clocks.run(10_000);
    clocks.wrong.set('n3', wrongMs);
    clocks.run(500);
    t.strictSame(clocks.errors, [0, 0, 0], `at once, ${wrongMs}`);
    clocks.run(HOUR_MS);
    t.strictSame(clocks.errors, [0, 0, 0], `for an hour, ${wrongMs}`);
    t.equal(clocks.of('n3').expiryMs(600_000), clocks.nowMs + 600_000, 'what it writes expires when it is to');
    clocks.restart('n3');
    clocks.run(2000);
    t.strictSame(clocks.errors, [0, 0, 0], `after its restart, ${wrongMs}`);
    clocks.wrong.delete('n3');
    clocks.run(10_000);
    t.strictSame(clocks.errors, [0, 0, 0], `right again, ${wrongMs}`);
  }
  t.end();
});

t.test('a replica that starts with a clock some seconds ahead does not pause its time there', (t) => {
  const clocks = new Clocks(3);
  clocks.wrong.set('n3', 4500);
  clocks.restart('n3');
  t.strictSame(clocks.errors, [0, 0, 4500], 'it knows only its own clock');
  clocks.run(100);
  t.strictSame(clocks.errors, [0, 0, 0]);
  t.end();
});

t.test('two wrong clocks of five do not outvote members that were last heard before a restart', (t) => {
  for (const wrongMs of [HOUR_MS, -HOUR_MS]) {
    const clocks = new Clocks(5);
    clocks.run(10_000);
    for (const id of ['n1', 'n2']) clocks.wrong.set(id, wrongMs);
    for (const id of ['n4', 'n5']) clocks.silent.add(id);
    clocks.restart('n3');
    clocks.run(10_000);
    t.equal(clocks.of('n3').expiryMs(1000), clocks.nowMs + 1000);
    const seen = new Set<number>();
    for (let ms = 0; ms < 3 * FOLLOW_MS; ms += 1000) {
      clocks.run(1000);
      for (const errorMs of clocks.errors) seen.add(errorMs);
    }
    t.strictSame([...seen], [0]);
    clocks.wrong.set('n3', wrongMs);
    clocks.run(2 * FOLLOW_MS);
    t.strictSame(clocks.errors.slice(0, 3), [wrongMs, wrongMs, wrongMs], 'three of five are followed');
  }
  t.end();
});

t.test('a replica that is cut off keeps the time that all agreed on', (t) => {
  const clocks = new Clocks(3);
  clocks.run(10_000);
  clocks.silent.add('n3');
  clocks.wrong.set('n3', HOUR_MS);
  clocks.run(HOUR_MS);
  t.strictSame(clocks.errors, [0, 0, 0]);
  t.end();
});

t.test('of two clocks that agreed, the one that jumps is not followed', (t) => {
  for (const wrongMs of [2 * HOUR_MS, -2 * HOUR_MS]) {
    const clocks = new Clocks(2);
    clocks.run(10_000);
    clocks.wrong.set('n2', wrongMs);
    clocks.run(MINUTE_MS);
    t.strictSame(clocks.errors, [0, 0]);
    t.equal(clocks.of('n2').expiryMs(1000), clocks.nowMs + 1000);
    clocks.restart('n2');
    clocks.run(2000);
    t.strictSame(clocks.errors, [0, 0], 'nor after its restart');
    t.equal(clocks.of('n2').expiryMs(1000), clocks.nowMs + 1000);
    clocks.wrong.set('n1', wrongMs);
    clocks.run(FOLLOW_MS - 5000);
    t.strictSame(clocks.errors, [0, 0], 'both are not followed at once');
    clocks.run(10_000);
    t.strictSame(clocks.errors, [wrongMs, wrongMs], 'but after a while');
  }
  t.end();
});

t.test('of two clocks that never agreed, values live too long rather than too short', (t) => {
  const clocks = new Clocks(2);
  clocks.wrong.set('n2', -20 * MINUTE_MS);
  clocks.run(10_000);
  t.strictSame(clocks.errors, [-20 * MINUTE_MS, -20 * MINUTE_MS], 'hidden by the earlier one');
  for (const id of clocks.ids) t.equal(clocks.of(id).expiryMs(1000), clocks.nowMs + 1000, 'given by the later one');
  t.end();
});

t.test('nothing is deleted by a time that came from nowhere', (t) => {
  const clocks = new Clocks(1);
  const startMs = clocks.nowMs;
  const time = clocks.of('n1');
  clocks.run(DELETE_AFTER_MS - 1000);
  t.strictSame(
    time.deletable(),
    { fromMs: startMs, toMs: clocks.nowMs },
    'what had expired before the start stays for a while',
  );
  clocks.run(2000);
  t.strictSame(time.deletable(), { fromMs: 0, toMs: clocks.nowMs });
  clocks.wrong.set('n1', HOUR_MS);
  clocks.run(FOLLOW_MS - 1000);
  t.equal(time.nowMs(), clocks.nowMs, 'a jump changes nothing at first');
  clocks.run(DELETE_AFTER_MS / 2);
  t.equal(time.nowMs(), clocks.nowMs + HOUR_MS, 'then a clock alone is followed by reads');
  t.strictSame(time.deletable(), { fromMs: 0, toMs: clocks.nowMs }, 'and deletes nothing');
  clocks.wrong.delete('n1');
  clocks.run(FOLLOW_MS + 1000);
  t.equal(time.nowMs(), clocks.nowMs, 'what it hid is there again');
  clocks.wrong.set('n1', HOUR_MS);
  clocks.run(3 * DELETE_AFTER_MS);
  t.equal(time.deletable().toMs, clocks.nowMs + HOUR_MS, 'a clock that stays there is right');
  clocks.restart('n1');
  clocks.run(1000);
  const wrongStartMs = clocks.nowMs + HOUR_MS - 1000;
  t.strictSame(time.deletable().fromMs, 0);
  t.strictSame(
    clocks.of('n1').deletable().fromMs,
    wrongStartMs,
    'started with a wrong clock, it deletes nothing that was there',
  );
  t.end();
});

t.test('a machine that was suspended takes the time from the others', (t) => {
  const clocks = new Clocks(3);
  clocks.run(10_000);
  clocks.suspend('n3', HOUR_MS);
  clocks.run(4000);
  t.strictSame(clocks.errors, [0, 0, 0]);
  t.end();
});

t.test('small corrections do not bring expired values back', (t) => {
  const clocks = new Clocks(1);
  const time = clocks.of('n1');
  const beforeMs = time.nowMs();
  clocks.wrong.set('n1', -1500);
  clocks.run(1000);
  t.equal(time.nowMs(), beforeMs);
  clocks.run(5000);
  t.equal(time.nowMs(), clocks.nowMs - 1500);
  t.end();
});

t.test('a clock that differs is reported once by every replica, and once when it is right again', (t) => {
  const clocks = new Clocks(3);
  clocks.run(10_000);
  clocks.wrong.set('n2', HOUR_MS);
  clocks.run(MINUTE_MS);
  const expected = clocks.ids.map((id) => `${id} clock_differs {"peer":"n2","aheadMs":${HOUR_MS}}`);
  t.strictSame(clocks.logged.splice(0).sort(), expected);
  t.strictSame(
    [...clocks.of('n1').ahead()],
    [
      ['n1', 0],
      ['n2', HOUR_MS],
      ['n3', 0],
    ],
  );
  clocks.wrong.delete('n2');
  clocks.run(MINUTE_MS);
  t.strictSame(
    clocks.logged.sort(),
    clocks.ids.map((id) => `${id} clock_agrees {"peer":"n2","aheadMs":0}`),
  );
  t.end();
});
