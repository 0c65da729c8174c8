import t from 'tap';
import type { Token, User } from '../../../../src/access/users.js';
import { checkedUsers, savedUser } from '../../../../src/transfer/backup/format/access.js';
import type { BackupSummary, PartSummary } from '../../../../src/transfer/backup/format/checker.js';
import { optionsOf, type KeyspaceOptions, type SavedAccess } from '../../../../src/transfer/backup/format/settings.js';
import { revisionFloor } from '../../../../src/base/revision-floor.js';
import {
  createKeyspace,
  revisionAfter,
  savedOptions,
} from '../../../../src/transfer/backup/restore/restore-keyspaces.js';
import { planUsers, type UserCircumstances } from '../../../../src/transfer/backup/restore/restore-users.js';
import type { KeyspaceView } from '../../../../src/client/status.js';
import { keyspaceFrom } from '../../../../src/config/keyspace.js';
import { loadTopology } from '../../../../src/config/load.js';
import type { Topology } from '../../../../src/config/topology.js';
import { exactly } from '../../../fixtures/patterns.js';

const base64 = (bytes: number, fill = 1): string => Buffer.alloc(bytes, fill).toString('base64');
const PASSWORD = { cost: 2 ** 15, salt: base64(16), hash: base64(32) };
const ANN: User = { name: 'ann', password: PASSWORD, grants: [{ role: 'admin' }] };
const SHOP: User = { name: 'shop', password: null, grants: [{ role: 'write', keyspace: 'carts', prefix: 'a' }] };
const TOKEN: Token = { id: 'abcdefgh', user: 'shop', hash: base64(32), createdMs: 1, expiresAtMs: null, label: 'web' };

function access(users: readonly User[], tokens: readonly Token[] = []): SavedAccess {
  return { current: true, users, tokens };
}

const BACKUP = { protected: true, access: access([ANN, SHOP], [TOKEN]) };
const OPEN = { protected: false, access: access([]) };

function plan(backup: Parameters<typeof planUsers>[0], more: Partial<UserCircumstances>): [string, string] {
  const circumstances = { wanted: undefined, isWhole: true, target: OPEN, ...more };
  const { tokens, users, warnings } = planUsers(backup, circumstances);
  return [[...users.map(({ name }) => name), ...tokens.map(({ id }) => id)].join(), warnings.join(' ')];
}

t.test('a restore adds the users, or says that the cluster stays open', async (t) => {
  t.strictSame(plan(BACKUP, {}), ['ann,shop,abcdefgh', '']);
  t.strictSame(plan(BACKUP, { isWhole: false, wanted: true }), ['ann,shop,abcdefgh', '']);
  const staysOpen = [/^$/, /This cluster has no users/];
  t.matchStrict(plan(BACKUP, { isWhole: false }), staysOpen);
  t.matchStrict(plan(BACKUP, { wanted: false }), staysOpen);
  t.matchStrict(plan({ protected: true }, {}), staysOpen, 'the users were left out');
  t.matchStrict(plan({}, {}), staysOpen, 'a backup of an earlier version');
  t.strictSame(plan({ protected: false, access: access([]) }, {}), ['', '']);
  t.throws(() => plan({}, { wanted: true }), { code: exactly('usage') });
});

t.test('a restore never drops the denials of a user', async (t) => {
  const denied: User = { ...SHOP, denied: ['flushall', 'flushdb'] };
  const saved = savedUser(denied);
  t.strictSame(checkedUsers([saved], []).users, [denied]);
  t.strictSame(saved.grants, [], 'a release that knows no denials finds no rights');
  t.throws(() => checkedUsers([{ ...SHOP, denied: ['get'] }], []), { code: exactly('bad_request') });
  const backup = { protected: true, access: access([ANN, denied], [TOKEN]) };
  t.strictSame(plan(backup, {}), ['ann,shop,abcdefgh', '']);
  const having = (user: User): Partial<UserCircumstances> => ({
    target: { protected: true, access: access([ANN, user]) },
    wanted: true,
  });
  t.strictSame(plan(backup, having(saved)), ['abcdefgh', '']);
  t.matchStrict(plan(backup, having(SHOP)), [/^$/, /other rights/], 'a token gains no flush');
});

