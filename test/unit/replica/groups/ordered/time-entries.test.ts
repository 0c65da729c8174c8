import t from 'tap';
import { replicaId, type LogIndex } from '../../../../../src/base/brand.js';
import { silentLogger } from '../../../../../src/base/logger.js';
import type { ClockMessage } from '../../../../../src/engines/messages.js';
import { timeOf } from '../../../../../src/kv/batch-time.js';
import { BatchBuilder, KvStateMachine, type Operation } from '../../../../../src/state-machine/index.js';
import type { RememberedTime } from '../../../../../src/base/clock.js';
import { ClusterTime } from '../../../../../src/replica/groups/leaderless/cluster-time.js';
import { TimeEntries } from '../../../../../src/replica/groups/ordered/time-entries.js';
import { batchOf, bytes, MapBase } from '../../../kv/support.js';

const START_MS = Date.UTC(2026, 0, 1);
const HOUR_MS = 3_600_000;
const IDS = ['n1', 'n2', 'n3'].map(replicaId);
const [SELF] = IDS as [ReturnType<typeof replicaId>];

/** One member of a group of three, whose clocks are `wrong` by some time each. What it appends is applied when `apply` says so. */
class Bench {
  monotonicMs = 5000;
  wallMs = START_MS;
  leads = true;
  takes = true;
  appended = 0;
  readonly sent: ClockMessage[] = [];
  readonly log: Uint8Array[] = [];
  kv: KvStateMachine;
  time: TimeEntries;
  agreed: ClusterTime;

  hasAppliedLog = true;
  saved: RememberedTime | null = null;

  /** With `kv`, the replica has restarted: on the same boot of its machine with `remembered`, otherwise after a reboot. */
  constructor(kv?: KvStateMachine, remembered: RememberedTime | null = null) {
    this.kv = kv ?? KvStateMachine.open(new MapBase(), null);
    const clock = { monotonicMs: () => this.monotonicMs, wallMs: () => this.wallMs };
    const memory = { load: () => remembered, save: (time: RememberedTime) => void (this.saved = time) };
    this.agreed = new ClusterTime({ self: SELF, clock, logger: silentLogger, isNew: kv === undefined, memory });
    this.agreed.onMembers(IDS);
    this.time = new TimeEntries({
      self: SELF,
      clock,
      agreed: this.agreed,
      state: this,
      leads: () => this.leads,
      append: (payload) => this.append(payload),
      hasAppliedLog: () => this.hasAppliedLog,
      isStalled: () => false,
      tickGapMs: 2000,
      refusesRenewals: () => false,
      lastIndex: () => this.appended,
      peers: () => IDS,
      send: (message) => this.sent.push(message),
    });
  }

  get index(): LogIndex {
    return (this.appended - this.log.length) as LogIndex;
  }

  append(payload: Uint8Array): void {
    if (!this.takes) return;
    this.log.push(payload);
    this.appended++;
  }

  pass(ms: number): void {
    this.monotonicMs += ms;
    this.wallMs += ms;
  }

  /** Lets the time pass with ticks. */
  run(ms: number): void {
    for (let passed = 0; passed < ms; passed += 10) {
      this.pass(10);
      this.time.tick(this.monotonicMs);
    }
  }

  /** What the clocks of the others show, beside the right time. */
  hear(...wrongMs: readonly number[]): void {
    for (const [at, ms] of wrongMs.entries()) {
      const from = IDS[at + 1];
      if (from !== undefined) {
        this.time.onReport({ type: 'clockReport', from, to: SELF, wallMs: this.wallMs + ms, agreedMs: 0, asks: false });
      }
    }
  }

  write(...operations: readonly Operation[]): void {
    const builder = new BatchBuilder(true);
    builder.addCommand({ operations });
    this.time.stamp(builder.take(this.time.isUsed), (payload) => this.append(payload));
  }

  apply(): readonly number[] {
    const entries = this.log.splice(0);
    for (const payload of entries) this.kv.applyBatch(payload, null);
    return entries.map(timeOf);
  }
}

const short = { op: 'put', key: 'a', value: bytes('1'), ttlMs: 1000 } as const;

t.test('without a key that expires nothing is stamped or appended', async (t) => {
  const bench = new Bench();
  const payload = batchOf({ operations: [{ op: 'put', key: 'a', value: bytes('1') }] });
  bench.time.stamp(payload, (stamped) => t.equal(stamped, payload));
  bench.time.tick(bench.monotonicMs);
  t.notOk(bench.time.isBehind());
  t.strictSame(bench.log, []);
});

