import t from 'tap';
import { VirtualCluster } from '../../fixtures/virtual-cluster.js';

t.test('a read from before the bootstrap, such as that of the users, is answered without timing out', async (t) => {
  const cluster = new VirtualCluster(t, { topology: { timing: { requestTimeoutMs: 30_000 } } });
  let outcome: Promise<string> | undefined;
  for (const id of cluster.ids) {
    const { replica } = await cluster.start(id);
    outcome ??= new Promise((resolve) => {
      const onError = (_token: number, { code }: { readonly code: string }): void => resolve(code);
      replica.system?.member.reads.read({ onReadable: () => resolve('read'), onError }, 0, false);
    });
    await cluster.sleep(1);
  }
  t.matchStrict(await outcome, /^(read|no_leader)$/);
});
