import { cpSync, mkdirSync, readdirSync, readFileSync, renameSync, statSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { replicaId } from '../../../src/base/brand.js';
import type { KvorumError } from '../../../src/base/errors/error.js';
import { silentLogger } from '../../../src/base/logger.js';
import { connect } from '../../../src/client/index.js';
import { loadTopology } from '../../../src/config/load.js';
import { FATAL_CODES } from '../../../src/host/messages.js';
import { startNode } from '../../../src/host/node.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { retryUntil } from '../../fixtures/until.js';

function contentOf(dir: string): readonly (readonly [string, string])[] {
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' }).sort();
  return names.map((name) => [name, statSync(join(dir, name)).isFile() ? readFileSync(join(dir, name), 'base64') : '']);
}

/** The ways in which `other` takes the place of `dir`. The first looks like a mount. */
const EXCHANGES: Readonly<Record<string, (dir: string, other: string) => void>> = {
  directory: (dir, other) => {
    renameSync(dir, `${dir}-hidden`);
    renameSync(other, dir);
  },
  files: (dir, other) => {
    mkdirSync(`${dir}-hidden`);
    for (const name of readdirSync(dir)) renameSync(join(dir, name), join(`${dir}-hidden`, name));
    for (const name of readdirSync(other)) renameSync(join(other, name), join(dir, name));
  },
};

for (const [what, exchange] of Object.entries(EXCHANGES)) {
  t.test(`a replica stops after an exchange of its ${what}, and writes nothing there`, async (t) => {
    const dataDir = testDirectory(t);
    const [peer, http] = (await portsBelowEphemeral(2)).map((port) => `127.0.0.1:${port}`);
    const storage = { segmentBytes: 65_536, checkpointBytes: 65_536, compression: 'none' };
    const keyspaces = { default: { engine: 'raft' }, likes: { engine: 'lww' } };
    const text = JSON.stringify({ cluster: 'swap', dataDir, replicas: [{ id: 'n1', peer, http }], storage, keyspaces });
    const options = {
      topology: loadTopology({ text }).topology,
      replica: replicaId('n1'),
      incarnation: 1,
      logger: silentLogger,
    };
    const [dir, other] = [join(dataDir, 'n1'), join(dataDir, 'other')];
    const client = connect({ node: `http://${http}` });
    const start = async (more = {}): ReturnType<typeof startNode> => {
      const started = await startNode({ ...options, ...more });
      t.teardown(() => started.close().catch(() => undefined));
      await retryUntil('readiness', async () => (await client.status()).ready);
      return started;
    };
    const first = await start();
    await client.put('key', 'of the other directory');
    await first.close();
    cpSync(dir, other, { recursive: true });
    const before = contentOf(other);

    let onFailed = (_error: KvorumError): void => undefined;
    const failure = new Promise<KvorumError>((resolve) => (onFailed = resolve));
    const node = await start({ onFailed });
    await client.put('key', 'of the stand-in');
    exchange(dir, other);
    const stopped = new AbortController();
    const writes = ['a', 'b', 'c'].map((key) => client.put(key, '.'.repeat(100_000), { signal: stopped.signal }));
    const settled = Promise.allSettled(writes);
    const { code, message } = await failure;
    stopped.abort();
    await settled;
    await node.close().catch(() => undefined);
    t.matchStrict(message, /no longer the directory that the replica has opened/);
    t.ok(FATAL_CODES.includes(code), 'no restart opens the other directory unasked');
    t.strictSame(contentOf(dir), before);

    await start();
    t.hasStrict(await connect({ node: `http://${http}` }).get('key'), { value: 'of the other directory' });
  });
}
