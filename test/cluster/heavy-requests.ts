import { randomBytes } from 'node:crypto';
import { connect, type Socket } from 'node:net';
import { sealed } from '../fixtures/dump-payloads.js';
import { encodeRequest } from '../fixtures/resp-wire.js';

const MIB = 1024 * 1024;
const END = 'end of the request';
const ECHO = encodeRequest('ECHO', END);
/** The bytes of the end of a reply that are kept: enough for the longest error. */
const TAIL_BYTES = 400;

export interface Ports {
  readonly http: string;
  readonly redis: number;
}

/** A client that keeps only the end of each reply, so that hundreds can read large ones. It reconnects when needed. */
export class LightClient {
  readonly #ports: Ports;
  #socket: Socket | null = null;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** Sends pipelined commands. Resolves to `ok`, `closed`, or the last line of the replies if that is an error. */
  send(commands: Buffer): Promise<string> {
    const socket = (this.#socket ??= connect({ host: '127.0.0.1', port: this.#ports.redis }).on(
      'error',
      () => undefined,
    ));
    return new Promise((resolve) => {
      let tail = '';
      const finish = (outcome: string): void => {
        socket.off('data', onData).off('close', onClose);
        resolve(outcome);
      };
      const onData = (chunk: Buffer): void => {
        tail = (tail + chunk.subarray(-TAIL_BYTES).toString('latin1')).slice(-TAIL_BYTES);
        if (tail.endsWith(`${END}\r\n`))
          finish(/(?:^|\n)(-[A-Z][^\r]*)\r\n\$\d+\r\n[^\r]*\r\n$/.exec(tail)?.[1] ?? 'ok');
      };
      const onClose = (): void => {
        this.#socket = null;
        finish('closed');
      };
      if (socket.destroyed) return onClose();
      socket.on('data', onData).on('close', onClose);
      socket.write(commands);
      socket.write(ECHO);
    });
  }

  /** Resolves to `ok`, `closed`, or the status and the body of a refusal. */
  async post(path: string, body: string): Promise<string> {
    try {
      const headers = { 'Content-Type': 'application/json' };
      const answer = await fetch(`${this.#ports.http}${path}`, { method: 'POST', headers, body });
      const text = await answer.text();
      return answer.ok ? 'ok' : `-${answer.status} ${/"code":"(\w+)"/.exec(text)?.[1]}`;
    } catch {
      return 'closed';
    }
  }

  /** Repeats `attempt` until it is answered by something other than backpressure or a failover. */
  async insist(attempt: HeavyRequest): Promise<string> {
    for (;;) {
      const outcome = await attempt(this);
      if (!/^(closed|-(BUSY|OOM|UNKNOWN|TRYAGAIN|CLUSTERDOWN|LOADING|NOLEADER|429|50[34]))/.test(outcome))
        return outcome;
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }

  close(): void {
    this.#socket?.destroy();
  }
}

export type HeavyRequest = (client: LightClient) => Promise<string>;

/** A kind of request whose cost grows with a size. */
export interface HeavyKind {
  /** A size that the smallest heap admits, and the largest size to try. */
  readonly sizes: readonly [first: number, last: number];
  /** Stores what the request of `size` reads. */
  prepare?(client: LightClient, size: number): Promise<void>;
  request(size: number): HeavyRequest;
}

type Words = readonly (string | Uint8Array)[];

function times<T>(count: number, item: (at: number) => T): T[] {
  return Array.from({ length: count }, (_, at) => item(at));
}

function pipeline(...commands: readonly Words[]): HeavyRequest {
  const bytes = Buffer.concat(commands.map((words) => encodeRequest(...words)));
  return (client) => client.send(bytes);
}

function multi(count: number, command: (at: number) => Words): HeavyRequest {
  const queued = times(count, (at) => encodeRequest(...command(at)));
  const bytes = Buffer.concat([encodeRequest('MULTI'), ...queued, encodeRequest('EXEC')]);
  return (client) => client.send(bytes);
}

async function must(client: LightClient, words: Words): Promise<void> {
  const outcome = await client.insist(pipeline(words));
  if (outcome !== 'ok') throw new Error(`${String(words[0])}: ${outcome}`);
}

/** The `prepare` of a set or sorted set, which adds or removes members until the key has `size` of them. */
function resizing(type: 'set' | 'zset', key: string): NonNullable<HeavyKind['prepare']> {
  const step = 5000;
  const sizes = new WeakMap<LightClient, number>();
  return async (client, size) => {
    const before = sizes.get(client) ?? 0;
    const [from, to] = [Math.min(before, size), Math.max(before, size)];
    for (let start = from; start < to; start += step) {
      const members = times(Math.min(step, to - start), (at) => `member:${start + at}`);
      if (size < before) await must(client, [type === 'set' ? 'SREM' : 'ZREM', key, ...members]);
      else if (type === 'set') await must(client, ['SADD', key, ...members]);
      else await must(client, ['ZADD', key, ...members.flatMap((member, at) => [String(start + at), member])]);
    }
    sizes.set(client, size);
  };
}

function onCollection(type: 'set' | 'zset', key: string, ...words: readonly string[]): HeavyKind {
  return { sizes: [20_000, 400_000], prepare: resizing(type, key), request: () => pipeline(words) };
}

