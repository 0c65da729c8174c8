import { createWriteStream } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { finished } from 'node:stream/promises';
import t from 'tap';
import { commandOf } from '../../src/api/resp/across/move-side.js';
import { Sweeper } from '../../src/api/resp/across/sweeper.js';
import { submitted } from '../../src/api/resp/keyspace-promises.js';
import { readChain } from '../../src/transfer/backup/backup-chain.js';
import { readEarlier } from '../../src/transfer/backup/earlier-backup.js';
import { chosenKeyspace, copyKeyspace } from '../../src/transfer/shared/cluster/keyspace-copy.js';
import { restoreBackup } from '../../src/transfer/backup/restore/restore-backup.js';
import { RestoreLogin } from '../../src/transfer/backup/restore/restore-users.js';
import { takeBackup } from '../../src/transfer/backup/take-backup.js';
import { assertDefined } from '../../src/base/assert.js';
import { connect, type KvorumClient } from '../../src/client/client.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { startCalmCluster } from './calm-cluster.js';

const LARGE = 'v'.repeat(5000);
const ignore = (): void => undefined;

async function copiedKeys(client: KvorumClient, options = {}): Promise<string[]> {
  const keys: string[] = [];
  for await (const items of copyKeyspace(client, await chosenKeyspace(client, 'default'), options))
    keys.push(...items.map(({ key }) => key));
  return keys;
}

t.test(
  'backups of one keyspace keep the keys of interrupted moves, and an export waits for those in transit',
  async (t) => {
    t.capture(Sweeper.prototype, 'sweep', async () => undefined);
    const cluster = await startCalmCluster({ default: { engine: 'raft' }, other: { engine: 'raft' } }, undefined, 1);
    t.teardown(() => cluster.close());
    const { endpoints, router } = assertDefined(cluster.nodes[0], 'the cluster has a replica');
    const clientOf = (keyspace = 'default'): KvorumClient => {
      const each = connect({ node: String(endpoints.http), keyspace });
      t.teardown(() => each.close());
      return each;
    };
    const client = clientOf();
    for (const [key, state] of Object.entries({ a: 'taken', reused: 'refused', z: 'refused' })) {
      await client.command(['RPUSH', key, LARGE]);
      const record = JSON.stringify([state, 1, key, 'default', 'other']);
      await submitted(
        router.defaultKeyspace,
        commandOf([
          ['private.take', `value:1{${key}}`, key],
          ['private.set', `move:1{${key}}`, record],
        ]),
      );
    }
    await client.put('reused', 'new');
    t.strictSame(await copiedKeys(client, { moving: false }), ['reused']);

    const directory = testDirectory(t);
    const files = ['full', 'increment'].map((name) => ({ name, file: join(directory, name) }));
    for (const [at, { file, name }] of files.entries()) {
      const earlier = at === 0 ? null : await readEarlier(join(directory, 'full'), ignore);
      const out = createWriteStream(file);
      await takeBackup(
        client,
        { write: async (bytes) => void out.write(bytes) },
        { names: ['default'], earlier, users: false, onProgress: ignore },
      );
      await finished(out.end());
      const warnings: string[] = [];
      const names = new Map([['default', name]]);
      const options = { names, isWhole: false, overwrite: false, keys: true, users: false, bump: 1 };
      const hooks = { warn: (text: string) => void warnings.push(text), onProtected: ignore, onProgress: ignore };
      await restoreBackup(await readChain(files.slice(0, at + 1)), new RestoreLogin(clientOf), {
        ...options,
        ...hooks,
      });
      const [restored, lists] = [clientOf(name), ['a', 'kvorum:moved:1{reused}', 'z']];
      t.strictSame(await restored.commands(lists.map((key) => ['LPOP', key])), [LARGE, LARGE, LARGE], name);
      t.strictSame(
        (await restored.scanKeys()).items.map(({ key }) => key),
        ['reused'],
      );
      t.matchStrict(warnings.join(), /reused of default was written again during its MOVE/);
    }

    // The replica's first write is the pause, so its snapshot has met the key in transit.
    const source = router.defaultKeyspace;
    const submit = source.submit.bind(source);
    source.submit = (...args) => {
      source.submit = submit;
      submit(...args);
      void submitted(source, commandOf([['private.del', 'move:1{a}']]));
    };
    await t.resolves(client.openBackup('default').then(buffer));
    t.strictSame(await copiedKeys(client), ['kvorum:moved:1{reused}', 'reused', 'z']);

    await clientOf('other').put('z', 'there');
    const whole = { name: 'whole', file: join(directory, 'whole') };
    const out = createWriteStream(whole.file);
    const taking = { names: [], earlier: null, users: false, onProgress: ignore };
    await takeBackup(client, { write: async (bytes) => void out.write(bytes) }, taking);
    await finished(out.end());
    const names = new Map(Object.entries({ default: 'whole', other: 'whole-other' }));
    const options = { names, isWhole: false, overwrite: false, keys: true, users: false, bump: 1 };
    const hooks = { warn: ignore, onProtected: ignore, onProgress: ignore };
    await restoreBackup(await readChain([whole]), new RestoreLogin(clientOf), { ...options, ...hooks });
    t.strictSame(
      [await clientOf('whole').command(['LPOP', 'z']), await clientOf('whole-other').command(['GET', 'z'])],
      [LARGE, 'there'],
      'a backup of both keyspaces keeps both values of a refused move',
    );
  },
);
