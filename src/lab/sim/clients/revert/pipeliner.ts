import { isKvorumError } from '../../../../base/errors/error.js';
import type { Reply } from '../../../../commands/index.js';
import { isError } from '../../../../commands/replies.js';
import type { Rewind } from '../../../../replica/system-control.js';
import { REVERTED_KEYSPACE } from '../../plan/mixed-clients.js';
import { chance, pick } from '../../plan/random.js';
import { exponential } from '../../world/chance.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import { partsOf, type Words } from '../collection-calls.js';
import type { ClientParts } from '../mixed/client.js';
import { isUnknown, reconnecting, shown, type RedisConnection } from '../mixed/redis.js';

/** Hash tags of four partitions. No lane has them, so only a rewind of the whole keyspace changes their keys. */
const TAGS = ['{b}', '{c}', '{d}', '{a}'];
/** The errors after which redis-py or go-redis send the whole pipeline again, and the timeout and the attempts of go-redis. */
const STOCK = {
  repeats: /^(LOADING|TRYAGAIN|CLUSTERDOWN|READONLY|MASTERDOWN) /,
  timeoutMs: 3000,
  attempts: 4,
} as const;
const THINK_MS = { calm: 400, pressing: 2 } as const;
const PRESSING_MS = 150;
/** The wait that the manual promises before a refusal, less what a fast clock takes from it. */
const WAIT_MS_MIN = 2200;
const SCRIPT = `return redis.call('APPEND', KEYS[1], ARGV[1])`;
const START = 'start';

/** The rewinds that any replica has learned of. */
export class RewindLog implements Observer {
  readonly #rewinds = new Map<number, Rewind>();
  #last: Rewind | null = null;

