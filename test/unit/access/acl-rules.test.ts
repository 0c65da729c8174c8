/** The rules that Kvorum adds to those of Redis, and those on users with roles. test/conformance/acl-rules.test.ts has the others. */
import { createHash } from 'node:crypto';
import t from 'tap';
import { parseAclLines } from '../../../src/access/acl-file.js';
import { applyRules, describeAccount, newAccount, type Account } from '../../../src/access/acl-rules.js';
import type { Grant } from '../../../src/access/grants.js';
import { entitlementOf } from '../../../src/access/principal.js';
import { PasswordHasher } from '../../../src/access/secrets.js';
import { passwordsOf, type User } from '../../../src/access/users.js';
import { reliesOnLogins } from '../../../src/config/check-exposure.js';
import { loadTopology } from '../../../src/config/load.js';
import { checkedUsers, savedUser } from '../../../src/transfer/backup/format/access.js';
import { accessWith, PASSWORD, tokenOf, userWith } from '../../fixtures/users.js';

const hasher = new PasswordHasher(true);
const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

function accountWith(grants: readonly Grant[], fields: Partial<User> = {}): Account {
  const { created: _created, ...user } = userWith('al', ...grants);
  return { user: { ...user, ...fields }, tokens: [] };
}

async function after(account: Account, ...lines: readonly string[]): Promise<Account> {
  let edited = account;
  for (const line of lines) edited = await applyRules(edited, line.split(' '), hasher);
  return edited;
}

/** The calls that are allowed, of those given as `keyspace command key`. */
function allowed({ user }: Account, ...calls: readonly string[]): readonly string[] {
  return calls.filter((call) => {
    const [keyspace = '', name = '', ...keys] = call.split(' ');
    return entitlementOf(user).rights.denialOf(keyspace, { name, keys, needs: [0] }) === null;
  });
}

t.test('a selector may name keyspaces, which limit only the commands on data', async (t) => {
  const account = await after(newAccount('al'), '~a* keyspace=default,carts +@all -@admin (~b* keyspace=other +get)');
  const yes = ['default get a', 'default.3 get a', 'carts eval a', 'other get b', 'other ping', 'other function|list'];
  t.strictSame(
    allowed(account, ...yes, 'other get a', 'carts get b', 'other eval', 'other flushall', 'other watch a'),
    yes,
  );
  t.strictSame(allowed(await after(account, 'allkeyspaces'), 'other get a'), ['other get a']);
  t.matchStrict(
    describeAccount(account),
    / keyspace=default,carts \+@all -@admin \(~b\* resetchannels keyspace=other -@all \+get\)$/,
  );
  for (const rule of ['keyspace=', 'keyspace=a,,b', 'db=0', 'resetdbs'])
    await t.rejects(after(account, rule), /^Error in ACL SETUSER modifier/, rule);
});

t.test('a rule that takes a right away reaches all roles, and one that gives a right only the first', async (t) => {
  const account = accountWith([
    { role: 'write', keyspace: 'a' },
    { role: 'write', keyspace: 'b' },
  ]);
  const calls = ['a flushdb', 'b flushdb', 'b get k', 'c get k'];
  t.strictSame(allowed(await after(account, '-flushdb'), ...calls), ['b get k']);
  t.strictSame(allowed(await after(account, '-flushdb', '+flushdb'), ...calls), ['a flushdb', 'b get k']);
  t.strictSame((await after(account, 'off', 'on')).user, account.user, 'the rules about logins keep the grants');
});

t.test('a denial outlasts other rules, and a rule that lifts it gives nothing else', async (t) => {
  const account = accountWith([{ role: 'admin' }], { denied: ['flushall', 'keys'] });
  const calls = ['a flushall', 'a keys', 'a acl|setuser'];
  t.strictSame((await after(account, '-del')).user.denied, ['flushall', 'keys']);
  t.strictSame(allowed(await after(account, '-del'), ...calls), []);
  t.strictSame(allowed(await after(account, '+flushall'), ...calls), ['a flushall']);
  t.strictSame((await after(account, '+flushall')).user.denied, ['keys']);
  t.strictSame((await after(account, '(~a* +@all -@dangerous)')).user.denied, ['flushall', 'keys']);
  t.strictSame(allowed(await after(account, '+flushall', '+keys'), ...calls), ['a flushall', 'a keys']);
  t.strictSame(allowed(await after(account, '+@all'), ...calls), calls);
});

t.test('only reset takes the role backup away', async (t) => {
  const archiver = accountWith([{ role: 'backup' }]);
  t.strictSame((await after(archiver, 'off')).user.grants, [{ role: 'backup' }]);
  await t.rejects(after(archiver, '-@all'), /has the role backup/);
  t.equal(entitlementOf((await after(archiver, 'reset ~* &* +@all')).user).backsUp, false);
  t.strictSame(savedUser(archiver.user).grants, [], 'a release that lacks the role restores no right');
  t.strictSame(checkedUsers([savedUser(archiver.user)], []).users, [archiver.user]);
});

