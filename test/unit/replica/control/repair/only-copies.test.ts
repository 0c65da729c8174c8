import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import {
  hasLoneWrites,
  onlyCopiesObstacle,
  onlyCopiesOf,
  type CopyState,
  type OnlyCopy,
} from '../../../../../src/replica/control/repair/only-copies.js';
import type { KeyspaceRecord } from '../../../../../src/replica/control/metadata/records.js';
import type { SemisyncMember } from '../../../../../src/replica/groups/semisync/member.js';

const N1 = replicaId('n1');
const idsOf = (length: number): string[] => Array.from({ length }, (_, at) => `n${at + 1}`);

/** The only copies of n1, which holds partition 1. The next `copies` holders are in `state`, and the others absent. */
function onlyCopies(
  holders: number,
  copies: number,
  config: object = { engine: 'raft' },
  state: CopyState = 'working',
): readonly OnlyCopy[] {
  const record = {
    config: { name: 'k', ...config },
    assignment: [['n9'], idsOf(holders)],
  } as unknown as KeyspaceRecord;
  return onlyCopiesOf([record], N1, (holder) => (idsOf(1 + copies).includes(holder) ? state : 'absent'));
}

t.test('a disk is kept while it forms a majority with the absent holders', async (t) => {
  for (let holders = 1; holders <= 7; holders++) {
    for (let copies = 0; copies < holders; copies++)
      t.equal(
        onlyCopies(holders, copies).length,
        Number(2 * (holders - copies) > holders),
        `${copies} of ${holders} copies remain`,
      );
  }
});

t.test('a working semisync group needs only a leader and its write quorum', async (t) => {
  const config = { engine: 'semisync', writeQuorum: 1 };
  t.equal(onlyCopies(5, 2, config).length, 0);
  t.equal(onlyCopies(5, 1, config).length, 1);
  t.equal(onlyCopies(5, 2, config, 'stalled').length, 1);
  t.equal(onlyCopies(5, 3, config, 'stalled').length, 0);
});

t.test('the obstacle names the data at risk and the holders to start', async (t) => {
  t.matchStrict(
    onlyCopiesObstacle(N1, onlyCopies(3, 1)),
    /only copy of acknowledged writes to partition 1 of k\..* start n3 with/,
  );
  t.matchStrict(onlyCopiesObstacle(N1, onlyCopies(3, 0)), /only copy of partition 1 of k\..* start n2 or n3 with/);
  t.equal(onlyCopiesObstacle(N1, onlyCopies(3, 2)), null);
});

/** Whether n1 may have lone writes in a group of five. `quorums` are the write quorums at the commit index and at the last index. */
function isLone(leader: string, running: string, ...quorums: readonly [number, number]): boolean {
  const core = {
    leader,
    commitIndex: 0,
    lastIndex: 1,
    quorumAt: (at: number) => ({ writeQuorum: quorums[at] }),
    members: () => ({ latest: {} }),
  };
  const member = { core, memberships: { latest: { membership: { voters: idsOf(5) } } } } as unknown as SemisyncMember;
  return hasLoneWrites(member, N1, (voter) => running.includes(voter), false);
}

t.test('a semisync member has no lone writes if N - W others run, or a leader with W followers', async (t) => {
  t.equal(isLone('n1', 'n2 n3 n4 n5', 1, 1), false);
  t.equal(isLone('n1', 'n1 n2 n3 n4', 1, 1), true, 'its own new disk does not count');
  t.equal(isLone('n1', 'n2 n3 n4', 2, 2), false);
  t.equal(isLone('n1', 'n2 n3 n4', 2, 1), true, 'a lower write quorum may have committed');
  t.equal(isLone('n1', 'n2 n3 n4', 1, 2), true, 'a higher one may not have');
  t.equal(isLone('n2', 'n2 n3', 1, 1), false);
  t.equal(isLone('n2', 'n2', 1, 1), true, 'a leader without followers may be deposed');
  t.equal(isLone('n1', 'n2 n3 n4 n5', 0, 0), true, 'an asynchronous leader acknowledges alone');
});
