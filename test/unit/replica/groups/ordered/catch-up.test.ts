import t from 'tap';
import { CatchUp } from '../../../../../src/replica/groups/ordered/catch-up.js';

t.test('a member that has received nothing has not caught up, however little it knows', (t) => {
  const catchUp = new CatchUp();
  catchUp.check(0, null, 0);
  t.equal(catchUp.caughtUp, false);
  catchUp.check(0, 5900, 10);
  t.equal(catchUp.caughtUp, false);
  t.equal(catchUp.target, 5900);
  catchUp.check(5900, 6000, 20);
  t.equal(catchUp.caughtUp, true);
  t.end();
});

t.test('under load it is always behind, and has caught up all the same', (t) => {
  const catchUp = new CatchUp();
  for (let nowMs = 0; nowMs < 10_000; nowMs += 10) catchUp.check(nowMs, nowMs + 1500, nowMs);
  t.equal(catchUp.caughtUp, true, '1.5 s behind, for ever');
  for (let nowMs = 10_000; nowMs < 13_000; nowMs += 10) catchUp.check(10_000, nowMs + 1500, nowMs);
  t.equal(catchUp.caughtUp, false, 'it is stalled');
  catchUp.check(20_000, 20_000, 13_000);
  t.equal(catchUp.caughtUp, true);
  t.end();
});

t.test('a deposed leader does not wait for entries that only it had', (t) => {
  const catchUp = new CatchUp();
  catchUp.check(0, 2, 0); // It leads, and its log ends at 2.
  catchUp.check(0, 1, 10); // The log of the next leader ends at 1.
  t.equal(catchUp.caughtUp, false);
  catchUp.check(1, 1, 20);
  t.equal(catchUp.caughtUp, true);
  t.end();
});

t.test("a new leader's commit index counts only once the member has applied an entry of that term", (t) => {
  const catchUp = new CatchUp();
  catchUp.check(0, 0, 0, true); // All members have restarted, and none has stored its commit index.
  t.equal(catchUp.hasCaughtUp, false);
  catchUp.check(5, 19, 10, true);
  t.equal(catchUp.hasCaughtUp, false);
  catchUp.check(19, 19, 20, false);
  t.equal(catchUp.caughtUp, true);
  catchUp.check(19, 19, 5000, true);
  t.equal(catchUp.caughtUp, true, 'a later election changes nothing');
  t.end();
});
