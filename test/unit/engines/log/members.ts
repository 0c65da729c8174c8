import type { ReplicaId } from '../../../../src/base/brand.js';
import { createPrng } from '../../../../src/base/prng.js';
import { createRaft, type Raft } from '../../../../src/engines/raft/index.js';
import { votersOnly } from '../../../../src/engines/raft/membership.js';
import type { RaftMessage } from '../../../../src/engines/raft/messages.js';
import { membershipCodec } from '../../../../src/wire/membership-codec.js';

const IDS = ['a', 'b', 'c'] as ReplicaId[];
/** The default timing, in ticks of 10 ms. */
export const TIMING = { electionTicks: [15, 30], heartbeatTicks: 5, diskStallTicks: 100 } as const;

interface Write {
  readonly batch: number | null;
  readonly messages: readonly RaftMessage[];
}

/** A member whose disk syncs for so many ticks; what comes meanwhile waits for the next sync. */
class Member {
  readonly raft: Raft;
  readonly #syncTicks: number;
  #queued: Write[] = [];
  #syncing: Write[] = [];
  #doneTick = 0;

  constructor(self: ReplicaId, seed: number, syncTicks: number) {
    this.#syncTicks = syncTicks;
    this.raft = createRaft({
      ...TIMING,
      self,
      membership: votersOnly(IDS),
      codec: membershipCodec,
      leaseReads: false,
      tickMs: 10,
      prng: createPrng(seed),
      limits: {
        appendEntries: 8,
        appendBytes: 1024,
        inflightMessages: 4,
        inflightBytes: 4096,
        uncommittedBytes: 1000,
        pendingReads: 4,
        forwardedProposals: 3,
      },
      recovered: { hardState: null, baseIndex: 0, baseTerm: 0, entries: [], appliedIndex: 0 } as never,
    });
  }

  /** The messages that the member sends in this tick. */
  tick(now: number): RaftMessage[] {
    const leaving: RaftMessage[] = [];
    if (this.#syncing.length > 0 && now >= this.#doneTick) {
      for (const { batch, messages } of this.#syncing) {
        leaving.push(...messages);
        if (batch !== null) this.raft.step({ type: 'persisted', batch });
      }
      this.#syncing = [];
    }
    this.raft.step({ type: 'tick' });
    while (this.raft.hasEffects) {
      const { afterPersist, committed, messages, persist } = this.raft.drain();
      leaving.push(...messages);
      if (persist !== null || afterPersist.length > 0) {
        this.#queued.push({ batch: persist?.batch ?? null, messages: afterPersist });
      }
      const last = committed.at(-1);
      if (last !== undefined) this.raft.step({ type: 'applied', index: last.index });
    }
    if (this.#syncing.length === 0 && this.#queued.length > 0) {
      this.#syncing = this.#queued;
      this.#queued = [];
      this.#doneTick = now + this.#syncTicks;
    }
    return leaving;
  }
}

/**
 * Ticks until a leader has committed something, and how many terms it took; null: never within a minute. A sync takes `syncTicks`, a message
 * from one member to another `travelTicks`.
 */
export function elect(
  seed: number,
  syncTicks: number,
  travelTicks = 1,
): { readonly ticks: number; readonly term: number } | null {
  const members = IDS.map((id, at) => new Member(id, 100 * seed + at, syncTicks));
  const travelling: (readonly RaftMessage[])[] = [];
  for (let now = 1; now < 6000; now++) {
    const arriving = travelling.length < travelTicks ? [] : travelling.shift();
    for (const message of arriving ?? []) members[IDS.indexOf(message.to)]?.raft.step({ type: 'message', message });
    travelling.push(members.flatMap((member) => member.tick(now)));
    const leader = members.find(({ raft }) => raft.role === 'leader' && raft.commitIndex > 0);
    if (leader !== undefined) return { ticks: now, term: leader.raft.term };
  }
  return null;
}
