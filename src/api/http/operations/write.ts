import { createHash } from 'node:crypto';
import type { Author } from '../../../base/author.js';
import type { Revision } from '../../../base/brand.js';
import { assertDefined } from '../../../base/assert.js';
import type { Dot } from '../../../base/dot.js';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { keysOfCommand } from '../../../commands/command-keys.js';
import { scopedClientId } from '../../../state-machine/client-ids.js';
import type {
  Calls,
  Command,
  CommandResult,
  KeyString,
  KvReader,
  Operation,
  OperationResult,
} from '../../../kv/types.js';
import type { Keyspace, WriteOptions, WriteWaiter } from '../../../replica/router.js';
import { levelOptions } from './acknowledged.js';
import { conditionAt, type WriteCondition } from '../schema/conditions.js';
import type { FairShare } from '../../../replica/fair-share.js';
import type { Exchange } from '../exchange.js';
import { failOrForward, forwardedToLeader } from '../peers/forward.js';
import { wrongType } from '../views/item.js';
import { observeWrite, requestOptions } from './session.js';
import { UnderRepair } from '../../../replica/damage-errors.js';
import { isLight } from '../../../commands/light.js';
import type { LaneHold } from '../../../replica/write-lane.js';

/** Responds to a finished write. `headers` are those common to all write responses. */
export type AnswerWrite = (result: CommandResult, headers: readonly string[]) => void;

type Session = NonNullable<Command['session']>;

/**
 * Submits operations as one command, or forwards the request to the leader. Errors of client sessions are answered
 * here.
 */
export function submit(
  exchange: Exchange,
  keyspace: Keyspace,
  operations: readonly Operation[],
  session: Session | null,
  answer: AnswerWrite,
  options: WriteOptions | undefined = writeOptions(exchange, keyspace),
): void {
  const command: Command = session === null ? { operations } : { operations, session };
  submitCommand(exchange, keyspace, command, answer, options);
}

export function submitCommand(
  exchange: Exchange,
  keyspace: Keyspace,
  command: Command,
  answer: AnswerWrite,
  options: WriteOptions | undefined = writeOptions(exchange, keyspace),
): void {
  if (forwardedToLeader(exchange, keyspace, 'write')) return;
  const responder = new WriteResponder(exchange, keyspace, withUser(exchange, command), options, answer);
  if (exchange.principal.onlyReads(keyspace.name))
    submitInLane(exchange.router.share, responder, (waiter) => keyspace.submit(command, waiter, 0, options));
  else if (command.calls === undefined) responder.submit();
  else responder.submitCalls(command.calls);
}

/** Submits the transaction of a user who may only read, once no other such one is running. */
function submitInLane(share: FairShare, responder: WriteWaiter, send: (waiter: WriteWaiter) => void): void {
  if (!share.enterAsReader(() => submitInLane(share, responder, send))) return;
  const waiter: WriteWaiter = {
    onPut: () => undefined, // Not called: a reader writes nothing.
    onResult: (token, result) => {
      responder.onResult(token, result);
      share.leaveAsReader();
    },
    onError: (token, error) => {
      responder.onError(token, error);
      share.leaveAsReader();
    },
  };
  try {
    send(waiter);
  } catch (error) {
    waiter.onError(0, toKvorumError(error));
  }
}

/** Scopes the command's client id by its user. */
function withUser({ principal }: Exchange, command: Command): Command {
  const { session } = command;
  if (session === undefined) return command;
  const clientId = scopedClientId(principal.user, session.clientId, sha256);
  return clientId === session.clientId ? command : { ...command, session: { ...session, clientId } };
}

function sha256(text: string): string {
  return createHash('sha256').update(text).digest('base64url');
}

/** Collects the session, level and context of a write; undefined if it has none of them. */
export function writeOptions(
  exchange: Exchange,
  keyspace: Keyspace,
  more?: Pick<WriteOptions, 'context'>,
): WriteOptions | undefined {
  const options = requestOptions(exchange, keyspace);
  const level = levelOptions(exchange, keyspace);
  if (options === undefined && level === null && more === undefined) return undefined;
  return { ...options, ...level, ...more, checkRights: exchange.checkRights };
}

/** Returns the result of a command's single operation. */
export function onlyOperation(result: CommandResult): OperationResult {
  return assertDefined(result.operations[0], 'a command has a result for each of its operations');
}

export function revisionHeader(revision: Revision): readonly string[] {
  return ['x-kvorum-revision', String(revision)];
}

/** Stands in the lane for a request, so that the request's memory is free once its client has gone. */
class Waiting {
  resume: (() => void) | null = null;
  readonly retry = (): void => this.resume?.();
  readonly cancel = (): void => {
    this.resume = null;
  };
}

class WriteResponder implements WriteWaiter {
  readonly author: Author | undefined;
  readonly #exchange: Exchange;
  readonly #keyspace: Keyspace;
  readonly #key: KeyString;
  readonly #command: Command;
  readonly #options: WriteOptions | undefined;
  readonly #answer: AnswerWrite;
  #attempts = 0;
  #hold: LaneHold | null = null;

