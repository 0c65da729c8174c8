import t from 'tap';
import { HeldRequests } from '../../../../../src/replica/held-requests.js';
import { groupId, replicaId } from '../../../../../src/base/brand.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import { createPrng } from '../../../../../src/base/prng.js';
import type { Command, ValueRef } from '../../../../../src/kv/types.js';
import type { ReadOptions, ReadWaiter, WriteWaiter } from '../../../../../src/replica/router.js';
import { Forwarding, RemotePartition } from '../../../../../src/replica/routing/forwarding/index.js';
import { GroupRoute } from '../../../../../src/replica/routing/route/group-route.js';

const GROUP = groupId('jobs', 0);
const [SELF, PEER] = [replicaId('n1'), replicaId('n2')];
const LIMITS = { keyBytes: 100, valueBytes: 100 };

/** The route of n1 to a partition that n2 holds. Each `step` delivers the messages on their way, and wakes the held requests. */
function routed(engine: 'raft' | 'semisync', isHeld: boolean) {
  const state = { leader: PEER as string | null, serves: true, isLinked: true, nowMs: 0, revision: 0 };
  const log: string[] = [];
  const postponed: (() => void)[] = [];
  const copyAt = (id: string) => {
    const write = (value: Uint8Array, waiter: WriteWaiter): void => {
      log.push(`${Buffer.from(value).toString()} at ${id}`);
      waiter.onPut(0, true, ++state.revision as never);
    };
    const copy = {
      lags: false,
      failure: null as KvorumError | null,
      limits: LIMITS,
      refusal: () => null,
      status: () => ({ keys: 0 }),
      leader: () => (state.leader === null ? null : { id: state.leader, isSelf: state.leader === id }),
      call: () => true,
      readInOrder: () => true,
      put: (_: unknown, { end, source, start }: ValueRef, waiter: WriteWaiter) =>
        write(source.subarray(start, end), waiter),
      submit: ({ operations }: Command, waiter: WriteWaiter) => write((operations[0] as never)['value'], waiter),
      read(consistency: string, waiter: ReadWaiter, token: number, options?: ReadOptions): void {
        if (copy.failure !== null) waiter.onError(token, copy.failure);
        else if (state.leader === null) postponed.push(() => copy.read(consistency, waiter, token, options));
        else if (consistency === 'leader' && state.leader !== id) waiter.onError(token, new KvorumError('not_leader'));
        else if (copy.lags && (options?.seen?.revision ?? 0) > 0)
          waiter.onError(token, new KvorumError('dependencies_not_satisfied'));
        else waiter.onReadable(token, { size: Number(id[1]), revision: state.revision, nowMs: null } as never);
      },
    };
    return copy;
  };
  const [local, peer] = [copyAt(SELF), copyAt(PEER)];
  const scheduler = {
    // Held requests never time out.
    after: (delayMs: number, task: () => void) => (delayMs < 50 && postponed.push(task), () => undefined),
    nextTurn: (task: () => void) => void postponed.push(task),
    every: () => () => undefined,
  };
  const heldRequests = new HeldRequests(scheduler);
  const link: (() => void)[] = [];
  const ends = [SELF, PEER].map(
    (self, at): Forwarding =>
      new Forwarding({
        self,
        scheduler,
        clock: { monotonicMs: () => state.nowMs, wallMs: () => 0 },
        prng: createPrng(1),
        requestTimeoutMs: 5000,
        sessionWaitMs: 1000,
        holders: () => [SELF, PEER],
        ownGroup: () => (self === SELF ? route.own : (peer as never)),
        isUp: () => state.isLinked,
        send: (group, message) => link.push(() => ends[1 - at]?.onMessage(group, message)),
        publish: () => undefined,
      }),
  );
  const { forwarder } = ends[0] as Forwarding;
  const writes = { pendingBatches: 0, pendingWrites: 0, keepRefused() {}, takeRefused: () => [] };
  const member = { engine, writes, drainer: { isPaused: false }, sessions: { waiting: 0 }, reads: { pending: 0 } };
  const options = {
    topology: { timing: { requestTimeoutMs: 5000, electionTimeoutMs: [150, 300] } },
    replica: {
      heldRequests,
      sleepGate: { holds: () => false },
      members: new Map([[GROUP, member]]),
      repair: { serves: () => state.serves, isDamaged: () => false },
    },
    groups: { create: () => local },
    scheduler,
    switching: new Set(),
    onSwitched() {},
  };
  const config = { partitions: 1, placement: {} } as never;
  const remote = new RemotePartition({
    group: GROUP,
    name: 'jobs',
    engine,
    limits: LIMITS,
    consistency: 'stale',
    forwarder,
  });
  const route: GroupRoute = new GroupRoute(options as never, config, isHeld ? GROUP : null, remote);
  const onError = (_: number, { code }: KvorumError): void => void log.push(code);
  return {
    route,
    state,
    local,
    peer,
    member,
    switching: options.switching,
    place: (isHere: boolean) => route.place(config, isHere ? GROUP : null),
    write: (value: string): void => {
      const bytes = { source: Buffer.from(value), start: 0, end: value.length };
      route.put(bytes, bytes, { onPut() {}, onResult() {}, onError }, 0);
      bytes.source.fill('?'); // A connection reuses its buffer.
    },
    read: (consistency: 'stale' | 'leader', given?: ReadOptions) =>
      route.read(consistency, { onReadable: (_, { size }) => log.push(`read at n${size}`), onError }, 0, given),
    /** Returns what has happened since the last call. */
    step: (): string[] => {
      for (let round = 0; round < 6; round++) {
        state.nowMs += 50;
        forwarder.tick();
        for (const task of [...postponed.splice(0), ...link.splice(0)]) task();
        heldRequests.wake();
      }
      return log.splice(0);
    },
  };
}

