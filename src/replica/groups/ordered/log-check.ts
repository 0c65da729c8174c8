/**
 * Keeps two histories of a group apart. Members that were rolled back may elect a leader that lacks committed entries, even
 * in a term that was used before. So a member takes no entry, commit index or read index from a peer until that peer has
 * compared the two logs, once per term and link. Until then the peer's messages wait here, as on a slow link.
 *
 * Invariant: a member stops only on the word of a leader that a quorum has confirmed after the request. Without a rollback
 * or a forced promotion, such a leader has every entry that was committed before the request.
 */
import type { GroupId, LogIndex, ReplicaId, Term } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Logger } from '../../../base/logger.js';
import { conflictWith, summaryOf, type CompareRequest, type CompareResponse } from '../../../engines/log/comparison.js';
import { isBefore } from '../../../engines/log/log.js';
import type { EngineMessage } from '../../../engines/messages.js';
import type { OrderedEffects, OrderedEngine } from './engine.js';

/** The messages of one peer that may wait: a window of appends. Further ones are lost, and the engines repeat them. */
const WAITING_MAX = 256;
const NONE = 0 as LogIndex;

const CHECKED_TYPES = [
  'appendRequest',
  'snapshotChunk',
  'heartbeat',
  'epochHeartbeat',
  'timeoutNow',
  'voteRequest',
  'readIndexResponse',
  'forwardProposalResponse',
  'promiseResponse',
] as const;

/** A message by which a member may come to rely on its sender's log. */
export type CheckedMessage = Extract<EngineMessage, { readonly type: (typeof CHECKED_TYPES)[number] }> & {
  /** The leader that has issued a relayed append. */
  readonly leader?: ReplicaId;
};

export const IS_CHECKED: Readonly<Partial<Record<EngineMessage['type'], true>>> = Object.fromEntries(
  CHECKED_TYPES.map((type) => [type, true]),
);

type ComparedLog = Pick<
  OrderedEngine<never, OrderedEffects>,
  'commitIndex' | 'lastIndex' | 'role' | 'term' | 'termOf' | 'termStarts'
>;

export interface LogCheckOptions {
  readonly group: GroupId;
  readonly self: ReplicaId;
  readonly logger: Logger;
  /** The engine; null if the member takes no part in its group. */
  log(): ComparedLog | null;
  /** The latest forced epoch in the log. */
  forcedTerm(): Term;
  /** Whether logs are compared at all. */
  readonly compares: boolean;
  isUp(peer: ReplicaId): boolean;
  send(message: CompareRequest | CompareResponse): void;
  /** Passes a message on to the engine. */
  deliver(message: EngineMessage): void;
  /** Calls back if a quorum confirms that this member leads. */
  confirm(onConfirmed: () => void): void;
  /** Makes the member give up its log for that of `leader`, which a forced promotion has put in its place. */
  onReplaced(leader: ReplicaId, term: Term): void;
  onFailed(error: KvorumError): void;
}

/** A request that its peer has not answered favorably yet. */
interface Inquiry {
  readonly term: Term;
  waiting: CheckedMessage[];
}

export class LogCheck {
  /** The peer whose messages of `term` pass. The member reads both fields itself, which saves a call per append. */
  peer: ReplicaId | null = null;
  term = 0 as Term;
  readonly #options: LogCheckOptions;
  readonly #inquiries = new Map<ReplicaId, Inquiry>();
  /** The peers whose last answer was a conflict, until their links close. */
  readonly #disputed = new Set<ReplicaId>();
  /** The peers whose lost entries this leader has logged, until their links close. */
  readonly #reported = new Set<ReplicaId>();
  /** The details of those losses. Each outlasts one link, since its holder stops. */
  readonly losses = new Map<ReplicaId, string>();

  constructor(options: LogCheckOptions) {
    this.#options = options;
  }

  /** Delivers a message that does not belong to `peer` and `term`, at once or after a comparison. */
  onMessage(message: CheckedMessage): void {
    const log = this.#options.log();
    const { from, leader: peer = from, term } = message;
    if (log === null || !reliesOnSender(message, log, this.#disputed.has(peer))) return this.#options.deliver(message);
    let inquiry = this.#inquiries.get(peer);
    if (inquiry?.term !== term) this.#inquiries.set(peer, (inquiry = { term, waiting: [] }));
    if (inquiry.waiting.length < WAITING_MAX) inquiry.waiting.push(message);
    this.#ask(peer, inquiry, log); // Each message repeats the request, which may have been lost.
  }

  #ask(to: ReplicaId, inquiry: Inquiry, { commitIndex, lastIndex, termStarts }: ComparedLog): void {
    const options = this.#options;
    if (lastIndex === 0 || !options.compares) return this.#admit(to, inquiry);
    if (!options.isUp(to)) return;
    const head = { type: 'compareRequest', from: options.self, to, term: inquiry.term } as const;
    options.send({ ...head, ...summaryOf(termStarts, commitIndex), forcedTerm: options.forcedTerm() });
  }

  #admit(peer: ReplicaId, { term, waiting }: Inquiry): void {
    this.#inquiries.delete(peer);
    this.#disputed.delete(peer);
    this.peer = peer;
    this.term = term;
    for (const message of waiting) this.#options.deliver(message);
  }