t.test('a backup holds users of any name', async (t) => {
  for (const name of ['app:worker', 'a b', 'müller']) {
    const saved = { users: [newAccount(name).user], tokens: [tokenOf(name).token] };
    t.strictSame(checkedUsers(saved.users.map(savedUser), saved.tokens), saved);
  }
});

t.test('passwords and tokens are one list of secrets', async (t) => {
  const { text, token } = tokenOf('al');
  const account = await after({ ...accountWith([{ role: 'read' }]), tokens: [token] }, `>second #${sha256('third')}`);
  const logins = async ({ tokens, user }: Account): Promise<readonly string[]> => {
    const access = accessWith({ users: [{ ...user, created: 1 }], tokens });
    const secrets = [PASSWORD, 'second', 'third', text, sha256('third')];
    const found: string[] = [];
    for (const [at, secret] of secrets.entries())
      if ((await access.byPassword('al', secret, `10.0.0.${at}`)) !== null) found.push(secret);
    return found;
  };
  t.strictSame(await logins(account), [PASSWORD, 'second', 'third', text]);
  t.strictSame(await logins(await after(account, `!${sha256('second')} <third`)), [PASSWORD, text]);
  t.strictSame((await after(account, `<${text}`)).tokens, []);
  for (const rule of ['resetpass', 'reset', 'nopass']) {
    const { tokens, user } = await after(account, rule);
    t.strictSame([passwordsOf(user), tokens], [[], []], rule);
  }
  const line = describeAccount(account);
  t.equal(line.match(/#[0-9a-f]{64}/g)?.length, 4);
  for (const secret of ['second', 'third', PASSWORD, text])
    t.notOk(`${line} ${JSON.stringify(account.user)}`.includes(sha256(secret)));
  const again = await after(account, `reset ${line}`);
  t.strictSame(
    [describeAccount(again), passwordsOf(again.user), again.tokens],
    [line, passwordsOf(account.user), [token]],
  );
  t.strictSame((await after(account, '>second')).user, account.user, 'a password that is set again keeps its hash');
  await t.rejects(after(newAccount('bo'), line), /the user does not have it/);
  t.strictSame(checkedUsers([savedUser(again.user)], []).users, [again.user], 'a backup holds them');
});

t.test('a change that is made again after a conflict runs scrypt no more', async (t) => {
  let runs = 0;
  const counting = new PasswordHasher(true, (task) => (runs++, task()));
  for (const name of ['al', 'bo', 'al', 'bo']) await applyRules(newAccount(name), ['>one'], counting);
  t.equal(runs, 2);
});

t.test('no error shows a password', async (t) => {
  for (const line of [
    '<hunter2',
    '#hunter2',
    '(~a >hunter2)',
    '(>hunter2',
    `>hunter2${'x'.repeat(600)}`,
    '>hunter2\xff',
  ])
    await t.rejects(after(newAccount('al'), line), /^(?!.*hunter2)/, line.slice(0, 20));
});

t.test('nopass logs nobody in where other machines reach a port that only logins protect', async (t) => {
  const users = [
    userWith('root', { role: 'admin' }),
    { ...(await after(newAccount('default'), 'on nopass ~* +get')).user, created: 1 },
  ];
  const [local, exposed] = [accessWith({ users }), accessWith({ users }, { isExposed: true })];
  t.strictSame(
    [local.anonymous.rights.mayRun('get'), (await local.byPassword('default', 'x'))?.user],
    [true, 'default'],
  );
  t.strictSame([exposed.anonymous.isNobody, await exposed.byPassword('default', 'x')], [true, null]);
  const relies = (listen: string, clients: string, insecureAllowRemote = false): boolean => {
    const replicas = [{ id: 'n1', peer: '127.0.0.1:1', redis: `${listen}:2` }];
    const tls = { cert: 'a', key: 'b', ca: 'c', clients };
    const text = JSON.stringify({ cluster: 'c', replicas, tls, insecureAllowRemote, auth: { passwordFile: 'p' } });
    return reliesOnLogins(loadTopology({ text }).topology);
  };
  t.strictSame(
    [
      relies('10.0.0.1', 'optional'),
      relies('127.0.0.1', 'optional'),
      relies('10.0.0.1', 'required'),
      relies('10.0.0.1', 'optional', true),
    ],
    [true, false, false, false],
  );
});

t.test('an ACL file has one user in each line', async (t) => {
  t.strictSame(parseAclLines(['# comment', '', '  user\tal  on ~é* \r']), [
    { number: 3, name: 'al', rules: ['on', '~\xc3\xa9*'] },
  ]);
  t.throws(
    () => parseAclLines(['user al', 'requirepass hunter2']),
    /^Line 2: A line begins with the word user and a name$/,
  );
  t.throws(() => parseAclLines(['user al on # why']), /^Line 1: A comment takes/);
  t.throws(() => parseAclLines(['user al', 'user al']), /^Line 2: An earlier line/);
  t.throws(() => parseAclLines(['user al >\ufffd']), /^Line 1: The line is not UTF-8/);
});
