import { CAPABILITY, peerSupports, type PeerVersions } from '../../base/releases.js';
import type { Topology } from '../../config/topology.js';
import type { Regions } from '../../engines/regions.js';
import { regionsOf } from './leaderless/options.js';

/** The region layout for an engine; undefined with a single region. */
export function engineRegions(topology: Topology, transport: PeerVersions): Regions | undefined {
  if (new Set(topology.replicas.map(({ region }) => region)).size < 2) return undefined;
  return { of: regionsOf(topology), relays: (member) => peerSupports(transport, member, CAPABILITY.relays) };
}
