/** DUMP payloads travel both ways between the state machine and a redis-server that validates them fully. */
import { Buffer } from 'node:buffer';
import t from 'tap';
import { createPrng } from '../../src/base/prng.js';
import { compareWithRedis, type Words } from '../fixtures/compare-types.js';
import { drawMutant, SAMPLES, sealed, STREAM_PARTS } from '../fixtures/dump-payloads.js';
import { effort, FIRST_SEED } from '../fixtures/effort.js';
import { startReferenceRedis, startValkeyServer } from '../fixtures/redis-server.js';
import { openRespSession } from '../fixtures/resp-session.js';
import { encodeRequest, RawClient } from '../fixtures/resp-wire.js';

const OK = '+OK\r\n';

function times(count: number, words: (at: number) => string | Words): Words {
  return Array.from({ length: count }, (_, at) => words(at)).flat();
}

/** The bounds of the integer and string encodings of RDB and of listpacks. */
const INTEGERS = [7, 8, 12, 15, 23, 31, 63].flatMap((bits) =>
  [-1n, 0n].flatMap((less) => [2n ** BigInt(bits) + less, -(2n ** BigInt(bits)) + less].map(String)),
);
const TEXTS = [0, 1, 63, 64, 125, 126, 4095, 4096, 16_377, 16_378, 16_384, 70_000].map((length) => 'ab'.repeat(length).slice(length)); // prettier-ignore
const ELEMENTS = [...INTEGERS, ...TEXTS, '007', '-0', '\xff\0\r\n'];
const SCORES = ['inf', '-inf', '0.1', '5e-324', '1e308', '-7', '4611686018427387904'];
const MAX = '18446744073709551615';

const ENTRIES = Array.from({ length: 250 }, (_, at): Words => {
  const fields = at % 7 === 3 ? ['other', 'x', 'f', 'y'] : ['f', ELEMENTS[at % ELEMENTS.length] ?? ''];
  return ['XADD', 'k', `${2 ** (at >> 2) + at}-${1000 - at}`.replace(/^\d{16,}/, `${BigInt(at) << 55n}`), ...fields];
});

