import t from 'tap';
import { createRespServer } from '../../src/api/resp/index.js';
import { createFakeRouter } from '../fixtures/fake-router-resp.js';
import { startReferenceRedis, withHotKeysAdvice, withReportedVersion } from '../fixtures/redis-server.js';
import { stopMonotonicClock } from '../fixtures/resp-session.js';
import { RawClient } from '../fixtures/resp-wire.js';

/** Sequences in which each command depends on those before it. */
const SEQUENCES: Readonly<Record<string, readonly string[]>> = {
  'the encoding of values that are changed in place': [
    'SET a 1',
    'OBJECT ENCODING a',
    'APPEND a 2',
    'OBJECT ENCODING a',
    'EXPIRE a 100',
    'OBJECT ENCODING a',
    'RENAME a b',
    'OBJECT ENCODING b',
    'COPY b a',
    'OBJECT ENCODING a',
    'GETEX a PERSIST',
    'OBJECT ENCODING a',
    'INCR a',
    'OBJECT ENCODING a',
    'SETRANGE new 2 x',
    'OBJECT ENCODING new',
    'APPEND newer x',
    'OBJECT ENCODING newer',
    'SETBIT bit 1 1',
    'OBJECT ENCODING bit',
    'BITOP NOT not bit',
    'OBJECT ENCODING not',
    'BITFIELD field SET u8 0 1',
    'OBJECT ENCODING field',
    'SET field 1',
    'OBJECT ENCODING field',
  ],
  'idle times and access frequencies': ['SET a text', 'OBJECT IDLETIME a', 'OBJECT IDLETIME none', 'OBJECT FREQ a'],
  'a memory limit that is exceeded': [
    'SET a 1',
    'CONFIG SET maxmemory 1',
    'CONFIG GET maxmemory',
    'SET a 2',
    'APPEND a 2',
    'GET a',
    'DEL a',
    'MULTI',
    'SET a 1',
    'EXEC',
    'MULTI',
    'GET a',
    'EXEC',
    'CONFIG SET maxmemory 10mb',
    'CONFIG GET maxmemory',
    'CONFIG SET maxmemory 1GB',
    'CONFIG GET maxmemory',
    'CONFIG SET maxmemory 2k',
    'CONFIG GET maxmemory',
    'CONFIG SET maxmemory 5%',
    'CONFIG SET maxmemory -1',
    'CONFIG SET maxmemory x',
    'CONFIG SET maxmemory 1.5mb',
    'CONFIG SET maxmemory 0',
    'SET a 1',
  ],
  'commands that MULTI refuses at once': [
    'MULTI',
    'SAVE',
    'EXEC',
    'MULTI',
    'SHUTDOWN',
    'EXEC',
    'MULTI',
    'CONFIG SET',
    'EXEC',
    'MULTI',
    'CONFIG NOPE',
    'EXEC',
    'MULTI',
    'CONFIG SET maxmemory x',
    'EXEC',
  ],
  LOLWUT: ['LOLWUT', 'LOLWUT VERSION x', 'LOLWUT VERSION 9', 'LOLWUT x', 'HELLO 3', 'LOLWUT'],
};

async function repliesOf(port: number, commands: readonly string[]): Promise<string[]> {
  const client = await RawClient.open(port);
  const replies: string[] = [await client.ask('FLUSHALL')];
  for (const command of commands) replies.push(`${command} → ${await client.ask(...command.split(' '))}`);
  client.close();
  return replies.filter((reply) => !reply.startsWith('HELLO'));
}

/** The clock of redis-server cannot be stopped: a sequence in which its next second began is sent again. */
async function repliesOfRedis(port: number, commands: readonly string[], attempts = 5): Promise<string[]> {
  const replies = await repliesOf(port, commands);
  const hasAged = replies.includes('OBJECT IDLETIME a → :1\r\n');
  return hasAged && attempts > 1
    ? repliesOfRedis(port, commands, attempts - 1)
    : replies.map(withReportedVersion).map(withHotKeysAdvice);
}

t.test('these sequences of commands are answered as by redis-server', async (t) => {
  const redis = await startReferenceRedis();
  if (redis === null) {
    t.plan(0, 'there is no redis-server on this machine');
    return;
  }
  t.teardown(() => redis.stop());
  if (!redis.version.startsWith('7.4.')) {
    t.plan(0, `redis-server ${redis.version} words some replies differently from 7.4`);
    return;
  }
  stopMonotonicClock(t);
  const server = await createRespServer(createFakeRouter(), { host: '127.0.0.1', port: 0 });
  t.teardown(() => server.close());
  for (const [title, commands] of Object.entries(SEQUENCES)) {
    t.strictSame(await repliesOf(server.address.port, commands), await repliesOfRedis(redis.port, commands), title);
  }
});

const READS = [
  'GET m', 'MGET m there n', 'EXISTS m', 'TTL m', 'TYPE m', 'STRLEN m', 'OBJECT ENCODING m', 'TOUCH m', 'GETRANGE m 0 1', 'BITCOUNT m', 'LCS m n',
  'DUMP m', 'WATCH m', 'MEMORY USAGE m', 'GETSET o 1', 'GETDEL m', 'SET p 1 GET', 'INCR q', 'DEL m', 'EXPIRE m 1', 'SCAN 0',
]; // prettier-ignore

t.test('keymiss events are those of redis-server', async (t) => {
  const redis = await startReferenceRedis();
  if (redis === null) {
    t.plan(0, 'there is no redis-server on this machine');
    return;
  }
  t.teardown(() => redis.stop());
  const server = await createRespServer(createFakeRouter(), { host: '127.0.0.1', port: 0 });
  t.teardown(() => server.close());
  const [ours, theirs] = await Promise.all(
    [server.address.port, redis.port].map(async (port) => {
      const [client, subscriber] = await Promise.all([RawClient.open(port), RawClient.open(port)]);
      await client.ask('CONFIG', 'SET', 'notify-keyspace-events', 'Em');
      await client.ask('SET', 'there', '1');
      await subscriber.ask('PSUBSCRIBE', '*');
      for (const command of READS) {
        await client.ask(...command.split(' '));
        await client.ask('PUBLISH', 'after', command);
      }
      const seen: string[] = [];
      while (!seen.at(-1)?.includes(READS.at(-1) ?? '')) seen.push(await subscriber.reply());
      client.close();
      subscriber.close();
      return seen;
    }),
  );
  t.ok((ours?.length ?? 0) > READS.length);
  t.strictSame(ours, theirs);
});
