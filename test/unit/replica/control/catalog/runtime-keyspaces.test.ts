import t from 'tap';
import {
  RuntimeKeyspaces,
  type RuntimeKeyspacesOptions,
} from '../../../../../src/replica/control/catalog/runtime-keyspaces.js';
import { exactly } from '../../../../fixtures/patterns.js';

/** A replica whose keyspace `orders` is being split. */
async function splitting() {
  const record = { config: { name: 'orders', partitions: 1 }, created: 1, revision: 2, splitting: { isHeld: false } };
  let looks = 0;
  const reader = Object.assign(new Map(), { scan: () => ({ items: [], next: null }) });
  const state = { records: [record] as readonly object[], member: { closed: false, reader } };
  const group = {
    member: state.member,
    get records() {
      if (++looks > 10_000) throw new Error('the request spins');
      return state.records;
    },
  };
  const options = {
    group,
    replica: { accounts: {} },
    topology: { keyspaces: [] },
    keyspace: () => ({}),
    store: { read: (_level: string, waiter: { onReadable(): void }) => waiter.onReadable() },
  } as unknown as RuntimeKeyspacesOptions;
  const split = new RuntimeKeyspaces(options).split('orders');
  await Promise.resolve(); // The request has caught up, and has looked at the record.
  return { record, state, split };
}

t.test('a request for a split ends when its keyspace is dropped and created again between two looks', async (t) => {
  const { record, split, state } = await splitting();
  state.records = [{ config: record.config, created: 5, revision: 5 }];
  await t.rejects(split, { code: exactly('unknown_keyspace') });
});

t.test('it ends when the replica stops', async (t) => {
  const { split, state } = await splitting();
  state.member.closed = true;
  await t.rejects(split, { code: exactly('outcome_unknown') });
});
