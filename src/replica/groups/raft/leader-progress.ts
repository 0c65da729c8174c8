import type { LogIndex, ReplicaId, Term } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import type { ProgressMessage } from '../../../engines/messages.js';
import type { Raft } from '../../../engines/raft/index.js';

/** The least interval between two questions, which all waiting clients share. */
const ASK_EVERY_MS = 10;

export interface LeaderProgressOptions {
  readonly self: ReplicaId;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  raft(): Raft;
  isUp(peer: ReplicaId): boolean;
  send(message: ProgressMessage): void;
  /** Suspends the leader's deferred replication. */
  sendToAll(): void;
}

/** Tells any member how far the leader's voting followers have stored the log, so that WAIT counts alike everywhere. */
export class LeaderProgress {
  readonly #options: LeaderProgressOptions;
  #answer: { readonly term: Term; readonly matched: readonly LogIndex[] } | null = null;
  #askedMs = -Infinity;

  constructor(options: LeaderProgressOptions) {
    this.#options = options;
  }

  /** The last durable index of each voting follower. A follower has the leader's latest answer, or nothing. */
  get matched(): readonly LogIndex[] {
    const raft = this.#options.raft();
    if (raft.role !== 'leader') return this.#answer?.term === raft.term ? this.#answer.matched : [];
    const { membership, progress } = raft.status();
    return progress.flatMap(({ matchIndex, peer }) => (membership.membership.voters.includes(peer) ? matchIndex : []));
  }

  /** Asks the leader, unless its last answer shows that all followers have what this member knows as committed. */
  ask(): void {
    const { clock, self } = this.#options;
    const { commitIndex, leader, term } = this.#options.raft();
    const nowMs = clock.monotonicMs();
    if (leader === null || leader === self || nowMs - this.#askedMs < ASK_EVERY_MS) return;
    const { matched } = this;
    if ((matched.length > 0 && matched.every((index) => index >= commitIndex)) || !this.#options.isUp(leader)) return;
    this.#askedMs = nowMs;
    this.#options.send({ type: 'progress', from: self, to: leader, term, asks: true, matched: [] });
  }

  onMessage(message: ProgressMessage): void {
    const { role, term } = this.#options.raft();
    if (message.term !== term) return;
    if (!message.asks) this.#answer = message;
    else if (role === 'leader') {
      this.#options.sendToAll();
      this.#options.send({
        ...message,
        from: this.#options.self,
        to: message.from,
        asks: false,
        matched: this.matched,
      });
    }
  }
}
