import { join } from 'node:path';
import type { Test } from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import { replicaId } from '../../../src/base/brand.js';
import { silentLogger } from '../../../src/base/logger.js';
import { loadTopology } from '../../../src/config/load.js';
import { startNode, type ReplicaNode } from '../../../src/host/node.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { encodeRequest, RawClient } from '../../fixtures/resp-wire.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { THREAD_CLOCK } from '../../fixtures/thread-clock.js';
import { until } from '../../fixtures/until.js';

/** A topology file: the site, a number that stands for three ports, at which it lists each replica. */
type File = Readonly<Record<string, number>>;
export const FOUNDERS: File = { n1: 1, n2: 2, n3: 3 };
const SITES = 7;

/** Starts the founders in this thread. Any replica can be restarted at another site, or on another disk. */
export async function sites(t: Test, settings: (id: string, dir: string) => object = () => ({}), founders = FOUNDERS) {
  const ports = await portsBelowEphemeral(3 * SITES);
  const dir = testDirectory(t);
  const running = new Map<string, ReplicaNode>();
  let incarnation = 0;
  const at = (site: number) => {
    const address = (offset: number): string => `127.0.0.1:${ports[3 * (site - 1) + offset]}`;
    return { peer: address(0), http: address(1), redis: address(2) };
  };
  const node = (disk: string): ReplicaNode => assertDefined(running.get(disk), `${disk} runs`);
  const stop = async (...disks: readonly string[]): Promise<void> => {
    for (const disk of disks) {
      await node(disk).close();
      running.delete(disk);
    }
  };
  const start = async (self: string, file: File = founders, disk = self): Promise<void> => {
    const replicas = Object.entries(file).map(([id, site]) => {
      return { id, ...at(site), joining: !(id in founders), region: id in founders ? 'eu' : 'us' };
    });
    const shared = { cluster: 'c', keyspaces: { default: {} }, storage: { fsync: false }, repair: { auto: true } };
    const text = JSON.stringify({
      ...shared,
      dataDir: join(dir, disk),
      replicas,
      local: [self],
      ...settings(self, dir),
    });
    const options = { topology: loadTopology({ text }).topology, logger: silentLogger, clock: THREAD_CLOCK };
    running.set(disk, await startNode({ ...options, replica: replicaId(self), incarnation: ++incarnation }));
  };
  /** Waits until the replicas are ready and connected to each other. */
  const meet = async (...disks: readonly string[]): Promise<void> => {
    const nodes = disks.map(node);
    const hasMet = ({ id, replica, router }: ReplicaNode): boolean =>
      router.readiness().every(({ ok }) => ok) &&
      nodes.every((other) => other.id === id || replica.transport.isUp(other.id));
    await until(`${disks.join()} meet`, () => nodes.every(hasMet));
  };
  const call = async (disk: string, ...words: readonly string[]): Promise<string> => {
    const client = await RawClient.open(Number(node(disk).endpoints.redis?.split(':')[1]));
    client.send(encodeRequest(...words));
    const replies = await client.replies(1);
    client.close();
    return replies.join();
  };
  const seen = (disk: string, id: string) => node(disk).router.replicas.find((each) => each.id === id);
  t.teardown(() => stop(...running.keys()));
  for (const id of Object.keys(founders)) await start(id);
  await meet(...Object.keys(founders));
  return { at, call, dir, meet, node, seen, start, stop };
}
