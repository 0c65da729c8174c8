import { isKvorumError } from '../../../base/errors/error.js';
import type { KvorumClient } from '../../../client/client.js';
import type { KeyspaceView } from '../../../client/status.js';
import { withRetries } from '../../shared/retries.js';
import { RETRY_MS } from './context.js';

/** The time that each replica gets to answer, while the writers wait. */
const ANSWER_MS = 2000;

export interface AccountReaders {
  readonly client: Pick<KvorumClient, 'keyspaces' | 'status'>;
  readonly connectTo: (node: string, timeoutMs: number) => Pick<KvorumClient, 'close' | 'keyspaces'>;
}

/** The keyspaces, each with the largest account that a reachable replica has: a follower's lags, and the leader evicts by its own. */
export async function largestAccounts({ client, connectTo }: AccountReaders): Promise<readonly KeyspaceView[]> {
  const views = await withRetries(RETRY_MS, () => client.keyspaces());
  if (views.every(({ bound }) => bound === undefined)) return views;
  const ask = async (node: string): Promise<readonly KeyspaceView[]> => {
    const replica = connectTo(node, ANSWER_MS);
    return await replica.keyspaces().finally(() => replica.close());
  };
  const { replicas } = await withRetries(RETRY_MS, () => client.status());
  const answers = replicas.flatMap(({ http }) => http ?? []).map((node) => ask(node).catch(noViews));
  const all = [...views, ...(await Promise.all(answers)).flat()];
  all.sort((one, other) => (one.bound?.stored_bytes ?? -1) - (other.bound?.stored_bytes ?? -1));
  return [...new Map(all.map((view) => [view.keyspace, view])).values()];
}

function noViews(error: unknown): readonly KeyspaceView[] {
  if (!isKvorumError(error)) throw error;
  return [];
}
