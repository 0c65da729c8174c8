import t from 'tap';
import { heapLimitBytes } from '../../../../../src/base/heap-limit.js';
import { COMMANDS } from '../../../../../src/api/resp/commands/registry.js';
import { VERSION } from '../../../../../src/version.js';
import { openRespSession, stopWallClock } from '../../../../fixtures/resp-session.js';

t.test('CONFIG GET answers what tools ask for', async (t) => {
  const { expect } = await openRespSession(t);
  await expect([
    ['CONFIG GET save', '*2\r\n$4\r\nsave\r\n$0\r\n\r\n'],
    ['CONFIG GET APPENDONLY', '*2\r\n$10\r\nAPPENDONLY\r\n$3\r\nyes\r\n'],
    ['CONFIG GET databases appendonly data*', '*4\r\n$9\r\ndatabases\r\n$1\r\n2\r\n$10\r\nappendonly\r\n$3\r\nyes\r\n'],
    ['CONFIG GET nothing', '*0\r\n'],
    ['CONFIG GET maxmemory', new RegExp(`\\$\\d+\\r\\n${heapLimitBytes()}\\r\\n$`)],
    ['CONFIG GET maxclients', '*2\r\n$10\r\nmaxclients\r\n$5\r\n10000\r\n'],
    ['CONFIG GET *of', '*4\r\n$9\r\nreplicaof\r\n$0\r\n\r\n$7\r\nslaveof\r\n$0\r\n\r\n'],
    ['CONFIG HELP', /^\*\d+\r\n\+CONFIG <subcommand> /],
    ['CONFIG RESETSTAT', '+OK\r\n'],
    ['CONFIG SET save x', /^-ERR CONFIG SET failed/],
    ['CONFIG', "-ERR wrong number of arguments for 'config' command\r\n"],
  ]);
});

t.test('COMMAND describes every command', async (t) => {
  const { expect } = await openRespSession(t);
  const count = COMMANDS.all.length;
  await expect([
    ['COMMAND COUNT', `:${count}\r\n`],
    ['COMMAND', new RegExp(`^\\*${count}\\r\\n`)],
    [
      'COMMAND INFO get none',
      '*2\r\n*10\r\n$3\r\nget\r\n:2\r\n*2\r\n+readonly\r\n+fast\r\n:1\r\n:1\r\n:1\r\n*3\r\n+@read\r\n+@string\r\n+@fast\r\n*0\r\n*0\r\n*0\r\n$-1\r\n',
    ],
    ['COMMAND DOCS none', '*0\r\n'],
    ['COMMAND DOCS get', /^\*2\r\n\$3\r\nget\r\n\*8\r\n\$7\r\nsummary\r\n[^]*arguments\r\n\*1\r\n/],
    ['COMMAND LIST', /\r\nclient\r\n\$14\r\nclient\|getname\r\n/],
    ['COMMAND LIST FILTERBY PATTERN GETR*', '*1\r\n$8\r\ngetrange\r\n'],
    ['COMMAND LIST FILTERBY MODULE x', '*0\r\n'],
    ['COMMAND LIST FILTERBY', '-ERR syntax error\r\n'],
    ['COMMAND INFO client|nope', '*1\r\n$-1\r\n'],
    ['COMMAND DOCS client|id', /^\*2\r\n\$9\r\nclient\|id\r\n/],
    ['COMMAND GETKEYS MSET a 1 b 2', '*2\r\n$1\r\na\r\n$1\r\nb\r\n'],
    ['COMMAND GETKEYS PING x', '-ERR The command has no key arguments\r\n'],
    ['COMMAND GETKEYS nope x', '-ERR Invalid command specified\r\n'],
    ['COMMAND GETKEYS GET a b', '-ERR Invalid number of arguments specified for command\r\n'],
    ['COMMAND HELP', /^\*\d+\r\n\+COMMAND <subcommand> [^]*\+\(no subcommand\)\r\n/],
    ['COMMAND NOPE', "-ERR unknown subcommand 'NOPE'. Try COMMAND HELP.\r\n"],
  ]);
});

