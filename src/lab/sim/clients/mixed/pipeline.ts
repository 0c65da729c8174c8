import type { Reply } from '../../../../commands/index.js';
import { isError } from '../../../../commands/replies.js';
import { PipelineCheck } from '../../checks/mixed/pipeline.js';
import { shuffled } from '../../plan/nemesis/stage.js';
import { pick } from '../../plan/random.js';
import { Violation } from '../../world/types.js';
import { partsOf, type Words } from '../collection-calls.js';
import { TAGS, type ClientParts, type MixedClient } from './client.js';
import { isRefusedBatch, isUnknown, reconnecting, shown, type RedisConnection } from './redis.js';

const ANY_ENGINE = ['set', 'set', 'set', 'del', 'get', 'get', 'get', 'mget', 'scan', 'echo'] as const;
const WITH_LEADER = [...ANY_ENGINE, 'append', 'append', 'mset'] as const;

interface Step {
  readonly words: Words;
  /** The keys that the command writes. */
  readonly writes?: Words;
  readonly onReply: (reply: Reply) => void;
}

function stepOf(name: (typeof WITH_LEADER)[number], keys: Words, number: number, check: PipelineCheck): Step {
  const [[key = ''], value] = [keys, String(number)];
  const read = (each: string, reply: Reply = null): void =>
    check.read(number, each, reply === null ? null : shown(reply));
  const write = (words: Words, writes: Words, written: string | null): Step => ({
    words,
    writes,
    onReply: () => writes.forEach((each) => check.set(each, written)),
  });
  const echoed = (reply: Reply): void => {
    if (shown(reply) !== value) throw new Violation('pipeline-order', `ECHO ${value} is answered ${shown(reply)}`);
  };
  return {
    set: write([name, key, value], [key], value),
    mset: write([name, ...keys.flatMap((each) => [each, value])], keys, value),
    del: write([name, key], [key], null),
    append: { words: [name, key, `+${value}`], writes: [key], onReply: () => check.append(key, `+${value}`) },
    get: { words: [name, key], onReply: (reply: Reply) => read(key, reply) },
    mget: {
      words: [name, ...keys],
      onReply: (reply: Reply) => keys.forEach((each, at) => read(each, partsOf(reply)[at])),
    },
    scan: {
      words: [name, '0', 'MATCH', key, 'COUNT', '1000'],
      onReply: (reply: Reply) => {
        const [cursor = null, found = null] = partsOf(reply);
        if (shown(cursor) === '0') check.listed(number, key, partsOf(found).length > 0);
      },
    },
    echo: { words: [name, value], onReply: echoed },
  }[name];
}

/** Sends pipelines of reads and writes. Each connection has its own keys, in several partitions. */
export function pipelineClient(parts: ClientParts): MixedClient {
  const { cluster, connection, prng } = parts;
  const connect = reconnecting(parts);
  let own: { readonly redis: RedisConnection; readonly keys: Words; readonly check: PipelineCheck } | null = null;
  let commands = 0;
  const round = async (): Promise<boolean> => {
    const redis = await connect();
    if (own?.redis !== redis) {
      const keys = shuffled(prng, TAGS)
        .slice(-3)
        .map((tag) => `${tag}${connection.name}.${commands}`);
      for (const key of keys) cluster.ledger.mayVanish(key);
      own = { redis, keys, check: new PipelineCheck() };
    }
    const { check, keys } = own;
    const steps = Array.from({ length: prng.between(2, 10) }, () =>
      stepOf(
        pick(prng, cluster.isOrdered ? WITH_LEADER : ANY_ENGINE),
        shuffled(prng, keys).slice(1),
        ++commands,
        check,
      ),
    );
    const replies = await redis.send(steps.map(({ words }) => words));
    for (const [at, { onReply, writes = [] }] of steps.entries()) {
      const reply = replies[at] ?? null;
      if (isUnknown(reply)) for (const key of writes) check.set(key, undefined);
      else if (!isError(reply)) onReply(reply);
    }
    if (replies.some((reply, at) => isError(reply) && !isRefusedBatch(steps[at]?.words ?? [], reply))) return false;
    cluster.statistics.mixed.pipelines++;
    return true;
  };
  return {
    round: async () => void (await round()),
    async finish() {
      while (!(await connection.retryUntilDone(round)));
    },
  };
}
