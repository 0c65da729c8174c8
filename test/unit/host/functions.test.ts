import { Redis } from 'ioredis';
import t from 'tap';
import { LIMITS } from '../../../src/base/limits.js';
import { connect, type KvorumClient } from '../../../src/client/client.js';
import { IDS, Nodes } from '../../fixtures/nodes.js';
import { exactly } from '../../fixtures/patterns.js';
import { RawClient } from '../../fixtures/resp-wire.js';
import { until } from '../../fixtures/until.js';

const OK = '+OK\r\n';
const NOT_FOUND = '-ERR Function not found\r\n';

/** A library with a function that increments a key and one that reads it. Both also return `version`. */
function library(version: number, name = 'lib', padding = 0): string {
  return `#!lua name=${name}
    redis.register_function('${name}_add', function(keys) return ${version} * 1000 + redis.call('INCR', keys[1]) end)
    redis.register_function{function_name='${name}_get', flags={'no-writes'},
      callback=function(keys) return ${version} * 1000 + (redis.call('GET', keys[1]) or 0) end}
    --${'-'.repeat(padding)}`;
}

const nodes = await Nodes.create(t, {
  keyspaces: {
    default: { engine: 'raft' },
    feed: { engine: 'semisync', leader: 'n1', writeQuorum: 0, allowAsync: true },
    placed: { engine: 'raft', partitions: 4, replicationFactor: 1 },
    likes: { engine: 'lww' },
  },
  limits: { valueBytes: 1024 },
});
await nodes.start(...IDS);

function ask(id: string, line: string, ...more: readonly string[]): Promise<string> {
  return nodes.client(id).ask(...line.split(' '), ...more);
}

async function selectAll(keyspace: string): Promise<void> {
  for (const id of IDS) await ask(id, `SELECT ${keyspace}`);
}

function httpClient(login = {}): KvorumClient {
  return connect({ nodes: [nodes.node('n2').endpoints.http ?? ''], ...login });
}

t.test('every replica runs the new code as soon as a load, a replacement or a deletion is answered', async (t) => {
  for (let round = 1; round <= 6; round++) {
    const [loader = '', other = '', third = ''] = IDS.map((_, at) => IDS[(round + at) % IDS.length]);
    t.equal(await ask(loader, 'FUNCTION LOAD REPLACE', library(round, 'lib', (round % 2) * 300_000)), '$3\r\nlib\r\n');
    t.equal(await ask(third, 'FCALL_RO lib_get 1 k'), `:${round * 1001 - 1}\r\n`);
    t.equal(await ask(other, 'FCALL lib_add 1 k'), `:${round * 1001}\r\n`);
  }
  t.matchStrict(await ask('n2', 'INFO memory'), /number_of_functions:2\r\nnumber_of_libraries:1\r\n/);
  t.equal(await ask('n1', 'FUNCTION DELETE lib'), OK);
  for (const id of IDS) t.equal(await ask(id, 'FCALL_RO lib_get 1 k'), NOT_FOUND);
});

t.test('concurrent loads at all replicas are all stored, and only one of those that collide', async (t) => {
  const clients = await Promise.all(
    [...IDS, ...IDS, ...IDS].map((id) => RawClient.open(Number(nodes.node(id).endpoints.redis?.split(':')[1]))),
  );
  t.teardown(() => clients.forEach((client) => client.close()));
  await Promise.all(clients.map((client, at) => client.ask('FUNCTION', 'LOAD', library(at, `own${at}`))));
  const replies = await Promise.all(clients.map((client, at) => client.ask('FUNCTION', 'LOAD', library(at))));
  t.equal(replies.filter((reply) => reply === "-ERR Library 'lib' already exists\r\n").length, clients.length - 1);
  t.equal((await httpClient().functionLibraries()).length, clients.length + 1);
  t.equal(await ask('n3', 'FUNCTION FLUSH'), OK);
});

