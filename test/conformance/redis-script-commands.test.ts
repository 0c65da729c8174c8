/** A script may call what redis-server 7.4 lets it call, as far as Kvorum has the command. */
import t from 'tap';
import { COMMANDS } from '../../src/api/resp/commands/registry.js';
import { startReferenceRedis } from '../fixtures/redis-server.js';
import { RawClient } from '../fixtures/resp-wire.js';
import { ScriptClient, startScriptCluster } from '../fixtures/script-clients.js';
import { shown } from '../fixtures/virtual-redis.js';

/** The commands that Redis allows and Kvorum refuses, because they leave the script's partition. */
const LEAVE_PARTITION = ['move'];
const REFUSED = /not allowed from script|Unknown Redis command|Send SELECT and MOVE outside/;

const redis = await startReferenceRedis();
t.teardown(() => redis?.stop());
if (redis === null || !redis.version.startsWith('7.4.')) t.plan(0, 'there is no redis-server 7.4 on this machine');
else {
  t.test('the commands that scripts refuse are those with the flag noscript in Redis', async (t) => {
    const reference = await RawClient.open(redis.port);
    t.teardown(() => reference.close());
    const cluster = await startScriptCluster(t, { topology: { replicas: 1 } });
    const client = new ScriptClient(cluster.node('n1'));
    const differing: string[] = [];
    let compared = 0;
    for (const { name } of COMMANDS.all.flatMap<{ readonly name: string }>(
      (each) => each.subcommands ?? each.shown?.subcommands ?? [each],
    )) {
      const info = shown(await reference.ask('COMMAND', 'INFO', name));
      const [, arity, flags] = /^\*1 \*10 \S+ :(-?\d+) [*~]\d+ ([^:]*):/.exec(info) ?? [];
      if (flags === undefined) continue;
      const words = name.split('|');
      while (words.length < Math.abs(Number(arity))) words.push(name === 'select' ? '0' : '1');
      const reply = await client.ask([
        'EVAL',
        'local r = redis.pcall(unpack(ARGV)) return type(r) == "table" and r.err',
        '0',
        ...words,
      ]);
      if (REFUSED.test(reply) !== flags.includes('+noscript')) differing.push(name);
      compared++;
    }
    t.strictSame(differing, LEAVE_PARTITION);
    t.ok(compared > 300, `${compared} commands were compared`);
  });
}
