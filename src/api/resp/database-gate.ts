import { toKvorumError, type KvorumError } from '../../base/errors/error.js';
import { CALLS } from '../../commands/table.js';
import type { Unwritten } from '../../replica/router.js';
import { callsAddKeys, prepareUnwritten, TRIED_ARGUMENTS_MAX } from '../databases.js';
import type { Client } from './client.js';
import type { RespCommand } from './commands/command.js';
import { needsMemory, type CommandMetadata } from './metadata.js';
import { Refusal } from './replies.js';
import type { Request } from './request.js';

/** The handshake of ioredis: it sends the GREETING commands after the OPENING ones, even if SELECT has failed. */
const OPENING: ReadonlySet<string> = new Set(['auth', 'hello', 'select']);
const GREETING: ReadonlySet<string> = new Set(['client|setinfo', 'client|setname', 'readonly']);

/** True for the ready check of ioredis, by its spelling. A program that asks for INFO has seen the error of its SELECT. */
function isReadyCheck(request: Request): boolean {
  return request.count === 1 && request.byteString(0) === 'info';
}

interface GatedConnection extends Client {
  readonly request: Request;
  scheduleFlush(): void;
}

/** The outcome of a wait for the system group. */
interface Preparation {
  /** The time of the last input before the wait. The outcome holds for all requests received until then. */
  readonly receivedMs: number;
  readonly addsKeys: boolean;
  readonly refusal: Refusal | null;
}

/**
 * Keeps a connection's data commands out of the wrong database. They wait while an unwritten database is confirmed or
 * created, which keeps a pipeline in order, and are refused after a failed SELECT that the client has ignored. They also
 * wait while a rewind has closed the database.
 */
export class DatabaseGate {
  /** True if no command needs `check`: the selected database has a keyspace, and nothing waits or is refused. */
  isOpen = false;
  isHeld = false;
  readonly #connection: GatedConnection;
  /** The connection has sent only OPENING commands, and selected no database. */
  #isOpening = true;
  /** The error for data commands, if the client turns out to ignore the refusal of its opening SELECT. */
  #ifIgnored: Refusal | null = null;
  #refusal: Refusal | null = null;
  #lastRefused = 0;
  #prepared: Preparation | null = null;
  /** The current request is the one that has waited for `#prepared`. */
  #hasWaited = false;

  constructor(connection: GatedConnection) {
    this.#connection = connection;
  }

  get isRefusing(): boolean {
    return this.#refusal !== null;
  }

  /** The database whose failed SELECT makes the gate refuse data commands; null if it refuses none. */
  get refusedDatabase(): number | null {
    return this.#refusal === null ? null : this.#lastRefused;
  }

  onSelected(): void {
    this.isOpen = this.#isOpening = this.#hasWaited = false;
    this.#refusal = this.#prepared = null;
  }

  /**
   * Notes a failed SELECT. If Redis would have accepted it, no client expects the failure, and `isUnexpected` refuses
   * data commands at once. Otherwise a client may go on in its previous database, as in Redis.
   */
  onSelectRefused(database: number, isUnexpected: boolean): void {
    const refusal = new Refusal(
      `ERR SELECT ${database} was refused, so this connection has no database: select one that exists`,
      'unknown_keyspace',
    );
    this.#ifIgnored = refusal;
    this.#lastRefused = database;
    if (!isUnexpected) return;
    this.#refusal = refusal;
    this.isOpen = false;
  }

  /** Returns true if the current request may run, and false if it must be retried after the next flush. */
  check(command: RespCommand): Refusal | boolean {
    const { keyspace, lastActiveMs, lastCommand, request, rewindWait, server } = this.#connection;
    if (this.#isOpening && !OPENING.has(lastCommand)) {
      this.#isOpening = false;
      if (GREETING.has(lastCommand) || isReadyCheck(request)) this.#refusal ??= this.#ifIgnored;
    }
    const isData = usesKeys(command, request);
    if (isData && this.#refusal !== null) return this.#refusal;
    // A blocking command has its own timeout, and waits for a rewind as for an element.
    const waits = isData && !blocks(command, request);
    const admitted = rewindWait.admitsRequest(waits ? keyspace : null);
    if (admitted !== true) return admitted !== false && this.#refuseForRewind(command, admitted);
    if (!isData) return true;
    if (keyspace.unwritten === undefined) {
      this.isOpen = !server.rewinds.isOn && !rewindWait.isRefusing;
      return true;
    }
    const addsKeys = this.#addsKeys(command, keyspace.unwritten);
    const known = this.#hasWaited || this.#prepared?.receivedMs === lastActiveMs ? this.#prepared : null;
    this.#hasWaited = false;
    if (known?.addsKeys === addsKeys) return known.refusal ?? true;
    const consistency = command.kind === 'read' || !keyspace.can.order ? keyspace.defaultConsistency : 'linearizable';
    const preparing = prepareUnwritten(server.router, keyspace, addsKeys, consistency);
    if (preparing === null) return true;
    void this.#wait(preparing, addsKeys);
    return false;
  }

  #refuseForRewind({ name }: RespCommand, error: KvorumError): Refusal {
    // A refused WATCH counts as failed, so that the transaction behind it does not run unguarded.
    if (name === 'watch' && this.#connection.transaction === null) this.#connection.watches.asked++;
    return Refusal.of(error);
  }

  async #wait(preparing: Promise<void>, addsKeys: boolean): Promise<void> {
    const receivedMs = this.#connection.lastActiveMs;
    this.isHeld = true;
    const refusal = await preparing.then(
      () => null,
      (error: unknown) => Refusal.of(toKvorumError(error)),
    );
    this.#prepared = { receivedMs, addsKeys, refusal };
    this.#hasWaited = true;
    this.isHeld = false;
    this.#connection.scheduleFlush();
  }

  #addsKeys(command: RespCommand, unwritten: Unwritten): boolean {
    const { request, transaction } = this.#connection;
    const { name } = command;
    if (name !== 'exec') {
      if (!needsMemory(command, request)) return runsWritingScript(command);
      const isTried = CALLS.get(name)?.writes === true && request.count <= TRIED_ARGUMENTS_MAX;
      return !isTried || callsAddKeys(unwritten, [{ name, args: request.copyArguments() }]);
    }
    if (transaction === null || transaction.aborted) return false;
    return transaction.needsMemory || transaction.queued.some((queued) => runsWritingScript(queued.command));
  }
}

function runsScript({ flags, group }: CommandMetadata): boolean {
  return group === 'scripting' && flags.includes('movablekeys');
}

function runsWritingScript(command: CommandMetadata): boolean {
  return runsScript(command) && !command.flags.includes('readonly');
}

function blocks(command: RespCommand, request: Request): boolean {
  return 'blocks' in command && Boolean(command.blocks?.(request.copyArguments()));
}

function usesKeys(command: RespCommand, request: Request): boolean {
  if (command.group === 'scripting') return runsScript(command);
  if (command.group === 'pubsub') return false;
  if (command.kind === 'read' || command.kind === 'write') return true;
  return command.kind === 'later' ? command.flags.includes('write') : command.readFor?.(request) !== undefined;
}
