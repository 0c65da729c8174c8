/** Client tracking at one replica and at redis-server: the replies and invalidations of every connection, after every step. */
import { once } from 'node:events';
import t from 'tap';
import { assertDefined } from '../../src/base/assert.js';
import { createPrng, type Prng } from '../../src/base/prng.js';
import { effort, FIRST_SEED } from '../fixtures/effort.js';
import { startReferenceRedis } from '../fixtures/redis-server.js';
import { encodeRequest, RawClient } from '../fixtures/resp-wire.js';
import { shown, startVirtualRedis, type VirtualSocket } from '../fixtures/virtual-redis.js';

/**
 * A step is `a: X; Y`. The connections a, b and c begin with RESP3, and r as a RESP2 subscriber. `@a` stands for an id.
 * z tracks throughout, because a replica without tracking clients forgets the keys of those that have turned it off.
 */
const NAMES = ['a', 'b', 'c', 'r', 'z'];
const OPENING = [
  'z: FLUSHALL; CLIENT TRACKING ON',
  'a: HELLO 3',
  'b: HELLO 3',
  'c: HELLO 3',
  'r: SUBSCRIBE __redis__:invalidate',
];

/** Runs the commands in ARGV, each of which ends with a comma. */
const SCRIPT = `local c = {} for _, word in ipairs(ARGV) do
  if word == ',' then redis.pcall(unpack(c)) c = {} else c[#c + 1] = word end end`;
const LIBRARY = `#!lua name=tracking\nlocal function run(KEYS, ARGV) ${SCRIPT} end redis.register_function('run', run)
  redis.register_function{function_name = 'read', callback = run, flags = {'no-writes'}}`;

/** `%s` is one of two keys that begin with s, `%?` a key of any type, and `#` a number that is new each time. */
const READS =
  `GET %s, GET %?, MGET %s %?, STRLEN %s, GETRANGE %s 0 1, BITCOUNT %s, BITFIELD_RO %s GET u4 0, LCS %s %s LEN,
  EXISTS %? %?, TYPE %?, TOUCH %?, EXPIRETIME %?, OBJECT FREQ %?, DUMP %?, HGET %h f, HLEN %h, HEXPIRETIME %h FIELDS 1 f,
  HSCAN %h 0 MATCH f, LRANGE %l 0 -1, LPOS %l 1, SORT_RO %l, SCARD %e, SINTERCARD 2 %e %e, ZRANGE %z 0 -1, ZUNION 2 %z %z,
  GEOHASH %z none, XRANGE %x - +, XREAD STREAMS %x %x 0 0, XINFO GROUPS %x, DBSIZE, KEYS none`.split(/,\s+/);
const WRITES =
  `SET %s #, SET %s # NX, SET %s # XX GET, SETNX %s #, MSET %s # %s #, MSETNX %s # %s #, INCR %s, APPEND %s 1,
  GETDEL %s, GETEX %s, GETSET %s #, SET %s # EXAT 4000000000, DEL %?, UNLINK %? %?, EXPIREAT %? 40000#, EXPIRE %? -1,
  PERSIST %?, RENAME %s %s, RENAMENX %l %l, COPY %h %h REPLACE, HSET %h f #, HSETNX %h g #, HDEL %h f, HINCRBY %? f 1,
  HEXPIREAT %h 40000# FIELDS 1 f, RPUSH %l # #, LPOP %l, LMOVE %l %l LEFT RIGHT, LREM %l 0 none, SORT %l STORE %l,
  SADD %e m, SADD %e #, SREM %e m, SUNIONSTORE %e %e %e, ZADD %z # m, ZADD %z NX 1 n, ZPOPMIN %z, ZMPOP 2 %z %z MAX,
  ZRANGESTORE %z %z 0 0, GEOADD %z 1 1 #, XADD %x # f v, XTRIM %x MAXLEN 1, PFADD %p #`.split(/,\s+/);
const MODES = ['', '', '', ' OPTIN', ' OPTOUT', ' BCAST', ' BCAST PREFIX s PREFIX h1', ' BCAST PREFIX l'];
/** Any overlap involves the first prefix. For another one, Redis 7.4 replies twice: with the error and with OK. */
const OPTIONS =
  `BCAST, OPTIN, optout, NOLOOP, PREFIX s, BCAST PREFIX s1, BCAST PREFIX s PREFIX z PREFIX s2, REDIRECT @r,
  REDIRECT 0, REDIRECT x, REDIRECT, OTHER`.split(/,\s+/);
