import { readFileSync } from 'node:fs';
import type { Test } from 'tap';
import { parse } from 'yaml';
import { CALM } from '../fixtures/calm.js';
import { retryUntil } from '../fixtures/until.js';
import { TestCluster } from './test-cluster.js';

/** configs/semisync.yaml as it is shipped, but for its ports and its folder. */
export function startShipped(t: Test): Promise<TestCluster> {
  const settings = parse(readFileSync('configs/semisync.yaml', 'utf8')) as { replicas: { id: string }[] };
  return TestCluster.start(t, { hosts: 'one process', replicas: settings.replicas, settings });
}

/** `leader` and so many followers, a process each. */
export function startSemisync(t: Test, followers: number, keyspace: object, timing: object = {}): Promise<TestCluster> {
  const replicas = Array.from({ length: followers + 1 }, (_, at) => ({ id: at === 0 ? 'leader' : `follower${at}` }));
  const keyspaces = { default: { engine: 'semisync', leader: 'leader', ...keyspace } };
  return TestCluster.start(t, { replicas, settings: { keyspaces, timing: { ...CALM, ...timing } } });
}

/** Resolves to the leader once so many followers are available to it. The default is whichever replica leads. */
export function untilAvailable(cluster: TestCluster, followers: number, leader?: string): Promise<string> {
  return retryUntil(`${followers} available followers`, async () => {
    const id = leader ?? (await cluster.agreedLeader());
    return (await cluster.status(id)).keyspaces[0]?.['available'] === followers ? id : undefined;
  });
}

/** Resolves to the data of these replicas once it is the same. */
export function agreed(cluster: TestCluster, ids = cluster.ids): Promise<Readonly<Record<string, string>>> {
  return retryUntil('equal data', async () => {
    const dumps = await Promise.all(ids.map((id) => cluster.ask(id, 'GET', '/dump')));
    const distinct = new Set(dumps.map(({ body }) => JSON.stringify([body['offset'], body['data']])));
    return distinct.size === 1 ? (dumps[0]?.body['data'] as Record<string, string>) : undefined;
  });
}
