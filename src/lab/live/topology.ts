import { createServer } from 'node:net';
import { KvorumError } from '../../base/errors/error.js';
import { keyspaceFrom } from '../../config/keyspace.js';
import type { Json } from '../../config/option.js';
import type { Address, ReplicaConfig, Topology } from '../../config/topology.js';
import type { Engine } from './documents.js';

export const LOOPBACK = '127.0.0.1';

/** A semisync keyspace needs a follower; beyond the maximum, the processes would crowd a laptop and the diagram. */
const REPLICAS_MIN = 2;
const REPLICAS_MAX = 12;
const PORT_MAX = 65_535;

/** The keyspaces that the lab adds to every topology, by the short names that scenarios use. */
export type LabKeyspace = Engine | 'siblings' | 'merge';

export const INITIAL_WRITE_QUORUM = 1;

const KEYSPACE_OPTIONS: Readonly<Record<LabKeyspace, Readonly<Record<string, Json>>>> = {
  raft: { engine: 'raft' },
  semisync: { engine: 'semisync', writeQuorum: INITIAL_WRITE_QUORUM, promotion: 'auto' },
  causal: { engine: 'causal' },
  lww: { engine: 'lww' },
  siblings: { engine: 'causal', conflicts: 'siblings' },
  merge: { engine: 'lww', conflicts: 'merge' },
};

export const LAB_KEYSPACES = Object.keys(KEYSPACE_OPTIONS) as readonly LabKeyspace[];

export function keyspaceName(keyspace: LabKeyspace): string {
  return `lab-${keyspace}`;
}

/** Hands out the free loopback ports above a given one. Ephemeral ports could be taken while their replica is down. */
export class PortAllocator {
  #last: number;

  constructor(above: number) {
    this.#last = above;
  }

  async next(): Promise<Address> {
    for (let port = ++this.#last; port <= PORT_MAX; port = ++this.#last) {
      const address = { host: LOOPBACK, port };
      if (await isFree(port)) return { listen: address, advertise: address };
    }
    throw new KvorumError('address_in_use', 'No ports are free above the port of the lab: choose a lower --port');
  }
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, LOOPBACK, () => server.close(() => resolve(true)));
  });
}

/**
 * Derives the lab's topology from a user's. Replica ids, regions, keyspaces and timing stay. Everything that could
 * reach the real cluster is replaced: its name, addresses, data directory, certificates and credentials.
 */
export async function labTopology(given: Topology, dataDir: string, ports: PortAllocator): Promise<Topology> {
  const founders = given.replicas.filter(({ joining }) => !joining);
  if (founders.length < REPLICAS_MIN || founders.length > REPLICAS_MAX) {
    const detail = `The lab runs ${REPLICAS_MIN} to ${REPLICAS_MAX} replicas, and the topology has ${founders.length}`;
    throw new KvorumError('usage', detail);
  }
  const taken = given.keyspaces.find(({ name }) => LAB_KEYSPACES.map(keyspaceName).includes(name));
  if (taken !== undefined) throw new KvorumError('usage', `The lab adds a keyspace ${taken.name}: rename yours`);
  let replicas: ReplicaConfig[] = founders;
  for (const kind of ['http', 'redis', 'peer'] as const) {
    const moved: ReplicaConfig[] = [];
    for (const replica of replicas) moved.push({ ...replica, [kind]: await ports.next() });
    replicas = moved;
  }
  const { tls: _, ...plain } = given;
  const topology: Topology = {
    ...plain,
    cluster: 'lab',
    file: null,
    dataDir,
    memory: false,
    insecureAllowRemote: false,
    replicas,
    local: replicas.map(({ id }) => id),
    auth: { ...given.auth, password: null, passwordFile: null },
    session: { ...given.session, key: null },
    // The lab's clients share one address with the user's, and a proxy's host name must not open the lab to a site.
    api: {
      ...given.api,
      allowedHosts: [],
      ui: true, // The page's overview and keys come from the replicas' event stream.
      clientRequestsPerSecond: null,
      clientBytesPerSecond: null,
      clientConnectionsMax: null,
    },
    // The hold protects a real cluster from a disk that keeps losing its data, which is what the lab is for.
    repair: { ...given.repair, auto: true, replacementsMax: Number.MAX_SAFE_INTEGER },
    log: { level: 'error' },
  };
  const added = LAB_KEYSPACES.map((each) => keyspaceFrom(topology, keyspaceName(each), KEYSPACE_OPTIONS[each]));
  return { ...topology, keyspaces: [...given.keyspaces, ...added] };
}