t.test('calls reach the partitions of other replicas, also when they do not carry their library', async (t) => {
  await ask('n1', 'FUNCTION LOAD', library(1, 'lib', 300_000));
  await until('all have it', () => IDS.every((id) => nodes.node(id).router.system?.functions.isEverywhere()));
  await selectAll('placed');
  for (const key of ['{a}', '{b}', '{c}', '{d}']) {
    for (const [at, id] of IDS.entries()) {
      const call = ['FCALL', 'lib_add', '1', key];
      const replies = await nodes.pipeline(
        id,
        call,
        ['MULTI'],
        call,
        call,
        ['EXEC'],
        ['FCALL_RO', 'lib_get', '1', key],
      );
      const count = 1000 + 3 * at;
      t.strictSame(
        [replies[0], ...replies.slice(4)],
        [`:${count + 1}\r\n`, `*2\r\n:${count + 2}\r\n:${count + 3}\r\n`, `:${count + 3}\r\n`],
      );
    }
  }
  await selectAll('9');
  t.equal(await ask('n2', 'FCALL_RO lib_get 1 k'), ':1000\r\n', 'a database that is not written yet');
  const first = await nodes.pipeline(
    'n3',
    ['WATCH', 'k'],
    ['MULTI'],
    ['FUNCTION', 'DELETE', 'x'],
    ['FCALL', 'lib_add', '1', 'k'],
    ['EXEC'],
  );
  t.equal(first.at(-1), '*2\r\n-ERR Library not found\r\n:1001\r\n');
  await selectAll('likes');
  t.matchStrict(await ask('n1', 'FCALL lib_add 1 k'), /^-ERR unsupported_by_engine .*A function reads and writes/);
  await selectAll('default');
});

t.test('a transaction changes libraries in order, unless it is discarded or a watched key has changed', async (t) => {
  const call = ['FCALL', 'lib_add', '1', 'multi'];
  const replace = (version: number): string[] => ['FUNCTION', 'LOAD', 'REPLACE', library(version)];
  for (const id of IDS) {
    await nodes.pipeline(id, ['DEL', 'multi'], replace(1));
    const replies = await nodes.pipeline(
      id,
      call,
      ['MULTI'],
      call,
      replace(2),
      call,
      ['FUNCTION', 'FLUSH'],
      call,
      replace(3),
      ['EXEC'],
      call,
    );
    const name = '$3\r\nlib\r\n';
    t.strictSame(
      [replies[0], ...replies.slice(-2)],
      [':1001\r\n', `*6\r\n:1002\r\n${name}:2003\r\n${OK}${NOT_FOUND}${name}`, ':3004\r\n'],
    );
  }
  await nodes.pipeline('n2', ['MULTI'], replace(4), ['DISCARD'], ['MULTI'], replace(5), ['GET'], ['EXEC']);
  const watched = await nodes.pipeline('n2', ['WATCH', 'multi'], call, ['MULTI'], replace(6), ['EXEC'], call);
  t.strictSame(watched.slice(-2), ['*-1\r\n', ':3006\r\n']);
  const held = await nodes.pipeline('n2', ['WATCH', 'multi', 'absent'], ['MULTI'], replace(7), ['EXEC'], call);
  t.equal(held.at(-1), ':7007\r\n');
});

t.test('what exceeds a limit is refused, and changes nothing', async (t) => {
  const attempt = (program: string): Promise<string> =>
    ask('n2', 'FUNCTION LOAD REPLACE', `#!lua name=lib\n${program}`);
  const register = (count: number, description: string): string =>
    `for at = 1, ${count} do redis.register_function{function_name='f' .. at, callback=function() end, description=${description}} end`;
  t.matchStrict(await attempt('while true do end'), /FUNCTION LOAD timeout/);
  t.matchStrict(await attempt('local s = "x" while true do s = s .. s end'), /not enough memory/);
  t.matchStrict(await attempt('local function f() return 1 + f() end f()'), /stack overflow/);
  t.matchStrict(await attempt(register(LIMITS.functions + 1, '""')), /A cluster keeps at most/);
  t.matchStrict(await attempt(register(30, '("\\0"):rep(60000)')), /A cluster keeps at most/);
  t.matchStrict(await attempt(register(1, '("x"):rep(1e6)')), /A description has at most/);
  t.matchStrict(
    await ask('n2', 'FUNCTION LOAD', library(1, 'large', LIMITS.libraryBytes - 500)),
    /A cluster keeps at most/,
  );
  t.matchStrict(await ask('n2', 'FUNCTION LOAD', library(1, 'n'.repeat(1001))), /name has at most/);
  t.equal(await ask('n3', 'FCALL_RO lib_get 1 none'), ':7000\r\n');
});

t.test('a replica that was down runs no replaced code, and libraries outlast a checkpoint and a restart', async (t) => {
  const leader = nodes.node('n1').router.system?.group.leader()?.id ?? '';
  await nodes.stop(leader);
  const others = IDS.filter((id) => id !== leader);
  const hasLeaders = (id: string): boolean => {
    const { defaultKeyspace, system } = nodes.node(id).router;
    return [defaultKeyspace, system?.group].every((group) => others.some((other) => other === group?.leader()?.id));
  };
  await until('new leaders', () => others.every(hasLeaders));
  t.equal(await ask(others[0] ?? '', 'FUNCTION LOAD REPLACE', library(8, 'lib', 300_000)), '$3\r\nlib\r\n');
  t.equal(await ask(others[1] ?? '', 'FCALL lib_add 1 restart'), ':8001\r\n');
  await nodes.launch(leader);
  t.equal(await ask(leader, 'FCALL_RO lib_get 1 restart'), ':8001\r\n');
  for (const id of IDS) await nodes.node(id).replica.system?.member.checkpointNow();
  await nodes.stop(...IDS);
  await nodes.start(...IDS);
  for (const [at, id] of IDS.entries()) t.equal(await ask(id, 'FCALL lib_add 1 restart'), `:${8002 + at}\r\n`);
});

