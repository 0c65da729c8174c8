// Full syncs of a leaderless keyspace in three processes with small heaps, beside a raft keyspace. n3 takes the data while
// it is cut off. Then `heal` restores its links, `wipe` rebuilds n2, and `return` deletes half of the data while n2 is down
// and kills n2 once more during its sync. Clients write throughout, and every key and member is verified after each part.

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Redis } from 'ioredis';
import { argument, checkUsage, numberArgument } from '../arguments.js';
import { print, type Row } from './output.js';
import { IDS, SeverableCluster, type Id } from './severable-cluster.js';

checkUsage(
  '[--keys 2000000] [--members 1000000] [--type set] [--value-bytes 32] [--partitions 1] [--engine lww] [--conflicts merge] ' +
    '[--heap-mib 128] [--retain-mib 16] [--then wipe,return] [--other directory of a build] [--other-replicas n3]',
);

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const KEYSPACE = {
  engine: argument('engine') ?? 'lww',
  conflicts: argument('conflicts') ?? 'merge',
  partitions: numberArgument('partitions', 1),
};
const MERGES = KEYSPACE.conflicts === 'merge';
const KEYS = numberArgument('keys', 2_000_000);
const MEMBERS = MERGES ? numberArgument('members', KEYS / 2) : 0;
const VALUE_BYTES = numberArgument('value-bytes', 32);
const HEAP_MIB = numberArgument('heap-mib', 128);
const PARTS = (argument('then') ?? 'wipe').split(',');
const PER_CALL = Math.min(500, Math.ceil(200_000 / VALUE_BYTES));
const PROBE_MS = { ping: 10, write: 50 } as const;

/** The keys of one call share a tag, and so a partition. */
const keyOf = (at: number): string => `{${Math.floor(at / PER_CALL)}}:${at}`;
const memberOf = (at: number): string => `member:${at}`;
const valueOf = (at: number): string =>
  createHash('shake128', { outputLength: VALUE_BYTES }).update(String(at)).digest('base64').slice(0, VALUE_BYTES);

const TYPES = {
  set: {
    add: 'sadd',
    remove: 'srem',
    count: 'scard',
    read: 'smismember',
    words: (at: number) => [memberOf(at)],
    shown: () => 1,
  },
  hash: {
    add: 'hset',
    remove: 'hdel',
    count: 'hlen',
    read: 'hmget',
    words: (at: number) => [memberOf(at), valueOf(at)],
    shown: valueOf,
  },
  zset: {
    add: 'zadd',
    remove: 'zrem',
    count: 'zcard',
    read: 'zmscore',
    words: (at: number) => [String(at), memberOf(at)],
    shown: String,
  },
};
const TYPE_NAME = (argument('type') ?? 'set') as keyof typeof TYPES;
const TYPE = TYPES[TYPE_NAME];

mkdirSync(join(ROOT, '.out'), { recursive: true });
const folder = mkdtempSync(join(ROOT, '.out/full-sync-'));
const cluster = new SeverableCluster({
  folder,
  heapMiB: HEAP_MIB,
  buildOf: (id) => ((argument('other-replicas') ?? 'n3').includes(id) ? (argument('other') ?? ROOT) : ROOT),
  topology: {
    keyspaces: { default: { engine: 'raft' }, data: KEYSPACE },
    storage: { retainBytes: Number(argument('retain-mib') ?? 16) * 1024 * 1024 },
    log: { level: 'info' },
  },
});
/** The keys and members from these numbers on are expected. */
const first = { key: 0, member: 0 };
/** The increments at n1 that were acknowledged, and those that were sent. */
const increments = { min: 0, max: 0 };

async function using<T>(id: Id, keyspace: string, task: (client: Redis) => Promise<T>): Promise<T> {
  const client = new Redis(cluster.port(id, 'redis'), '127.0.0.1', {
    retryStrategy: () => null,
    enableReadyCheck: false,
  });
  client.on('error', () => undefined);
  try {
    await client.call('select', keyspace);
    return await task(client);
  } finally {
    client.disconnect();
  }
}

function* callsOf(from: number, end: number): Generator<number[]> {
  for (let at = from; at < end; at += PER_CALL)
    yield Array.from({ length: Math.min(PER_CALL, end - at) }, (_, index) => at + index);
}

/** Repeats an idempotent write until the replica takes it. */
function write(send: () => Promise<unknown>): Promise<void> {
  return cluster.until('a write is taken', () => send().then(() => true));
}

async function load(client: Redis): Promise<void> {
  for (const call of callsOf(0, KEYS)) {
    const pairs = call.map((at) => [keyOf(at), valueOf(at)] as const);
    await write(() =>
      MERGES ? client.call('mset', pairs.flat()) : Promise.all(pairs.map((pair) => client.set(...pair))),
    );
  }
  for (const call of callsOf(0, MEMBERS))
    await write(() => client.call(TYPE.add, 'large', ...call.flatMap(TYPE.words)));
}

async function deleteHalf(client: Redis): Promise<void> {
  first.key = PER_CALL * Math.floor(KEYS / 2 / PER_CALL);
  first.member = Math.floor(MEMBERS / 2);
  for (const call of callsOf(0, first.key)) await write(() => client.del(call.map(keyOf)));
  for (const call of callsOf(0, first.member))
    await write(() => client.call(TYPE.remove, 'large', ...call.map(memberOf)));
}

async function increment(client: Redis): Promise<void> {
  increments.max++;
  await (MERGES ? client.incr('counter') : client.set('counter', increments.max));
  increments.min++;
}

