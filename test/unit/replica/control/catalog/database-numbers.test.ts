import t from 'tap';
import { databaseLines } from '../../../../../src/cli/output/endpoints.js';
import { loadTopology } from '../../../../../src/config/load.js';
import type { Topology } from '../../../../../src/config/topology.js';
import { claimsFor, numbersOf, type Claims } from '../../../../../src/replica/control/catalog/database-numbers.js';

function topologyOf(keyspaces: object): Topology {
  const replicas = [{ id: 'n1', peer: '127.0.0.1:7101' }];
  return loadTopology({ text: JSON.stringify({ cluster: 'c', memory: true, replicas, keyspaces }) }).topology;
}

function claimsOf(areFixed: boolean, owners: Readonly<Record<number, string>> = {}): Claims {
  return { areFixed, owners: new Map(Object.entries(owners).map(([number, name]) => [Number(number), name])) };
}

function numbers(keyspaces: object, claims: Claims): Record<string, number> {
  return Object.fromEntries(numbersOf(topologyOf(keyspaces).keyspaces, [], claims));
}

t.test('before the claims, keyspaces are numbered by position unless they state a number', async (t) => {
  t.strictSame(numbers({ a: {}, default: {}, b: {} }, claimsOf(false, { 64: 'made' })), {
    default: 0,
    a: 1,
    b: 2,
    made: 64,
  });
  t.strictSame(numbers({ default: {}, a: {}, b: {}, c: { database: 1 } }, claimsOf(false)), {
    default: 0,
    a: 16,
    b: 2,
    c: 1,
  });
  t.strictSame(numbers({ default: {}, made: {} }, claimsOf(false, { 64: 'made' })), { default: 0, made: 1 });
});

t.test(
  'claims outweigh the file, and a later keyspace gets its position or stated number only if that is free',
  async (t) => {
    const claims = claimsOf(true, { 1: 'a', 2: 'gone', 3: 'default.3' });
    const later = { default: {}, b: {}, c: { database: 3 }, d: { database: 4 }, a: { database: 5 } };
    t.strictSame(numbers(later, claims), { default: 0, a: 1, gone: 2, 'default.3': 3, d: 4, b: 16, c: 17 });
    t.hasStrict(claimsFor(numbersOf(topologyOf(later).keyspaces, [], claims), claims), [
      { key: 'database/4', condition: { kind: 'absent' } },
      { key: 'database/16', condition: { kind: 'absent' } },
      { key: 'database/17', condition: { kind: 'absent' } },
    ]);
    t.matchStrict(numbers({ default: {}, a: {}, appended: {} }, claimsOf(true, { 1: 'a' })), { a: 1, appended: 2 });
    t.matchStrict(numbers({ default: {}, inserted: {}, a: {} }, claimsOf(true, { 1: 'a' })), { a: 1, inserted: 16 });
    t.strictSame(claimsFor(numbersOf(topologyOf({ default: {}, a: {} }).keyspaces, [], claims), claims), []);
  },
);

t.test('a topology may not state a number twice, nor move the default keyspace', async (t) => {
  t.throws(() => topologyOf({ default: {}, a: { database: 2 }, b: { database: 2 } }), /the number of keyspace a/);
  t.throws(() => topologyOf({ a: { database: 0 }, default: {} }), /the number of keyspace default/);
  t.throws(() => topologyOf({ only: { database: 1 } }), /the default keyspace is database 0/);
  t.doesNotThrow(() => topologyOf({ default: { database: 0 } }));
});

t.test('the banner shows the engine of each number, and a stated number that was not given', async (t) => {
  const like = (database: number) => ({ database, keyspace: `default.${database}`, engine: 'raft' });
  const databases = [
    { database: 0, keyspace: 'default', engine: 'raft' },
    like(1),
    { database: 2, keyspace: 'likes', engine: 'lww' },
    ...[3, 4, 5, 7].map(like),
  ];
  t.strictSame(databaseLines(topologyOf({ default: {}, likes: { engine: 'lww', database: 9 } }), databases), [
    'databases  0 default (raft), 1 like default (raft), 2 likes (lww), 3-5 like default (raft), 7 like default (raft)',
    'warning: keyspace likes is database 2, not 9: numbers that are given out never change',
    '',
  ]);
});
