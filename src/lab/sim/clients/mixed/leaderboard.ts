import type { Reply } from '../../../../commands/index.js';
import { isError } from '../../../../commands/replies.js';
import { checkReply, Leaderboard, type Scores } from '../../checks/mixed/leaderboard.js';
import type { HistoryId } from '../../checks/mixed/ledger.js';
import { shuffled } from '../../plan/nemesis/stage.js';
import { chance, pick } from '../../plan/random.js';
import { padded, partsOf, type Words } from '../collection-calls.js';
import { TAGS, type ClientParts, type MixedClient } from './client.js';
import { isUnknown, reconnecting, shown, type RedisConnection } from './redis.js';

/** About 40 of these members fit a leaf, so most writes neither split nor merge one. */
const MEMBERS: Words = Array.from({ length: 240 }, (_, at) => padded(`p${at}`, 12 + (at % 28)));
/** A smaller set is refilled, so it stays unpacked and never becomes empty. */
const MEMBERS_MIN = 140;
/** The most members of a ZADD that is a light call. */
const FILL_MEMBERS = 15;
/** Low enough for many ties. */
const SCORE_MAX = 300;

const RUN_TWO = `
local first = redis.call(unpack(ARGV, 2, 1 + ARGV[1]))
return {first, redis.call(unpack(ARGV, 2 + ARGV[1]))}`;

/** Idempotent, since its own outcome may be unknown. */
const FENCE = `
if redis.call('EXISTS', KEYS[1]) == 1 then redis.call('RENAMENX', KEYS[1], KEYS[2]) end
return redis.call('ZREVRANGE', KEYS[2], 0, -1, 'WITHSCORES')`;

/** Commands of which only the last reply counts. */
interface Step {
  readonly commands: readonly Words[];
  readonly write?: Scores;
  /** The reply, given the model before the step. */
  readonly expected: () => string;
}

/**
 * Owns an unpacked sorted set, which it changes with light calls, MULTI and scripts, and compares every reply with a
 * model.
 *
 * A light call has no guard. After an unknown outcome the client therefore renames the set, which keeps its tree and
 * puts it out of reach of late writes, and reads which writes have happened.
 */
export class LeaderboardClient implements MixedClient {
  readonly #parts: ClientParts;
  readonly #connect: () => Promise<RedisConnection>;
  readonly #tag: string;
  #history: HistoryId | null = null;
  #generation = 0;
  #model = new Leaderboard();

  constructor(parts: ClientParts) {
    this.#parts = parts;
    this.#connect = reconnecting(parts);
    this.#tag = pick(parts.prng, TAGS);
  }