  constructor(
    exchange: Exchange,
    keyspace: Keyspace,
    command: Command,
    options: WriteOptions | undefined,
    answer: AnswerWrite,
  ) {
    this.author = exchange.author;
    this.#exchange = exchange;
    this.#keyspace = keyspace;
    [this.#key = ''] = keysOfCommand(command);
    this.#command = command;
    this.#options = options;
    this.#answer = answer;
  }

  submit(): void {
    this.#attempts++;
    this.#keyspace.submit(this.#command, this, 0, this.#options);
  }

  /** Submits Redis commands. Heavy ones wait for the heavy writes of other clients. */
  submitCalls(calls: Calls): void {
    const exchange = this.#exchange;
    const count = calls.list.reduce((sum, { args }) => sum + args.length, 0);
    const waiting = new Waiting();
    const attempt = (): boolean => {
      const hold = exchange.router.share.enterLane(this.#keyspace, count, !isLight(calls), waiting.retry);
      if (hold === false) return false;
      if (hold !== true) this.#hold = hold;
      try {
        this.submit();
      } catch (error) {
        this.#hold?.release();
        throw error;
      }
      return true;
    };
    if (attempt()) return;
    waiting.resume = () => exchange.run(attempt);
    exchange.onClose(waiting.cancel);
  }

  /** Converts a put result, since a keyspace may take the fast path for a command of one plain put. */
  onPut(token: number, created: boolean, revision: Revision, dot?: Dot): void {
    const status = created ? 'created' : 'replaced';
    const operations = [{ status, previous: null, integer: null, revision } as const];
    const result = { revision, operations, error: null, duplicate: false } as const;
    this.onResult(token, dot === undefined ? result : { ...result, dot });
  }

  onResult(_token: number, result: CommandResult): void {
    this.#hold?.release();
    this.#exchange.trace?.onExecuted(result.executedMs);
    const duplicate = result.duplicate ? ['x-kvorum-duplicate', 'true'] : [];
    const headers = [...revisionHeader(result.revision), ...duplicate];
    try {
      observeWrite(this.#exchange, this.#keyspace, this.#key, result);
      if (result.error !== null) throw new KvorumError(result.error);
      const type = result.operations.find(({ status }) => status === 'wrong_type')?.previous?.type;
      if (type !== undefined) throw wrongType(type);
      this.#answer(result, headers);
    } catch (error) {
      this.#exchange.fail(toKvorumError(error), headers); // A failed condition also gets the revision headers.
    }
  }

  onError(_token: number, error: KvorumError): void {
    this.#hold?.release();
    // Routing cannot pass on a write that has waited for its session, or whose level the member was to check.
    if (error instanceof UnderRepair && this.#attempts === 1) this.#exchange.run(() => this.submit());
    else this.#exchange.run(() => failOrForward(this.#exchange, this.#keyspace, 'write', error));
  }
}

/** Retries of a read-then-write condition while the key keeps changing. */
const ATTEMPTS_MAX = 16;

interface ConditionalWrite {
  readonly operation: Operation & { readonly op: 'put' | 'delete' };
  readonly condition: WriteCondition | null;
  readonly session: Command['session'] | null;
  readonly options: WriteOptions | undefined;
  readonly answer: AnswerWrite;
}

/** Submits a conditional write, whose result is `unmet` if the condition does not hold. */
export function submitWhen(exchange: Exchange, keyspace: Keyspace, write: ConditionalWrite): void {
  const { answer, condition, operation, options, session = null } = write;
  if (condition?.kind === 'any') {
    if (session !== null) {
      // A retry must be the identical command, but this kind of condition depends on the key's state.
      const detail = 'With client_id and seq, If-Match takes * or one ETag, and If-None-Match takes *';
      throw new KvorumError('bad_request', detail);
    }
    if (!forwardedToLeader(exchange, keyspace, 'write')) readThenWrite(exchange, keyspace, write, condition.holds);
    return;
  }
  const conditional = condition === null ? operation : { ...operation, condition };
  submit(exchange, keyspace, [conditional], session, answer, options);
}

/**
 * Evaluates a condition that the state machine cannot, which compares with one revision only. Reads the key, and writes
 * it on the condition that it is unchanged.
 */
function readThenWrite(
  exchange: Exchange,
  keyspace: Keyspace,
  { answer, operation, options }: ConditionalWrite,
  holds: (revision: Revision | null) => boolean,
): void {
  const attempt = (revision: Revision | null, attempts: number): void => {
    const conditional = { ...operation, condition: conditionAt(revision, holds(revision)) };
    const judge: AnswerWrite = (result, headers) => {
      const { previous, status } = onlyOperation(result);
      const now = previous?.modRevision ?? null;
      if (status !== 'unmet' || !holds(now)) answer(result, headers);
      else if (attempts < ATTEMPTS_MAX) attempt(now, attempts + 1);
      else throw new KvorumError('busy', 'The key changes faster than the condition can be evaluated');
    };
    submit(exchange, keyspace, [conditional], null, judge, options);
  };
  const waiter = {
    onReadable: (_token: number, reader: KvReader): void =>
      exchange.runRead(() => attempt(reader.get(operation.key, true)?.modRevision ?? null, 1)),
    onError: (_token: number, error: KvorumError): void =>
      exchange.run(() => failOrForward(exchange, keyspace, 'write', error)),
  };
  keyspace.read(keyspace.can.writeQuorum ? 'leader' : 'linearizable', waiter, 0, { keys: [operation.key] });
}
