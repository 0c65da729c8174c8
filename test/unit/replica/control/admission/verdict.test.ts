import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { votersOnly, type Membership } from '../../../../../src/engines/raft/membership.js';
import { verdictOn, type Applicant, type Knowledge } from '../../../../../src/replica/control/admission/verdict.js';
import { listingOf, type Admission } from '../../../../../src/wire/handshake.js';

const ROSTER = ['n1', 'n2', 'n3', 'n4', 'n5'].map(replicaId);
const [N1, N5] = [replicaId('n1'), replicaId('n5')];

/** Four voters, each bound to the directory `<id>-dir`; the learner n5; and the removed n6. */
const MEMBERSHIP: Membership = {
  ...votersOnly(ROSTER.slice(0, 4)),
  learners: [N5],
  removed: [replicaId('n6')],
  members: votersOnly(ROSTER).members.map((info) => ({ ...info, folder: info.id === N5 ? null : `${info.id}-dir` })),
};

const KNOWN: Knowledge = {
  self: N1,
  history: 'ours',
  roster: ROSTER,
  topology: { replicas: [] },
  folders: [],
  memberships: [MEMBERSHIP],
  committed: [MEMBERSHIP],
  introductions: [],
  former: [replicaId('n7')],
  addressesOf: (id) => [`${id}:7101`],
  formerAddressesOf: (id) => [`old-${id}:7101`],
  isVouchedFor: (_id, folder) => folder === 'admitted',
};

type Row = readonly [title: string, id: string, folder: string, stated: Partial<Applicant>, verdict: Admission];

/** The credentials of an empty directory at `address`, whose topology has the addresses `<host>:7101`. */
function empty(address: string, ...hosts: readonly string[]): Partial<Applicant> {
  const listed = hosts.map((host) => listingOf(host.slice(-2), `${host}:7101`));
  return { history: null, claim: { address, listed } };
}

const OTHER = { history: 'theirs' };
const NONE = { history: null };

const TABLE: readonly Row[] = [
  ['a voter', 'n2', 'n2-dir', {}, null],
  ['a learner with any directory', 'n5', 'new', {}, null],
  ['a voter without a history id', 'n2', 'n2-dir', empty('elsewhere:1'), null],
  ['a voter with another directory', 'n2', 'new', {}, 'foreign_folder'],
  ['a removed replica', 'n6', 'any', {}, 'removed_replica'],
  ['a replica that nobody names', 'n8', 'any', {}, 'unknown_replica'],
  ['an id that a recovery gave up', 'n7', 'any', {}, 'left_out'],
  ['the same, from before the recovery', 'n7', 'any', OTHER, 'left_out'],
  ['a voter of another history', 'n2', 'new', OTHER, 'other_history'],
  ['another history with the right directory', 'n2', 'n2-dir', OTHER, 'other_history'],
  ['a learner of another history', 'n5', 'any', OTHER, 'other_history'],
  ['another history is not told of a removal', 'n6', 'any', OTHER, 'other_history'],
  ['an unknown replica of another history', 'n8', 'any', OTHER, 'other_history'],
  ['an empty voter at its address', 'n2', 'new', empty('n2:7101'), 'foreign_folder'],
  ['an empty learner at its address', 'n5', 'new', empty('n5:7101'), null],
  ['an empty voter elsewhere', 'n2', 'new', empty('elsewhere:1', 'n1'), 'unproven_claim'],
  ['an empty learner elsewhere', 'n5', 'new', empty('elsewhere:1', 'n1'), 'unproven_claim'],
  ['an empty learner at an address that it has left', 'n5', 'new', empty('old-n5:7101'), 'unproven_claim'],
  ['a topology that agrees with two of five', 'n5', 'new', empty('elsewhere:1', 'n1', 'n2', 'x-n3'), 'unproven_claim'],
  ['its own entry does not count', 'n5', 'new', empty('elsewhere:1', 'n1', 'n2', 'n5'), 'unproven_claim'],
  ['a topology that agrees with three of five', 'n5', 'new', empty('elsewhere:1', 'n1', 'n2', 'n3'), null],
  ['an outdated topology', 'n5', 'new', empty('elsewhere:1', 'n1', 'old-n2', 'old-n3'), null],
  ['a directory that was vouched for', 'n5', 'admitted', empty('elsewhere:1'), null],
  ['a learner that answers a dial', 'n5', 'new', NONE, null],
  ['a voter without a history id, with another directory', 'n2', 'new', NONE, 'foreign_folder'],
];

t.test('the verdict of a member', async (t) => {
  for (const [title, id, folder, stated, verdict] of TABLE)
    t.equal(verdictOn({ id: replicaId(id), folder, history: 'ours', ...stated }, KNOWN), verdict, title);
});

t.test('a replica without a history judges neither histories nor claims', async (t) => {
  for (const stated of [OTHER, empty('elsewhere:1')])
    t.equal(verdictOn({ id: N5, folder: 'new', history: null, ...stated }, { ...KNOWN, history: null }), null);
});