const QUESTIONS = 'CLIENT TRACKINGINFO; CLIENT GETREDIR; CLIENT LIST ID @a @b @c; INFO clients stats';

const ON = 'a: CLIENT TRACKING ON';
/** The differences that the manual and the design note of invalidation list: the steps, and the last one's messages here and in Redis. */
const DIFFERENCES: readonly (readonly [steps: readonly string[], ours: string, theirs: string])[] = [
  [[`${ON} BCAST NOLOOP`, 'a: EVAL SCRIPT 0 SET k v ,'], '', 'a !k'],
  [[`${ON}; PFADD k a; EXISTS k`, 'b: PFCOUNT k'], '', 'a !k'],
  [[`${ON}; GET k`, 'b: SET k v EXAT 1'], '', 'a !k'],
  [[ON, 'b: MULTI; FLUSHDB; EXEC'], '', 'a !all'],
  [[ON, 'a: MULTI; GET k; SET k 1; GET k; SET k 2; EXEC'], 'a !k', 'a !k, a !k'],
  [[`${ON}; XADD k 1 f v; XLEN k`, 'b: XGROUP CREATE k g 0'], 'a !k', ''],
  [[`${ON}; XADD k 1 f v; XLEN k`, 'b: XSETID k 5'], 'a !k', ''],
  [[ON, 'a: MULTI; SET k 1; GET k; COPY k o; EXEC'], 'a !k', ''],
  [[`${ON} OPTIN; MULTI; GET k; CLIENT CACHING YES; GET o; EXEC`, 'b: MSET k 1 o 1'], 'a !k, a !o', 'a !o'],
  [[`${ON} NOLOOP; RPUSH k 1 2; LLEN k`, 'a: BLPOP k 0'], 'a !k', ''],
  [[`${ON} NOLOOP; SET k 1; GET k`, 'a: MOVE k 1'], '!k', ''],
];

function drawSteps(prng: Prng): string[] {
  const one = <T>(...all: readonly T[]): T => all[prng.between(0, all.length - 1)] as T;
  const some = (draw: () => string): string[] => Array.from({ length: prng.between(1, 3) }, draw);
  const [read, write] = [() => one(...READS), () => one(...WRITES)];
  // A sequence has either scripts that write, or BCAST with NOLOOP: see DIFFERENCES.
  const scriptsWrite = one(true, true, false);
  const scripts = ['EVAL_RO SCRIPT', 'FCALL_RO read', ...(scriptsWrite ? ['EVAL SCRIPT', 'FCALL run'] : [])];
  // A request has at most one write, since it reports only the sum of its changes.
  const calls = (): string[] => [
    ...one([], some(read)),
    ...one([write()], [write()], []),
    ...one([read()], some(read)),
  ];
  const script = (): string => `${one(...scripts)} ${one('0', '1 %?')} ${calls().join(' , ')} ,`;
  const transaction = (): string =>
    `MULTI; ${one(calls(), [read(), script()]).join('; ')}; ${one('EXEC', 'EXEC', 'EXEC', 'DISCARD')}`;
  const data = (): string => one(read, read, read, write, write, write, script, transaction)();
  const on = (): string =>
    `CLIENT TRACKING ON${one(...MODES)}${one('', '', ' NOLOOP')}${one('', '', '', ' REDIRECT @r', ' REDIRECT @c')}`;
  const caching = (): string =>
    `CLIENT CACHING ${one('YES', 'yes', 'NO', 'no', 'maybe')}; ${one('', '', 'CLIENT TRACKINGINFO; ', 'ECHO x; ')}${data()}; ${read()}`;
  const other = (): string =>
    one(
      `CLIENT TRACKING OFF; ${on()}`,
      `CLIENT TRACKING ${one('ON', 'ON', 'on', 'OFF', 'UP')} ${some(() => one(...OPTIONS)).join(' ')}`,
      `MULTI; ${on()}; EXEC`,
      `SELECT ${one(0, 0, 1)}`,
      one('FLUSHDB', 'FLUSHALL', 'HELLO 2', 'HELLO 3', 'WATCH %?; UNWATCH', `RESET; ${QUESTIONS}; HELLO 3; ${on()}`),
      QUESTIONS,
    );
  const steps = ['a', 'b', 'c'].map((name) => `${name}: ${on()}`);
  while (steps.length < 100) steps.push(`${one('a', 'b', 'c')}: ${one(data, data, data, data, caching, other)()}`);
  steps.splice(prng.between(70, 100), 0, `r: ${one('QUIT', 'UNSUBSCRIBE')}`);
  let number = 10_000;
  const keyOf = (_: string, type: string): string =>
    `${type === '?' ? one('s', 'h', 'l', 'e', 'z', 'x', 'p') : type}${one(1, 1, 2)}`;
  return steps
    .map((step) => (scriptsWrite && step.includes('BCAST') ? step.replaceAll(' NOLOOP', '') : step))
    .map((step) => step.replaceAll(/%(.)/g, keyOf).replaceAll('#', () => String(number++)));
}

