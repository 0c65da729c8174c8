import { KvorumError } from '../../base/errors/error.js';
import type { Reply } from '../../commands/types.js';
import type { KeyString, KvReader } from '../../kv/types.js';
import { asReadError } from '../../replica/damage-errors.js';
import type { Keyspace, ReadWaiter } from '../../replica/router.js';
import { isFetched, isStillValid, ReadFloor } from '../../replica/routing/route/read-floor.js';
import type { FairShare } from '../../replica/fair-share.js';
import { GET } from './commands/calls.js';
import type { AnyReadCommand } from './commands/command.js';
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
  sessionIn(keyspace: Keyspace): PlacedSession | null;
  /** Serves a read. Throws `checkpoint_corrupt`. */
  serve(token: number, reader: KvReader, reply?: Reply): void;
  fail(token: number, error: KvorumError): void;
  scheduleFlush(): void;
}

/** Starts a read from its slot, with the keys, the range or the call that another replica needs. */
export type StartRead = (keyspace: Keyspace, command: AnyReadCommand, token: number, waiter: ReadWaiter) => void;

interface Answer {
  readonly reader: KvReader;
  readonly reply: Reply | undefined;
  /** When the answer arrived (ReadFloor.now). */
  readonly moment: number;
}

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
 * Serves the reads of one connection in the order of their slots, however they were routed and retried.
 *
 * An answer waits here for the earlier reads, and a heavy one also for its share of the replica's time. It is then served
 * from the current local state, or from its fetched state unless that is below the floor. If the first read has no usable
 * answer, it is repeated together with the later ones, once all have come back.
 *
 * A **pinned** read precedes a started write of the connection. The write path orders it, and it is served at once.
 *
 * Invariant (program order): within a partition, a read sees no older state than an earlier read, and no later write.
 */
export class ReadOrder {
  /** The slot of the last write. */
  lastWrite = -1;
  readonly #connection: ReadingConnection;
  readonly #share: FairShare | undefined;
  readonly #start: StartRead;
  readonly #floor = new ReadFloor();
  /** The reads that have come back and are not served yet, by slot. */
  readonly #waiting = new Map<number, Answer | Failure>();
  /** The pending reads that have left the write path (ReadWaiter.onDetached). */
  readonly #detached = new Set<number>();
  /** The keyspaces that were selected before the present one, each with the slot that follows its last command. */
  readonly #selected: { readonly keyspace: Keyspace; readonly end: number }[] = [];
  /** No slot before this one has a pending read. */
  #cursor = 0;
  /** The slot of the last read that was postponed. */
  #postponedSlot = -1;
  #isPostponed = false;
  #isRepeatDue = false;

  constructor(connection: ReadingConnection, share: FairShare | undefined, start: StartRead) {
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

  kindOf({ name }: AnyReadCommand): string {
    return `${this.#connection.principal.user ?? ''} ${name}`;
  }

  /** True if no write should pin this read, because it is likely to be postponed. */
  mayBePostponed(command: AnyReadCommand): boolean {
    return (
      command.group === 'scripting' || (isHeavyRead(command) && this.#share?.suspects(this.kindOf(command)) === true)
    );
  }

  /** Notes the selected keyspace, before another one replaces it. */
  beforeSelect(): void {
    const { keyspace, replies } = this.#connection;
    while ((this.#selected[0]?.end ?? Infinity) <= replies.slots.head) this.#selected.shift();
    if (replies.pending > 0) this.#selected.push({ keyspace, end: replies.slots.tail });
  }

  #keyspaceOf(token: number): Keyspace {
    return this.#selected.find(({ end }) => token < end)?.keyspace ?? this.#connection.keyspace;
  }

  #commandOf(token: number): AnyReadCommand {
    return this.#connection.replies.slots.command(token) as AnyReadCommand;
  }

  #keysOf(token: number): readonly KeyString[] {
    return this.#commandOf(token).keysIn?.(this.#connection.replies.slots.state(token)) ?? [];
  }

  #isPinned(token: number): boolean {
    return token < this.lastWrite;
  }

