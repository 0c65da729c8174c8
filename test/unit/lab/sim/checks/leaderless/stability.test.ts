import t from 'tap';
import { A, B, batch, C, digest, dot, Stage } from './stage.js';

/** n1 has a counter of 9 on its disk, and has announced that all it writes after A:1 is above that. */
function announced(): Stage {
  const all = [batch(A, 1), batch(B, 1, { counter: 9 })] as const;
  const stage = new Stage().has('n1', ...all).has('n2', ...all);
  return stage.message(digest(A, 'n2', { claims: [dot(A, 1)], counter: 9 }));
}

const next = (counter: number, seq = 2): Parameters<typeof batch> => [A, seq, { counter }];

t.test('rule G6: an origin writes above the counter that it announced', (t) => {
  t.equal(
    Stage.broken(() => announced().has('n1', batch(...next(10)))),
    null,
  );
  t.equal(
    Stage.broken(() => announced().has('n1', batch(...next(9)))),
    'above-what-was-announced',
  );
  t.equal(
    Stage.broken(() => announced().has('n2', batch(B, 2, { counter: 10 }))),
    null,
    'another origin has announced nothing',
  );
  t.end();
});

t.test('rule G6: an announced counter is about what comes after the position that was sent with it', (t) => {
  // Its disk has all of it in a checkpoint: those batches were not seen yet.
  const stage = new Stage().checkpoint('n1', [dot(A, 2)], 9);
  stage.message(digest(A, 'n2', { claims: [dot(A, 2)], counter: 9 }));
  t.equal(
    Stage.broken(() => stage.has('n2', batch(A, 1), batch(A, 2))),
    null,
    'older ones may be seen later',
  );
  t.equal(
    Stage.broken(() => stage.has('n2', batch(...next(9, 3)))),
    'above-what-was-announced',
  );
  t.end();
});

t.test(
  'rule G6: a replica that was rolled back, and has received no digest since, cannot know what it has announced',
  (t) => {
    const back = (stage: Stage): string | null =>
      Stage.broken(() =>
        stage
          .start('n1', batch(A, 1))
          .turn('n1')
          .has('n1', batch(...next(2))),
      );
    t.equal(back(announced().rollBack('n1')), 'inconclusive');
    t.equal(back(announced().crash('n1')), 'above-what-was-announced', 'who only crashed can');
    t.equal(back(announced().wipe('n1')), 'above-what-was-announced');
    t.equal(
      back(announced().rollBack('n2')),
      'above-what-was-announced',
      'and so can one that was not rolled back itself',
    );
    t.end();
  },
);

/** All have A:1 and B:1 (counter 2); `collectors` forget tombstones up to 2. */
function collected(...collectors: readonly string[]): Stage {
  const stage = new Stage().has('n1 n2 n3', batch(A, 1), batch(B, 1, { counter: 2 }));
  for (const id of collectors) stage.turn(id, { collectedTo: 2 });
  return stage;
}

t.test('rule G6: nothing older comes once tombstones are forgotten', (t) => {
  t.equal(
    Stage.broken(() => collected('n1').has('n1', batch(...next(3)))),
    null,
  );
  t.equal(
    Stage.broken(() => collected('n1').has('n1', batch(...next(2)))),
    'above-what-was-collected',
  );
  t.equal(
    Stage.broken(() => collected().has('n1', batch(...next(2)))),
    null,
    'no member has forgotten any',
  );
  t.end();
});

t.test('rule G6: what was forgotten by disks that are gone is not known any more', (t) => {
  const other = (stage: Stage): string | null => Stage.broken(() => stage.has('n3', batch(C, 1, { counter: 2 })));
  t.equal(other(collected('n1')), 'above-what-was-collected');
  t.equal(other(collected('n1').wipe('n1').start('n1')), null);
  t.equal(
    other(collected('n1', 'n2').wipe('n1').start('n1')),
    'above-what-was-collected',
    'another one has it as well',
  );
  t.equal(other(collected('n1').crash('n1').start('n1')), 'above-what-was-collected', 'a crash takes nothing away');
  t.equal(
    other(collected('n1').rollBack('n3').start('n3')),
    'inconclusive',
    'nor can a replica that was rolled back know of it',
  );
  t.end();
});