t.test('before a read the log learns that a key has expired, once', async (t) => {
  const bench = new Bench();
  bench.hear(0, 0);
  bench.write(short);
  t.strictSame(bench.apply(), [START_MS]);
  bench.pass(999);
  t.notOk(bench.time.isBehind());
  bench.pass(1);
  t.ok(bench.time.isBehind());
  t.ok(bench.time.isBehind(), 'until it is applied');
  t.strictSame(bench.apply(), [START_MS + 1000]);
  t.notOk(bench.time.isBehind());
  t.notOk(bench.kv.reader.has('a'));
});

t.test('a follower tells nothing, and leaves the time to the leader', async (t) => {
  const bench = new Bench();
  bench.hear(0, 0);
  bench.write(short);
  bench.apply();
  bench.leads = false;
  bench.time.forget();
  bench.pass(2000);
  t.notOk(bench.time.isBehind());
  bench.time.tick(bench.monotonicMs);
  t.strictSame(bench.log, []);
  bench.write({ op: 'put', key: 'b', value: bytes('1'), ttlMs: 1 });
  t.strictSame(bench.apply(), [0]);
  bench.leads = true;
  t.ok(bench.time.isBehind(), 'it leads now');
});

t.test('keys that nobody asks for are removed', async (t) => {
  const bench = new Bench();
  const many = Array.from({ length: 750 }, (_, at): Operation => ({ ...short, key: `k${at}` }));
  bench.write(...many);
  bench.apply();
  bench.pass(1000);
  let entries = 0;
  for (; bench.kv.hasExpired || entries === 0; entries++) {
    bench.pass(1);
    bench.time.tick(bench.monotonicMs);
    bench.time.tick(bench.monotonicMs);
    t.equal(bench.apply().length, 1, 'one at a time');
  }
  t.equal(entries, 3);
  bench.hear(0, 0);
  bench.run(3000);
  bench.pass(60_000);
  bench.sent.length = 0;
  bench.time.tick(bench.monotonicMs);
  t.strictSame([bench.log, bench.sent], [[], []], 'then the group is at rest');
});

t.test('members tell each other what their clocks show, once a second', async (t) => {
  const bench = new Bench();
  bench.write({ ...short, ttlMs: HOUR_MS });
  bench.apply();
  for (let ms = 0; ms < 3000; ms += 10) {
    bench.time.tick(bench.monotonicMs);
    bench.pass(10);
  }
  t.strictSame(
    bench.sent.map(({ to }) => to),
    ['n2', 'n3', 'n2', 'n3', 'n2', 'n3'],
  );
  t.matchStrict(bench.sent[0], { wallMs: START_MS, agreedMs: 0 });
});

t.test('one wrong clock expires nothing', async (t) => {
  const bench = new Bench();
  bench.hear(0, 0);
  bench.write({ ...short, ttlMs: 60_000 });
  bench.apply();
  bench.wallMs += HOUR_MS;
  bench.pass(1000);
  bench.agreed.check();
  t.notOk(bench.time.isBehind());
  t.equal(bench.time.nowMs(), START_MS + 1000);
});

/** A state with a key that lives for another two hours, and one for another minute, as a replica finds it when it starts. */
function stopped(): KvStateMachine {
  const bench = new Bench();
  bench.hear(0, 0);
  bench.write({ ...short, ttlMs: 60_000 }, { ...short, key: 'b', ttlMs: 2 * HOUR_MS });
  bench.apply();
  return bench.kv;
}

t.test(
  'when the whole cluster was down for an hour, an hour has passed, as soon as most clocks are known',
  async (t) => {
    const bench = new Bench(stopped());
    bench.wallMs += HOUR_MS;
    t.equal(bench.time.nowMs(), START_MS);
    bench.pass(100);
    t.equal(bench.time.nowMs(), START_MS + 100);
    bench.hear(0);
    t.equal(bench.time.nowMs(), START_MS + HOUR_MS + 100);
    t.ok(bench.time.isBehind());
    bench.apply();
    t.strictSame([bench.kv.reader.has('a'), bench.kv.reader.has('b')], [false, true]);
    const alone = new Bench(stopped());
    alone.wallMs += HOUR_MS;
    alone.pass(5000);
    alone.agreed.check();
    t.equal(alone.time.nowMs(), START_MS + HOUR_MS + 5000, 'a replica that hears of no other goes by its own clock');
  },
);

