import t from 'tap';
import { repairChecks } from '../../../src/host/readiness.js';
import { rebuildText } from '../../../src/host/repair-warnings.js';
import type { RebuildStatus, RepairStatus } from '../../../src/replica/repair-status.js';

const MIB = 1024 ** 2;

function statusOf(rebuild: Partial<RebuildStatus>, isNewIncarnation = false): RepairStatus {
  const flags = {
    isPlaced: false,
    waitsForPeers: false,
    isStuck: false,
    isOnlyCopy: false,
    lackingBytes: 0,
    receivedBytes: 3 * MIB,
  };
  const rebuilding = [{ group: 'likes~7x2.3/0', engine: 'raft', ...flags, ...rebuild } as const];
  const rest = { waitsBecause: null, awaitedPeers: [], damaged: [], damagedSegments: 0, differing: [], waiting: [] };
  return { ...rest, isNewIncarnation, rebuilding, rebuilt: 7 };
}

t.test('the progress of a rebuild leaves out the groups of earlier repairs', async (t) => {
  t.equal(rebuildText(statusOf({}, true)), 'rebuilding likes/0 from other replicas (3 MiB received, 7 done)');
  t.equal(rebuildText(statusOf({})), 'rebuilding likes/0 from other replicas (3 MiB received)');
});

t.test('a rebuild that waits names the command that ends the wait', async (t) => {
  t.matchStrict(rebuildText(statusOf({ isStuck: true })), /`kvorum recover` on a survivor$/);
  t.matchStrict(rebuildText(statusOf({ isStuck: true, isPlaced: true })), /`kvorum keyspace recover --plan`$/);
  t.matchStrict(rebuildText(statusOf({ isStuck: true, engine: 'semisync' })), /`kvorum leader transfer --force`/);
  t.matchStrict(rebuildText(statusOf({ isStuck: true, engine: 'causal' })), /If all wait, `kvorum export`/);
  t.notMatch(rebuildText(statusOf({ waitsForPeers: true, isOnlyCopy: true })), /drop|delete/);
});

t.test('the repair of one group fails the readiness check only if it lacks room', async (t) => {
  t.strictSame(repairChecks(statusOf({})), []);
  t.matchStrict(repairChecks(statusOf({ lackingBytes: 11.5 * MIB })), [
    { ok: false, detail: /likes\/0 lacks room: .* 12 MiB/ },
  ]);
});
