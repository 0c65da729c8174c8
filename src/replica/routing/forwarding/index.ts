import type { GroupId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { ClientMessage } from '../../../engines/messages.js';
import type { ForwardingHost } from './attempts.js';
import { Forwarder } from './forwarder.js';
import { ForwardedRequests, type ReceiverHost } from './receiver.js';

export type { AttemptOutcome } from './attempts.js';
export { Forwarder, isRefusal } from './forwarder.js';
export { PeerLinkApi } from './peer-api.js';
export { RemotePartition, type RemotePartitionOptions } from './remote-partition.js';
export { encodeRequest } from './request.js';

/** The routing information that forwarding needs: the groups held here, and the holders of the others. */
export type HeldGroups = Pick<ForwardingHost, 'holders'> & Pick<ReceiverHost, 'ownGroup' | 'refusesWrites'>;

/** Both sides of forwarding in one replica: sending its own requests, and serving those of its peers. */
export class Forwarding {
  readonly forwarder: Forwarder;
  readonly requests: ForwardedRequests;
  /** The queue of messages from this replica to itself that are being delivered. */
  readonly #own: (readonly [GroupId, ClientMessage])[] = [];

  constructor(host: ForwardingHost & ReceiverHost) {
    const withSelf: typeof host = {
      ...host,
      leads: (group) => host.ownGroup(group)?.leader()?.isSelf === true,
      send: (group, message) =>
        message.to === host.self ? this.#sendToSelf(group, message) : host.send(group, message),
    };
    this.forwarder = new Forwarder(withSelf);
    this.requests = new ForwardedRequests(withSelf);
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
