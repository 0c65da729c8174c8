/** The users that the last release has stored keep their verdicts, through both protocols, before, during and after a rolling upgrade. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { OFFERED_COMMANDS } from '../../src/access/command-catalog.js';
import { DENIABLE } from '../../src/access/denied-commands.js';
import type { Grant } from '../../src/access/grants.js';
import { entitlementOf } from '../../src/access/principal.js';
import type { User } from '../../src/access/users.js';
import { COMMANDS } from '../../src/api/resp/commands/registry.js';
import { Request } from '../../src/api/resp/request.js';
import { accessRequestOf } from '../../src/api/resp/rights.js';
import { assertDefined } from '../../src/base/assert.js';
import { createPrng, type Prng } from '../../src/base/prng.js';
import { CATEGORIES } from '../../src/commands/facts.js';
import { CALLS } from '../../src/commands/table.js';
import { savedUser } from '../../src/transfer/backup/format/access.js';
import { TestCluster } from '../cluster/test-cluster.js';
import { CommandDraw, TAGS } from '../conformance/shapes/commands.js';
import { pick, type Words } from '../fixtures/call-commands.js';
import { FIRST_SEED } from '../fixtures/effort.js';
import { encodeRequest, RawClient } from '../fixtures/resp-wire.js';
import { retryUntil } from '../fixtures/until.js';
import { basic, PASSWORD, tokenOf } from '../fixtures/users.js';
import { CURRENT_CLI, LAST_RELEASE, releasedCli, requireReleased } from './build.js';
import { LAST_LEVEL, PATIENCE_MS, restart } from './hosts.js';

t.setTimeout(1_800_000);

const folder = requireReleased(LAST_RELEASE);
const load = (path: string) => import(pathToFileURL(join(folder, 'dist/src', path)).href);
const old = Object.assign(
  {},
  ...(await Promise.all(
    [
      'access/principal',
      'access/restrictions',
      'api/resp/acl-rules',
      'api/resp/rights',
      'api/resp/commands/registry',
    ].map((path) => load(`${path}.js`)),
  )),
);

const wordsOf = (text: string): Words => text.trim().split(/\s+/);
const callsOf = (text: string): readonly Words[] => text.split(';').map(wordsOf);
const some = <T>(prng: Prng, max: number, draw: () => T): T[] => Array.from({ length: prng.between(0, max) }, draw);

const RULES = [
  wordsOf('+@all +@read +@write -@admin -@dangerous -@dangerous -@all'),
  CATEGORIES.flatMap((name) => [`+@${name}`, `-@${name}`]),
  wordsOf(
    'get del scan eval publish info role flushdb config|get config|set acl|setuser function|list function|dump xgroup',
  ).flatMap((name) => [`+${name}`, `-${name}`]),
  wordsOf('~* ~{a}* ~{b}* resetkeys &* &n* &{a}* resetchannels'),
];
const OPENINGS = callsOf(
  'on; on ~* &* +@all; on ~* +@all -@dangerous; on ~{a}* &{a}* +@all -@dangerous; on ~{a}* +@read +@write',
);

function drawGrant(prng: Prng): Grant {
  const role = pick(prng, ['read', 'read', 'read', 'write', 'write', 'write', 'write', 'admin', 'backup'] as const);
  if (role === 'admin' || role === 'backup') return { role };
  const keyspace = pick(prng, [null, null, null, 'default', 'default.2', 'other']);
  const prefix = pick(prng, [null, null, null, '{a}', '{a}', '{b}', '{a}s', 'n', '_', '']);
  return { role, ...(keyspace !== null && { keyspace }), ...(prefix !== null && { prefix }) };
}

/** A user as the commands of the last release make it: by ACL SETUSER, grants and denials in any order. */
function drawUser(seed: number): User {
  const prng = createPrng(seed);
  const name = `u${seed}`;
  const ruled = (before: User | null, rules: Words): User | null => {
    const change = old.applyRules(old.COMMANDS.acl, name, before, rules);
    return typeof change === 'string' ? before : { ...change.user, password: null };
  };
  let user = (prng.float() < 0.5 ? ruled(null, pick(prng, OPENINGS)) : null) ?? {
    name,
    password: null,
    grants: some(prng, 3, () => drawGrant(prng)),
  };
  for (const step of some(prng, 4, () => prng.between(1, 4))) {
    if (step === 1) user = { ...user, grants: [...user.grants, drawGrant(prng)] };
    else if (step === 2)
      user = { ...user, denied: [...new Set([...(user.denied ?? []), pick(prng, [...DENIABLE, 'channels'])])] };
    else user = ruled(user, [pick(prng, pick(prng, RULES)), pick(prng, pick(prng, RULES))]) ?? user;
  }
  return user;
}

