import { Buffer } from 'node:buffer';
import t, { type Test } from 'tap';
import { createPrng, type Prng } from '../../src/base/prng.js';
import { createRespServer } from '../../src/api/resp/index.js';
import { createFakeRouter } from '../fixtures/fake-router-resp.js';
import { startReferenceRedis, withReportedVersion } from '../fixtures/redis-server.js';
import { encodeRequest, RawClient } from '../fixtures/resp-wire.js';

/** Runs for about three seconds: thousands of commands against two servers. */
const STREAMS = 200;
const COMMANDS_PER_STREAM = 250;

type Word = string;

const KEYS = ['a', 'b', 'c', 'k\0\xff', 'long'.repeat(20), 'n', 'm'];
const INTEGERS = [
  '0',
  '1',
  '-1',
  '10',
  '010',
  ' 1',
  '+1',
  '-0',
  '1.5',
  '99999999999999999999',
  '123456789012345678901',
];
const EXTREMES = ['9223372036854775807', '-9223372036854775808', '9223372036854775808', '-9223372036854775809'];
const VALUES = INTEGERS.concat(EXTREMES, ['', 'text', '\r\n', '\0\x01\xff', 'x'.repeat(300), 'NX', 'GET']);

function pick<T>(prng: Prng, from: readonly T[]): T {
  return from[prng.between(0, from.length - 1)] as T;
}

function some(prng: Prng, from: readonly Word[], max: number): Word[] {
  return Array.from({ length: prng.between(0, max) }, () => pick(prng, from));
}

function anyCase(prng: Prng, word: Word): Word {
  return Array.from(word, (char) => (prng.between(0, 1) === 0 ? char.toLowerCase() : char.toUpperCase())).join('');
}

const OFFSETS = [
  '0',
  '1',
  '-1',
  '-2',
  '5',
  '299',
  '300',
  '-300',
  '-301',
  '9223372036854775807',
  '-9223372036854775808',
  'x',
];
const SET_OPTIONS = ['NX', 'XX', 'GET', 'KEEPTTL', 'nx', 'xx', 'get', 'bogus', 'NXX', ''];

