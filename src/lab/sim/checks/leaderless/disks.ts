import { replicaOf, type GroupId } from '../../../../base/brand.js';
import type { Dot } from '../../../../base/dot.js';
import type { GossipDelta, GossipDigest } from '../../../../engines/leaderless/messages.js';
import type { EngineMessage } from '../../../../engines/messages.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import type { LeaderlessFacts } from './facts.js';
import type { LeaderlessImage } from './image.js';
import { nameOf } from './truth.js';

/** Checks that a member advertises, relays or acknowledges only data that is durable on its disk (rules R9, G6). */
export class ClaimChecks implements Observer {
  readonly #facts: LeaderlessFacts;

  constructor(facts: LeaderlessFacts) {
    this.#facts = facts;
  }

  onMessage(process: SimProcess, _group: GroupId, message: EngineMessage): void {
    const { image } = this.#facts.of(process.id);
    const { type } = message;
    if (type === 'gossipDigest') {
      this.#checkClaims(process, image, message.vector, 'has');
      this.#checkCounter(process, image, message);
    } else if (type === 'gossipAck') this.#checkClaims(process, image, message.positions, 'acknowledges');
    else if (type === 'gossipDelta') this.#checkPassedOn(process, image, message);
    else if (type === 'fullSyncEnd') this.#checkClaims(process, image, message.vector, 'ends a full sync with');
  }

  #checkClaims({ id }: SimProcess, image: LeaderlessImage, claims: readonly Dot[], what: string): void {
    const early = claims.find((dot) => !image.covers(dot));
    if (early === undefined) return;
    throw new Violation(
      'durable-before-ack',
      `${id} ${what} ${nameOf(early)}; that origin is durable only up to ${image.seqOf(early.origin)}`,
    );
  }

  /** An announced counter must be durable, because writes after a restart have to stay above it. */
  #checkCounter({ id }: SimProcess, image: LeaderlessImage, { counter }: GossipDigest): void {
    if (counter <= image.counter) return;
    throw new Violation('durable-before-ack', `${id} announces counter ${counter}; its disk has ${image.counter}`);
  }

  /** Batches must be durable before they are pushed; otherwise every crash would force a new writer id. */
  #checkPassedOn({ id }: SimProcess, image: LeaderlessImage, { batches, to }: GossipDelta): void {
    const next = new Map<string, number>();
    for (const { origin, seq } of batches) {
      if (!image.covers({ origin, seq })) {
        const own = replicaOf(origin) === id ? 'its own' : "another origin's";
        throw new Violation(
          'durable-before-push',
          `${id} sends ${origin}:${seq} to ${to}, ${own}: not on its disk yet`,
        );
      }
      const expected = next.get(origin) ?? seq;
      if (seq !== expected) {
        throw new Violation('deltas-in-order', `${id} sends ${origin}:${seq} to ${to} where ${expected} is due`);
      }
      next.set(origin, seq + 1);
    }
  }
}
