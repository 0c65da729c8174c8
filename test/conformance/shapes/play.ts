/** Plays a session on a virtual cluster or on a reference server, and records what its connections receive. */
import { Buffer } from 'node:buffer';
import { assertDefined } from '../../../src/base/assert.js';
import { createPrng } from '../../../src/base/prng.js';
import type { AnyMember } from '../../../src/replica/groups/any-member.js';
import { pick, type Words } from '../../fixtures/call-commands.js';
import { parse, type Tree } from '../../fixtures/compare-types.js';
import { aheadBy } from '../../fixtures/replica/test-time.js';
import { encodeRequest, RawClient } from '../../fixtures/resp-wire.js';
import { PATIENCE_MS, until } from '../../fixtures/until.js';
import { VirtualCluster } from '../../fixtures/virtual-cluster.js';
import { connectTo, redisOf } from '../../fixtures/virtual-redis.js';
import {
  keysIn,
  LOAD_SCRIPTS,
  mayWrite,
  mayWriteUndeclared,
  namedKeys,
  type Connection,
  type Request,
  type Step,
} from './sessions.js';
import type { Shape } from './shapes.js';

/** A connection of either server. */
interface Line {
  readonly received: Tree[];
  send(commands: readonly Words[]): void;
  /** Resolves when `received` has `count` replies. */
  receive(count: number): Promise<void>;
  close(): void;
}

export interface Server {
  connect(name: Connection | 'subscriber'): Promise<Line>;
  /** Sends a command that may block, and resolves when the server has run or blocked it. */
  begin(line: Line, command: Words): Promise<void>;
  /** Closes a line, and resolves when the server has dropped the line's subscriptions. */
  leave(line: Line): Promise<void>;
  /** True if the waiters use another replica than the connection does. */
  isApartFromWaiters?(name: Connection): boolean;
  /** Resolves when every replica has applied the writes so far, also those whose replies waited for no blocked client. */
  awaitHeartbeat?(): Promise<void>;
  /** Resolves when the lines have received all that the requests so far have caused. */
  settle(waiting: readonly Line[], subscriber?: Line): Promise<void>;
}

/** The reply to a request, and the number of the step after which it came. */
export interface Answer {
  readonly reply: Tree;
  /** The errors with which the commands of a transaction were not queued. */
  readonly errors: readonly Tree[];
  readonly step: number;
}

export interface Transcript {
  /** A request that is still blocked at the end, or was skipped, has no answer. */
  readonly answers: ReadonlyMap<Request, Answer>;
  /** Each message as its channel and its payload. */
  readonly messages: readonly (readonly [channel: string, payload: string])[];
  /** The first step whose STORE has left a client blocked on a key with elements; Infinity if none has. */
  readonly strandingStep: number;
}

export interface Session {
  readonly shape: Shape;
  readonly version: string;
  readonly steps: readonly Step[];
}

const SUBSCRIPTIONS = ['SUBSCRIBE news', 'PSUBSCRIBE n*', 'SSUBSCRIBE {a}shard', 'PSUBSCRIBE __keyspace@*'].map((line) => line.split(' ')); // prettier-ignore

export function textOf(bulk: Tree | undefined): string {
  return bulk?.head.replace(/^.*\r\n|\r\n$/g, '') ?? '';
}

export function isFailure({ head }: Tree): boolean {
  return head.startsWith('-');
}

async function ask(line: Line, commands: readonly Words[]): Promise<Tree[]> {
  line.send(commands);
  await line.receive(commands.length).catch((cause: unknown) => {
    throw new Error(`No reply to ${JSON.stringify(commands[line.received.length])}`, { cause });
  });
  return line.received.splice(0, commands.length);
}

async function prepare(line: Line, commands: readonly Words[]): Promise<Line> {
  for (const words of commands) {
    const failure = (await ask(line, [words])).find(isFailure);
    if (failure !== undefined) throw new Error(`${words.join(' ')}: ${failure.head}`);
  }
  return line;
}

/**
 * Divides a pipeline before each request that names one key of a blocked client behind a write to another (differences.ts).
 * `awaited` has the keys of each blocked client at another replica.
 */
