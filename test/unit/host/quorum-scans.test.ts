/** Reads without keys in a leaderless keyspace whose `reads` is `quorum`. */
import t from 'tap';
import { ScriptClient, startScriptCluster } from '../../fixtures/script-clients.js';

const QUORUM = { reads: 'quorum', writes: 'quorum' } as const;
const KEYSPACES = {
  lww: { ...QUORUM, engine: 'lww' },
  'causal, partitioned': { ...QUORUM, engine: 'causal', partitions: 2 },
  merging: { ...QUORUM, engine: 'lww', conflicts: 'merge' },
} as const;
const SCANS = { DBSIZE: ':1', 'KEYS *': '*1 k', 'SCAN 0': '*2 0 *1 k', RANDOMKEY: 'k' } as const;

for (const [kind, keyspace] of Object.entries(KEYSPACES)) {
  t.test(`a scan sees every write that a quorum has acknowledged, or fails: ${kind}`, async (t) => {
    const topology = { keyspaces: { default: keyspace } };
    const cluster = await startScriptCluster(t, { topology });
    const [writer, reader] = [new ScriptClient(cluster.node('n1')), new ScriptClient(cluster.node('n3'))];
    const isMerging = 'conflicts' in keyspace;
    cluster.isolate('n3');
    t.equal(await writer.ask('SET k 1'), '+OK');
    for (const command of [...Object.keys(SCANS), ...(isMerging ? ['FLUSHDB'] : [])])
      t.matchStrict(await reader.ask(command), /^-NOREPLICAS /, `${command} in a minority`);

    cluster.isolate('n1');
    cluster.isolate('n3', false, ['n2']);
    await cluster.until('n3 reaches n2', async () => {
      const size = await reader.ask('DBSIZE');
      return !size.startsWith('-') && t.equal(size, ':1', 'the first answer has the write');
    });
    for (const [command, reply] of Object.entries(SCANS)) t.equal(await reader.ask(command), reply, command);
    if (isMerging) t.strictSame(await reader.all('FLUSHDB', 'DBSIZE'), ['+OK', ':0']);
  });
}

t.test('a script or transaction sees those writes in the keys that it names', async (t) => {
  const cluster = await startScriptCluster(t, { topology: { keyspaces: { default: KEYSPACES.merging } } });
  const [writer, reader] = [new ScriptClient(cluster.node('n1')), new ScriptClient(cluster.node('n3'))];
  cluster.isolate('n3');
  t.equal(await writer.ask('SET k 1'), '+OK');
  t.matchStrict(await reader.ask("EVAL return(redis.call('GET',KEYS[1])) 1 k"), /^-NOREPLICAS /);
  t.matchStrict((await reader.all('MULTI', 'GET k', 'EXEC'))[2], /^-.*NOREPLICAS /);
});
