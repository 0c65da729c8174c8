import t from 'tap';
import type { RaftEvent } from '../../../../src/engines/raft/events.js';
import { inForce, leading } from './leading.js';
import { remove } from './solo.js';

for (const leaving of [null, 'c', 'a']) {
  t.test(
    `a member continues alone with its whole log, ${leaving === null ? 'without a change' : `amid the removal of ${leaving}`}`,
    (t) => {
      const solo = leading();
      const step = (event: RaftEvent): void => {
        solo.raft.step(event);
        solo.drain();
      };
      if (leaving !== null) solo.change(remove(leaving));
      step({ type: 'propose', id: 99, payload: Uint8Array.of(7) });
      const { commitIndex, lastIndex, term } = solo.raft;
      t.ok(commitIndex < lastIndex);
      step({ type: 'continueAlone' });
      t.strictSame(solo.raft.entryAt(lastIndex).payload, Uint8Array.of(7));
      t.equal(solo.raft.commitIndex, solo.raft.lastIndex);
      t.ok(solo.raft.term > term);
      t.matchStrict(inForce(solo), { voters: /^a$/, outgoing: /^$/ });
      t.strictSame(solo.raft.membership.membership.removed, [], 'the others may return');
      step({ type: 'stand' });
      t.not(solo.raft.role, 'leader', 'nothing is acknowledged before the entries are durable');
      solo.persist();
      t.equal(solo.raft.role, 'leader');
      t.end();
    },
  );
}
