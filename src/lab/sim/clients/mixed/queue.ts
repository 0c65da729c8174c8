import { isKvorumError, KvorumError } from '../../../../base/errors/error.js';
import type { Reply } from '../../../../commands/index.js';
import { isError } from '../../../../commands/replies.js';
import type { CommandResult } from '../../../../kv/types.js';
import type { HistoryId } from '../../checks/mixed/ledger.js';
import type { QueueCheck } from '../../checks/mixed/queue.js';
import { chance, pick } from '../../plan/random.js';
import { Violation } from '../../world/types.js';
import { checkSucceeded, elementsIn, nameOf, padded, partsOf, textOf, type Words } from '../collection-calls.js';
import { commandOf, TAGS, type ClientParts, type MixedClient } from './client.js';
import { isUnknown, LOST, reconnecting, RedisConnection, shown } from './redis.js';

/** Job sizes in bytes. A few of the large ones unpack a list, and each takes a leaf. */
const JOB_BYTES = [0, 0, 0, 100, 900];
const BLOCK_SECONDS = '0.2';
/** The times after which a client leaves a blocking pop, mostly beyond its timeout. */
const PATIENCE_MS = [100, 1000, 1000, 1000, 1000, 1000];
/** The time in which a healed replica receives a command, and that in which it serves a blocked one. */
const SETTLE_MS = 100;
const WAKE_UP_MS = 3000;
const POP_COUNT = 3;

/** The second list of a reliable queue. */
function movedKeyOf({ key }: QueueCheck): string {
  return `${key}:moved`;
}

/** Wraps a call, whose first `keyCount` arguments are its keys, in a script. */
function scripted([name = '', ...args]: Words, keyCount: number): Words {
  const keys = Array.from({ length: keyCount }, (_, at) => `KEYS[${at + 1}]`).join(', ');
  return ['eval', `return redis.call('${name}', ${keys}, unpack(ARGV))`, String(keyCount), ...args];
}

/** Pushes jobs to the shared queues. Like a Redis client, it never repeats a push whose outcome is unknown. */
export class Producer implements MixedClient {
  readonly #parts: ClientParts;
  #jobs = 0;

  constructor(parts: ClientParts) {
    this.#parts = parts;
  }

  async round(): Promise<void> {
    const { cluster, connection, prng } = this.#parts;
    const queue = pick(prng, cluster.queues);
    const jobs = Array.from({ length: pick(prng, [1, 1, 1, 4]) }, () => `${connection.name}.${++this.#jobs}`);
    const words = ['lpush', queue.key, ...jobs.map((job) => padded(job, pick(prng, JOB_BYTES)))];
    cluster.ledger.mayVanish(queue.key);
    const push = queue.pushing(jobs, cluster.nowMs);
    try {
      const { history, result } = await connection.write(commandOf([chance(prng, 0.3) ? scripted(words, 1) : words]));
      checkSucceeded(result.replies);
      push.acknowledged(history, cluster.nowMs);
      cluster.statistics.mixed.jobsPushed += jobs.length;
    } catch (error) {
      if (isKvorumError(error) && error.code !== 'outcome_unknown') push.refused();
      throw error;
    }
  }

  async finish(): Promise<void> {
    const { cluster, connection } = this.#parts;
    for (const queue of cluster.queues) {
      const reads = commandOf([queue.key, movedKeyOf(queue)].map((key) => ['lrange', key, '0', '-1']));
      const { history, result } = await connection.retryUntilDone(() => connection.write(reads, { changes: () => [] }));
      const [queued = [], moved = []] = (result.replies ?? []).map((reply) => elementsIn('list', reply).map(nameOf));
      queue.finish(history, queued.reverse(), moved.reverse());
    }
  }
}

interface Pop {
  readonly words: Words;
  readonly blocks?: true;
  readonly count?: number;
  /** Finds the popped elements in a reply that is not null; by default the reply is the element. */
  readonly elementsOf?: (reply: Reply) => readonly Reply[];
}