t.test('a group that is ahead of the clocks goes on, more slowly', async (t) => {
  const bench = new Bench(stopped());
  bench.wallMs -= HOUR_MS;
  bench.hear(0, 0);
  t.equal(bench.time.nowMs(), START_MS);
  for (let ms = 0; ms < 10_000; ms++) {
    bench.pass(1);
    bench.write({ ...short, key: 'c' });
  }
  t.equal(Math.round(((bench.apply().at(-1) ?? 0) - START_MS) / 10), 900);
  bench.pass(10 * HOUR_MS);
  t.equal(bench.time.nowMs(), bench.wallMs, 'until the clocks have caught up');
});

t.test('where the log takes nothing, what has expired is hidden all the same', async (t) => {
  const bench = new Bench();
  bench.write(short);
  bench.apply();
  bench.pass(1000);
  bench.takes = false;
  t.equal(bench.time.isBehind(), null);
  t.ok(bench.kv.reader.has('a'));
  t.notOk(bench.time.isBehindOrHides(), 'there is nothing to wait for');
  t.notOk(bench.kv.reader.has('a'));
  t.equal(bench.kv.reader.size, 1, 'it is counted until it is removed');
  t.equal(bench.kv.timeMs, START_MS);
});

t.test('the first command that needs the time waits until most clocks are known', async (t) => {
  const timed = (): Uint8Array => {
    const builder = new BatchBuilder(true);
    builder.addCommand({ operations: [short] });
    return builder.take();
  };
  const bench = new Bench();
  bench.wallMs += HOUR_MS;
  t.ok(bench.time.isReady(batchOf({ operations: [{ op: 'put', key: 'a', value: bytes('1') }] })));
  t.notOk(bench.time.isReady(timed()));
  t.notOk(bench.time.isReady(timed()));
  t.strictSame(
    bench.sent.map(({ asks, to }) => [to, asks]),
    [
      ['n2', true],
      ['n3', true],
    ],
  );
  bench.hear(-HOUR_MS, -HOUR_MS);
  t.ok(bench.time.isReady(timed()));
  bench.write(short);
  t.strictSame(bench.apply(), [START_MS], 'by the clocks of the others');
  const alone = new Bench();
  t.notOk(alone.time.isReady(timed()));
  alone.pass(500);
  t.ok(alone.time.isReady(timed()), 'a replica that hears of no other');
  alone.time.onReport({
    type: 'clockReport',
    from: replicaId('n2'),
    to: SELF,
    wallMs: START_MS,
    agreedMs: 0,
    asks: true,
  });
  t.hasStrict(alone.sent.at(-1), { to: 'n2', asks: false }, 'who asks is answered');
});

t.test('another leader whose clock differs a little goes on from the log', async (t) => {
  const bench = new Bench();
  bench.hear(0, 0);
  bench.write({ ...short, ttlMs: 10_000 });
  bench.apply();
  bench.time.onApplied();
  bench.wallMs += 1500;
  bench.hear(0, 0);
  t.equal(bench.time.nowMs(), START_MS);
  bench.pass(1000);
  t.equal(bench.time.nowMs(), START_MS + 1100, 'and comes nearer to the clocks');
  bench.pass(20_000);
  t.equal(bench.time.nowMs(), START_MS + 22_500);
});

t.test('a new leader that does not know the clocks asks for them at once, and again until it does', async (t) => {
  const asked = (bench: Bench) => bench.sent.splice(0).filter(({ asks }) => asks).length;
  const bench = new Bench(stopped());
  bench.leads = false;
  bench.time.forget();
  t.equal(asked(bench), 0, 'a follower');
  bench.leads = true;
  bench.time.forget();
  t.equal(asked(bench), 2);
  for (let ms = 0; ms < 300; ms += 10) {
    bench.pass(10);
    bench.time.tick(bench.monotonicMs);
  }
  t.equal(asked(bench), 6 + 2, 'beside the reports of every second');
  bench.hear(0);
  bench.pass(200);
  bench.time.tick(bench.monotonicMs);
  t.equal(asked(bench), 0);
  const alone = new Bench(stopped());
  alone.time.forget();
  alone.pass(5000);
  alone.sent.length = 0;
  alone.run(1000);
  t.equal(asked(alone), 2, 'it goes by its own clock then, and asks once a second');
});

