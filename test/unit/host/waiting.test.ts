import t from 'tap';
import { silentLogger } from '../../../src/base/logger.js';
import { loadTopology } from '../../../src/config/load.js';
import { Launcher } from '../../../src/host/launcher.js';
import { reasonToWait } from '../../../src/host/waiting.js';

const NAMING = 'waiting for n2, n3';

t.test('what a replica waits for names the replicas that are missing', async (t) => {
  const reason = (detail: string | null, ...missing: string[]): string | null =>
    reasonToWait({
      router: {
        readiness: () => [
          { name: 'disk', ok: true, detail: '' },
          { name: 'x', ok: detail === null, detail: detail ?? '', ...(detail === NAMING && { namesPeers: true }) },
        ],
        links: () => ['n2', 'n3'].map((peer) => ({ peer, connected: !missing.includes(peer) })),
      },
    });
  t.equal(reason(null, 'n2'), null, 'a majority is enough');
  t.equal(reason(NAMING, 'n2', 'n3'), NAMING);
  t.equal(reason('n20 is slow', 'n2'), 'n20 is slow; not connected to n2');
  t.equal(reason('no leader is known', 'n2', 'n3'), 'no leader is known; not connected to n2, n3');
  t.equal(reason('no leader is known'), 'no leader is known');
});

t.test('a removed replica waits for no peer', async (t) => {
  const router = { readiness: () => [{ name: 'x', ok: false, detail: 'no leader is known' }], links: () => [] };
  t.equal(
    reasonToWait({ router, replica: { cluster: { ownStatus: 'removed' } } }),
    'the replica was removed from the cluster',
  );
});

t.test('the launcher waits for a removed replica only if it runs no other', async (t) => {
  const replicas = [1, 2].map((n) => ({ id: `n${n}`, peer: `127.0.0.1:${n}` }));
  const text = JSON.stringify({ cluster: 'c', memory: true, replicas, keyspaces: { default: {} } });
  const launcher = new Launcher({ topology: loadTopology({ text }).topology, logger: silentLogger });
  const reasons = launcher.members.map((replica) => {
    Object.assign(replica, { isRemoved: true, waitingFor: 'removed' });
    return launcher.waitingFor;
  });
  t.strictSame(reasons, [null, 'removed']);
});