t.test('INFO has the fields that clients and people use', async (t) => {
  const { expect, client } = await openRespSession(t);
  await expect([['INFO keyspace', '$12\r\n# Keyspace\r\n\r\n']]);
  client.send('SET k v\r\nINFO\r\n');
  const [, info = ''] = await client.replies(2);
  for (const line of [
    'redis_version:7.4.0',
    `kvorum_version:${VERSION}`,
    'loading:0',
    'role:master',
    'connected_clients:1',
    'db0:keys=1,expires=0,avg_ttl=0',
  ]) {
    t.ok(info.includes(`${line}\r\n`), line);
  }
  client.send('SET k v EX 100\r\nINFO keyspace\r\n');
  t.matchStrict((await client.replies(2))[1], /^db0:keys=1,expires=1,avg_ttl=\d+\r$/m);
  t.matchStrict(
    info,
    /# Consensus\r\ncluster:test\r\nreplica:n1\r\n[^#]*keyspace_default:engine=raft,role=leader,term=1,/,
  );
  for (const section of ['Server', 'Clients', 'Memory', 'Persistence', 'Stats', 'Replication', 'Keyspace']) {
    t.ok(info.includes(`# ${section}\r\n`), section);
  }
});

t.test('INFO counts the keys that have expired since CONFIG RESETSTAT', async (t) => {
  const { client, router } = await openRespSession(t);
  router.defaultKeyspace.expiredKeys = 3;
  t.matchStrict(await client.ask('INFO', 'stats'), /\nexpired_keys:3\r\n/);
  await client.ask('CONFIG', 'RESETSTAT');
  router.defaultKeyspace.expiredKeys = 5;
  t.matchStrict(await client.ask('INFO', 'stats'), /\nexpired_keys:2\r\n/);
});

t.test('INFO counts what was asked for, and how often lately', async (t) => {
  const { client, router } = await openRespSession(t, { leaderless: true });
  const pings = 480;
  client.send('PING\r\n'.repeat(pings));
  await client.replies(pings);
  const stats = await client.ask('INFO', 'stats');
  const perSecond = Number(/\ninstantaneous_ops_per_sec:(\d+)/.exec(stats)?.[1]);
  // 480 commands in 1.6 s, which is what is looked at; a slow machine may have lost some of them out of sight.
  t.ok(perSecond > 0 && perSecond <= 300, `${perSecond}`);
  const received = Number(/\ntotal_net_input_bytes:(\d+)/.exec(stats)?.[1]);
  t.equal(received, pings * 6 + Buffer.byteLength('*2\r\n$4\r\nINFO\r\n$5\r\nstats\r\n'));
  t.matchStrict(stats, /^expired_keys:0\r$/m, 'also where a keyspace counts none');
  // As Redis does without replicas.
  router.likes.read = (_consistency, waiter, token) => waiter.onReadable(token, router.likes.reader);
  await client.ask('SELECT', 'likes');
  await client.ask('SET', 'lasting', 'v');
  t.matchStrict(await client.ask('INFO', 'keyspace'), /\ndb2:keys=1,expires=0,avg_ttl=0\r\n/);
  stopWallClock(t);
  await client.ask('SET', 'short', 'v', 'EX', '100');
  t.matchStrict(await client.ask('INFO', 'keyspace'), /\ndb2:keys=2,expires=1,avg_ttl=100000\r\n/);
  t.equal(router.likes.status().keys, 2);
});

t.test('every replica of a raft keyspace takes writes, and is a master to clients', async (t) => {
  const { client, expect, router } = await openRespSession(t);
  router.defaultKeyspace.leading = false;
  t.matchStrict(await client.ask('INFO', 'replication'), /\nrole:master\r\nconnected_slaves:0\r\n/);
  t.matchStrict(await client.ask('HELLO', '2'), /role\r\n\$6\r\nmaster\r\n/);
  await expect([
    ['ROLE', '*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n'],
    ['SET k v', '+OK\r\n'],
  ]);
});
