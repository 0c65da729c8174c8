import { Redis } from 'ioredis';
import t, { type Test } from 'tap';
import { createPrng } from '../../src/base/prng.js';
import { COMMANDS } from '../../src/api/resp/commands/registry.js';
import { createRespServer } from '../../src/api/resp/index.js';
import { createFakeRouter } from '../fixtures/fake-router-resp.js';
import { startReferenceRedis } from '../fixtures/redis-server.js';

interface Both {
  readonly ours: Redis;
  readonly theirs: Redis;
}

/** A client of each; null, with the reason reported, where there is no redis-server 7.4 to compare with. */
async function connectBoth(t: Test): Promise<Both | null> {
  const redis = await startReferenceRedis();
  if (redis === null) {
    t.plan(0, 'there is no redis-server on this machine');
    return null;
  }
  t.teardown(() => redis.stop());
  if (!redis.version.startsWith('7.4.')) {
    t.plan(0, `redis-server ${redis.version} answers otherwise than 7.4`);
    return null;
  }
  const server = await createRespServer(createFakeRouter(), { host: '127.0.0.1', port: 0 });
  t.teardown(() => server.close());
  const ours = new Redis({ ...server.address });
  const theirs = new Redis({ port: redis.port });
  t.teardown(() => {
    ours.disconnect();
    theirs.disconnect();
  });
  return { ours, theirs };
}

type Tree = string | number | null | readonly Tree[];

/** RESP2 sends maps as lists: names and values in turn. */
function mapOf(list: Tree): Map<string, Tree> {
  if (!Array.isArray(list)) throw new Error('not a map');
  const flat = list as readonly Tree[];
  return new Map(flat.flatMap((name, at) => (at % 2 === 0 ? [[String(name), flat[at + 1] ?? null] as const] : [])));
}

/** The parts of the syntax. `name` is only an identifier, so the displayed name stands for it. */
function syntax(argument: Tree): unknown {
  const map = mapOf(argument);
  const inner = map.get('arguments') ?? [];
  return {
    name: map.get('display_text'),
    type: map.get('type'),
    token: map.get('token'),
    flags: map.get('flags'),
    arguments: syntaxOfAll(inner),
  };
}

/** The syntax of the arguments that Redis 7.4 has. Valkey is the reference for later ones (valkey-commands.test.ts). */
function syntaxOfAll(list: Tree): unknown[] {
  return (list as readonly Tree[]).filter((each) => !isNewer(String(mapOf(each).get('since')))).map(syntax);
}

function isNewer(since: string): boolean {
  return Number.parseFloat(since) > 7.4;
}

function syntaxes(docs: Tree): Map<string, unknown> {
  const found = new Map<string, unknown>();
  for (const [name, described] of mapOf(docs)) {
    const map = mapOf(described);
    found.set(name, syntaxOfAll(map.get('arguments') ?? []));
    for (const [subcommand, inner] of syntaxes(map.get('subcommands') ?? [])) found.set(subcommand, inner);
  }
  return found;
}

/** The commands and subcommands that Redis 7.4 does not have. */
const NEWER = COMMANDS.all
  .flatMap((command) => [command, ...(command.subcommands ?? [])])
  .filter(({ since }) => isNewer(since))
  .map(({ name }) => name);

t.test('COMMAND DOCS returns the arguments that redis-server returns', async (t) => {
  const both = await connectBoth(t);
  if (both === null) return;
  const names = COMMANDS.all.map(({ name }) => name);
  const [ours, theirs] = await Promise.all(
    [both.ours, both.theirs].map(async (redis) => syntaxes((await redis.call('COMMAND', 'DOCS', ...names)) as Tree)),
  );
  t.ok((ours?.size ?? 0) > names.length, 'subcommands are among them');
  for (const [name, described] of ours ?? []) {
    if (!NEWER.includes(name)) t.strictSame(described, theirs?.get(name), name);
  }
});

t.test('COMMAND INFO returns arity, flags, keys and categories as redis-server does', async (t) => {
  const both = await connectBoth(t);
  if (both === null) return;
  const facts = async (redis: Redis): Promise<Map<string, unknown>> => {
    const all = (await redis.call('COMMAND')) as (readonly [string, ...unknown[]])[];
    const subcommands = all.flatMap((command) => command[9] as (readonly [string, ...unknown[]])[]);
    return new Map(
      [...all, ...subcommands].map(([name, ...fields]) => [
        name,
        [...fields.slice(0, 5), [...(fields[5] as string[])].sort()],
      ]),
    );
  };
  const [ours, theirs] = await Promise.all([facts(both.ours), facts(both.theirs)]);
  // As in Valkey, giving a field an expiry counts as no growth: it is accepted without memory, and creates no database.
  for (const name of ['hexpire', 'hpexpire', 'hexpireat', 'hpexpireat'])
    (theirs.get(name) as unknown[])[1] = ['write', 'fast'];
  for (const [name, fields] of ours) if (!NEWER.includes(name)) t.strictSame(fields, theirs.get(name), name);
});

