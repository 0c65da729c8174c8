/** A user that is denied the flushes, and the audit lines of those who are not, at three replicas. */
import t from 'tap';
import { silentLogger } from '../../../src/base/logger.js';
import { Nodes } from '../../fixtures/nodes.js';
import { basic, PASSWORD } from '../../fixtures/users.js';

const KEYSPACES = {
  default: { engine: 'raft' },
  feed: { engine: 'semisync' },
  placed: { engine: 'raft', partitions: 2, replicationFactor: 1 },
  likes: { engine: 'lww', conflicts: 'merge' },
};
const LIBRARY = "#!lua name=lib\nredis.register_function('wipe', function() return redis.call('FLUSHALL') end)";
const SCRIPT = ['EVAL', "return redis.call('FLUSHDB')", '0'];
const REFUSED_IN_SCRIPT =
  /^-ERR ACL failure in script: User (app|ops) has no permissions to run the 'flush(db|all)' command/;

t.test('flushes', async (t) => {
  const lines: Record<string, unknown>[] = [];
  const nodes = await Nodes.create(t, { keyspaces: KEYSPACES });
  const warn = (event: string, fields = {}): void =>
    void (event === 'audit' && 'keyspace' in fields && lines.push(fields));
  nodes.logger = { ...silentLogger, warn };
  await nodes.start('n1', 'n2', 'n3');
  const ask = (id: string, line: string | readonly string[]): Promise<string> =>
    nodes.client(id).ask(...(typeof line === 'string' ? line.split(' ') : line));
  const http = async (user: string | null, method: string, path: string, body?: object): Promise<number> => {
    const headers = { ...(user !== null && basic(user)), ...(body && { 'content-type': 'application/json' }) };
    const url = `http://${nodes.node('n2').endpoints.http?.replace('http://', '')}${path}`;
    const response = await fetch(url, { method, headers, ...(body && { body: JSON.stringify(body) }) });
    await response.arrayBuffer();
    return response.status;
  };
  /** A follower of a semisync keyspace refuses writes, and forwards those of the others. */
  const writerOf = (keyspace: string): string =>
    keyspace === 'feed' ? (nodes.node('n1').router.keyspace('feed')?.leader()?.id ?? 'n1') : 'n2';
  const audited = (): string[] =>
    lines.splice(0).map(({ action, keyspace, result, user }) => [user, action, keyspace, result].map(String).join(' '));

  await t.test('each flush is audited once, also without users', async (t) => {
    await ask('n1', ['FUNCTION', 'LOAD', LIBRARY]);
    for (const keyspace of Object.keys(KEYSPACES)) {
      const id = writerOf(keyspace);
      await ask(id, `SELECT ${keyspace}`);
      await ask(id, 'SET k v');
      await ask(id, 'FLUSHDB');
      const [{ from, revision } = {}] = lines;
      t.matchStrict([String(from), String(revision)], [/^127\.0\.0\.1:\d+$/, /^[1-9]/], keyspace);
      await nodes.pipeline(id, ['FLUSHDB', 'NOW'], ['EVAL', 'return 1', '0'], ['MULTI'], ['FLUSHDB'], ['EXEC']);
      const scripted = [await ask(id, SCRIPT), await ask(id, 'FCALL wipe 0')];
      const scriptsFlush = keyspace !== 'placed';
      for (const reply of scripted) t.matchStrict(reply, scriptsFlush ? /^\+OK/ : /^-ERR .* is about all partitions/);
      t.equal(await http(null, 'DELETE', `/keyspaces/${keyspace}/range?prefix=a%0A%22%C2%9B`), 200);
      t.strictSame(lines.at(-1)?.['details'], { prefix: 'a\n"\ufffd', deleted: 0 });
      t.ok(
        lines.every((line) => line['keyspace'] !== keyspace || Number(line['revision']) > 0),
        'each line of the written keyspace has a revision',
      );
      // The function's FLUSHALL goes on to the other keyspaces. Only the leader of `feed` can write that one.
      const others = Object.keys(KEYSPACES).filter(
        (name) => scriptsFlush && name !== keyspace && (name !== 'feed' || id === writerOf(name)),
      );
      const own = ['flushdb', 'flushdb', ...(scriptsFlush ? ['flushdb', 'flushall'] : [])].map(
        (action) => `${action} ${keyspace}`,
      );
      t.strictSame(
        audited(),
        [...own, ...others.map((name) => `flushall ${name}`), `deleteRange ${keyspace}`].map(
          (line) => `null ${line} ok`,
        ),
      );
    }
    await ask(writerOf('feed'), 'FLUSHALL');
    t.strictSame(
      audited().sort(),
      Object.keys(KEYSPACES)
        .map((name) => `null flushall ${name} ok`)
        .sort(),
    );
  });

  const setUser = (name: string, rules: string): Promise<string> =>
    ask('n3', ['ACL', 'SETUSER', name, 'on', `>${PASSWORD}`, ...rules.split(' ')]);
  await setUser('root', '~* +@all');
  await ask('n3', ['AUTH', 'root', PASSWORD]);
  t.matchStrict(await setUser('root', '-flushdb'), /^-ERR No user with the role admin/);
  for (const [name, role, denied] of [
    ['app', 'write', 'dangerous'],
    ['ops', 'admin', 'flush'],
  ]) {
    t.equal(await http('root', 'POST', '/admin/users', { name, role, password: PASSWORD }), 201);
    t.equal(await http('root', 'PUT', `/admin/users/${name}/denied/${denied}`), 200);
  }

  for (const user of ['app', 'ops']) {
    await t.test(`${user} cannot empty a keyspace`, async (t) => {
      for (const keyspace of Object.keys(KEYSPACES)) {
        const client = writerOf(keyspace);
        await nodes.pipeline(client, ['AUTH', user, PASSWORD], ['SELECT', keyspace], ['SET', 'k', 'v']);
        const attempts = [['FLUSHDB'], ['FLUSHALL'], SCRIPT, ['FCALL', 'wipe', '0'], ['MULTI'], ['FLUSHDB'], ['EXEC']];
        const refusals = [
          /^-NOPERM/,
          /^-NOPERM/,
          REFUSED_IN_SCRIPT,
          REFUSED_IN_SCRIPT,
          /^\+OK/,
          /^-NOPERM/,
          /^-EXECABORT/,
        ];
        t.matchStrict(await nodes.pipeline(client, ...attempts), refusals, keyspace);
        for (const range of ['all=true', 'start=%00', 'end=%FF', 'start=a&end=z'])
          t.equal(await http(user, 'DELETE', `/keyspaces/${keyspace}/range?${range}`), 403, range);
        t.equal(await http(user, 'DELETE', `/admin/keyspaces/${keyspace}`), 403);
        t.equal(await ask(client, 'GET k'), '$1\r\nv\r\n');
      }
      t.strictSame(audited(), []);
      for (const line of [`ACL SETUSER ${user} +@all`, 'ACL DELUSER root', 'CONFIG SET maxmemory 1'])
        t.matchStrict(await ask('n2', line), /^-NOPERM/, line);
      t.equal(await http(user, 'DELETE', `/admin/users/${user}/denied/flush`), 403);
      t.equal(await http(user, 'DELETE', '/range?prefix=k'), 200);
      t.equal(await http(user, 'DELETE', '/range?start=k1&end=k9'), 200);
      t.strictSame(audited(), [`${user} deleteRange default ok`, `${user} deleteRange default ok`]);
      const status = user === 'app' ? 403 : 200;
      t.equal(await http(user, 'POST', '/commands', { command: ['SORT', 'l'] }), status);
      t.equal(await http(user, 'GET', '/metrics'), status);
      t.matchStrict(await ask('n2', 'CLIENT LIST'), user === 'app' ? /^-NOPERM/ : /^\$/);
    });
  }

  await t.test('a rule takes away only its command', async (t) => {
    t.equal(await setUser('cautious', '~* +@all -del -flushdb'), '+OK\r\n');
    const statuses = async (): Promise<number[]> => [
      await http('cautious', 'GET', '/kv/none'),
      await http('cautious', 'DELETE', '/kv/none'),
      await http('cautious', 'GET', '/admin/users'),
    ];
    t.strictSame(await statuses(), [404, 403, 403]);
    t.matchStrict(await nodes.pipeline('n2', ['AUTH', 'cautious', PASSWORD], ['CONFIG', 'SET', 'hz', '10']), [
      /^\+OK/,
      /^\+OK/,
    ]);
    t.equal(await http('root', 'POST', '/admin/users/cautious/grants', { role: 'write', prefix: 'no' }), 200);
    t.strictSame(await statuses(), [404, 404, 403]);
    const denial = (method: string): Promise<number> => http('root', method, '/admin/users/cautious/denied/flushdb');
    t.strictSame([await denial('DELETE'), await denial('PUT'), await denial('DELETE')], [400, 200, 200]);
    t.matchStrict(await ask('n2', 'FLUSHDB'), /^-NOPERM/, 'a lifted denial gives nothing that the rules lack');
    t.equal(await setUser('cautious', '+flushdb|http'), '+OK\r\n');
    t.matchStrict(
      await ask('n2', 'FLUSHDB http'),
      /^-ERR syntax error/,
      'the argument that stands for HTTP flushes nothing',
    );
  });

  await t.test('a denial outlasts other changes and a restart, until it is lifted', async (t) => {
    t.equal(await http('root', 'POST', '/admin/users/app/grants', { role: 'admin' }), 200);
    t.equal(await http('root', 'PUT', '/admin/users/app/password', { password: PASSWORD }), 200);
    t.equal(await http('root', 'PUT', '/admin/users/app/denied/get'), 400);
    await nodes.stop('n2');
    await nodes.start('n2');
    await ask('n2', ['AUTH', 'app', PASSWORD]);
    t.matchStrict(await ask('n2', 'FLUSHDB'), /^-NOPERM/);
    t.equal(await http('root', 'DELETE', '/admin/users/app/denied/flushdb'), 200);
    t.matchStrict(await nodes.pipeline('n2', ['FLUSHDB'], ['FLUSHALL']), [/^\+OK/, /^-NOPERM/]);
    t.strictSame(audited(), ['app flushdb default ok']);
  });
});