/** One command of those whose replies must be the same, now and then with too few or too many arguments. */
function randomCommand(prng: Prng): Word[] {
  const key = (): Word => pick(prng, KEYS);
  const value = (): Word => pick(prng, VALUES);
  const shapes: readonly (() => Word[])[] = [
    () => ['SET', key(), value()],
    () => ['SET', key(), value()],
    () => ['SET', key(), value(), ...some(prng, SET_OPTIONS, 3)],
    () => ['GET', key()],
    () => ['GET', key()],
    () => ['GETSET', key(), value()],
    () => ['SETNX', key(), value()],
    () => ['GETDEL', key()],
    () => ['MGET', key(), ...some(prng, KEYS, 4)],
    () => ['MSET', ...Array.from({ length: prng.between(1, 4) }, () => [key(), value()]).flat()],
    () => ['MSETNX', ...Array.from({ length: prng.between(1, 4) }, () => [key(), value()]).flat()],
    () => ['MSET', key(), value(), key()],
    () => [pick(prng, ['DEL', 'UNLINK', 'EXISTS', 'TOUCH']), key(), ...some(prng, KEYS, 4)],
    () => ['TYPE', key()],
    () => [pick(prng, ['INCR', 'DECR']), key()],
    () => [pick(prng, ['INCRBY', 'DECRBY']), key(), value()],
    () => ['APPEND', key(), value()],
    () => ['STRLEN', key()],
    () => [pick(prng, ['GETRANGE', 'SUBSTR']), key(), pick(prng, OFFSETS), pick(prng, OFFSETS)],
    () => [pick(prng, ['TTL', 'PTTL', 'EXPIRETIME', 'PEXPIRETIME']), key()],
    () => ['KEYS', pick(prng, ['', 'none*', '[x', 'long'])],
    () => ['DBSIZE'],
    () => ['PING', ...some(prng, VALUES, 2)],
    () => ['ECHO', value()],
    () => [
      'SELECT',
      pick(prng, ['0', '1', '-1', '100', '2147483647', '2147483648', '-2147483649', '99999999999999999999', '']),
    ],
    () => ['CLIENT', pick(prng, ['GETNAME', 'GETNAME', 'NOPE', 'id', '']), ...some(prng, ['x'], 2)].slice(0, 2),
    () => ['CLIENT', 'SETNAME', pick(prng, ['name', 'two words', '', 'new\nline'])],
    () => ['CLIENT', 'NO-EVICT', pick(prng, ['on', 'off', 'maybe'])],
    () => ['CLIENT', 'REPLY', pick(prng, ['ON', 'nothing'])],
    () => ['CLIENT', 'UNBLOCK', pick(prng, ['0', 'x', '99999']), ...some(prng, ['TIMEOUT', 'ERROR', 'x'], 2)],
    () => ['CLIENT', 'PAUSE', pick(prng, ['-1', 'x', '']), ...some(prng, ['WRITE', 'all', 'x'], 2)],
    () => ['CLIENT', 'UNPAUSE'],
    () => ['HELLO', pick(prng, ['1', '4', 'x', '', '2.0'])],
    () => ['HELLO', pick(prng, ['2', '3']), pick(prng, ['AUTH', 'SETNAME', 'bogus'])],
    () => ['HELLO', pick(prng, ['2', '3', '3']), 'SETNAME', 'name', 'AUTH', 'default', 'y'],
    // Redis 7.4 drops the error of a failed login if earlier replies are still unsent, so each login succeeds.
    () => ['AUTH', 'default', ...some(prng, ['default', 'user', 'secret'], 2)],
    () => ['CONFIG', pick(prng, ['GET', 'NOPE']), ...some(prng, ['save', 'SAVE', 'nothing', 'sav?'], 1)],
    () => ['COMMAND', 'COUNT', 'extra'],
    () => ['COMMAND', 'GETKEYS', ...some(prng, ['GET', 'MSET', 'del', 'PING', 'CLIENT', 'a', 'b', 'nope'], 5)],
    () => ['COMMAND', pick(prng, ['DOCS', 'INFO']), 'none', 'client|none'],
    () =>
      ['COMMAND', 'LIST', 'FILTERBY', ...some(prng, ['FILTERBY', 'MODULE', 'PATTERN', 'getr*', 'x'], 3)].slice(0, 5),
    () => ['CLIENT', 'LIST', 'ID', pick(prng, ['0', '-1', 'x', '99999999', ''])],
    () => ['CLIENT', 'KILL', ...some(prng, ['ID', '0', 'x', 'ADDR', 'USER', '1.2.3.4:5', 'SKIPME', 'yes'], 4)],
    () => ['CLIENT', pick(prng, ['GETREDIR', 'TRACKINGINFO'])],
    () => [pick(prng, ['EXEC', 'DISCARD']), ...some(prng, ['x'], 1)],
    () => [
      'SCAN',
      pick(prng, ['', '0', '-0', '+0', '00', 'x', '-', '0x', ' 0', '99999999999999999999']),
      'MATCH',
      'none',
    ],
    () => ['SCAN', '0', 'MATCH', 'none', ...some(prng, ['COUNT', 'TYPE', '0', '5', 'x', 'string', 'MATCH'], 3)],
    () => ['SLOWLOG', pick(prng, ['LEN', 'GET', 'RESET', 'NOPE']), ...some(prng, ['5', '-1', '-2', 'x'], 2)],
    () => ['LATENCY', pick(prng, ['LATEST', 'RESET', 'HISTORY', 'GRAPH']), ...some(prng, ['x', 'y'], 2)],
    () => [pick(prng, ['SETEX', 'PSETEX']), key(), pick(prng, ['0', '-1', 'x', '9223372036854775807']), value()],
    () => ['SET', key(), value(), pick(prng, ['EX', 'px', 'EXAT']), pick(prng, ['0', '-1', 'x', 'EX', ''])],
    () => ['RESET'],
    () => ['NOSUCHCOMMAND', ...some(prng, [...VALUES, ...KEYS], 6)],
    () => [pick(prng, ['', 'GE', 'GETT', 'a\r\nb', 'a\0b', 'x'.repeat(200)]), ...some(prng, VALUES, 4)],
  ];
  const words = pick(prng, shapes)();
  const change = prng.between(0, 19);
  if (change === 0) words.pop();
  // An empty key is refused here. Redis repeats an option of HELLO at any length, and checks a name only up to a NUL.
  if (change === 1) words.push((words[0] !== 'HELLO' && value()) || 'extra');
  words[0] = anyCase(prng, words[0] ?? 'get');
  return words;
}

/** A stream cut into pieces at random places, some of them of one byte. */
function cut(prng: Prng, bytes: Buffer): Buffer[] {
  const pieces: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const length = prng.between(0, 9) === 0 ? 1 : prng.between(1, 2000);
    pieces.push(bytes.subarray(at, at + length));
    at += length;
  }
  return pieces;
}

/** What cannot be equal: ids of clients, cursors, and which commands there are. */
function mask(words: readonly Word[], reply: string): string {
  const command = words.slice(0, 2).join(' ').toLowerCase();
  if (command.startsWith('scan ')) return reply.replace(/^\*2\r\n\$\d+\r\n\d+/, '*2 cursor');
  const describesCommands =
    command === 'command list' ||
    (command === 'command info' && reply.includes('+')) ||
    (/^command( docs)?$/.test(command) && reply.includes('$'));
  if (describesCommands && !reply.startsWith('-')) return reply.slice(0, 1);
  if (command.startsWith('hello')) return withReportedVersion(reply).replace(/(\$2\r\nid\r\n):\d+/, '$1:id');
  return command === 'client id' || command === 'command count' ? reply.replace(/^:\d+/, ':number') : reply;
}