  async round(): Promise<void> {
    const { cluster, prng } = this.#parts;
    // During a split the pipelines follow each other without a pause, so that some meet its write hold.
    while ((await this.#run(chance(prng, 0.05))) && cluster.isSplitting() && !cluster.isDraining && chance(prng, 0.8));
  }

  async finish(): Promise<void> {
    while (!(await this.#parts.connection.retryUntilDone(() => this.#run(true))));
  }

  #keyOf(generation = this.#generation): string {
    const key = `${this.#tag}${this.#parts.connection.name}.${generation}`;
    this.#parts.cluster.ledger.mayVanish(key);
    return key;
  }

  /** Sends one pipeline. Returns true if all its replies were checked. */
  async #run(readsAll: boolean): Promise<boolean> {
    const redis = await this.#connect();
    if (redis.history !== this.#history || this.#model.scores.size === 0) {
      this.#history = redis.history;
      // A late fence may still create the next key.
      this.#generation += 2;
      this.#model = new Leaderboard();
    }
    if (this.#model.unknown.length > 0 && !(await this.#fence(redis))) return false;
    const steps = [...this.#drawSteps(), ...(readsAll ? [this.#range(0, MEMBERS.length)] : [])];
    const replies = await redis.send(steps.flatMap(({ commands }) => commands));
    return this.#isCurrent(redis) && this.#check(steps, replies);
  }

  /** Returns false, and closes the connection, if its keyspace has been dropped. */
  #isCurrent(redis: RedisConnection): boolean {
    const isDropped = this.#parts.cluster.isDropped(redis.history);
    if (isDropped) redis.close();
    return !isDropped;
  }

  async #fence(redis: RedisConnection): Promise<boolean> {
    const next = this.#keyOf(this.#generation + 1);
    const [reply] = await redis.send([['eval', FENCE, '2', this.#keyOf(), next]]);
    if (!this.#isCurrent(redis) || isError(reply)) return false;
    const words = partsOf(reply).map(shown);
    this.#model.settle(new Map(words.flatMap((word, at) => (at % 2 === 0 ? [[word, Number(words[at + 1])]] : []))));
    checkReply(`the fence of ${next}`, shown(reply), this.#model.ranking.flat().join(' '));
    this.#generation++;
    this.#parts.cluster.statistics.mixed.leaderboardsFenced++;
    return true;
  }

  #check(steps: readonly Step[], replies: readonly Reply[]): boolean {
    const { mixed } = this.#parts.cluster.statistics;
    let [at, isExact] = [-1, true];
    for (const { commands, expected, write } of steps) {
      const reply = replies[(at += commands.length)];
      if (isError(reply)) {
        if (write !== undefined && isUnknown(reply)) this.#model.unknown.push(write);
        isExact = false;
        continue;
      }
      if (isExact) {
        checkReply(commands.flat().join(' '), shown(reply), expected());
        mixed[write === undefined ? 'leaderboardReads' : 'leaderboardWrites']++;
      }
      if (write !== undefined) this.#model.apply(write);
    }
    return isExact;
  }

  /** Writes each member at most once. The first step writes, because a deposed semisync leader serves stale reads. */
  #drawSteps(): Step[] {
    const { prng } = this.#parts;
    const members = shuffled(prng, MEMBERS);
    if (this.#model.scores.size < MEMBERS_MIN) {
      return Array.from({ length: 12 }, () => this.#add(members.splice(0, FILL_MEMBERS)));
    }
    const write = (): Step => this.#drawWrite(members.pop() ?? '');
    return Array.from({ length: prng.between(2, 8) }, (_, at) => {
      if (at > 0 && chance(prng, 0.3)) return this.#drawRead();
      return chance(prng, 0.8) ? write() : this.#together(chance(prng, 0.5) ? write() : this.#drawRead(), write());
    });
  }

  #add(members: Words): Step {
    const write = new Map(members.map((member) => [member, this.#parts.prng.between(0, SCORE_MAX)]));
    const added = members.filter((member) => !this.#model.scores.has(member)).length;
    const pairs = [...write].flatMap(([member, score]) => [`${score}`, member]);
    return { commands: [['zadd', this.#keyOf(), ...pairs]], write, expected: () => `${added}` };
  }

  #drawWrite(member: string): Step {
    const { prng } = this.#parts;
    const [key, before, delta] = [this.#keyOf(), this.#model.scores.get(member), prng.between(-40, 60)];
    const step = (words: Words, score: number | null, reply: number): Step => ({
      commands: [words],
      write: new Map([[member, score]]),
      expected: () => `${reply}`,
    });
    if (chance(prng, 0.2)) return step(['zrem', key, member], null, Number(before !== undefined));
    const sum = (before ?? 0) + delta;
    return chance(prng, 0.5) ? this.#add([member]) : step(['zincrby', key, `${delta}`, member], sum, sum);
  }

  #drawRead(): Step {
    const { prng } = this.#parts;
    if (chance(prng, 0.5))
      return this.#range(pick(prng, [0, prng.between(0, this.#model.scores.size)]), pick(prng, [10, 100]));
    const member = pick(prng, MEMBERS);
    const expected = (): string =>
      this.#model.scores.has(member) ? `${this.#model.ranking.findIndex(([each]) => each === member)}` : shown(null);
    return { commands: [['zrevrank', this.#keyOf(), member]], expected };
  }

  #range(first: number, count: number): Step {
    return {
      commands: [['zrevrange', this.#keyOf(), `${first}`, `${first + count - 1}`, 'withscores']],
      expected: () =>
        this.#model.ranking
          .slice(first, first + count)
          .flat()
          .join(' '),
    };
  }

  /** Joins a command and a write in a transaction or a script. */
  #together(first: Step, second: Step): Step {
    const [one, other] = [first.commands.flat(), second.commands.flat()];
    return {
      commands: chance(this.#parts.prng, 0.5)
        ? [['multi'], one, other, ['exec']]
        : [['eval', RUN_TWO, '1', this.#keyOf(), `${one.length}`, ...one, ...other]],
      write: new Map([...(first.write ?? []), ...(second.write ?? [])]),
      expected: () => `${first.expected()} ${second.expected()}`,
    };
  }
}