t.test('rule W1: a last batch that damage took, and that no other member has, was never there', (t) => {
  const again = (stage: Stage): string | null =>
    Stage.broken(() =>
      stage
        .crash('n1')
        .start('n1', batch(A, 1))
        .turn('n1')
        .has('n1', batch(A, 2, { counter: 2 })),
    );
  const all = (): Stage =>
    new Stage().has('n1 n2 n3', batch(A, 1), batch(A, 2, { counter: 2 })).turn('n1', { collectedTo: 2 });
  const alone = (): Stage => all().wipe('n2').start('n2').turn('n2').wipe('n3').start('n3').turn('n3');
  t.equal(again(alone()), null, 'what was forgotten with it is there again');
  t.equal(
    Stage.broken(() =>
      alone().crash('n1').start('n1', batch(A, 1)).turn('n1', { collectedTo: 2 }).has('n1', batch(A, 2)),
    ),
    'above-what-was-collected',
    'unless a checkpoint says otherwise',
  );
  t.equal(
    Stage.broken(() =>
      all()
        .crash('n1')
        .start('n1', batch(A, 1))
        .turn('n1')
        .has('n3', batch(C, 1, { counter: 2 })),
    ),
    'above-what-was-collected',
    'others have it',
  );
  t.end();
});

t.test('rule G6: tombstones are forgotten up to where every member has everything', (t) => {
  const collect = (stage: Stage, collectedTo: number): string | null =>
    Stage.broken(() => stage.turn('n1', { collectedTo }));
  const most = (): Stage => new Stage().has('n1 n2 n3', batch(A, 1)).has('n1 n2', batch(B, 1, { counter: 2 }));
  t.equal(collect(most(), 1), null);
  t.equal(
    Stage.broken(() => most().turn('n1', { stable: 2 })),
    'collected-is-stable',
    'before any collection',
  );
  t.equal(collect(most(), 2), 'collected-is-stable');
  t.equal(collect(most().has('n3', batch(B, 1, { counter: 2 })), 2), null);
  t.equal(collect(most().checkpoint('n3', [dot(A, 1), dot(B, 1)]), 2), null, 'also by a full sync');
  t.end();
});

t.test('rule G6: a member that had it on a disk that was taken from it since counts', (t) => {
  const stage = collected().wipe('n3').start('n3').turn('n3');
  t.equal(
    Stage.broken(() => stage.turn('n1', { collectedTo: 2 })),
    null,
  );
  const lost = new Stage().has('n1', batch(A, 1)).has('n2', batch(B, 1, { counter: 2 }));
  t.equal(
    Stage.broken(() => lost.wipe('n1').start('n1').turn('n1', { collectedTo: 1 })),
    null,
    'what no member has any more is not required',
  );
  t.equal(
    Stage.broken(() => lost.turn('n1', { collectedTo: 2 })),
    'collected-is-stable',
  );
  t.end();
});

t.test('rule G6: a member that joins after a collection is not expected to have what was collected', async (t) => {
  const stage = new Stage().has('n1 n2 n3', batch(A, 1), batch(B, 1, { counter: 2 })).turn('n1', { collectedTo: 1 });
  stage.join('n4').wipe('n1').start('n1');
  t.equal(
    Stage.broken(() => stage.turn('n1', { collectedTo: 1 })),
    null,
  );
  t.equal(
    Stage.broken(() => stage.turn('n1', { collectedTo: 2 })),
    'collected-is-stable',
  );
});

t.test('rule G6: a split inherits a collection that predates a new member', async (t) => {
  const inherited = [batch(A, 1), batch(B, 1, { counter: 2 })] as const;
  const parent = new Stage().has('n1 n2 n3', ...inherited).turn('n1', { stable: 1 });
  const childOf = (stage: Stage): Stage => new Stage({ parent: stage }).has('n1 n2 n3', ...inherited).join('n4');
  const collect = (stage: Stage, collectedTo: number): string | null =>
    Stage.broken(() => stage.turn('n1', { collectedTo }));
  t.equal(collect(childOf(parent), 1), null);
  t.equal(collect(childOf(childOf(parent)), 1), null, 'also through two splits');
  t.equal(collect(childOf(parent), 2), 'collected-is-stable', 'but no higher one');
  t.equal(collect(childOf(parent).has('n3', batch(C, 1)), 1), 'collected-is-stable', "nor for the child's own writes");
});
