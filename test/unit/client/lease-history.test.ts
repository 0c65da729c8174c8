/** Leases across the replacement of a cluster, which repeats their keys and revisions (src/kv/LEASES.md, "Histories"). */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import t from 'tap';
import { connect, type KvorumClient } from '../../../src/client/client.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { Nodes } from '../../fixtures/nodes.js';
import { retryUntil } from '../../fixtures/until.js';

const LONG = { ttlMs: 600_000 } as const;
const TAKES: Readonly<Record<string, (kv: KvorumClient) => Promise<{ release(): Promise<void> }>>> = {
  lock: (kv) => kv.lock('job', LONG),
  registration: (kv) => kv.register('service', 'v', LONG),
};

for (const [kind, take] of Object.entries(TAKES)) {
  t.test(`the release of a former cluster's ${kind} deletes nothing in a new cluster`, async (t) => {
    const dataDir = join(testDirectory(t), 'data');
    const nodes = await Nodes.create(t, { dataDir }, ['n1']);
    await nodes.start('n1');
    // A session token would be refused too, and hide a release without a history.
    const options = { nodes: [nodes.node('n1').endpoints.http ?? ''], session: false } as const;
    const keysAt = async (kv: KvorumClient): Promise<readonly string[]> =>
      (await kv.scan()).items.map(({ key, revision }) => `${key}@${revision}`);
    using former = connect(options);
    const old = await retryUntil('the former lease', () => take(former));
    const keys = await keysAt(former);
    await nodes.stop('n1');
    await rm(dataDir, { recursive: true });
    await nodes.start('n1');
    using present = connect(options);
    await retryUntil('the present lease', () => take(present));
    t.strictSame([keys.length, await keysAt(present)], [1, keys], 'the key and the revision repeat');
    await old.release();
    t.strictSame(await keysAt(present), keys, 'the present lease stays');
  });
}
