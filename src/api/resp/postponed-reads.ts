import { KvorumError } from '../../base/errors/error.js';
import type { TimeShare } from '../../replica/time-share.js';
import type { AnyReadCommand } from './commands/command.js';

/** The connection, as its postponed reads use it. */
export interface PostponingConnection {
  readonly principal: { readonly user: string | null };
  fail(token: number, error: KvorumError): void;
}

/** True for a read whose cost depends on the data or on a script. */
export function isHeavyRead(command: AnyReadCommand): boolean {
  return command.work !== undefined || command.range !== undefined;
}

/**
 * The reads of a connection that wait for their share of the replica's time. A state is valid only while it is handed
 * out, so they are started again, and see a newer one.
 *
 * Invariant (program order): every read behind a postponed one is postponed too, and no read that a write follows is.
 */
export class PostponedReads {
  /** The slot of the last write. */
  lastWrite = -1;
  readonly #connection: PostponingConnection;
  readonly #share: TimeShare | undefined;
  readonly #start: (token: number) => void;
  /** The slots of the reads that were postponed and are not answered yet, ascending. */
  readonly #unanswered: number[] = [];
  /** The postponed reads that have not been started again. */
  #waiting: number[] = [];

  constructor(connection: PostponingConnection, share: TimeShare | undefined, start: (token: number) => void) {
    this.#connection = connection;
    this.#share = share;
    this.#start = start;
  }

  /** True while no further command may start. */
  get areWaiting(): boolean {
    return this.#unanswered.length > 0;
  }

  kindOf({ name }: AnyReadCommand): string {
    return `${this.#connection.principal.user ?? ''} ${name}`;
  }

  /** True if a write has to wait for this read, because the read is likely to be postponed. */
  holdsWrites(command: AnyReadCommand): boolean {
    return (
      command.group === 'scripting' || (isHeavyRead(command) && this.#share?.suspects(this.kindOf(command)) === true)
    );
  }

  /** Returns true if a read is to be served now. Otherwise it is postponed or refused. `runsHere`: no peer has run it. */
  admits(token: number, command: AnyReadCommand, runsHere: boolean): boolean {
    const share = this.#share;
    const isFirst = token <= (this.#unanswered[0] ?? token);
    if (share === undefined || (isFirst && !(runsHere && isHeavyRead(command)))) return true;
    const kind = this.kindOf(command);
    if (isFirst && share.admits(kind, token === this.#unanswered[0])) return true;
    if (token < this.lastWrite) {
      if (!share.isOverrun) return true;
      this.#connection.fail(token, new KvorumError('busy', 'The command has waited too long behind heavy ones'));
      return false;
    }
    if (!this.#unanswered.includes(token)) {
      this.#unanswered.push(token);
      this.#unanswered.sort((one, other) => one - other);
    }
    if (this.#waiting.push(token) === 1) share.wait(kind, () => this.#resume());
    return false;
  }

  #resume(): void {
    const tokens = this.#waiting.sort((one, other) => one - other);
    this.#waiting = [];
    for (const token of tokens) this.#start(token);
  }

  /** Notes that a read is served or has failed. */
  onAnswered(token: number): void {
    const at = this.#unanswered.length === 0 ? -1 : this.#unanswered.indexOf(token);
    if (at >= 0) this.#unanswered.splice(at, 1);
  }
}
