/**
 * A command has one meaning, however it arrives. Generated commands go through the Redis protocol server and the real
 * state machine as plain requests (with their shortcuts and operation forms), in MULTI and from EVAL.
 */
import { Buffer } from 'node:buffer';
import t, { type Test } from 'tap';
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import { eventsOf } from '../../../src/commands/events.js';
import type { Revision } from '../../../src/base/brand.js';
import { createPrng, type Prng } from '../../../src/base/prng.js';
import type { Argument } from '../../../src/commands/syntax.js';
import { CALLS, sizeError } from '../../../src/commands/table.js';
import { SUPPORTED_LEVEL } from '../../../src/state-machine/supported-level.js';
import { drawCommands, FAMILIES, isQueued, KEYS, pick, type Words } from '../../fixtures/call-commands.js';
import { effort } from '../../fixtures/effort.js';
import { openRespSession, stopWallClock } from '../../fixtures/resp-session.js';
import { encodeRequest, type RawClient } from '../../fixtures/resp-wire.js';

const SEEDS = effort(1, 12);
const COMMANDS = 150;
/** Small limits, which some generated commands meet while they run. */
const LIMITS = { keyBytes: 64, valueBytes: 1000 };

const SAMPLES: Readonly<Partial<Record<Argument['type'], readonly string[]>>> = {
  key: [...KEYS, 'a', 'a', 'b', ''],
  string: ['', 'text', '7', 'and', 'u8', 'x'.repeat(600), 'y'.repeat(1001)],
  integer: ['0', '1', '-1', '5', '100', '100000', 'x'],
  double: ['1.5', '-2', 'x'],
  pattern: ['*', 'a*'],
  'unix-time': ['1', '4000000000', '4000000000000'],
};

/** Random words for a declared argument. A new command is covered through its declaration alone. */
function wordsOf(prng: Prng, argument: Argument): string[] {
  const { arguments: inner = [], flags = [], token, type } = argument;
  const count = prng.between(flags.includes('optional') ? 0 : 1, flags.includes('multiple') ? 3 : 1);
  return Array.from({ length: count }, () => {
    const parts = type === 'oneof' ? [pick(prng, inner)] : inner;
    const samples = SAMPLES[type];
    const words = samples === undefined ? parts.flatMap((part) => wordsOf(prng, part)) : [pick(prng, samples)];
    return token === undefined ? words : [token, ...words];
  }).flat();
}

function drawDeclared(prng: Prng): Words[] {
  const specs = [...CALLS.values()];
  const drawn = Array.from({ length: 4 * COMMANDS }, () => {
    const spec = pick(prng, specs);
    return [spec.name, ...spec.arguments.flatMap((argument) => wordsOf(prng, argument))];
  });
  // Several self-tests would exceed the budget of one transaction.
  const selfTestAt = drawn.findIndex(([name]) => name === 'pfselftest');
  return drawn.filter(([name], at) => name !== 'pfselftest' || at === selfTestAt);
}

/** False for the documented differences of a plain request: cursors, randomness, encodings and other keyspaces. */
function isComparable([given = '', ...args]: Words): boolean {
  const name = given.toLowerCase();
  const spec = CALLS.get(name);
  if (spec === undefined || !isQueued([name, ...args])) return false;
  // An argument over a limit aborts a transaction when it is queued (api/resp/large-requests.test.ts).
  if (sizeError(spec, args.map(latin1ToBytes), LIMITS, SUPPORTED_LEVEL) !== null) return false;
  if (name === 'object') return !/^(encoding|idletime)$/i.test(args[0] ?? '');
  // Only a plain request waits (conformance/redis-blocking.test.ts).
  if (spec.flags.includes('blocking') && (!name.startsWith('xread') || args.some((word) => /^block$/i.test(word))))
    return false;
  if (spec.flags.includes('noscript') || /^[hsz]rand/.test(name)) return false;
  return name === 'copy' ? !args.includes('DB') : name !== 'scan' && name !== 'randomkey';
}

interface Way {
  readonly requests: (commands: readonly Words[]) => readonly Words[];
  /** The replies of the commands, concatenated. */
  readonly replies: (all: readonly string[]) => string;
}

const PLAIN: Way = { requests: (commands) => commands, replies: (all) => all.join('') };

/** The reference: each command is the only call of a transaction, so nothing but `run` is involved. */
const EACH_IN_MULTI: Way = {
  requests: (commands) => commands.flatMap((words) => [['MULTI'], words, ['EXEC']]),
  replies: (all) => all.flatMap((reply, at) => (at % 3 === 2 ? reply.slice('*1\r\n'.length) : [])).join(''),
};