  onTurn({ served }: SimProcess): void {
    const rewind = served?.router.system?.rewind ?? null;
    if (rewind === null || rewind.id < (this.#last?.id ?? 0)) return;
    if (rewind.id === this.#last?.id && rewind.endedMs === null) return;
    this.#rewinds.set(rewind.id, (this.#last = rewind));
  }

  /** Returns a function that lists the rewinds that have run from now until its call. */
  fromNow(): () => readonly Rewind[] {
    const { endedMs, id = 0 } = this.#last ?? {};
    return () => [...this.#rewinds.values()].filter((each) => each.id > id || (each.id === id && endedMs === null));
  }
}

/** One command or transaction of a pipeline. Its last reply counts. */
interface Step {
  readonly kind: 'count' | 'mark' | 'read';
  readonly commands: readonly Words[];
}

interface Sent {
  /** The reply of each step in the last attempt. */
  readonly replies: readonly Reply[];
  /** True if a fault other than a rewind has made the client repeat the pipeline, which may then count twice. */
  readonly isDisturbed: boolean;
}

/**
 * A client that pipelines through rewinds, and repeats as stock clients do. Its counter must equal the acknowledged increments,
 * its log must have their marks once and in order, and its reads must see the write before them.
 */
export class Pipeliner {
  readonly #parts: ClientParts;
  readonly #rewinds: RewindLog;
  readonly #connect: () => Promise<RedisConnection>;
  #pressedMs = -Infinity;
  #isOver = false;
  /** The keys are replaced after any doubt, since a write of unknown outcome may still arrive. */
  #keys = 0;
  #values = 0;
  #wake = (): void => undefined;

  constructor(parts: ClientParts, rewinds: RewindLog) {
    this.#parts = parts;
    this.#rewinds = rewinds;
    this.#connect = reconnecting(parts, REVERTED_KEYSPACE);
  }

  press(): void {
    this.#pressedMs = this.#parts.cluster.nowMs;
    this.#wake();
  }

  stop(): void {
    this.#isOver = true;
    this.#wake();
  }

  async run(): Promise<void> {
    const { cluster, connection, prng } = this.#parts;
    while (!this.#isOver) {
      const key = `${TAGS[this.#keys % TAGS.length]}${connection.name}:${this.#keys}`;
      const round = cluster.isOrdered ? this.#count(key) : this.#overwrite(key);
      const isSure = await round.catch((error: Error) => (isKvorumError(error) ? false : Promise.reject(error)));
      this.#keys += Number(!isSure);
      const isPressing = cluster.nowMs < this.#pressedMs + PRESSING_MS;
      const pauseMs = 1 + THINK_MS[isPressing ? 'pressing' : 'calm'] * exponential(prng);
      await new Promise<void>((resolve) => cluster.after(pauseMs, (this.#wake = resolve)));
    }
  }

  /** Resolves to false if a write has an unknown outcome. */
  async #count(counter: string): Promise<boolean> {
    const { prng } = this.#parts;
    const [log, rewinds] = [`${counter}:log`, this.#rewinds.fromNow()];
    const [firstMark, length] = [this.#values, prng.between(8, 40)];
    this.#values += length;
    const steps = Array.from({ length }, (_, at): Step => {
      const mark = ` ${firstMark + at}`;
      const marking = [
        [['append', log, mark]],
        [['multi'], ['append', log, mark], ['exec']],
        [['eval', SCRIPT, '1', log, mark]],
      ];
      if (chance(prng, 0.4)) return { kind: 'mark', commands: pick(prng, marking) };
      return chance(prng, 0.7)
        ? { kind: 'count', commands: [['incr', counter]] }
        : { kind: 'read', commands: [['get', counter]] };
    });
    await (await this.#connect()).call(['mset', counter, '0', log, START]);
    const { isDisturbed, replies } = await this.#send(steps);
    if (isDisturbed) return false;
    // A transaction that writes is ordered behind the pipeline at any consistency of reads.
    const audit = await (await this.#connect()).call(['multi'], ['incrby', counter, '0'], ['get', log], ['exec']);
    const [total, text] = partsOf(audit.at(-1)).map(shown);
    const [first, ...marks] = (text ?? '').split(' ');
    const outcome = `${counter} is ${total}, and its log is ${marks.join(' ')}, after the replies ${replies.map(shown).join(', ')}`;
    if (new Set(marks).size < marks.length) throw new Violation('pipeline-once', outcome);
    if (marks.some((mark, at) => Number(mark) < Number(marks[at - 1]))) throw new Violation('pipeline-order', outcome);
    // A rewind of these keys may bring back an earlier pipeline, and the shop may have flushed them.
    if (first !== START || rewinds().some(({ prefix }) => prefix === '')) return true;
    const acknowledged = (kind: Step['kind']): readonly number[] =>
      steps.flatMap((step, at) => (step.kind === kind && !isError(replies[at]) ? at : []));
    const counted = acknowledged('count');
    if (Number(total) !== counted.length) throw new Violation('pipeline-once', outcome);
    const countsInOrder = [...counted, ...acknowledged('read')].every(
      (at) => Number(shown(replies[at])) === counted.filter((each) => each <= at).length,
    );
    const isLagging = this.#parts.cluster.engine === 'semisync';
    const incrementsInOrder = counted.every((at, rank) => replies[at] === rank + 1);
    if (
      marks.map((mark) => Number(mark) - firstMark).join() !== acknowledged('mark').join() ||
      !(isLagging ? incrementsInOrder : countsInOrder)
    )
      throw new Violation('pipeline-order', outcome);
    return true;
  }

  /** A leaderless keyspace has no counters, so each read must find the value before it. */
  async #overwrite(key: string): Promise<boolean> {
    const rewinds = this.#rewinds.fromNow();
    const values = Array.from({ length: this.#parts.prng.between(4, 20) }, () => String(++this.#values));
    const steps = values.flatMap((value): Step[] => [
      { kind: 'mark', commands: [['set', key, value]] },
      { kind: 'read', commands: [['get', key]] },
    ]);
    const { isDisturbed, replies } = await this.#send(steps);
    if (isDisturbed || rewinds().some(({ prefix }) => prefix === '')) return false;
    for (const [at, value] of values.entries()) {
      const [written, read] = replies.slice(2 * at);
      if (!isError(written) && !isError(read) && shown(read) !== value)
        throw new Violation('pipeline-order', `${key} is ${shown(read)} behind the SET of ${value}`);
    }
    return false; // A replica that lacks these values may give the next ones lower timestamps.
  }

  async #send(steps: readonly Step[]): Promise<Sent> {
    const { cluster, prng } = this.#parts;
    const { revert: statistics } = cluster.statistics;
    const rewinds = this.#rewinds.fromNow();
    for (let attempt = 1, isDisturbed = false; ; attempt++) {
      const redis = await this.#connect();
      const sentMs = cluster.nowMs;
      // A long pipeline reaches the replica in parts, and its client looks at no reply before it has sent them all.
      const [all, middle] = [[] as Reply[], prng.between(1, steps.length)];
      for (const part of [steps.slice(0, middle), steps.slice(middle)]) {
        const commands = part.flatMap((step) => step.commands);
        if (commands.length > 0) all.push(...(await redis.send(commands, STOCK.timeoutMs)));
      }
      const errors = all.filter(isError).map(({ error }) => error);
      const isOfRewind = (error: string): boolean => error.includes('being rewound');
      statistics.pipelinesCut += Number(errors.some(isOfRewind) && cluster.nowMs - sentMs < WAIT_MS_MIN);
      isDisturbed ||= all.some(isUnknown);
      const causes = errors.filter((error) => STOCK.repeats.test(error));
      if ((causes.length > 0 || !redis.isOpen) && attempt < STOCK.attempts) {
        isDisturbed ||= !causes.every(isOfRewind);
        await cluster.sleep(8 * 4 ** attempt);
        continue;
      }
      statistics.pipelines++;
      statistics.pipelinesPaused += Number(rewinds().length > 0 && errors.length === 0);
      let end = 0;
      return { replies: steps.map(({ commands }) => all[(end += commands.length) - 1] ?? null), isDisturbed };
    }
  }
}
