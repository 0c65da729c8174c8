import type { GroupId } from '../../../base/brand.js';
import { BatchBuilder } from '../../../kv/batch-builder.js';
import type { Command, KvReader } from '../../../kv/types.js';
import { SUPPORTED_LEVEL, UnknownLevelError } from '../../../state-machine/supported-level.js';

/** The feature level of the cluster, as the member of a group needs it (control/metadata/cluster-level.ts). */
export interface WritableLevel {
  readonly current: number;
  onApplied(level: number): void;
}

export interface GroupLevelOptions {
  /**
   * The cluster's feature level. Without it, as in unit tests, the member writes at the highest level and appends no
   * raise.
   */
  readonly cluster: WritableLevel | undefined;
  readonly reader: () => KvReader;
  /** True for a leader that has applied all that its predecessors committed. */
  readonly leads: () => boolean;
  /** Appends an entry, or returns false if the engine refuses it now. */
  readonly append: (payload: Uint8Array) => boolean;
}

/** Stamps a group's commands with the feature level, and has the leader raise the group to the level of the cluster. */
export class GroupLevel {
  readonly #options: GroupLevelOptions;
  /** The level of the raise that this leader has appended in its term. */
  #appended = 0;

  constructor(options: GroupLevelOptions) {
    this.#options = options;
  }

  /** The level of new commands. It may be ahead of the applied level: the first such command raises the group. */
  get current(): number {
    const { cluster, reader } = this.#options;
    return Math.max(cluster?.current ?? SUPPORTED_LEVEL, reader().level ?? 0);
  }

  stamp(command: Command): Command {
    const { calls } = command;
    if (calls === undefined) return command;
    // A replica that forwards calls may have seen the cluster's level rise before this one.
    const level = Math.max(this.current, calls.isForwarded === true ? (calls.level ?? 0) : 0);
    if (level === (calls.level ?? 0)) return command;
    // The fields are listed because a spread that adds one takes V8 about a microsecond.
    const { isForwarded = false, isPartition = false, keyBytes, list, valueBytes } = calls;
    return { ...command, calls: { list, keyBytes, valueBytes, isPartition, isForwarded, level } };
  }

  /**
   * Has the leader append a raise if the group is below the cluster's level. Runs after applies, at each tick, and when
   * the cluster's level rises.
   */
  check(): void {
    const { append, cluster, leads, reader } = this.#options;
    if (cluster === undefined) return;
    const { closed = 0, level = 0 } = reader();
    if (level > cluster.current) cluster.onApplied(level);
    // A group that a split has closed ignores the raise.
    if (closed !== 0) this.#appended = 0;
    else if (cluster.current > Math.max(level, this.#appended) && leads() && append(raiseTo(cluster.current))) {
      this.#appended = cluster.current;
    }
  }

  /** Forgets the appended raise after a leader change, which may have lost it. */
  forget(): void {
    this.#appended = 0;
  }
}

function raiseTo(level: number): Uint8Array {
  const builder = new BatchBuilder(true);
  builder.addCommand({ operations: [], level });
  return builder.take();
}

/** Runs `action`, which reads entries or a checkpoint of `group`, and names the group if the level is unknown. */
export function atKnownLevel<T>(group: GroupId, action: () => T): T {
  try {
    return action();
  } catch (error) {
    throw error instanceof UnknownLevelError ? new UnknownLevelError(`Group ${group}`, error.level) : error;
  }
}