/** The commands that build each value in the key `k`. */
const VALUES: Readonly<Record<string, readonly Words[]>> = {
  'short list': [['RPUSH', 'k', ...INTEGERS]],
  'long list': [['RPUSH', 'k', ...ELEMENTS, ...times(3000, (at) => `element ${at}`)]],
  ...Object.fromEntries(
    [8, 20, 26].map((count) => [`set of ${count} integers`, [['SADD', 'k', ...INTEGERS.slice(0, count - 4)]]]),
  ),
  'large set': [['SADD', 'k', ...ELEMENTS, ...times(600, String)]],
  'small hash': [['HSET', 'k', ...INTEGERS, 'b', '', 'a', 'text']],
  'large hash': [['HSET', 'k', ...ELEMENTS.flatMap((element) => [element, element]), ...times(1200, String)]],
  'small sorted set': [['ZADD', 'k', ...SCORES.flatMap((score, at) => [score, INTEGERS[at] ?? ''])]],
  'large sorted set': [['ZADD', 'k', ...ELEMENTS.flatMap((member, at) => [SCORES[at] ?? '-0', member])]],
  'empty stream': [['XGROUP', 'CREATE', 'k', 'g', '$', 'MKSTREAM']],
  'stream without its entries': [
    ['XADD', 'k', '7-7', 'f', 'v'],
    ['XGROUP', 'CREATE', 'k', 'g', '0'],
    ['XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 'k', '>'],
    ['XDEL', 'k', '7-7'],
  ],
  'stream with groups': [
    ...ENTRIES,
    ['XADD', 'k', `${MAX}-0`, 'f', 'v'],
    ['XADD', 'k', `${MAX}-${MAX}`, '', ''],
    ['XGROUP', 'CREATE', 'k', 'g', '0'],
    ['XGROUP', 'CREATE', 'k', '12', '9-0', 'ENTRIESREAD', '3'],
    ['XGROUP', 'CREATE', 'k', '', '100-0'],
    ['XGROUP', 'CREATECONSUMER', 'k', 'g', 'idle'],
    ...['b', 'a', 'b'].map((name) => ['XREADGROUP', 'GROUP', 'g', name, 'COUNT', '40', 'STREAMS', 'k', '>']),
    ['XCLAIM', 'k', 'g', 'a', '0', '3-998', 'RETRYCOUNT', '5000000000', 'TIME', '1234'],
    ['XACK', 'k', 'g', '2-999'],
    ['XDEL', 'k', '1-1000', '4-997'],
  ],
};

/** The elements of a reply in a fixed order. */
function unordered(reply: string, width: number): string {
  const strings = reply.split(/(?=\$\d+\r\n)/).slice(1);
  return times(strings.length / width, (at) => strings.slice(at * width, (at + 1) * width).join(''))
    .toSorted()
    .join('');
}

/** All that a client can read of the key `k`, except for the shape of a stream's tree, and active times, which DUMP omits. */
async function contentOf(client: RawClient): Promise<string> {
  const type = await client.ask('TYPE', 'k');
  if (type === '+list\r\n') return type + (await client.ask('LRANGE', 'k', '0', '-1'));
  if (type === '+set\r\n') return type + unordered(await client.ask('SMEMBERS', 'k'), 1);
  if (type === '+hash\r\n') return type + unordered(await client.ask('HGETALL', 'k'), 2);
  if (type === '+zset\r\n') return type + (await client.ask('ZRANGE', 'k', '0', '-1', 'WITHSCORES'));
  if (type !== '+stream\r\n') return type + (await client.ask('GET', 'k'));
  const info = await client.ask('XINFO', 'STREAM', 'k', 'FULL', 'COUNT', '0');
  return type + info.replaceAll(/((?:radix-tree-\w+|active-time)\r\n):-?\d+/g, '$1');
}

async function dumpOf(client: RawClient): Promise<Buffer> {
  const reply = await client.ask('DUMP', 'k');
  return Buffer.from(reply.slice(reply.indexOf('\n') + 1, -2), 'latin1');
}

function restore(client: RawClient, payload: Uint8Array): Promise<string> {
  return client.ask('RESTORE', 'k', '0', payload, 'REPLACE');
}

t.test('payloads are exchanged with redis-server', async (t) => {
  const redis = await startReferenceRedis(['--sanitize-dump-payload', 'yes']);
  if (redis !== null) t.teardown(() => redis.stop());
  if (redis?.version.startsWith('7.4.') !== true) return t.plan(0, 'there is no redis-server 7.4 on this machine');
  const theirs = await RawClient.open(redis.port);
  t.teardown(() => theirs.close());
  const { client: ours } = await openRespSession(t);

  /** Copies the key, and tells whether both sides then have the same content. */
  const arrives = async (from: RawClient, to: RawClient): Promise<boolean> =>
    (await restore(to, await dumpOf(from))) === OK && (await contentOf(to)) === (await contentOf(from));

  for (const [name, commands] of Object.entries(VALUES)) {
    for (const [from, to, direction] of [[ours, theirs, 'to'] as const, [theirs, ours, 'from'] as const]) {
      from.send(Buffer.concat([['DEL', 'k'], ...commands].map((words) => encodeRequest(...words))));
      const errors = (await from.replies(1 + commands.length)).filter((reply) => reply.startsWith('-'));
      t.strictSame([errors, await arrives(from, to)], [[], true], `${name}, ${direction} Redis`);
      t.equal(await ours.ask('OBJECT', 'ENCODING', 'k'), await theirs.ask('OBJECT', 'ENCODING', 'k'));
    }
  }

  for (const [name, { body, version }] of Object.entries(SAMPLES).filter(([, sample]) => sample.version <= 10)) {
    const outcomeAt = async (client: RawClient): Promise<string> =>
      (await restore(client, sealed(body, version))) + (await contentOf(client));
    t.equal(await outcomeAt(ours), await outcomeAt(theirs), name);
  }

  /** A hash whose fields have all expired leaves no key to dump. Redis must then get no field from the payload either. */
  const hasNoField = async (payload: Uint8Array): Promise<boolean> =>
    (await restore(theirs, payload)) === OK && (await theirs.ask('HGETALL', 'k')) === '*0\r\n';

  const prng = createPrng(FIRST_SEED);
  const lost: string[] = [];
  const expiredHash = sealed('16 01 10 0166 0176');
  const deletedBeyondLast = sealed(Object.values({ ...STREAM_PARTS, counters: '0501 0602 03' }).join(''));
  for (const payload of [
    expiredHash,
    deletedBeyondLast,
    ...Array.from({ length: effort(300, 1500) }, () => drawMutant(prng)),
  ]) {
    if ((await restore(ours, payload)) !== OK) continue;
    const isKept = (await ours.ask('EXISTS', 'k')) === ':1\r\n' ? arrives(ours, theirs) : hasNoField(payload);
    if (!(await isKept)) lost.push(payload.toString('hex'));
  }
  t.strictSame(lost, [], 'Redis restores the dump of each mutated payload that is accepted here');
});

const PAYLOADS = ['plain list', 'intset', 'hash in a listpack', 'plain sorted set', 'stream 2']
  .map((name) => SAMPLES[name]?.body ?? '')
  .concat('00 0161', '01 00', '02 02 0161 0161')
  .map((body) => sealed(body).toString('latin1'));

t.test('RESTORE answers and publishes events as redis-server does', (t) =>
  compareWithRedis(t, {
    restore: {
      shapes: [
        (d) => {
          const [ttl = '', ...mode] = d.one(['0'], ['0'], ['-1'], ['1', 'ABSTTL'], ['4102444800000', 'ABSTTL']);
          return ['RESTORE', d.key(), ttl, d.one(...PAYLOADS, 'damaged'), ...mode, ...d.maybe('REPLACE')];
        },
      ],
      // Without ABSTTL, an expiry depends on each side's clock.
      accepts: (words) => words[0] !== 'RESTORE' || Number(words[2]) <= 0 || words.includes('ABSTTL'),
      length: 60,
    },
  }),
);

t.test('Valkey refuses a stream that it would misread, and restores one with a longer value', async (t) => {
  const valkey = await startValkeyServer();
  if (valkey === null) return t.plan(0, 'there is no valkey-server on this machine');
  t.teardown(() => valkey.stop());
  const theirs = await RawClient.open(valkey.port);
  t.teardown(() => theirs.close());
  const { client: ours } = await openRespSession(t, { limits: { keyBytes: 1024, valueBytes: 2 ** 22 } });
  const outcomeOf = async (bytes: number): Promise<string> => {
    await ours.ask('DEL', 'k');
    await ours.ask('XADD', 'k', '1-1', 'f', 'v'.repeat(bytes));
    const payload = await dumpOf(ours);
    t.equal(await restore(ours, payload), OK);
    return restore(theirs, payload);
  };
  for (const bytes of [16_378, 2_097_146]) {
    t.equal(await outcomeOf(bytes), '-ERR DUMP payload version or checksum are wrong\r\n');
  }
  t.equal(await outcomeOf(16_379), OK);
  t.equal(await contentOf(theirs), await contentOf(ours));
});
