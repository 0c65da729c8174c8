/**
 * Seeded sequences of ACL SETUSER, compared with ACL DRYRUN of redis-server 7.4. Kvorum never allows more than Redis does
 * after the same rules, and exactly what Redis allows to the user that Kvorum's ACL LIST describes.
 */
import t from 'tap';
import type { Grant } from '../../src/access/grants.js';
import type { User } from '../../src/access/users.js';
import { applyRules } from '../../src/api/resp/acl-rules.js';
import { COMMANDS } from '../../src/api/resp/commands/registry.js';
import { createPrng, type Prng } from '../../src/base/prng.js';
import { CATEGORIES } from '../../src/commands/facts.js';
import { CALLS } from '../../src/commands/table.js';
import { effort, FIRST_SEED } from '../fixtures/effort.js';
import { startReferenceRedis } from '../fixtures/redis-server.js';
import { openRespSession } from '../fixtures/resp-session.js';
import { encodeRequest, RawClient } from '../fixtures/resp-wire.js';
import { accessWith, tokenOf, userWith } from '../fixtures/users.js';

type Call = readonly string[];

const wordsOf = (text: string): readonly string[] => text.trim().split(/\s+/);
const callsOf = (text: string): readonly Call[] => text.split(';').map(wordsOf);

const NAMES =
  wordsOf(`flushall flushdb keys info sort get set del scan eval eval_ro publish subscribe ping select client client|id
  client|kill acl acl|setuser acl|deluser config config|set config|get function|load xgroup|create command command|docs nope`);
/** Each group is drawn equally often. */
const RULES: readonly (readonly string[])[] = [
  wordsOf('+@all +@all allcommands +@read +@write -@admin -@admin -@dangerous -@dangerous -@all nocommands'),
  CATEGORIES.flatMap((name) => [`+@${name}`, `-@${name}`]),
  NAMES.flatMap((name) => [`+${name}`, `-${name}`]),
  wordsOf('-flushall +flushall -FLUSHDB +flushdb -keys +keys -sort_ro +sort_ro +info'),
  wordsOf('~* ~* allkeys resetkeys ~a* ~b* ~a\\** %RW~b* %R~a* %W~b* ~a ~?*'),
  wordsOf('&* allchannels resetchannels &a* &b* &a'),
  [...wordsOf('reset on off resetpass >password nopass clearselectors clearselectors'), '(~b* +@read)'],
];
const OPENINGS = callsOf('on; ~* &* +@all; ~* +@all -@dangerous; ~a* &a* +@all -@admin; ~a* +@read +@write');

const [READ, WRITE, ADMIN] = [{ role: 'read' }, { role: 'write' }, { role: 'admin' }] as const;
/** The users of `kvorum user`, and those that were stored before there were rules about commands and channels. */
const STORED: readonly (readonly [readonly Grant[], denied?: readonly string[]])[] = [
  [[]],
  [[READ]],
  [[WRITE]],
  [[ADMIN]],
  [[ADMIN, READ], ['flushall']],
  [[WRITE], ['channels', 'flushdb']],
  [[{ ...READ, prefix: 'a' }]],
  [[{ ...WRITE, prefix: 'a*' }]],
  [[{ ...WRITE, keyspace: 'default' }]],
  [[{ ...WRITE, keyspace: 'other' }]],
  [
    [{ ...WRITE, prefix: 'a' }, READ],
    ['keys', 'sort_ro'],
  ],
  [
    [
      { ...WRITE, prefix: 'a' },
      { ...READ, prefix: 'b' },
    ],
  ],
];

/** Calls whose keys and channels differ. */
const MIXED =
  callsOf(`get a; get a*; get b; get c; set a v; set b v; set a* v; mget a b; mset a v b v; rename a c; watch b;
  sort a store b; eval x 0; eval_ro x 0; eval x 1 c; xread streams b 0; publish b x; subscribe a b; ssubscribe b; psubscribe a*;
  psubscribe b*; psubscribe *`);
/** A user without rules about channels may narrow its prefix, which Redis' rules cannot express. */
const NARROWER_PATTERN = wordsOf('psubscribe ab*');

/** One call of every command. `1` is a valid number of keys, and a key outside of all prefixes. */
function callOf(name: string, arity: number, filler: string): Call {
  const words = name.split('|');
  return [...words, ...Array.from({ length: Math.abs(arity) - words.length }, () => filler)];
}

const ALL = COMMANDS.all.flatMap((command) =>
  [command, ...(command.subcommands ?? command.shown?.subcommands ?? [])]
    .filter(({ name }) => COMMANDS.acl.catalog.has(name))
    .map(({ arity, movableKeys, name }): Call => {
      if (name === 'pfmerge') return [name, 'a', 'a']; // Without a source, Redis 7.4 checks no key.
      if (name.startsWith('xread')) return wordsOf(`${name} ${name === 'xread' ? '' : 'group g c'} streams a 0`);
      return callOf(name, arity, movableKeys === undefined ? (name === 'psubscribe' ? '*' : 'a') : '1');
    }),
);

