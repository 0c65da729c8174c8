import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { portsBelowEphemeral } from '../cluster/ports.js';
import { CALM_LINE } from '../fixtures/calm.js';
import { exactly } from '../fixtures/patterns.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { run, Server, type Outcome } from './program.js';

t.test('users and tokens by command', async (t) => {
  const folder = testDirectory(t, { ann: 'secret of ann\n', shop: 'secret of shop\n', again: 'another secret\n' });
  const [peer, http] = await portsBelowEphemeral(2);
  const file = join(folder, 'topology.yaml');
  const replica = `replicas: [{ id: n1, peer: '127.0.0.1:${peer}', http: '127.0.0.1:${http}' }]`;
  writeFileSync(file, ['cluster: test', `dataDir: ${join(folder, 'data')}`, replica, CALM_LINE].join('\n'));
  const server = new Server([file]);
  t.teardown(() => server.kill());
  await server.ready();
  const node = { KVORUM_NODE: String(http) };
  const ann = { ...node, KVORUM_USER: 'ann', KVORUM_PASSWORD_FILE: join(folder, 'ann') };
  const kvorum = (line: string, env: Readonly<Record<string, string>> = ann): Promise<Outcome> =>
    run(line.split(' '), { env });
  const secret = (name: string): string => `--new-password-file ${join(folder, name)}`;

  t.matchStrict(await kvorum(`user create ann --role read ${secret('ann')}`, node), { exit: 6, stderr: /role admin/ });
  t.matchStrict(await kvorum(`user create ann ${secret('ann')}`, node), {
    exit: 0,
    stdout: exactly('user ann created: admin\n'),
    stderr: /from now on everything needs a user/,
  });
  t.matchStrict(await kvorum('get x', node), { exit: 2, stderr: /--user/ });
  t.matchStrict(await kvorum('get x', { ...node, KVORUM_USER: 'ann' }), { exit: 2, stderr: /there is no terminal/ });
  t.matchStrict(await kvorum('get x', { ...node, KVORUM_USER: 'ann', KVORUM_PASSWORD: 'wrong' }), {
    exit: 2,
    stderr: /password or the token is wrong/,
  });
  t.matchStrict(await kvorum('put x 1'), { exit: 0 });

  t.matchStrict(await kvorum(`user create shop --role write --prefix cart- ${secret('shop')}`), { exit: 0 });
  t.hasStrict(await kvorum('user grant shop read'), { stdout: 'shop may: write keys cart-*; read\n' });
  t.matchStrict(await kvorum('user list'), {
    stdout: /^user .*\nann +admin .*\nshop +write keys cart-\*; read +yes +0\n$/,
  });
  t.hasStrict(await kvorum('user deny shop flush'), {
    stdout: 'shop may: write keys cart-*; read; but not flushall, flushdb\n',
  });
  t.hasStrict(await kvorum('user allow shop dangerous'), { stdout: 'shop may: write keys cart-*; read\n' });
  const { stdout: token } = await kvorum('token create shop --expires 1d --label till');
  const shop = { ...node, KVORUM_TOKEN: token.trim() };
  t.matchStrict(await kvorum('put cart-1 x', shop), { exit: 0 });
  t.matchStrict(await kvorum('put other x', shop), { exit: 2, stderr: /role write for this key/ });
  t.matchStrict(await kvorum('keyspace create no', shop), { exit: 2, stderr: /role admin/ });
  const [, id = ''] = /^(\w{8}) +shop +till /m.exec((await kvorum('token list')).stdout) ?? [];
  const revoked = await kvorum(`token revoke ${token.trim()}`);
  t.hasStrict(revoked, { stdout: `token ${id} revoked\n` }, 'the token itself does as well as its id');
  t.matchStrict(await kvorum(`token revoke ${id}`), { stderr: new RegExp(`There is no token ${id}`) });
  t.matchStrict(await kvorum('get x', shop), { exit: 2 });
  t.hasStrict(await kvorum('user revoke shop read'), { stdout: 'shop may: write keys cart-*\n' });
  t.matchStrict(await kvorum('user delete ann'), { exit: 6, stderr: /No user with the role admin/ });
  t.hasStrict(await kvorum('user delete shop'), { stdout: 'user shop deleted\n' });

  const acl = join(folder, 'users.acl');
  writeFileSync(
    acl,
    '\ufeff# Saved on Windows\r\nuser default on nopass ~* +@all\r\nuser app on >pw ~x +get\r\n',
    'utf16le',
  );
  const app = { ...node, KVORUM_USER: 'app', KVORUM_PASSWORD: 'pw' };
  t.matchStrict(await kvorum(`user load ${acl} --dry-run`), {
    exit: 0,
    stdout: /nothing was changed: 1 user would be loaded/,
  });
  t.hasStrict(await kvorum('get x', app), { exit: 2 });
  t.matchStrict(await kvorum(`user load ${acl}`), {
    exit: 0,
    stdout: /app +~x resetchannels -@all \+get +yes +created/,
    stderr: /^default is skipped/,
  });
  t.hasStrict(await kvorum('get x', app), { stdout: '1\n' });
  t.matchStrict(await kvorum('user load ann:hunter2@localhost:1'), {
    exit: 2,
    stderr: /^(?!.*hunter2).*begins with redis:/,
  });

  t.matchStrict(await kvorum(`user reset-admin ${join(folder, 'data', 'n1')} --name ann ${secret('again')}`, {}), {
    exit: 0,
  });
  await server.until('stderr', /"action":"resetAdmin"/);
  t.matchStrict(await kvorum('get x'), { exit: 2 });
  const again = { ...ann, KVORUM_PASSWORD_FILE: join(folder, 'again') };
  t.hasStrict(await kvorum('get x', again), { exit: 0, stdout: '1\n' });
  t.notMatch(server.stderr + server.stdout, /secret of|another secret|kvt_/);
  t.matchStrict(await kvorum(`user reset-admin ${folder} ${secret('again')}`, {}), {
    exit: 2,
    stderr: /no data directory/,
  });
});
