import { HEALED_LINKS } from '../../../src/lab/sim/plan/healed.js';
import type { MergingMix, Plan } from '../../../src/lab/sim/plan/plan.js';
import { cutOffSwitch } from '../../sim/switch-plan.js';
import { directed, type Action } from '../directed.js';
import type { Mutant } from '../mutant.js';

const MERGING = { engine: 'lww', merge: true, rule: 'G5', by: ['merged-as-specified'] } as const;

const APART: Action = ['compact-apart', { durationMs: 300 }];
const WIPE: Action = ['wipe', { target: 'any', restartMs: 20, replace: true }];

/** Busy clients of one type, on links so slow that most writes are concurrent. */
function contended(
  mix: Pick<MergingMix, 'removals' | 'types'> & Partial<MergingMix>,
  actions: readonly Action[],
  everyMs = 500,
): Plan {
  return directed(actions, {
    engine: 'lww',
    expected: 0,
    leaderless: { conflicts: 'merge', gossipMs: 60, sessionWaitMs: 200, limits: {} },
    merging: { expiry: 0, otherTypes: 0, large: 0, ...mix },
    network: { ...HEALED_LINKS, delayMinMs: 10, delayMeanMs: 10 },
    client: { session: false, thinkMeanMs: everyMs / 40 },
    everyMs,
  });
}

/** Mistakes in the data types of a merging keyspace (src/kv/merged/DESIGN.md). */
export const MERGING_MUTANTS: readonly Mutant[] = [
  {
    ...MERGING,
    name: 'removal-takes-unseen',
    title: 'the removal of an element also takes concurrent additions',
    plan: contended({ types: ['set'], removals: 0.4 }, [APART, APART]),
    edits: [
      { file: 'src/kv/merged/generation-draft.js', find: 'withoutSeen(before, hasSeen)', replace: 'EMPTY_REGISTER' },
    ],
  },
  {
    ...MERGING,
    name: 'removed-increments-return',
    title: 'a removal leaves the increments that it has seen, if their origin has made another',
    edits: [{ file: 'src/kv/merged/draft.js', find: 'return this.cut(effect.cuts);', replace: 'return;' }],
  },
  {
    ...MERGING,
    name: 'share-restarts-at-zero',
    title: 'a member that has dropped a share counts on from zero, so that later cuts take too much',
    plan: contended({ types: ['zset'], removals: 0 }, [APART, APART, APART, APART, APART, APART], 400),
    edits: [{ file: 'src/kv/merged/register.js', find: 'own?.removed ?? previous ??', replace: 'own?.removed ??' }],
  },
  {
    ...MERGING,
    name: 'full-sync-keeps-removed',
    title: 'a full sync keeps the elements that its sender has removed',
    faults: ['partition', 'checkpoint'],
    edits: [{ file: 'src/kv/merged/join.js', find: 'this.#joinRegister(type, member, EMPTY_REGISTER);', replace: '' }],
  },
  {
    ...MERGING,
    name: 'full-sync-without-cuts',
    title: 'a full sync does not apply the cuts that one side lacked',
    plan: contended({ types: ['hash', 'zset'], removals: 0.1 }, [APART, APART, APART, APART]),
    edits: [{ file: 'src/kv/merged/join.js', find: '.cut(logged.cuts)', replace: '' }],
  },
  {
    ...MERGING,
    name: 'earlier-deadline-wins',
    title: 'the earlier of two concurrent deadlines wins',
    edits: [
      {
        file: 'src/kv/merged/generation.js',
        find: 'Math.max(atMs, latestMs ?? 0)',
        replace: 'Math.min(atMs, latestMs ?? atMs)',
      },
    ],
  },
  {
    ...MERGING,
    name: 'write-clears-expired',
    title: 'a write to a key that has expired at its replica clears it, although another replica has renewed it',
    rule: 'G14',
    plan: contended({ types: ['string', 'hash'], removals: 0, expiry: 0.3 }, [APART, APART, APART, APART]),
    edits: [
      { file: 'src/commands/merging/recorder.js', find: 'partCount(each) === 0', replace: '!isLive(each, nowMs)' },
    ],
  },
  {
    ...MERGING,
    name: 'merge-batch-not-causal',
    title: 'lww applies a merge batch before the writes that it has seen',
    rule: 'D1',
    by: ['dependencies-first'],
    edits: [
      {
        file: 'src/replica/groups/leaderless/open-engine.js',
        find: 'createLww(options, isMergeBatch)',
        replace: 'createLww(options)',
      },
    ],
  },
  {
    name: 'executes-before-applying',
    title: 'a batch depends on durable writes that its commands have not seen',
    rule: 'D1',
    // A command has to arrive in the turn in which a peer's batch becomes durable, which is rare in simulations.
    test: 'test/unit/engines/leaderless/delivery.test.ts',
    edits: [
      {
        file: 'src/engines/leaderless/index.js',
        find: 'outbox.deliver.length > 0 || parked.length',
        replace: 'parked.length',
      },
    ],
  },
  {
    ...MERGING,
    name: 'version-names-one-write',
    title: 'a session token names only one of the concurrent writes of a key',
    rule: 'D3',
    by: ['version-names-value', 'quorum-read-freshness'],
    edits: [{ file: 'src/kv/merged/reader.js', find: 'stored.writes.map(', replace: 'stored.writes.slice(-1).map(' }],
  },
  {
    ...MERGING,
    name: 'empty-key-dropped-early',
    title: 'a member drops empty keys and cuts while concurrent writes may still arrive',
    rule: 'G6',
    by: ['merged-as-specified', 'version-names-value'],
    edits: [{ file: 'src/kv/merged/state.js', find: 'Math.min(counter, this.#settledTo)', replace: '2 ** 40' }],
  },
  {
    ...MERGING,
    name: 'adoption-undoes-straggler',
    title: 'an adopted value outlives the write of a member that has not switched yet',
    by: ['stragglers-restated'],
    plan: cutOffSwitch('lww'),
    edits: [{ file: 'src/kv/merged/stragglers.js', find: 'isDue(straggler, stored)', replace: 'false' }],
  },
  {
    ...MERGING,
    name: 'last-nx-wins',
    title: 'of two concurrent ZADD NX, the later one sets the score',
    test: 'test/unit/kv/merged/timelines.test.ts',
    edits: [
      {
        file: 'src/kv/merged/register.js',
        find: 'return isLater(other, one);',
        replace: 'return isLater(one, other);',
      },
    ],
  },
  {
    ...MERGING,
    name: 'fold-drops-shares',
    title: 'folding the shares of lost disks keeps the increments of only one',
    rule: 'G6',
    plan: contended({ types: ['string'], removals: 0 }, [WIPE, WIPE, WIPE], 1500),
    edits: [{ file: 'src/kv/merged/register.js', find: 'subtract(other.total, other.removed.amount)', replace: '0' }],
  },
];
