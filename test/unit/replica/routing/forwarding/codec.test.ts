import t from 'tap';
import type { OriginId, ReplicaId, Revision, Term } from '../../../../../src/base/brand.js';
import { KvorumError } from '../../../../../src/base/errors/error.js';
import { LIMITS } from '../../../../../src/base/limits.js';
import { createPrng } from '../../../../../src/base/prng.js';
import type { CommandResult, Item, KeyString, KvReader, ScanOptions } from '../../../../../src/kv/types.js';
import {
  decodeAnswer,
  encodeAnswer,
  type AnswerContext,
  type ForwardedAnswer,
} from '../../../../../src/replica/routing/forwarding/answer.js';
import { PartialReader, stateOf } from '../../../../../src/replica/routing/forwarding/partial-state.js';
import {
  decodeRequest,
  encodeKeyPoll,
  encodeRequest,
  type ForwardedRequest,
} from '../../../../../src/replica/routing/forwarding/request.js';
import { LEVELS, type ReadOptions } from '../../../../../src/replica/router.js';
import { WireError } from '../../../../../src/wire/codec.js';
import * as fc from '../../../../fixtures/fast-check.js';
import { exactly } from '../../../../fixtures/patterns.js';

const number = fc.oneof(fc.nat(300), fc.maxSafeNat());
const positive = number.map((value) => Math.max(1, value));
const bytes = fc.uint8Array({ maxLength: 40 });
const key = fc.uint8Array({ minLength: 1, maxLength: 12 }).map((name) => Buffer.from(name).toString('latin1'));
const origin = fc.constantFrom('n1~0', 'n2~0123456789abcdef') as fc.Arbitrary<OriginId>;
const dot = fc.record({ origin, seq: positive });
const revision = positive as fc.Arbitrary<Revision>;

/** Of the fields given, any may be missing. */
function some<T extends object>(fields: { [K in keyof T]: fc.Arbitrary<T[K]> }): fc.Arbitrary<Partial<T>> {
  return fc.record(fields, { requiredKeys: [] }) as fc.Arbitrary<Partial<T>>;
}

const seen = some({
  revision,
  epoch: positive as fc.Arbitrary<Term>,
  dots: fc.array(dot, { minLength: 1, maxLength: 4 }),
  counter: number,
});
const range: fc.Arbitrary<ScanOptions> = fc.record({
  start: fc.oneof(fc.constant(''), key),
  end: fc.option(key),
  limit: fc.nat(10_000),
  maxBytes: number,
});
const write = fc.record({
  kind: fc.constant('write' as const),
  batch: bytes,
  countsMembers: fc.boolean(),
  options: some({
    seen,
    waitMs: number,
    level: fc.constantFrom(...LEVELS),
    askedAt: fc.constantFrom('n1', 'né') as fc.Arbitrary<ReplicaId>,
    replacesAll: fc.constant(true as const),
    context: fc.array(dot, { minLength: 1, maxLength: 4 }),
    expiresAtMs: positive,
  }),
});
const read = fc.record({
  kind: fc.constant('read' as const),
  consistency: fc.constantFrom('linearizable' as const, 'follower' as const, 'each_quorum' as const),
  options: some({ seen, waitMs: number, keys: fc.array(key, { minLength: 1, maxLength: 5 }), range }),
});
const anyRequest = fc.oneof(write, read) as fc.Arbitrary<ForwardedRequest>;

const item: fc.Arbitrary<Item> = fc
  .record({
    value: bytes,
    fields: fc.record({ createRevision: revision, modRevision: revision, version: positive }),
    more: some({
      dot,
      expiresAtMs: positive,
      siblings: fc.array(fc.record({ value: bytes, dot }), { minLength: 1, maxLength: 3 }),
    }),
  })
  .map(({ fields, more: { siblings, ...more }, value }) => ({
    source: value,
    start: 0,
    end: value.length,
    ...fields,
    ...more,
    ...(siblings && {
      siblings: siblings.map((each) => ({ source: each.value, start: 0, end: each.value.length, dot: each.dot })),
    }),
  }));
const int64 = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });
const result = fc
  .record({
    revision,
    operations: fc.array(
      fc.record({
        status: fc.constantFrom('created' as const, 'unmet' as const, 'value_would_be_too_large' as const),
        previous: fc.option(item),
        integer: fc.oneof(fc.constant(null), int64, number),
        revision: number as fc.Arbitrary<Revision>,
      }),
      { maxLength: 4 },
    ),
    error: fc.constantFrom(null, 'stale_seq' as const, 'session_conflict' as const),
    duplicate: fc.boolean(),
    dot: fc.option(dot, { nil: undefined }),
  })
  .map(({ dot: at, ...fields }): CommandResult => ({ ...fields, ...(at && { dot: at }) }));
