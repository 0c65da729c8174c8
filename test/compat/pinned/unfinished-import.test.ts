/** The imports and loads that release 0.5 has left unfinished. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { loadCall } from '../../../src/commands/chunks.js';
import { readCollection } from '../../../src/commands/read.js';
import { withTime } from '../../../src/kv/batch-time.js';
import { KvStateMachine } from '../../../src/state-machine/index.js';
import { ChunkCutter } from '../../../src/transfer/backup/format/chunks.js';
import { run, type Outcome } from '../../cli/program.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { batchOf, MapBase } from '../../unit/kv/support.js';
import { unpackArchive } from './archive.js';
import { callsOf } from './calls.js';
import { converse } from './content.js';

t.setTimeout(240_000);

t.test(
  '--finish completes the transaction of 0.5, and releases its expiries, also from an export or a backup',
  async (t) => {
    const folder = testDirectory(t);
    unpackArchive('clusters/8d7ca481-import', folder);
    const facts = readFileSync(join(folder, 'facts.json'), 'utf8');
    const { nearMs, settings } = JSON.parse(facts) as { readonly nearMs: number; readonly settings: object };
    const cluster = await TestCluster.create(folder, { replicas: 1, hosts: 'this thread', settings });
    t.teardown(() => cluster.close());
    await cluster.startAll();
    const cli = (...words: string[]): Promise<Outcome> => run([...words, '--node', cluster.url('n1')], { cwd: folder });
    const ask = async (commands: string): Promise<readonly string[]> =>
      (await converse(cluster, 'n1', callsOf(commands))).map((reply) => reply.replaceAll('\r\n', ' ').trim());
    const checkEnd = async (): Promise<void> => {
      const expiry = Date.now() < nearMs ? `:${nearMs}` : ':-2';
      t.strictSame(await ask('PEXPIRETIME near; HPEXPIRETIME h FIELDS 1 f; HGET h lasting'), [
        expiry,
        `*1 ${expiry}`,
        '$1 2',
      ]);
      t.strictSame(await ask('MGET n m; KEYS kvorum:*; SELECT 1; MGET m p; TTL p'), [
        '*2 $1 2 $-1',
        '*0',
        '+OK',
        '*2 $1 2 $1 1',
        ':-1',
      ]);
    };

    t.strictSame(await ask('GET near; HGET h f'), ['$1 1', '$1 1'], 'the held key and field have not expired');
    t.matchStrict(await cli('doctor'), { exit: 9, stdout: /import_unfinished/ });
    t.matchStrict(await cli('export', '--format', 'rdb'), { exit: 2, stderr: /left out: the true expiries/ });
    const lines = await cli('export');
    t.matchStrict(lines, { exit: 0, stderr: /--finish` after importing/ });
    writeFileSync(join(folder, 'lines'), lines.stdout);
    t.matchStrict(await cli('backup', 'backup'), { exit: 0, stderr: /--finish` after restoring/ });
    t.matchStrict(await cli('import', '--finish'), { exit: 0 });
    await checkEnd();
    for (const words of [
      ['import', 'lines'],
      ['restore', 'backup'],
    ]) {
      t.matchStrict(await cli(...words, '--overwrite'), { exit: 0, stderr: /--finish/ });
      t.matchStrict(await cli('import', '--finish'), { exit: 2, stderr: /no checkpoint[^]*Expiries are restored/ });
      await checkEnd();
    }
  },
);

t.test('a load that was staged at feature level 4 is completed at level 5', async (t) => {
  const cutter = new ChunkCutter('k', 'list');
  const elements = Array.from({ length: 1500 }, () => ({ kind: 'value', value: Buffer.from('element') }) as const);
  const target = { key: 'k', staging: 'kvorum:loading:7{k}', id: 7, replaces: true };
  const [first, last] = [...cutter.add(elements), cutter.end(null)].map(({ chunk }, at) => {
    const calls = {
      list: chunk === undefined ? [] : [loadCall(target, chunk)],
      keyBytes: 99,
      valueBytes: 99,
      level: 4 + at,
    };
    return withTime(batchOf({ operations: [], calls }), Date.now());
  }) as [Uint8Array, Uint8Array];
  const base = new MapBase();
  const before = KvStateMachine.open(base, null);
  before.applyBatch(first, null);
  const frozen = before.freeze();
  base.flush(frozen);
  const after = KvStateMachine.open(base, frozen.meta);
  after.applyBatch(last, null);
  t.strictSame([readCollection(after.reader, 'k')?.length, after.reader.size], [1500, 1]);
});
