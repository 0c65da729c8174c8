import t from 'tap';
import { hardState, Stage } from './stage.js';

function forward(stage: Stage, ...ids: number[]): string | null {
  return Stage.broken(() => {
    stage.durable('n2', hardState(1, null));
    for (const id of ids)
      stage.message('n2', 1, 'forwardProposal', { to: 'n1', id, kind: 'commands', payload: new Uint8Array(0) });
  });
}

t.test('a follower may skip a proposal, but neither reorders nor repeats one', (t) => {
  t.equal(forward(new Stage(), 5, 6, 8), null);
  t.equal(forward(new Stage(), 5, 7, 6), 'forward-order');
  t.equal(forward(new Stage(), 5, 5), 'forward-order');
  t.end();
});

t.test('the proposals for two leaders leave in any order, but none goes to both', (t) => {
  const stage = new Stage();
  stage.durable('n2', hardState(1, null));
  stage.message('n2', 1, 'forwardProposal', { to: 'n3', id: 9, kind: 'commands', payload: new Uint8Array(0) });
  t.equal(forward(stage, 5), null);
  t.equal(forward(stage, 9), 'forward-order');
  t.end();
});

t.test('a new engine may begin at a lower id', (t) => {
  const stage = new Stage();
  t.equal(forward(stage, 5), null);
  t.equal(forward(stage.crash('n2').wipe('n2').start('n2', null), 1), null);
  t.end();
});