const keyPosition = { log: fc.constantFrom('', '17 4.5 0'), next: number };
const changedKey = fc.record({
  key: fc.oneof(fc.constant(''), key),
  revision: number,
  origin: fc.oneof(fc.constant(''), origin),
});
const anyAnswer = fc.oneof(
  fc
    .record({ created: fc.boolean(), revision, dot: fc.option(dot, { nil: undefined }) })
    .map(({ dot: at, ...fields }) => ({ kind: 'put' as const, ...fields, ...(at && { dot: at }) })),
  result.map((done) => ({ kind: 'result' as const, result: done })),
);
const context = some<Required<AnswerContext>>({
  epoch: positive as fc.Arbitrary<Term>,
  acknowledged: fc.record({
    required: fc.nat(64),
    regions: fc.constantFrom(null, new Map<string | null, number>([['eu', 2], [null, 1]])), // prettier-ignore
  }),
});

/** So that a Buffer equals a Uint8Array with the same bytes. */
function shown(value: unknown): unknown {
  if (value instanceof Uint8Array) return `bytes:${Buffer.from(value).toString('hex')}`;
  if (value instanceof Map) return shown([...value]);
  if (Array.isArray(value)) return value.map(shown);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, shown(part)]));
}

t.test('a request comes back as it was sent', async (t) => {
  fc.assert(
    fc.property(anyRequest, (request) => {
      t.strictSame(shown(decodeRequest(encodeRequest(request))), shown(request));
    }),
  );
});

t.test('an answer comes back as it was sent', async (t) => {
  fc.assert(
    fc.property(anyAnswer, context, (answer, more) => {
      t.strictSame(shown(decodeAnswer(encodeAnswer(answer, more))), shown({ ...answer, ...more }));
    }),
  );
  const error = new KvorumError('not_leader', 'The leader is n2', { extra: { leader: 'n2' } });
  const back = decodeAnswer(encodeAnswer({ kind: 'error', error })) as ForwardedAnswer & { kind: 'error' };
  t.matchStrict(back.error, {
    code: exactly('not_leader'),
    message: exactly('The leader is n2'),
    extra: { leader: exactly('n2') },
  });
});

const keyPoll = fc.record({ kind: fc.constant('keys' as const), ...keyPosition });
const keyAnswer = fc.record({
  kind: fc.constant('keys' as const),
  changed: fc.record({ ...keyPosition, isGap: fc.boolean(), keys: fc.array(changedKey, { maxLength: 4 }) }),
});

t.test('the messages of client tracking come back as they were sent', async (t) => {
  fc.assert(
    fc.property(keyPoll, keyAnswer, (poll, answer) => {
      t.strictSame(
        shown([decodeRequest(encodeKeyPoll(poll)), decodeAnswer(encodeAnswer(answer))]),
        shown([poll, answer]),
      );
    }),
  );
  const first = { kind: 'keys', log: '', next: 0 };
  t.strictSame(decodeRequest(encodeKeyPoll(first)), first, 'a first poll has only default values');
  const call = { name: 'get', args: [Buffer.from('k')], wantsFootprint: true } as const;
  const request = { kind: 'read', consistency: 'stale', options: { call } } as const;
  t.strictSame(shown(decodeRequest(encodeRequest(request))), shown(request));
  const keys = Array.from({ length: LIMITS.batchOperations + 1 }, () => ({ key: 'k', revision: 1, origin: '' }));
  t.throws(() => decodeAnswer(encodeAnswer({ kind: 'keys', changed: { ...first, isGap: false, keys } })), WireError);
});

t.test('damaged bytes give a WireError, or something else that was meant', async (t) => {
  const prng = createPrng(1);
  const samples = [
    ...fc
      .sample(anyRequest, { numRuns: 100, seed: 1 })
      .map((request) => [encodeRequest(request), decodeRequest] as const),
    ...fc.sample(anyAnswer, { numRuns: 100, seed: 1 }).map((answer) => [encodeAnswer(answer), decodeAnswer] as const),
    ...fc.sample(keyPoll, { numRuns: 20, seed: 1 }).map((poll) => [encodeKeyPoll(poll), decodeRequest] as const),
    ...fc.sample(keyAnswer, { numRuns: 40, seed: 1 }).map((answer) => [encodeAnswer(answer), decodeAnswer] as const),
  ];
  let refused = 0;
  for (const [encoded, decode] of samples) {
    for (let time = 0; time < 50; time++) {
      const damaged = Buffer.from(encoded);
      if (damaged.length === 0) continue;
      damaged[prng.uint32() % damaged.length] = prng.uint32() % 256;
      try {
        decode(damaged.subarray(0, prng.uint32() % (damaged.length + 1)));
      } catch (error) {
        refused++;
        if (!(error instanceof WireError)) throw error;
      }
    }
  }
  t.ok(refused > 1000, `${refused} refused`);
});

