import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { PREVIOUS_RELEASE } from '../../src/base/releases.js';
import type { TestCluster } from '../cluster/test-cluster.js';

export const PATIENCE_MS = 120_000;

/** The feature level of the last release. */
export const LAST_LEVEL: number = PREVIOUS_RELEASE.level;

/** The settings that all releases read. Checkpoints and new log segments come often, so that the disk has some of everything. */
export const SETTINGS = {
  timing: { electionTimeoutMs: [600, 1200] },
  keyspaces: {
    default: { engine: 'raft' },
    feed: { engine: 'semisync', leader: 'n1', writeQuorum: 1, promotion: 'auto' },
  },
  storage: { checkpointBytes: 65_536, segmentBytes: 131_072, retainBytes: 65_536 },
};

/** One keyspace of every engine, and one that keeps siblings. */
export const EVERY_ENGINE = {
  ...SETTINGS.keyspaces,
  likes: { engine: 'lww' },
  carts: { engine: 'causal' },
  notes: { engine: 'causal', conflicts: 'siblings' },
};
export const KEYSPACES = Object.keys(EVERY_ENGINE);

/** Shuts a replica down, and starts it with the version of `cli`. Resolves when it is ready. */
export async function restart(cluster: TestCluster, id: string, cli: string): Promise<void> {
  await cluster.drain(id);
  await cluster.start(id, { cli });
  await cluster.ready([id]);
}

/** The names of all checkpoint files of a replica, each with the directory of its group. */
export function checkpointFiles({ dataDir }: TestCluster, id: string): readonly string[] {
  const dir = join(dataDir, id, 'checkpoint');
  return readdirSync(dir).flatMap((group) => readdirSync(join(dir, group)).map((name) => `${group}/${name}`));
}