const SERVER_CALLS =
  callsOf(`publish news x; publish {a} x; publish __keyspace@0__:a x; spublish {a}shard x; subscribe news {a}; subscribe {b}; subscribe +switch-master;
  subscribe __keyspace@0__:a; ssubscribe {a}shard; psubscribe n*; psubscribe ne*; psubscribe *; psubscribe {a}*; watch {a}set1 {b}set1; watch {a}set1;
  memory usage {a}hash1; move {a}set1 1; eval x 0; eval x 1 {a}set1; eval_ro x 1 {a}set1; fcall x 1 {b}list1; fcall_ro x 0; evalsha x 0; evalsha_ro x 0`);

t.test('each command has the same verdict for generated users', async (t) => {
  const withoutKeys = OFFERED_COMMANDS.filter(
    (name) =>
      !CALLS.has(name) &&
      !SERVER_CALLS.some(([first]) => first === name) &&
      !/^(object|xgroup|xinfo)\||\|usage/.test(name),
  );
  const faults: string[] = [];
  for (let seed = FIRST_SEED; seed < FIRST_SEED + 1500; seed++) {
    const user = drawUser(seed);
    const prng = createPrng(seed).fork('calls');
    const draw = new CommandDraw(prng);
    draw.tag = pick(prng, TAGS);
    const before = new old.Principal(user.name, null, user.grants, old.restrictionsOf(user, old.COMMANDS.acl.catalog));
    const { rights } = entitlementOf(user);
    if (rights.isAdmin !== (before.isAdmin && before.denied.length === 0))
      faults.push(`${JSON.stringify(user)} as an administrator`);
    for (const call of [
      ...[...CALLS.keys()].map((name) => draw.command(name)),
      ...SERVER_CALLS,
      ...withoutKeys.map((name) => name.split('|')),
    ]) {
      const [name = ''] = call;
      const request = new Request();
      request.setInline(call.map((word) => Buffer.from(word, 'latin1')));
      const keyspace = pick(prng, ['default', 'default.2', 'other']);
      const was =
        old.foreseenDenialOf(before, keyspace, old.accessRequestOf(old.COMMANDS.find(name), request)) === null;
      const is = rights.denialOf(keyspace, accessRequestOf(assertDefined(COMMANDS.find(name), name), request)) === null;
      if (was !== is) faults.push(`${JSON.stringify(user)}: ${call.join(' ')} in ${keyspace} was ${was}`);
    }
  }
  t.strictSame(faults.slice(0, 10), []);
});

const inScript = (command: string, call: Words): Words => [command, 'return redis.call(unpack(ARGV))', '0', ...call];
const REQUESTS = [
  ...callsOf(`get {a}1; get {b}1; set {a}1 1; set {b}1 1; mget {a}1 {b}1; copy {a}none {a}2 db 1; scan 0; dbsize; info server; role; config get hz; publish news x;
    publish {a} x; function list withcode; function dump; script exists x; sort {a}none by *`),
  ...callsOf('get {b}1; set {a}1 1; del {a}none; publish news x; publish {a} x; keys none; info server; time').flatMap(
    (call) => [inScript('eval', call), inScript('eval_ro', call)],
  ),
];
const A = encodeURIComponent('{a}');
const ROUTES: readonly (readonly [string, string, unknown?])[] = [
  ...[
    `/kv/${A}1`,
    '/kv/other',
    `/keyspaces/other/kv/${A}1`,
    `/kv?prefix=${A}`,
    '/kv',
    `/range/count?prefix=${A}`,
    `/kv/${A}none/elements`,
    '/metrics',
    '/status',
    '/admin/users',
    '/admin/functions',
    '/admin/backup/settings',
  ].map((path) => ['GET', path] as const),
  ['PUT', `/kv/${A}1`, { value: '1' }],
  ['PUT', '/keyspaces/other/kv/other', { value: '1' }],
  ['DELETE', `/kv/${A}none`],
  ['DELETE', `/range?prefix=${A}none`],
  ['DELETE', '/range?start=x&end=z'],
  ['POST', `/kv/${A}1/incr`, {}],
  ['POST', `/kv/${A}none/persist`, {}],
  ['POST', `/kv/${A}1/cas`, { expected: 'no', value: '1' }],
  ['POST', '/kv/mget', { keys: ['{a}1', '{b}1'] }],
  ['POST', '/txn', JSON.parse('{"then":[{"op":"get","key":"{a}1"}]}')],
  ['POST', '/commands', { command: ['SORT', '{a}none'] }],
  ['POST', '/commands', { command: ['HGETALL', '{a}none'] }],
  ['POST', '/admin/functions', { code_base64: [] }],
];