t.test('too many keys, and keys that are too long, are refused before they are decoded', async (t) => {
  const of = (keys: readonly KeyString[]): Uint8Array =>
    encodeRequest({ kind: 'read', consistency: 'stale', options: { keys } });
  const many = Array.from({ length: LIMITS.batchOperations }, () => 'k');
  t.hasStrict(decodeRequest(of(many)), { kind: 'read' });
  t.throws(() => decodeRequest(of([...many, 'k'])), { message: /too many|more than/ });
  t.throws(() => decodeRequest(of(['k'.repeat(LIMITS.keyBytesCeiling + 1)])), { message: /keys of/ });
});

/** Keys k000, k001, … with values of `bytes`. */
function readerOf(count: number, valueBytes: number): KvReader {
  const source = new Uint8Array(valueBytes);
  const items = Array.from({ length: count }, (_, at): readonly [KeyString, Item] => {
    const name = `k${String(at).padStart(3, '0')}`;
    const numbers = { createRevision: 1 as Revision, modRevision: 1 as Revision, version: 1 };
    return [name, { source, start: 0, end: valueBytes, ...numbers }];
  });
  const known = new Map(items);
  return {
    get: (name) => known.get(name),
    has: (name) => known.has(name),
    scan: ({ end, limit, start }) => {
      const within = items.filter(([name]) => name >= start && (end === null || name < end));
      return { items: within.slice(0, limit), next: within[limit]?.[0] ?? null };
    },
    size: count,
    revision: 7 as Revision,
    nowMs: null,
  };
}

function sent(reader: KvReader, options: ReadOptions): PartialReader {
  const state = stateOf(reader, options);
  if (state instanceof KvorumError) throw state;
  const answer = decodeAnswer(encodeAnswer({ kind: 'state', state }));
  if (answer.kind !== 'state') throw new Error('not a state');
  return new PartialReader(answer.state, options);
}

t.test('a scan of what was sent gives what the partition has, and never leaves out keys', async (t) => {
  const local = readerOf(50, 3);
  const bound = fc.nat(60).map((at) => `k${String(at).padStart(3, '0')}`);
  const ranges = fc.record({ start: bound, end: fc.option(bound), limit: fc.integer({ min: 1, max: 60 }) });
  fc.assert(
    fc.property(ranges, ranges, (asked, wanted) => {
      const remote = sent(local, { range: { ...asked, maxBytes: 1e6 } });
      let start: KeyString | null = wanted.start;
      const found: KeyString[] = [];
      while (start !== null) {
        const page = remote.scan({ ...wanted, start, maxBytes: 1e6 });
        found.push(...page.items.map(([name]) => name));
        if (page.items.length === 0) break;
        start = page.next;
      }
      const all = local.scan({ ...wanted, limit: 100, maxBytes: 1e6 }).items.map(([name]) => name);
      // Where the scan stopped with `next`, keys before it are complete; with null, all are.
      const { next } = remote.scan({ ...wanted, start: start ?? 'z', maxBytes: 1e6 });
      const known = start === null ? all : all.filter((name) => name < (next ?? 'z'));
      t.strictSame(found, known);
    }),
  );
});

t.test('what does not fit an answer is cut, or refused', async (t) => {
  const large = readerOf(40, 1024 * 1024);
  const page = sent(large, { range: { start: '', end: null, limit: 40, maxBytes: LIMITS.scanBytes } });
  const { items, next } = page.scan({ start: '', end: null, limit: 40, maxBytes: 1e9 });
  t.equal(items.length, 16);
  t.equal(next, 'k016');
  const keys = large.scan({ start: '', end: null, limit: 40, maxBytes: 1e9 }).items.map(([name]) => name);
  t.hasStrict(stateOf(large, { keys }), { code: 'request_too_large' });
  t.equal(sent(large, { keys: keys.slice(0, 16) }).get('k015')?.end, 1024 * 1024);
  t.equal(sent(large, { keys: ['absent'] }).get('absent'), undefined);
  t.matchStrict(sent(large, {}), { size: 40, revision: 7, nowMs: null });
  t.strictSame(sent(large, {}).scan({ start: 'a', end: null, limit: 1, maxBytes: 1 }), { items: [], next: 'a' });
});