t.test(
  'a batch that the log refuses has no effect on its time: reads do not wait for it, and do not show what has expired',
  async (t) => {
    const bench = new Bench();
    bench.hear(0, 0);
    bench.write(short);
    bench.apply();
    bench.pass(1000);
    bench.takes = false;
    bench.write({ ...short, key: 'b' });
    t.equal(bench.time.isBehind(), null);
    t.notOk(bench.time.isBehindOrHides());
    t.notOk(bench.kv.reader.has('a'));
    bench.takes = true;
    bench.write({ ...short, key: 'b' });
    t.equal(bench.time.isBehind(), true);
    t.strictSame(bench.apply(), [START_MS + 1000]);
  },
);

t.test('clocks are exchanged before any key expires, and again only when there is news', async (t) => {
  const bench = new Bench();
  const told = () => bench.sent.splice(0).map(({ asks, to }) => `${to}${asks ? '?' : ''}`);
  bench.run(10);
  t.strictSame(told(), ['n2?', 'n3?']);
  bench.hear(0, 0);
  bench.run(60_000);
  t.strictSame(told(), ['n2', 'n3', 'n2', 'n3'], 'then an idle cluster stays idle');
  bench.agreed.onPeerUp(replicaId('n3'));
  bench.run(60_000);
  t.strictSame(told(), ['n3', 'n3', 'n3'], 'a peer that has connected again');
  bench.wallMs -= 1000;
  bench.run(60_000);
  t.equal(told().length, 6, 'the own clock was set');
});

t.test('a slow clock that was one of two does not expire a key early when the third is back', async (t) => {
  const bench = new Bench();
  bench.hear(-HOUR_MS);
  bench.write({ ...short, ttlMs: 600_000 });
  t.strictSame(bench.apply(), [START_MS - HOUR_MS], 'either clock may be the right one');
  bench.pass(1000);
  bench.hear(-HOUR_MS, 0);
  bench.run(540_000);
  t.notOk(bench.time.isBehind());
  bench.run(5000);
  bench.apply();
  t.notOk(bench.kv.reader.has('a'));
  t.equal(bench.time.nowMs(), bench.wallMs, 'with no expiry left the time is right at once');
});

t.test('of two clocks that differ after a restart, the log refutes a slow one and ignores a fast one', async (t) => {
  for (const wrongMs of [-HOUR_MS, HOUR_MS]) {
    const bench = new Bench(stopped());
    bench.wallMs += 30_000;
    bench.hear(wrongMs);
    bench.write({ ...short, ttlMs: 10_000 });
    t.strictSame(bench.apply(), [bench.wallMs], `${wrongMs}`);
    bench.pass(1000);
    bench.hear(wrongMs, 0);
    t.equal(bench.time.nowMs(), bench.wallMs);
  }
});

t.test('a member that applied the log late leads at the time of the cluster, and at its pace', async (t) => {
  const bench = new Bench();
  bench.hear(0, 0);
  bench.write({ ...short, ttlMs: HOUR_MS });
  bench.pass(3000);
  // The reports that waited in its sockets while it was paused.
  for (const lateMs of [-3000, -2000, -1000]) bench.hear(lateMs, lateMs);
  bench.apply();
  bench.time.onApplied();
  bench.write({ ...short, key: 'b', ttlMs: 20_000 });
  t.strictSame(bench.apply(), [bench.wallMs]);
  bench.pass(19_999);
  t.notOk(bench.time.isBehind());
  bench.pass(1);
  t.ok(bench.time.isBehind());
});

t.test('a leader that has restarted after a step of the clocks slews on as its peer does', async (t) => {
  const bench = new Bench(stopped());
  bench.wallMs += 1500;
  const report = { wallMs: bench.wallMs, agreedMs: bench.wallMs, floorMs: START_MS, asks: false };
  bench.time.onReport({ type: 'clockReport', from: replicaId('n2'), to: SELF, ...report });
  t.equal(bench.time.nowMs(), START_MS);
  bench.run(1000);
  t.equal(bench.time.nowMs(), START_MS + 1100);
});