  /** The slot of the first pending read. */
  #first(): number {
    const { slots } = this.#connection.replies;
    let at = Math.max(this.#cursor, slots.head);
    while (at < slots.tail && (slots.phase(at) !== PHASE.pending || slots.command(at)?.kind !== 'read')) at++;
    return (this.#cursor = at);
  }

  onDetached(token: number): void {
    this.#detached.add(token);
  }

  /** Notes that a read is served or has failed for good. */
  onSettled(token: number): void {
    if (this.#detached.size > 0) this.#detached.delete(token);
  }

  /** Takes the answer to a read. Throws `checkpoint_corrupt`. */
  onReadable(token: number, reader: KvReader, reply: Reply | undefined): void {
    const connection = this.#connection;
    if (connection.closed) return connection.replies.releaseHeap(token);
    if (this.#isPinned(token)) return this.#servePinned(token, reader);
    const isFirst = token === connection.replies.slots.head || token === this.#first();
    if (isFirst && this.#hasTime(token, reply)) {
      if (this.#waiting.size === 0 && !isFetched(reader)) return connection.serve(token, reader, reply);
      if (this.#serveAboveFloor(token, reader, reply, this.#floor.now())) return;
    }
    this.#waiting.set(token, { reader, reply, moment: this.#floor.now() });
    connection.scheduleFlush();
  }

  /** Takes a read that one copy has failed. The first attempt may omit its keys, so routing cannot repeat it. */
  onFailedAtCopy(token: number, error: KvorumError, revision: number | null): void {
    this.#waiting.set(token, { reader: null, error, revision });
    this.#isRepeatDue = true;
    this.#connection.scheduleFlush();
  }

  #servePinned(token: number, reader: KvReader): void {
    if (this.#share?.isOverrun === true && isHeavyRead(this.#commandOf(token)))
      this.#connection.fail(token, new KvorumError('busy', 'The command has waited too long behind heavy ones'));
    else this.#connection.serve(token, reader);
  }

  /** Returns false, and postpones the reads, if this one is heavy and the replica's time for such reads is used up. */
  #hasTime(token: number, reply: Reply | undefined): boolean {
    const command = this.#commandOf(token);
    if (this.#share === undefined || reply !== undefined || !isHeavyRead(command)) return true;
    const kind = this.kindOf(command);
    if (this.#share.admits(kind, token === this.#postponedSlot)) return true;
    this.#postponedSlot = token;
    this.#isPostponed = true;
    this.#share.wait(kind, () => {
      this.#isPostponed = false;
      this.serveWaiting();
    });
    return false;
  }

  /** Returns false, without serving the read, if an earlier one may have seen a newer state. */
  #serveAboveFloor(token: number, reader: KvReader, reply: Reply | undefined, moment: number): boolean {
    const connection = this.#connection;
    if (!this.#floor.admits(reader, moment)) return false;
    connection.sessionIn(this.#keyspaceOf(token))?.observeRead(this.#keysOf(token), reader);
    connection.serve(token, reader, reply);
    if (connection.replies.pending > 0) this.#floor.raise(reader, moment);
    else this.#floor.clear();
    return true;
  }

  /** Serves the answers whose turn has come, and repeats the reads without a usable one. */
  serveWaiting(): void {
    while (this.#waiting.size > 0 && !this.#isPostponed) {
      const token = this.#first();
      const answer = this.#waiting.get(token);
      if (answer === undefined) return;
      if (answer.reader === null || !this.#isValid(token, answer)) return this.#repeatAll(token);
      const { moment, reader, reply } = answer;
      if (!this.#hasTime(token, reply)) return;
      try {
        // A reply was computed when its answer arrived.
        if (!this.#serveAboveFloor(token, reader, reply, reply === undefined ? this.#floor.now() : moment))
          return this.#repeatAll(token);
        this.#waiting.delete(token);
        this.#isRepeatDue &&= this.#waiting.size > 0;
      } catch (error) {
        this.onFailedAtCopy(token, asReadError(error), reader.revision);
      }
    }
  }

  #isValid(token: number, { reader }: Answer): boolean {
    return isStillValid(this.#keyspaceOf(token), reader, this.#keysOf(token)[0]);
  }

  /** Once nothing is in flight, repeats the read in slot `first`, and the later ones whose state does not advance. */
  #repeatAll(first: number): void {
    this.#isRepeatDue = this.#connection.replies.pending > this.#waiting.size;
    if (this.#isRepeatDue) return;
    this.#floor.clear();
    for (const [token, answer] of [...this.#waiting].sort(([one], [other]) => one - other)) {
      const isLocal = answer.reader !== null && answer.reply === undefined && !isFetched(answer.reader);
      if (token !== first && isLocal && this.#isValid(token, answer)) continue;
      this.#waiting.delete(token);
      if (answer.reader === null && this.#isPinned(token)) this.#repeatPinned(token, answer);
      else this.#repeat(token, (_token, reader, reply) => this.onReadable(token, reader, reply));
    }
  }

  #repeat(token: number, onReadable: ReadWaiter['onReadable']): void {
    const onError = (_token: number, error: KvorumError): void => this.#connection.fail(token, error);
    this.#start(this.#keyspaceOf(token), this.#commandOf(token), token, { onReadable, onError });
  }

  /** A pinned read must not see the later writes. Only the revision of a value can prove that it does not. */
  #repeatPinned(token: number, { error, revision }: Failure): void {
    const connection = this.#connection;
    if (this.#commandOf(token) !== GET || !this.#keyspaceOf(token).can.order || revision === null)
      return connection.fail(token, notRepeated(error));
    const [key = ''] = this.#keysOf(token);
    this.#repeat(token, (_token, reader, reply) => {
      if ((withoutUses(() => reader.get(key))?.modRevision ?? Infinity) <= revision)
        connection.serve(token, reader, reply);
      else connection.fail(token, notRepeated(error));
    });
  }

  /** Drops the waiting reads of a closed connection. */
  close(): void {
    for (const token of this.#waiting.keys()) this.#connection.replies.releaseHeap(token);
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