function fieldNames(line: string): string[] {
  return line.split(' ').map((field) => field.split('=')[0] ?? '');
}

const WORDS = ['a', 'b', '1', '2', 'GET', 'STORE', 'LIMIT', 'BY', 'usage', 'u8', '*'];

t.test('COMMAND GETKEYS and GETKEYSANDFLAGS answer what redis-server answers', async (t) => {
  const both = await connectBoth(t);
  if (both === null) return;
  const prng = createPrng(1);
  for (const { name } of COMMANDS.all.filter((command) => !NEWER.includes(command.name))) {
    for (let round = 0; round < 12; round++) {
      const words = Array.from({ length: prng.between(1, 7) }, () => WORDS[prng.between(0, WORDS.length - 1)] ?? '');
      const subcommand = prng.between(0, 1) === 0 ? 'GETKEYS' : 'GETKEYSANDFLAGS';
      // Redis reports the word after a destination that is itself named STORE, which the command does not write.
      if (words.join(' ').includes('STORE STORE ')) continue;
      // Redis accepts PFMERGE without a source, but finds no keys in it.
      if (name === 'pfmerge' && words.length === 1) continue;
      const [ours, theirs] = await Promise.all(
        [both.ours, both.theirs].map((redis) =>
          redis.call('COMMAND', subcommand, name, ...words).catch((error: unknown) => String(error)),
        ),
      );
      t.strictSame(ours, theirs, `${subcommand} ${name} ${words.join(' ')}`);
    }
  }
});

t.test(
  'CLIENT LIST and CLIENT INFO have the fields of redis-server, in its order, and the totals of Redis 8',
  async (t) => {
    const both = await connectBoth(t);
    if (both === null) return;
    for (const command of ['LIST', 'INFO']) {
      const [ours, theirs] = await Promise.all([both.ours, both.theirs].map((redis) => redis.call('CLIENT', command)));
      t.strictSame(fieldNames(String(ours)), [...fieldNames(String(theirs)), 'tot-net-in', 'tot-net-out', 'tot-cmds']);
      t.matchStrict(String(ours), new RegExp(` cmd=client\\|${command.toLowerCase()} `));
      t.matchStrict(String(theirs), new RegExp(` cmd=client\\|${command.toLowerCase()} `));
    }
  },
);

const FOUND_BY = [
  ['GET'], ['MGET', 'b'], ['EXISTS', 'b', 'c'], ['STRLEN'], ['GETRANGE', '0', '1'], ['TTL'], ['PTTL'], ['EXPIRETIME'], ['TYPE'], ['TOUCH'],
  ['GETSET', 'v'], ['GETDEL'], ['SET', 'v'], ['SET', 'v', 'GET'], ['SET', 'v', 'NX', 'GET'], ['SET', 'v', 'XX'], ['SETNX', 'v'], ['APPEND', 'x'],
  ['DEL'], ['UNLINK'], ['INCR'], ['MSET', 'v'],
  ['HSET', 'f', 'v'], ['HGET', 'f'], ['RPUSH', 'v'], ['LPOP'], ['LRANGE', '0', '1'], ['SINTER', 'e'], ['ZSCORE', 'm'], ['XLEN'],
]; // prettier-ignore

t.test('INFO counts hits and misses of the same commands', async (t) => {
  const both = await connectBoth(t);
  if (both === null) return;
  const prng = createPrng(1);
  const counts = async (redis: Redis): Promise<string[]> => {
    const info = await redis.info('stats');
    return [...info.matchAll(/^keyspace_(?:hits|misses):\d+/gm)].map(([line]) => line);
  };
  for (let step = 0; step < 500; step++) {
    const [name = '', ...rest] = FOUND_BY[prng.between(0, FOUND_BY.length - 1)] ?? [];
    const key = ['a', 'b', 'c', 'd'][prng.between(0, 3)] ?? '';
    await Promise.all([both.ours, both.theirs].map((redis) => redis.call(name, key, ...rest).catch(() => null)));
    if (step % 50 > 0) continue;
    t.strictSame(await counts(both.ours), await counts(both.theirs), `after ${name} ${key} ${rest.join(' ')}`);
  }
  await Promise.all([both.ours, both.theirs].map((redis) => redis.call('CONFIG', 'RESETSTAT')));
  t.strictSame(await counts(both.ours), ['keyspace_hits:0', 'keyspace_misses:0']);
});

t.test('settings that are known here are settings of redis-server', async (t) => {
  const both = await connectBoth(t);
  if (both === null) return;
  const ours = mapOf((await both.ours.call('CONFIG', 'GET', '*')) as Tree);
  const theirs = mapOf((await both.theirs.call('CONFIG', 'GET', '*')) as Tree);
  t.ok(ours.size > 30);
  t.ok(ours.delete('lua-number-format'), "Kvorum's only setting of its own");
  for (const name of ours.keys()) t.ok(theirs.has(name), name);
  for (const name of ['cluster-enabled', 'maxmemory-policy', 'replicaof', 'requirepass', 'tcp-keepalive', 'timeout']) {
    t.equal(ours.get(name), theirs.get(name), name);
  }
});
