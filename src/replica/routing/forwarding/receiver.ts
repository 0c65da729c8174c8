import type { Author } from '../../../base/author.js';
import { groupLabel, type GroupId, type ReplicaId, type Revision } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import type { Dot } from '../../../base/dot.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Scheduler } from '../../../base/scheduler.js';
import { ARGUMENT_HEAP_BYTES, heapReason, type BudgetLimits } from '../../../commands/budget.js';
import { keysOfCall } from '../../../commands/command-keys.js';
import { RangeReply } from '../../../commands/range-reply.js';
import { readForEncoding } from '../../../commands/read.js';
import { encodeReplies } from '../../../commands/reply-codec.js';
import { ALL_CALLS } from '../../../commands/table.js';
import type { Reply } from '../../../commands/types.js';
import type { ClientMessage } from '../../../engines/messages.js';
import { AuthorReader } from '../../../kv/batch-authors.js';
import { asCommand, BatchReader } from '../../../kv/batch-reader.js';
import { ReportingWriter } from '../../../kv/byte-writer.js';
import { countCalls } from '../../../kv/command-decoder.js';
import { DecodeError } from '../../../kv/decode-error.js';
import type { CallRequest, KeyString, Command, CommandResult, KvReader, ScriptMessage } from '../../../kv/types.js';
import { FRAME_BODY_BYTES_MAX, GROUP_ID_BYTES_MAX } from '../../../wire/protocol.js';
import { WireError } from '../../../wire/wire-error.js';
import { tooManyReads } from '../../groups/common/reads.js';
import { restoreSources } from '../../groups/execution/request.js';
import type {
  Acknowledged,
  ApiFailure,
  ApiHandler,
  ApiRequest,
  ApiResponse,
  Keyspace,
  ReadWaiter,
  WriteOptions,
  WriteWaiter,
} from '../../router.js';
import { runReadCall } from '../read-call.js';
import { localConsistency, wakesNobody } from '../supply.js';
import { encodeAnswer, type EncodableAnswer } from './answer.js';
import { HeldReads } from './held-reads.js';
import { answerIdleTime, IDLE_TIME_CALL, type IdleSeconds } from './idle-times.js';
import { answerCursor, CURSOR_CALL } from './peer-cursors.js';
import { stateOf } from './partial-state.js';
import { encodePlainPutAnswer } from './plain-write.js';
import { decodeRequest, NO_GROUP, type ForwardedRead, type ForwardedWrite } from './request.js';
import { ORDER_METHOD } from '../../client-orders.js';
import { asReadError } from '../../damage-errors.js';
import type { FairShare } from '../../fair-share.js';
import { withoutUses } from '../../../kv/eviction/no-touch.js';
import { KeyLogs, type ChangedKeys, type KeyPosition } from './key-logs.js';
import type { ScriptReplica } from '../../../commands/script-replica.js';
import type { Backlog } from '../../committed-messages.js';

export interface ReceiverHost {
  readonly self: ReplicaId;
  readonly clock: Clock;
  readonly scheduler: Pick<Scheduler, 'after' | 'nextTurn'>;
  readonly requestTimeoutMs: number;
  /** The limits of one request on this replica's heap; none if absent. */
  readonly limits?: BudgetLimits | undefined;
  /** The local keyspace of a group, never one that forwards; null if this replica does not hold the group. */
  ownGroup(group: GroupId): Keyspace | null;
  /** Whether the group's keyspace has other partitions; never, if absent. */
  isPartition?(group: GroupId): boolean;
  /** Whether a split or a handover is holding the group's writes; never, if absent. */
  refusesWrites?(group: GroupId): boolean;
  /** Whether peers should prefer other holders (returning-peers.ts); never, if absent. */
  isCatchingUp?(): boolean;
  /** The replicas that hold a group, as far as known here. */
  holders(group: GroupId): readonly ReplicaId[];
  send(group: GroupId, message: ClientMessage): void;
  /** Sends due heartbeats while a large command is decoded, or a large reply encoded. */
  readonly keepAlive?: () => void;
  /** Decides when forwarded calls run. Without it they run at once. */
  readonly share?: FairShare;
  readonly idleSeconds?: IdleSeconds;
  /** Publishes a script's message on this replica, since answers do not carry such messages. */
  publish(message: ScriptMessage): void;
  readonly backlog?: Pick<Backlog, 'events' | 'whenDelivered'> | undefined;
  readonly scriptReplica?: ScriptReplica | undefined;
}

