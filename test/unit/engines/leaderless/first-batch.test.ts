import t from 'tap';
import { originAt, Network } from './network.js';

t.test('rule G6: nothing is collected while a peer writes the first batch of an unknown origin', async (t) => {
  const net = new Network(['a', 'b'], 1, { engine: 'lww' });
  net.run(50);
  for (let at = 0; at < 5; at++) net.write('b', `k${at}=1`);
  net.lost = ({ to }) => to === 'a';
  net.persist('b');
  net.write('a', 'k=1');
  net.persist('a');
  net.deliverAll();
  net.crash('a');
  net.wipe('a');
  net.heal();
  for (let tick = 0; tick < 100; tick++) {
    for (const id of ['a', 'b']) net.tick(id);
    net.deliverAll();
    net.persist('a');
  }
  t.notOk(net.engine('b').vector.has(originAt('a', 1)), "the batch is still on its way to b's disk");
  t.equal(net.engine('a').collectedTo, 0);
  net.run(100);
  t.equal(net.engine('a').vector.get(originAt('a', 1)), 1, 'a takes the batch of its previous writerId');
});
