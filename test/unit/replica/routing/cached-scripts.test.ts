import { Buffer } from 'node:buffer';
import t from 'tap';
import { assertDefined } from '../../../../src/base/assert.js';
import { replicaId } from '../../../../src/base/brand.js';
import { createPrng } from '../../../../src/base/prng.js';
import { ScriptCache } from '../../../../src/lua/cache.js';
import { scriptCache } from '../../../../src/lua/index.js';
import { LoadedScripts } from '../../../../src/replica/control/catalog/loaded-scripts.js';
import { cachedAtPeers } from '../../../../src/replica/routing/cached-scripts.js';
import { Forwarding } from '../../../../src/replica/routing/forwarding/index.js';
import { startRaft } from '../../../fixtures/replica/engine-clusters.js';

const [ASKER, PEER, SILENT] = [replicaId('asker'), replicaId('peer'), replicaId('silent')];
const cluster = await startRaft(t);
const { keyspace, member } = await cluster.leader();

let nowMs = 0;
/** The peer answers from the cache of this thread. */
const sides = [ASKER, PEER].map(
  (self, at): Forwarding =>
    new Forwarding({
      self,
      clock: { monotonicMs: () => nowMs, wallMs: () => 0 },
      scheduler: { after: () => () => undefined, nextTurn: (task) => void setImmediate(task) },
      prng: createPrng(1),
      requestTimeoutMs: 5000,
      sessionWaitMs: 1000,
      holders: () => [PEER],
      ownGroup: () => keyspace,
      isUp: () => true,
      send: (group, message) => {
        if (message.to !== SILENT) sides[1 - at]?.onMessage(group, message);
      },
      publish: () => undefined,
    }),
);
const { forwarder } = assertDefined(sides[0], 'the asker forwards');

t.test('a replica finds a script that only a peer has cached', async (t) => {
  const { sha } = scriptCache.add(Buffer.from('return 1'));
  const cache = new ScriptCache();
  const scripts = new LoadedScripts({
    store: keyspace,
    member,
    cache,
    awaitPropagation: () => Promise.resolve(),
    cachedAtPeers: (hashes, minRevision) => cachedAtPeers(forwarder, [PEER], hashes, minRevision),
  });
  await scripts.find(['0'.repeat(40), sha, 'no hash']);
  t.equal(Buffer.from(cache.get(sha)?.source ?? []).toString(), 'return 1');
  t.equal(cache.size, 1);
});

t.test('a peer that has not applied the last flush is ignored', async (t) => {
  const { sha } = scriptCache.add(Buffer.from('return 2'));
  t.strictSame(await cachedAtPeers(forwarder, [PEER], [sha], member.revision + 1), []);
});

t.test('a silent peer does not hide the answer of another', async (t) => {
  const { sha } = scriptCache.add(Buffer.from('return 3'));
  const found = cachedAtPeers(forwarder, [SILENT, PEER], [sha], 0);
  nowMs += 1000;
  forwarder.tick();
  t.equal((await found).length, 1);
});
