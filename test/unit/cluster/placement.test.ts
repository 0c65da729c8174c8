import t from 'tap';
import { hashSlot, hashSlotOfBytes } from '../../../src/base/hash-slot.js';
import { partitionOf } from '../../../src/base/hash-slot.js';
import { groupsOf } from '../../../src/cluster/placement.js';
import { loadTopology } from '../../../src/config/load.js';
import * as fc from '../../fixtures/fast-check.js';

const { topology } = loadTopology({
  text: `cluster: demo
replicas:
  - { id: n1, peer: 127.0.0.1:7101 }
  - { id: n2, peer: 127.0.0.1:7102 }
  - { id: n3, peer: 127.0.0.1:7103 }
keyspaces: { carts: { engine: raft }, default: { engine: raft } }
`,
});

t.test('one group per partition of each keyspace, on every replica', (t) => {
  const members = ['n1', 'n2', 'n3'];
  const keyspaces = topology.keyspaces.map((config) => ({ ...config, partitions: config.name === 'carts' ? 2 : 1 }));
  t.strictSame(groupsOf({ ...topology, keyspaces }), [
    { group: 'default/0', keyspace: 'default', partition: 0, members },
    { group: 'carts/0', keyspace: 'carts', partition: 0, members },
    { group: 'carts/1', keyspace: 'carts', partition: 1, members },
  ]);
  t.end();
});

t.test('a key is in the partition of its hash slot, also when there are twice as many', (t) => {
  for (const key of ['', 'a', 'key', '\u0000\u00ff', 'x'.repeat(1024)]) {
    t.equal(partitionOf(key, 1), 0);
    for (let partitions = 1; partitions < 4096; partitions *= 2) {
      t.equal(partitionOf(key, 2 * partitions) >> 1, partitionOf(key, partitions));
    }
  }
  t.end();
});

t.test('keys spread evenly over partitions', (t) => {
  const counts = Array.from({ length: 16 }, () => 0);
  const keys = 16_000;
  for (let n = 0; n < keys; n++) {
    const partition = partitionOf(`user:${n}`, counts.length);
    counts[partition] = (counts[partition] ?? 0) + 1;
  }
  // The standard deviation of a fair spread is about 31; six of them do not happen by chance.
  for (const count of counts) t.ok(Math.abs(count - 1000) < 190, `${count} keys`);
  t.end();
});

t.test('hash slots are those of Redis Cluster', (t) => {
  // As `CLUSTER KEYSLOT` of redis-server 7.0 answers.
  const slots = {
    '': 0,
    123456789: 12_739,
    foo: 12_182,
    '{user1000}.following': 3443,
    '{}x': 10_595,
    '{{a}}': 10_276,
    'a{b}{c}': 3300,
  };
  for (const [key, slot] of Object.entries(slots)) t.equal(hashSlot(key), slot, JSON.stringify(key));
  t.end();
});

t.test('the bytes of a key have the slot of the key', async (t) => {
  const key = fc.string({ unit: fc.constantFrom('{', '}', 'a', 'b', '\xff', '\0'), maxLength: 12 });
  fc.assert(
    fc.property(key, fc.nat(3), (name, before) => {
      const bytes = Buffer.concat([Buffer.from('{x}'.slice(0, before)), Buffer.from(name, 'latin1'), Buffer.from('}')]);
      t.equal(hashSlotOfBytes(bytes, before, before + name.length), hashSlot(name), JSON.stringify(name));
    }),
  );
});
