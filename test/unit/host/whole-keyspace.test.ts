/** Commands about all keys, and scripts without keys, in keyspaces with several partitions and with one. */
import t from 'tap';
import { PREVIOUS_RELEASE } from '../../../src/base/releases.js';
import { ScriptClient, startScriptCluster } from '../../fixtures/script-clients.js';

const KEYS = Array.from({ length: 16 }, (_, at) => `k${at}`);
const FILL = KEYS.map((key) => `SET ${key} v`);
const script = (body: string, ...keys: readonly string[]): string[] => ['EVAL', body, String(keys.length), ...keys];
const SHAPES = {
  raft: { partitions: 4 },
  placed: { partitions: 4, replicationFactor: 1 },
  merging: { partitions: 4, engine: 'lww', conflicts: 'merge' },
};

for (const [name, keyspace] of Object.entries(SHAPES)) {
  t.test(`${name}: a command about all keys covers all partitions, or its request is refused`, async (t) => {
    const cluster = await startScriptCluster(t, { topology: { keyspaces: { default: keyspace } } });
    const [client, subscriber] = [new ScriptClient(cluster.node('n1')), new ScriptClient(cluster.node('n2'))];
    await client.all(...FILL);
    for (const command of ['FLUSHDB', 'DBSIZE', 'KEYS *', 'SCAN 0', 'RANDOMKEY']) {
      const call = `redis.pcall('${command.replace(' ', "', '")}')`;
      t.matchStrict(await client.ask('MULTI', command, 'SET new 1', 'EXEC'), /^-CROSSSLOT \w+ is about all 4 part/);
      const refused = /^-ERR Request refused: \w+ is about all partitions, .* Nothing was changed/;
      t.matchStrict(await client.ask(script(`redis.call('SET', KEYS[1], 1) return ${call}`, 'new')), refused);
      t.matchStrict(await client.ask(script(`return ${call}`)), refused);
      if (command !== 'FLUSHDB') t.matchStrict(await client.ask(['EVAL_RO', `return ${call}`, '1', 'k1']), refused);
    }
    t.matchStrict(await client.ask('MULTI', 'DBSIZE', 'EXEC'), /^-CROSSSLOT /);
    t.matchStrict(await client.ask('MSET a 1 b 2'), /^-CROSSSLOT /);
    const undeclared = script("redis.call('SET', KEYS[1], 1) return redis.pcall('GET', 'k1')", 'new');
    t.matchStrict(await client.ask(undeclared), /^-ERR Request refused: .* non local key/);
    t.strictSame(await client.all('DBSIZE', ['EVAL_RO', "return redis.call('DBSIZE')", '0']), [':16', ':16']);

    await subscriber.ask('SUBSCRIBE c');
    await cluster.sleep(100);
    t.equal(await client.ask(script("return redis.call('PUBLISH', 'c', 'once')")), ':1');
    await cluster.sleep(1000);
    t.strictSame(subscriber.heard, ['once']);
    t.strictSame((await client.all('MULTI', 'FLUSHDB', 'EXEC', 'DBSIZE')).slice(2), ['*1 +OK', ':0']);
  });
}

t.test('a placed keyspace with one partition refuses nothing, at any replica', async (t) => {
  const cluster = await startScriptCluster(t, { topology: { keyspaces: { default: { replicationFactor: 1 } } } });
  for (const node of cluster.running) {
    const client = new ScriptClient(node);
    await client.all(...FILL);
    const count = "return {redis.call('DBSIZE'), redis.call('GET', 'k2')}";
    t.strictSame(await client.all(script(count, 'k1'), ['EVAL_RO', count, '1', 'k1']), ['*2 :16 v', '*2 :16 v']);
    t.equal(await client.ask('MULTI', 'FLUSHDB', 'SET k1 v', 'DBSIZE', 'EXEC'), '*3 +OK +OK :1');
  }
});

t.test('beside the previous release, the flush of a script without keys still covers all partitions', async (t) => {
  const cluster = await startScriptCluster(t, {
    topology: { keyspaces: { default: SHAPES.raft } },
    setup: (name) => (name === 'n3' ? { release: PREVIOUS_RELEASE } : {}),
  });
  const client = new ScriptClient(cluster.node('n1'));
  await client.all(...FILL);
  t.strictSame(await client.all(script("return redis.call('FLUSHDB')"), 'DBSIZE'), ['+OK', ':0']);
});