/** The maximum size of an answer: a frame's body minus the envelope. */
const ANSWER_BYTES_MAX = FRAME_BODY_BYTES_MAX - GROUP_ID_BYTES_MAX - 64;

/**
 * Half a frame for the reply to a call; the rest is for the versions of its keys. A longer reply is computed by the
 * sender.
 */
const REPLY_BYTES_MAX = ANSWER_BYTES_MAX / 2;
const TOO_LARGE_TO_FORWARD = {
  error: 'ERR Reply too large to forward: ask for less at once, or ask a replica that holds the partition',
};

interface CallAnswer {
  readonly reply: Reply | RangeReply;
  /** Undefined if the reply does not fit an answer. */
  readonly encoded: Uint8Array | undefined;
}

/** Serves the requests that other replicas forward, on this replica's groups. */
export class ForwardedRequests {
  /** The handler for forwarded HTTP API requests, which are refused while it is null. */
  apiHandler: ApiHandler | null = null;
  /** The handler for the API requests that are orders (replica/client-orders.ts). */
  orderHandler: ApiHandler | null = null;
  /** Called when a peer announces its shutdown. */
  onPeerStopping: (peer: ReplicaId) => void = () => undefined;
  /** The writes of peers that have no answer yet. */
  openWrites = 0;
  readonly #host: ReceiverHost;
  readonly #held: HeldReads;
  readonly #keyLogs: KeyLogs;

  constructor(host: ReceiverHost) {
    this.#host = host;
    this.#held = new HeldReads(host.scheduler);
    this.#keyLogs = new KeyLogs(host);
  }

