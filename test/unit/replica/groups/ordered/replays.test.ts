import t from 'tap';
import { logIndex, replicaId, term, type LogIndex } from '../../../../../src/base/brand.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import { createPrng } from '../../../../../src/base/prng.js';
import type { Entry } from '../../../../../src/engines/entry.js';
import type { EngineMessage, ReplayRequest, ReplayResponse } from '../../../../../src/engines/messages.js';
import { UNKNOWN_MEMBERSHIP } from '../../../../../src/engines/raft/membership.js';
import type { CommandResult, KvReader, Operation } from '../../../../../src/kv/types.js';
import { isDamage } from '../../../../../src/replica/damage-errors.js';
import { MemtableBudget } from '../../../../../src/replica/groups/common/memtable-budget.js';
import { createMemberStats } from '../../../../../src/replica/groups/common/stats.js';
import { AppliedState } from '../../../../../src/replica/groups/ordered/applied-state.js';
import { Replays } from '../../../../../src/replica/groups/ordered/replays.js';
import { WritePath } from '../../../../../src/replica/groups/raft/write-path.js';
import { KvStateMachine } from '../../../../../src/state-machine/index.js';
import { MemoryCheckpoint } from '../../../../../src/storage/memory/memory-checkpoint.js';
import { Caller } from '../../../../fixtures/replica/caller.js';
import { converged, startRaft } from '../../../../fixtures/replica/engine-clusters.js';
import { batchOf, put, textOf } from '../../../kv/support.js';

const [SELF, N2, N3] = [replicaId('n1'), replicaId('n2'), replicaId('n3')];
const TERM = term(1);
const increment = (key: string): Operation => ({ op: 'increment', key, delta: 1n });

/** A checkpoint that holds `log` up to `index`. */
async function checkpointOf(log: readonly Entry[], index: number): Promise<MemoryCheckpoint> {
  const store = new MemoryCheckpoint();
  if (index === 0) return store;
  const kv = KvStateMachine.open(store, null);
  for (const { payload } of log.slice(0, index)) kv.applyBatch(payload, null);
  const frozen = kv.freeze();
  const membership = { index: logIndex(0), membership: UNKNOWN_MEMBERSHIP };
  await store.write({ index: logIndex(index), term: TERM, membership, meta: frozen.meta }, frozen.changes());
  return store;
}

/** The write path of a member whose checkpoint is damaged at the key `lost`, and the log of its group. */
class Group {
  nowMs = 0;
  readonly log: Entry[];
  /** The answers, in order: `<token> <answer>`. */
  readonly answers: string[] = [];
  readonly requests: ReplayRequest[] = [];
  readonly state: AppliedState;
  readonly writes: WritePath;
  readonly clock = { monotonicMs: () => this.nowMs, wallMs: () => 0 };
  #token = 0;

  static async create(): Promise<Group> {
    const payload = batchOf({ operations: [put('lost', '41')] }, { operations: [put('intact', '7')] });
    const log: Entry[] = [{ index: logIndex(1), term: TERM, kind: 'commands', payload }];
    const store = await checkpointOf(log, 1);
    const get = store.get.bind(store);
    store.get = (key) => {
      if (key.endsWith('lost')) throw new KvorumError('checkpoint_corrupt');
      return get(key);
    };
    return new Group(log, store);
  }

  private constructor(log: Entry[], store: MemoryCheckpoint) {
    this.log = log;
    const state = (this.state = new AppliedState(store, TERM));
    this.writes = new WritePath({
      self: SELF,
      clock: this.clock,
      requestTimeoutMs: 5000,
      stats: createMemberStats(),
      prng: createPrng(1),
      time: { isReady: () => true, isWanted: false },
      executor: { passes: () => false, propose: (each) => each.submit(each.payload), takeReceipt: () => null },
      member: {
        state,
        halts: (error) => isDamage(error) && (state.damage = error) !== null,
        peers: () => [N2, N3],
        send: (request) => this.requests.push(request),
      },
      step: ({ id, payload }) => {
        const { index } = this.#append(payload);
        this.writes.onOutcomes([{ id, accepted: { index, term: TERM }, refused: null }], logIndex(0));
      },
      wake: () => undefined,
      read: () => undefined,
      noLeader: () => new KvorumError('no_leader'),
      target: () => ({ leader: SELF, term: TERM }),
    });
  }

