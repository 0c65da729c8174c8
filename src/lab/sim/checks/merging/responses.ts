import { covers, type Dot, type Vector } from '../../../../base/dot.js';
import type { KvorumError } from '../../../../base/errors/error.js';
import { keysOfCommand } from '../../../../commands/command-keys.js';
import { isError } from '../../../../commands/replies.js';
import type { Command, CommandResult, KeyVersion } from '../../../../kv/types.js';
import { Violation, type SimProcess } from '../../world/types.js';
import { appliedBy, type LeaderlessFacts } from '../leaderless/facts.js';
import type { Asked, GuaranteeChecks } from '../leaderless/guarantees.js';
import { nameOf, type KnownBatch } from '../leaderless/truth.js';
import { describeCommand, describeValue } from './describe.js';
import type { MergeStateChecks } from './states.js';

/** The errors that a value causes. If such a call has an effect after all, or should have had one, the state shows it. */
const VALUE_ERROR = /^WRONGTYPE |not an integer|not a (valid )?float|no such key/;

/** Checks the responses of a merging keyspace, at the moment a replica sends them. */
export class MergeResponseChecks {
  readonly #facts: LeaderlessFacts;
  readonly #guarantees: GuaranteeChecks;
  readonly #states: MergeStateChecks;
  /** How often each command may still be logged: its requests, less its refusals and the batches that have it. */
  readonly #unlogged = new Map<string, number>();
  readonly #counted = new WeakSet<object>();
  /** Per key, the writes that a majority has acknowledged since the last loss of a disk. */
  readonly #floors = new Map<string, readonly Dot[]>();
  #floorLosses = 0;

  constructor(facts: LeaderlessFacts, guarantees: GuaranteeChecks, states: MergeStateChecks) {
    this.#facts = facts;
    this.#guarantees = guarantees;
    this.#states = states;
    facts.onNew((batch) => this.#onNew(batch));
  }

  /** Called when a write enters its replica. The returned function checks the acknowledgement. */
  beforeWrite(
    process: SimProcess,
    asked: Asked,
    command: Command,
    readsAtQuorum = false,
  ): (dot: Dot | undefined, replies: CommandResult['replies']) => void {
    const text = describeCommand(command);
    const losses = this.#losses();
    this.#unlogged.set(text, (this.#unlogged.get(text) ?? 0) + 1);
    const floor = readsAtQuorum ? this.#floors.get(asked.key) : undefined;
    return (dot, replies = []) => {
      const wrong = replies.filter(isError).find(({ error }) => !VALUE_ERROR.test(error));
      if (wrong !== undefined) throw new Violation('true-refusal', `${text} is answered ${wrong.error}`);
      this.#guarantees.checkSession(process, asked);
      if (dot === undefined && process.leaderless?.merges === true)
        throw new Violation('written-once', `${text} is acknowledged without a position`);
      if (dot === undefined) return;
      this.#guarantees.onAcknowledged(process, asked, dot);
      this.#checkLogged(text, asked, dot);
      if (asked.level === 'one' || losses !== this.#losses()) return;
      if (floor !== undefined) this.#checkFetched(process, asked.key, dot, floor);
      for (const key of keysOfCommand(command)) this.#floors.set(key, [...(this.#floors.get(key) ?? []), dot]);
    };
  }

  /** Called when a read enters its replica. The returned function checks the state that serves it. */
  beforeRead(process: SimProcess, asked: Asked): (version: KeyVersion | null) => void {
    const { key, level } = asked;
    const losses = this.#losses();
    const floor = level === 'one' ? [] : (this.#floors.get(key) ?? []);
    return (version) => {
      this.#guarantees.checkSession(process, asked);
      this.#states.compare(process, key);
      const applied = appliedBy(process);
      const shownAt = (vector: Vector): string =>
        describeValue(this.#states.history.valueAt(key, vector, process.leaderless?.reader.nowMs ?? 0));
      const check = (invariant: string, what: string, vector: Vector): void => {
        if (shownAt(vector) === shownAt(applied)) return;
        throw new Violation(invariant, `${process.id} shows ${key} as ${shownAt(applied)}; ${what} ${shownAt(vector)}`);
      };
      if (losses !== this.#losses()) return;
      check('quorum-read-freshness', 'acknowledged writes make it', this.#withPast(applied, floor));
      check(
        'version-names-value',
        'the writes in its session token make it',
        this.#withPast(new Map(), version?.dots ?? []),
      );
    };
  }

  onError(process: SimProcess, asked: Asked, command: Command | null, error: KvorumError): void {
    this.#guarantees.onRefused(process, asked, error);
    if (command !== null && error.spec.retry !== 'outcome-unknown') this.#take(describeCommand(command));
  }

  #onNew({ execution }: KnownBatch): void {
    if (execution === undefined || this.#counted.has(execution.commands)) return;
    this.#counted.add(execution.commands);
    for (const command of execution.commands) this.#take(describeCommand(command));
  }

  #take(text: string): void {
    const left = this.#unlogged.get(text);
    if (left === 0) throw new Violation('written-once', `${text} is logged twice, or although it was refused`);
    if (left !== undefined) this.#unlogged.set(text, left - 1);
  }

  #checkLogged(text: string, { seen }: Asked, dot: Dot): void {
    const { truth } = this.#facts;
    const execution = truth.batch(dot)?.execution;
    if (execution === undefined) return;
    if (!execution.commands.some((command) => describeCommand(command) === text))
      throw new Violation('written-once', `${text} is acknowledged as ${nameOf(dot)}, which does not have it`);
    const missing = seen?.dots?.find((each) => !covers(execution.seen, each) && !truth.wasLost(each));
    if (missing !== undefined)
      throw new Violation(
        'dependencies-complete',
        `${nameOf(dot)} ran without ${nameOf(missing)}, which its client had seen`,
      );
  }

  /** Compares values, since a write without an effect is in no version, and so is not fetched. */
  #checkFetched(process: SimProcess, key: string, dot: Dot, floor: readonly Dot[]): void {
    const seen = this.#facts.truth.batch(dot)?.execution?.seen;
    if (seen === undefined) return;
    const [found, due] = [seen, this.#withPast(seen, floor)].map((vector) =>
      describeValue(this.#states.history.valueAt(key, vector, process.leaderless?.reader.nowMs ?? 0)),
    );
    if (found !== due)
      throw new Violation(
        'quorum-read-freshness',
        `${nameOf(dot)} found ${key} as ${found}; acknowledged writes make it ${due}`,
      );
  }

  /** Counts the losses of data. Each ends the floors, because its disk may have been where two majorities intersect. */
  #losses(): number {
    const losses = this.#facts.damages + this.#facts.stats.lost;
    if (losses !== this.#floorLosses) this.#floors.clear();
    return (this.#floorLosses = losses);
  }

  /** Adds writes, and all that they have seen, to a vector. */
  #withPast(vector: Vector, dots: readonly Dot[]): Vector {
    const joined = new Map(vector);
    for (const dot of dots) {
      const past = new Map(this.#facts.truth.batch(dot)?.execution?.seen).set(dot.origin, dot.seq);
      for (const [origin, seq] of past) if (!covers(joined, { origin, seq })) joined.set(origin, seq);
    }
    return joined;
  }
}
