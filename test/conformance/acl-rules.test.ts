/** A user that the same rules describe is never allowed more of @dangerous than redis-server 7.4 allows. */
import t from 'tap';
import { applyRules, describeUser } from '../../src/api/resp/acl-rules.js';
import { EMPTY } from '../fixtures/patterns.js';
import { startReferenceRedis } from '../fixtures/redis-server.js';
import { openRespSession } from '../fixtures/resp-session.js';
import { RawClient } from '../fixtures/resp-wire.js';
import { accessWith, tokenOf, userWith } from '../fixtures/users.js';

const RULES = [
  '+@all -@dangerous',
  '+@all -@dangerous +flushdb',
  '+@all -@dangerous +info +role',
  '+@all -@dangerous +@write',
  '+@all -@dangerous +@read',
  '+@all -@dangerous +@dangerous',
  '+@all +flushdb -@dangerous',
  '-@dangerous +@all',
  '+@all -flushall',
  '+@all -FLUSHDB',
  '+@all -flushall -flushdb',
  '+@all -flushall -flushdb +flushdb',
  '+@all -flushall -flushdb +@write',
  '+@read +@write -@dangerous',
  '+@read -@dangerous +keys',
  'resetchannels +@all -@dangerous',
  'resetchannels +@all -flushall',
  'resetchannels +@all -@dangerous allchannels',
];
/** Calls that Kvorum allows exactly when Redis does. Other commands may be refused more often. */
const CALLS = [
  'flushall',
  'flushdb',
  'info',
  'keys *',
  'restore k 0 x',
  'role',
  'sort k',
  'sort_ro k',
  'get k',
  'set k v',
];
/** Compared for the rules with `+@all`. Kvorum's roles include channels, which Redis has in the category @pubsub. */
const CHANNEL_CALLS = ['publish news x', 'subscribe news', 'psubscribe *', 'function list'];
const PADDING = ['', ' x', ' x x', ' x x x', ' x x x x x'];

t.test('the rule of the Redis manual makes a user without keys, and restricts an existing one', async (t) => {
  const rule = ['+@all', '-@dangerous'];
  const [made, restricted] = [null, userWith('app', { role: 'admin' })].map((before) =>
    applyRules('app', before, rule),
  );
  const denied = ['flushall', 'flushdb', 'info', 'keys', 'restore', 'role', 'sort', 'sort_ro'];
  t.hasStrict(made, { user: { grants: EMPTY, denied: ['channels', ...denied] } });
  t.hasStrict(restricted, { user: { grants: [{ role: 'write' }], denied } });
});

const redis = await startReferenceRedis();
if (redis === null) t.test('ACL rules', async (t) => t.plan(0, 'there is no redis-server 7.4 on this machine'));
else {
  t.teardown(() => redis.stop());
  t.test('ACL rules', async (t) => {
    const reference = await RawClient.open(redis.port);
    t.teardown(() => reference.close());
    const dangerous = (await reference.ask('ACL', 'CAT', 'dangerous'))
      .split('\r\n')
      .filter((line) => /^[a-z]/.test(line));
    t.ok(dangerous.length > 60);
    const [root, app] = [tokenOf('root'), tokenOf('app')];
    const access = accessWith({});
    const { client } = await openRespSession(t, { access });
    for (const rules of RULES) {
      const words = ['on', '~*', '&*', ...rules.split(' ')];
      await reference.ask('ACL', 'SETUSER', 'app', 'reset', ...words);
      const change = applyRules('app', null, words);
      if (typeof change === 'string') throw new Error(change);
      const users = [userWith('root', { role: 'admin' }), { ...userWith('app'), ...change.user }];
      access.follow({ users, tokens: [root.token, app.token], secret: null });
      await client.ask('AUTH', root.text);
      const allowedBy = async (server: RawClient, calls: readonly string[]): Promise<string[]> => {
        const allowed: string[] = [];
        for (const call of calls)
          if ((await server.ask('ACL', 'DRYRUN', 'app', ...call.split(' '))) === '+OK\r\n') allowed.push(call);
        return allowed;
      };
      const calls = rules.includes('+@all') ? [...CALLS, ...CHANNEL_CALLS] : CALLS;
      t.strictSame(await allowedBy(client, calls), await allowedBy(reference, calls), rules);
      const shown = describeUser({ ...change.user, password: null }, 'default')
        .split(' ')
        .slice(2);
      t.strictSame(applyRules('app', null, shown), change, 'ACL LIST shows rules that give the same user');

      const refused: string[] = [];
      for (const call of dangerous.flatMap((name) => PADDING.map((more) => name.replace('|', ' ') + more)))
        if ((await reference.ask('ACL', 'DRYRUN', 'app', ...call.split(' '))).includes('no permissions'))
          refused.push(call);
      await client.ask('AUTH', app.text);
      const run: string[] = [];
      for (const call of refused)
        if (!/^-(NOPERM|ERR (unknown|wrong number|.* is not offered))/.test(await client.ask(...call.split(' '))))
          run.push(call);
      t.strictSame(run, [], `Kvorum refuses the ${refused.length} calls that Redis refuses`);
    }
  });
}