  #append(payload: Uint8Array): Entry {
    const entry = { index: logIndex(this.log.length + 1), term: TERM, kind: 'commands', payload } as const;
    this.log.push(entry);
    return entry;
  }

  /** Commits one entry of local requests. A string is a read of that key. */
  commit(...requests: readonly (Operation | string)[]): void {
    for (const request of requests) {
      const token = ++this.#token;
      const onError = this.onError.bind(this);
      if (typeof request !== 'string') this.writes.submit({ operations: [request] }, this, token);
      else this.writes.read({ onReadable: (_, reader) => this.#read(token, reader, request), onError }, token);
    }
    this.writes.seal();
    this.writes.applyEntry(this.log.at(-1) as Entry, this.state.kv);
  }

  commitForeign(operation: Operation): void {
    this.writes.applyEntry(this.#append(batchOf({ operations: [operation] })), this.state.kv);
  }

  #read(token: number, reader: KvReader, key: string): void {
    try {
      this.answers.push(`${token} ${textOf(reader.get(key))}`);
    } catch (error) {
      this.answers.push(`${token} ${isDamage(error) ? 'repeat' : 'failure'} at ${reader.revision}`);
    }
  }

  onPut(token: number, created: boolean): void {
    this.answers.push(`${token} ${created ? 'created' : 'replaced'}`);
  }

  onResult(token: number, { operations }: CommandResult): void {
    this.answers.push(`${token} ${operations[0]?.integer}`);
  }

  onError(token: number, { code }: KvorumError): void {
    this.answers.push(`${token} ${code}`);
  }

  /** A peer that has been sent all requests so far. `run` gives it a turn, and returns its responses. */
  async peer(self: typeof N2, checkpointIndex: number, memtables = new MemtableBudget(2 ** 26)) {
    const store = await checkpointOf(this.log, checkpointIndex);
    const sent: EngineMessage[] = [];
    const held = { first: 0, last: Infinity, term: TERM };
    const log = {
      termOf: (index: LogIndex) => (index < held.first || index > held.last ? null : held.term),
      entryAt: (index: LogIndex) => this.log[index - 1] as Entry,
    };
    const send = (message: EngineMessage): void => void sent.push(message);
    const member = { self, store, memtables, clock: this.clock, send, wake: () => undefined };
    const replays = new Replays({ member, log: () => log });
    for (const request of this.requests) if (request.to === self) replays.onRequest(request);
    const run = (): ReplayResponse[] => {
      replays.work();
      return sent.splice(0) as ReplayResponse[];
    };
    return { held, replays, run };
  }

  receive(responses: readonly ReplayResponse[]): void {
    for (const response of responses) this.writes.onReplayed(response);
  }
}

for (const checkpointIndex of [0, 1]) {
  t.test(`a peer with a checkpoint at ${checkpointIndex} supplies the results from the damaged key on`, async (t) => {
    const group = await Group.create();
    group.commit(increment('intact'), 'intact', increment('lost'), 'intact', put('new', 'v'));
    group.commitForeign(increment('intact'));
    group.commit(increment('intact'), put('lost', 'v'));
    t.strictSame(group.answers, ['1 8', '2 8']);
    t.equal(group.writes.pendingWrites, 2, 'routing waits for the deferred answers');

    const responses = (await group.peer(N2, checkpointIndex)).run();
    group.receive(responses.slice(1));
    t.equal(group.answers.length, 2, 'entries are answered in log order');
    group.receive(responses);
    group.receive((await group.peer(N3, 1)).run());
    t.strictSame(group.answers.slice(2), ['3 42', '4 repeat at 4', '5 created', '6 10', '7 replaced']);
    t.strictSame([group.writes.pendingWrites, group.writes.shownRevision], [0, 8]);
  });
}

t.test('no write is answered from a state that lacks an entry of another replica', async (t) => {
  const group = await Group.create();
  group.commitForeign(increment('lost'));
  group.commitForeign(increment('intact'));
  t.strictSame(group.requests, [], 'no client waits');
  group.commit(increment('intact'));
  group.receive((await group.peer(N2, 1)).run());
  t.strictSame(group.answers, ['1 9']);
});

t.test('a replay waits until its log holds the entry in the committed term', async (t) => {
  const group = await Group.create();
  group.commit(increment('lost'));
  const { held, replays, run } = await group.peer(N2, 0);
  held.last = 1;
  t.strictSame(run(), []);
  Object.assign(held, { last: 2, term: term(2) });
  t.strictSame(run(), []);
  held.term = TERM;
  group.receive(run());
  t.strictSame(group.answers, ['1 42']);
  group.nowMs += 2000;
  run();
  t.ok(replays.isIdle, 'it ends after a pause');
});

t.test('the outcome is unknown only if no peer can replay the entry', async (t) => {
  const group = await Group.create();
  group.commit(increment('intact'), increment('lost'));
  group.receive((await group.peer(N2, 2)).run());
  t.strictSame(group.answers, ['1 8'], 'the checkpoint of n2 has passed it');
  const compacted = await group.peer(N3, 1);
  compacted.held.first = 2;
  group.receive(compacted.run());
  t.strictSame(group.answers, ['1 8', '2 outcome_unknown'], 'and n3 lacks the log');
});

t.test('a peer whose checkpoint has passed one requested entry still replays the next', async (t) => {
  const group = await Group.create();
  group.commit(increment('lost'));
  group.commit(increment('lost'));
  for (const peer of [N2, N3]) group.receive((await group.peer(peer, 2)).run());
  t.strictSame(group.answers, ['1 outcome_unknown', '2 43']);
});

t.test('a halted follower receives entries although its memtable is full', async (t) => {
  const cluster = await startRaft(t);
  const [leader, { member }] = [await cluster.leader(), await cluster.follower()];
  await converged(cluster);
  Object.defineProperty(Reflect.get(member, 'transfers'), 'isStalled', { value: true });
  member.halt(new KvorumError('checkpoint_corrupt'), new KvorumError('busy'));
  await new Caller().put(leader.keyspace, 'key', 'value');
  await cluster.until('that it has passed the entry', () => member.passedIndex === leader.member.appliedIndex);
  t.ok(member.appliedIndex < member.passedIndex);
});

t.test('without repair, a write that stops the replica has an unknown outcome', async (t) => {
  const cluster = await startRaft(t, { mayFail: true, repair: { auto: false } });
  const leader = await cluster.leader();
  leader.storage.checkpoint(leader.member.group).get = () => {
    throw new KvorumError('checkpoint_corrupt');
  };
  t.hasStrict(await new Caller().put(leader.keyspace, 'key', 'value'), { code: 'outcome_unknown' });
  t.equal(leader.replica.failure?.code, 'checkpoint_corrupt');
});

t.test('silent peers and malformed results end in an unknown outcome', async (t) => {
  const group = await Group.create();
  group.commit(increment('lost'));
  const [response] = (await group.peer(N2, 1)).run() as [ReplayResponse];
  group.receive([{ ...response, results: response.results.subarray(0, -1) }]);
  group.writes.expireDeferred(4999);
  t.strictSame(group.answers, []);
  group.writes.expireDeferred(5000);
  t.strictSame(group.answers, ['1 outcome_unknown']);

  group.commit(increment('intact'));
  group.writes.failAll(new KvorumError('outcome_unknown'), new KvorumError('draining'));
  t.strictSame(group.answers.slice(1), ['2 outcome_unknown'], 'so does a stop');
});

t.test('a replay gives up before its memtable fills the heap, and releases its share of the budget', async (t) => {
  const group = await Group.create();
  group.commitForeign(put('large', 'x'.repeat(10_000)));
  group.commit(increment('lost'));
  const memtables = new MemtableBudget(100);
  const { run } = await group.peer(N2, 1, memtables);
  t.strictSame(run(), []);
  t.ok(memtables.isFull(true));
  t.strictSame(
    run().map(({ results }) => results.length),
    [0],
  );
  t.notOk(memtables.isFull(true));
});
