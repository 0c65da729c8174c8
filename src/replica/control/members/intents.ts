/** The record of the system group that says which replicas are joining or leaving. All other members are active. */
import { Buffer } from 'node:buffer';
import type { ReplicaId, Revision } from '../../../base/brand.js';
import type { MemberInfo } from '../../../engines/raft/membership.js';
import type { Guard, KvReader, Operation } from '../../../kv/types.js';
import { parse } from '../metadata/records.js';

const KEY = 'members';

export interface Joining {
  readonly id: ReplicaId;
  readonly state: 'joining';
  readonly stage: 'awaited' | 'learner' | 'caughtUp' | 'voter';
  readonly member: MemberInfo;
  /** False if the replica is to stay a learner. */
  readonly votes: boolean;
  /** The replica's data directory, if a keyspace has promoted the replica before the system group (rule M4). */
  readonly folder?: string | null;
}

export interface Leaving {
  readonly id: ReplicaId;
  readonly state: 'leaving';
  readonly stage: 'waiting' | 'draining' | 'fenced' | 'handedOver' | 'removed';
  /** Set if the removal undoes an addition. */
  readonly isWithdrawal?: true;
  /** As `Removals.graceMs`. */
  readonly graceMs?: number | undefined;
  readonly replacedBy?: ReplicaId | undefined;
  /** Set if the replica was unreachable when its removal was ordered: the absence after which it leaves without a handover. */
  readonly givesUpAfterMs?: number | undefined;
}

export type Intent = Joining | Leaving;

export interface Intents {
  /** At most one per replica, oldest first. */
  readonly list: readonly Intent[];
  /**
   * The replicas whose roles an operator set in one raft keyspace alone, as releases up to 0.9 allowed. The reconciler leaves
   * their roles in raft keyspaces as they are, until the replica's next change.
   */
  readonly exempt: readonly ReplicaId[];
  /** Null before the first change. */
  readonly revision: Revision | null;
}

export const NO_INTENTS: Intents = { list: [], exempt: [], revision: null };
export const INTENTS_DELETE: Operation = { op: 'delete', key: KEY };

export function readIntents(reader: KvReader): Intents {
  const item = reader.get(KEY);
  return item === undefined ? NO_INTENTS : { ...(parse(item) as Intents), revision: item.modRevision };
}

/** Builds a guard that holds while the record is unchanged. */
export function intentsGuard({ revision }: Intents): Guard {
  return { key: KEY, condition: revision === null ? { kind: 'absent' } : { kind: 'revision', revision } };
}

/** Builds the compare-and-swap that stores a changed record. */
export function intentsPut(intents: Intents): Operation {
  const { exempt, list } = intents;
  return { op: 'put', value: Buffer.from(JSON.stringify({ list, exempt })), ...intentsGuard(intents) };
}

export function intentOf({ list }: Intents, id: ReplicaId | undefined): Intent | undefined {
  return list.find((intent) => intent.id === id);
}

/** Sets the intent of a replica, or deletes it with null. */
export function withIntent(intents: Intents, id: ReplicaId, next: Intent | null): Intents {
  const list = intents.list.flatMap((intent) => (intent.id === id ? (next ?? []) : intent));
  return { ...intents, list: next === null || list.includes(next) ? list : [...list, next] };
}

export function leaversOf({ list }: Intents): readonly Leaving[] {
  return list.filter((intent) => intent.state === 'leaving');
}

/** The replicas that have begun to leave. They are unready, and get no leaderships or partitions. */
export function departing(intents: Intents): readonly ReplicaId[] {
  return leaversOf(intents).flatMap(({ id, stage }) => (stage === 'waiting' ? [] : id));
}

/** Whether the replica refuses writes, because a later one might never reach its peers. */
export function isFenced(intent: Intent | undefined): boolean {
  return intent?.state === 'leaving' && intent.stage !== 'waiting' && intent.stage !== 'draining';
}
