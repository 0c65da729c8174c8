/** The engines that order all writes of a group through a leader. */
export type OrderedEngineName = 'raft' | 'semisync';

/** Whether a keyspace, a member or a status is of a leader-based engine. The other engines are leaderless. */
export function hasLeader<Subject extends { readonly engine?: unknown }>(
  subject: Subject,
): subject is Subject & { readonly engine: OrderedEngineName } {
  return subject.engine === 'raft' || subject.engine === 'semisync';
}
