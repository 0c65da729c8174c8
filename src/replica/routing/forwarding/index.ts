import type { GroupId, ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { ClientMessage } from '../../../engines/messages.js';
import type { AttemptOutcome, ForwardingHost } from './attempts.js';
import { Forwarder } from './forwarder.js';
import { ForwardedRequests, type ReceiverHost } from './receiver.js';
import { encodeStopNotice, NO_GROUP } from './request.js';
import { ReturningPeers } from './returning-peers.js';

export type { AttemptOutcome } from './attempts.js';
export { Forwarder, isRefusal } from './forwarder.js';
export { PeerLinkApi } from './peer-api.js';
export { RemotePartition, type RemotePartitionOptions } from './remote-partition.js';
export { encodeRequest } from './request.js';

const DRAIN_POLL_MS = 2;

/** The routing information that forwarding needs: the groups held here, and the holders of the others. */
export type HeldGroups = Pick<ForwardingHost, 'holders'> &
  Pick<ReceiverHost, 'isCatchingUp' | 'isPartition' | 'ownGroup' | 'refusesWrites'> & {
    /** Whether a peer that connects must confirm that it has caught up; never, if absent. */
    probes?(peer: ReplicaId): boolean;
  };

/** Both sides of forwarding in one replica: sending its own requests, and serving those of its peers. */
export class Forwarding {
  readonly forwarder: Forwarder;
  readonly requests: ForwardedRequests;
  readonly returning: ReturningPeers;
  /** Called when the link to a peer has come up. */
  onLinked: (peer: ReplicaId) => void = () => undefined;
  readonly #host: HeldGroups & ReceiverHost;
  /** The queue of messages from this replica to itself that are being delivered. */
  readonly #own: (readonly [GroupId, ClientMessage])[] = [];

  constructor(host: ForwardingHost & HeldGroups & ReceiverHost) {
    const withSelf: typeof host = {
      ...host,
      leads: (group) => host.ownGroup(group)?.leader()?.isSelf === true,
      send: (group, message) =>
        message.to === host.self ? this.#sendToSelf(group, message) : host.send(group, message),
    };
    this.forwarder = new Forwarder(withSelf);
    this.requests = new ForwardedRequests(withSelf);
    this.requests.onPeerStopping = (peer) => this.forwarder.onPeerStopping(peer);
    this.returning = new ReturningPeers(this.forwarder, host.clock);
    this.#host = host;
  }

  onPeerUp(peer: ReplicaId): void {
    this.onLinked(peer);
    if (this.#host.probes?.(peer) !== true) return;
    this.returning.add(peer);
    this.forwarder.forgetLeader(peer);
  }

  onPeerDown(peer: ReplicaId): void {
    this.returning.delete(peer);
    this.forwarder.onPeerDown(peer);
  }

  /** `dueMs` is as in `Forwarder.tick`. */
  tick(nowMs: number, dueMs: number): void {
    this.forwarder.tick(dueMs);
    this.returning.tick(nowMs);
  }

  /**
   * Ends the forwarding to this replica before a shutdown closes its links. Links keep their order, so a peer's answer to the
   * first notice follows its last request, and its answer to the second shows that it has all results. Each step has `stepMs`.
   */
  async drain(peers: readonly ReplicaId[], stepMs: number): Promise<void> {
    const { clock, scheduler } = this.#host;
    const notify = (peer: ReplicaId): Promise<AttemptOutcome> =>
      new Promise((resolve) => this.forwarder.askOne(NO_GROUP, peer, encodeStopNotice(), resolve, stepMs));
    const outcomes = await Promise.all(peers.map(notify));
    const untilMs = clock.monotonicMs() + stepMs;
    while (this.requests.openWrites > 0 && clock.monotonicMs() < untilMs)
      await new Promise<void>((resolve) => scheduler.after(DRAIN_POLL_MS, resolve));
    await Promise.all(peers.filter((_, at) => outcomes[at] !== 'late').map(notify));
  }

  /**
   * Delivers a message locally, iteratively rather than recursively, since each answer may release the next request.
   */
  #sendToSelf(group: GroupId, message: ClientMessage): void {
    if (this.#own.push([group, message]) > 1) return;
    for (const each of this.#own) this.onMessage(...each);
    this.#own.length = 0;
  }

  onMessage(group: GroupId, message: ClientMessage): void {
    if (message.type === 'clientRequest') this.requests.onRequest(group, message);
    else this.forwarder.onAnswer(message);
  }

  stop(): void {
    this.requests.releaseHeld();
    this.forwarder.stop(new KvorumError('draining', 'The replica stopped before it forwarded the request'));
  }
}