t.test('nor its ACL rules', async (t) => {
  const ruled: User = { ...SHOP, commands: ['-@all', '+get'], channels: ['news'] };
  const saved = JSON.parse(JSON.stringify(savedUser(ruled))) as User;
  t.strictSame(checkedUsers([saved], []).users, [ruled]);
  t.strictSame([saved.grants, 'restricted' in saved], [[], false], 'a release that knows no rules finds no rights');
  const backup = { protected: true, access: access([ANN, ruled]) };
  t.strictSame(plan(backup, {}), ['ann,shop', '']);
});

t.test('users that exist stay as they are', async (t) => {
  const ann = { ...ANN, password: { ...PASSWORD, hash: base64(32, 2) } };
  const target = { protected: true, access: access([ann]) };
  t.matchStrict(plan(BACKUP, { target, wanted: true }), [/^shop,abcdefgh$/, /keep their passwords: ann/]);
  const stronger = { protected: true, access: access([ANN, { ...SHOP, grants: ANN.grants }]) };
  t.matchStrict(plan(BACKUP, { target: stronger, wanted: true }), [/^$/, /tokens are not restored: shop/]);
});

t.test('a cluster that has users gets none without --users, and is told which', async (t) => {
  const having = (...users: User[]): UserCircumstances['target'] => ({
    protected: true,
    access: access(users),
  });
  const both = /so the users shop and 1 tokens of shop are not restored; --users adds them/;
  t.matchStrict(plan(BACKUP, { target: having(ANN) }), [/^$/, both]);
  t.matchStrict(plan(BACKUP, { target: having(ANN, SHOP) }), [/^$/, /so 1 tokens of shop are not restored/]);
  t.strictSame(plan(BACKUP, { target: having(ANN), wanted: true }), ['shop,abcdefgh', '']);
  t.strictSame(plan(BACKUP, { target: BACKUP }), ['', ''], 'nothing is left out');
});

t.test('users with selectors are not restored to a cluster that would drop those', async (t) => {
  const backup = {
    protected: true,
    access: access([ANN, { ...SHOP, selectors: [{ commands: ['+@all'], keys: [], channels: [] }] }]),
  };
  t.throws(() => plan(backup, {}), /The users shop need a cluster whose upgrade from 0.10 is finished/);
  t.strictSame(plan(backup, { target: { protected: false, access: { ...access([]), takes_selectors: true } } }), [
    'ann,shop',
    '',
  ]);
});

t.test('users of a backup are checked', async (t) => {
  t.strictSame(checkedUsers([{ ...ANN, created: 7 }, SHOP], [TOKEN]), { users: [ANN, SHOP], tokens: [TOKEN] });
  const passwords = [{ cost: 2 ** 30 }, { cost: 1000 }, { hash: base64(31) }, { salt: 5 }];
  const users = [
    null,
    { ...ANN, name: 5 },
    { ...ANN, hashes: [{}] },
    { ...ANN, nopass: 1 },
    { ...ANN, selectors: [{ commands: ['get'], keys: [], channels: [] }] },
    { ...ANN, grants: [{ role: 'root' }] },
    { ...ANN, grants: [{ role: 'admin', keyspace: 'carts' }] },
    ...passwords.map((wrong) => ({ ...ANN, password: { ...PASSWORD, ...wrong } })),
  ];
  for (const user of users) t.throws(() => checkedUsers([user], []), { code: exactly('bad_request') });
  for (const wrong of [{ id: '~' }, { hash: '' }, { expiresAtMs: 'never' }, { label: 'x'.repeat(129) }]) {
    t.throws(() => checkedUsers([], [{ ...TOKEN, ...wrong }]), { code: exactly('bad_request') });
  }
});

function topologyOf(ids: readonly string[], region: string): Topology {
  const replicas = ids.map((id, at) => ({
    id,
    region,
    peer: `127.0.0.1:${7001 + at}`,
    http: `127.0.0.1:${8001 + at}`,
  }));
  return loadTopology({ text: JSON.stringify({ cluster: 'c', replicas }) }).topology;
}

