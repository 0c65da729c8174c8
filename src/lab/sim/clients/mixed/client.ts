import type { Prng } from '../../../../base/prng.js';
import type { Operation } from '../../../../kv/types.js';
import type { Cluster } from './cluster.js';
import type { Connection } from './connection.js';

/** One client of the mixed workload, with the checks of the promises that it relies on. Both methods throw Violation. */
export interface MixedClient {
  /** One step of its work, while faults last. A KvorumError only ends the round. */
  round(): Promise<void>;
  /** Called once, when faults have ended and all replicas agree. It must resolve within the plan's `livenessMs`. */
  finish(): Promise<void>;
}

export interface ClientParts {
  readonly cluster: Cluster;
  readonly connection: Connection;
  readonly prng: Prng;
}

/** One in each partition of eight, which is the most that splits make. */
export const TAGS: readonly string[] = ['{3}', '{b}', '{2}', '{c}', '{1}', '{d}', '{0}', '{a}'];

export function putOf(key: string, value: string): Extract<Operation, { readonly op: 'put' }> {
  return { op: 'put', key, value: Buffer.from(value) };
}
