import { edit, type Mutant } from '../mutant.js';

const RACKS = 'test/unit/replica/groups/racks.test.ts';
const MISSED_MOUNT = 'test/unit/replica/control/repair/missed-mount.test.ts';

/** Mutants for replicas that share a host, and for a host that starts without its disk. */
export const HOST_MUTANTS: readonly Mutant[] = [
  {
    name: 'rack-fills-write-quorum',
    title: "a follower in the leader's rack fills the write quorum",
    rule: 'Q4',
    engine: 'semisync',
    by: ['durable-racks'],
    edits: [edit('engines/semisync/commit', 'upTo = limitByRacks(state, config, reached, upTo);', '')],
  },
  {
    name: 'rack-fills-quorum-level',
    title: 'a leaderless write at quorum is acknowledged by one rack',
    rule: 'Q1',
    engine: 'lww',
    by: ['durable-racks'],
    edits: [edit('replica/groups/common/levels', 'crowded.length < part.count', 'true')],
  },
  {
    name: 'new-keyspace-in-one-rack',
    title: 'a keyspace that begins while a rack is down has its majority in another rack',
    rule: 'Q4',
    test: 'test/unit/replica/control/placement/first-placement.test.ts',
    edits: [edit('replica/control/placement/first-placement', 'Math.min(copies, racksIn(before))', '0')],
  },
  {
    name: 'drain-lowers-quorum-silently',
    title: 'the plan of a drain does not say that it leaves writes in fewer racks',
    rule: 'Q1',
    test: RACKS,
    edits: [edit('replica/control/placement/lowered-quorums', 'next >= former', 'true')],
  },
  {
    name: 'database-has-first-write-quorum',
    title: 'a database that begins at a replica without a partition gets the write quorum of the topology',
    rule: 'Q3',
    test: RACKS,
    edits: [edit('replica/routing/replica-keyspaces', 'control.writeQuorums.tick();', '')],
  },
  {
    name: 'unsent-writes-retired',
    title: 'a start without the disk retires the directory with the only copy of leaderless writes',
    rule: 'M10',
    engine: 'lww',
    repair: true,
    by: ['last-copy-kept'],
    edits: [edit('replica/control/repair/repair', ' ?? this.#whyNotAdmitted(peer)', '')],
  },
  {
    name: 'recover-advised-at-once',
    title: 'an ordinary rebuild advises `kvorum recover`',
    rule: 'M10',
    test: MISSED_MOUNT,
    edits: [edit('replica/control/repair/repair', 'return waitedMs >= electionsMs', 'return Infinity >= electionsMs')],
  },
  {
    name: 'recover-hides-keyspace',
    title: '`kvorum recover` gives up a declared keyspace without naming it',
    rule: 'M10',
    test: 'test/unit/replica/control/offline/placed-survivor.test.ts',
    edits: [edit('replica/control/offline/recover', 'isEmpty(groupId(keyspace, partition))', 'false')],
  },
];
