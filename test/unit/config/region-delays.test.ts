import t from 'tap';
import { replicaId } from '../../../src/base/brand.js';
import { loadTopology } from '../../../src/config/load.js';
import { delaysOf } from '../../../src/config/region-delays.js';

function delays(network: Record<string, unknown>, to: string, more: Record<string, unknown> = {}) {
  const regions = { a1: 'a', a2: 'a', b1: 'b', c1: 'c', x1: undefined };
  const replicas = Object.entries(regions).map(([id, region], at) => ({
    id,
    peer: `127.0.0.1:${7000 + at}`,
    ...(region !== undefined && { region }),
    ...(id === to && more),
  }));
  const text = JSON.stringify({ cluster: 'c', replicas, network });
  const of = delaysOf(loadTopology({ text }).topology, replicaId(to));
  return of === null ? null : Object.fromEntries(replicas.map(({ id }) => [id, of(replicaId(id)).join()]));
}

t.test('what replicas of other regions send is delayed, by their pair of regions or like all others', async (t) => {
  const network = { regionDelayMs: [10, 20], regionPairs: ['b a 30 40'] };
  t.strictSame(delays(network, 'a1'), { a1: '0,0', a2: '0,0', b1: '30,40', c1: '10,20', x1: '0,0' });
  t.strictSame(delays(network, 'b1')?.['a2'], '30,40', 'in both directions');
  t.strictSame(delays(network, 'c1')?.['b1'], '10,20');
  t.strictSame(delays(network, 'a1', { delayMs: [1, 2] })?.['b1'], '31,42', 'a slow replica is slower still');
});

t.test('without delays nothing stands between the replicas', async (t) => {
  t.equal(delays({}, 'a1'), null);
  t.equal(delays({ regionDelayMs: [10, 20] }, 'x1'), null, 'it is in no region');
  t.equal(delays({ regionPairs: ['b c 30 40'] }, 'a1'), null);
});
