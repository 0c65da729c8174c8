import t from 'tap';
import { start } from '../../fixtures/database-cluster.js';
import { talkTo } from '../../fixtures/redis-connections.js';

t.test('WAITAOF reports a durable copy only if the replica fsyncs', async (t) => {
  for (const [fsync, counted, awaited] of [
    [true, '*2 :1 :0', '*2 :1 :0'],
    [
      false,
      '*2 :0 :0',
      '-ERR WAITAOF cannot be used when numlocal is set but fsync is disabled (options memory and storage.fsync).',
    ],
  ] as const) {
    const cluster = await start(t, { default: { engine: 'raft' } }, 1, { storage: { fsync } });
    const talk = await talkTo(t, cluster, 'n1', 'SET k v');
    t.strictSame(await talk('WAITAOF 1 0 0', 'WAITAOF 0 0 0'), [awaited, counted]);
  }
});
