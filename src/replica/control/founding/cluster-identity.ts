import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import type { KvReader, Operation } from '../../../kv/types.js';
import type { RaftMember } from '../../groups/raft/member.js';
import { submitTo } from '../metadata/record-store.js';
import { parse } from '../metadata/records.js';

/** Key of the cluster identity in the system group. */
const IDENTITY_KEY = 'cluster';
/** Key of the list of the cluster's recoveries. */
const RECOVERIES_KEY = 'recoveries';
/**
 * Exists while the metadata notes every name that has had a keyspace: from the founding until a restore or a recovery.
 * A cluster that was founded before 0.10 lacks this key.
 */
export const NEW_CLUSTER_KEY = 'new-cluster';
/** Hex digits of the cluster identity: 40 bits tell a cluster from its predecessors, and keep ids short. */
const IDENTITY_DIGITS = 10;

/**
 * Reads the random identity that tells this cluster from others with the same topology; null until it is applied here.
 * It is also the history id of the members' data directories (../admission/history.ts).
 */
export function readIdentity(reader: KvReader): string | null {
  const item = reader.get(IDENTITY_KEY);
  return item === undefined ? null : Buffer.from(item.source.subarray(item.start, item.end)).toString();
}

/** One run of `kvorum recover`. */
export interface ClusterRecovery {
  /** The identity that the recovery has replaced. */
  readonly cluster: string | null;
  /** The system group's last revision under that identity, at the survivor. */
  readonly revision: number;
  /** The keyspaces whose revisions were raised. A keyspace that the survivor had missed is not among them. */
  readonly keyspaces: readonly string[];
}

export function readRecoveries(reader: KvReader): readonly ClusterRecovery[] {
  const item = reader.get(RECOVERIES_KEY);
  return item === undefined ? [] : (parse(item) as readonly ClusterRecovery[]);
}

/** Builds the operation that records a recovery from the metadata in `reader`. */
export function recoveryPut(reader: KvReader, keyspaces: readonly string[]): Operation {
  const recovery: ClusterRecovery = { cluster: readIdentity(reader), revision: reader.revision, keyspaces };
  return { op: 'put', key: RECOVERIES_KEY, value: Buffer.from(JSON.stringify([...readRecoveries(reader), recovery])) };
}

/** Derives an identity from `unique`, a text that no other cluster has. */
export function identityFrom(unique: string): string {
  return createHash('sha256').update(unique).digest('hex').slice(0, IDENTITY_DIGITS);
}

export function identityPut(identity: string): Extract<Operation, { readonly op: 'put' }> {
  return { op: 'put', key: IDENTITY_KEY, value: Buffer.from(identity) };
}

/** Proposes an identity for a cluster that has none. The first proposal that commits holds until `kvorum recover`. */
export class IdentityProposer {
  readonly #system: RaftMember;
  readonly #mint: () => string;
  #isProposing = false;
  #isKnown = false;

  constructor(system: RaftMember, mint: () => string) {
    this.#system = system;
    this.#mint = mint;
  }

  /** Proposes an identity if there is none. Called on the system group's leader, from the tick after its election. */
  propose(): void {
    if (this.#isKnown || this.#isProposing) return;
    this.#isKnown = readIdentity(this.#system.reader) !== null;
    if (!this.#isKnown) void this.#submit();
  }

  /** Submits the identity put; a failure is retried at the next call of `propose`. */
  async #submit(): Promise<void> {
    this.#isProposing = true;
    const put = { ...identityPut(this.#mint()), condition: { kind: 'absent' } } as const;
    const note: Operation = { op: 'put', key: NEW_CLUSTER_KEY, value: new Uint8Array(0) };
    await submitTo(this.#system, { operations: [put, note] }).catch(() => undefined);
    this.#isProposing = false;
  }
}
