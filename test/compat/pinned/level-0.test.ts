/** A log that release 0.2 wrote (record-level-0.ts) replays to the state that it gave there, also where that state is wrong. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { commandsOf, commandText } from '../../../src/cli/commands/stored-text.js';
import { KvStateMachine } from '../../../src/state-machine/index.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { containing } from '../../fixtures/patterns.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { unpackArchive } from './archive.js';
import { converse } from './content.js';
import { LEVEL_0, listing, loggedPayloads, NO_CHECKPOINT, type Level0Facts } from './level-0.js';

t.setTimeout(600_000);

function unpack(t: Test): readonly [folder: string, facts: Level0Facts] {
  const folder = testDirectory(t);
  unpackArchive('clusters/4495295b-level-0', folder);
  return [folder, JSON.parse(readFileSync(join(folder, 'facts.json'), 'utf8')) as Level0Facts];
}

t.test('the state has the digest of the release after every entry', async (t) => {
  const [folder, { digests }] = unpack(t);
  const payloads = await loggedPayloads(join(folder, 'data/n1'));
  t.equal(payloads.length, digests.length);
  const machine = KvStateMachine.open(NO_CHECKPOINT, null);
  const differing = payloads.find((payload, at) => {
    machine.applyBatch(payload, null);
    return machine.digest() !== digests[at];
  });
  t.equal(differing && commandsOf(differing, false)?.map(commandText).join('; '), undefined);
});

t.test('this version opens the directory, and runs new scripts at the new feature level', async (t) => {
  const [folder, { items }] = unpack(t);
  const cluster = await TestCluster.create(folder, LEVEL_0);
  t.teardown(() => cluster.close());
  await cluster.startAll();
  t.strictSame(await listing(cluster.url('n1')), items);
  const [kept, computed] = await converse(cluster, 'n1', [
    ['GET', 'caught-0'],
    ['EVAL', "return string.format('%d', 1735689600000)", '0'],
  ]);
  t.matchStrict(kept, containing('-2147483648'), 'the wrong result of the release is kept');
  t.equal(computed, '$13\r\n1735689600000\r\n');
});
