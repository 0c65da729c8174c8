import t from 'tap';
import { containing } from '../../../../fixtures/patterns.js';
import { openRespSession, stopMonotonicClock } from '../../../../fixtures/resp-session.js';
import { RawClient } from '../../../../fixtures/resp-wire.js';

t.test('CONFIG SET takes all of its settings or none', async (t) => {
  const { expect } = await openRespSession(t);
  await expect([
    ['CONFIG SET hz 20 slowlog-max-len 5', '+OK\r\n'],
    ['CONFIG GET hz slowlog-max-len', '*4\r\n$2\r\nhz\r\n$2\r\n20\r\n$15\r\nslowlog-max-len\r\n$1\r\n5\r\n'],
    ['CONFIG SET hz 30 databases 1', /^-ERR CONFIG SET failed \(possibly related to argument 'databases'\)/],
    ['CONFIG SET hz 30 slowlog-max-len x', /couldn't be parsed into an integer/],
    ['CONFIG GET hz', '*2\r\n$2\r\nhz\r\n$2\r\n20\r\n'],
    ["CONFIG SET save '' APPENDONLY yes maxmemory-policy noeviction", '+OK\r\n'],
    ['CONFIG SET appendonly no', /^-ERR CONFIG SET failed/],
    ['CONFIG REWRITE', '-ERR The server is running without a config file\r\n'],
  ]);
});

t.test('CONFIG SET maxmemory refuses writes that need memory, and those of a transaction', async (t) => {
  const { expect } = await openRespSession(t);
  const full = "-OOM command not allowed when used memory > 'maxmemory'.\r\n";
  await expect([
    ['SET a 1', '+OK\r\n'],
    ['MULTI', '+OK\r\n'],
    ['SET a 2', '+QUEUED\r\n'],
    ['CONFIG SET maxmemory 1', '+QUEUED\r\n'],
    ['EXEC', '*2\r\n+OK\r\n+OK\r\n'],
    ['SET a 3', full],
    ['INCR a', full],
    ['XGROUP CREATE s g 0 MKSTREAM', full],
    ['XGROUP DESTROY s g', /requires the key to exist/],
    ['GET a', '$1\r\n2\r\n'],
    ['MULTI', '+OK\r\n'],
    ['SET a 3', full],
    ['EXEC', /^-EXECABORT /],
    ['DEL a', ':1\r\n'],
    ['CONFIG SET maxmemory 100gb', '+OK\r\n'],
    ['SET a 3', '+OK\r\n'],
    ['CONFIG SET maxmemory 5%', /argument must be a memory value/],
  ]);
});

t.test('a transaction fails whole where memory has become scarce since it was queued', async (t) => {
  const { client, expect, server } = await openRespSession(t);
  const other = await RawClient.open(server.address.port);
  await client.ask('MULTI');
  await client.ask('SET', 'a', '1');
  await other.ask('CONFIG', 'SET', 'maxmemory', '1');
  await expect([
    ['EXEC', /^-EXECABORT Transaction discarded because of: OOM command not allowed/],
    ['GET a', '$-1\r\n'],
  ]);
  other.close();
});

t.test('OBJECT IDLETIME and DEBUG OBJECT describe a key', async (t) => {
  stopMonotonicClock(t);
  const { expect } = await openRespSession(t);
  await expect([
    ['SET a 1', '+OK\r\n'],
    ['APPEND a 2', ':2\r\n'],
    ['OBJECT IDLETIME a', ':0\r\n'],
    ['OBJECT ENCODING a', '$3\r\nraw\r\n'],
    ['DEBUG OBJECT a', /^\+Value at:0x0+1 refcount:1 encoding:raw serializedlength:2 lru:\d+ lru_seconds_idle:0\r\n$/],
    ['DEBUG OBJECT none', '-ERR no such key\r\n'],
  ]);
});

t.test('SLOWLOG has what took longer than its threshold', async (t) => {
  const { client, expect, router, server } = await openRespSession(t);
  await client.ask('CONFIG', 'SET', 'slowlog-log-slower-than', '1000000');
  await client.ask('CLIENT', 'SETNAME', 'me');
  await client.ask('GET', 'a');
  t.equal(await client.ask('SLOWLOG', 'LEN'), ':0\r\n');
  await client.ask('CONFIG', 'SET', 'slowlog-log-slower-than', '0');
  await client.ask('SLOWLOG', 'RESET');
  // Answered later, one of them in the buffer of the other.
  router.defaultKeyspace.held = true;
  client.send(`SET a b\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$200\r\n${'v'.repeat(200)}\r\n`);
  const other = await RawClient.open(server.address.port);
  await other.ask('AUTH', 'default', 'secret');
  other.close();
  client.send(`*40\r\n$4\r\nMGET\r\n${'$1\r\nk\r\n'.repeat(39)}`);
  router.defaultKeyspace.held = false;
  router.turn();
  await client.replies(3);
  const log = await client.ask('SLOWLOG', 'GET', '4');
  t.matchStrict(log, /\*3\r\n\$3\r\nSET\r\n\$1\r\na\r\n\$1\r\nb\r\n\$\d+\r\n127.0.0.1:\d+\r\n\$2\r\nme\r\n/);
  t.matchStrict(log, /\$1\r\nk\r\n\$147\r\nv{128}\.\.\. \(72 more bytes\)\r\n/);
  t.matchStrict(log, /\*32\r\n\$4\r\nMGET\r\n(\$1\r\nk\r\n){30}\$\d+\r\n\.\.\. \(9 more arguments\)/);
  t.matchStrict(log, /\*3\r\n\$4\r\nAUTH\r\n\$10\r\n\(redacted\)\r\n\$10\r\n\(redacted\)/);
  await client.ask('CONFIG', 'SET', 'slowlog-max-len', '2');
  await expect([
    ['PING', '+PONG\r\n'],
    ['SLOWLOG LEN', ':2\r\n'],
    ['SLOWLOG GET -1', /^\*2\r\n\*6\r\n/],
    ['SLOWLOG GET -2', '-ERR count should be greater than or equal to -1\r\n'],
  ]);
});

t.test('LATENCY has what took longer than its threshold, and DEBUG SLEEP stops nobody else', async (t) => {
  const { client, expect, server } = await openRespSession(t);
  await expect([
    ['LATENCY DOCTOR', /is disabled/],
    ['CONFIG SET latency-monitor-threshold 20', '+OK\r\n'],
  ]);
  client.send('DEBUG SLEEP 0.05\r\nPING\r\n');
  const other = await RawClient.open(server.address.port);
  t.matchStrict(await other.ask('CLIENT', 'LIST'), / flags=b /);
  other.close();
  t.strictSame(await client.replies(2), ['+OK\r\n', '+PONG\r\n']);
  await expect([
    ['LATENCY LATEST', /^\*1\r\n\*4\r\n\$7\r\ncommand\r\n:\d+\r\n:\d+\r\n:\d+\r\n/],
    ['LATENCY HISTORY command', /^\*1\r\n\*2\r\n:\d+\r\n:\d+\r\n/],
    ['LATENCY DOCTOR', /command: last \d+ ms/],
    [
      'LATENCY GRAPH command',
      /^\$\d+\r\ncommand - high \d+ ms, low \d+ ms \(all time high \d+ ms\)\n-{80}\n \n \n \n_\n \n\d\n/,
    ],
    ['LATENCY GRAPH nothing', "-ERR No samples available for event 'nothing'\r\n"],
    ['LATENCY RESET command nothing', ':1\r\n'],
    ['LATENCY LATEST', '*0\r\n'],
    ['DEBUG RELOAD', '+OK\r\n'],
    ['DEBUG ERROR ERR', '-ERR\r\n'],
    ['DEBUG SEGFAULT', /^-ERR unknown subcommand/],
    ['SHUTDOWN', /^-ERR SHUTDOWN is not offered: /],
  ]);
});

t.test('INFO and LATENCY HISTOGRAM count commands by name and outcome, and errors by code', async (t) => {
  const { client, expect } = await openRespSession(t);
  await client.ask('CONFIG', 'RESETSTAT');
  for (const words of [['SET', 'a', 'b'], ['SET', 'a', 'c'], ['INCR', 'a'], ['GET'], ['NOSUCH'], ['CLIENT', 'ID']]) {
    await client.ask(...words);
  }
  const calls = (name: string, calls: number, refused: number, failed: number): RegExp =>
    new RegExp(
      `cmdstat_${name}:calls=${calls},usec=\\d+,usec_per_call=[\\d.]+,rejected_calls=${refused},failed_calls=${failed}\r\n`,
    );
  await expect([
    ['INFO commandstats', calls('set', 2, 0, 0)],
    ['INFO commandstats', calls('incr', 1, 0, 1)],
    ['INFO commandstats', calls('get', 0, 1, 0)],
    ['INFO commandstats', calls('client\\|id', 1, 0, 0)],
    ['INFO errorstats', /# Errorstats\r\nerrorstat_ERR:count=3\r\n/],
    ['INFO latencystats', /latency_percentiles_usec_set:p50=[\d.]+,p99=[\d.]+,p99.9=[\d.]+\r\n/],
    [
      'LATENCY HISTOGRAM set get',
      /^\*2\r\n\$3\r\nset\r\n\*4\r\n\$5\r\ncalls\r\n:2\r\n\$14\r\nhistogram_usec\r\n(?:.*\r\n)*:2\r\n$/,
    ],
    ['LATENCY HISTOGRAM client', /^\*2\r\n\$9\r\nclient\|id\r\n/],
    ['LATENCY HISTOGRAM nosuch', '*0\r\n'],
  ]);
  t.notMatch(await client.ask('INFO'), 'cmdstat_', 'only when it is asked for');
});

t.test('MONITOR shows what all clients send, without passwords', async (t) => {
  const { client, server } = await openRespSession(t);
  const monitor = await RawClient.open(server.address.port);
  t.equal(await monitor.ask('MONITOR'), '+OK\r\n');
  t.matchStrict(await client.ask('CLIENT', 'LIST'), / flags=O .* cmd=monitor /);
  await client.ask('SELECT', '1');
  await client.ask('set', 'a"\n\x01\xff', '\\');
  await client.ask('NOSUCH');
  await client.ask('CONFIG', 'GET', 'save');
  await client.ask('HELLO', '2', 'AUTH', 'default', 'secret');
  const lines = await monitor.replies(3);
  t.matchStrict(lines[0], /^\+\d{10}\.\d{6} \[1 127\.0\.0\.1:\d+\] "SELECT" "1"\r\n$/);
  t.matchStrict(lines[1], containing(String.raw`"set" "a\"\n\x01\xff" "\\"`));
  t.matchStrict(lines[2], containing('"HELLO" "2" "AUTH" "(redacted)" "(redacted)"'));
  t.equal(await monitor.ask('RESET'), '+RESET\r\n');
  await client.ask('PING');
  t.equal(await monitor.ask('PING'), '+PONG\r\n');
  monitor.close();
});

t.test('MEMORY estimates what a key takes', async (t) => {
  const { expect } = await openRespSession(t);
  await expect([
    ['SET key value', '+OK\r\n'],
    ['MEMORY USAGE key', ':33\r\n'],
    ['MEMORY USAGE key SAMPLES 5', ':33\r\n'],
    ['MEMORY USAGE nokey', '$-1\r\n'],
    ['MEMORY USAGE key SAMPLES', '-ERR syntax error\r\n'],
    ['MEMORY USAGE', "-ERR wrong number of arguments for 'memory|usage' command\r\n"],
    ['MEMORY STATS', /keys.count\r\n:1\r\n/],
    ['MEMORY DOCTOR', /with 1 keys/],
    ['COMMAND GETKEYS MEMORY USAGE key', '*1\r\n$3\r\nkey\r\n'],
  ]);
});