function dividedAtOtherKeys(parts: readonly (readonly Words[])[], awaited: readonly (readonly string[])[]): Words[][] {
  const pipelines: Words[][] = [[]];
  const written = new Set<string>();
  for (const part of parts) {
    const keys = part.flatMap(namedKeys);
    const isBehind = (key: string): boolean =>
      awaited.some((own) => own.includes(key) && own.some((other) => other !== key && written.has(other)));
    if (keys.some(isBehind)) {
      pipelines.push([]);
      written.clear();
    }
    pipelines.at(-1)?.push(...part);
    for (const key of part.filter(mayWrite).flatMap(namedKeys)) written.add(key);
  }
  return pipelines;
}

/** True if a STORE among the requests has given one of the blocked pops a key of the awaited type. */
async function hasStranded(line: Line, requests: readonly Request[], blocked: Iterable<Request>): Promise<boolean> {
  const stores = requests.flatMap(({ commands }) => commands).filter((words) => /store\b/i.test(words.join(' ')));
  const stored = stores.flatMap(namedKeys);
  for (const words of [...blocked].flatMap(({ sent }) => sent)) {
    const [name = ''] = words;
    const sources = keysIn(words).slice(0, /move|push/.test(name) ? 1 : undefined);
    for (const key of sources.filter((source) => name.startsWith('b') && stored.includes(source))) {
      const [type] = await ask(line, [['TYPE', key]]);
      if (type?.head === (name.startsWith('bz') ? '+zset\r\n' : '+list\r\n')) return true;
    }
  }
  return false;
}

/** `instead` gives the commands to send in place of a request, whose replies do not count; null sends the request. */
export async function play(
  server: Server,
  { shape, steps, version }: Session,
  instead: (request: Request) => readonly Words[] | null = () => null,
): Promise<Transcript> {
  const open = async (name: Connection): Promise<Line> =>
    prepare(await server.connect(name), [['HELLO', version], ['SELECT', shape.database ?? '0']]); // prettier-ignore
  const lines = { first: await open('first'), second: await open('second'), waiter1: await open('waiter1'), waiter2: await open('waiter2') }; // prettier-ignore
  const settings = ['maxmemory', '0', 'maxmemory-policy', 'noeviction'];
  await prepare(lines.first, [['CONFIG', 'SET', 'notify-keyspace-events', 'KAn', ...(shape.settings ?? settings)], ...LOAD_SCRIPTS]); // prettier-ignore
  const subscriber = await prepare(await server.connect('subscriber'), SUBSCRIPTIONS);
  await server.settle([], subscriber);
  const answers = new Map<Request, Answer>();
  const blocked = new Map<Line, Request>();
  let strandingStep = Infinity;
  for (const [step, { by, requests }] of steps.entries()) {
    const line = by === 'visitor' ? await open(by) : lines[by];
    if (by.startsWith('waiter')) {
      const request = assertDefined(requests[0], 'a waiter sends one request');
      if (blocked.has(line) || instead(request) !== null) continue;
      blocked.set(line, request);
      await server.begin(line, request.sent[0] ?? []);
    } else {
      const parts = requests.map((request) => instead(request) ?? request.sent);
      const apart = server.isApartFromWaiters?.(by) === true ? [...blocked.values()] : [];
      const awaited = apart.map(({ sent }) => sent.flatMap(namedKeys));
      const replies: Tree[] = [];
      for (const pipeline of dividedAtOtherKeys(parts, awaited)) replies.push(...(await ask(line, pipeline)));
      for (const [at, request] of requests.entries()) {
        const own = replies.splice(0, parts[at]?.length);
        const reply = own.pop();
        if (reply !== undefined && parts[at] === request.sent)
          answers.set(request, { reply, errors: own.filter(isFailure), step });
      }
    }
    if (by === 'visitor') await server.leave(line);
    if (blocked.size > 0 && requests.some(({ sent }) => mayWriteUndeclared(sent))) await server.awaitHeartbeat?.();
    await server.settle([...blocked.keys()]);
    for (const [waiter, request] of blocked) {
      const reply = waiter.received.shift();
      if (reply === undefined) continue;
      answers.set(request, { reply, errors: [], step });
      blocked.delete(waiter);
    }
    if (step < strandingStep && (await hasStranded(lines.first, requests, blocked.values()))) strandingStep = step;
  }
  await server.settle([], subscriber);
  for (const line of [...Object.values(lines), subscriber]) line.close();
  const messages = subscriber.received.map(({ items }) => {
    const texts = items.map(textOf);
    return [texts.slice(0, -1).join(' '), texts.at(-1) ?? ''] as const;
  });
  return { answers, messages, strandingStep };
}

