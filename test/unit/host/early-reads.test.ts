import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { silentLogger } from '../../../src/base/logger.js';
import { loadTopology } from '../../../src/config/load.js';
import { startNode, type ReplicaNode } from '../../../src/host/node.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';

t.test('a read from before the bootstrap, such as that of the users, is answered without timing out', async (t) => {
  const ports = await portsBelowEphemeral(3);
  const replicas = ports.map((port, at) => ({ id: `n${at + 1}`, peer: `127.0.0.1:${port}` }));
  const text = JSON.stringify({ cluster: 'early', memory: true, replicas, timing: { requestTimeoutMs: 30_000 } });
  const { topology } = loadTopology({ text });
  const nodes: ReplicaNode[] = [];
  t.teardown(() => Promise.all(nodes.map((node) => node.close())));
  let outcome: Promise<string> | undefined;
  for (const replica of topology.local) {
    const node = await startNode({ topology, replica, incarnation: 1, logger: silentLogger });
    nodes.push(node);
    outcome ??= new Promise((resolve) => {
      const onError = (_token: number, { code }: { readonly code: string }): void => resolve(code);
      node.replica.system?.member.reads.read({ onReadable: () => resolve('read'), onError }, 0, false);
    });
    await nextTurn();
  }
  t.matchStrict(await outcome, /^(read|no_leader)$/);
});
