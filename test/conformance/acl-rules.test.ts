/** Seeded sequences of ACL SETUSER, on Kvorum and on Valkey. The replies, the listed lines and every verdict must be equal. */
import { createHash } from 'node:crypto';
import t, { type Test } from 'tap';
import { CATALOG, isKnownName, OFFERED_COMMANDS } from '../../src/access/command-catalog.js';
import { COMMANDS } from '../../src/api/resp/commands/registry.js';
import { createPrng, type Prng } from '../../src/base/prng.js';
import { CATEGORIES, categoriesOf } from '../../src/commands/facts.js';
import { CALLS } from '../../src/commands/table.js';
import { Redis } from 'ioredis';
import { pick, type Words } from '../fixtures/call-commands.js';
import { effort, FIRST_SEED } from '../fixtures/effort.js';
import { Nodes } from '../fixtures/nodes.js';
import { startRedis8, startValkeyServer } from '../fixtures/redis-server.js';
import { encodeRequest, RawClient } from '../fixtures/resp-wire.js';
import { PASSWORD } from '../fixtures/users.js';
import { CommandDraw, TAGS } from './shapes/commands.js';

t.setTimeout(effort(600_000, 3_600_000));

const wordsOf = (text: string): Words => text.trim().split(/\s+/);
const callsOf = (text: string): readonly Words[] => text.split(';').map(wordsOf);

const DESCRIBED = COMMANDS.all.flatMap((command) =>
  [command, ...(command.subcommands ?? command.shown?.subcommands ?? [])].map((each) => ({
    ...each,
    group: command.group,
  })),
);
/** Commands and options that only one of the two servers has. */
const NOT_SHARED = /\b(delex|xdelex|xackdel|hotkeys|IFNE|KEEPREF|DELREF|ACKED)\b/;
const NAMES = [
  ...OFFERED_COMMANDS.filter((name) => !NOT_SHARED.test(name)),
  ...wordsOf('shutdown module module|list migrate swapdb client|capa'),
];
const COMMON =
  wordsOf(`get set del scan keys flushall eval eval_ro fcall multi exec publish subscribe psubscribe ping select client client|id acl
  config config|get function xgroup xgroup|create object command command|docs auth GET nope config|nope config|get|x get| select|0 select|1
  get|{a}string1 publish|NEWS ping|x`);
const PATTERNS = wordsOf(
  String.raw`* {a}* {a}* {b}* {a}s* *1 *2 {?}l* {[^a]}* {a}string1 \{a}* *s*t* {[a-b]}h?sh[12] other é*`,
);
const CHANNELS = wordsOf('* news n* no?th other* {a}* *shard');
const DIGEST = createHash('sha256').update('two').digest('hex');

/** Each kind is drawn equally often. */
const SELECTOR_RULES: readonly ((prng: Prng) => string)[] = [
  (prng) =>
    pick(
      prng,
      wordsOf('+@all +@all allcommands +@read +@write -@admin -@dangerous -@all nocommands +@scripting +@transaction'),
    ),
  (prng) => `${pick(prng, ['+', '+', '-'])}@${pick(prng, [...CATEGORIES, 'nope'])}`,
  (prng) => pick(prng, ['+', '-']) + pick(prng, pick(prng, [NAMES, COMMON])),
  (prng) => pick(prng, wordsOf('~ ~ ~ %R~ %W~ %rw~')) + pick(prng, PATTERNS),
  (prng) => `&${pick(prng, CHANNELS)}`,
  (prng) =>
    pick(prng, [
      ...wordsOf('allkeys resetkeys RESETKEYS allchannels resetchannels alldbs nope %~a %RR~a %X~a'),
      '~a b',
      '&a b',
    ]),
];
const USER_RULES = [...wordsOf(`reset on on off nopass nopass resetpass clearselectors sanitize-payload ) (`), ''];
/** Each of these takes a run of scrypt, so only some sessions have them. */
const SECRET_RULES = wordsOf(`>one >two <one <two #${DIGEST} !${DIGEST} #abc #${DIGEST.toUpperCase()} resetpass >`);
const OPENINGS =
  callsOf(`on nopass; on nopass +@all; on nopass +@all ~{a}* &n*; on nopass +@all -@dangerous %R~{a}* %W~{b}*;
  on nopass +@scripting +@transaction +@read +@write ~{a}* ~*1`);

