import type { LogIndex, ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Requirement } from '../../../engines/leaderless/events.js';
import type { CommandResult } from '../../../kv/types.js';
import {
  acknowledgedBy,
  countOf,
  isMet,
  requirementOf,
  shortageOf,
  tooFewHave,
  type GroupScope,
} from '../common/levels.js';
import type { Level, WriteOptions, WriteWaiter } from '../../router.js';
import { notLeader } from './not-leader.js';

/** The replication progress of a group, as its leader knows it. */
export interface LogHolders {
  readonly alive: readonly ReplicaId[];
  /** The members whose log is durable up to `index`. */
  at(index: LogIndex): readonly ReplicaId[];
}

export interface WriteLevelsOptions {
  readonly clock: Clock;
  readonly requestTimeoutMs: number;
  /** The replication progress of all members; null unless this member leads. */
  holders(): LogHolders | null;
  leader(): ReplicaId | null;
  /** The minimum number of members that hold a committed write. */
  committedAt(): number;
  /** The index of the entry that is being applied. */
  applying(): LogIndex;
}

interface LeveledWrite {
  readonly level: Level;
  readonly need: Requirement;
  readonly required: number;
  readonly scope: GroupScope;
  readonly deadlineMs: number;
  readonly onAcknowledged: WriteOptions['onAcknowledged'];
}

interface Waiting {
  readonly write: LeveledWrite;
  readonly index: LogIndex;
  readonly answer: () => void;
  readonly fail: (error: KvorumError) => void;
}

/**
 * Write consistency levels in a leader-based group. Every write is committed before it is answered, and one whose level
 * requires more members also waits for those. Only the leader knows their progress.
 */
export class WriteLevels {
  readonly #options: WriteLevelsOptions;
  #waiting: Waiting[] = [];

  constructor(options: WriteLevelsOptions) {
    this.#options = options;
  }

  get waiting(): number {
    return this.#waiting.length;
  }

  /**
   * Wraps `waiter` so that it is answered once the level is met. Returns an error if the level cannot be met now;
   * nothing may be written then.
   */
  begin(options: WriteOptions, scope: GroupScope, waiter: WriteWaiter): WriteWaiter | KvorumError {
    const { level = 'one', onAcknowledged } = options;
    const { clock, requestTimeoutMs } = this.#options;
    const need = requirementOf(level, scope, 'write');
    const leading = this.#options.holders();
    if (leading === null && !this.#isGivenByCommit(need, scope)) {
      const id = this.#options.leader();
      return id === null ? new KvorumError('no_leader') : notLeader(id);
    }
    const shortage = leading === null ? null : shortageOf(level, need, leading.alive);
    if (shortage !== null) return shortage;
    const counted = countOf(need, () => true).required;
    const required = Math.max(counted, this.#options.committedAt());
    const deadlineMs = clock.monotonicMs() + requestTimeoutMs;
    const write = { level, need, required, scope, deadlineMs, onAcknowledged };
    return {
      author: waiter.author,
      needsMember: true,
      onPut: (token, created, revision) => {
        this.#onCommitted(
          write,
          () => waiter.onPut(token, created, revision),
          (error) => waiter.onError(token, error),
        );
      },
      onResult: (token, result) => {
        if (!hasWritten(result)) waiter.onResult(token, result);
        else
          this.#onCommitted(
            write,
            () => waiter.onResult(token, result),
            (error) => waiter.onError(token, error),
          );
      },
      onError: (token, error) => waiter.onError(token, error),
    };
  }

  /** True if every possible commit quorum already satisfies the requirement. */
  #isGivenByCommit(need: Requirement, { members: all }: GroupScope): boolean {
    const others = all.length - this.#options.committedAt();
    return need.every(({ count, members }) => members.length - others >= count);
  }

  #onCommitted(write: LeveledWrite, answer: () => void, fail: (error: KvorumError) => void): void {
    this.#waiting.push({ write, index: this.#options.applying(), answer, fail });
  }

  /**
   * Answers the writes whose level is now met. Called after applies, and when follower progress or the leader may have
   * changed.
   */
  check(): void {
    if (this.#waiting.length === 0) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    const leading = this.#options.holders();
    for (const each of waiting) {
      if (leading === null) this.#settleElsewhere(each);
      else if (!settled(each, leading.at(each.index))) this.#waiting.push(each);
    }
  }

  /** Answers a committed write after a leader change, when this member no longer knows which members hold it. */
  #settleElsewhere({ answer, fail, write }: Waiting): void {
    const { need, onAcknowledged, required, scope } = write;
    if (!this.#isGivenByCommit(need, scope)) {
      return fail(this.#tooFew(write, [], 'The write is committed, and another replica leads now'));
    }
    onAcknowledged?.({ required, regions: null });
    answer();
  }

  #tooFew({ level, need, scope }: LeveledWrite, holders: readonly ReplicaId[], why: string): KvorumError {
    return tooFewHave(level, need, holders, scope.regionOf, why);
  }

  expire(nowMs: number): void {
    if (this.#waiting.length === 0) return;
    const late = this.#waiting.filter(({ write }) => write.deadlineMs <= nowMs);
    this.#waiting = this.#waiting.filter(({ write }) => write.deadlineMs > nowMs);
    for (const { fail, index, write } of late) {
      fail(this.#tooFew(write, this.#options.holders()?.at(index) ?? [], 'The write is committed, and is not undone'));
    }
  }

  failAll(error: KvorumError): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { fail } of waiting) fail(error);
  }
}

function hasWritten({ error, operations }: CommandResult): boolean {
  return error === null && !operations.some(({ status }) => status === 'unmet');
}

/** Answers a write if `holders` meet its level, and returns whether they do. */
function settled({ answer, write }: Waiting, holders: readonly ReplicaId[]): boolean {
  const { need, onAcknowledged, required, scope } = write;
  if (!isMet(need, (member) => holders.includes(member))) return false;
  onAcknowledged?.(acknowledgedBy(holders, required, scope.regionOf));
  answer();
  return true;
}
