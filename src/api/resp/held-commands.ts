import { KvorumError } from '../../base/errors/error.js';
import { mayHaveHappened } from '../../base/errors/partial.js';
import type { KeyString } from '../../kv/types.js';
import type { Keyspace } from '../../replica/router.js';
import { groupsOf } from '../../replica/routing/keyspace-admin.js';
import { PartlyRewinding } from '../../replica/routing/partitioned/gathered-write.js';
import type { Client } from './client.js';
import type { ReplyQueue } from './reply-queue.js';
import type { RewindWait } from './rewind-wait.js';
import { lostRights } from './rights.js';

export interface HoldingConnection extends Pick<Client, 'hasLostRights' | 'scheduleFlush' | 'server'> {
  readonly replies: ReplyQueue;
  readonly rewindWait: RewindWait;
  /** Answers a slot with an error. */
  refuse(slot: number, error: KvorumError): void;
}

/** The started data commands of the connection. */
export interface Started {
  keyspaceOf(slot: number): Keyspace;
  keysOf(slot: number): readonly KeyString[];
  /** The number of pending commands that wait for no answer, apart from the held ones. */
  idle(): number;
  /** Called for a command that is held. Returns the later reads that have come back, and would wait for it. */
  onHeld(slot: number): readonly number[];
  /** Starts the command again, or its refused `rest`. Returns false if the commands in flight must be answered first. */
  repeat(slot: number, isAlone: boolean, rest: PartlyRewinding | null): boolean;
}

/**
 * The started commands of one connection that a rewind has refused, and the reads behind them. They keep their reply slots, and
 * no further command starts, so the bounds of unanswered commands hold. Once nothing is in flight and the keyspace has opened,
 * they run again in the order of their slots.
 *
 * A later write could overtake a held command only by landing after the opening entry, and a rewind opens only when the replicas
 * have no write in flight (api/revert-steps.ts). If it has not waited for this replica, an overtaken command is refused.
 */
export class HeldCommands {
  size = 0;
  readonly #connection: HoldingConnection;
  readonly #started: Started;
  /** The error for each held slot, in case it does not run again. In the order of the slots, unless `#firstNew` is set. */
  #held = new Map<number, KvorumError>();
  /** The first slot that was held since nothing was in flight, in all and for each partition. */
  #firstNew = Infinity;
  readonly #firstNewIn = new Map<Keyspace, number>();
  /** The last slot behind a held one that may have written each partition. */
  readonly #lastWriteIn = new Map<Keyspace, number>();

  constructor(connection: HoldingConnection, started: Started) {
    this.#connection = connection;
    this.#started = started;
  }

  has(slot: number): boolean {
    return this.#held.has(slot);
  }

  /** Holds a command that has failed, if a rewind is the cause. Returns false otherwise. */
  takesFailed(slot: number, error: KvorumError): boolean {
    if (mayHaveHappened(error) && this.size > 0) this.onWritten(slot, error);
    if (error.code !== 'rewinding' && !(error instanceof PartlyRewinding)) return false;
    this.#connection.server.rewinds.begin(this.#started.keyspaceOf(slot).name);
    this.#hold(slot, error);
    return true;
  }

  /** Holds a read that follows a held command. A pinned read cannot be repeated, so only its own partition counts. */
  takesRead(slot: number, isPinned: boolean): boolean {
    const isBehind = (partition: Keyspace): boolean => (this.#firstNewIn.get(partition) ?? Infinity) < slot;
    if (slot < this.#firstNew || (isPinned && !this.#partitionsOf(slot).some(isBehind))) return false;
    this.#hold(slot, new KvorumError('rewinding'));
    return true;
  }

  /** Notes a write that may have taken effect while commands are held. */
  onWritten(slot: number, error?: KvorumError): void {
    if (slot < this.#firstNew) return;
    const refused = error instanceof PartlyRewinding ? this.#partitionsOf(slot, error) : [];
    for (const partition of this.#partitionsOf(slot))
      if (!refused.includes(partition) && slot > (this.#lastWriteIn.get(partition) ?? -1))
        this.#lastWriteIn.set(partition, slot);
  }

  #hold(slot: number, error: KvorumError): void {
    this.size = this.#held.set(slot, error).size;
    this.#firstNew = Math.min(this.#firstNew, slot);
    for (const partition of this.#partitionsOf(slot, error))
      if (slot < (this.#firstNewIn.get(partition) ?? Infinity)) this.#firstNewIn.set(partition, slot);
    for (const later of this.#started.onHeld(slot)) this.#hold(later, new KvorumError('rewinding'));
    this.#connection.scheduleFlush();
  }

  /** The partitions of a command, or those that have refused it with `error`. */
  #partitionsOf(slot: number, error?: KvorumError): readonly Keyspace[] {
    const keyspace = this.#started.keyspaceOf(slot);
    const { partitions } = keyspace;
    if (partitions === undefined) return [keyspace];
    const numbers =
      error instanceof PartlyRewinding ? error.partitions : this.#started.keysOf(slot).map((key) => partitions.of(key));
    return numbers.length === 0
      ? groupsOf(keyspace)
      : [...new Set(numbers)].flatMap((at) => partitions.groups[at] ?? []);
  }

  get #inFlight(): number {
    return this.#connection.replies.pending - this.size - this.#started.idle();
  }

  /** Runs or refuses the held commands, as far as that is due. */
  advance(): void {
    if (this.#firstNew < Infinity) {
      if (this.#inFlight > 0) return;
      this.#firstNew = Infinity;
      this.#firstNewIn.clear();
      this.#held = new Map([...this.#held].sort(([one], [other]) => one - other));
    }
    for (const [slot, error] of this.#held) {
      const verdict = this.#judge(slot, error);
      if (verdict === false) return;
      const rest = error instanceof PartlyRewinding ? error : null;
      if (verdict !== true) this.#connection.refuse(slot, verdict);
      else if (!this.#started.repeat(slot, this.#inFlight === 0, rest)) return;
      // Any new refusal, also of this command, ends the round.
      if (this.#firstNew !== slot && this.#held.delete(slot)) this.size--;
      if (this.#firstNew < Infinity) return;
    }
    this.#lastWriteIn.clear();
  }

  /** True if the command may run again, and false if it has to wait. */
  #judge(slot: number, error: KvorumError): KvorumError | boolean {
    const { hasLostRights, replies, rewindWait } = this.#connection;
    const isOvertaken = (partition: Keyspace): boolean => (this.#lastWriteIn.get(partition) ?? -1) > slot;
    if (rewindWait.isLeaving || (this.#lastWriteIn.size > 0 && this.#partitionsOf(slot, error).some(isOvertaken)))
      return error;
    if (hasLostRights) return mayHaveHappened(error) ? error : lostRights();
    const verdict = rewindWait.admits(this.#started.keyspaceOf(slot), replies.slots.startedMs(slot));
    return typeof verdict === 'boolean' ? verdict : error;
  }

  /** Drops the commands of a closed connection. */
  close(): void {
    for (const slot of this.#held.keys()) this.#connection.replies.releaseHeap(slot);
    this.#held.clear();
    this.size = 0;
  }
}
