// Scripts that work through large data. BullMQ runs its own; the others issue the commands of the library that they name.

import { Queue } from 'bullmq';
import type { Redis } from 'ioredis';

export interface ScriptLoad {
  readonly name: string;
  fill(client: Redis): Promise<unknown>;
  /** Returns a result that is equal on all systems. */
  run(client: Redis): Promise<unknown>;
}

const KEYS = 150_000;
const MEMBERS = 100_000;
const JOBS = 10_000;
const CHUNK = 500;
const PADDING = 'x'.repeat(300);
const GROUPS = ['posts', 'post_meta', 'terms', 'options', 'comment'];

function keyOf(at: number): string {
  return `shop:${1 + (at % 3)}:${at % 7500 === 0 ? 'menus' : GROUPS[at % GROUPS.length]}:${at}`;
}

function* chunks(count: number): Generator<number[]> {
  for (let from = 0; from < count; from += CHUNK) yield Array.from({ length: CHUNK }, (_, at) => from + at);
}

function filling(command: string, count: number, wordsOf: (at: number) => (number | string)[]): ScriptLoad['fill'] {
  const [name = '', ...first] = command.split(' ');
  return async (client) => {
    for (const chunk of chunks(count)) await client.call(name, ...first, ...chunk.flatMap(wordsOf));
  };
}

const pages = filling('MSET', KEYS, (at) => [keyOf(at), PADDING + at]);
const tag = filling('SADD tag', MEMBERS, (at) => [keyOf(at)]);
const taggedPages: ScriptLoad['fill'] = (client) => Promise.all([pages(client), tag(client)]);
const schedule = filling('ZADD due', MEMBERS, (at) => [at, `{"job":"mail","id":${at}}`]);

function script(name: string, fill: ScriptLoad['fill'], source: string): ScriptLoad {
  return { name, fill, run: (client) => client.eval(`local n = 0 ${source} return n`, 0) };
}

/** A loop over the pages of `scan`, at the default COUNT. `body` sees each `step`th element as `each`. */
function loop(scan: string, step: number, body: string): string {
  return `local at = 0 repeat local page = redis.call(${scan}) at = tonumber(page[1])
    for i = 1, #page[2], ${step} do local each = page[2][i] ${body} end until at == 0`;
}

/** Runs `body` for slices of `list`, which it sees as `unpack(list, i, j)`. */
function sliced(list: string, size: number, body: string): string {
  return `local list = ${list} for i = 1, #list, ${size} do local j = math.min(i + ${size - 1}, #list) ${body} end`;
}

function bullmq(name: string, delay: number, run: (queue: Queue) => Promise<unknown>): ScriptLoad {
  const withQueue = async (connection: Redis, use: typeof run): Promise<unknown> => {
    const queue = new Queue('mail', { connection });
    await use(queue);
    return queue.getJobCounts().finally(() => queue.close());
  };
  const add = async (queue: Queue): Promise<void> => {
    for (const chunk of chunks(JOBS))
      await queue.addBulk(chunk.map((at) => ({ name: 'send', data: { at }, opts: { delay } })));
  };
  return { name: `BullMQ ${name}`, fill: (client) => withQueue(client, add), run: (client) => withQueue(client, run) };
}

const DELETE = `n = n + redis.call('DEL', each)`;
const DELETE_SLICE = `n = n + redis.call('DEL', unpack(list, i, j))`;

export const SCRIPT_LOADS: readonly ScriptLoad[] = [
  script('WordPress, 20 keys', pages, loop(`'SCAN', at, 'MATCH', 'shop:*:menus:*'`, 1, DELETE)),
  script('WordPress, a fifth', pages, loop(`'SCAN', at, 'MATCH', 'shop:*:terms:*'`, 1, DELETE)),
  script(
    'WordPress, four fifths',
    pages,
    loop(`'SCAN', at, 'MATCH', 'shop:*'`, 1, `if not string.find(each, ':options:', 1, true) then ${DELETE} end`),
  ),
  script('KEYS and DEL', pages, sliced(`redis.call('KEYS', 'shop:*:terms:*')`, 5000, DELETE_SLICE)),
  script('django-cacheops, a tag', taggedPages, sliced(`redis.call('SUNION', 'tag')`, 1000, DELETE_SLICE)),
  script(
    'Laravel, due jobs',
    schedule,
    `local due = redis.call('ZRANGEBYSCORE', 'due', '-inf', ${MEMBERS / 2}) redis.call('ZREMRANGEBYRANK', 'due', 0, #due - 1)
     ${sliced('due', 100, `n = redis.call('RPUSH', 'ready', unpack(list, i, j)) for _ = i, j do redis.call('RPUSH', 'notify', 1) end`)}`,
  ),
  script(
    'SSCAN and SREM',
    tag,
    loop(`'SSCAN', 'tag', at, 'MATCH', '*:terms:*'`, 1, `n = n + redis.call('SREM', 'tag', each)`),
  ),
  script(
    'HSCAN and HDEL',
    filling('HSET map', MEMBERS, (at) => [keyOf(at), at]),
    loop(`'HSCAN', 'map', at, 'MATCH', '*:terms:*'`, 2, `n = n + redis.call('HDEL', 'map', each)`),
  ),
  script(
    'ZSCAN and ZREM',
    schedule,
    loop(`'ZSCAN', 'due', at, 'MATCH', '*7}'`, 2, `n = n + redis.call('ZREM', 'due', each)`),
  ),
  bullmq('obliterate', 0, (queue) => queue.obliterate()),
  bullmq('drain', 0, (queue) => queue.drain()),
  bullmq('clean, waiting', 0, (queue) => queue.clean(0, 0, 'wait')),
  bullmq('clean, delayed', 3_600_000, (queue) => queue.clean(0, 0, 'delayed')),
  bullmq('promoteJobs', 3_600_000, (queue) => queue.promoteJobs()),
  bullmq('getJobState', 0, async (queue) => {
    for (let id = 1; id <= JOBS; id += 50) await queue.getJobState(String(id));
  }),
];
