import type { Test } from 'tap';
import { replicaId } from '../../../src/base/brand.js';
import { VirtualCluster, type VirtualNode } from '../../fixtures/virtual-cluster.js';
import { connectTo } from '../../fixtures/virtual-redis.js';

/** A topology file: the site, a number that stands for three ports, at which it lists each replica. */
type File = Readonly<Record<string, number>>;
export const FOUNDERS: File = { n1: 1, n2: 2, n3: 3 };

/** The addresses of a site. */
export function at(site: number): { readonly peer: string; readonly http: string; readonly redis: string } {
  return { peer: `127.0.0.1:${7000 + site}`, http: `127.0.0.1:${8000 + site}`, redis: `127.0.0.1:${6000 + site}` };
}

/** Starts the founders on virtual time. Any replica can be restarted at another site, or on another disk. */
export async function sites(t: Test, settings: object = {}, founders = FOUNDERS) {
  const replicasOf = (file: File): object[] =>
    Object.entries(file).map(([id, site]) => {
      return { id, ...at(site), joining: !(id in founders), region: id in founders ? 'eu' : 'us' };
    });
  const topology = { replicas: replicasOf(founders), repair: { auto: true }, ...settings };
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology });
  const node = (disk: string): VirtualNode => cluster.node(disk);
  const stop = async (...disks: readonly string[]): Promise<void> => {
    for (const disk of disks) await cluster.stop(disk);
  };
  const start = async (self: string, file: File = founders, disk = self): Promise<void> => {
    await cluster.start(disk, { self: replicaId(self), topology: { replicas: replicasOf(file) } });
  };
  /** Copies the disk of a stopped replica to the disk `copy`. */
  const copy = (disk: string): void => void cluster.disks.set('copy', cluster.diskOf(disk).clone());
  /** Waits until the replicas are ready and connected to each other. */
  const meet = async (...disks: readonly string[]): Promise<void> => {
    const nodes = disks.map(node);
    const hasMet = ({ id, replica, router }: VirtualNode): boolean =>
      router.readiness().every(({ ok }) => ok) &&
      nodes.every((other) => other.id === id || replica.transport.isUp(other.id));
    await cluster.until(`${disks.join()} meet`, () => nodes.every(hasMet));
  };
  const call = async (disk: string, command: string): Promise<string> => {
    const socket = connectTo(node(disk));
    socket.send(command);
    const reply = await cluster.until(`the reply to ${command}`, () => socket.take()[0]);
    socket.destroy();
    return reply;
  };
  const seen = (disk: string, id: string) => node(disk).router.replicas.find((each) => each.id === id);
  await meet(...Object.keys(founders));
  return { call, cluster, copy, meet, node, seen, start, stop, until: cluster.until };
}
