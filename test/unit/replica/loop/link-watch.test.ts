import t from 'tap';
import { groupId, type ReplicaId } from '../../../../src/base/brand.js';
import type { GroupMember } from '../../../../src/replica/groups/group-member.js';
import { LinkWatch } from '../../../../src/replica/loop/link-watch.js';
import type { PeerLinkStatus } from '../../../../src/transport/transport.js';
import * as fc from '../../../fixtures/fast-check.js';

const B = 'b' as ReplicaId;

/** Heartbeats every 5 ticks, elections after 15 to 30. */
function watched() {
  const silent: number[] = [];
  const link = { pings: 0, received: 0, sentFrames: 0, heartbeatPeers: [] as ReplicaId[] };
  const member = { onSilent: (_peer: ReplicaId, ticks: number) => silent.push(ticks) };
  const watch = new LinkWatch({
    transport: {
      ping: () => void link.pings++,
      received: () => link.received,
      isUp: () => false,
      status: () => [{ peer: B, sentFrames: link.sentFrames } as PeerLinkStatus],
    },
    members: new Map([[groupId('g', 0), member as Partial<GroupMember> as GroupMember]]),
    heartbeatPeers: () => link.heartbeatPeers,
    heartbeatTicks: 5,
    electionTicks: [15, 30],
    idleTicks: 50,
  });
  const pass = (ticks: number): readonly number[] => {
    for (let at = 0; at < ticks; at++) watch.tick(1, false);
    return silent.splice(0);
  };
  return { link, pass, silent, watch };
}

t.test('peers are pinged as often as a leader sends heartbeats', (t) => {
  const { link, pass } = watched();
  pass(101);
  t.equal(link.pings, 21);
  t.end();
});

t.test('only heartbeats that are really sent replace pings', async (t) => {
  const pingsWith = (heartbeatPeers: ReplicaId[], frames: number): number => {
    const { link, pass } = watched();
    link.heartbeatPeers = heartbeatPeers;
    for (let interval = 0; interval < 10; interval++, link.sentFrames += frames) pass(5);
    return link.pings;
  };
  t.strictSame([pingsWith([B], 1), pingsWith([B], 0), pingsWith([], 1)], [1, 10, 10]);
});

t.test('rule E12: members learn of a silent peer before one of them may stand for election', (t) => {
  const { link, pass } = watched();
  for (let at = 0; at < 20; at++) {
    link.received++;
    t.strictSame(pass(12), []);
  }
  t.strictSame(pass(3), [13, 14]);
  link.received++;
  t.strictSame(pass(3), []);
  t.end();
});

t.test(
  'a stalled loop of our own is not taken for silence, but after a long one, or a suspension, nothing is known',
  (t) => {
    const { pass, silent, watch } = watched();
    pass(1);
    watch.tick(29, false);
    t.strictSame(silent, []);
    watch.tick(30, false);
    t.strictSame(silent.splice(0), [0]);
    watch.tick(1, true);
    t.strictSame(silent.splice(0), [0]);
    t.end();
  },
);

/** A replica whose timer fires as IdleTickScheduler sets it. */
class Side {
  readonly watch: LinkWatch;
  readonly reports: number[] = [];
  /** Its pings, and when they arrive. */
  readonly sent: { at: number; busy: boolean }[] = [];
  pings = 0;
  received = 0;
  #tickedAt = 0;
  #dueAt = 1;

  constructor(time: { now: number }, delay: number, isUp: boolean) {
    const member = { onSilent: () => this.reports.push(time.now) };
    this.watch = new LinkWatch({
      transport: {
        ping: (_to, busy = false) => {
          this.pings++;
          this.sent.push({ at: time.now + delay, busy });
        },
        received: () => this.received,
        status: () => [{ peer: B } as PeerLinkStatus],
        isUp: () => isUp,
      },
      members: new Map([[groupId('g', 0), member as Partial<GroupMember> as GroupMember]]),
      heartbeatTicks: 5,
      electionTicks: [15, 30],
      idleTicks: 50,
    });
  }

  /** By its own work, or by a ping of a busy peer. */
  wake(now: number, isOwn: boolean): void {
    if (isOwn) this.watch.onBusy();
    else this.watch.onPeerBusy();
    if (this.watch.isIdle) this.#dueAt = now + 1;
  }

  pass(now: number, arriving: Side['sent']): void {
    while ((arriving[0]?.at ?? Infinity) <= now) {
      this.received++;
      if (arriving.shift()?.busy === true) this.wake(now, false);
    }
    if (now < this.#dueAt) return;
    this.watch.tick(now - this.#tickedAt, false);
    this.#tickedAt = now;
    this.#dueAt = now + this.watch.beforeSleep(Infinity);
  }
}

function pair(delay = 1, isUp = true) {
  const time = { now: 0 };
  const [a, b] = [new Side(time, delay, isUp), new Side(time, delay, isUp)] as const;
  const pass = (ticks: number, isDown = false): void => {
    for (const end = time.now + ticks; time.now < end;) {
      a.pass(++time.now, b.sent);
      if (!isDown) b.pass(time.now, a.sent);
    }
  };
  return { a, b, pass, time };
}

t.test('idle replicas ping a tenth as often, unless a peer is busy or disconnected', async (t) => {
  const pingsOf = (isUp: boolean, isBusy: boolean): number => {
    const { a, b, pass, time } = pair(1, isUp);
    pass(500);
    b.pings = 0;
    for (let at = 0; at < 100; at++) {
      if (isBusy) a.wake(time.now, true);
      pass(10);
    }
    return b.pings;
  };
  t.equal(pingsOf(true, false), 20);
  // A timer that was woken for one tick fires a heartbeat interval after that.
  t.ok(pingsOf(true, true) >= Math.floor(1000 / 6));
  t.ok(pingsOf(false, false) >= Math.floor(1000 / 6));
});

t.test('a peer that is up is never reported, whenever either of the two is busy', async (t) => {
  const steps = fc.array(fc.tuple(fc.integer({ min: 1, max: 320 }), fc.boolean()), { maxLength: 30, size: 'max' });
  const isCalm = (delay: number, work: readonly (readonly [number, boolean])[]): boolean => {
    const { a, b, pass, time } = pair(delay);
    for (const [ticks, isFirst] of work) {
      pass(ticks);
      (isFirst ? a : b).wake(time.now, true);
    }
    pass(400);
    return a.reports.length + b.reports.length === 0 && a.watch.isIdle && b.watch.isIdle;
  };
  t.doesNotThrow(() =>
    fc.assert(fc.property(fc.integer({ min: 0, max: 3 }), steps, isCalm), { seed: 12, numRuns: 300 }),
  );
});

t.test(
  'a peer that is lost while all are idle is reported after three pings, and as in a busy cluster when a client waits',
  async (t) => {
    const alone = pair();
    alone.pass(500);
    alone.pass(50 + 3 * 50 + 15, true);
    t.ok(alone.a.reports.length > 0);

    const { a, pass, time } = pair();
    pass(500);
    pass(60, true);
    a.wake(time.now, true);
    pass(16, true);
    t.ok(a.reports.length > 0);
  },
);
