import { assertDefined } from '../../../../base/assert.js';
import type { GroupId, ReplicaId } from '../../../../base/brand.js';
import { silentLogger } from '../../../../base/logger.js';
import type { Prng } from '../../../../base/prng.js';
import { PROTOCOL_VERSIONS } from '../../../../base/releases.js';
import type { Topology } from '../../../../config/topology.js';
import { isPubSubMessage, type EngineMessage } from '../../../../engines/messages.js';
import { createTcpTransport, type LinkTimings } from '../../../../transport/tcp/index.js';
import type { Envelope, Transport, TransportHandlers } from '../../../../transport/transport.js';
import { WrappedTransport } from '../../../../transport/wrapped.js';
import type { Machine } from '../machine.js';
import { Host } from './host.js';
import type { Network } from './network.js';

export interface LinkOptions {
  readonly self: ReplicaId;
  readonly topology: Topology;
  readonly network: Network;
  readonly machine: Machine;
  readonly runId: number;
  readonly prng: Prng;
  /** The identity of the data directory. */
  readonly folder: string | null;
  /** The highest protocol version to offer. */
  readonly protocol: number;
  /** Whether the handshake carries the layouts of the keyspaces, as a server's does. */
  readonly statesLayouts: boolean;
  /** Whether a broken link is tunnelled through a third replica, as a server's is. */
  readonly tunnels: boolean;
  /** Called for each outgoing message. */
  onMessage(group: GroupId, message: EngineMessage): void;
  /** Called for each incoming message. */
  onReceived(group: GroupId, message: EngineMessage): void;
}

/** Creates the production peer links (src/transport/tcp) for one run of a simulated process. */
export function createLinks(options: LinkOptions): Transport {
  const { folder, runId, machine, network, prng, self, topology } = options;
  const host = new Host(network, self, machine, runId);
  const addresses = new Map(topology.replicas.map(({ id, peer }) => [id, peer.advertise]));
  const address = assertDefined(addresses.get(self), 'a replica is in its topology');
  const links = createTcpTransport({
    self,
    cluster: topology.cluster,
    startNumber: runId,
    folder,
    ...(options.statesLayouts && { keyspaces: topology.keyspaces }),
    listen: address,
    advertise: address,
    peers: [...addresses].map(([id, peer]) => ({ id, ...peer })),
    logger: silentLogger,
    prng,
    clock: machine.clock,
    scheduler: machine.schedulerOf(runId),
    timings: timingsFor(topology, options.tunnels),
    queueBytesMax: network.faults.capacityBytes,
    network: host,
    versions: { ...PROTOCOL_VERSIONS, max: options.protocol },
  });
  return new ObservedLinks(links, host, options);
}

/** A transport wrapper that reports every message before it is sent, and before it is handled. */
class ObservedLinks extends WrappedTransport {
  readonly #host: Host;
  readonly #options: LinkOptions;

  constructor(links: Transport, host: Host, options: LinkOptions) {
    super(links);
    this.#host = host;
    this.#options = options;
  }

  start(handlers: TransportHandlers): Promise<void> {
    return this.inner.start({
      ...handlers,
      onMessages: (from, envelopes) => {
        for (const { group, message } of envelopes) this.#options.onReceived(group, message);
        handlers.onMessages(from, envelopes);
      },
    });
  }

  override ping(to: ReplicaId, busy?: boolean): void {
    if (this.#host.isAlive) super.ping(to, busy);
  }

  override send(to: ReplicaId, envelopes: readonly Envelope[]): boolean {
    if (!this.#host.isAlive || !this.isUp(to)) return false;
    for (const { group, message } of envelopes) this.#options.onMessage(group, message);
    this.#host.keepsOrder = envelopes.some(({ message }) => reliesOnOrder(message));
    this.#host.isRetransmitted = envelopes.some(({ message }) => isPubSubMessage(message));
    const sent = super.send(to, envelopes);
    this.#host.keepsOrder = this.#host.isRetransmitted = false;
    return sent;
  }
}

/** Pub/sub and forwarded requests have no sequence check: a copy would run twice, and a pipeline out of order. */
function reliesOnOrder(message: EngineMessage): boolean {
  return isPubSubMessage(message) || message.type === 'forwardProposal' || message.type === 'clientRequest';
}

/** The default link timings of src/transport/tcp, scaled to election timeouts of tenths of a second. */
function timingsFor({ timing: { heartbeatMs, electionTimeoutMs } }: Topology, tunnels: boolean): LinkTimings {
  return {
    handshakeTimeoutMs: 2 * electionTimeoutMs[1],
    pingIntervalMs: 2 * heartbeatMs,
    silenceTimeoutMs: 3 * electionTimeoutMs[1],
    probeAfterMs: tunnels ? 4 * heartbeatMs : Infinity,
    frameDeadlineMs: 10 * electionTimeoutMs[1],
    reconnectMinMs: 2,
    reconnectMaxMs: electionTimeoutMs[1],
    refusedRetryMs: 10 * electionTimeoutMs[1],
  };
}
