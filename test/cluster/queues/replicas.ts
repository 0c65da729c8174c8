import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Test } from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import { TestCluster } from '../test-cluster.js';

/** The Redis port of the first replica in the examples of docs/queues.md. */
const DOCUMENTED_PORT = 6101;

export function startReplicas(t: Test, keyspace: object = { engine: 'raft' }, more?: object): Promise<TestCluster> {
  return TestCluster.start(t, { settings: { keyspaces: { default: keyspace }, ...more } });
}

/** The term of the default keyspace at each replica. */
export async function termsOf(cluster: TestCluster): Promise<number[]> {
  const statuses = await Promise.all(cluster.ids.map((id) => cluster.status(id)));
  return statuses.map(({ keyspaces: [view] }) => Number(view?.epoch ?? view?.term));
}

/** Writes the configuration file of that name from docs/queues.md, with the ports of the cluster. */
export function writeDocumentedFile({ folder, replicas }: TestCluster, name: string): string {
  const blocks = readFileSync('docs/queues.md', 'utf8').matchAll(/^```\w+\n(?:#|\/\/) (\S+)\n([^]*?)^```/gm);
  const [, , text = ''] = assertDefined(
    [...blocks].find(([, title]) => title === name),
    `docs/queues.md shows ${name}`,
  );
  const portOf = (documented: string): string => String(replicas[Number(documented) - DOCUMENTED_PORT]?.redisPort);
  const file = join(folder, name);
  writeFileSync(file, text.replaceAll(/\b610[123]\b/g, portOf));
  return file;
}
