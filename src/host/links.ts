import type { Logger } from '../base/logger.js';
import type { Prng } from '../base/prng.js';
import { delaysOf } from '../config/region-delays.js';
import type { ReplicaConfig, Topology } from '../config/topology.js';
import type { Storage } from '../storage/storage.js';
import type { Certificates } from '../tls/certificates.js';
import { createDelayedTransport } from '../transport/delayed.js';
import { createTcpTransport } from '../transport/tcp/index.js';
import { sockets } from '../transport/tcp/sockets.js';
import type { StreamNetwork } from '../transport/tcp/streams.js';
import { createTlsNetwork } from '../transport/tcp/tls-sockets.js';
import type { Transport } from '../transport/transport.js';

export interface LinksOptions {
  readonly topology: Topology;
  readonly config: ReplicaConfig;
  readonly startNumber: number;
  readonly storage: Storage;
  /** The replica's TLS certificates; null without TLS. */
  readonly certificates: Certificates | null;
  readonly logger: Logger;
  readonly prng: Prng;
  /** The source of plaintext connections, in place of the system's sockets. */
  readonly network?: StreamNetwork;
  readonly standIn?: { readonly isAvailable: boolean };
}

export type NetworkOptions = Pick<LinksOptions, 'certificates' | 'logger' | 'network'>;

/** The source of a replica's peer connections. */
export function networkOf({ certificates, logger, network = sockets }: NetworkOptions): StreamNetwork {
  const tls = certificates?.peer ?? null;
  return tls === null ? network : createTlsNetwork(tls, logger);
}

/** Creates the peer links of a replica from its topology. */
export function createLinks(options: LinksOptions): Transport {
  const { config, startNumber, logger, prng, storage, topology } = options;
  const { id: self, peer: own } = config;
  const transport = createTcpTransport({
    self,
    cluster: topology.cluster,
    startNumber,
    folder: storage.folder,
    keyspaces: topology.keyspaces,
    listen: own.listen,
    advertise: own.advertise,
    peers: topology.replicas
      .filter(({ id }) => id !== self)
      .map(({ id, peer }) => ({ id, host: peer.advertise.host, port: peer.advertise.port })),
    logger,
    prng,
    sendsPulses: () => options.standIn?.isAvailable === true,
    network: networkOf(options),
  });
  const rangeMs = delaysOf(topology, self);
  const seed = topology.network.delaySeed;
  return rangeMs === null ? transport : createDelayedTransport(transport, { self, rangeMs, seed });
}