async function hasAll(client: Redis): Promise<boolean> {
  if ((await client.dbsize()) !== KEYS - first.key + (MEMBERS > 0 ? 2 : 1)) return false;
  return MEMBERS === 0 || (await client.call(TYPE.count, 'large')) === MEMBERS - first.member;
}

async function verify(client: Redis): Promise<void> {
  const total = await using('n1', 'data', (origin) => origin.get('counter'));
  assert(Number(total) >= increments.min && Number(total) <= increments.max, `the counter is ${total}`);
  await cluster.until('the counters are equal', async () => (await client.get('counter')) === total);
  for (const call of callsOf(first.key, KEYS)) assert.deepEqual(await client.mget(call.map(keyOf)), call.map(valueOf));
  for (const call of callsOf(first.member, MEMBERS))
    assert.deepEqual(
      await client.call(TYPE.read, 'large', ...call.map(memberOf)),
      call.map((at) => TYPE.shown(at)),
    );
}

/** Clients that repeat one request each, and note the slowest reply. */
class Probes {
  readonly longestMs = { ping: 0, write: 0, raft: 0 };
  failed = 0;
  readonly #running: Promise<unknown>[] = [];
  #isOver = false;

  add(kind: keyof Probes['longestMs'], id: Id, send: (client: Redis) => Promise<unknown>): void {
    const repeat = async (client: Redis): Promise<void> => {
      for (; !this.#isOver; await sleep(kind === 'ping' ? PROBE_MS.ping : PROBE_MS.write)) {
        const startMs = performance.now();
        await send(client).catch(() => this.failed++);
        this.longestMs[kind] = Math.max(this.longestMs[kind], Math.round(performance.now() - startMs));
      }
    };
    this.#running.push(using(id, kind === 'write' ? 'data' : 'default', repeat).catch(() => this.failed++));
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#running);
  }
}

function count(text: string, ids: readonly Id[] = IDS): number {
  return ids.reduce((sum, id) => sum + readFileSync(cluster.logOf(id), 'utf8').split(text).length - 1, 0);
}

async function counts(): Promise<Readonly<Record<'cpu' | 'ms' | 'syncs' | 'term' | 'whole', number>>> {
  const term = await cluster.metric('n1', /^kvorum_raft_term\{.*keyspace="default"/);
  assert(term > 0, 'n1 reports its term');
  return {
    term,
    ms: performance.now(),
    cpu: cluster.cpuSeconds,
    syncs: count('full_sync_done'),
    whole: count('"whole":true'),
  };
}

async function measure(part: string, receivers: readonly Id[], begin: () => void): Promise<Row> {
  // The loss of a leader by the cut or the kill is not the sync's doing.
  await write(() => using('n1', 'default', (client) => client.set('probe', part)));
  const before = await counts();
  const probes = new Probes();
  begin();
  try {
    probes.add('write', 'n1', increment);
    probes.add('raft', 'n1', (client) => client.set('probe', part));
    for (const id of IDS) {
      await write(() => using(id, 'default', (client) => client.ping()));
      probes.add('ping', id, (client) => client.ping());
    }
    for (const id of receivers)
      await cluster.until(`${id} has all`, async () => (await cluster.isReady(id)) && using(id, 'data', hasAll));
  } finally {
    await probes.stop();
  }
  const after = await counts();
  for (const id of receivers) await using(id, 'data', verify);
  assert.equal(count('replica_crashed'), 0, 'no replica has crashed');
  return {
    part,
    seconds: ((after.ms - before.ms) / 1000).toFixed(1),
    'CPU s': (after.cpu - before.cpu).toFixed(1),
    'full syncs': after.syncs - before.syncs,
    whole: after.whole - before.whole,
    'longest PING ms': probes.longestMs.ping,
    'longest write ms': probes.longestMs.write,
    'longest raft write ms': probes.longestMs.raft,
    failed: probes.failed,
    elections: after.term - before.term,
  };
}

/** Starts n2, and kills it during its full sync, if it needs one. */
async function interruptSync(): Promise<void> {
  const started = count('full_sync_started', ['n2']);
  cluster.start('n2');
  await cluster.until('n2 syncs', async () => count('full_sync_started', ['n2']) > started || cluster.isReady('n2'));
  await sleep(KEYS / 500);
  await cluster.kill('n2');
}

const rows: Row[] = [];
try {
  await cluster.open();
  await write(() => using('n1', 'data', increment));
  if (MERGES) await write(() => using('n3', 'data', (client) => client.incrby('counter', 0)));
  cluster.cut(true);
  await using('n3', 'data', load);
  rows.push(await measure('heal', ['n1', 'n2'], () => cluster.cut(false)));
  if (PARTS.includes('wipe')) {
    await cluster.kill('n2');
    cluster.wipe('n2');
    const startEmpty = (): void => {
      cluster.start('n2');
      if (['lww', 'causal'].includes(KEYSPACE.engine)) void cluster.admit('n2', 'n1');
    };
    rows.push(await measure('wipe', ['n2'], startEmpty));
  }
  if (PARTS.includes('return')) {
    await cluster.kill('n2');
    await using('n3', 'data', deleteHalf);
    await interruptSync();
    rows.push(await measure('return', ['n2'], () => cluster.start('n2')));
  }
} finally {
  for (const id of IDS) await cluster.kill(id);
  rmSync(join(folder, 'data'), { recursive: true, force: true });
  print(rows, { what: 'full-sync', ...KEYSPACE, keys: KEYS, members: MEMBERS, type: TYPE_NAME, heapMiB: HEAP_MIB });
}
// A failure or an election leaves the logs.
if (rows.every(({ elections }) => elections === 0)) rmSync(folder, { recursive: true });
