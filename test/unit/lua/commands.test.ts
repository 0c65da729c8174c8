import { Buffer } from 'node:buffer';
import t from 'tap';
import type { Grant } from '../../../src/access/grants.js';
import { entitlementOf, Principal } from '../../../src/access/principal.js';
import { COMMANDS } from '../../../src/api/resp/commands/registry.js';
import { Request } from '../../../src/api/resp/request.js';
import { accessRequestOf } from '../../../src/api/resp/rights.js';
import { assertDefined } from '../../../src/base/assert.js';
import { rightsOfScripts } from '../../../src/commands/script-caller.js';
import { decodeScriptCaller, encodeScriptCaller, type ScriptCaller } from '../../../src/kv/script-caller.js';
import { evaluate, stage } from './support.js';

const USERS: readonly (readonly Grant[])[] = [
  [{ role: 'admin' }],
  [{ role: 'write' }],
  [{ role: 'read' }],
  [{ role: 'write', keyspace: 'default' }],
  [
    { role: 'read', keyspace: 'default' },
    { role: 'write', prefix: 'mine:' },
  ],
];

function callerOf(grants: readonly Grant[], database = 0, level = 10): ScriptCaller {
  const principal = new Principal('app', null, entitlementOf({ grants }));
  return { database, rights: principal.unlimited ? null : rightsOfScripts(principal, 'default', level), toldUs: 0 };
}

function requestOf(words: readonly string[]): Request {
  const request = new Request();
  request.setInline(words.map((word) => Buffer.from(word)));
  return request;
}

t.test('a script publishes only to the channels of its user', async (t) => {
  const caller = callerOf([
    { role: 'write', keyspace: 'default' },
    { role: 'write', prefix: 'mine:' },
  ]);
  for (const command of ['publish', 'spublish']) {
    const source = `redis.call("${command}", "mine:a", 1) return redis.pcall("${command}", "__keyspace@1__:a", "del")`;
    const { replies, tx } = stage(source, { caller });
    t.matchStrict(replies, [{ error: /No permissions to access a channel/ }]);
    t.strictSame(
      tx.published.map(({ channel }) => channel),
      ['mine:a'],
    );
  }
  t.matchStrict(evaluate('return redis.call("publish", "a", 1)', { name: 'eval_ro' }), { error: /read-only/ });
  t.matchStrict(evaluate('#!lua flags=no-writes\nreturn redis.call("publish", "a", 1)'), { error: /read-only/ });
});

t.test('a script runs the commands of admins only for an admin', async (t) => {
  const source = 'redis.call("pfadd", "a", 1) return redis.pcall("pfdebug", "encoding", "a")';
  t.strictSame(evaluate(source, { caller: callerOf([{ role: 'admin' }]) }), { status: 'sparse' });
  const denied = { error: /no permissions to run the 'pf/ };
  t.matchStrict(evaluate(source, { caller: callerOf([{ role: 'write' }]) }), denied);
  t.matchStrict(
    evaluate('return redis.pcall("pfselftest")', { name: 'eval_ro', caller: callerOf([{ role: 'read' }]) }),
    denied,
  );
});

t.test('a script estimates the memory of a key', async (t) => {
  const usage = (before: string, ...words: readonly string[]): unknown =>
    evaluate(`${before} return redis.pcall("memory", unpack(ARGV))`, { args: ['0', ...words] });
  t.equal(usage('redis.call("set", "key", "value")', 'USAGE', 'key', 'SAMPLES', '0'), 25 + 3 + 5);
  const large = usage('for n = 1, 1000 do redis.call("hset", "h", n, string.rep("v", 100)) end', 'usage', 'h');
  t.ok(Number(large) > 100_000 && Number(large) < 200_000, 'a large collection is sampled');
  t.equal(usage('', 'usage', 'absent'), null);
  t.matchStrict(usage('', 'usage', 'key', 'samples'), { error: /syntax error/ });
  t.matchStrict(usage('', 'usage'), { error: /Wrong number of args/ });
  t.matchStrict(usage('', 'stats'), { error: /not allowed from script/ });
});

t.test('redis.acl_check_cmd agrees with the check of plain requests', async (t) => {
  const differences: string[] = [];
  for (const grants of USERS) {
    const { rights } = entitlementOf({ grants });
    for (const command of COMMANDS.all) {
      const heads = command.subcommands?.map(({ name }) => name.split('|')) ?? [[command.name]];
      for (const words of heads.flatMap((head) =>
        ['mine:a', 'other'].map((key) => [...head, key, 'mine:b', 'mine:c']),
      )) {
        const expected = rights.denialOf('default', accessRequestOf(command, requestOf(words))) === null ? 1 : null;
        const options = { name: 'eval_ro', caller: callerOf(grants), args: ['0', ...words] } as const;
        const actual = evaluate('return redis.acl_check_cmd(unpack(ARGV))', options);
        if (actual !== expected) differences.push(`${JSON.stringify(grants)} ${words.join(' ')}`);
      }
    }
  }
  t.strictSame(differences, []);
});

t.test('a caller survives forwarding', async (t) => {
  for (const caller of USERS.flatMap((grants) => [callerOf(grants), callerOf(grants, 3)])) {
    t.strictSame(decodeScriptCaller(encodeScriptCaller(caller), false, caller.toldUs), caller);
  }
  for (const text of [
    'x',
    '{}',
    '["0"]',
    '[0,[],[]]',
    '[0,[1],[],[]]',
    '[0,null]',
    '[0,{"user":"a","keyspace":"b","selectors":[{}]}]',
  ])
    t.equal(decodeScriptCaller(text), null, text);
});

t.test('during an upgrade, a caller travels in the form of release 0.10', async (t) => {
  const text = encodeScriptCaller(callerOf(USERS.at(-1) ?? [], 0, 9));
  const [database, write, publish, subscribe, denied] = JSON.parse(text);
  t.strictSame([database, write, publish, [...new Set(subscribe)]], [0, ['mine:'], ['mine:'], ['mine:']]);
  t.strictSame(
    ['get', 'flushdb', 'config|get'].map((name) => denied.includes(name)),
    [false, true, true],
  );
  const caller = assertDefined(decodeScriptCaller('[0,[""],["mine:"],[""],["del"]]'), 'the form is known');
  const run = (words: string): unknown =>
    evaluate('return redis.pcall(unpack(ARGV))', { caller, args: ['0', ...words.split(' ')] });
  t.strictSame([run('set k v'), run('publish mine:a x')], [{ status: 'OK' }, 0]);
  for (const words of ['del k', 'publish other x', 'pfselftest'])
    t.matchStrict(run(words), { error: /ACL failure/ }, words);
});

t.test('a script may select its own keyspace only', async (t) => {
  const caller = callerOf([{ role: 'admin' }], 2);
  t.strictSame(evaluate('return redis.call("select", 2)', { caller }), { status: 'OK' });
  t.matchStrict(evaluate('return redis.call("select", 0)', { caller }), {
    error: /^ERR Request refused: A script is for one keyspace/,
  });
});

t.test('an unknown command is named, as harmless text', async (t) => {
  const error = (name: string): unknown => evaluate('return redis.pcall(ARGV[1]).err', { args: ['0', name] });
  t.equal(error('NoSuch'), "ERR Unknown Redis command called from script: 'nosuch'");
  t.equal(error('a\r\n\u001b'), "ERR Unknown Redis command called from script: 'a???'");
  t.equal(error('x'.repeat(1000)), `ERR Unknown Redis command called from script: '${'x'.repeat(64)}'`);
});
