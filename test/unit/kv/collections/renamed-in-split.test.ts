import t from 'tap';
import { List } from '../../../../src/kv/collections/list.js';
import { PREFIX, PREFIX_END } from '../../../../src/kv/records.js';
import { keysOfRecords, updateOfPart } from '../../../../src/kv/split.js';
import { CollectionState } from '../../../fixtures/collection-state.js';
import { MapBase } from '../support.js';

t.test('a list that is renamed into a child during a split brings all of its records', async (t) => {
  const state = new CollectionState();
  const { base } = state;
  const elementRecords = () => new Map(base.range(PREFIX.element, PREFIX_END.element));
  state.transact((tx) => {
    const list = new List(tx.create('from', 'list'));
    for (let count = 0; count < 10; count++) list.push('right', [new Uint8Array(1000)]);
    tx.store(list.collection);
  });
  state.checkpoint();
  const [, ownerRecord = '', ...nodes] = elementRecords().keys();
  state.transact((tx) => tx.rename('from', 'to'));
  state.checkpoint();

  const part = { keyOf: keysOfRecords(base), belongs: (key: string) => key === 'to' };
  const copied = new Map(updateOfPart(base, new MapBase(), new Set([ownerRecord]), part).changes);
  t.ok(nodes.length > 10);
  t.strictSame([...copied.keys()], [ownerRecord, ...nodes]);
});
