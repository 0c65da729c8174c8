import t from 'tap';
import { keyspaceFrom } from '../../../src/config/keyspace.js';
import { loadTopology } from '../../../src/config/load.js';
import { exactly } from '../../fixtures/patterns.js';

t.test('a keyspace is created whatever protects the listeners that other machines reach', async (t) => {
  const replicas = ['n1', 'n2', 'n3'].map((id) => ({ id, peer: `${id}.kv:7101`, http: `${id}.kv:8101` }));
  const tls = { ca: 'ca.crt', cert: 'n.crt', key: 'n.key', clients: 'required' };
  for (const protection of [{ tls }, { insecureAllowRemote: true }]) {
    const { topology } = loadTopology({ text: JSON.stringify({ cluster: 'shop', replicas, ...protection }) });
    const { engine, name } = keyspaceFrom(topology, 'feed', { engine: 'lww' });
    t.strictSame({ engine, name }, { engine: 'lww', name: 'feed' });
    t.throws(() => keyspaceFrom(topology, 'feed', { engine: 'none' }), { code: exactly('bad_request') });
  }
});
