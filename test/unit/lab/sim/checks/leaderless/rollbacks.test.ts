import t from 'tap';
import { A, B, batch, C, digest, dot, Stage } from './stage.js';

/** All have A:1 and A:2; n1 is rolled back to A:1. */
function rolledBack(): Stage {
  const all = [batch(A, 1), batch(A, 2)] as const;
  return new Stage()
    .has('n1 n2 n3', ...all)
    .rollBack('n1')
    .start('n1', batch(A, 1))
    .turn('n1');
}

/** It writes another A:2. */
const reuse = (stage: Stage): string | null => Stage.broken(() => stage.has('n1', batch(A, 2, { wallMs: 9 })));

/** n2 sends n1 a digest with A:2. */
const informed = (stage: Stage, round = 7): Stage => stage.message(digest(B, 'n1', { claims: [dot(A, 2)], round }));
/** n1 answers a digest that it has read. */
const answered = (stage: Stage, to: string, answers: number): Stage =>
  stage.message(digest(A, to, { claims: [dot(A, 1)], answers }));

t.test(
  'rule G1: a replica that was rolled back and has received no digest may use positions again: a limit, no violation',
  (t) => {
    t.equal(reuse(rolledBack()), 'inconclusive');
    t.end();
  },
);

t.test('rule G1: a replica that has read a digest with its lost positions may not', (t) => {
  t.equal(reuse(answered(informed(rolledBack()), 'n2', 7)), 'dot-names-one-batch');
  t.equal(
    reuse(answered(informed(rolledBack()), 'n2', 8)),
    'dot-names-one-batch',
    'or something later of the same one',
  );
  t.end();
});

t.test('rule G1: a digest that it has not read does not count', (t) => {
  t.equal(reuse(informed(rolledBack())), 'inconclusive', 'it may be lost on its way');
  t.equal(reuse(answered(informed(rolledBack()), 'n2', 6)), 'inconclusive', 'it answers something before that');
  t.equal(
    reuse(answered(informed(rolledBack()), 'n3', 7)),
    'inconclusive',
    'it answers another member, which has not sent it',
  );
  t.end();
});

t.test('rule G1: rounds of two runs of a process are not compared', (t) => {
  const wiped = informed(rolledBack()).wipe('n2').start('n2').turn('n2');
  t.equal(reuse(answered(wiped, 'n2', 8)), 'inconclusive', 'what it answers is of the empty one');
  t.end();
});

t.test('rule G1: a digest that is sent to a replica that is down does not count', (t) => {
  const all = [batch(A, 1), batch(A, 2)] as const;
  const down = new Stage().has('n1 n2 n3', ...all).rollBack('n1');
  down.message(digest(B, 'n1', { claims: [dot(A, 1)], round: 7 }));
  t.equal(
    reuse(answered(down.start('n1', batch(A, 1)).turn('n1'), 'n2', 8)),
    'inconclusive',
    'n2 knows no more than it has',
  );
  const again = informed(rolledBack()).crash('n1').start('n1', batch(A, 1)).turn('n1');
  t.equal(reuse(answered(again, 'n2', 8)), 'inconclusive', 'nor does a digest that its previous run received');
  t.equal(reuse(answered(informed(again, 9), 'n2', 9)), 'dot-names-one-batch', 'until it receives another one');
  t.end();
});

t.test('rule G1: a digest without newer positions does not count', (t) => {
  const same = rolledBack().message(digest(B, 'n1', { claims: [dot(A, 1)], round: 7 }));
  t.equal(reuse(answered(same, 'n2', 7)), 'inconclusive');
  const others = rolledBack().has('n2', batch(B, 1));
  others.message(digest(B, 'n1', { claims: [dot(A, 1), dot(B, 1)], round: 7 }));
  t.equal(reuse(answered(others, 'n2', 7)), 'inconclusive', 'more of another origin is none of its own');
  const elsewhere = rolledBack().message(digest(B, 'n3', { claims: [dot(A, 2)], round: 7 }));
  t.equal(reuse(answered(elsewhere, 'n2', 7)), 'inconclusive', 'nor does a digest that is sent to another member');
  t.end();
});

t.test(
  'rule W1: a replica that has lost the end of its log to rot counts as rolled back, where others have it',
  (t) => {
    const all = [batch(A, 1), batch(A, 2)] as const;
    const rotten = (): Stage =>
      new Stage()
        .has('n1 n2', ...all)
        .crash('n1')
        .start('n1', batch(A, 1))
        .turn('n1');
    t.equal(reuse(rotten()), 'inconclusive');
    t.equal(reuse(answered(informed(rotten()), 'n2', 7)), 'dot-names-one-batch', 'until it has met them');
    const others = new Stage().has('n1', batch(A, 1), batch(B, 1)).has('n2 n3', batch(A, 1), batch(B, 1), batch(A, 2));
    t.equal(
      reuse(others.crash('n1').start('n1', batch(A, 1)).turn('n1')),
      'dot-names-one-batch',
      'it had no more itself',
    );
    t.end();
  },
);

t.test('rule G1: no other reuse of positions is inconclusive', (t) => {
  const all = [batch(A, 1), batch(A, 2)] as const;
  const stage = (): Stage => new Stage().has('n1 n2', ...all);
  t.equal(
    Stage.broken(() =>
      stage()
        .rollBack('n2')
        .start('n2', ...all)
        .has('n1', batch(A, 2, { wallMs: 9 })),
    ),
    'dot-names-one-batch',
    'its disk was not rolled back',
  );
  t.equal(
    Stage.broken(() =>
      rolledBack()
        .has('n2', batch(C, 1))
        .has('n3', batch(C, 1, { wallMs: 9 })),
    ),
    'dot-names-one-batch',
    'other origins',
  );
  t.equal(
    Stage.broken(() =>
      stage()
        .wipe('n1')
        .start('n1')
        .turn('n1')
        .has('n1', batch(A, 1, { wallMs: 9 })),
    ),
    'dot-names-one-batch',
    'who has an empty disk: it must take another writer id',
  );
  t.end();
});

t.test('rule G1: a replica that is rolled back once more may use positions again once more', (t) => {
  const again = answered(informed(rolledBack()), 'n2', 7).rollBack('n1').start('n1', batch(A, 1)).turn('n1');
  t.equal(reuse(again), 'inconclusive');
  t.end();
});

t.test('rule W1: rot that took the end of a log is no rollback where no other member has that end', (t) => {
  const rotten = (others: readonly ReturnType<typeof batch>[]): string | null => {
    const shared = batch(B, 1, { counter: 4 });
    const stage = new Stage().has('n1', batch(A, 1), shared, batch(A, 2, { counter: 5 })).has('n2', shared, ...others);
    stage.message(digest(A, 'n2', { claims: [dot(A, 1)], counter: 4 }));
    stage.crash('n1').start('n1', batch(A, 1), shared).turn('n1');
    return Stage.broken(() => stage.has('n1', batch(A, 2, { counter: 3 })));
  };
  t.equal(rotten([batch(A, 1)]), 'above-what-was-announced', 'it has what all others have of it');
  t.equal(rotten([batch(A, 1), batch(A, 2, { counter: 5 })]), 'inconclusive', 'another member has more');
  t.end();
});
