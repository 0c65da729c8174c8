import t from 'tap';
import { logIndex, replicaId, term } from '../../../../../src/base/brand.js';
import { silentLogger } from '../../../../../src/base/logger.js';
import { createPrng } from '../../../../../src/base/prng.js';
import type { RebuildMessage } from '../../../../../src/engines/messages.js';
import { UNKNOWN_MEMBERSHIP, votersOnly, type Membership } from '../../../../../src/engines/raft/membership.js';
import { LateSystemGroup } from '../../../../../src/replica/control/legacy/late-system-group.js';
import type { RaftMember } from '../../../../../src/replica/groups/raft/member.js';
import { membershipCodec } from '../../../../../src/wire/membership-codec.js';

const idsOf = (text: string): ReturnType<typeof replicaId>[] => text.split(' ').map(replicaId);
const FOUNDERS = votersOnly(idsOf('n1 n2 n3'));

interface Answer {
  readonly term?: number;
  readonly isSound?: boolean;
  readonly founders?: Membership;
}

/** By default n4 asks n5 and n6, which have replaced the founders, and nobody knows those. */
interface Case {
  readonly self?: string;
  readonly voters?: string;
  readonly removed?: string;
  readonly own?: Answer;
  /** The answer of the last voter; null if it is down. */
  readonly last?: Answer | null;
  readonly caughtUp?: boolean;
  readonly isChanging?: boolean;
}

/** The voters with which the replica begins the system group after a round of answers; null if it does not. */
function begunWith({ self = 'n4', voters = 'n4 n5 n6', removed = 'n1 n2 n3', own = {}, ...rest }: Case): unknown {
  const { caughtUp = true, isChanging = false, last = {} } = rest;
  const membership = { ...votersOnly(idsOf(voters)), removed: idsOf(removed) };
  const memberships = { committed: { index: 7, membership }, latest: { index: isChanging ? 8 : 7, membership } };
  let begun: Membership | undefined;
  const raft = { term: own.term ?? 0, lastIndex: 0 };
  const system = { raft, founders: own.founders ?? UNKNOWN_MEMBERSHIP, form: (given: Membership) => (begun = given) };
  const sent: RebuildMessage[] = [];
  const late = new LateSystemGroup({
    self: replicaId(self),
    system: system as unknown as RaftMember,
    firstKeyspace: { member: { caughtUp, memberships } as unknown as RaftMember },
    prng: createPrng(1),
    logger: silentLogger,
    isRebuilding: () => own.isSound === false,
    send: (message) => sent.push(message),
  });
  late.check();
  for (const { from, id, to } of sent) {
    const answer = to === membership.voters.at(-1) ? last : {};
    if (answer === null) continue;
    late.onResponse({
      type: 'rebuildResponse',
      from: to,
      to: from,
      id,
      isSound: answer.isSound ?? true,
      isVerified: false,
      isInEveryQuorum: false,
      ballot: term(0),
      index: logIndex(0),
      term: term(answer.term ?? 0),
      founders: membershipCodec.encode(answer.founders ?? UNKNOWN_MEMBERSHIP),
      vector: [],
    });
  }
  late.check();
  return begun?.voters ?? null;
}

t.test('the lowest voter begins the system group alone once most founders are gone', async (t) => {
  t.strictSame(begunWith({}), ['n4']);
  t.strictSame(begunWith({ self: 'n3', voters: 'n3 n4 n5', removed: 'n1 n2', own: { founders: FOUNDERS } }), ['n3']);
});

t.test('no replica begins a system group that may exist, or that another one may begin', async (t) => {
  const cases: Readonly<Record<string, Case>> = {
    'another voter is lower': { self: 'n5' },
    'a voter is down': { last: null },
    'a voter has seen a term': { last: { term: 1 } },
    'a voter is being rebuilt': { last: { isSound: false } },
    'this replica has seen a term': { own: { term: 1 } },
    'this replica is being rebuilt': { own: { isSound: false } },
    'the founders are a majority': { self: 'n1', voters: 'n1 n2 n4', removed: 'n3', own: { founders: FOUNDERS } },
    'only a peer knows that': { self: 'a', voters: 'a n1 n2', removed: 'n3', last: { founders: FOUNDERS } },
    'the membership may be outdated': { caughtUp: false },
    'the membership is changing': { isChanging: true },
  };
  for (const [name, each] of Object.entries(cases)) t.equal(begunWith(each), null, name);
});