t.test('a clock step during an outage does not count as downtime', async (t) => {
  const remembered = { agreedMs: START_MS, floorMs: START_MS };
  for (const [name, memory] of Object.entries({ restart: remembered, reboot: null })) {
    const bench = new Bench(stopped(), memory);
    bench.time.onApplied();
    bench.wallMs += 1500;
    bench.pass(300);
    bench.hear(0);
    const passedMs = bench.time.nowMs() - START_MS;
    t.ok(passedMs >= 300 && passedMs <= 330, `${name}: ${passedMs} ms of 300 have passed`);
  }
});

t.test(
  'downtime counts exactly after a restart, and less the largest unnoticed step after a quick reboot',
  async (t) => {
    const after = (downMs: number, isRestart: boolean) => {
      const nowMs = START_MS + downMs;
      const bench = new Bench(stopped(), isRestart ? { agreedMs: nowMs, floorMs: nowMs } : null);
      bench.wallMs = nowMs;
      bench.hear(0);
      return bench.time.nowMs() - START_MS;
    };
    t.strictSame([after(5000, true), after(5000, false), after(22_000, false)], [5000, 3000, 22_000]);
  },
);

t.test('a replica saves the times when they change, and not otherwise', async (t) => {
  const bench = new Bench();
  bench.hear(0, 0);
  t.strictSame(bench.saved, { agreedMs: START_MS, floorMs: START_MS });
  bench.saved = null;
  bench.run(10_000);
  t.equal(bench.saved, null);
});

t.test('the log tells a rebooted leader that its keys got their expiry from a slow clock', async (t) => {
  const before = new Bench();
  before.hear(-HOUR_MS);
  before.write({ ...short, ttlMs: 600_000 });
  before.apply();
  const frozen = before.kv.freeze();
  t.equal(KvStateMachine.open(new MapBase(), frozen.meta).lag, before.kv.lag, 'a checkpoint keeps the lag');
  const bench = new Bench(before.kv);
  bench.wallMs += 100_000;
  bench.hear(0, 0);
  const passedMs = bench.time.nowMs() - (START_MS - HOUR_MS);
  t.ok(passedMs > 95_000 && passedMs <= 100_000, `${passedMs} ms of the downtime count, and not the hour`);
});

t.test('a leader corrects a lag that the log overstates', async (t) => {
  const bench = new Bench();
  bench.write({ ...short, ttlMs: HOUR_MS });
  bench.apply();
  t.ok(bench.kv.lag > 0, 'one clock alone may be wrong');
  bench.hear(0, 0);
  bench.run(1000);
  t.equal(bench.apply().length, 1);
  t.equal(bench.kv.lag, 0);
});

t.test('a new leader takes no timestamp before it has applied those of its predecessors', async (t) => {
  const bench = new Bench(stopped());
  bench.wallMs += HOUR_MS;
  bench.hear(0, 0);
  bench.hasAppliedLog = false;
  t.notOk(bench.time.canStamp(batchOf({ operations: [short] })));
  t.equal(bench.time.isBehind(), null);
  bench.run(1000);
  t.strictSame(bench.log, []);
});

t.test('reports that grew stale during a pause are not taken for a clock step', async (t) => {
  const bench = new Bench();
  bench.run(10);
  bench.pass(4000);
  bench.hear(-4000, -4000);
  bench.sent.length = 0;
  bench.run(10);
  t.strictSame(
    bench.sent.map(({ asks }) => asks),
    [true, true],
    'the replica asks for new ones',
  );
  const report = { wallMs: bench.wallMs, agreedMs: bench.wallMs, floorMs: bench.wallMs, asks: false };
  for (const from of IDS.slice(1)) bench.time.onReport({ type: 'clockReport', from, to: SELF, ...report });
  t.strictSame([bench.agreed.nowMs(), bench.agreed.floorMs()], [bench.wallMs, bench.wallMs]);
});

t.test('a rebooted leader holds writes until it knows a clock of a peer, or has waited 5 s', async (t) => {
  const batch = batchOf({ operations: [{ op: 'delete', key: 'k' }] });
  for (const hears of [true, false]) {
    const bench = new Bench(KvStateMachine.open(new MapBase(), null));
    bench.time.onAppended(START_MS - HOUR_MS);
    bench.pass(4999);
    t.notOk(bench.time.canStamp(batch), 'the downtime would be deducted from its TTLs');
    if (hears) bench.agreed.observe(replicaId('n2'), bench.wallMs);
    else bench.pass(1);
    t.ok(bench.time.canStamp(batch));
  }
});