  onRequest(group: GroupId, { body, from, id }: ClientMessage): void {
    const { self } = this.#host;
    let isWrite = false;
    const answer = new AnswerSender(this.#host, group, (bytes) => {
      if (isWrite) this.openWrites--;
      this.#host.send(group, { type: 'clientAnswer', from: self, to: from, id, body: bytes });
    });
    try {
      const request = decodeRequest(body);
      if (request.kind === 'stopping') {
        this.onPeerStopping(from);
        return answer.fail(new KvorumError('draining')); // Any answer acknowledges the notice.
      }
      isWrite = request.kind === 'write';
      if (isWrite) this.openWrites++;
      if (request.kind === 'api') return this.#serveApi(from, request, answer);
      const question = request.kind === 'read' && group === NO_GROUP ? request.options.call : undefined;
      if (question?.name === IDLE_TIME_CALL)
        return answer.onResult(0, answerIdleTime(question, this.#host.idleSeconds));
      if (question?.name === CURSOR_CALL) return answer.onResult(0, answerCursor(question));
      if (group === NO_GROUP)
        return answer.fail(new KvorumError(this.#host.isCatchingUp?.() === true ? 'starting' : 'not_member'));
      const keyspace = this.#host.ownGroup(group);
      if (keyspace === null) return answer.fail(this.#notHeld(group));
      answer.keyspace = keyspace;
      if (request.kind === 'read') this.#read(keyspace, request, answer);
      else if (request.kind === 'keys') this.#pollKeys(group, keyspace, request, answer);
      else if (this.#host.refusesWrites?.(group) === true)
        answer.fail(
          new KvorumError('not_member', `${groupLabel(group)} is starting, or is being split or handed over`),
        );
      else write(this.#host, keyspace, request, answer);
    } catch (error) {
      if (!(error instanceof WireError || error instanceof DecodeError)) throw error;
      answer.fail(
        new KvorumError('bad_request', `${self} cannot decode the request that ${from} forwarded: ${error.message}`),
      );
    }
  }

  /** The refusal names the holders, since the sender's partition map may be outdated. */
  #notHeld(group: GroupId): KvorumError {
    const { self } = this.#host;
    const members = this.#host.holders(group);
    const detail = `${self} ${members.includes(self) ? 'has no usable copy of' : 'does not hold'} ${groupLabel(group)}`;
    return new KvorumError('not_member', detail, { extra: { members } });
  }

  /** Ends the held reads and polls: their timers would outlive the replica, and a stopped member's keys never change. */
  releaseHeld(): void {
    this.#held.releaseAll();
    this.#keyLogs.closeAll();
  }

  #pollKeys(group: GroupId, keyspace: Keyspace, position: KeyPosition, answer: AnswerSender): void {
    const feed = keyspace.feed?.keys;
    if (feed === undefined) answer.fail(new KvorumError('not_member', `${groupLabel(group)} has no change feed`));
    else this.#keyLogs.poll(group, keyspace, feed, position, (changed) => answer.keys(changed));
  }

  #serveApi(from: ReplicaId, request: ApiRequest, answer: AnswerSender): void {
    const handler = request.method === ORDER_METHOD ? this.orderHandler : this.apiHandler;
    if (handler === null) answer.api({ failed: `${this.#host.self} does not serve HTTP now`, sent: false });
    else handler(from, request, (outcome) => answer.api(outcome));
  }

  /**
   * Serves a read. A call that has to wait for its share of the time is read again: every consistency allows a newer
   * state.
   */
  #read(keyspace: Keyspace, request: ForwardedRead, answer: AnswerSender, untilMs = this.#deadlineMs()): void {
    const waiter: ReadWaiter = {
      onReadable: (_token, reader) => {
        try {
          const serve = (): void => this.#serve(keyspace, request, answer, untilMs, reader);
          if (request.options.noTouch) withoutUses(serve);
          else serve();
        } catch (error) {
          answer.fail(asReadError(error)); // The sender asks another holder.
        }
      },
      onError: (_token, error) => answer.fail(error),
    };
    keyspace.read(request.consistency, waiter, 0, request.options);
  }

  #serve(keyspace: Keyspace, request: ForwardedRead, answer: AnswerSender, untilMs: number, reader: KvReader): void {
    const { clock, self, share } = this.#host;
    const { options } = request;
    const { call } = options;
    if (call === undefined) return answer.state(reader, options);
    const kind = `forwarded ${call.name}`;
    if (share === undefined || share.admits(kind)) {
      const run = (): CallAnswer => this.#run(answer.group, keyspace, reader, call);
      const heavyBeforeMs = share?.heavyMs ?? 0;
      const { encoded, reply } = share === undefined ? run() : share.run(kind, run);
      const mayHold = options.holds === true && !(reply instanceof RangeReply) && wakesNobody(reply);
      if (mayHold && this.#hold(keyspace, request, answer, untilMs)) return;
      if (encoded !== undefined) this.#host.backlog?.events.onMissed(answer.group, () => missedBy(call, reader));
      answer.state(reader, options, encoded, share?.reportsTimes === true ? share.heavyMs - heavyBeforeMs : 0);
    } else if (clock.monotonicMs() < untilMs) {
      share.wait(kind, () => this.#read(keyspace, request, answer, untilMs));
    } else answer.fail(new KvorumError('read_timeout', `${self} is busy with other read calls`));
  }

  /** Holds a read until its key changes. Returns false if it must be answered now. */
  #hold(keyspace: Keyspace, request: ForwardedRead, answer: AnswerSender, untilMs: number): boolean {
    const { holds: _holds, ...options } = request.options;
    const { feed } = keyspace;
    const [key] = options.keys ?? [];
    const holdMs = untilMs - this.#host.clock.monotonicMs();
    if (feed === undefined || key === undefined || holdMs <= 0) return false;
    if (this.#held.isFull) answer.fail(tooManyReads());
    else {
      // The applied state is newer than the one that the first read has confirmed.
      const again = { ...request, consistency: localConsistency(keyspace) };
      this.#held.hold(feed, key, holdMs, (hasChanged) => {
        // The partition may have moved away during the wait.
        if (this.#host.ownGroup(answer.group) === null) answer.fail(this.#notHeld(answer.group));
        else if (hasChanged) this.#read(keyspace, again, answer, untilMs);
        else this.#read(keyspace, { ...again, options }, answer);
      });
    }
    return true;
  }

  #deadlineMs(): number {
    return this.#host.clock.monotonicMs() + this.#host.requestTimeoutMs;
  }

  #run(group: GroupId, keyspace: Keyspace, reader: KvReader, call: CallRequest): CallAnswer {
    const spec = ALL_CALLS.get(call.name);
    const reply =
      spec?.readRange === undefined
        ? runReadCall(reader, call, keyspace.limits, this.#host.isPartition?.(group) === true, this.#host.scriptReplica)
        : readForEncoding(reader, spec, call.args);
    const encoded = encodeReplies([reply], new ReportingWriter(this.#host.keepAlive));
    if (encoded.length <= REPLY_BYTES_MAX) return { reply, encoded };
    // The sender can fetch strings and run the call itself, but it cannot fetch elements.
    const readsElements = keysOfCall(call).some((key) => reader.get(key)?.type !== undefined);
    return { reply, encoded: readsElements ? encodeReplies([TOO_LARGE_TO_FORWARD]) : undefined };
  }
}

/** The keys that a Redis command has not found. The client's replica gets only the reply, so the holder publishes `keymiss`. */
function missedBy(call: CallRequest, reader: KvReader): readonly KeyString[] {
  const spec = ALL_CALLS.get(call.name);
  return spec === undefined || spec.lookup === 'silent'
    ? []
    : keysOfCall(call).filter((key) => !withoutUses(() => reader.has(key)));
}

/** Decodes, validates and submits a forwarded write. Throws DecodeError. */
function write(host: ReceiverHost, keyspace: Keyspace, request: ForwardedWrite, answer: AnswerSender): void {
  const { batch, countsMembers, options } = request;
  const reader = new BatchReader(batch);
  const form = reader.next();
  if (form === 'end') throw new DecodeError('no command');
  if (reader.at < reader.source.length) answer.author = new AuthorReader(reader.source).next();
  const withMembers: WriteOptions = countsMembers ? { ...options, onAcknowledged: answer.onAcknowledged } : options;
  if (form === 'put') {
    const { keyEnd, keyStart, source, valueEnd, valueStart } = reader;
    const key = { source, start: keyStart, end: keyEnd };
    const value = { source, start: valueStart, end: valueEnd };
    const refusal = refusalOf(keyspace, keyEnd - keyStart, valueEnd - valueStart) ?? requireEnd(reader);
    if (refusal === null) keyspace.put(key, value, answer, 0, withMembers);
    else answer.fail(refusal);
    return;
  }
  const tooLarge = heapRefusal(reader, host.limits);
  if (tooLarge !== null) return answer.fail(tooLarge);
  const command = asForwarded(asCommand(reader.decode(host.keepAlive)));
  if (command.calls !== undefined) restoreSources(command.calls, new Map());
  const refusal = [...command.operations, ...(command.otherwise ?? [])]
    .map((operation) => refusalOf(keyspace, operation.key.length, 'value' in operation ? operation.value.length : 0))
    .find((error) => error !== null);
  const refused = refusal ?? requireEnd(reader);
  if (refused === null) keyspace.submit(command, answer, 0, withMembers);
  else answer.fail(refused);
}

/** Refuses a command whose decoded arguments would not fit this replica's heap, which may be smaller than the sender's. */
function heapRefusal({ commandEnd, commandStart, source }: BatchReader, limits?: BudgetLimits): KvorumError | null {
  if (limits?.heapBytes === undefined) return null;
  const fieldsMax = limits.heapBytes / ARGUMENT_HEAP_BYTES;
  // A field has at least two bytes.
  if (commandEnd - commandStart <= 2 * fieldsMax) return null;
  if (countCalls(source, commandStart, commandEnd).fields <= fieldsMax) return null;
  return new KvorumError('request_too_large', `Request too large: ${heapReason(limits)}`);
}

function asForwarded(command: Command): Command {
  if (command.calls === undefined) return command;
  // The fields are listed because a spread that adds one takes V8 about a microsecond.
  const { isPartition = false, keyBytes, level = 0, list, valueBytes } = command.calls;
  return { ...command, calls: { list, keyBytes, valueBytes, isPartition, isForwarded: true, level } };
}

/** Checks key and value sizes against the local limits, which may differ from those that the sender checked. */
function refusalOf({ limits }: Keyspace, keyBytes: number, valueBytes: number): KvorumError | null {
  if (keyBytes > limits.keyBytes) {
    return new KvorumError('key_too_large', `The key has ${keyBytes} bytes, the limit is ${limits.keyBytes}`);
  }
  if (valueBytes <= limits.valueBytes) return null;
  return new KvorumError('value_too_large', `The value has ${valueBytes} bytes, the limit is ${limits.valueBytes}`);
}

/** Throws DecodeError if the batch holds a further command, which would be lost. */
function requireEnd(reader: BatchReader): null {
  if (reader.next() !== 'end') throw new DecodeError('more than one command');
  return null;
}

/** Encodes and sends the outcome of one forwarded request. */
class AnswerSender implements WriteWaiter {
  readonly group: GroupId;
  keyspace: Keyspace | null = null;
  author: Author | undefined;
  readonly #host: Pick<ReceiverHost, 'backlog' | 'keepAlive' | 'publish'>;
  readonly #send: (body: Uint8Array) => void;
  #acknowledged: Acknowledged | undefined;

  constructor(
    host: Pick<ReceiverHost, 'backlog' | 'keepAlive' | 'publish'>,
    group: GroupId,
    send: (body: Uint8Array) => void,
  ) {
    this.group = group;
    this.#host = host;
    this.#send = send;
  }

  readonly onAcknowledged = (acknowledged: Acknowledged): void => {
    this.#acknowledged = acknowledged;
  };

  onPut(_token: number, created: boolean, revision: Revision, dot?: Dot): void {
    if (dot === undefined && this.#acknowledged === undefined) {
      return this.#send(encodePlainPutAnswer(created, revision, this.keyspace?.epoch ?? 0));
    }
    this.#answer({ kind: 'put', created, revision, ...(dot !== undefined && { dot }) });
  }

  onResult(_token: number, result: CommandResult): void {
    for (const message of result.published ?? []) this.#host.publish(message);
    const body = this.#encode({ kind: 'result', result });
    if (body.length > ANSWER_BYTES_MAX) {
      const detail = 'The write is done; the previous values are too large for one answer';
      return this.fail(new KvorumError('outcome_unknown', detail));
    }
    // The client's next PUBLISH leaves from its own replica, and must not overtake these messages.
    const hasMessages = result.hasMessages === true || result.published !== undefined;
    if (!hasMessages || this.#host.backlog?.whenDelivered(() => this.#send(body)) !== true) this.#send(body);
  }

  onError(_token: number, error: KvorumError): void {
    this.fail(error);
  }

  state(reader: KvReader, asked: ForwardedRead['options'], reply?: Uint8Array, executedMs = 0): void {
    const found = stateOf(reader, asked, reply);
    if (found instanceof KvorumError) return this.fail(found);
    const state = executedMs === 0 ? found : { ...found, executedUs: Math.round(executedMs * 1000) };
    const isEmpty = asked.keys === undefined && asked.range === undefined;
    const bytes = isEmpty ? (this.keyspace?.admin?.status().dataBytes ?? 0) : 0;
    this.#answer({ kind: 'state', state: bytes === 0 ? state : { ...state, bytes } });
  }

  /**
   * Sends the outcome of an API request. Among the errors, only `outcome_unknown` means that it may have been served.
   */
  api(outcome: ApiResponse | ApiFailure): void {
    if ('failed' in outcome) {
      return this.fail(new KvorumError(outcome.sent ? 'outcome_unknown' : 'cannot_connect', outcome.failed));
    }
    const body = this.#encode({ kind: 'api', response: outcome });
    if (body.length <= ANSWER_BYTES_MAX) this.#send(body);
    else this.api({ failed: 'the answer is too long', sent: true });
  }

  keys(changed: ChangedKeys): void {
    this.#answer({ kind: 'keys', changed });
  }

  fail(error: KvorumError): void {
    this.#answer({ kind: 'error', error });
  }

  #answer(answer: EncodableAnswer): void {
    this.#send(this.#encode(answer));
  }

  #encode(answer: EncodableAnswer): Uint8Array {
    const epoch = this.keyspace?.epoch;
    const context = {
      ...(epoch !== undefined && { epoch }),
      ...(this.#acknowledged !== undefined && { acknowledged: this.#acknowledged }),
    };
    return encodeAnswer(answer, context, this.#host.keepAlive);
  }
}
