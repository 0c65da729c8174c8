/** The cluster as the importer sees it. The CLI implements it over HTTP, and the simulator on virtual time. */
import { isKvorumError, type KvorumError } from '../../../base/errors/error.js';
import type { Command, Reply } from '../../../client/collections.js';
import type { KeyString } from '../../../kv/types.js';

export type { Command, Reply };
export type Replies = readonly (Reply | KvorumError)[];

export interface Ran {
  readonly replies: Replies;
  /** The partition's revision after the commands. */
  readonly revision: number;
}

/** Every method retries until the cluster answers, so a request may arrive several times, and late. */
export interface TargetKeyspace {
  readonly name: string;
  /** Runs data commands and private calls (commands/private-calls.ts) of one partition as one log entry. */
  run(commands: readonly Command[]): Promise<Ran>;
  /** The present number of partitions. */
  partitions(): Promise<number>;
  keys(): AsyncIterable<readonly KeyString[]>;
}

export interface TargetCluster {
  /** The keyspace that holds the checkpoint and the journal. */
  readonly home: TargetKeyspace;
  /** Returns the keyspace of a database, which it creates if needed. `isNew` is false if the import already owns it. */
  open(database: number, isNew: boolean): Promise<TargetKeyspace>;
  uniqueId(): string;
  monotonicMs(): number;
  sleep(delayMs: number): Promise<void>;
  /** Returns the function that stops the timer. */
  every(intervalMs: number, task: () => void): () => void;
}

/** The attempts to learn the partitions after a split, of which the asked replica may not know yet. */
const SPLIT = { tries: 40, pauseMs: 250 } as const;

export function crossesPartitions(error: unknown): boolean {
  return isKvorumError(error) && error.code === 'crosses_partitions';
}

/** Runs a repeatable task whose requests are each built for one partition. After a split, `reclaim` precedes a repetition. */
export async function acrossSplits<Result>(
  cluster: Pick<TargetCluster, 'sleep'>,
  task: () => Promise<Result>,
  reclaim?: () => Promise<void>,
): Promise<Result> {
  for (let tries = 1; ; tries++) {
    try {
      if (tries > 1) await reclaim?.();
      return await task();
    } catch (error) {
      if (!crossesPartitions(error) || tries === SPLIT.tries) throw error;
      if (tries > 1) await cluster.sleep(SPLIT.pauseMs);
    }
  }
}

/** Like `Promise.all`, but rejects only once no task runs any more. */
export async function allEnded<Result>(tasks: readonly Promise<Result>[]): Promise<Result[]> {
  await Promise.allSettled(tasks);
  return await Promise.all(tasks);
}
