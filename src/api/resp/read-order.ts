import { KvorumError } from '../../base/errors/error.js';
import type { Reply } from '../../commands/types.js';
import type { KeyString, KvReader } from '../../kv/types.js';
import { asReadError } from '../../replica/damage-errors.js';
import type { Keyspace, ReadWaiter } from '../../replica/router.js';
import { isFetched, isStillValid, ReadFloor } from '../../replica/routing/route/read-floor.js';
import type { FairShare } from '../../replica/fair-share.js';
import { GET } from './commands/calls.js';
import type { AnyReadCommand } from './commands/command.js';
import type { HeldCommands } from './held-commands.js';
import type { PlacedSession } from './placed-session.js';
import type { ReplyQueue } from './reply-queue.js';
import { PHASE } from './slots.js';
import { withoutUses } from '../../kv/eviction/no-touch.js';

/** The connection, as its read order uses it. */
export interface ReadingConnection {
  readonly keyspace: Keyspace;
  readonly replies: Pick<ReplyQueue, 'pending' | 'releaseHeap' | 'slots'>;
  readonly principal: { readonly user: string | null };
  readonly closed: boolean;
  readonly held: Pick<HeldCommands, 'size' | 'takesRead'>;
  sessionIn(keyspace: Keyspace): PlacedSession | null;
  /** Serves a read. Throws `checkpoint_corrupt`. */
  serve(slot: number, reader: KvReader, reply?: Reply): void;
  fail(slot: number, error: KvorumError): void;
  scheduleFlush(): void;
}

/** Starts a read from its slot, with the keys, the range or the call that another replica needs. */
export type StartRead = (keyspace: Keyspace, command: AnyReadCommand, slot: number, waiter: ReadWaiter) => void;

interface Answer {
  readonly reader: KvReader;
  /** Set if the reply came with the answer. Otherwise the command runs on `reader` when it is served. */
  readonly reply: Reply | undefined;
  /** When the answer arrived, on the logical clock of `ReadFloor.now`. */
  readonly moment: number;
}

/** A read that one copy has failed, for example by damage, and that another copy may serve. */
interface Failure {
  readonly reader: null;
  readonly error: KvorumError;
  /** The revision that the read was to see; null if it is unknown. */
  readonly revision: number | null;
}

/** True for a read whose cost depends on the data or on a script. */
export function isHeavyRead(command: AnyReadCommand): boolean {
  return command.work !== undefined || command.range !== undefined;
}

/**
 * Serves the pipelined reads of one connection in the order of the requests, although their answers arrive in any order:
 * each read may go to another partition or replica, and may be retried.
 *
 * - A **slot** is a command's number in the connection's queue of replies (slots.ts). Routing hands it back as its `token`.
 * - An **answer** is a state that the read may use, like the outcome of a ReadIndex. A **local** state is this replica's copy,
 *   which keeps advancing. A **fetched** state came from another replica, and stays as it was.
 * - The **floor** is, per partition, the last state from which a read of this connection was served (ReadFloor). An answer
 *   that may be older is not used, because the client would see time run backwards.
 * - A **pinned** read precedes a started write of the connection. The write path has ordered the two, so the read is served
 *   as soon as it is answered: any later, it could see the write.
 *
 * Any other answer waits here for the earlier reads, and that of a heavy read also for a share of the replica's time (FairShare).
 * If the first pending read has no usable answer, it is repeated together with the later ones, once all have come back.
 *
 * Invariant (program order): within a partition, a read sees no older state than an earlier read, and no later write.
 */
export class ReadOrder {
  /** The slot of the last started write, which pins all reads before it; null before the first write. */
  lastWrite: number | null = null;
  readonly #connection: ReadingConnection;
  readonly #share: FairShare;
  readonly #start: StartRead;
  readonly #floor = new ReadFloor();
  /** The reads that have come back and are not served yet, by slot. */
  readonly #waiting = new Map<number, Answer | Failure>();
  /** The pending reads that the write path no longer orders, so that a later write could overtake them. */
  readonly #detached = new Set<number>();
  /** The keyspaces before the last SELECT, each with the slot after its last command. A read is repeated in its own keyspace. */
  readonly #selected: { readonly keyspace: Keyspace; readonly end: number }[] = [];
  /** No slot before this one has a pending read. */
  #cursor = 0;
  /** The slot of the last read that was postponed. */
  #postponedSlot = -1;
  /** True while a heavy read waits for its share of the replica's time. */
  #isPostponed = false;
  /** True while a read must be repeated, and waits for the commands in flight to come back. */
  #isRepeatDue = false;

  constructor(connection: ReadingConnection, share: FairShare, start: StartRead) {
    this.#connection = connection;
    this.#share = share;
    this.#start = start;
  }

