import t from 'tap';
import { AccessControl } from '../../../src/access/access-control.js';
import { coversRange } from '../../../src/access/grants.js';
import { entitlementOf } from '../../../src/access/principal.js';
import { checkedPassword, hashPassword, passwordAmong } from '../../../src/access/secrets.js';
import { READ, WRITE } from '../../../src/access/selectors.js';
import { checkedUserName } from '../../../src/access/users.js';
import { exactly } from '../../fixtures/patterns.js';
import { accessWith, PASSWORD, tokenOf, USERS, userWith } from '../../fixtures/users.js';

t.test('grants add up, by keyspace and prefix', async (t) => {
  const grants = [
    { role: 'read' },
    { role: 'write', keyspace: 'carts' },
    { role: 'write', keyspace: 'users', prefix: 'é' },
  ] as const;
  const { rights } = entitlementOf({ grants });
  const verdicts = (keyspace: string): boolean[] =>
    ['get k', 'set k', 'set \xc3\xa9a', 'flushdb', 'scan'].map((call) => {
      const [name = '', ...keys] = call.split(' ');
      return rights.denialOf(keyspace, { name, keys, needs: [name === 'get' ? READ : WRITE] }) === null;
    });
  t.strictSame(verdicts('carts'), [true, true, true, true, true]);
  t.strictSame(verdicts('users'), [true, false, true, false, true]);
  t.strictSame(verdicts('default'), [true, false, false, false, true]);
});

t.test('a range is covered when all its keys begin with the prefix', async (t) => {
  for (const [start, end, covered] of [
    ['a', 'b', true],
    ['a-', 'a-9', true],
    ['a', 'b\0', false],
    ['a', null, false],
    ['', 'b', false],
    ['b', 'c', false],
  ] as const) {
    t.equal(coversRange(['a'], start, end), covered, `${start} ${end}`);
  }
  t.ok(coversRange(['x', 'a\xff'], 'a\xff\0', 'b'), 'a prefix that ends with the last byte');
});

t.test('without users everybody may do everything, with one nobody without a user', async (t) => {
  const access = accessWith({});
  t.ok(access.anonymous.unlimited);
  access.follow({ users: [userWith('root', { role: 'admin' })], tokens: [], secret: null });
  t.notOk(access.anonymous.unlimited);
  t.ok(access.anonymous.isNobody);
  const reading = accessWith({ users: USERS }, { anonymous: 'read' });
  t.ok(reading.anonymous.rights.mayRun('get'));
  t.notOk(reading.anonymous.rights.mayRun('set'));
});

t.test('passwords', async (t) => {
  const access = accessWith({ users: USERS });
  t.equal(await access.byPassword('reader', 'wrong horse'), null);
  t.equal(await access.byPassword('nobody', PASSWORD), null);
  const both = [access.byPassword('reader', PASSWORD), access.byPassword('reader', PASSWORD)];
  t.equal(both[0], both[1], 'a password is checked once at a time');
  const reader = await both[0];
  t.equal(reader?.user, 'reader');
  t.equal(access.byPassword('reader', PASSWORD), reader, 'at once, as it was right before');
  const [, ...others] = USERS;
  const changed = { ...userWith('reader', { role: 'read' }), password: await hashPassword('another one') };
  access.follow({ users: [...others.filter(({ name }) => name !== 'reader'), changed], tokens: [], secret: null });
  t.equal(await access.byPassword('reader', PASSWORD), null, 'the old one is forgotten');
  t.equal(reader?.isKnown, false, 'its logins end');
  access.follow({ users: others.filter(({ name }) => name !== 'reader'), tokens: [], secret: null });
  t.ok(reader?.isNobody, 'until the user is removed');
  access.follow({ users: USERS.map((user) => ({ ...user, created: 9 })), tokens: [], secret: null });
  t.ok(reader?.isNobody, 'another user with this name is somebody else');
  t.throws(() => checkedPassword('short'), { code: exactly('bad_request') });
  t.throws(() => checkedUserName('a:b'), { code: exactly('bad_request') });
  t.equal(await passwordAmong('x', []), null);
});

