// The four engines under one load. Three members share a thread and exchange encoded frames; there are no sockets, disks
// or state machines.

import { assert, assertDefined } from '../../../src/base/assert.js';
import { logIndex, originId, term, type ReplicaId } from '../../../src/base/brand.js';
import { LIMITS } from '../../../src/base/limits.js';
import { createPrng } from '../../../src/base/prng.js';
import { createCausal } from '../../../src/engines/causal/index.js';
import { createLww } from '../../../src/engines/lww/index.js';
import type { EngineMessage } from '../../../src/engines/messages.js';
import type { Raft } from '../../../src/engines/raft/index.js';
import { createSemisync, type Semisync } from '../../../src/engines/semisync/index.js';
import type { BenchCase, BenchSuite } from '../harness.js';
import { FOLLOWERS, GROUP, LEADER, payloadOf } from './entries.js';
import { PROTOBUF } from './formats.js';
import { CUT_EVERY, raftMember } from './raft.js';

export const ENGINES = ['raft', 'semisync', 'causal', 'lww'] as const;
const IDS = [LEADER, ...FOLLOWERS];
/** Enough for an election. */
const TICKS_MAX = 200;

interface Member {
  /** Each engine has its own type of message, and gets only those that its peers sent. */
  readonly engine: {
    readonly hasEffects: boolean;
    step(event: { readonly type: 'tick' } | { readonly type: 'message'; readonly message: never }): void;
  };
  isWritable(): boolean;
  write(id: number, payload: Uint8Array): void;
  /** Performs the effects, and returns the messages to send and the number of writes that were applied. */
  drain(): { readonly messages: readonly EngineMessage[]; readonly applied: number };
}

function logMember(engine: Raft | Semisync): Member {
  return {
    engine,
    isWritable: () => engine.role === 'leader',
    write: (id, payload) => engine.step({ type: 'propose', id, payload }),
    drain: () => {
      const { afterPersist, committed, messages, persist } = engine.drain();
      if (persist !== null) engine.step({ type: 'persisted', batch: persist.batch });
      const index = committed.at(-1)?.index;
      if (index !== undefined) {
        engine.step({ type: 'applied', index });
        if (index - engine.firstIndex >= CUT_EVERY)
          engine.step({ type: 'checkpointed', index, cutIndex: logIndex(index - CUT_EVERY / 2) });
      }
      const applied = committed.filter(({ kind }) => kind === 'commands').length;
      return { messages: [...messages, ...afterPersist], applied };
    },
  };
}

function semisyncMember(self: ReplicaId, seed: number): Semisync {
  return createSemisync({
    self,
    members: IDS,
    leader: LEADER,
    writeQuorum: 1,
    allowAsync: false,
    promotion: 'manual',
    electionTicks: [15, 30],
    heartbeatTicks: 5,
    maxLagTicks: 1000,
    promotionTicks: 1000,
    diskStallTicks: 1000,
    prng: createPrng(seed + 1),
    limits: LIMITS,
    recovered: { hardState: null, baseIndex: logIndex(0), baseTerm: term(0), entries: [], appliedIndex: logIndex(0) },
  });
}

function leaderlessMember(name: 'causal' | 'lww', self: ReplicaId, seed: number): Member {
  const engine = (name === 'causal' ? createCausal : createLww)({
    engine: name,
    self,
    origin: originId(`${self}~0123456789abcdef`),
    boot: 1,
    fresh: true,
    members: IDS,
    tickMs: 10,
    gossipTicks: 100,
    startGraceTicks: 100,
    volatile: false,
    prng: createPrng(seed + 1),
    root: () => null,
    limits: { ...LIMITS, unpersistedBytes: LIMITS.uncommittedBytes, ensures: LIMITS.replicationWaits },
    recovered: { origins: [], applied: new Map(), appliedBoots: new Map(), counter: 0, collectedTo: 0, retired: [] },
  });
  for (const peer of IDS) if (peer !== self) engine.step({ type: 'peerUp', peer });
  return {
    engine,
    isWritable: () => engine.status().state === 'ready',
    write: (id, payload) =>
      engine.step({ type: 'write', id, payload, commands: 1, wallMs: 1_700_000_000_000, seenCounter: 0 }),
    drain: () => {
      const { collect, deliver, messages, persist } = engine.drain();
      if (persist !== null) engine.step({ type: 'persisted', batch: persist.batch });
      if (collect !== null) engine.step({ type: 'collected', counter: collect });
      for (const { origin, seq } of deliver) {
        if (seq % (CUT_EVERY / 2) === 0)
          engine.step({ type: 'checkpointed', cut: new Map([[origin, seq - CUT_EVERY / 2]]) });
      }
      return { messages, applied: deliver.length };
    },
  };
}

class Group {
  readonly #members: readonly Member[];
  readonly #writer: Member;
  #written = 0;
  /** The sum over all members. */
  #applied = 0;

  constructor(engine: (typeof ENGINES)[number]) {
    this.#members = IDS.map((self, at) => {
      if (engine === 'raft') return logMember(raftMember(self, at));
      return engine === 'semisync' ? logMember(semisyncMember(self, at)) : leaderlessMember(engine, self, at);
    });
    const writer = (): Member | undefined => this.#members.find((member) => member.isWritable());
    this.#runUntil(() => writer() !== undefined);
    this.#writer = assertDefined(writer(), 'a member takes writes');
  }

  /** Writes at one member, and runs until every member has applied the entries. Returns the number of those applies. */
  replicate(payload: Uint8Array, entries: number): number {
    const before = this.#applied;
    for (let at = 0; at < entries; at++) this.#writer.write(++this.#written, payload);
    this.#runUntil(() => this.#applied >= IDS.length * this.#written);
    return this.#applied - before;
  }

  /** Time passes only while no member has anything to do. */
  #runUntil(isDone: () => boolean): void {
    for (let ticks = 0; ; ticks++) {
      while (this.#members.some(({ engine }) => engine.hasEffects))
        for (const member of this.#members) if (member.engine.hasEffects) this.#drain(member);
      if (isDone()) return;
      assert(ticks < TICKS_MAX, 'the group makes progress');
      for (const { engine } of this.#members) engine.step({ type: 'tick' });
    }
  }

  #drain(member: Member): void {
    const { applied, messages } = member.drain();
    this.#applied += applied;
    for (const sent of messages) {
      const { message } = PROTOBUF.decode(PROTOBUF.encode({ group: GROUP, message: sent }), sent);
      this.#members[IDS.indexOf(sent.to)]?.engine.step({ type: 'message', message: message as never });
    }
  }
}

export function engineCase(engine: (typeof ENGINES)[number], entries: number, bytes: number): BenchCase {
  const [group, payload] = [new Group(engine), payloadOf(bytes)];
  const run = (): number => group.replicate(payload, entries);
  return {
    name: `${engine}, ${entries} x ${bytes} B to 3 members`,
    run,
    check: () => run() === IDS.length * entries,
    work: { amount: entries, unit: 'entries' },
  };
}

export const enginesSuite: BenchSuite = {
  name: 'replication/engines',
  batch:
    'One member writes a batch, until all three have applied it: one thread and protobuf frames, without sockets or disks.\n' +
    "The README's table has the batches of 16 x 256 B.",
  create: () => ({ cases: ENGINES.flatMap((engine) => [1, 16].map((entries) => engineCase(engine, entries, 256))) }),
};
