/** The commands and options that are newer than Redis 7.0, compared with Valkey 9. Geo, hashes and functions have own files. */
import { Redis } from 'ioredis';
import t from 'tap';
import { REDIS_VERSION } from '../../src/base/redis-version.js';
import { compareWithValkey, sorted, type Draw, type Words } from '../fixtures/compare-types.js';
import { containing } from '../fixtures/patterns.js';
import { startValkeyServer } from '../fixtures/redis-server.js';
import { openRespSession } from '../fixtures/resp-session.js';
import { RawClient } from '../fixtures/resp-wire.js';

const value = (d: Draw): string => d.one('a', 'b', '1', '', 'get', 'nx');
const setOption = (d: Draw): Words =>
  d.one(['IFEQ', value(d)], ['ifeq', value(d)], ['GET'], ['PXAT', '4102444800000'], ['KEEPTTL'], [d.one('NX', 'XX', 'GET')]); // prettier-ignore
/** A score of each notation. They are fixed, because Valkey's Grisu2 misses the shortest digits of one double in a thousand. */
const SCORES =
  `inf -inf 0 0.1 -2.5 3 4611686018427387904 9223372036854775808 1e19 -1.5e30 1e300 0.001 1.5e-5 1e-7 -1.2345e-9
  1234.5678 81.57142857142857 0.14285714285714285 5e-324`.split(/\s+/);
const score = (d: Draw): string => d.one(...SCORES);
const member = (d: Draw): string => d.one('a', 'b', 'c', 'd');

t.test('conditions, WITHSCORE and the last entry of a stream behave as in Valkey', (t) =>
  compareWithValkey(t, {
    'conditional writes': {
      shapes: [
        (d) => ['SET', d.key(), value(d)],
        (d) => ['SET', d.key(), value(d), 'IFEQ', value(d)],
        (d) => ['SET', d.key(), value(d), ...d.times(1, 3, () => setOption(d))],
        (d) => ['DELIFEQ', d.key(), value(d)],
        (d) => d.one(['GET', d.key()], ['GET', d.key()], ['SADD', d.key(), 'm']),
      ],
    },
    'several keys with an expiry': {
      shapes: [
        (d) => ['MSETEX', '1', d.key(), value(d), ...d.times(0, 2, () => setOption(d))],
        (d) => [
          'MSETEX',
          d.one('2', '2', '2', '0', '3'),
          d.key(),
          'v',
          d.key(),
          'w',
          ...d.times(0, 2, () => setOption(d)),
        ],
        (d) => d.one(['PEXPIRETIME', d.key()], ['DEL', d.key()], ['SADD', d.key(), 'm']),
      ],
    },
    ranks: {
      shapes: [
        (d) => ['ZADD', d.key(), score(d), member(d)],
        (d) => [d.one('ZRANK', 'ZREVRANK'), d.key(), member(d), d.one('WITHSCORE', 'withscore')],
      ],
    },
    'last entries': {
      shapes: [
        (d) => ['XADD', d.key(), `${d.prng.between(1, 50)}-1`, 'f', value(d)],
        (d) => ['XTRIM', d.key(), 'MAXLEN', d.one('0', '1', '2')],
        (d) => ['XREAD', ...d.maybe('COUNT', '5'), 'STREAMS', d.key(), '+'],
        (d) => ['XREAD', 'STREAMS', 'a', 'b', '+', d.one('+', '$', '20')],
      ],
      accepts: ([name, ...args]) => name !== 'XREAD' || (args.length % 2 === 1 && args.includes('+')),
      normalise: (_name, reply, _words, { isScript }) =>
        isScript && reply.head.startsWith('%') ? sorted(reply, 2) : reply,
    },
  }),
);

/** `appendonly` is always `yes` here, so the error names the options that do disable fsync. */
const withOurSetting = (reply: string): string =>
  reply.replace('appendonly is disabled', 'fsync is disabled (options memory and storage.fsync)');

t.test('WAITAOF has the replies and errors of Valkey', async (t) => {
  const valkey = await startValkeyServer();
  if (valkey === null) return t.plan(0, 'there is no valkey-server on this machine');
  t.teardown(() => valkey.stop());
  const theirs = await RawClient.open(valkey.port);
  t.teardown(() => theirs.close());
  const { client, router } = await openRespSession(t);
  Object.assign(router, { skipsFsync: true });
  const lines = ['0 0 0', '0 1 10', '1 0 0', '2 0 0', '-1 0 0', 'x 0 0', '0 -1 0', '0 x 0', '0 0 -1', '0 0 x', '0 0'];
  for (const line of lines) {
    const call = ['WAITAOF', ...line.split(' ')];
    const requests = [call, ['MULTI'], call, ['EXEC']];
    // A script cannot know whether the replica has a disk.
    if (!['1 0 0', '0 0'].includes(line)) requests.push(['EVAL', 'return redis.pcall(unpack(ARGV))', '0', ...call]);
    for (const words of requests)
      t.equal(await client.ask(...words), withOurSetting(await theirs.ask(...words)), words.join(' '));
  }
});

type Docs = readonly (string | Docs)[];

/** The commands and subcommands of a reply of COMMAND DOCS that are not newer than `version`. */
function namesUpTo(docs: Docs, version: string): string[] {
  return docs.flatMap((name, at) => {
    if (typeof name !== 'string') return [];
    const fields = docs[at + 1] as Docs;
    if (Number.parseFloat(fields[fields.indexOf('since') + 1] as string) > Number.parseFloat(version)) return [];
    const subcommandsAt = fields.indexOf('subcommands');
    return subcommandsAt < 0 ? [name] : namesUpTo(fields[subcommandsAt + 1] as Docs, version);
  });
}

t.test('every command of the version that INFO reports is offered or refused by name', async (t) => {
  const valkey = await startValkeyServer();
  if (valkey === null) return t.plan(0, 'there is no valkey-server on this machine');
  t.teardown(() => valkey.stop());
  const theirs = new Redis({ port: valkey.port });
  t.teardown(() => theirs.disconnect());
  const { client } = await openRespSession(t);
  const version = REDIS_VERSION;
  t.matchStrict(await client.ask('INFO', 'server'), containing(`redis_version:${version}\r\n`));
  const names = namesUpTo((await theirs.call('COMMAND', 'DOCS')) as Docs, version);
  t.ok(names.length > 300, `${names.length} names`);
  const unknown: string[] = [];
  // A transaction checks a command without running it.
  for (const name of names.filter((each) => !['quit', 'reset'].includes(each))) {
    await client.ask('MULTI');
    const words = name.split('|');
    let reply = await client.ask(...words);
    await client.ask('DISCARD');
    // The subcommand of a container that cannot be queued has not been checked.
    if (words.length > 1 && reply.includes('inside a transaction')) reply = await client.ask(...words);
    if (/unknown (sub)?command/i.test(reply)) unknown.push(name);
  }
  t.strictSame(unknown, []);
});