t.test('the client lists and loads libraries over HTTP', async (t) => {
  const code = Buffer.from(`${library(9, 'http')}\xff`, 'latin1');
  t.equal(await httpClient().loadFunctionLibrary(code), 'http');
  t.strictSame((await httpClient().functionLibraries())[0], { name: 'http', code });
  const broken = httpClient().loadFunctionLibraries([
    Buffer.from(library(1, 'http')),
    Buffer.from('#!lua name=x\nx x'),
  ]);
  await t.rejects(broken, { code: exactly('bad_request'), message: /Error compiling function/ });
  t.equal(await ask('n3', 'FCALL_RO http_get 1 none'), ':9000\r\n');
});

t.test('only a grant for all keyspaces covers libraries, and a call needs the rights of a script', async (t) => {
  const password = 'a long password';
  await httpClient().createUser({ name: 'root', password });
  const grants = {
    writer: { role: 'write' },
    reader: { role: 'read' },
    tenant: { role: 'write', keyspace: 'default' },
    part: { role: 'write', prefix: 'k' },
  } as const;
  const root = httpClient({ user: 'root', password });
  const publishing =
    "#!lua name=pub\nredis.register_function('pub', function() return redis.call('PUBLISH', 'c', 'x') end)";
  await root.loadFunctionLibrary(Buffer.from(publishing));
  const requests = {
    list: ['FUNCTION', 'LIST'],
    code: ['FUNCTION', 'LIST', 'WITHCODE'],
    dump: ['FUNCTION', 'DUMP'],
    read: ['FCALL_RO', 'lib_get', '1', 'k'],
    call: ['FCALL', 'lib_add', '1', 'k'],
    publish: ['FCALL', 'pub', '0'],
    load: ['FUNCTION', 'LOAD', library(1, 'more')],
    delete: ['FUNCTION', 'DELETE', 'http'],
  };
  const permitted: Record<string, string> = {};
  for (const user of ['part', 'tenant', 'reader', 'writer'] as const) {
    await root.createUser({ name: user, password, ...grants[user] });
    await ask('n1', `AUTH ${user}`, password);
    const replies = await nodes.pipeline('n1', ...Object.values(requests));
    const names = Object.keys(requests).filter((_, at) => !/^-NOPERM|ACL failure/.test(replies[at] ?? ''));
    const client = httpClient({ user, password });
    const [get, post] = await Promise.allSettled([client.functionLibraries(), client.loadFunctionLibraries([])]);
    permitted[user] = [...names, `GET ${get.status}`, `POST ${post.status}`].join(' ');
    if (user === 'writer') continue;
    t.matchStrict(await nodes.pipeline('n1', ['MULTI'], ['FUNCTION', 'FLUSH'], ['EXEC']), [
      exactly(OK),
      /^-NOPERM/,
      /^-EXECABORT/,
    ]);
  }
  t.strictSame(permitted, {
    part: 'list GET rejected POST rejected',
    tenant: 'list read call GET rejected POST rejected',
    reader: 'list code dump read GET fulfilled POST rejected',
    writer: 'list code dump read call publish load delete GET fulfilled POST fulfilled',
  });
  const redis = new Redis(`redis://writer:${encodeURIComponent(password)}@${nodes.node('n3').endpoints.redis}`);
  t.teardown(() => redis.disconnect());
  t.equal(await redis.fcall('more_add', 1, 'ioredis'), 1001);
});

t.test('without a quorum of the system group, known functions run where a keyspace still takes writes', async (t) => {
  // A replica that stops hands over its leaderships, so the restarts above may have moved this one.
  const feed = nodes.node('n1').router.keyspaces.find(({ name }) => name === 'feed');
  const leader = await until('a leader of feed', () => feed?.leader());
  if (!leader.isSelf) await feed?.admin?.semisync?.promote(false);
  await ask('n1', 'SELECT feed');
  await nodes.stop('n2', 'n3');
  await until('n1 has no leader', () => nodes.node('n1').router.system?.group.leader() === null);
  t.equal(await ask('n1', 'FCALL lib_add 1 k'), ':8001\r\n');
  t.matchStrict(await ask('n1', 'FCALL other 0'), /^-CLUSTERDOWN /);
});
