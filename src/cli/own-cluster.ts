import { existsSync, readFileSync } from 'node:fs';
import { decodeText } from '../base/text-encoding.js';
import type { ReplicaConfig, Topology } from '../config/topology.js';

/** The name of the default topology file in the working directory. */
export const OWN_TOPOLOGY = 'kvorum.yaml';

/** Connection defaults from the topology in the working directory. TLS files are given as paths. */
export interface OwnCluster {
  readonly node: string;
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
}

/**
 * Reads connection defaults from the local topology. Null if there is none, or no replica of it has an HTTP address.
 * Rejects if the file is invalid: with a misspelt `tls`, a command would send its password in plaintext.
 */
export async function ownCluster(): Promise<OwnCluster | null> {
  if (!existsSync(OWN_TOPOLOGY)) return null;
  // Imported lazily: loading the topology parser takes longer than most commands.
  const { loadTopology } = await import('../config/load.js');
  return await settingsOf(loadTopology({ file: OWN_TOPOLOGY, env: process.env }).topology);
}

/** Whether the working directory is one that `kvorum init` has written for commands, where the topology runs no replica. */
export function isAdminDirectory(): boolean {
  try {
    return existsSync('clients') && /^local: *\[ *\]/m.test(decodeText(readFileSync(OWN_TOPOLOGY)));
  } catch {
    return false;
  }
}

/** A replica's entry in the local topology, if there is one. */
export async function ownReplica(id: string): Promise<ReplicaConfig | undefined> {
  if (!existsSync(OWN_TOPOLOGY)) return undefined;
  const { loadTopology } = await import('../config/load.js');
  const { topology } = loadTopology({ file: OWN_TOPOLOGY, env: process.env });
  return topology.replicas.find((replica) => replica.id === id);
}

async function settingsOf({ local, replicas, tls }: Topology): Promise<OwnCluster | null> {
  const http = tls?.http ?? null;
  const { httpUrl, isWildcard } = await import('../config/address.js');
  const near = replicas.toSorted((one, other) => Number(local.includes(other.id)) - Number(local.includes(one.id)));
  const nodes = near.flatMap(({ http: address, id }) => {
    if (address === null) return [];
    // A certificate names the advertised host. Without one, loopback also works in a container whose port is mapped.
    const isLoopback = http === null && local.includes(id) && isWildcard(address.listen.host);
    return [httpUrl(isLoopback ? { host: '127.0.0.1', port: address.listen.port } : address.advertise, tls)];
  });
  if (nodes.length === 0) return null;
  if (http === null) return { node: nodes.join(',') };
  const { cert, key } = tls?.peer ?? http;
  return {
    node: nodes.join(','),
    ...(http.ca !== null && { ca: http.ca }),
    // Omit an unneeded client certificate, so that users who cannot read its key can still run commands.
    ...(http.clients === 'none' ? {} : { cert, key }),
  };
}
