import { RecordingClient, type Attempt } from './client.js';
import type { Engine, ProofDocument, ReplicaDocument } from './documents.js';
import { divergenceProof, History, type LabClock } from './history.js';
import type { Send } from './requests.js';
import type { LabKeyspace } from './topology.js';

export interface Comparison {
  /** The proof that two running replicas differ; null if all that answered agree. */
  readonly divergence: ProofDocument | null;
  /** The replicas that hold data and could not be read. */
  readonly missing: readonly string[];
  /** The successful local reads of the last key. */
  readonly reads: readonly Attempt[];
}

export function engineOf(keyspace: LabKeyspace): Engine {
  if (keyspace === 'merge') return 'lww';
  return keyspace === 'siblings' ? 'causal' : keyspace;
}

/** Compares the local state of keys across replicas. Local reads may be stale, so they enter no checked history. */
export async function compareReplicas(
  keyspace: LabKeyspace,
  keys: readonly string[],
  replicas: readonly ReplicaDocument[],
  { clock, send }: { readonly clock: LabClock; readonly send: Send },
): Promise<Comparison> {
  const engine = engineOf(keyspace);
  const unchecked = new History(engine, clock);
  const running = replicas.filter(({ state }) => state === 'running').map(({ name }) => name);
  const missing = new Set(
    replicas.flatMap(({ name, state }) => (state === 'running' || state === 'wiped' ? [] : name)),
  );
  let reads: readonly Attempt[] = [];
  let divergence: ProofDocument | null = null;
  for (const key of keys) {
    const attempts = await Promise.all(
      running.map((name) => new RecordingClient(name, keyspace, send).get(unchecked, name, key, { isLocal: true })),
    );
    for (const { error, operation } of attempts) if (error !== null) missing.add(operation.replica);
    reads = attempts.filter(({ error }) => error === null);
    divergence ??= divergenceProof(
      engine,
      reads.map(({ operation }) => operation),
    );
  }
  return { divergence, missing: [...missing], reads };
}