t.test('tokens, until they expire or are revoked', async (t) => {
  let nowMs = 1000;
  let due: (() => void) | null = null;
  const clock = { wallMs: () => nowMs, monotonicMs: () => nowMs };
  const scheduler = {
    nextTurn: () => undefined,
    every: () => () => undefined,
    after: (_delayMs: number, task: () => void) => {
      due = task;
      return () => (due = null);
    },
  };
  const [lasting, ending] = [tokenOf('writer'), tokenOf('writer', 5000)];
  const tokens = [lasting.token, ending.token];
  const access = accessWith({ users: USERS, tokens }, { clock, scheduler });
  const first = await access.byToken(lasting.text);
  const second = await access.byToken(ending.text);
  t.hasStrict([first, second], [{ user: 'writer' }, { user: 'writer' }]);
  t.equal(access.byPassword('writer', ending.text), second, 'in the place of a password');
  t.equal(access.byPassword('reader', ending.text), null);
  t.equal(access.byToken(`${lasting.text.slice(0, -1)}!`), null);
  t.equal(access.byToken(lasting.text.replace(/.$/, (last) => (last === 'a' ? 'b' : 'a'))), null);
  nowMs = 5001;
  (due as (() => void) | null)?.();
  t.ok(second?.isNobody);
  t.equal(access.byToken(ending.text), null);
  t.notOk(first?.isNobody);
  access.follow({ users: USERS, tokens: [], secret: null });
  t.ok(first?.isNobody, 'revoked');
});

t.test('while users may have changed, those who say who they are wait', async (t) => {
  const { text, token } = tokenOf('writer');
  const revoked = tokenOf('writer');
  const access = accessWith({ users: USERS, tokens: [revoked.token] });
  t.equal((await access.byPassword('reader', PASSWORD))?.user, 'reader');
  let end = (): void => undefined;
  access.hold(new Promise((resolve) => (end = resolve)));
  const found = [access.byToken(text), access.byToken(revoked.text), access.byPassword('reader', PASSWORD)];
  const reader = access.principalNamed('reader');
  access.follow({ users: USERS.filter(({ name }) => name !== 'reader'), tokens: [token], secret: null });
  end();
  t.hasStrict(await Promise.all(found.map(async (each) => each)), [{ user: 'writer' }, null, null]);
  t.ok(reader?.isNobody);
  t.hasStrict(access.byToken(text), { user: 'writer' }, 'at once from then on');
});

t.test('replicas know each other by a secret that clients never get', async (t) => {
  let nowMs = 1_000_000;
  const clock = { wallMs: () => nowMs, monotonicMs: () => nowMs };
  const access = accessWith({ users: USERS, secret: 'of all replicas' }, { clock });
  const signature = access.signatureOf('POST /admin/promote') ?? '';
  t.equal(access.byReplica(signature, 'POST /admin/promote')?.unlimited, true);
  t.equal(access.byReplica(signature, 'POST /admin/members'), null);
  t.equal(accessWith({ users: USERS, secret: 'other' }, { clock }).byReplica(signature, 'POST /admin/promote'), null);
  nowMs += 600_000;
  t.equal(access.byReplica(signature, 'POST /admin/promote'), null, 'too old');
});

t.test("the logins of the topology's user end when the cluster turns out to store another password", async (t) => {
  const first = userWith('admin', { role: 'admin' });
  const other = await hashPassword('another password');
  for (const password of [first.password, other]) {
    const access = new AccessControl({ anonymous: null, first });
    const principal = await access.byPassword('admin', PASSWORD);
    access.follow({ users: [{ ...first, password, created: 7 }], tokens: [], secret: null });
    t.equal(principal?.unlimited, password !== other);
  }
});
