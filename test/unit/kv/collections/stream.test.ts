import { deepStrictEqual, strictEqual } from 'node:assert/strict';
import t from 'tap';
import { latin1ToBytes } from '../../../../native-like/bytes/index.js';
import { createPrng, type Prng } from '../../../../src/base/prng.js';
import { stringOf } from '../../../../src/commands/arguments.js';
import type { ConsumerGroup } from '../../../../src/kv/collections/stream-groups.js';
import { MAX_ID, MIN_ID, UINT64_MAX, uint64, type StreamId } from '../../../../src/kv/collections/stream-id.js';
import { Stream, type StreamEntry } from '../../../../src/kv/collections/stream.js';
import { pick } from '../../../fixtures/call-commands.js';
import { CollectionState } from '../../../fixtures/collection-state.js';
import { effort, FIRST_SEED } from '../../../fixtures/effort.js';

/** The models number their ids from an origin, which puts them just below a boundary of the representation. */
const ORIGINS = [0n, (2n ** 53n - 1n) << 64n, (5n << 64n) + 2n ** 53n - 300n, (7n << 64n) + UINT64_MAX - 300n];

function idAt(origin: bigint, ordinal: number): StreamId {
  const value = origin + BigInt(ordinal);
  return { ms: uint64(value >> 64n), seq: uint64(value) };
}

function withStream<T>(state: CollectionState, work: (stream: Stream) => T): T {
  return state.transact((tx) => {
    const stream = new Stream(tx.collection('s', 'stream') ?? tx.create('s', 'stream'));
    const result = work(stream);
    tx.store(stream.collection);
    return result;
  });
}

function sometimesPersist(state: CollectionState, prng: Prng): void {
  const draw = prng.between(0, 14);
  if (draw === 0) state.checkpoint();
  if (draw === 1) state.restart();
}

function textOf({ fields, id }: StreamEntry): string {
  return `${id.ms}-${id.seq} ${fields.map(stringOf).join()}`;
}

function checkEntries(seed: number): void {
  const prng = createPrng(seed);
  const origin = ORIGINS[seed % ORIGINS.length] as bigint;
  const state = new CollectionState();
  const valueBytes = pick(prng, [5, 300, 5000]);
  let model: (readonly [ordinal: number, entry: StreamEntry])[] = [];
  let last = 0;
  const drawOrdinal = (): number => prng.between(Math.max(0, (model[0]?.[0] ?? 0) - 2), last + 2);
  const drawEntry = (): StreamEntry => {
    const pair = (): string[] => [pick(prng, ['f', 'f', 'f', '']), `${last}`.padEnd(prng.between(0, valueBytes), 'v')];
    const fields = Array.from({ length: prng.between(1, 2) }, pair).flat();
    last += prng.between(1, 3);
    const entry = { id: idAt(origin, last), fields: fields.map(latin1ToBytes) };
    model.push([last, entry]);
    return entry;
  };
  const trim = (stream: Stream): void => {
    const [isApproximate, byId, ordinal] = [prng.between(0, 1) === 0, prng.between(0, 1) === 0, drawOrdinal()];
    const old = model.filter(([each]) => each < ordinal).length;
    const threshold = byId ? idAt(origin, ordinal) : model.length - old;
    const removed = stream.trim({ threshold, isApproximate, limit: Infinity });
    strictEqual(isApproximate ? removed <= old && removed >= old - 100 : removed === old, true, `${removed} of ${old}`);
    model = model.slice(removed);
  };
  const deleteRun = (stream: Stream): void => {
    const from = drawOrdinal();
    for (let ordinal = from; ordinal < from + pick(prng, [1, 60]); ordinal++) {
      const at = model.findIndex(([each]) => each === ordinal);
      deepStrictEqual([stream.has(idAt(origin, ordinal)), stream.delete(idAt(origin, ordinal))], [at >= 0, at >= 0]);
      if (at >= 0) model.splice(at, 1);
    }
  };
  const append = (stream: Stream): void => stream.append(Array.from({ length: pick(prng, [1, 3, 120]) }, drawEntry));
  for (let step = 0; step < 60; step++) {
    withStream(state, (stream) => {
      for (let left = prng.between(1, 3); left > 0; left--) pick(prng, [append, append, deleteRun, trim])(stream);
      deepStrictEqual([stream.firstId, stream.topId], [model[0]?.[1].id ?? MIN_ID, model.at(-1)?.[1].id ?? MIN_ID]);
    });
    sometimesPersist(state, prng);
    withStream(state, (stream) => {
      const [from, to, reverse] = [drawOrdinal(), drawOrdinal(), prng.between(0, 1) === 0];
      const wanted = model.filter(([each]) => each >= from && each <= to).map(([, entry]) => textOf(entry));
      const found = Array.from(stream.entries(idAt(origin, from), idAt(origin, to), reverse), textOf);
      deepStrictEqual(reverse ? found.reverse() : found, wanted);
      strictEqual(stream.countAfter(idAt(origin, from), Infinity), model.filter(([each]) => each > from).length);
      strictEqual(stream.length, model.length);
    });
  }
  withStream(state, (stream) => stream.trim({ threshold: MAX_ID, isApproximate: false, limit: Infinity }));
  strictEqual(state.storedElements() <= 2, true, 'only the owner and the largest deleted id remain');
}

