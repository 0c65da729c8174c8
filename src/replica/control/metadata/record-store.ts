import { KvorumError } from '../../../base/errors/error.js';
import type { Command, CommandResult, KvReader, Operation } from '../../../kv/types.js';
import type { OrderedGroupMember } from '../../groups/any-member.js';
import type { RaftMember } from '../../groups/raft/member.js';
import {
  guardOf,
  replacement,
  reportsPrefix,
  revisionOfRecord,
  type KeyspaceRecord,
  type PlacedRecord,
} from './records.js';
import { cancellation } from '../splits/split.js';
import { reportOperation, withoutReports, type SplitReport } from '../splits/split-reports.js';

/** Changes keyspace records through this replica's member of the system group. */
export class RecordStore {
  readonly #system: RaftMember;

  constructor(system: RaftMember) {
    this.#system = system;
  }

  /** Whether this replica leads the system group, and so makes the decisions that need a single coordinator. */
  get leads(): boolean {
    return this.#system.isLeader;
  }

  /** Checks by a linearizable read that the record is the cluster's latest, not only the latest applied here. */
  isCurrent({ config, revision }: PlacedRecord): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const onReadable = (_token: number, reader: KvReader): void =>
        resolve(revisionOfRecord(reader, config.name) === revision);
      this.#system.reads.read({ onReadable, onError: (_token, error) => reject(error) }, 0, false);
    });
  }

  /**
   * Replaces a record by compare-and-swap, atomically with `also`; false if it no longer equals `before`. Rejects if the write fails or its
   * outcome is unknown.
   */
  async replace(before: PlacedRecord, record: KeyspaceRecord, ...also: readonly Operation[]): Promise<boolean> {
    const { operations } = await submitTo(this.#system, { operations: [...replacement(before, record), ...also] });
    return operations[0]?.status === 'replaced';
  }

  /** Stores a report for a running split; resolves when it is applied here. Rejects like `replace`. */
  async report(record: PlacedRecord, report: SplitReport): Promise<void> {
    await submitTo(this.#system, {
      operations: [reportOperation(reportsPrefix(record), report)],
      guards: [guardOf(record)],
    });
  }

  /** Cancels a split; false if the record has changed meanwhile. Rejects like `replace`. */
  async cancelSplit(record: PlacedRecord, reason: string): Promise<boolean> {
    const { operations } = await submitTo(this.#system, { operations: cancellation(record, reason) });
    return operations[0]?.status === 'replaced';
  }

  /** Deletes the reports of a finished split. The entry also tells followers promptly that the switch is committed. */
  async forgetReports({ splitting }: PlacedRecord): Promise<void> {
    const operations = withoutReports(splitting?.reports);
    if (operations.length > 0) await submitTo(this.#system, { operations });
  }

  /** Checkpoints the system group, so that the applied metadata survives a restart. Rejects if that fails. */
  async persist(): Promise<void> {
    const { appliedIndex } = this.#system;
    await this.#system.checkpointNow();
    if (this.#system.checkpointIndex < appliedIndex)
      throw new KvorumError('busy', 'The checkpoint of the system group could not be written');
  }
}

interface Writable {
  readonly writes: Pick<OrderedGroupMember['writes'], 'submit'>;
}

/** Submits a command and resolves when it is applied here. There is no retry: callers re-read the state instead. */
export function submitTo({ writes }: Writable, command: Command): Promise<CommandResult> {
  return new Promise((resolve, reject) => {
    const waiter = {
      onPut: () => undefined, // Not called: no command is a plain put.
      onResult: (_token: number, result: CommandResult) => resolve(result),
      onError: (_token: number, error: KvorumError) => reject(error),
    };
    writes.submit(command, waiter, 0);
  });
}