function drawRules(prng: Prng, hasSecrets: boolean): Words {
  const some = (): Words => Array.from({ length: prng.between(1, 3) }, () => pick(prng, SELECTOR_RULES)(prng));
  const kind = prng.between(1, 8);
  if (hasSecrets) return [pick(prng, SECRET_RULES), pick(prng, SECRET_RULES)];
  if (kind === 1) return [pick(prng, USER_RULES), ...some()];
  const selector = `(${[pick(prng, ['+@all', '+@read', '+@write']), ...some().filter((rule) => !rule.includes(' '))].join(' ')})`;
  return kind === 2 ? [selector] : kind === 3 ? selector.split(' ') : some();
}

const SERVER_CALLS =
  callsOf(`publish news x; publish north x; spublish {a}shard x; subscribe news north; ssubscribe {a}shard; psubscribe n*;
  psubscribe ne*; psubscribe *; unsubscribe other; select 0; select 1; ping x; ping; watch {a}set1 {b}set1; memory usage {a}hash1; move {a}set1 1;
  eval x 0; eval x 1 {a}set1; eval_ro x 2 {a}set1 {b}set2; fcall x 1 {b}list1; fcall_ro x 1 {a}set1; module list; shutdown`);
/** One call of each other server command. */
const BARE_CALLS = DESCRIBED.filter(
  ({ keys, movableKeys, name }) => !keys?.[0] && !movableKeys && OFFERED_COMMANDS.includes(name),
)
  .filter(({ name }) => !CALLS.has(name.split('|')[0] ?? '') && !NOT_SHARED.test(name))
  .map(({ arity, name }): Words => [
    ...name.split('|'),
    ...Array.from({ length: Math.abs(arity) - name.split('|').length }, () => '1'),
  ]);

function drawDataCalls(prng: Prng): readonly Words[] {
  const draw = new CommandDraw(prng);
  return [...CALLS.keys()]
    .map((name) => {
      draw.tag = pick(prng, TAGS);
      return draw.command(name);
    })
    .filter((call) => !NOT_SHARED.test(call.join(' ')));
}

/** Valkey checks the patterns of SORT only when it runs the command, and no key at all of a PFMERGE without a source. */
const isUnchecked = ([name = '', ...args]: Words): boolean =>
  (name.startsWith('sort') && args.some((word) => word === 'BY' || word === 'GET')) ||
  (name === 'pfmerge' && args.length === 1);

const CALL = 'local reply = redis.pcall(unpack(ARGV)) return type(reply) == "table" and reply.err or "allowed"';
const LIBRARY = `#!lua name=lib\nredis.register_function('call', function(_, ARGV) ${CALL} end)`;

/** The requests that run a call plainly, in a transaction, in a script and in a function. */
function waysOf(call: Words): readonly Words[] {
  const check = ['eval', 'return redis.acl_check_cmd(unpack(ARGV)) and "allowed" or "ACL"', '0', ...call];
  return [call, ['multi'], call, ['discard'], ['eval', CALL, '0', ...call], ['fcall', 'call', '0', ...call], check];
}

/** The denial in a reply, which is all that the two servers must share: their data differs. */
const verdictOf = (reply: string): string => /^(?:-|\$\d+\r\n)(NOPERM.*|(ERR )?ACL\b.*)/.exec(reply)?.[1] ?? 'allowed';

async function askAll(client: RawClient, requests: readonly Words[]): Promise<readonly string[]> {
  client.send(Buffer.concat(requests.map((words) => encodeRequest(...words))));
  return await client.replies(requests.length);
}

