import { groupLabel, type GroupId, type ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { ClientMessage } from '../../../engines/messages.js';
import { PARKED_MS_MAX } from '../../groups/common/parked.js';
import type { Answered } from './answer.js';
import { Attempts, type AttemptOutcome, type ForwardingHost } from './attempts.js';
import { isDamage, namingDamage } from '../../damage-errors.js';
import type { Dot } from '../../../base/dot.js';
import { closedGroup } from '../../groups/common/reads.js';
import { encodeRequest } from './request.js';

/** Time added to a request's deadline, so that the other replica's more precise error can arrive first. */
const ANSWER_MS = 1000;
/** Pause before retrying when all members have refused, during which a leader may be elected. */
const ROUND_MS = 100;
/** The time after which a holder that has not refused its first write gets the others: that write may just be slow. */
const TRIAL_MS = 300;

/** `holder` is the replica that has served a read. */
export type OnAnswer = (answer: Answered, holder?: ReplicaId) => void;

interface Forwarded {
  readonly body: Uint8Array;
  readonly deadlineMs: number;
  /** The time until which a refused request is retried at other members. */
  readonly untilMs: number;
  readonly onAnswer: OnAnswer;
}

interface Read extends Forwarded {
  refusal: KvorumError | null;
  /** Whether the group has been replaced, so that no holder will serve the read. */
  readonly isObsolete: (() => boolean) | undefined;
  readonly members: HolderRotation;
  /** The answer of a holder whose copy is damaged. */
  damage: KvorumError | null;
  /** The holders that have reported damage. */
  damaged: readonly ReplicaId[];
}

interface Write extends Forwarded {
  /** The write's sequence number within its group's queue. */
  readonly order: number;
  /** See WriteWaiter. */
  readonly isWithdrawn: (() => boolean) | undefined;
}

/** The forwarded writes of one group, which must be applied in the order of their arrival. */
interface WriteQueue {
  readonly members: HolderRotation;
  /** The replica that has writes in flight; further writes go there too, to keep their order. */
  target: ReplicaId | null;
  /**
   * The replica that has accepted the last write. Any other one gets a single write first: if it refused that and took
   * the next, the first could not be retried in order.
   */
  accepting: ReplicaId | null;
  /** When the single write in flight counts as accepted; Infinity if there is none. */
  trialEndMs: number;
  /**
   * Leaderless writes that the next holder must have before it takes the writes up to `floorOrder`, which would otherwise
   * get lower timestamps. Later writes were sent after the acknowledgement, and bring their session.
   */
  floor: readonly Dot[];
  floorOrder: number;
  open: number;
  /** The writes that were refused or not sent yet, in order. */
  waiting: Write[];
  /** The last refusal, which the waiting writes get if no holder takes them. */
  refusal: KvorumError | null;
  /** The sequence number of the last write that took effect, or may have. */
  done: number;
  /** The writes behind `done` do not time out before this: a pipeline of heavy scripts is answered one by one. */
  prolongedMs: number;
  count: number;
  nextRoundMs: number;
}

/**
 * Forwards client requests for groups that this replica does not hold. A request goes to one member and, if refused, to
 * the next, for as long as a local write would wait for a leader. Invariants: a write that may have taken effect is
 * never resent, and the writes of a group are not reordered.
 */
export class Forwarder {
  /** The pending reads that their receivers may hold (ReadOptions.holds), for which nothing should wait. */
  heldReads = 0;
  /** The callback of each group that client tracking follows. It gets the holder that has served a read or a call. */
  readonly onServed = new Map<GroupId, (holder: ReplicaId) => void>();
  readonly #host: ForwardingHost;
  readonly #attempts: Attempts;
  readonly #queues = new Map<GroupId, WriteQueue>();
  /** Reads that found no member to ask in this round. */
  #reads: { readonly group: GroupId; readonly read: Read }[] = [];
  #nextRoundMs = 0;
  /** The peers that are shutting down, each with the expiry of its notice in case the link outlasts the shutdown. */
  readonly #stoppingUntilMs = new Map<ReplicaId, number>();
  /** Unlike `#host.isUp`, also true for a peer that is shutting down. */
  readonly #isUp: (peer: ReplicaId) => boolean;
  #stopped: KvorumError | null = null;

  constructor(host: ForwardingHost) {
    this.#isUp = (peer) => host.isUp(peer);
    this.#host = { ...host, isUp: (peer) => host.isUp(peer) && !this.isStopping(peer) };
    this.#attempts = new Attempts(host);
  }

  get keepAlive(): (() => void) | undefined {
    return this.#host.keepAlive;
  }

  get self(): ReplicaId {
    return this.#host.self;
  }

  /** The number of unanswered requests. */
  get pending(): number {
    const waiting = [...this.#queues.values()].reduce((sum, queue) => sum + queue.waiting.length, 0);
    return this.#attempts.count + this.#reads.length + waiting;
  }

  holders(group: GroupId): readonly ReplicaId[] {
    return this.#host.holders(group);
  }

  canPoll(holder: ReplicaId): boolean {
    return this.#isUp(holder);
  }

  #noteServed(group: GroupId, holder: ReplicaId, ending: AttemptOutcome): void {
    if (this.onServed.size === 0 || typeof ending === 'string') return;
    if (ending.kind === 'state' || ending.kind === 'result') this.onServed.get(group)?.(holder);
  }

  /** Makes the next writes of a leaderless group follow `dots`, which the local member has acknowledged. */
  writeAfter(group: GroupId, dots: readonly Dot[]): void {
    const queue = dots.length === 0 ? this.#queues.get(group) : this.#queueOf(group);
    if (queue === undefined) return;
    queue.floor = dots;
    queue.floorOrder = dots.length === 0 ? 0 : Number.POSITIVE_INFINITY;
    queue.accepting = null;
  }

  /** The group's leader according to the last refusal; null if unknown. */
  leaderOf(group: GroupId): ReplicaId | null {
    return this.#queues.get(group)?.members.leader ?? null;
  }

  /** Drops the hints that name a peer as a leader, since the peer may have restarted. */
  forgetLeader(peer: ReplicaId): void {
    for (const { members } of this.#queues.values()) if (members.leader === peer) members.leader = null;
  }

  /** Forwards a read. `body` comes from encodeRequest, and `waitMs` from the request's options. */
  read(
    group: GroupId,
    body: Uint8Array,
    waitMs: number | undefined,
    onAnswer: Read['onAnswer'],
    isObsolete?: Read['isObsolete'],
  ): void {
    if (this.#stopped !== null) return onAnswer({ kind: 'error', error: this.#stopped });
    const members = new HolderRotation(this.#host, group);
    this.#ask(group, {
      ...this.#forwarded(body, waitMs, onAnswer),
      members,
      isObsolete,
      refusal: null,
      damage: null,
      damaged: [],
    });
  }

  write(
    group: GroupId,
    body: Uint8Array,
    waitMs: number | undefined,
    onAnswer: Write['onAnswer'],
    isWithdrawn?: () => boolean,
  ): void {
    if (this.#stopped !== null) return onAnswer({ kind: 'error', error: this.#stopped });
    const queue = this.#queueOf(group);
    const { deadlineMs, untilMs } = this.#forwarded(body, waitMs, onAnswer); // A spread would cost a microsecond.
    queue.waiting.push({ body, deadlineMs, untilMs, onAnswer, isWithdrawn, order: ++queue.count });
    if (queue.waiting.length === 1) this.#sendWaiting(group, queue);
  }

  #forwarded(body: Uint8Array, waitMs: number | undefined, onAnswer: Forwarded['onAnswer']): Forwarded {
    const { clock, leaderWaitMs = PARKED_MS_MAX, requestTimeoutMs, sessionWaitMs } = this.#host;
    const nowMs = clock.monotonicMs();
    const deadlineMs = nowMs + requestTimeoutMs + Math.min(waitMs ?? sessionWaitMs, sessionWaitMs) + ANSWER_MS;
    return { body, deadlineMs, untilMs: Math.min(nowMs + leaderWaitMs, deadlineMs), onAnswer };
  }

  #queueOf(group: GroupId): WriteQueue {
    let queue = this.#queues.get(group);
    if (queue === undefined) {
      const members = new HolderRotation(this.#host, group);
      queue = {
        members,
        target: null,
        accepting: null,
        trialEndMs: Infinity,
        floor: [],
        floorOrder: 0,
        open: 0,
        waiting: [],
        refusal: null,
        done: 0,
        prolongedMs: 0,
        count: 0,
        nextRoundMs: 0,
      };
      this.#queues.set(group, queue);
    }
    return queue;
  }

  #ask(group: GroupId, read: Read): void {
    if (read.isObsolete?.() === true) return read.onAnswer({ kind: 'error', error: closedGroup() });
    const to = read.members.next();
    if (to === null) {
      // Damage is a permanent error, but a holder that refuses or is unreachable may have a sound copy.
      const isDamaged = (holder: ReplicaId): boolean => holder === this.self || read.damaged.includes(holder);
      if (read.damage !== null && this.holders(group).every(isDamaged))
        read.onAnswer({ kind: 'error', error: read.damage });
      else this.#reads.push({ group, read });
      return;
    }
    const onEnd = (ending: AttemptOutcome): void => this.#onReadEnd(group, read, to, ending);
    this.#attempts.begin({ group, to, deadlineMs: read.deadlineMs, onEnd }, read.body);
  }

  /** Handles the outcome of a read attempt. Reads are idempotent, so they are retried after a lost link too. */
  #onReadEnd(group: GroupId, read: Read, by: ReplicaId, ending: AttemptOutcome): void {
    this.#noteServed(group, by, ending);
    if (ending === 'late') {
      const error = new KvorumError('read_timeout', `${by} did not answer in time`);
      return read.onAnswer({ kind: 'error', error });
    }
    const refusal = typeof ending === 'string' ? null : refusalIn(ending);
    if (typeof ending !== 'string' && refusal === null) {
      if (ending.kind !== 'error' || !isDamage(ending.error)) return read.onAnswer(ending, by);
      read.damage = ending.error;
      read.damaged = [...read.damaged, by];
    }
    read.refusal = refusal ?? read.refusal;
    read.members.onRefused(by, refusal);
    this.#ask(group, read);
  }

  /** Sends a request to one given replica, without retries. */
  askOne(
    group: GroupId,
    to: ReplicaId,
    body: Uint8Array,
    onEnd: (ending: AttemptOutcome) => void,
    timeoutMs = this.#host.requestTimeoutMs + ANSWER_MS,
  ): void {
    if (this.#stopped !== null) return onEnd({ kind: 'error', error: this.#stopped });
    const deadlineMs = this.#host.clock.monotonicMs() + timeoutMs;
    this.#attempts.begin({ group, to, deadlineMs, onEnd }, body);
  }

  /**
   * Sends the queued writes in order. A refused write, and those behind it, wait until the writes in flight have ended.
   */
  #sendWaiting(group: GroupId, queue: WriteQueue): void {
    while (queue.waiting.length > 0) {
      const to = queue.open > 0 ? queue.target : queue.members.next();
      if (to === null) {
        queue.nextRoundMs = this.#host.clock.monotonicMs() + ROUND_MS;
        return;
      }
      if (this.isStopping(to)) return; // The answers to the writes in flight resume the queue.
      if (to !== queue.accepting) {
        if (queue.open > 0) return;
        if ((queue.waiting[0] as Write).order <= queue.floorOrder) return this.#awaitFloor(group, queue, to);
      }
      const write = queue.waiting.shift() as Write;
      // Once a later write has taken effect, resending this one would reorder them.
      if (write.order < queue.done || write.isWithdrawn?.() === true) {
        this.#refuse(group, write, queue.refusal);
        continue;
      }
      if (to !== queue.accepting) queue.trialEndMs = this.#host.clock.monotonicMs() + TRIAL_MS;
      queue.target = to;
      queue.open++;
      const onEnd = (ending: AttemptOutcome): void => this.#onWriteEnd(group, queue, write, to, ending);
      const prolongedMs = (): number => (write.order > queue.done ? queue.prolongedMs : 0);
      this.#attempts.begin({ group, to, deadlineMs: write.deadlineMs, prolongedMs, onEnd }, write.body);
    }
  }

  /** Sends the queued writes to `to` once it has their floor, or refuses them if it does not get it. */
  #awaitFloor(group: GroupId, queue: WriteQueue, to: ReplicaId): void {
    queue.target = to;
    queue.open++;
    const body = encodeRequest({ kind: 'read', consistency: 'one', options: { seen: { dots: queue.floor } } });
    this.askOne(group, to, body, (ending) => {
      queue.open--;
      if (typeof ending === 'string') queue.members.onRefused(to, null);
      else if (ending.kind !== 'error') queue.accepting = to;
      else if (isRefusal(ending.error)) queue.members.onRefused(to, ending.error);
      else {
        const count = queue.waiting.findLastIndex(({ order }) => order <= queue.floorOrder) + 1;
        queue.floorOrder = 0;
        for (const { onAnswer } of queue.waiting.splice(0, count)) onAnswer(ending);
      }
      this.#sendWaiting(group, queue);
    });
  }

  #onWriteEnd(group: GroupId, queue: WriteQueue, write: Write, by: ReplicaId, ending: AttemptOutcome): void {
    this.#noteServed(group, by, ending);
    queue.open--;
    queue.trialEndMs = Infinity;
    const refusal = typeof ending === 'string' ? null : refusalIn(ending);
    if (refusal !== null || ending === 'unsent') {
      queue.refusal = refusal ?? queue.refusal;
      if (queue.accepting === by) queue.accepting = null;
      queue.members.onRefused(by, refusal);
      const at = queue.waiting.findIndex(({ order }) => order > write.order);
      queue.waiting.splice(at === -1 ? queue.waiting.length : at, 0, write);
    } else {
      queue.done = Math.max(queue.done, write.order);
      if (queue.waiting.length === 0) queue.refusal = null;
      if (typeof ending !== 'string' && ending.kind !== 'error') {
        queue.prolongedMs = this.#host.clock.monotonicMs() + this.#host.requestTimeoutMs + ANSWER_MS;
        const dot = ending.kind === 'put' ? ending.dot : ending.kind === 'result' ? ending.result.dot : undefined;
        if (dot !== undefined) {
          // A write at a higher level may be answered after later ones.
          queue.floor = [queue.floor.find(({ origin, seq }) => origin === dot.origin && seq > dot.seq) ?? dot];
          queue.floorOrder = queue.count;
        }
      }
      if (typeof ending !== 'string' && queue.open === 0) queue.accepting = by;
      queue.members.newRound();
      write.onAnswer(typeof ending === 'string' ? unknown(by, ending) : ending);
    }
    if (queue.open === 0) this.#sendWaiting(group, queue);
  }

  #refuse(
    group: GroupId,
    { onAnswer }: Forwarded,
    refusal: KvorumError | null,
    damage: KvorumError | null = null,
  ): void {
    onAnswer({ kind: 'error', error: namingDamage(refusal ?? noMember(this.#host, group), damage) });
  }

  onAnswer(message: ClientMessage): void {
    this.#attempts.onAnswer(message);
  }

  /** Handles a message that the link refused; such a request had no effect. */
  onDropped(message: ClientMessage): void {
    if (message.type === 'clientRequest') this.#attempts.onDropped(message);
  }

  /** Keeps further requests away from a peer, since a write that meets the closing link would have an unknown outcome. */
  onPeerStopping(peer: ReplicaId): void {
    if (!this.#isUp(peer)) return; // No loss of the link would end the notice.
    this.#stoppingUntilMs.set(peer, this.#host.clock.monotonicMs() + this.#host.requestTimeoutMs);
  }

  isStopping(peer: ReplicaId): boolean {
    return this.#stoppingUntilMs.size > 0 && (this.#stoppingUntilMs.get(peer) ?? 0) > this.#host.clock.monotonicMs();
  }

  onPeerDown(peer: ReplicaId): void {
    this.#stoppingUntilMs.delete(peer);
    this.#attempts.onPeerDown(peer);
  }

  /** Expires deadlines and retries waiting requests; call it periodically. */
  tick(dueMs = this.#host.clock.monotonicMs()): void {
    const nowMs = this.#host.clock.monotonicMs();
    if (this.#attempts.count > 0) this.#attempts.expire(dueMs);
    for (const [group, queue] of this.#queues) {
      if (queue.waiting.length === 0) continue;
      // A write that only waits for the answer to the one before it has its whole deadline.
      const isLate = ({ deadlineMs, untilMs }: Write): boolean => (queue.open > 0 ? deadlineMs : untilMs) <= nowMs;
      const late = queue.waiting.filter(isLate);
      queue.waiting = queue.waiting.filter((write) => !isLate(write));
      for (const write of late) this.#refuse(group, write, queue.refusal);
      if (queue.trialEndMs <= nowMs) queue.accepting = queue.target;
      else if (queue.open > 0 || queue.nextRoundMs > nowMs) continue;
      queue.members.newRound();
      this.#sendWaiting(group, queue);
    }
    if (this.#reads.length === 0 || this.#nextRoundMs > nowMs) return;
    this.#nextRoundMs = nowMs + ROUND_MS;
    const reads = this.#reads;
    this.#reads = [];
    for (const { group, read } of reads) {
      read.members.newRound();
      if (read.untilMs <= nowMs) this.#refuse(group, read, read.refusal, read.damage);
      else this.#ask(group, read);
    }
  }

  /** Fails all requests at shutdown. `certain` is the error for those that are not in flight, and so had no effect. */
  stop(certain: KvorumError): void {
    this.#stopped = certain;
    for (const queue of this.#queues.values()) {
      for (const { onAnswer } of queue.waiting.splice(0)) onAnswer({ kind: 'error', error: certain });
    }
    for (const { read } of this.#reads.splice(0)) read.onAnswer({ kind: 'error', error: certain });
    this.#attempts.expire(Infinity);
  }
}

function refusalIn(answer: Answered): KvorumError | null {
  return answer.kind === 'error' && isRefusal(answer.error) ? answer.error : null;
}

function unknown(by: ReplicaId, ending: Exclude<AttemptOutcome, Answered>): Answered {
  const why = {
    lost: `The link to ${by} was lost before it answered`,
    late: `${by} did not answer in time`,
    unreadable: `The answer of ${by} cannot be read`,
    unsent: `${by} did not get the request`,
  };
  return { kind: 'error', error: new KvorumError('outcome_unknown', why[ending]) };
}

/** Error codes which guarantee that a request had no effect, and after which another member may serve it. */
const REFUSALS: ReadonlySet<string> = new Set(['not_leader', 'no_leader', 'not_member', 'draining', 'starting']);

export function isRefusal(error: KvorumError): boolean {
  return REFUSALS.has(error.code);
}

/** Chooses which holder of a group to ask next, trying each once per round. */
class HolderRotation {
  readonly #host: ForwardingHost;
  readonly #group: GroupId;
  readonly #refused = new Set<ReplicaId>();
  /** The group's leader according to the last refusal that named one. */
  leader: ReplicaId | null = null;
  /** Further holders named by refusals, since the partition may have moved. */
  #others: readonly ReplicaId[] = [];

  constructor(host: ForwardingHost, group: GroupId) {
    this.#host = host;
    this.#group = group;
  }

  /** The next replica to ask; null if none is left in this round. */
  next(): ReplicaId | null {
    const { self } = this.#host;
    if (!this.#refused.has(self) && this.#host.leads?.(this.#group) === true) return self;
    const { leader } = this;
    if (leader !== null && this.#isFree(leader)) return leader;
    const known = [...this.#host.holders(this.#group), ...this.#others];
    return known.find((holder) => this.#isFree(holder)) ?? null;
  }

  #isFree(replica: ReplicaId): boolean {
    return replica !== this.#host.self && !this.#refused.has(replica) && this.#host.isUp(replica);
  }

  /** Records a refusal and its hints; `error` is null if the replica could not be reached. */
  onRefused(by: ReplicaId, error: KvorumError | null): void {
    this.#refused.add(by);
    const leader = error?.extra?.['leader'];
    const members = error?.extra?.['members'];
    if (Array.isArray(members)) this.#others = members.filter((id): id is ReplicaId => typeof id === 'string');
    if (typeof leader === 'string') this.leader = leader as ReplicaId;
    else if (this.leader === by) this.leader = null;
  }

  newRound(): void {
    if (this.#refused.size > 0) this.#refused.clear(); // Clearing allocates a new table, and every answer gets here.
  }
}

/** The error for a request for which no member could be reached. */
function noMember(host: ForwardingHost, group: GroupId): KvorumError {
  const members = host.holders(group);
  const detail = `${host.self} does not hold ${groupLabel(group)}, and cannot reach a replica that does: ${members.join(', ')}`;
  return new KvorumError('not_member', detail, { extra: { members } });
}
