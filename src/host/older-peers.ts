/**
 * Keeps a replica from upgrading its data directory beside peers that are too old for this version. Opening a directory
 * raises its feature level and converts its files, after which the former release refuses it.
 */
import { join } from 'node:path';
import { KvorumError } from '../base/errors/error.js';
import { CURRENT_RELEASE, PREVIOUS_RELEASE, PROTOCOL_VERSIONS } from '../base/releases.js';
import { systemScheduler } from '../base/scheduler.js';
import { formatAddress, parseAddress } from '../config/address.js';
import type { HostPort, ReplicaConfig, Topology } from '../config/topology.js';
import { identityIn } from '../replica/control/repair/directory.js';
import type { IdentityFile } from '../storage/identity.js';
import { DEFAULT_TIMINGS } from '../transport/tcp/timings.js';
import { inquireVersions } from '../transport/tcp/version-inquiry.js';
import { releaseGapText } from '../wire/handshake.js';
import { networkOf, type NetworkOptions } from './links.js';

/** The wait of an empty directory for a peer that accepts no connection. It is short: such a directory loses nothing, and often replaces a dead host. */
const EMPTY_WAIT_MS = 1000;

export interface OlderPeersOptions extends NetworkOptions {
  readonly topology: Topology;
  readonly config: ReplicaConfig;
}

/** Throws peer_too_old if the directory is empty or below the previous release's level, and a peer runs an older release. Writes nothing. */
export async function refuseOlderPeers(options: OlderPeersOptions): Promise<void> {
  const { config, topology } = options;
  if (topology.memory) return;
  const dir = join(topology.dataDir, config.id);
  const found = identityIn({ dir });
  if ((found?.featureLevel ?? 0) >= PREVIOUS_RELEASE.level) return;
  const { cluster } = topology;
  const address = formatAddress(config.peer.advertise);
  const own = { cluster, self: config.id, versions: PROTOCOL_VERSIONS, startNumber: 0, folder: null, address };
  const network = networkOf(options);
  const connectMs = found === null ? EMPTY_WAIT_MS : DEFAULT_TIMINGS.handshakeTimeoutMs;
  const answers = await Promise.all(
    peerAddresses(options, found).map((peer) =>
      inquireVersions(network.connect(peer), own, systemScheduler, connectMs),
    ),
  );
  const older = answers
    .filter((answer) => answer !== null)
    .find((answer) => answer.cluster === cluster && answer.versions.max < PROTOCOL_VERSIONS.min);
  if (older === undefined) return;
  throw new KvorumError(
    'peer_too_old',
    `${dir} is left unchanged: ${releaseGapText(older, config.id)}. Stop the whole cluster and start it with ` +
      `${CURRENT_RELEASE.name}, or upgrade it to ${PREVIOUS_RELEASE.name} first, one replica at a time`,
  );
}

/** The peers of the topology and of the directory's address book, which also has the members that were added or have moved. */
function peerAddresses({ config, topology }: OlderPeersOptions, found: IdentityFile | null): readonly HostPort[] {
  const listed = topology.replicas.map(({ id, peer }) => ({ id, peer: formatAddress(peer.advertise) }));
  const stated = (found?.addresses ?? []).map(({ statement: { current, id } }) => ({ id, peer: current.peer }));
  const addresses = [...listed, ...stated].flatMap(({ id, peer }) => (id === config.id ? [] : (peer ?? [])));
  return [...new Set(addresses)].map((text) => parseAddress(text)).filter((address) => typeof address !== 'string');
}
