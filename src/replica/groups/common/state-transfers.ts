import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import type { CheckpointStore, SnapshotFormat, SnapshotSource } from '../../../storage/storage.js';
import type { Checkpointer } from './checkpointer.js';
import type { ReclaimOrder } from './log-retention.js';
import { TransferRoom } from './transfer-room.js';

/**
 * A task that reads the checkpoint. `written` has the keys of the records that changed since the last successful task,
 * or is null if they are unknown.
 */
export type CheckpointTask = (store: CheckpointStore, written: ReadonlySet<string> | null) => Promise<void>;

/** Coordinates the copies of one member's state: checkpoints, outgoing snapshots and incoming snapshots. */
export abstract class StateTransfers {
  readonly room = new TransferRoom();
  protected abstract readonly checkpointer: Checkpointer;
  protected abstract readonly sender: { close(): void };
  protected abstract readonly receiver: { close(): Promise<void> };

  checkpointIfDue(): void {
    this.checkpointer.startIfDue();
  }

  /** True while writes must wait for a checkpoint. */
  get isStalled(): boolean {
    return this.checkpointer.isStalled;
  }

  /** The cause of a long write stall; null if there is none. */
  get stallTrouble(): string | null {
    return this.checkpointer.stallTrouble;
  }

  checkpointNow(): Promise<void> {
    return this.checkpointer.now();
  }

  reclaim(order: ReclaimOrder): Promise<void> {
    return this.checkpointer.reclaim(order);
  }

  /**
   * Runs `task` under the maintenance lock, which excludes checkpoints and snapshot installs. Returns false if the lock
   * is held.
   */
  hold(task: () => Promise<void>): boolean {
    return this.checkpointer.hold(task);
  }

  /**
   * Writes a checkpoint of the applied state, and runs `task` while that checkpoint stays unchanged. Rejects without
   * running `task` if no checkpoint can be written: with `busy` during other maintenance.
   */
  withCheckpoint(store: CheckpointStore, task: CheckpointTask): Promise<void> {
    return this.#afterCheckpoint(async () => {
      try {
        await task(store, this.checkpointer.takeWritten());
      } catch (error) {
        this.checkpointer.forgetWritten();
        throw error;
      }
    });
  }

  /** The estimated size of the member's state. */
  get dataBytes(): number {
    return this.checkpointer.dataBytes;
  }

  /** Stops tracking the changed records for the next `withCheckpoint`: the set grows with every key written. */
  forgetWritten(): void {
    this.checkpointer.forgetWritten();
  }

  /**
   * Writes a checkpoint and opens an immutable snapshot of it, or resolves to null for an empty state. Writes and
   * checkpoints go on while it is read. Rejects like `withCheckpoint`.
   */
  copy(store: CheckpointStore, format?: SnapshotFormat): Promise<SnapshotSource | null> {
    return this.#afterCheckpoint(() => (store.mark === null ? null : store.openSnapshot(format)));
  }

  async #afterCheckpoint<T>(task: () => T | Promise<T>): Promise<T> {
    await this.checkpointer.idle();
    return await new Promise<T>((resolve, reject) => {
      const run = async (): Promise<void> => {
        try {
          await this.checkpointer.write();
        } catch (error) {
          reject(toKvorumError(error));
          throw error;
        }
        // The store is about to close.
        if (this.checkpointer.isCancelled) return reject(new KvorumError('draining'));
        try {
          resolve(await task());
        } catch (error) {
          reject(toKvorumError(error));
        }
      };
      if (!this.hold(run)) reject(new KvorumError('busy', 'The replica is receiving a snapshot'));
    });
  }

  /** Aborts the maintenance that waits for the WAL, which has failed. */
  cancel(): void {
    this.checkpointer.cancel();
  }

  async close(): Promise<void> {
    this.checkpointer.close();
    this.sender.close();
    await this.receiver.close();
    await this.checkpointer.idle();
  }
}
