/** The topology files that the operator edits. */
import type { TopologyFields } from '../fixtures/virtual-cluster.js';

export const FOUNDERS: readonly string[] = ['n1', 'n2', 'n3'];

/** A port on which nothing listens. */
export const DEAD_PORT = 99;

export const KEYSPACES = {
  default: { engine: 'lww' },
  notes: { engine: 'causal' },
  orders: { engine: 'raft' },
  feed: { engine: 'semisync', promotion: 'auto' },
  late: { engine: 'raft' },
  pairs: { engine: 'semisync', promotion: 'auto', replicationFactor: 2 },
} as const;
export type KeyspaceName = keyof typeof KEYSPACES;

/** The keyspaces with which each kind of cluster is founded. */
export const SHAPES = {
  mixed: ['default', 'notes', 'orders', 'feed'],
  leaderless: ['default', 'notes'],
  placed: ['default', 'orders', 'pairs'],
} as const satisfies Record<string, readonly KeyspaceName[]>;
export type Shape = keyof typeof SHAPES;

export function isLeaderless(name: KeyspaceName): boolean {
  return ['lww', 'causal'].includes(KEYSPACES[name].engine);
}

export interface TopologyFile {
  /** The peer port of each listed replica. */
  readonly ports: Readonly<Record<string, number>>;
  /** The listed replicas that are marked `joining`. */
  readonly joining: readonly string[];
  readonly keyspaces: readonly KeyspaceName[];
}

/** The port of a replica that has not moved: 3 for n3. */
export function portOf(id: string): number {
  return Number(id.slice(1));
}

/** The file of the founders, whose ports begin above `firstPort`. */
export function foundingFile(shape: Shape, firstPort = 0): TopologyFile {
  const ports = Object.fromEntries(FOUNDERS.map((id) => [id, firstPort + portOf(id)]));
  return { ports, joining: [], keyspaces: SHAPES[shape] };
}

/** The file with another port for a replica, or with null without that replica. */
export function withPort(file: TopologyFile, id: string, port: number | null): TopologyFile {
  const entries = Object.entries({ ...file.ports, [id]: port });
  return {
    ...file,
    ports: Object.fromEntries(entries.filter((entry): entry is [string, number] => entry[1] !== null)),
  };
}

export function addressOf(port: number): string {
  return `127.0.0.1:${port}`;
}

/** The file as `self` reads it. Its own entry may advertise another port than `listenPort`. */
export function fieldsOf(
  { joining, keyspaces, ports }: TopologyFile,
  self: string,
  listenPort: number,
): TopologyFields {
  return {
    keyspaces: Object.fromEntries(keyspaces.map((name) => [name, KEYSPACES[name]])),
    replicas: Object.entries(ports).map(([id, port]) => ({
      id,
      peer: { listen: addressOf(id === self ? listenPort : port), advertise: addressOf(port) },
      joining: joining.includes(id),
    })),
  };
}
