import { edit, type Mutant } from '../mutant.js';

/** Each mutant removes a safeguard against lost or repeated writes. A unit test of CI must notice it. */
export const SAFEGUARD_MUTANTS: readonly Mutant[] = [
  {
    name: 'move-keys-evicted',
    title: 'eviction takes the keys of a MOVE below feature level 5',
    rule: 'none',
    test: 'test/unit/replica/groups/evictor.test.ts',
    edits: [edit('kv/state', 'isTransientKeyOf05(key)', 'false')],
  },
  {
    name: 'checkpoint-loses-lock-mark',
    title: 'a lease becomes evictable at a checkpoint',
    rule: 'none',
    test: 'test/unit/kv/locks.test.ts',
    edits: [edit('kv/records', ' || item.isLock === true', '')],
  },
  {
    name: 'upgrade-exposes-leases',
    title: 'a lease from before feature level 5 is evictable until its renewal',
    rule: 'none',
    test: 'test/unit/kv/locks.test.ts',
    edits: [edit('kv/locks', 'item.modRevision > unmarkedRevision', 'Number.isFinite(unmarkedRevision)')],
  },
  {
    name: 'lock-marked-beside-older-members',
    title: 'a group below feature level 5 marks locks, so that its members diverge',
    rule: 'none',
    test: 'test/unit/kv/locks.test.ts',
    edits: [edit('state-machine/operations', 'state.marksLocks === true && ', '')],
  },
  {
    name: 'handover-with-pending-writes',
    title: 'the source of a leaderless move leaves while it has pending writes',
    rule: 'none',
    test: 'test/unit/replica/control/placement/handover.test.ts',
    edits: [edit('replica/control/placement/handover', 'return writes.pendingWrites === 0 && ', 'return ')],
  },
  {
    name: 'returned-set-loses-expiry',
    title: 'a SET from a returned disk is written again without its expiry',
    rule: 'none',
    test: 'test/unit/kv/merged/repair.test.ts',
    edits: [edit('commands/merging/late-effects', ", latin1ToBytes('keepttl')", '')],
  },
  {
    name: 'move-overwrites-recreated-key',
    title: 'MOVE overwrites a key that a client has created meanwhile',
    rule: 'none',
    test: 'test/unit/api/resp/commands/move.test.ts',
    edits: [edit('commands/private-calls', '!isLive(tx, from) || tx.has(key)', '!isLive(tx, from)')],
  },
  {
    name: 'importer-repeats-commands',
    title: 'a resumed importer repeats the commands that a partition has applied',
    rule: 'none',
    test: 'test/unit/importer/target.test.ts',
    edits: [edit('importer/lane', 'origin === undefined || !this.hasApplied(origin)', 'true')],
  },
  {
    name: 'retired-beside-one-copy',
    title: 'one remaining copy of three permits retiring a disk',
    rule: 'none',
    test: 'test/unit/replica/control/repair/only-copies.test.ts',
    edits: [edit('replica/control/repair/only-copies', 'Math.ceil(holders / 2)', 'Math.floor(holders / 2)')],
  },
  {
    name: 'member-retired-during-replay',
    title: 'a replica that replays an old membership treats a later member as removed',
    rule: 'G1',
    test: 'test/unit/replica/control/members/outdated-membership.test.ts',
    edits: [edit('replica/control/control-plane', ', ...this.#keepOmitted(member)', '')],
  },
  {
    name: 'member-stays-retired',
    title: 'the origin of a replica that has gossiped before its addition stays retired',
    rule: 'G1',
    test: 'test/unit/engines/leaderless/stability.test.ts',
    edits: [edit('engines/leaderless/digest', 'reinstate(state, digest.origin);', '')],
  },
  {
    name: 'settled-despite-abandoned-origin',
    title: 'a barrier passes while batches of an abandoned origin may be in flight',
    rule: 'none',
    test: 'test/unit/replica/groups/leaderless/settler-barrier.test.ts',
    edits: [
      edit('replica/groups/leaderless/settler', 'seq === 0 || writers.has(origin) || core.isRetired(origin)', 'true'),
    ],
  },
  {
    name: 'returned-type-loses-expiry',
    title: 'a key whose type a returned disk has changed is written again without its expiry',
    rule: 'none',
    test: 'test/unit/kv/merged/repair.test.ts',
    edits: [edit('commands/merging/late-effects', 'kept?.expiresAtMs', 'before?.expiresAtMs')],
  },
];
