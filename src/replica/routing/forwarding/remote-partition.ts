import {
  groupLabel,
  type GroupId,
  type OriginId,
  type ReplicaId,
  type Revision,
  type Term,
} from '../../../base/brand.js';
import { systemClock } from '../../../base/clock.js';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import { callsMax, LOWEST_LEVEL } from '../../../kv/feature-level.js';
import { BatchBuilder } from '../../../state-machine/index.js';
import type { Command, ValueRef } from '../../../kv/types.js';
import { FRAME_BODY_BYTES_MAX } from '../../../wire/protocol.js';
import { WireError } from '../../../wire/wire-error.js';
import { ENGINE_CAPABILITIES } from '../../capabilities.js';
import { withoutSentSources } from '../../groups/execution/request.js';
import type {
  Capabilities,
  Consistency,
  Keyspace,
  LeaderlessWrites,
  ReadOptions,
  ReadWaiter,
  Seen,
  WriteOptions,
  WriteWaiter,
} from '../../router.js';
import type { Answered } from './answer.js';
import type { Forwarder, OnAnswer } from './forwarder.js';
import { PartialReader } from './partial-state.js';
import { encodePlainWrite } from './plain-write.js';
import { encodeKeyPoll, encodeRequest, type ForwardedRead } from './request.js';
import { storableKeys } from '../../../commands/table.js';
import type { Dot } from '../../../base/dot.js';
import { dotsOf } from '../../../engines/leaderless/vector.js';
import { shownByRead } from '../route/shown.js';
import { POLL_TIMEOUT_MS } from '../freshness.js';
import type { AttemptOutcome } from './attempts.js';
import type { ChangedKeys, KeyPosition } from './key-logs.js';

export interface RemotePartitionOptions {
  readonly group: GroupId;
  /** The name of the keyspace, or of the partition if there are several. */
  readonly name: string;
  /** The partition's name in session tokens; defaults to `name`. */
  readonly scope?: string;
  readonly engine: Keyspace['engine'];
  readonly limits: Keyspace['limits'];
  readonly consistency: Consistency;
  readonly forwarder: Forwarder;
  /** The conflict mode of a leaderless keyspace; `lww` by default. */
  conflicts?(): LeaderlessWrites['conflicts'];
  /** Converts a TTL to an expiry time in a leaderless keyspace; uses the local clock by default. */
  expiryMs?(ttlMs: number): number;
  awaitsClocks?(): boolean;
  /** The error with which this replica currently refuses requests, or null. */
  refusal?(): KvorumError | null;
  /** The same for writes alone. */
  writeRefusal?(): KvorumError | null;
}

/** A partition as reached through the other replicas that hold it. */
export class RemotePartition implements Keyspace {
  readonly name: string;
  readonly scope: string;
  readonly engine: Keyspace['engine'];
  readonly limits: Keyspace['limits'];
  readonly group: GroupId;
  readonly leaderless: LeaderlessWrites | null;
  readonly admin = null;
  readonly isRemote = true;
  /** A remote partition has no local state; the readers that it returns stay valid. */
  readonly reader = null;
  defaultConsistency: Consistency;
  /** The epoch, key count and revision that the last answer reported. */
  epoch: Term | undefined;
  keys = 0;
  revision = 0 as Revision;
  /** The unanswered requests, without the reads that their receivers hold. */
  pendingWrites = 0;
  pendingReads = 0;
  /** False until the first request. */
  isUsed = false;
  /** True within a waiter's callback. */
  isAnswering = false;
  /** Rises when the fetched states cease to be comparable with those that later reads see. */
  generation = 0;
  #followerRevision = 0 as Revision;
  #fetches = 0;
  #isRetired = false;
  readonly #shownDots = new Map<OriginId, number>();
  readonly #options: RemotePartitionOptions;
  readonly #forwarder: Forwarder;
  readonly #builder = new BatchBuilder();

  constructor(options: RemotePartitionOptions) {
    const { consistency, engine, forwarder, group, limits, name } = options;
    this.name = name;
    this.scope = options.scope ?? name;
    this.engine = engine;
    this.limits = limits;
    this.defaultConsistency = consistency;
    this.#options = options;
    this.#forwarder = forwarder;
    this.group = group;
    const expiryMs = (ttlMs: number): number => options.expiryMs?.(ttlMs) ?? systemClock.wallMs() + ttlMs;
    this.leaderless = this.can.order
      ? null
      : {
          get conflicts() {
            return options.conflicts?.() ?? 'lww';
          },
          expiryMs,
          awaitsClocks: () => options.awaitsClocks?.() === true,
        };
    this.epoch = this.can.writeQuorum ? (0 as Term) : undefined;
  }

  get can(): Capabilities {
    return ENGINE_CAPABILITIES[this.engine];
  }