t.test('a rolling upgrade changes no verdict', async (t) => {
  const ids = ['n1', 'n2', 'n3'];
  const settings = {
    auth: { password: PASSWORD, anonymous: 'read' },
    keyspaces: { default: { engine: 'raft' }, other: { engine: 'raft' } },
  };
  const cluster = await TestCluster.of(t, { replicas: ids.map((id) => ({ id })), settings });
  await cluster.startAll({ cli: releasedCli(folder) });
  await cluster.ready();
  const users = Array.from({ length: 40 }, (_, at) => drawUser(FIRST_SEED + at)).map((user) => ({
    user,
    ...tokenOf(user.name),
  }));
  const admin = (id: string, method: string, path: string, body: object): Promise<boolean> =>
    retryUntil(path, async () => (await cluster.ask(id, method, path, body, basic('admin'))).status === 200);
  await admin('n1', 'POST', '/admin/restore/users', {
    users: users.map(({ user }) => savedUser(user)),
    tokens: users.map(({ token }) => token),
  });
  await admin('n1', 'POST', '/admin/functions', {
    code_base64: [btoa("#!lua name=lib\nredis.register_function('f', function() end)")],
  });
  const resp = async (id: string, requests: readonly Words[]): Promise<readonly string[]> => {
    const client = await RawClient.open(cluster.replica(id).redisPort);
    client.send(Buffer.concat(requests.map((words) => encodeRequest(...words))));
    return await client.replies(requests.length).finally(() => client.close());
  };
  const allowedAt = async (id: string): Promise<readonly string[]> => {
    const allowed: string[] = [];
    for (const { text, user } of users) {
      const [, ...replies] = await resp(id, [['auth', text], ...REQUESTS]);
      for (const [at, reply] of replies.entries())
        if (!reply.startsWith('-')) allowed.push(`${JSON.stringify(user)} ${REQUESTS[at]?.join(' ')}`);
      // The one intended change: rules that deny only commands of @dangerous now leave the writes over HTTP.
      const gainsWrites =
        old.restrictionsOf(user, old.COMMANDS.acl.catalog).partial.length > entitlementOf(user).partialRoles.length;
      for (const [method, path, body] of ROUTES.filter(([each]) => each === 'GET' || !gainsWrites)) {
        const { status } = await cluster.ask(id, method, path, body, { authorization: `Bearer ${text}` });
        if (status !== 403) allowed.push(`${JSON.stringify(user)} ${method} ${path} ${JSON.stringify(body)}`);
      }
    }
    return allowed;
  };
  const before = await allowedAt('n1');
  t.ok(before.length > 500);
  const compareAt = async (id: string, stage: string): Promise<void> => {
    const now = await allowedAt(id);
    const changes = {
      lost: before.filter((each) => !now.includes(each)).slice(0, 8),
      gained: now.filter((each) => !before.includes(each)).slice(0, 8),
    };
    t.strictSame(changes, { lost: [], gained: [] }, `${id}, ${stage}`);
  };
  const lead = (to: string): Promise<boolean> =>
    retryUntil(`that ${to} leads`, async () => {
      const leader = await cluster.agreedLeader();
      if (leader !== to) await cluster.client(leader, { user: 'admin', password: PASSWORD }).transferLeader(to);
      return leader === to;
    });
  const setUser = async (id: string, rules: string): Promise<string | undefined> =>
    (
      await resp(id, [
        ['auth', 'admin', PASSWORD],
        ['acl', 'setuser', `u${FIRST_SEED}`, ...rules.split(' ')],
      ])
    )[1];

  await restart(cluster, 'n1', CURRENT_CLI);
  await lead('n2');
  await compareAt('n1', 'upgraded, behind an older leader');
  await lead('n1');
  await compareAt('n2', 'older, behind an upgraded leader');
  t.equal(await setUser('n1', '>first-password'), '+OK\r\n');
  t.strictSame(
    await resp('n2', [['auth', `u${FIRST_SEED}`, 'first-password']]),
    ['+OK\r\n'],
    'an older replica reads the new password',
  );
  for (const rules of ['>second-password', '-get', 'nopass'])
    t.matchStrict(await setUser('n1', rules), /need feature level 10, which waits for n2, n3/, rules);
  for (const id of ['n2', 'n3']) await restart(cluster, id, CURRENT_CLI);
  const isRaised = async (): Promise<boolean> =>
    (await Promise.all(ids.map((id) => cluster.status(id)))).every(
      (status) => Number(status.feature_level?.current) > LAST_LEVEL,
    );
  await retryUntil('the rise of the level', isRaised, { timeoutMs: PATIENCE_MS });
  await compareAt('n3', 'after the upgrade');
  t.equal(await setUser('n1', '>second-password'), '+OK\r\n');
  t.strictSame(
    await resp('n2', [
      ['auth', `u${FIRST_SEED}`, 'first-password'],
      ['auth', `u${FIRST_SEED}`, 'second-password'],
    ]),
    ['+OK\r\n', '+OK\r\n'],
  );
});
