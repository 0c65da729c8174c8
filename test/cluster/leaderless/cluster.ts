import type { Test } from 'tap';
import { createPrng } from '../../../src/base/prng.js';
import { CALM } from '../../fixtures/calm.js';
import { retryUntil } from '../../fixtures/until.js';
import { ProxyNetwork } from '../network.js';
import { TestCluster } from '../test-cluster.js';

const KEYSPACES = {
  default: { engine: 'causal' },
  likes: { engine: 'lww' },
  orders: { engine: 'raft', reads: 'stale' },
};

/** How long a replica waits for a session's writes and for a level. Whatever is on its way arrives, however busy the machine is. */
const LONG = { sessionMs: 15_000, levelMs: 20_000 };
/** The waits for tests of what cannot arrive. */
export const SHORT = { sessionMs: 400, levelMs: 1500 };

/** Three replicas in this thread, whose links can be cut and healed. */
export async function startLeaderless(t: Test, keyspaces: object = KEYSPACES, waits = LONG): Promise<TestCluster> {
  const timing = { ...CALM, gossipMs: 50, requestTimeoutMs: waits.levelMs };
  const settings = { keyspaces, timing, session: { waitMs: waits.sessionMs } };
  return TestCluster.start(t, { hosts: 'this thread', network: await ProxyNetwork.create(3, createPrng(7)), settings });
}

/** Resolves when all running replicas hold `value` under `key`. */
export function untilEverywhere(
  cluster: TestCluster,
  keyspace: string,
  key: string,
  value: string | null,
): Promise<boolean> {
  return retryUntil(`${key} is ${value} everywhere`, async () => {
    const path = `/keyspaces/${keyspace}/kv/${key}?consistency=one`;
    const answers = await Promise.all(cluster.running.map(({ id }) => cluster.ask(id, 'GET', path)));
    return answers.every(({ body, status }) => (value === null ? status === 404 : body['value'] === value));
  });
}