  onRequest(request: CompareRequest): void {
    const options = this.#options;
    const response = this.#responseTo(request);
    if (response === null) return;
    options.send(response);
    if (response.index !== NONE && !response.isForced && options.log()?.role === 'leader')
      options.confirm(() => this.#onConfirmed(request));
  }

  #responseTo(request: CompareRequest): CompareResponse | null {
    const options = this.#options;
    const log = options.log();
    if (log === null) return null;
    const conflict = conflictWith(log.termStarts, log.lastIndex, request);
    // Either side may have been forced. Log matching then discards the entries, unless their term hides the conflict.
    const isForced = conflict !== null && request.forcedTerm !== options.forcedTerm();
    const index = conflict === null || (isForced && !conflict.isReused) ? NONE : conflict.index;
    const { from: to, term } = request;
    return { type: 'compareResponse', from: options.self, to, term, index, isForced, isConfirmed: false };
  }

  #onConfirmed(request: CompareRequest): void {
    const response = this.#responseTo(request); // The log may have changed meanwhile.
    if (response === null || response.index === NONE || response.isForced) return;
    const { group, logger, self: leader } = this.#options;
    const { index, to: holder } = response;
    this.#options.send({ ...response, isConfirmed: true });
    if (this.#reported.has(holder)) return;
    this.#reported.add(holder);
    const detail = describeLoss(group, holder, index, leader);
    this.losses.set(holder, detail);
    logger.error('history_lost', { group, index, holder, leader, detail });
  }

  onResponse({ from, index, isConfirmed, isForced, term }: CompareResponse): void {
    const options = this.#options;
    const { group, logger, self } = options;
    const inquiry = this.#inquiries.get(from);
    if (inquiry?.term !== term) return;
    if (index === NONE) return this.#admit(from, inquiry);
    if (isForced && inquiry.waiting.some(({ type }) => type !== 'promiseResponse')) {
      options.onReplaced(from, term);
      return this.#admit(from, inquiry);
    }
    inquiry.waiting = [];
    if (isConfirmed) return options.onFailed(new KvorumError('history_lost', describeLoss(group, self, index, from)));
    if (this.#disputed.has(from)) return;
    this.#disputed.add(from);
    const detail = `${from} lacks entry ${index} of ${self}, and is not followed. Was a data directory replaced by an older copy?`;
    logger.warn('history_disputed', { group, index, peer: from, detail });
  }

  /** Forgets what the peer has shown: it may return with another log, and lead the same term again. */
  onPeerDown(peer: ReplicaId): void {
    this.#inquiries.delete(peer);
    this.#disputed.delete(peer);
    if (!this.#reported.delete(peer)) this.losses.delete(peer);
    if (this.peer === peer) this.peer = null;
  }
}

/** False for what the engine refuses anyway, for a refusal, and for the promise of a log that no candidate would adopt. */
function reliesOnSender(message: CheckedMessage, log: ComparedLog, isDisputed: boolean): boolean {
  if (message.term < log.term) return false;
  // A vote is harmless, but a survivor with the higher term would win every election, and be followed by nobody.
  if (message.type === 'voteRequest') return isDisputed;
  if (message.type === 'readIndexResponse') return message.ok;
  if (message.type === 'forwardProposalResponse') return message.refused === null;
  if (message.type !== 'promiseResponse') return true;
  const { isFloor, lastIndex: index, lastTerm: term } = message.tail;
  const end = { index: log.lastIndex, term: log.termOf(log.lastIndex) ?? log.term };
  return message.granted && isFloor !== true && isBefore(end, { index, term });
}

/** The detail of `history_lost`. `forgetful` names who has lost the entry, as far as that is known. */
export function describeLoss(
  group: GroupId,
  holder: ReplicaId,
  index: LogIndex,
  leader: ReplicaId,
  forgetful = 'A replica',
): string {
  return (
    `Group ${group}: ${holder} has entry ${index}, which the leader ${leader} lacks. ${forgetful} has lost what it ` +
    `acknowledged: its data directory was replaced by an older copy. Keep the data directory of ${holder}: it holds the lost writes`
  );
}