  /** The floor: what the answers have shown, and before them the local member. */
  get shown(): Seen {
    return this.can.order ? { revision: this.revision } : { dots: dotsOf(this.#shownDots) };
  }

  /** The floor of `follower` reads. It omits the leader's answers, which a follower applies up to a heartbeat late. */
  get shownByFollowers(): Seen {
    return { revision: this.#followerRevision };
  }

  /** Takes over from a local member that has shown `seen`. */
  succeed({ dots = [], revision = this.revision }: Seen): void {
    this.isUsed = true;
    this.#observe(revision);
    this.#followerRevision = this.revision;
    for (const dot of dots) this.#observeDot(dot);
  }

  /** Makes the next writes follow all that was shown, at whichever holder takes them. */
  writeAfterShown(): void {
    this.#forwarder.writeAfter(this.group, dotsOf(this.#shownDots));
  }

  forgetShown(): void {
    this.revision = this.#followerRevision = 0 as Revision;
    this.#shownDots.clear();
  }

  /** Notes that the local member serves from now on. */
  outdate(): void {
    this.generation++;
    this.forgetShown();
  }

  /** Notes that a split or a recovery has replaced the group, so that refused reads are routed anew. */
  retire(): void {
    this.generation++;
    this.#isRetired = true;
  }

  put(key: ValueRef, value: ValueRef, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    this.#builder.addPut(key, value);
    this.#write(waiter, token, options);
  }

  submit(command: Command, waiter: WriteWaiter, token: number, options?: WriteOptions): void {
    try {
      this.#builder.addCommand(this.#forwarded(command), options?.onProgress);
    } catch (error) {
      return waiter.onError(token, toKvorumError(error));
    }
    this.#write(waiter, token, options);
  }

  #forwarded(command: Command): Command {
    const { calls } = command;
    if (calls === undefined || calls.list.length === 1) return command;
    const sent = withoutSentSources(calls, new Set());
    // The holder sets the level itself, but decodes more calls than level 0 allows only with a level that does.
    return { ...command, calls: calls.list.length > callsMax(0) ? { ...sent, level: LOWEST_LEVEL } : sent };
  }

  /** Forwards the command in the batch builder. */
  #write(waiter: WriteWaiter, token: number, options: WriteOptions | undefined): void {
    this.#builder.addAuthor(waiter.author);
    this.#builder.endAuthors();
    const body = this.#takeRequest(options);
    const error = this.#options.refusal?.() ?? this.#options.writeRefusal?.() ?? tooLarge(body);
    if (error !== null) return waiter.onError(token, error);
    const onAcknowledged = options?.onAcknowledged;
    this.isUsed = true;
    this.pendingWrites++;
    const onAnswer: OnAnswer = (answer) => {
      this.pendingWrites--;
      this.#beginAnswer(answer);
      if (answer.acknowledged !== undefined) onAcknowledged?.(answer.acknowledged);
      if (answer.kind === 'error') waiter.onError(token, answer.error);
      else if (answer.kind === 'put') {
        this.#observe(answer.revision);
        this.#observeDot(answer.dot);
        waiter.onPut(token, answer.created, answer.revision, answer.dot);
      } else if (answer.kind === 'result') {
        this.#observe(answer.result.revision);
        this.#observeDot(answer.result.dot);
        waiter.onResult(token, answer.result);
      } else waiter.onError(token, new KvorumError('outcome_unknown', 'The forwarded write got the answer to a read'));
      this.isAnswering = false;
    };
    this.#forwarder.write(this.group, body, options?.waitMs, onAnswer, waiter.isWithdrawn);
  }

  #takeRequest(given: WriteOptions | undefined): Uint8Array {
    const askedAt = this.#forwarder.self;
    if (given === undefined) return encodePlainWrite(this.#builder, askedAt);
    const { onAcknowledged, ...options } = given;
    const countsMembers = onAcknowledged !== undefined;
    return encodeRequest({
      kind: 'write',
      batch: this.#builder.take(),
      countsMembers,
      options: { askedAt, ...options },
    });
  }

  read(consistency: Consistency, waiter: ReadWaiter, token: number, options: ReadOptions = {}): void {
    const { call, keys = [] } = options;
    if (keys.length > LIMITS.batchOperations) {
      const detail = `At most ${LIMITS.batchOperations} keys of one partition are read at a time from another replica`;
      return waiter.onError(token, new KvorumError('too_many_operations', detail));
    }
    if (call !== undefined && call.args.length > LIMITS.unmeteredArguments) {
      const detail = `A read that is forwarded to another replica has at most ${LIMITS.unmeteredArguments} arguments`;
      return waiter.onError(token, new KvorumError('request_too_large', detail));
    }
    const asked = storableKeys(keys);
    const { generation } = this;
    this.#forwardRead(
      { kind: 'read', consistency, options: asked === keys ? options : { ...options, keys: asked } },
      (answer, holder) => {
        const reader = answer.kind === 'state' ? readerOf(answer, options, this.#forwarder.keepAlive) : errorOf(answer);
        if (reader instanceof KvorumError) return waiter.onError(token, reader);
        this.keys = reader.size;
        this.#observe(reader.revision);
        if (consistency === 'follower' && reader.revision > this.#followerRevision)
          this.#followerRevision = reader.revision;
        if (!this.can.order) for (const dot of shownByRead(this, reader, options).dots ?? []) this.#observeDot(dot);
        reader.origin = { partition: this, generation, holder, sequence: ++this.#fetches };
        options.onFetched?.(reader.misses);
        waiter.onReadable(token, reader, reader.reply);
      },
    );
  }

  #forwardRead(request: ForwardedRead, onAnswer: OnAnswer): void {
    const body = encodeRequest(request);
    const error = this.#options.refusal?.() ?? tooLarge(body);
    if (error !== null) return onAnswer({ kind: 'error', error });
    const held = Number(request.options.holds === true);
    this.#forwarder.heldReads += held;
    this.isUsed = true;
    this.pendingReads += 1 - held;
    const observed: OnAnswer = (answer, holder) => {
      this.#forwarder.heldReads -= held;
      this.pendingReads -= 1 - held;
      this.#beginAnswer(answer);
      onAnswer(answer, holder);
      this.isAnswering = false;
    };
    this.#forwarder.read(this.group, body, request.options.waitMs, observed, () => this.#isRetired);
  }

  /** Notes the epoch of an answer. Must precede the waiter's callback, in which session tokens read the epoch. */
  #beginAnswer({ epoch }: Answered): void {
    this.isAnswering = true;
    if (this.epoch !== undefined && epoch !== undefined) this.epoch = epoch;
  }

  #observeDot(dot: Dot | undefined): void {
    if (dot !== undefined && dot.seq > (this.#shownDots.get(dot.origin) ?? 0)) this.#shownDots.set(dot.origin, dot.seq);
  }

  #observe(revision: Revision): void {
    if (revision > this.revision) this.revision = revision;
  }

  /** Not supported remotely: a read must wait until the earlier writes are answered. */
  readInOrder(): boolean {
    return false;
  }

  /** The last known leader, without its address, since requests are forwarded here and not by the client protocols. */
  leader(): ReturnType<Keyspace['leader']> {
    const id = this.#forwarder.leaderOf(this.#options.group);
    return id === null || !this.can.order ? null : { id, http: null, isSelf: false };
  }

  /** The replicas that hold the partition, as far as known here. */
  get holders(): readonly ReplicaId[] {
    return this.#forwarder.holders(this.group);
  }

  get pollableHolders(): readonly ReplicaId[] {
    return this.holders.filter((holder) => holder !== this.#forwarder.self && this.#forwarder.canPoll(holder));
  }

  /** Whether client tracking follows the group. */
  get isObserved(): boolean {
    return this.#forwarder.onServed.has(this.group);
  }

  /** Sets the group's one callback of `Forwarder.onServed`, and returns the function that removes it. */
  observeHolders(onServed: (holder: ReplicaId) => void): () => void {
    this.#forwarder.onServed.set(this.group, onServed);
    return () => void this.#forwarder.onServed.delete(this.group);
  }

  /** Asks a holder for the keys that have changed there since `position`. `done` gets null after any failure. */
  pollKeys(holder: ReplicaId, position: KeyPosition, done: (changed: ChangedKeys | null) => void): void {
    const onEnd = (ending: AttemptOutcome): void => {
      this.#forwarder.heldReads--;
      done(typeof ending !== 'string' && ending.kind === 'keys' ? ending.changed : null);
    };
    this.#forwarder.heldReads++;
    this.#forwarder.askOne(this.group, holder, encodeKeyPoll(position), onEnd, POLL_TIMEOUT_MS);
  }

  /** The refusal of an operation that needs a member of the group. */
  notHeld(): KvorumError {
    const { group, holders: members } = this;
    const detail = `${this.#forwarder.self} does not hold ${groupLabel(group)}: ask ${members.join(', ')}`;
    return new KvorumError('not_member', detail, { extra: { members } });
  }
}

function errorOf(answer: Answered): KvorumError {
  return answer.kind === 'error'
    ? answer.error
    : new KvorumError('internal', 'The forwarded read got the answer to a write');
}

function readerOf(
  answer: Answered & { kind: 'state' },
  asked: ReadOptions,
  onProgress?: () => void,
): PartialReader | KvorumError {
  try {
    return new PartialReader(answer.state, asked, onProgress);
  } catch (error) {
    if (error instanceof WireError)
      return new KvorumError('internal', `The answer to the forwarded read cannot be decoded: ${error.message}`);
    return toKvorumError(error);
  }
}

/** The error for a request that exceeds a frame, which is possible only with a very long causal context; else null. */
function tooLarge(body: Uint8Array): KvorumError | null {
  if (body.length <= FRAME_BODY_BYTES_MAX - LIMITS.handshakeFrameBytes) return null;
  return new KvorumError(
    'request_too_large',
    `The request has ${body.length} bytes, more than a frame between replicas`,
  );
}
