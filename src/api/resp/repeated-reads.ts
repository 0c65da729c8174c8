import { KvorumError } from '../../base/errors/error.js';
import type { Reply } from '../../commands/types.js';
import type { KeyString, KvReader } from '../../kv/types.js';
import type { Keyspace, ReadWaiter } from '../../replica/router.js';
import { GET } from './commands/calls.js';
import type { AnyReadCommand } from './commands/command.js';
import type { ReplyQueue } from './reply-queue.js';
import { PHASE } from './slots.js';

/** The connection, as its repeated reads use it. */
export interface RepeatingConnection {
  readonly keyspace: Keyspace;
  readonly replies: ReplyQueue;
  readonly closed: boolean;
  /** Serves a read. Throws `checkpoint_corrupt`. */
  serve(token: number, reader: KvReader, reply?: Reply): void;
  fail(token: number, error: KvorumError): void;
  scheduleFlush(): void;
}

interface Failed {
  readonly token: number;
  readonly error: KvorumError;
  /** The revision that the read was to see; null if it is unknown. */
  readonly revision: number | null;
}

/** Starts a read from its slot, with the keys, the range or the call that another replica needs. */
export type StartRead = (keyspace: Keyspace, command: AnyReadCommand, token: number, waiter: ReadWaiter) => void;

/**
 * Repeats the reads of a connection that the local copy has failed. The first attempt tells the keyspace as little as
 * possible, and may stand between pipelined writes, so routing cannot repeat it.
 */
export class RepeatedReads {
  readonly #connection: RepeatingConnection;
  readonly #start: StartRead;
  /** The reads that wait for the replies to earlier writes. */
  #waiting: Failed[] = [];
  /** The keyspaces that were selected before the present one, each with the slot that follows its last command. */
  readonly #selected: { readonly keyspace: Keyspace; readonly end: number }[] = [];

  constructor(connection: RepeatingConnection, start: StartRead) {
    this.#connection = connection;
    this.#start = start;
  }

  /** True while no further command may start. */
  get areWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /** Notes the selected keyspace, before another one replaces it. */
  beforeSelect(): void {
    const { keyspace, replies } = this.#connection;
    while ((this.#selected[0]?.end ?? Infinity) <= replies.slots.head) this.#selected.shift();
    if (replies.pending > 0) this.#selected.push({ keyspace, end: replies.slots.tail });
  }

  /** The keyspace that was selected when the command in a slot began. */
  keyspaceOf(token: number): Keyspace {
    return this.#selected.find(({ end }) => token < end)?.keyspace ?? this.#connection.keyspace;
  }

  add(token: number, error: KvorumError, revision: number | null): void {
    this.#waiting.push({ token, error, revision });
    this.#connection.scheduleFlush();
  }

  /** Starts the reads whose earlier writes are answered. */
  run(): void {
    const { slots } = this.#connection.replies;
    let firstPending = slots.tail;
    let lastWrite = -1;
    for (let at = slots.head; at < slots.tail; at++) {
      if (slots.command(at)?.kind !== 'write') continue;
      lastWrite = at;
      if (at < firstPending && slots.phase(at) === PHASE.pending) firstPending = at;
    }
    const due = this.#waiting.filter(({ token }) => token < firstPending);
    this.#waiting = this.#waiting.filter(({ token }) => token > firstPending);
    for (const failed of due) if (!this.#connection.closed) this.#repeat(failed, lastWrite > failed.token);
  }

  #repeat({ error, revision, token }: Failed, precedesWrite: boolean): void {
    const connection = this.#connection;
    const { slots } = connection.replies;
    const command = slots.command(token) as AnyReadCommand;
    const keyspace = this.keyspaceOf(token);
    // A read must not see a later write. Only the revision of a value can prove that it does not.
    const isProvable = command === GET && keyspace.can.order && revision !== null;
    if (precedesWrite && !isProvable) return connection.fail(token, notRepeated(error));
    const isOldEnough = (reader: KvReader): boolean =>
      (reader.get(slots.state(token) as KeyString)?.modRevision ?? Infinity) <= (revision ?? 0);
    this.#start(keyspace, command, token, {
      onReadable: (_token, reader, reply) => {
        if (precedesWrite && !connection.closed && !isOldEnough(reader)) connection.fail(token, notRepeated(error));
        else connection.serve(token, reader, reply);
      },
      onError: (_token, last) => connection.fail(token, last),
    });
  }
}

/** The refusal of a read that the client can retry, although the error of the local copy is permanent. */
function notRepeated({ message }: KvorumError): KvorumError {
  return new KvorumError(
    'unconfirmed',
    `At another replica this read could see a later write of its pipeline. Here: ${message}`,
  );
}