/** The virtual time in which a write reaches all replicas, and a blocked client is served. */
const SETTLE_MS = 20;

export async function playOnCluster(seed: number, session: Session): Promise<Transcript> {
  const { shape } = session;
  const failures: Error[] = [];
  const owner = { teardown: () => undefined, error: (error: Error) => failures.push(error) };
  let aheadMs: number | undefined;
  const cluster = new VirtualCluster<AnyMember>(owner, {
    seed,
    topology: { keyspaces: { default: shape.keyspace, ordered: { database: 9 } } },
    setup: (_, time) => aheadBy(time, () => 0, () => (aheadMs ??= Date.now() - time.clock.wallMs())), // prettier-ignore
  });
  try {
    await cluster.startAll();
    await cluster.ready();
    for (const node of cluster.running) redisOf(node);
    const prng = createPrng(seed);
    const first = assertDefined(await (shape.first?.(cluster) ?? cluster.running[0]), 'the shape has such a replica');
    // The waiters share a replica, because the clients of different replicas race for an element.
    const [second = first, waiter1 = first, subscriber = first] = [1, 2, 3].map(() => pick(prng, cluster.running));
    const nodes = { first, second, waiter1, waiter2: waiter1, visitor: second, subscriber };
    const server: Server = {
      connect(name) {
        const socket = connectTo(nodes[name]);
        const received: Tree[] = [];
        socket.on('written', () => received.push(...socket.takeBytes().map(parse)));
        return Promise.resolve({
          received,
          send: (commands) => socket.send(...commands),
          receive: async (count) => void (await cluster.until(`a reply to ${name}`, () => received.length >= count)),
          close: socket.destroy,
        });
      },
      begin: (line, command) => Promise.resolve(line.send([command])),
      async leave(line) {
        line.close();
        await cluster.sleep(SETTLE_MS);
      },
      isApartFromWaiters: (name) => nodes[name] !== waiter1,
      awaitHeartbeat: () => cluster.sleep(2 * cluster.topology.timing.heartbeatMs),
      async settle(waiting, subscribed) {
        if (waiting.length > 0 || subscribed !== undefined || shape.traits.includes('merging'))
          await cluster.sleep(subscribed === undefined ? SETTLE_MS : 50 * SETTLE_MS);
      },
    };
    const transcript = await play(server, session);
    if (failures[0] !== undefined) throw failures[0];
    return transcript;
  } finally {
    await cluster.stopAll();
  }
}

/** A server of Redis or Valkey, emptied. */
export async function referenceAt(port: number): Promise<Server & { close(): void }> {
  const ids = new Map<Line, string>();
  const connect = async (): Promise<Line> => {
    const client = await RawClient.open(port);
    client.socket.setTimeout(PATIENCE_MS, () => client.close());
    const received: Tree[] = [];
    const line: Line = {
      received,
      send: (commands) => client.send(Buffer.concat(commands.map((words) => encodeRequest(...words)))),
      async receive(count) {
        while (received.length < count) received.push(parse(await client.reply()));
      },
      close: () => client.close(),
    };
    ids.set(line, (await client.ask('CLIENT', 'ID')).slice(1, -2));
    return line;
  };
  const control = await prepare(await connect(), [['CLIENT', 'KILL', 'SKIPME', 'yes'], ['FLUSHALL']]); // prettier-ignore
  const describe = async (line: Line): Promise<string> =>
    (await ask(control, [['CLIENT', 'LIST', 'ID', ids.get(line) ?? '']]))[0]?.head ?? '';
  return {
    connect,
    close: () => control.close(),
    async leave(line) {
      line.close();
      await until('the server has noticed the close', async () => !(await describe(line)).includes('id='));
    },
    async begin(line, command) {
      // The server reads both commands at once, and answers the first only when it has run the second.
      line.send([['PING'], command]);
      await line.receive(1);
      line.received.shift();
    },
    async settle(waiting, subscriber) {
      for (const line of waiting) if (!/ flags=\w*b/.test(await describe(line))) await line.receive(1);
      if (subscriber === undefined) return;
      subscriber.send([['PING']]);
      do await subscriber.receive(subscriber.received.length + 1);
      while (textOf(subscriber.received.at(-1)?.items[0]) !== 'pong');
      subscriber.received.pop();
    },
  };
}