interface Connection {
  send(words: readonly string[]): void;
  next(): Promise<string>;
  close(): void;
}

function overSocket(client: RawClient): Connection {
  return {
    send: (words) => client.send(encodeRequest(...words)),
    next: async () => shown(await client.reply()),
    close: () => client.close(),
  };
}

function inMemory(socket: VirtualSocket): Connection {
  const taken: string[] = [];
  const next = async (): Promise<string> => {
    while (taken.push(...socket.take()) === 0) await once(socket, 'written');
    return taken.shift() as string;
  };
  return { send: (words) => socket.send(words), next, close: socket.destroy };
}

/** The part of a reply that both servers must share. */
function comparable(command: string, reply: string): string {
  if (/^(INFO|CLIENT LIST)/.test(command)) return String(reply.match(/tracking_\w+:\d+|\b(flags|redir)=\S+/g));
  return /^(CLIENT|RESET)/.test(command) ? reply : 'reply';
}

/** Sends a command, and returns the messages before its reply, and the reply. Messages between two replies have no order. */
async function exchange(connection: Connection, command: string): Promise<string[]> {
  connection.send(command.split(' ').map((word) => ({ SCRIPT, LIBRARY })[word] ?? word));
  const messages: string[] = [];
  for (;;) {
    const next = await connection.next();
    if (!/^(!|>|\*3 message)/.test(next)) return [...messages.sort(), comparable(command, next)];
    messages.push(next);
  }
}

/** Redis announces a flush before its reply, and with a RESP3 null even to a RESP2 subscriber. Here each database announces it. */
function ofFlush(name: string, received: readonly string[]): string[] {
  return [
    ...new Set(
      received.map((each) =>
        each
          .replace(/^[!>]/, `${name} $&`)
          .replace(/(>2 invalidate \$-1)$/, '!all')
          .replace(/\$-1$/, '_'),
      ),
    ),
  ].sort();
}

/** Returns, for each step, what each connection has received. */
async function play(
  open: () => Promise<Connection>,
  steps: readonly string[],
  settle?: () => Promise<void>,
): Promise<string[]> {
  const connections = new Map<string, Connection>();
  const [ids, names] = [new Map<string, string>(), new Map<string, string>()];
  for (const name of NAMES) {
    const connection = await open();
    const id = String(await exchange(connection, 'CLIENT ID')).slice(1);
    connections.set(name, connection);
    ids.set(`@${name}`, id);
    names.set(id, `@${name}`);
  }
  const seen: string[] = [];
  for (const step of [...OPENING, ...steps]) {
    const connection = assertDefined(connections.get(step.charAt(0)), 'the connection is open');
    const received: string[] = [];
    for (const command of step
      .slice(3)
      .replaceAll(/@\w/g, (name) => String(ids.get(name)))
      .split('; '))
      received.push(...(await exchange(connection, command)));
    if (step.endsWith('QUIT') && connections.delete(step.charAt(0))) connection.close();
    await settle?.();
    const later = [...connections].map(async ([name, each]) =>
      (await exchange(each, 'PING')).slice(0, -1).map((message) => `${name} ${message}`),
    );
    received.push(...(await Promise.all(later)).flat());
    const all = /: FLUSH/.test(step) ? ofFlush(step.charAt(0), received) : received;
    seen.push(all.join(', ').replaceAll(/(?<=(?:^| ):|redir=)\d+/g, (id) => names.get(id) ?? id));
  }
  for (const connection of connections.values()) {
    await exchange(connection, 'QUIT');
    connection.close();
  }
  return seen.slice(OPENING.length);
}

