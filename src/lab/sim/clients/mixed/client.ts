import type { Prng } from '../../../../base/prng.js';
import type { Command, Operation } from '../../../../kv/types.js';
import type { Words } from '../collection-calls.js';
import { callsOf } from '../transactions/requests.js';
import type { Cluster } from './cluster.js';
import type { Connection } from './connection.js';

/** A client of the mixed workload, which checks the guarantees that it relies on. Both methods throw Violation. */
export interface MixedClient {
  /** False until a client with a long setup has completed it. Such a client starts early if the plan has `setupMs`. */
  readonly isSetUp?: boolean;
  /** Runs one step of the client's work during the fault phase. A KvorumError only ends the round. */
  round(): Promise<void>;
  /** Runs the final checks once the cluster has healed and converged. Must resolve within the plan's `livenessMs`. */
  finish(): Promise<void>;
}

export interface ClientParts {
  readonly cluster: Cluster;
  readonly connection: Connection;
  readonly prng: Prng;
}

export const SETUP_POLL_MS = 10;

/** One hash tag for each of eight partitions, the most that splits produce. */
export const TAGS: readonly string[] = ['{3}', '{b}', '{2}', '{c}', '{1}', '{d}', '{0}', '{a}'];

/** A command, a script, or a MULTI of several. */
export function commandOf(calls: readonly Words[]): Command {
  return { operations: [], calls: callsOf(calls, false) };
}

export function putOf(key: string, value: string): Extract<Operation, { readonly op: 'put' }> {
  return { op: 'put', key, value: Buffer.from(value) };
}