t.test('a partition that arrives takes no write before the forwarded ones are answered', async (t) => {
  const { place, route, step, write } = routed('raft', false);
  write('1');
  place(true);
  write('2');
  t.strictSame([route.call('incr', {} as never, {} as never, 0), route.isUnderRepair], [false, false]);
  t.strictSame(step(), ['1 at n2', '2 at n1']);
  t.ok(route.call('incr', {} as never, {} as never, 0));
});

t.test('no write is forwarded before a partition that leaves has answered its own', async (t) => {
  const { member, place, step, write } = routed('raft', true);
  member.writes.pendingBatches = 1;
  place(false);
  write('2');
  t.strictSame(step(), []);
  member.writes.pendingBatches = 0;
  t.strictSame(step(), ['2 at n2']);
});

/** A group whose rebuild has just ended, while its member still lacks a write that was forwarded and acknowledged. */
function rebuilt() {
  const all = routed('raft', true);
  all.state.serves = false;
  all.route.follow();
  all.write('1');
  all.step();
  all.local.lags = all.state.serves = true;
  all.route.follow();
  return all;
}

t.test('requests stay forwarded until the rebuilt member has what its clients were shown', async (t) => {
  const { local, read, route, step, switching } = rebuilt();
  read('stale');
  t.strictSame([step(), route.call('incr', {} as never, {} as never, 0)], [['read at n2'], false]);
  read('stale');
  t.equal(route.remote.pendingReads > 0 && switching.size, 0, 'no request is held meanwhile');
  local.lags = false;
  step();
  read('stale');
  t.strictSame(step(), ['read at n1']);
});

t.test('a write that no peer can serve does not keep the member out of service', async (t) => {
  const { peer, read, step } = rebuilt();
  peer.lags = true;
  read('stale');
  t.strictSame(step(), ['read at n1']);
});

t.test('a lagging holder serves stale reads, but none of a connection that has seen more', async (t) => {
  const { peer, read, step, write } = routed('raft', false);
  write('1');
  step();
  peer.lags = true;
  read('stale');
  read('stale', { isMonotonic: true });
  t.strictSame(step(), ['read at n2', 'dependencies_not_satisfied']);
});

t.test('semisync requests that began before the leader was known are forwarded to it', async (t) => {
  const { read, route, state, step, write } = routed('semisync', true);
  state.leader = null;
  write('1');
  write('2');
  read('leader');
  t.strictSame([step(), route.readInOrder('leader', {} as never, 0)], [[], false]);
  state.leader = PEER;
  t.strictSame(step(), ['1 at n2', 'read at n2', '2 at n2']);
});

t.test('another refusal of the semisync member is the answer', async (t) => {
  const { local, read, state, step } = routed('semisync', true);
  state.leader = null;
  read('leader');
  [state.leader, local.failure] = [PEER, new KvorumError('busy')];
  t.strictSame(step(), ['busy']);
});

t.test('writes that wait for a lost leader are done here, in order, when this replica succeeds it', async (t) => {
  const { state, step, write } = routed('semisync', true);
  state.isLinked = false;
  write('1');
  state.leader = SELF;
  write('2');
  t.strictSame(step(), ['1 at n1', '2 at n1']);
});

t.test('a leader that has paused for a promotion passes its new writes to the successor', async (t) => {
  const { member, route, state, step, write } = routed('semisync', true);
  state.leader = SELF;
  [member.writes.pendingBatches, member.drainer.isPaused] = [1, true];
  write('1');
  t.strictSame([step(), route.refusesWrites], [[], true]);
  [member.writes.pendingBatches, state.leader] = [0, PEER];
  t.strictSame(step(), ['1 at n2']);
});

t.test('the state of a closed member is not handed out', async (t) => {
  const { local, member, route } = routed('raft', true);
  const reader = {};
  Object.assign(local, { reader });
  t.equal(route.reader, reader);
  Object.assign(member, { closed: true });
  t.equal(route.reader, null);
});

t.test('a starting partition holds its writes, and the reads that it refuses', async (t) => {
  const { local, read, route, step, write } = routed('raft', true);
  local.failure = new KvorumError('starting');
  route.holdUntil(() => local.failure === null);
  write('1');
  read('stale');
  t.strictSame([step(), route.call('incr', {} as never, {} as never, 0)], [[], false]);
  local.failure = null;
  write('2');
  t.strictSame(step(), ['1 at n1', 'read at n1', '2 at n1']);
});

t.test('a partition that becomes ready during the hold of the next split takes no write', async (t) => {
  const { route, step, write } = routed('raft', true);
  route.holdUntil(() => true);
  write('1');
  route.keepHolding();
  t.strictSame(step(), []);
  route.holdUntil(() => true);
  t.strictSame(step(), ['1 at n1']);
});