function popsOf(queue: QueueCheck): readonly Pop[] {
  const [{ key }, moved] = [queue, movedKeyOf(queue)];
  if (queue.isReliable) {
    return [
      { words: ['lmove', key, moved, 'right', 'left'] },
      { words: scripted(['rpoplpush', key, moved], 2) },
      { words: ['blmove', key, moved, 'right', 'left', BLOCK_SECONDS], blocks: true },
      { words: ['brpoplpush', key, moved, BLOCK_SECONDS], blocks: true },
    ];
  }
  const many = ['1', key, 'right', 'count', String(POP_COUNT)];
  const elementsOf = (reply: Reply): readonly Reply[] => partsOf(partsOf(reply)[1]);
  return [
    { words: ['rpop', key] },
    { words: scripted(['rpop', key], 1) },
    { words: ['lmpop', ...many], count: POP_COUNT, elementsOf },
    { words: ['brpop', key, BLOCK_SECONDS], blocks: true, elementsOf: (reply) => partsOf(reply).slice(1) },
    { words: ['blmpop', BLOCK_SECONDS, ...many], blocks: true, count: POP_COUNT, elementsOf },
  ];
}

function isNil(reply: Reply): boolean {
  return reply === null || (typeof reply === 'object' && 'nullArray' in reply);
}

/** Pops jobs from the shared queues: plainly, from a script, or with a blocking command on the Redis port. */
export function consumer(parts: ClientParts): MixedClient {
  const { cluster, connection, prng } = parts;
  const connect = reconnecting(parts);
  const pop = async (queue: QueueCheck, { blocks, words }: Pop): Promise<readonly [HistoryId, Reply]> => {
    if (blocks) {
      const redis = await connect();
      // A worker pipelines its next pop behind the end of its last job.
      const pipeline = chance(prng, 0.5) ? [['del', `${queue.key}:done`], words] : [words];
      const reply = (await redis.send(pipeline, pick(prng, PATIENCE_MS))).at(-1) ?? null;
      if (isError(reply)) throw new KvorumError(isUnknown(reply) ? 'outcome_unknown' : 'busy');
      return [redis.history, reply];
    }
    const keys = queue.isReliable ? [queue.key, movedKeyOf(queue)] : [queue.key];
    const changes = ({ replies }: CommandResult): Words => (isNil(replies?.[0] ?? null) ? [] : keys);
    const { history, result } = await connection.write(commandOf([words]), { changes });
    checkSucceeded(result.replies);
    return [history, result.replies?.[0] ?? null];
  };
  return {
    async round() {
      const queue = pick(prng, cluster.queues);
      const drawn = pick(prng, popsOf(queue));
      const { blocks, count = 1, elementsOf = (reply: Reply) => [reply] } = drawn;
      const calledMs = cluster.nowMs;
      try {
        const [history, reply] = await pop(queue, drawn);
        const span = { calledMs, returnedMs: cluster.nowMs };
        if (isNil(reply)) return queue.foundEmpty(history, span);
        const jobs = elementsOf(reply).map(textOf).map(nameOf);
        queue.popped(history, jobs, span);
        cluster.statistics.mixed[blocks ? 'jobsPoppedBlocking' : 'jobsPopped'] += jobs.length;
      } catch (error) {
        if (isKvorumError(error) && error.code === 'outcome_unknown') queue.mayHavePopped(count);
        throw error;
      }
    },
    finish: () => connection.retryUntilDone(() => checkWakeUp(parts)),
  };
}

/** Blocks two clients of a healed replica on a new list. After the first has left, a push must wake the second. */
async function checkWakeUp(parts: ClientParts): Promise<void> {
  const { cluster, connection, prng } = parts;
  const [at, key] = [pick(prng, cluster.replicas), `${pick(prng, TAGS)}wake:${prng.uint32()}`];
  const [leaving, staying] = [await RedisConnection.open(parts, at), await RedisConnection.open(parts, at)];
  const pops = Promise.all([leaving, staying].map((redis) => redis.send([['brpop', key, '0']], WAKE_UP_MS)));
  await cluster.sleep(SETTLE_MS);
  const isBlocked = leaving.error === null && staying.error === null;
  leaving.close();
  await cluster.sleep(SETTLE_MS);
  cluster.ledger.mayVanish(key);
  if (isBlocked) await connection.write(commandOf([['lpush', key, 'job']]));
  const reply = (await pops)[1]?.[0];
  staying.close();
  if (!isBlocked || (isError(reply) && reply !== LOST)) throw new KvorumError('busy');
  if (shown(reply) !== `${key} job`)
    throw new Violation('queue-wakes', `BRPOP ${key} at ${at.id} gets ${shown(reply)}`);
}