/** The DUMP payload of a sorted set. */
function sortedSetDump(size: number): Buffer {
  const head = Buffer.from([5, 0x80, 0, 0, 0, 0]);
  head.writeUInt32BE(size, 2);
  const members = times(size, (at) => {
    const name = `member:${at}`;
    const bytes = Buffer.alloc(9 + name.length, name.length);
    bytes.write(name, 1);
    bytes.writeDoubleLE(at, 1 + name.length);
    return bytes;
  });
  return sealed(Buffer.concat([head, ...members]));
}

/** Stores values of nearly the largest size, as `large:0` and so on. */
async function largeValues(client: LightClient, count: number): Promise<void> {
  for (let at = 0; at < count; at++) await must(client, ['SETRANGE', `large:${at}`, String(8 * MIB - 4096), 'x']);
}

const SCRIPT_OF_WRITES = "for i = 1, ARGV[1] do redis.call('HSET', 'scripted:' .. i, 'field', i) end";
const SCRIPT_OF_TABLES = "local t = {} for i = 1, ARGV[1] do t[i] = {i, 'v' .. i} end return t";

export const HEAVY_KINDS: Readonly<Record<string, HeavyKind>> = {
  copy: onCollection('set', 'copied', 'COPY', 'copied', 'copy', 'REPLACE'),
  copies: {
    sizes: [20, 200],
    prepare: (client) => must(client, ['SADD', 'small', ...times(2000, (at) => `member:${at}`)]),
    request: (size) => multi(size, (at) => ['COPY', 'small', `copy:${at}`, 'REPLACE']),
  },
  zunionstore: onCollection('zset', 'united', 'ZUNIONSTORE', 'union', '2', 'united', 'united'),
  sunionstore: onCollection('set', 'joined', 'SUNIONSTORE', 'join', 'joined', 'joined'),
  sort: onCollection('set', 'unsorted', 'SORT', 'unsorted', 'ALPHA', 'STORE', 'sorted'),
  restore: {
    sizes: [20_000, 400_000],
    request: (size) => pipeline(['RESTORE', 'restored', '0', sortedSetDump(size), 'REPLACE']),
  },
  zunion: onCollection('zset', 'ranked', 'ZUNION', '1', 'ranked', 'WITHSCORES'),
  smembers: onCollection('set', 'listed', 'SMEMBERS', 'listed'),
  scriptedWrites: {
    sizes: [20_000, 400_000],
    request: (size) => pipeline(['EVAL', SCRIPT_OF_WRITES, '0', String(size)]),
  },
  scriptedReply: {
    sizes: [50_000, 1_000_000],
    request: (size) => pipeline(['EVAL', SCRIPT_OF_TABLES, '0', String(size)]),
  },
  transaction: { sizes: [25_000, 100_000], request: (size) => multi(size, (at) => ['INCR', `counter:${at}`]) },
  arguments: {
    sizes: [50_000, 1_000_000],
    request(size) {
      const head = Buffer.from(`*${size + 2}\r\n$4\r\nSREM\r\n$6\r\nabsent\r\n`);
      const bytes = Buffer.concat([head, Buffer.from('$1\r\nm\r\n'.repeat(size))]);
      return (client) => client.send(bytes);
    },
  },
  set: { sizes: [8, 8], request: (size) => pipeline(['SET', 'value', randomBytes(size * MIB)]) },
  get: {
    sizes: [2, 8],
    prepare: largeValues,
    request: (size) => pipeline(['MGET', ...times(size, (at) => `large:${at}`)]),
  },
  setrange: {
    sizes: [8, 64],
    request: (size) =>
      multi(2 * size, (at) =>
        at % 2 === 0 ? ['DEL', `range:${at + 1}`] : ['SETRANGE', `range:${at}`, String(8 * MIB - 1), 'x'],
      ),
  },
  expire: {
    sizes: [8, 24],
    prepare: largeValues,
    request: (size) => multi(size, (at) => ['EXPIRE', `large:${at}`, '100000']),
  },
  appends: {
    sizes: [8, 24],
    prepare: largeValues,
    request(size) {
      const body = JSON.stringify({ commands: times(size, (at) => ['APPEND', `large:${at}`, 'x']) });
      return (client) => client.post('/commands', body);
    },
  },
};

/** Finds, to a tenth, the largest size of a kind that the cluster admits, and prepares its request. */
export async function heaviestOf(
  client: LightClient,
  kind: HeavyKind,
): Promise<{ size: number; request: HeavyRequest }> {
  const [first, last] = kind.sizes;
  const outcomeOf = async (size: number): Promise<string> => {
    await kind.prepare?.(client, size);
    return client.insist(kind.request(size));
  };
  const least = await outcomeOf(first);
  if (least !== 'ok') throw new Error(`size ${first} is refused: ${least}`);
  let [admitted, refused] = [first, last + 1];
  while (refused > Math.max(1.1 * admitted, admitted + 1)) {
    const size = refused > last ? Math.min(last, 2 * admitted) : Math.floor((admitted + refused) / 2);
    if ((await outcomeOf(size)) === 'ok') admitted = size;
    else refused = size;
  }
  await kind.prepare?.(client, admitted);
  return { size: admitted, request: kind.request(admitted) };
}