t.test('tracking clients receive what redis-server sends', async (t) => {
  const redis = await startReferenceRedis();
  if (redis !== null) t.teardown(() => redis.stop());
  if (redis?.version.startsWith('7.4.') !== true) return t.plan(0, 'there is no redis-server 7.4 on this machine');
  const drawn = Array.from({ length: effort(10, 150) }, (_, at) => drawSteps(createPrng(FIRST_SEED + at)));
  const pairs = OPTIONS.flatMap((first) => OPTIONS.map((second) => `${ON} ${first} ${second}`));
  drawn.push(pairs.map((step) => `${step}; CLIENT TRACKINGINFO; CLIENT TRACKING OFF`));
  const playAll = async (open: () => Promise<Connection>): Promise<string[][]> => {
    await play(open, ['a: FUNCTION LOAD LIBRARY; SELECT 1; SET k v']);
    const seen: string[][] = [];
    for (const steps of [...drawn, ...DIFFERENCES.map(([each]) => each)]) seen.push(await play(open, steps));
    return seen;
  };
  // Virtual time would race ahead during each wait for redis-server.
  const theirs = await playAll(async () => overSocket(await RawClient.open(redis.port)));
  const { connect } = await startVirtualRedis(t);
  const ours = await playAll(async () => inMemory(connect()));
  for (const [at, steps] of drawn.entries()) {
    const step = steps.findIndex((_, each) => ours[at]?.[each] !== theirs[at]?.[each]);
    t.equal(ours[at]?.[step], theirs[at]?.[step], `sequence ${FIRST_SEED + at}`, { steps: steps.slice(0, step + 1) });
  }
  for (const [at, [steps, ...expected]] of DIFFERENCES.entries()) {
    const found = [ours, theirs].map((seen) => seen[drawn.length + at]?.at(-1)?.replaceAll(/reply, |(, )?reply$/g, ''));
    t.strictSame(found, expected, steps.join(', '));
  }
  t.ok(theirs.flat().filter((seen) => seen.includes('!')).length > 5 * drawn.length, 'many steps invalidate keys');
});

/** The invalidations of one step, each as a connection and a key. */
function invalidatedIn(step: string, seen = ''): string[] {
  return seen.split(', ').flatMap((each) => {
    const [, name = step.charAt(0), keys] = /^(?:(\w) )?!(.*)/.exec(each) ?? [];
    return keys?.split(' ').map((key) => `${name} ${key}`) ?? [];
  });
}

t.test('connections that are spread over the replicas of a placed keyspace miss no invalidation', async (t) => {
  const redis = await startReferenceRedis();
  if (redis !== null) t.teardown(() => redis.stop());
  if (redis?.version.startsWith('7.4.') !== true) return t.plan(0, 'there is no redis-server 7.4 on this machine');
  // A redirection needs one replica. Extra invalidations cannot be observed while a connection takes none.
  const drawn = Array.from({ length: effort(2, 30) }, (_, at) =>
    drawSteps(createPrng(FIRST_SEED + at))
      .map((step) =>
        step
          .replaceAll(/ REDIRECT @\w/g, '')
          .replaceAll(/\b[shlezxp][12]\b(?<!PREFIX ..)/g, '$&{t}')
          .replaceAll(/(SCRIPT|read|run) 0/g, '$1 1 {t}'),
      )
      .filter((step) => !/OFF|RESET|HELLO|FLUSH|SELECT/.test(step)),
  );
  const playAll = async (open: () => Promise<Connection>, settle?: () => Promise<void>): Promise<string[][]> => {
    await play(open, ['a: FUNCTION LOAD LIBRARY'], settle);
    const seen: string[][] = [];
    for (const steps of drawn) seen.push(await play(open, steps, settle));
    return seen;
  };
  const theirs = await playAll(async () => overSocket(await RawClient.open(redis.port)));
  const keyspaces = { default: { partitions: 1, replicationFactor: 1 } };
  const { cluster, connectTo, sleep } = await startVirtualRedis(t, { replicas: 3, keyspaces });
  let turn = 0;
  const ours = await playAll(
    async () => inMemory(connectTo(cluster.node(`n${1 + (turn++ % 3)}`))),
    () => sleep(20),
  );
  for (const [at, steps] of drawn.entries()) {
    // An earlier extra invalidation may have ended the tracking of a key.
    const unmatched = new Set<string>();
    const missed = steps.flatMap((step, each) => {
      for (const sent of invalidatedIn(step, ours[at]?.[each])) unmatched.add(sent);
      const wanted = new Set(invalidatedIn(step, theirs[at]?.[each]));
      return [...wanted].filter((one) => !unmatched.delete(one)).map((one) => `${one} at ${step}`);
    });
    t.strictSame(missed, [], `sequence ${FIRST_SEED + at}`);
  }
  t.ok(theirs.flat().filter((seen) => seen.includes('!')).length > 3 * drawn.length, 'many steps invalidate keys');
});
