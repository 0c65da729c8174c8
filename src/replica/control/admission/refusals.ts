import type { ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { PROVEN_CLONE } from '../../../transport/tcp/clones.js';
import type { PeerLinkStatus } from '../../../transport/transport.js';

export interface Refusal {
  readonly code: string;
  readonly text: string;
}

export interface RefusalsOptions {
  readonly self: ReplicaId;
  /** Whether a group lists this replica. */
  isMember(): boolean;
  /** The replicas of which a majority must refuse. */
  judges(): readonly ReplicaId[];
  /** Whether the peer has stated this replica's history since the start. */
  agrees(peer: ReplicaId): boolean;
  /** See Forgotten.describe. */
  rollback(): string | null;
  links(): readonly Pick<PeerLinkStatus, 'address' | 'connected' | 'isAbsent' | 'peer'>[];
}

/** The refusals that state a fact about the refused process, and so need no majority. */
const DECISIVE: ReadonlySet<string> = new Set(['duplicate_replica', 'removed_replica']);
/** The refusals that dispute a replica's history, so that it must acknowledge no write. */
const OF_STRANGERS: ReadonlySet<string> = new Set(['other_history', 'left_out', 'unproven_claim']);
/** The remedy for a data directory of another history. Nothing is deleted, since its cluster may have no other copy. */
const REMEDY = 'mount the right disk, or move its data directory aside and start it empty';

/** The peers' refusals of this replica, and the majority rule that tells which side is the stranger (DESIGN.md). */
export class Refusals {
  readonly #options: RefusalsOptions;
  readonly #byPeer = new Map<ReplicaId, Refusal>();

  constructor(options: RefusalsOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#byPeer.size;
  }

  by(peer: ReplicaId): Refusal | undefined {
    return this.#byPeer.get(peer);
  }

  /** Returns whether the refusal is new. */
  add(by: ReplicaId, refusal: Refusal): boolean {
    const isNew = this.#byPeer.get(by)?.text !== refusal.text;
    this.#byPeer.set(by, refusal);
    return isNew;
  }

  forget(isOver: (refusal: Refusal, by: ReplicaId) => boolean): void {
    for (const [by, refusal] of this.#byPeer) if (isOver(refusal, by)) this.#byPeer.delete(by);
  }

  /** A refusal lapses with its sender, unless it is decisive. A stranger stays one while its judges are down. */
  onAbsent(peer: ReplicaId): void {
    if (this.#majority.length === 0) this.forget(({ code }, by) => by === peer && !DECISIVE.has(code));
  }

  /**
   * Forgets a refusal as an unproven duplicate once its sender stops answering. A replica that restarts after a power failure
   * gets one until its peer notices the dead link, and must not stay a clone if that peer then fails.
   */
  onDialFailed(peer: ReplicaId): void {
    const refusal = this.#byPeer.get(peer);
    if (refusal?.code !== 'duplicate_replica' || refusal.text.startsWith(PROVEN_CLONE)) return;
    if (this.#options.links().some((link) => link.peer === peer && link.isAbsent === true)) this.#byPeer.delete(peer);
  }

  /** The refusals that count against this replica. An unknown replica may only have yet to be added. */
  get #counted(): readonly (Refusal & { readonly by: ReplicaId })[] {
    return [...this.#byPeer].flatMap(([by, refusal]) => (refusal.code === 'unknown_replica' ? [] : { ...refusal, by }));
  }

  /** The judges that refuse this replica, if they are a majority; otherwise none. */
  get #majority(): readonly ReplicaId[] {
    if (this.#byPeer.size === 0) return [];
    const judges = this.#options.judges();
    const refusing = judges.filter((id) => this.#counted.some(({ by }) => by === id));
    return 2 * refusing.length > judges.length ? refusing : [];
  }

  /**
   * The refusal that keeps this replica from serving; null if there is none. A replica that only a minority refuses serves,
   * unless no other peer is connected to show that it is on the cluster's side.
   */
  get binding(): Refusal | null {
    const counted = this.#counted;
    // An empty directory has nothing to set against a member that knows its predecessor.
    const isEmptied = (code: string): boolean => code === 'foreign_folder' && !this.#options.isMember();
    const decisive = counted.find(({ code }) => DECISIVE.has(code) || isEmptied(code));
    if (decisive !== undefined || counted.length === 0) return decisive ?? this.#ofRollback;
    const { self } = this.#options;
    const majority = this.#majority;
    const refusal = counted.find(({ by }) => majority.includes(by)) ?? (this.#isAlone ? this.#unanswered : undefined);
    if (refusal?.code !== 'other_history') return refusal ?? this.#ofRollback;
    const text =
      majority.length > 0
        ? `${self} holds another history of the cluster than ${majority.join(', ')}. If its topology has addresses of another ` +
          `cluster, correct them. Otherwise its data is of another cluster, or from before \`kvorum recover\`: ${REMEDY}`
        : `${self} and ${refusal.by} hold different histories of the cluster, and no other member answers: start those that are ` +
          `down. If the data of ${self} is of another cluster, or from before \`kvorum recover\`, ${REMEDY}`;
    return { code: refusal.code, text };
  }

  /** The first refusal that still counts without a connected peer. A majority that has agreed on the history need not stay up. */
  get #unanswered(): (Refusal & { readonly by: ReplicaId }) | undefined {
    const judges = this.#options.judges();
    const agreeing = judges.filter(
      (id) => id === this.#options.self || (this.#options.agrees(id) && !this.#byPeer.has(id)),
    );
    return this.#counted.find(({ code }) => code !== 'other_history' || 2 * agreeing.length <= judges.length);
  }

  get #ofRollback(): Refusal | null {
    const text = this.#options.rollback();
    return text === null ? null : { code: 'other_history', text };
  }

  get #isAlone(): boolean {
    const options = this.#options;
    if (options.judges().every((id) => id === options.self)) return false;
    return options.links().every(({ connected, peer }) => !connected || this.#byPeer.has(peer));
  }

  /** The text of the binding refusal, or else of any. */
  get text(): string | null {
    return (this.binding ?? this.#counted[0])?.text ?? null;
  }

  /** The error for all requests to a stranger or a clone, whose writes would never reach the cluster; otherwise null. */
  get error(): KvorumError | null {
    const { self } = this.#options;
    const { code = '', text = '' } = this.binding ?? {};
    if (code === 'duplicate_replica')
      return new KvorumError('not_member', `The peers refuse this process as a second ${self}: ${text}`);
    const isStranger = OF_STRANGERS.has(code) || (code === 'wrong_cluster' && this.#majority.length > 0);
    return isStranger ? new KvorumError('not_member', `The peers refuse ${self}: ${text}`) : null;
  }

  /** Describes the peers of another history, unless this replica may be the stranger. */
  get strangers(): readonly { readonly peer: ReplicaId; readonly detail: string }[] {
    if (this.#byPeer.size === 0 || this.binding !== null) return [];
    return this.#options.links().flatMap(({ address, peer }) => {
      if (this.#byPeer.get(peer)?.code !== 'other_history') return [];
      const detail =
        `${peer} at ${address} holds another history of the cluster. If another cluster runs at that address, correct the ` +
        `topologies. Otherwise the data of ${peer} is of another cluster, or from before \`kvorum recover\`: ${REMEDY}`;
      return { peer, detail };
    });
  }
}