function pick<Item>(prng: Prng, items: readonly Item[]): Item {
  return items[prng.between(0, items.length - 1)] as Item;
}

async function dryRun(server: RawClient, user: string, calls: readonly Call[]): Promise<readonly string[]> {
  server.send(Buffer.concat(calls.map((call) => encodeRequest('ACL', 'DRYRUN', user, ...call))));
  return await server.replies(calls.length);
}

async function allowed(server: RawClient, user: string, calls: readonly Call[]): Promise<readonly string[]> {
  const replies = await dryRun(server, user, calls);
  return calls.filter((_call, at) => replies[at] === '+OK\r\n').map((call) => call.join(' '));
}

const redis = await startReferenceRedis();
if (redis === null) t.test('ACL rules', async (t) => t.plan(0, 'there is no redis-server 7.4 on this machine'));
else {
  t.teardown(() => redis.stop());
  t.test('ACL rules', async (t) => {
    const reference = await RawClient.open(redis.port);
    t.teardown(() => reference.close());
    const root = tokenOf('root');
    const access = accessWith({});
    const store = (...users: readonly User[]): void =>
      access.follow({
        users: [userWith('root', ADMIN), ...users.map((user) => ({ ...user, created: 1 }))],
        tokens: [root.token],
        secret: null,
      });
    store();
    const { client } = await openRespSession(t, { access });
    await client.ask('AUTH', root.text);
    // Redis 7.4 lacks the commands of later versions.
    const known = await dryRun(reference, 'default', ALL);
    const shared = ALL.filter((_call, at) => known[at] === '+OK\r\n');
    t.ok(shared.length > 300);

    const setUser = async (name: string, rules: Call): Promise<void> => {
      const reply = await reference.ask('ACL', 'SETUSER', name, ...rules);
      if (reply !== '+OK\r\n') throw new Error(`Redis refuses ${rules.join(' ')}: ${reply}`);
    };
    const listed = async (user: User): Promise<Call> => {
      store(user);
      const rules = wordsOf(/^user app (.*)\r$/m.exec(await client.ask('ACL', 'LIST'))?.[1] ?? '');
      // Redis 7.4 refuses a rule for HOTKEYS, which came with 8.6.
      return rules.filter((rule) => !/^[+-]hotkeys\b/.test(rule));
    };
    const faults: string[] = [];
    const compare = async (user: User, history: string, prng: Prng): Promise<void> => {
      // Most data commands differ only in their categories, so a sample of them is enough.
      const calls = [
        ...shared.filter(([name = '']) => !CALLS.has(name) || NAMES.includes(name) || prng.float() < 0.1),
        ...MIXED,
      ];
      const line = await listed(user);
      await setUser('listed', ['reset', ...line]);
      const asked = user.channels === undefined ? calls : [...calls, NARROWER_PATTERN];
      const ours = new Set(await allowed(client, 'app', asked));
      const byRules = new Set(await allowed(reference, 'app', asked));
      const byLine = new Set(await allowed(reference, 'listed', asked));
      const note = (what: string, one: ReadonlySet<string>, other: ReadonlySet<string>): void => {
        const extra = [...one].filter((call) => !other.has(call));
        if (extra.length > 0) faults.push(`${history} => ${line.join(' ')}: ${what}: ${extra.slice(0, 5).join(', ')}`);
      };
      note('more than Redis', ours, byRules);
      note('more than listed', ours, byLine);
      note('less than listed', byLine, ours);
    };

    let accepted = 0;
    const sequences = effort(36, 1000);
    for (let at = 0; at < sequences; at++) {
      const prng = createPrng(FIRST_SEED + at);
      const [grants, denied] = STORED[at % (2 * STORED.length)] ?? [];
      let user: User | null =
        grants === undefined ? null : { ...userWith('app', ...grants), ...(denied && { denied }) };
      let history = `seed ${FIRST_SEED + at}`;
      await setUser('app', ['reset', ...(user === null ? [] : await listed(user))]);
      if (user !== null && at < STORED.length) await compare(user, history, prng.fork('stored'));
      for (let step = 0; step < 5; step++) {
        const drawn = Array.from({ length: prng.between(1, 3) }, () => pick(prng, pick(prng, RULES)));
        const rules = [...(user === null ? pick(prng, OPENINGS) : []), ...drawn];
        const change = applyRules(COMMANDS.acl, 'app', user, rules);
        if (typeof change === 'string') continue;
        accepted++;
        user = { ...change.user, password: null };
        history += `; ${rules.join(' ')}`;
        await setUser('app', rules);
        await compare(user, history, prng.fork(`calls ${step}`));
      }
    }
    t.strictSame(faults.slice(0, 10), []);
    t.ok(accepted > 2 * sequences, `${accepted} changes were accepted`);
  });
}