  /** True while no further command may start. */
  get holdsCommands(): boolean {
    return this.#isPostponed || this.#isRepeatDue;
  }

  /** True while a write could overtake a pending read. */
  get holdsWrites(): boolean {
    return this.#waiting.size + this.#detached.size > 0;
  }

  /** The key under which FairShare remembers slow commands. It names the user, so that one user's slow calls mark no other's. */
  kindOf({ name }: AnyReadCommand): string {
    return `${this.#connection.principal.user ?? ''} ${name}`;
  }

  /** True if no write should pin this read, because it is likely to be postponed. */
  mayBePostponed(command: AnyReadCommand): boolean {
    return command.group === 'scripting' || (isHeavyRead(command) && this.#share.suspects(this.kindOf(command)));
  }

  /** Notes the selected keyspace, before another one replaces it. */
  beforeSelect(): void {
    const { keyspace, replies } = this.#connection;
    while ((this.#selected[0]?.end ?? Infinity) <= replies.slots.head) this.#selected.shift();
    if (replies.pending > 0) this.#selected.push({ keyspace, end: replies.slots.tail });
  }

  keyspaceOf(slot: number): Keyspace {
    return this.#selected.find(({ end }) => slot < end)?.keyspace ?? this.#connection.keyspace;
  }

  #commandOf(slot: number): AnyReadCommand {
    return this.#connection.replies.slots.command(slot) as AnyReadCommand;
  }

  keysOf(slot: number): readonly KeyString[] {
    return this.#commandOf(slot).keysIn?.(this.#connection.replies.slots.state(slot)) ?? [];
  }

  #isPinned(slot: number): boolean {
    return this.lastWrite !== null && slot < this.lastWrite;
  }

  /** The slot of the first pending read. */
  #firstPending(): number {
    const { slots } = this.#connection.replies;
    let at = Math.max(this.#cursor, slots.head);
    while (at < slots.tail && (slots.phase(at) !== PHASE.pending || slots.command(at)?.kind !== 'read')) at++;
    return (this.#cursor = at);
  }

  onDetached(slot: number): void {
    this.#detached.add(slot);
  }

  /** Notes that a read is served or has failed for good. */
  onSettled(slot: number): void {
    if (this.#detached.size > 0) this.#detached.delete(slot);
  }

  /** Notes a command that a rewind has refused. Gives up the later reads that have come back, and returns their slots. */
  onHeld(slot: number): readonly number[] {
    const later = [...this.#waiting.keys()].filter((each) => each > slot);
    for (const each of later) this.#waiting.delete(each);
    this.#detached.delete(slot);
    this.#isRepeatDue &&= this.#waiting.size > 0;
    return later;
  }

  /** Takes the answer to a read. Throws `checkpoint_corrupt`. */
  onReadable(slot: number, reader: KvReader, reply: Reply | undefined): void {
    const connection = this.#connection;
    if (connection.closed) return connection.replies.releaseHeap(slot);
    if (connection.held.size > 0 && connection.held.takesRead(slot, this.#isPinned(slot))) return;
    if (this.#isPinned(slot)) return this.#servePinned(slot, reader);
    const isFirst = slot === connection.replies.slots.head || slot === this.#firstPending();
    if (isFirst && this.#admitOrPostpone(slot, reply)) {
      if (this.#waiting.size === 0 && !isFetched(reader)) return connection.serve(slot, reader, reply);
      if (this.#serveAboveFloor(slot, reader, reply, this.#floor.now())) return;
    }
    this.#waiting.set(slot, { reader, reply, moment: this.#floor.now() });
    connection.scheduleFlush();
  }

  /** Queues the repetition of a read that one copy has failed. Routing cannot repeat it, since a first attempt may omit the keys. */
  onFailedAtCopy(slot: number, error: KvorumError, revision: number | null): void {
    if (this.#connection.held.size > 0 && this.#connection.held.takesRead(slot, false)) return;
    this.#waiting.set(slot, { reader: null, error, revision });
    this.#isRepeatDue = true;
    this.#connection.scheduleFlush();
  }

  /** A pinned read cannot be postponed, so a heavy one is refused once the replica's time for reads is overrun. */
  #servePinned(slot: number, reader: KvReader): void {
    if (this.#share.isOverrun && isHeavyRead(this.#commandOf(slot)))
      this.#connection.fail(slot, new KvorumError('busy', 'The command has waited too long behind heavy ones'));
    else this.#connection.serve(slot, reader);
  }

  /** Returns false, and postpones the reads, if this one is heavy and the replica's time for such reads is used up. */
  #admitOrPostpone(slot: number, reply: Reply | undefined): boolean {
    const command = this.#commandOf(slot);
    if (reply !== undefined || !isHeavyRead(command)) return true;
    const kind = this.kindOf(command);
    if (this.#share.admits(kind, slot === this.#postponedSlot)) return true;
    this.#postponedSlot = slot;
    this.#isPostponed = true;
    this.#share.wait(kind, () => {
      this.#isPostponed = false;
      this.serveWaiting();
    });
    return false;
  }

  /** Returns false, without serving the read, if an earlier one may have seen a newer state. */
  #serveAboveFloor(slot: number, reader: KvReader, reply: Reply | undefined, moment: number): boolean {
    const connection = this.#connection;
    if (!this.#floor.admits(reader, moment)) return false;
    connection.sessionIn(this.keyspaceOf(slot))?.observeRead(this.keysOf(slot), reader);
    connection.serve(slot, reader, reply);
    if (connection.replies.pending > 0) this.#floor.raise(reader, moment);
    else this.#floor.clear();
    return true;
  }

  /** Serves the answers whose turn has come, and repeats the reads without a usable one. */
  serveWaiting(): void {
    while (this.#waiting.size > 0 && !this.#isPostponed) {
      const slot = this.#firstPending();
      const answer = this.#waiting.get(slot);
      if (answer === undefined) return;
      if (answer.reader === null || !this.#isValid(slot, answer)) return this.#repeatAll(slot);
      const { moment, reader, reply } = answer;
      if (!this.#admitOrPostpone(slot, reply)) return;
      try {
        // A ready reply shows the state of its arrival, whereas a command that runs now sees the present one.
        if (!this.#serveAboveFloor(slot, reader, reply, reply === undefined ? this.#floor.now() : moment))
          return this.#repeatAll(slot);
        this.#waiting.delete(slot);
        this.#isRepeatDue &&= this.#waiting.size > 0;
      } catch (error) {
        this.onFailedAtCopy(slot, asReadError(error), reader.revision);
      }
    }
  }

  /** False if the member behind a local answer has stopped serving since, as after a move or a split. */
  #isValid(slot: number, { reader }: Answer): boolean {
    return isStillValid(this.keyspaceOf(slot), reader, this.keysOf(slot)[0]);
  }

  /**
   * Once nothing is in flight, repeats the read in slot `first`. The later reads are repeated too, because their answers would
   * be older than its new one. Only a local state is kept, since it advances by itself.
   */
  #repeatAll(first: number): void {
    this.#isRepeatDue = this.#connection.replies.pending > this.#waiting.size + this.#connection.held.size;
    if (this.#isRepeatDue) return;
    this.#floor.clear();
    for (const [slot, answer] of [...this.#waiting].sort(([one], [other]) => one - other)) {
      const isLocal = answer.reader !== null && answer.reply === undefined && !isFetched(answer.reader);
      if (slot !== first && isLocal && this.#isValid(slot, answer)) continue;
      this.#waiting.delete(slot);
      if (answer.reader === null && this.#isPinned(slot)) this.#repeatPinned(slot, answer);
      else this.#repeat(slot, (_slot, reader, reply) => this.onReadable(slot, reader, reply));
    }
  }

  #repeat(slot: number, onReadable: ReadWaiter['onReadable']): void {
    const onError = (_slot: number, error: KvorumError): void => this.#connection.fail(slot, error);
    this.#start(this.keyspaceOf(slot), this.#commandOf(slot), slot, { onReadable, onError });
  }

  /** A pinned read must not see the later writes. Only a GET can prove that, by the revision of its value, so other reads fail. */
  #repeatPinned(slot: number, { error, revision }: Failure): void {
    const connection = this.#connection;
    if (this.#commandOf(slot) !== GET || !this.keyspaceOf(slot).can.order || revision === null)
      return connection.fail(slot, notRepeated(error));
    const [key = ''] = this.keysOf(slot);
    this.#repeat(slot, (_slot, reader, reply) => {
      if ((withoutUses(() => reader.get(key, true))?.modRevision ?? Infinity) <= revision)
        connection.serve(slot, reader, reply);
      else connection.fail(slot, notRepeated(error));
    });
  }

  /** Drops the waiting reads of a closed connection. */
  close(): void {
    for (const slot of this.#waiting.keys()) this.#connection.replies.releaseHeap(slot);
    this.#waiting.clear();
  }
}

/** The refusal of a read that the client can retry, although the error of the local copy is permanent. */
function notRepeated({ message }: KvorumError): KvorumError {
  return new KvorumError(
    'unconfirmed',
    `At another replica this read could see a later write of its pipeline. Here: ${message}`,
  );
}
