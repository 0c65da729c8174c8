import { directed, repeated, SLOW_DISKS } from '../directed.js';
import type { Mutant } from '../mutant.js';

/** Who belongs to the group, and who counts. */
export const MEMBERSHIP_MUTANTS: readonly Mutant[] = [
  {
    name: 'joint-commit-by-new-voters',
    title: 'while a change is under way, only the new voters count for commits',
    rule: 'C5',
    plan: directed([['replace', { target: 'follower' }]], { ...SLOW_DISKS, replicas: 2, everyMs: 2000 }),
    edits: [
      {
        file: 'src/engines/raft/quorum.js',
        find: '    return isJoint(membership) ? Math.min(reached, reachedIn(membership.outgoing, valueOf)) : reached;',
        replace: '    return reached;',
      },
    ],
  },
  {
    name: 'joint-election-by-new-voters',
    title: 'while a change is under way, only the new voters count in elections',
    rule: 'C5',
    plan: directed(['split-joint'], { everyMs: 2000 }),
    edits: [
      {
        file: 'src/engines/raft/quorum.js',
        find: `    if (!isJoint(membership) || result === 'lost')`,
        replace: `    if (result !== 'never')`,
      },
    ],
  },
  {
    name: 'membership-in-force-when-committed',
    title: 'a membership is in force when it is committed, not when it is appended',
    rule: 'M2',
    edits: [
      {
        file: 'src/engines/raft/state.js',
        find: '    return state.memberships.pair.latest.membership;',
        replace: '    return state.memberships.pair.committed.membership;',
      },
    ],
  },
  {
    name: 'change-before-own-term',
    title: 'a new leader changes the membership before it has committed anything',
    rule: 'M1',
    plan: directed(['change-at-election']),
    edits: [
      {
        file: 'src/engines/raft/change.js',
        find: '    if (latest !== committed || isJoint(latest.membership) || !termStartCommitted(state))',
        replace: '    if (latest !== committed || isJoint(latest.membership))',
      },
    ],
  },
  {
    name: 'two-changes-at-once',
    title: 'a change is begun while another is not committed',
    rule: 'M1',
    plan: directed([['grow', { times: 2 }]], SLOW_DISKS),
    edits: [
      {
        file: 'src/engines/raft/change.js',
        find: '    if (latest !== committed || isJoint(latest.membership) || !termStartCommitted(state))',
        replace: '    if (isJoint(latest.membership) || !termStartCommitted(state))',
      },
    ],
  },
  {
    name: 'joint-left-early',
    title: 'the second step of a change follows the first at once',
    rule: 'C5',
    edits: [
      {
        file: 'src/engines/raft/change.js',
        find: `    if (latest !== committed || !termStartCommitted(state))
        return;`,
        replace: `    if (!termStartCommitted(state))
        return;`,
      },
    ],
  },
  {
    name: 'membership-not-undone',
    title: 'a truncated membership stays in force',
    rule: 'M2',
    plan: directed(['overwritten-change']),
    edits: [
      {
        file: 'src/engines/raft/follower.js',
        find: '            if (memberships.truncateFrom(entry.index))',
        replace: '            if (memberships === null)',
      },
    ],
  },
  {
    name: 'learner-counts',
    title: 'acknowledgements of learners count for commits',
    rule: 'M6',
    plan: directed([['grow', { times: 2 }]], SLOW_DISKS),
    edits: [
      {
        file: 'src/engines/raft/quorum.js',
        find: '    const reached = reachedIn(membership.voters, valueOf);',
        replace: `    const values = [...membership.voters, ...membership.learners].map(valueOf).sort((a, b) => b - a);
    const reached = values[majorityOf(membership.voters) - 1] ?? 0;`,
      },
    ],
  },
  {
    name: 'removed-id-reused',
    title: 'a removed id may be added again',
    rule: 'M3',
    plan: directed(['remove-and-add']),
    edits: [
      {
        file: 'src/engines/raft/membership-rules.js',
        find: '    if (before.removed.includes(member.id))',
        replace: '    if (before.removed === null)',
      },
      {
        file: 'src/engines/raft/membership-rules.js',
        find: '    if (removed.some((id) => isListed(membership, id)))',
        replace: '    if (removed === null)',
      },
    ],
  },
  {
    name: 'removed-id-forgotten',
    title: 'a removed voter is not remembered',
    rule: 'M3',
    edits: [
      {
        file: 'src/engines/raft/membership-rules.js',
        find: '        removed: [...joint.removed, ...gone],',
        replace: '        removed: joint.removed,',
      },
    ],
  },
  {
    name: 'wiped-replica-admitted',
    title: 'a replica with another data directory is admitted again',
    rule: 'M4',
    plan: directed([['grow', { times: 1 }], 'wipe-joined-voter'], { replicas: 2, everyMs: 3000, clients: 1 }),
    edits: [
      {
        file: 'src/replica/control/admission/verdict.js',
        find: '!isExpected && expected.length > 0',
        replace: 'false',
      },
      {
        file: 'src/replica/control/admission/verdict.js',
        find: 'bound.every((each) => each === folder)',
        replace: 'true',
      },
    ],
  },
  {
    name: 'bootstrap-in-one-phase',
    title: 'a replica takes part as soon as it has prepared',
    rule: 'M4',
    by: ['liveness'],
    edits: [
      {
        file: 'src/replica/control/founding/bootstrap.js',
        find: '        return { prepared, formed: prepared.length === 1, joining: false };',
        replace: '        return { prepared, formed: true, joining: false };',
      },
    ],
  },
  {
    name: 'snapshot-without-membership',
    title: 'an installed snapshot leaves the membership as it was',
    rule: 'M9',
    plan: directed(
      [
        ['isolate', { target: 'follower', direction: 'both', durationMs: 1000, silent: true }],
        ['grow', { times: 1 }],
        ...repeated(3, ['checkpoint', { target: 'all' }]),
      ],
      { everyMs: 300 },
    ),
    edits: [
      {
        file: 'src/engines/raft/snapshot.js',
        find: '    state.memberships.install(index, membership, agrees);',
        replace: '',
      },
    ],
  },
  {
    name: 'stays-leader-after-removal',
    title: 'a removed leader never hands over',
    rule: 'M7',
    plan: directed([['remove', { target: 'leader' }]]),
    edits: [
      {
        file: 'src/engines/raft/change.js',
        find: '    else if (!isVoter(membership, state.self) && state.transfer === null)',
        replace: '    else if (membership === null)',
      },
    ],
  },
];