const WAYS: Readonly<Record<string, Way>> = {
  alone: PLAIN,
  'all in one MULTI': {
    requests: (commands) => [['MULTI'], ...commands, ['EXEC']],
    replies: (all) => all.at(-1)?.replace(/^\*\d+\r\n/, '') ?? '',
  },
  'from EVAL': {
    ...PLAIN,
    requests: (commands) => commands.map((words) => ['EVAL', 'return redis.pcall(unpack(ARGV))', '0', ...words]),
  },
};

interface Outcome {
  readonly replies: readonly string[];
  readonly state: readonly string[];
  readonly events: readonly string[];
}

async function outcomeOf(t: Test, way: Way, commands: readonly Words[]): Promise<Outcome> {
  const { client, router, server } = await openRespSession(t, {
    keyspaces: ['default'],
    limits: LIMITS,
  });
  const { store } = router.defaultKeyspace;
  const history = store.keepHistory();
  history.keepsCauses = true;
  const replies = way.replies(await ask(client, way.requests(commands)));
  await server.close();
  const { items } = store.scan({ start: '', end: null, limit: 1000, maxBytes: Infinity });
  const revisions = Array.from({ length: history.last }, (_, at) => (at + 1) as Revision);
  return {
    replies: replies.split('\r\n'),
    state: items.map(([key, { end, expiresAtMs, source, start }]) =>
      JSON.stringify([key, Buffer.from(source.subarray(start, end)).toString('latin1'), expiresAtMs]),
    ),
    events: revisions.flatMap((revision) =>
      Array.from(eventsOf(history.at(revision), history.causeOf(revision)), ([{ name, type }, key]) =>
        [type, name, key].join(' '),
      ),
    ),
  };
}

function ask(client: RawClient, requests: readonly Words[]): Promise<string[]> {
  client.send(Buffer.concat(requests.map((words) => encodeRequest(...words))));
  return client.replies(requests.length);
}

/** Lua rounds integer replies of 16 digits or more, and does not tell a null array from a null string. */
function asLuaSees(outcome: Outcome): Outcome {
  return {
    ...outcome,
    replies: outcome.replies.map((line) => line.replace(/^:-?\d{16,}$/, ':large').replace(/^\*-1$/, '$$-1')),
  };
}

function sequences(seed: number): (readonly [name: string, commands: Words[]])[] {
  const drawn = Object.entries(FAMILIES).map(
    ([name, family]) => [name, drawCommands(createPrng(seed), family, Date.now(), COMMANDS)] as const,
  );
  const all = [...drawn, ['declared arguments', drawDeclared(createPrng(seed))] as const];
  return all.map(([name, commands]) => [`${name}, seed ${seed}`, commands.filter(isComparable)]);
}

/** Omits the commands that may have met the value limit, which undoes a transaction or script (limits.test.ts). */
async function withinLimits(t: Test, commands: readonly Words[]): Promise<Words[]> {
  const { client, server } = await openRespSession(t, { keyspaces: ['default'], limits: LIMITS });
  const replies = await ask(client, commands);
  await server.close();
  return commands.filter((_, at) => !/^-ERR (string exceeds|bit offset is not|.*the limit is)/.test(replies[at] ?? ''));
}

t.test('the same commands give the same replies, state and events alone, in MULTI and from EVAL', async (t) => {
  stopWallClock(t);
  const seen = new Set<string>();
  for (let seed = 1; seed <= SEEDS; seed++) {
    for (const [name, drawn] of sequences(seed)) {
      const commands = await withinLimits(t, drawn);
      const expected = await outcomeOf(t, EACH_IN_MULTI, commands);
      for (const event of expected.events) seen.add(event.split(' ')[1] ?? '');
      for (const [how, way] of Object.entries(WAYS)) {
        const shown = how === 'from EVAL' ? asLuaSees : (outcome: Outcome) => outcome;
        t.strictSame(shown(await outcomeOf(t, way, commands)), shown(expected), `${name}: ${how}`);
      }
    }
  }
  t.ok(seen.size >= 13, `the commands had effects: ${[...seen].join(' ')}`);
});

t.test('an error that quotes a line end is the same from EVAL', async (t) => {
  const commands = [['EXPIRE', 'a', '1', 'x\r\n']];
  t.strictSame(await outcomeOf(t, WAYS['from EVAL'] as Way, commands), await outcomeOf(t, PLAIN, commands));
});