const THREE = topologyOf(['n1', 'n2', 'n3'], 'eu');

t.test('the saved options make the same keyspace', async (t) => {
  const all: readonly KeyspaceOptions[] = [
    { reads: 'stale', partitions: 4, hashSeed: 7, replicationFactor: 2, leaderRegion: 'eu' },
    { engine: 'semisync', leader: 'n2', writeQuorum: 0, allowAsync: true, promotion: 'manual', maxLagMs: 700 },
    { engine: 'causal', conflicts: 'siblings', conflictLog: 5, forwardTo: 'n3', writes: 'quorum' },
    { engine: 'lww', replicasPerRegion: 2, reads: 'all' },
  ];
  for (const options of all) {
    const config = keyspaceFrom(THREE, 'k', options);
    t.strictSame(keyspaceFrom(THREE, 'k', optionsOf(config)), config);
  }
});

t.test('only the options that do not fit the cluster are given up, each with a warning', async (t) => {
  const restore = async (topology: Topology, options: KeyspaceOptions): Promise<[KeyspaceOptions, string[]]> => {
    const given: string[] = [];
    let made: KeyspaceOptions = {};
    const create = async (name: string, settings = {}): Promise<KeyspaceView> => {
      made = optionsOf(keyspaceFrom(topology, name, settings));
      return {} as KeyspaceView;
    };
    const saved = optionsOf(keyspaceFrom(THREE, 'k', options));
    await createKeyspace({ createKeyspace: create }, 'k', saved, (text) =>
      given.push(/without (\w+)/.exec(text)?.[1] ?? ''),
    );
    return [made, given.sort()];
  };
  const semisync = { engine: 'semisync', writeQuorum: 2, reads: 'strong' };
  const others = topologyOf(['n4', 'n5', 'n6'], 'us');
  const [renamed, withoutLeader] = await restore(others, semisync);
  t.hasStrict(renamed, semisync);
  t.strictSame(withoutLeader, ['leader']);
  t.strictSame((await restore(topologyOf(['n1', 'n2'], 'eu'), semisync))[1], ['writeQuorum']);
  const placed = { replicationFactor: 2, leaderRegion: 'eu', reads: 'stale' };
  t.strictSame((await restore(others, placed))[1], ['leaderRegion']);
  const [alone, unplaced] = await restore(topologyOf(['n1'], 'eu'), placed);
  t.strictSame([alone['reads'], unplaced], ['stale', ['leaderRegion', 'replicationFactor']]);
  t.strictSame((await restore(others, { engine: 'causal', forwardTo: 'n1', writes: 'all' }))[1], ['forwardTo']);
});

t.test('revisions go on above all that were given out', async (t) => {
  const part = (partition: number, revision: number): Partial<PartSummary> => {
    return { keyspace: 'k', engine: 'semisync', partitions: 2, partition, revision, write_quorum: 1 + partition };
  };
  const old = { taken_at_ms: 1000, parts: [part(0, 70), part(1, 900)] } as unknown as BackupSummary;
  const backup = { ...old, settings: { k: { options: { writeQuorum: 1 }, lineage: 'one' } } };
  const nowMs = Date.UTC(2027, 0);
  const floor = revisionFloor(nowMs, 0);
  const after = (summary: BackupSummary, keyspace = 'k', bump?: number): number =>
    revisionAfter(summary, keyspace, { bump, nowMs });
  t.strictSame([after(old), after({ ...backup, taken_at_ms: nowMs })], [floor, floor], 'whatever the age');
  t.equal(after(old, 'created later'), floor);
  t.strictSame([after(old, 'k', 0), after(old, 'k', 1e15)], [floor, 1e15 + 900]);
  const ahead = (engine: string) => ({ parts: [{ ...part(0, floor + 7), engine }] }) as unknown as BackupSummary;
  t.equal(after(ahead('raft')), floor + 7 + 2e6, 'a backup of a cluster whose clocks were ahead');
  t.equal(after(ahead('lww')), floor, 'the counter of a leaderless keyspace is no fencing token');
  t.strictSame(savedOptions(backup, 'k'), { engine: 'semisync', partitions: 2, writeQuorum: 2 });
});