/** Everything that a server sends, until it closes. */
async function allOf(port: number, commands: readonly Word[][], prng: Prng): Promise<string> {
  const client = await RawClient.open(port);
  await client.sendSplit(cut(prng, Buffer.concat(commands.map((words) => encodeRequest(...words)))));
  return client.untilClosed();
}

async function runOn(port: number, commands: readonly Word[][], prng: Prng): Promise<string[]> {
  const client = await RawClient.open(port);
  const sent = client.sendSplit(cut(prng, Buffer.concat(commands.map((words) => encodeRequest(...words)))));
  const replies = await client.replies(commands.length);
  await sent;
  client.close();
  return replies.map((reply, at) => mask(commands[at] ?? [], reply));
}

interface Ports {
  readonly ours: number;
  readonly theirs: number;
}

/** Both servers; null, with the reason reported, where there is no redis-server to compare with. */
async function startBoth(t: Test): Promise<Ports | null> {
  const redis = await startReferenceRedis(['--databases', '2', '--slowlog-log-slower-than', '-1']);
  if (redis === null) {
    t.plan(0, 'there is no redis-server on this machine');
    return null;
  }
  t.teardown(() => redis.stop());
  if (!redis.version.startsWith('7.4.')) {
    t.plan(0, `redis-server ${redis.version} words some replies differently from 7.4`);
    return null;
  }
  const server = await createRespServer(createFakeRouter(), { host: '127.0.0.1', port: 0 });
  t.teardown(() => server.close());
  const client = await RawClient.open(server.address.port);
  await client.ask('CONFIG', 'SET', 'slowlog-log-slower-than', '-1');
  client.close();
  return { ours: server.address.port, theirs: redis.port };
}

const REPLY_MODES = ['OFF', 'ON', 'SKIP', 'SKIP', 'maybe'];

t.test('CLIENT REPLY silences the same commands as in redis-server', async (t) => {
  const ports = await startBoth(t);
  if (ports === null) return;
  for (let seed = 1; seed <= 40; seed++) {
    const prng = createPrng(seed);
    const commands = Array.from({ length: 100 }, () => {
      if (prng.between(0, 3) === 0) return ['CLIENT', 'REPLY', pick(prng, REPLY_MODES)];
      const one = [['PING'], ['SET', 'k', 'v'], ['GET', 'k'], ['NOSUCH'], ['RESET'], ['GET']];
      // What they answer is no reply, but messages.
      const messages = [
        ['SUBSCRIBE', 'c'],
        ['PSUBSCRIBE', 'c*'],
        ['UNSUBSCRIBE'],
        ['PUNSUBSCRIBE', 'c*'],
        ['SUBSCRIBE'],
      ];
      return pick(prng, seed % 2 === 0 ? one : [...one, ...messages]);
    });
    // In silence redis-server may not close after QUIT, and a client with subscriptions cannot end it.
    const end = [['UNSUBSCRIBE'], ['PUNSUBSCRIBE'], ['CLIENT', 'REPLY', 'ON'], ['QUIT']];
    const all = [['DEL', 'k'], ...commands, ...end];
    const [ours, theirs] = await Promise.all([
      allOf(ports.ours, all, createPrng(seed)),
      allOf(ports.theirs, all, createPrng(seed)),
    ]);
    t.equal(ours, theirs, `seed ${seed}`);
  }
});

t.test('the same commands get the same bytes as from redis-server', async (t) => {
  const ports = await startBoth(t);
  if (ports === null) return;
  for (const version of [2, 3]) {
    for (let stream = 0; stream < STREAMS / 2; stream++) {
      const seed = version * 1000 + stream;
      const prng = createPrng(seed);
      const commands = Array.from({ length: COMMANDS_PER_STREAM }, () => randomCommand(prng));
      const clean = ['DEL', ...KEYS, ...VALUES.filter((value) => value !== '')];
      const all = [['HELLO', `${version}`], clean, ...commands, clean];
      const [ours, theirs] = await Promise.all([
        runOn(ports.ours, all, createPrng(seed)),
        runOn(ports.theirs, all, createPrng(seed)),
      ]);
      for (const [at, words] of all.entries()) {
        if (ours[at] === theirs[at]) continue;
        t.fail(`seed ${seed}, command ${at}`, { words, ours: ours[at], theirs: theirs[at] });
        return;
      }
    }
  }
  t.pass(`${STREAMS * COMMANDS_PER_STREAM} commands`);
});
