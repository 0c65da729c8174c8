import { closeSync, openSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { ChunkCutter } from '../../src/transfer/backup/format/chunks.js';
import { Findings } from '../../src/transfer/shared/findings.js';
import { RdbOutput } from '../../src/transfer/export/rdb-output.js';
import { run } from '../cli/program.js';
import { containing } from '../fixtures/patterns.js';
import { RawClient } from '../fixtures/resp-wire.js';
import { leavesOf } from '../fixtures/sample-collections.js';
import { retryUntil } from '../fixtures/until.js';
import { TestCluster } from './test-cluster.js';

const HEAP_MIB = 64;
const STRINGS = 20_000;
/** Their objects alone would take more than the heap. */
const ELEMENTS = 600_000;
const PATIENCE_MS = 300_000;

const valueOf = (at: number, bytes: number): Buffer => Buffer.from(String(at).padStart(bytes, '-'));

/** Writes a list that is larger than the heap, between two runs of strings. */
async function writeFile(path: string): Promise<void> {
  const fd = openSync(path, 'w');
  using output = new RdbOutput('rdb', async (bytes) => writeFileSync(fd, bytes), new Findings());
  for (let at = 0; at < STRINGS; at++) {
    const source = valueOf(at, 200);
    await output.add([{ key: `key:${at}`, revision: 0, values: [{ source, start: 0, end: 200, expiresAtMs: null }] }]);
    if (at !== STRINGS / 2) continue;
    const cutter = new ChunkCutter('list', 'list');
    for (let index = 0; index < ELEMENTS; index++) {
      await output.add([...cutter.add([{ kind: 'value', value: valueOf(index, 120) }])]);
    }
    await output.add([cutter.end(null)]);
  }
  await output.finish();
  closeSync(fd);
}

t.test('a file that is larger than the heap is imported through a change of leader', async (t) => {
  const cluster = await TestCluster.start(t);
  const file = join(cluster.folder, 'dump.rdb');
  await writeFile(file);
  t.ok(statSync(file).size > HEAP_MIB * 2 ** 20);
  const leader = await cluster.leader();
  const nodes = [leader.id, ...cluster.ids.filter((id) => id !== leader.id)];
  const args = ['import', file, '--node', nodes.map((id) => cluster.url(id)).join()];
  const env = { NODE_OPTIONS: `--max-old-space-size=${HEAP_MIB}` };
  const survivor = await RawClient.open(cluster.replica(nodes[1] ?? '').redisPort);
  t.teardown(() => survivor.close());

  const importing = run(args, { env });
  // The list takes about 300 log entries, and the strings a few dozen.
  await retryUntil(
    'the list is being loaded',
    async () => {
      const metrics = await (await fetch(`${cluster.url(leader.id)}/metrics`)).text();
      return Number(/^kvorum_raft_applied_index\{.*"default.* (\d+)$/m.exec(metrics)?.[1]) > 100;
    },
    { timeoutMs: PATIENCE_MS },
  );
  t.equal(await survivor.ask('KEYS', '[kl][vi]*'), '*0\r\n', 'no key shows the staged list');
  await cluster.kill(leader.id);
  t.matchStrict(await importing, { exit: 0, stdout: containing(`${STRINGS + 1} keys imported`) });
  t.strictSame(await leavesOf(survivor, 'LLEN', 'list'), [String(ELEMENTS)], 'no chunk is lost or repeated');
  t.strictSame(await leavesOf(survivor, 'LINDEX', 'list', '456789'), [String(valueOf(456_789, 120))]);
  t.matchStrict(await run([...args, '--verify'], { env }), {
    exit: 0,
    stdout: containing(`${STRINGS + 1} keys are equal`),
  });
});
