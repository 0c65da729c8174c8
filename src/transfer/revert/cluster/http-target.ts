/** A cluster as the target of an undo or a rewind, through the routes under /admin/revert. */
import type { KvorumClient } from '../../../client/client.js';
import { query } from '../../../client/query.js';
import type { ClusterRequest } from '../../../client/requests.js';
import { completeCatalog } from '../../archive/catalog.js';
import { clusterSource } from '../../archive/cluster/cluster-source.js';
import { RETRY_TIMEOUT_MS, withRetries } from '../../shared/retries.js';
import { encodeUnits, type Outcome, type RevertTarget, type RewindStep } from '../target.js';

function bodyOf(step: RewindStep): NonNullable<ClusterRequest['body']> {
  if (step.step === 'open') return { id: step.id };
  if (step.step === 'write') return { id: step.id, abandoned_ms: step.abandonedMs };
  const { after, atMs, keyspaces, owner, prefix, target } = step;
  return { after, at_ms: atMs, keyspaces, owner, target, ...(prefix !== '' && { prefix }) };
}

export function httpTarget(client: KvorumClient): RevertTarget {
  const source = clusterSource(client);
  // Each request is idempotent, so it is retried on any replica like a read.
  const post = <Answer>(path: string, content: Pick<ClusterRequest, 'body' | 'bytes'>): Promise<Answer> =>
    withRetries(RETRY_TIMEOUT_MS, () =>
      client['requests'].call({ kind: 'read', method: 'POST', path: `/admin/revert/${path}`, ...content }, {}),
    ) as Promise<Answer>;
  return {
    catalog: () => withRetries(RETRY_TIMEOUT_MS, () => completeCatalog(source)),
    hurry: async () => (await post<{ readonly running: boolean }>('hurry', { body: {} })).running,
    rewind: (step) => post(step.step, { body: bodyOf(step) }),
    write: async (keyspace, units, { load, rewindId }) => {
      const path = `keys${query({ keyspace, rewind: rewindId, load })}`;
      return (await post<{ readonly outcomes: readonly Outcome[] }>(path, { bytes: encodeUnits(units) })).outcomes;
    },
  };
}