interface GroupModel {
  readonly consumers: Set<string>;
  /** The consumer and the number of deliveries of each pending ordinal. */
  readonly pending: Map<number, readonly [consumer: string, deliveries: number]>;
}

function assertGroup(group: ConsumerGroup, { consumers, pending }: GroupModel): void {
  const sorted = [...pending].sort(([one], [other]) => one - other);
  deepStrictEqual(
    Array.from(group.pendingEntries(), (one) => [
      one.id.seq,
      [stringOf(group.consumerName(one.consumer)), one.deliveries],
    ]),
    sorted,
  );
  deepStrictEqual(
    Array.from(group.consumers(), (one) => [
      stringOf(one.name),
      Array.from(group.pendingEntries(MIN_ID, one), ({ id }) => id.seq),
    ]),
    [...consumers].sort().map((name) => [name, sorted.filter(([, [owner]]) => owner === name).map(([seq]) => seq)]),
  );
}

function changeGroup(prng: Prng, group: ConsumerGroup, { consumers, pending }: GroupModel, name: string): void {
  const ordinals = Array.from({ length: pick(prng, [1, 5, 200]) }, () => prng.between(0, 500));
  const action = prng.between(0, 5);
  if (action === 0) {
    const removed = ordinals.filter((ordinal) => pending.delete(ordinal)).length;
    return strictEqual(group.removePending(ordinals.map((ordinal) => idAt(0n, ordinal))), removed);
  }
  const consumer = group.seeConsumer(latin1ToBytes(name), 1000);
  consumers.add(name);
  if (action === 1) {
    consumers.delete(name);
    for (const [ordinal, [owner]] of pending) if (owner === name) pending.delete(ordinal);
    return group.deleteConsumer(consumer);
  }
  const state = { consumer: consumer.number, deliveredMs: 1000, deliveries: prng.between(1, 9) };
  for (const ordinal of ordinals) pending.set(ordinal, [name, state.deliveries]);
  group.setPending([...new Set(ordinals)].map((ordinal) => ({ ...state, id: idAt(0n, ordinal) })));
}

function checkGroups(seed: number): void {
  const prng = createPrng(seed);
  const state = new CollectionState();
  const model = new Map<string, GroupModel>();
  const padding = 'n'.repeat(seed % 2 === 0 ? 0 : 3000);
  const drawName = (): string => pick(prng, ['', padding]) + pick(prng, ['', 'a', 'a\0', 'ab', '\xff']);
  for (let step = 0; step < 80; step++) {
    const name = drawName();
    withStream(state, ({ groups }) => {
      const position = { lastDeliveredId: idAt(0n, step), entriesRead: null };
      const group = groups.get(latin1ToBytes(name)) ?? groups.create(latin1ToBytes(name), position);
      const expected = model.get(name) ?? { consumers: new Set(), pending: new Map() };
      model.set(name, expected);
      for (let left = prng.between(1, 3); left > 0; left--) changeGroup(prng, group, expected, drawName());
      if (prng.between(0, 14) === 0 && model.delete(name)) group.destroy();
    });
    sometimesPersist(state, prng);
    withStream(state, ({ groups }) => {
      deepStrictEqual(
        Array.from(groups, (group) => stringOf(group.name)),
        [...model.keys()].sort(),
      );
      const group = groups.get(latin1ToBytes(name));
      if (group !== null) assertGroup(group, model.get(name) as GroupModel);
    });
  }
  withStream(state, ({ groups }) => Array.from(groups).forEach((group) => group.destroy()));
  strictEqual(state.storedElements() <= 1, true, 'only the owner remains');
}

for (const [subject, check] of Object.entries({ entries: checkEntries, groups: checkGroups })) {
  t.test(`the ${subject} of a stream match a model, and their removal leaves no records`, async (t) => {
    for (let seed = FIRST_SEED; seed < FIRST_SEED + effort(4, 20); seed++)
      t.doesNotThrow(() => check(seed), `seed ${seed}`);
  });
}
