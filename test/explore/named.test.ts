/** Sequences that once failed, with the advice that each needs. */
import t from 'tap';
import { effort } from '../fixtures/effort.js';
import { explore, replayCommand } from './explore.js';

const advances = (stages: number): string => Array.from({ length: stages }, () => 'advance').join(' ');
/** Leaves `orders` without a quorum of its old copies, and n1 in the middle of rebuilding it. */
const DEPLETED = 'unlist:all wipe:n1 wipe:n3 relist';

/** The mutant that a sequence notices, the sequence, and the findings that the operator must follow. */
const NAMED: readonly (readonly [mutant: string, sequence: string, advice: string])[] = [
  ['no-joint-floor', `remove:n3 begin-add ${advances(5)} wipe:n1`, ''],
  // The raft groups are pairs by then and need `recover`, but the semisync pair must need no forced promotion before.
  ['pair-leader-not-admitted', `begin-remove:n3 ${advances(5)} wipe:n1`, 'not_ready: repair'],
  ['rebuild-counts-as-edit', 'declare:n1 reinstall:n1', 'not_ready: repair, keyspace_undeclared'],
  ['move-ignores-retirement', 'unlist:all rewind-moved:n3', 'addresses_differ, replica_empty'],
  ['depleted-keyspace-unreported', DEPLETED, 'copies_missing'],
  ['retired-rebuild-blocks-recovery', `${DEPLETED} unlist:all recover:n1`, ''],
  ['incomplete-topology-unreported', 'unlist:n1', 'keyspace_undeclared'],
];

/** Sequences that a fix of admission ends, with the findings that the operator must follow. */
const OF_ADMISSION: readonly (readonly [sequence: string, advice: string])[] = [
  ['misaddress:n1 add-used wipe:n1', 'addresses_differ, not_ready: admission'],
  ['leaderless first-vote rewind:n3', 'not_ready: formation'],
  ['leaderless first-vote wipe:n1 rewind:n3', 'not_ready: formation'],
  ['leaderless drop-entry:n1 first-vote move:n1', 'keyspace_undeclared'],
  ['leaderless first-vote foreign-disk:n3 wipe:n1', 'not_ready: repair'],
  ['wipe:majority stop:n3 foreign-running:n3', 'no_answer, peer_not_admitted, not_ready: repair'],
  ['leaderless stop:n3 wipe:majority foreign-running:n3', 'no_answer'],
  ['placed stop:n3 remove:n3 recover:n1', 'copies_missing'],
  ['recover:n1 begin-add advance advance advance advance wipe:n1', 'no_answer, not_ready: repair'],
  ['recover:n1 begin-add advance advance advance stop:n4', 'no_answer'],
  ['rehost:n3', 'peer_not_admitted, addresses_differ'],
  ['twin:n3 rehost:n3', 'peer_not_admitted, addresses_differ, peer_not_admitted'],
  ['clone:n3', 'peer_not_admitted'],
  ['recover:n1 return:n3', 'peer_not_admitted'],
  ['placed rewind:majority', 'exited, tombstones_held, partitions_unavailable'],
  ['add rewind:majority', 'exited, not_ready: admission'],
  ['leaderless misaddress:n1 first-vote wipe:n1', 'keyspace_undeclared, not_ready: formation'],
  ['leaderless misaddress:n1 first-vote wipe:n3', 'keyspace_undeclared, keyspace_undeclared'],
  ['leaderless misaddress:n1 first-vote rehost:n3', 'keyspace_undeclared, keyspace_undeclared'],
];

/** CI runs a sample of these, because no mutant depends on them. */
const ADMISSION_STRIDE = effort(5, 1);

t.setTimeout(0);

for (const [mutant, sequence, advice] of NAMED) {
  t.test(`${sequence} (against ${mutant})`, async (t) => {
    const { detail, outcome } = await explore(sequence);
    t.strictSame({ outcome, advice: detail }, { outcome: 'passed', advice }, replayCommand(sequence));
  });
}

for (const [sequence, advice] of OF_ADMISSION.filter((_, at) => at % ADMISSION_STRIDE === 0)) {
  t.test(sequence, async (t) => {
    const { detail, outcome } = await explore(sequence);
    t.strictSame({ outcome, advice: detail }, { outcome: 'passed', advice }, replayCommand(sequence));
  });
}

t.test('doctor names the replica that has stopped with history_lost', async (t) => {
  const lines: string[] = [];
  await explore('rewind:majority', { trace: (line) => lines.push(line) });
  t.matchStrict(lines.join('\n'), /cluster history_lost: Group \S+ n3 has entry \d+, .* Keep the data directory of n3/);
});
