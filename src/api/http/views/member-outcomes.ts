import type { ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { KeyspaceOutcome } from '../../../replica/member-control.js';
import type { Keyspace } from '../../../replica/router.js';
import { baseUrl } from '../peers/peer-requests.js';

export function outcomeDocument({ done, error, index, keyspace, ok }: KeyspaceOutcome): Record<string, unknown> {
  const document = { keyspace, ok, done, ...(index === undefined ? {} : { index }) };
  if (error === undefined) return document;
  return { ...document, code: error.code, detail: error.message, retry: error.spec.retry };
}

/**
 * Picks the error to report for a partly failed change. An unknown outcome takes precedence over a refusal, as it needs
 * more care. The member `results` lists the outcome of each keyspace.
 */
export function failureOf(
  id: ReplicaId,
  keyspaces: readonly Keyspace[],
  outcomes: readonly KeyspaceOutcome[],
): KvorumError | null {
  const failed = outcomes.filter(({ ok }) => !ok);
  const worst = failed.find(({ error }) => error?.spec.retry === 'outcome-unknown') ?? failed[0];
  if (worst?.error === undefined) return null;
  const { code, extra, message } = worst.error;
  const where = outcomes.every(({ error }) => error === worst.error) ? '' : `Keyspace ${worst.keyspace}: `;
  const leader = keyspaces.find(({ name }) => name === worst.keyspace)?.leader() ?? null;
  return new KvorumError(code, `${where}${message}`, {
    cause: worst.error,
    extra: {
      ...extra,
      id,
      keyspace: worst.keyspace,
      leader: leader?.id ?? null,
      leader_http: baseUrl(leader?.http ?? null),
      results: outcomes.map(outcomeDocument),
    },
  });
}