/** A line of ACL LIST without the forms that differ: the hashes, Valkey's databases, and a pattern that it could not read again. */
const lineOf = (list: string): string =>
  (/^user app .*/m.exec(list)?.[0] ?? '')
    .replaceAll(/#[0-9a-f]{64}/g, '#')
    .replaceAll(' alldbs', '')
    .replaceAll('%RW~', '~');

const [valkey, redis] = [await startValkeyServer(), await startRedis8()];
for (const server of [valkey, redis]) t.teardown(() => server?.stop());

t.test('the catalog has the commands and categories of Kvorum, Valkey and Redis', async (t) => {
  if (valkey === null || redis === null) return t.plan(0, 'this machine lacks Valkey 9 or Redis 8');
  const sorted = (categories: readonly string[] = []): string => categories.toSorted().join();
  const own = DESCRIBED.filter((each) => sorted(CATALOG.get(each.name)) !== sorted(categoriesOf(each, each.group)));
  t.strictSame(
    own.map(({ name }) => name),
    [],
  );
  t.strictSame(
    OFFERED_COMMANDS.filter((name) => !DESCRIBED.some((each) => each.name === name)),
    [],
  );
  for (const { port } of [valkey, redis]) {
    const client = new Redis(port, '127.0.0.1');
    t.teardown(() => client.disconnect());
    const categories = ((await client.call('ACL', 'CAT')) as string[]).map((name) => `@${name}`);
    const names = (await client.call('COMMAND', 'LIST')) as string[];
    t.strictSame(
      [...categories, ...names].filter((name) => !isKnownName(name.toLowerCase())),
      [],
    );
  }
});

async function compare(t: Test, valkeyPort: number): Promise<void> {
  const nodes = await Nodes.create(t, { auth: { password: PASSWORD } });
  await nodes.start('n1', 'n2', 'n3');
  const roots = [nodes.client('n1'), await RawClient.open(valkeyPort)] as const;
  t.teardown(() => roots[1].close());
  await roots[0].ask('AUTH', 'admin', PASSWORD);
  const faults: string[] = [];
  const counts = { accepted: 0, denied: 0, allowed: 0 };
  let history = '';
  const both = async (
    clients: readonly RawClient[],
    requests: readonly Words[],
    view = (reply: string): string => reply,
  ): Promise<readonly string[]> => {
    const [ours = [], theirs = []] = await Promise.all(
      clients.map(async (client) => (await askAll(client, requests)).map(view)),
    );
    for (const [at, reply] of ours.entries())
      if (reply !== theirs[at])
        faults.push(`${history} => ${requests[at]?.join(' ').slice(-150)}: ${JSON.stringify([reply, theirs[at]])}`);
    return ours;
  };
  await both(roots, [['function', 'load', LIBRARY]]);

  const run = async (prng: Prng, calls: readonly Words[], secrets: Words): Promise<void> => {
    const port = Number(nodes.node(pick(prng, ['n1', 'n2', 'n3'])).endpoints.redis?.split(':')[1]);
    const apps = await Promise.all([port, valkeyPort].map((each) => RawClient.open(each)));
    const logins = await both(
      apps,
      secrets.map((secret) => ['auth', 'app', secret]),
    );
    const verdicts = logins.includes('+OK\r\n') ? await both(apps, calls.flatMap(waysOf), verdictOf) : [];
    for (const verdict of verdicts) counts[verdict === 'allowed' ? 'allowed' : 'denied']++;
    for (const app of apps) app.close();
  };

  const sessions = effort(24, 600);
  for (let seed = FIRST_SEED; seed < FIRST_SEED + sessions; seed++) {
    const prng = createPrng(seed);
    const hasSecrets = seed % 24 === 0;
    history = `seed ${seed}`;
    await both(roots, [['acl', 'deluser', 'app']]);
    for (let step = 0; step < 6; step++) {
      const rules = step === 0 ? pick(prng, OPENINGS) : drawRules(prng, hasSecrets);
      history += `; ${rules.join(' ')}`;
      // Kvorum's errors hide passwords, hashes, and the bytes that are not printable ASCII.
      const [reply] = await both(roots, [['acl', 'setuser', 'app', ...rules]], (text) =>
        text.replace(/'[><#!].*?':/, '').replaceAll('é', '?'),
      );
      if (reply !== '+OK\r\n') continue;
      counts.accepted++;
      await both(roots, [['acl', 'list']], lineOf);
      const data = drawDataCalls(prng).filter((call) => !isUnchecked(call));
      await both(
        roots,
        [...data, ...SERVER_CALLS, ...BARE_CALLS].map((call) => ['acl', 'dryrun', 'app', ...call]),
      );
      const runnable = data.filter(
        ([name = '', ...args]) => CALLS.get(name)?.blocks === undefined && !args.includes('DB'),
      );
      const calls = [
        ...runnable.filter(() => prng.float() < 0.04),
        pick(prng, callsOf('publish news x; publish north x; ping x; time; select 0; info; slowlog len')),
      ];
      await run(
        prng,
        calls,
        hasSecrets ? ['one', 'two', ''] : lineOf(await roots[0].ask('acl', 'list')).includes(' nopass') ? ['x'] : [],
      );
    }
  }
  t.strictSame(faults.slice(0, 10), []);
  t.ok(counts.accepted > 3 * sessions && counts.denied > 100 && counts.allowed > 100, JSON.stringify(counts));
}

t.test('rules mean what they mean in Valkey', async (t) => {
  if (valkey === null) t.plan(0, 'this machine lacks Valkey 9');
  else await compare(t, valkey.port);
});
