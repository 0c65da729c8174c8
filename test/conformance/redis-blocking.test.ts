/** Blocking commands of several clients, at a follower and at redis-server: who is served what, and in which order. */
import { Buffer } from 'node:buffer';
import t from 'tap';
import { assertDefined } from '../../src/base/assert.js';
import { loadTopology } from '../../src/config/load.js';
import { createCluster } from '../../src/host/cluster.js';
import { portsBelowEphemeral } from '../cluster/ports.js';
import { CALM, untilReady } from '../fixtures/calm.js';
import { startReferenceRedis } from '../fixtures/redis-server.js';
import { encodeRequest, RawClient } from '../fixtures/resp-wire.js';
import { until } from '../fixtures/until.js';

/**
 * Each step names a client by a letter. `a: X; Y` sends a pipeline and reads its replies, `a> X; Y` sends it and waits
 * until the client is blocked, `a< 2` reads two replies, and `a? ` checks that the client is still blocked. `@a` stands
 * for the id of a client.
 */
const SCENARIOS: Readonly<Record<string, readonly string[]>> = {
  'elements are there': [
    'a: RPUSH k 1 2 3 4 5 6 7 8; ZADD z 1 a 2 b 3 c 4 d 5.5 e; SET s v',
    'a: BLPOP none k 0; BRPOP k s 1; BLMOVE k d LEFT RIGHT 0; BRPOPLPUSH k d 0; BLMPOP 0 2 none k RIGHT COUNT 2',
    'a: BZPOPMIN none z 0; BZPOPMAX z 0.5; BZMPOP 0 1 z MIN COUNT 2; BZMPOP 0 2 z s MAX; LRANGE d 0 -1; EXISTS z',
    'a: BLPOP s k 0; BLPOP none s 0; BZPOPMIN k 0; BLMOVE k s LEFT LEFT 0; BRPOPLPUSH s k 0; BLMPOP 0 1 s LEFT',
  ],
  'malformed calls': [
    'a: RPUSH k 1 2 3 4 5 6 7 8 9',
    ...[
      'x',
      '-1',
      'inf',
      'nan',
      '1e30',
      '0x7FFFFFFFFFFFFF',
      '-0.0001',
      '-0.001',
      '1e-10',
      '0x10',
      '9223372036854776',
    ].map((timeout) => `a: BLPOP k ${timeout}`),
    'a: BLPOP k; BLMOVE k d UP LEFT x; BLMOVE k d LEFT LEFT x; BRPOPLPUSH k d -1; BZPOPMAX k x',
    'a: BLMPOP x 0 k LEFT; BLMPOP x 1 k LEFT; BLMPOP 0 2 k LEFT; BLMPOP 0 1 k LEFT COUNT 0; BZMPOP -1 1 z MIN',
    'a: BZMPOP 0 1 z LEFT; BZMPOP 0 1 z MIN COUNT; BZMPOP 0 9223372036854775807 z MIN',
  ],
  'transactions and scripts never wait': [
    'a: MULTI; BLPOP k 0; BLMOVE k d LEFT LEFT 0; BRPOPLPUSH k d 0; BLMPOP 0 1 k LEFT; BZPOPMIN k 0; BZMPOP 0 1 k MAX; EXEC',
    'a: MULTI; RPUSH k 1; BLPOP k 0; BLPOP k x; EXEC',
    'a: EVAL return(redis.pcall(unpack(ARGV))) 0 BLMPOP 0 1 k LEFT; EVAL return(redis.pcall(unpack(ARGV))) 0 BLPOP k 0',
  ],
  timeouts: ['a: BLMOVE k d LEFT LEFT 0.001; PING', 'a: BZPOPMIN k 0.001'],
  'first come, first served': [
    'b> BLPOP k 0',
    'c> BLMPOP 0 2 other k RIGHT COUNT 2',
    'd> BRPOP k k 0',
    'e> BLPOP k 0',
    'a: RPUSH k 1 2 3 4; LLEN k',
    'b< 1',
    'c< 1',
    'd< 1',
    'e? ',
    'a: LPUSH k 5 6; LRANGE k 0 -1',
    'e< 1',
  ],
  'a woken call looks at all of its keys': [
    'b> BLPOP x y 0',
    'a: MULTI; RPUSH y 1; RPUSH x 2; EXEC; EXISTS x y',
    'b< 1',
    'b> XREAD BLOCK 0 STREAMS s u $ $',
    'a: MULTI; XADD u 1 f v; XADD s 2 f v; EXEC',
    'b< 1',
  ],
  'a waiting consumer exists': [
    'a: XGROUP CREATE s g $ MKSTREAM',
    'b> XREADGROUP GROUP g b BLOCK 0 STREAMS s >',
    'a: XINFO GROUPS s; SET s v',
    'b< 1',
  ],
  'pipelines keep their order': ['b> SET s 1; BLPOP k 0; INCR s; BLPOP k 0; GET s', 'a: GET s; RPUSH k 1 2', 'b< 5'],
  'other types wake nobody': [
    'b> BLPOP k other 0',
    'c> BZPOPMAX k 0',
    'a: SET k v; DEL k; SET other v; MULTI; RPUSH k 1; DEL k; EXEC; ZADD k 1 a; EXISTS k',
    'c< 1',
    'b? ',
    'a: FLUSHDB; RPUSH from 1; SET other v; RENAME from k; EXISTS k',
    'b< 1',
  ],
  'a push from a script': [
    'b> BZMPOP 0 1 z MIN COUNT 5',
    "a: EVAL return(redis.call('ZADD','z',1,'a',2,'b')) 1 z",
    'b< 1',
  ],
  'a chain of moves': [
    'b> BLMOVE x y RIGHT LEFT 0',
    'c> BRPOPLPUSH y z 0',
    'd> BRPOPLPUSH z z 0',
    'a: RPUSH x 1; LRANGE z 0 -1; EXISTS x y',
    'b< 1',
    'c< 1',
    'd< 1',
  ],
  'a destination of another type': [
    'b> BRPOPLPUSH k s 0',
    'c> BRPOPLPUSH k d 0',
    'a: SET s v; RPUSH k 1; LRANGE d 0 -1',
    'b< 1',
    'c< 1',
  ],
  'CLIENT UNBLOCK': [
    'b> BLMOVE k d LEFT LEFT 0; PING',
    'c> BZPOPMIN k 0',
    'a: CLIENT UNBLOCK @b; CLIENT UNBLOCK @c ERROR; CLIENT UNBLOCK @a; RPUSH k 1; LLEN k',
    'b< 2',
    'c< 1',
  ],
  'CLIENT KILL': ['b> BLPOP k 0', 'a: CLIENT KILL ID @b; RPUSH k 1; LLEN k'],
  XREAD: [
    'a: XADD s 1 f v; SET text v',
    'a: XREAD BLOCK 0 STREAMS s none 0 $; XREAD BLOCK 0 STREAMS none text 0 0; XREAD BLOCK x STREAMS s 0',
    'b> XREAD BLOCK 0 STREAMS none s $ $',
    'c> XREAD COUNT 1 BLOCK 0 STREAMS s 1',
    'd> XREAD BLOCK 0 STREAMS s 5',
    'a: MULTI; XADD s 2 f v; XADD s 3 f v; EXEC',
    'b< 1',
    'c< 1',
    'a: DEL s; SET s v; DEL s',
    'd? ',
    'a: XADD s 6 f v',
    'd< 1',
  ],
  XREADGROUP: [
    'a: XGROUP CREATE s g $ MKSTREAM; XGROUP CREATE s h $; XREADGROUP GROUP none x BLOCK 0 STREAMS s >',
    'a: XREADGROUP GROUP g x BLOCK 0 STREAMS s 0',
    'b> XREADGROUP GROUP g b COUNT 1 BLOCK 0 STREAMS s >',
    'c> XREADGROUP GROUP g c BLOCK 0 NOACK STREAMS s >',
    'd> XREADGROUP GROUP g d BLOCK 0 STREAMS s >',
    'e> XREADGROUP GROUP h e BLOCK 0 STREAMS s >',
    'a: MULTI; XADD s 1 f v; XADD s 2 f v; XADD s 3 f v; EXEC; XPENDING s g',
    'b< 1',
    'c< 1',
    'e< 1',
    'e> XREADGROUP GROUP h e BLOCK 0 STREAMS s >',
    'a: XGROUP DESTROY s g',
    'd< 1',
    'e? ',
    'a: FLUSHDB',
    'e< 1',
  ],
};

class Scene {
  readonly seen: string[] = [];
  readonly #clients = new Map<string, { readonly client: RawClient; readonly id: string }>();

  static async open(port: number, version: string): Promise<Scene> {
    const scene = new Scene();
    for (const name of 'abcde') {
      const client = await RawClient.open(port);
      await client.ask('HELLO', version);
      scene.#clients.set(name, { client, id: (await client.ask('CLIENT', 'ID')).slice(1, -2) });
    }
    await scene.#of('a').client.ask('FLUSHDB');
    return scene;
  }

  #of(name: string): { readonly client: RawClient; readonly id: string } {
    return assertDefined(this.#clients.get(name), `${name} is a client`);
  }

  async #isBlocked(id: string): Promise<boolean> {
    return / flags=b /.test(await this.#of('a').client.ask('CLIENT', 'LIST', 'ID', id));
  }

  async step(step: string): Promise<void> {
    const { client, id } = this.#of(step.charAt(0));
    const kind = step.charAt(1);
    const text = step.slice(3).replaceAll(/@(\w)/g, (_, name: string) => this.#of(name).id);
    const commands = text.split('; ');
    if (kind === '?') this.seen.push(`${step} ${await this.#isBlocked(id)}`);
    else if (kind === '<') this.seen.push(step, ...(await client.replies(Number(text))));
    else client.send(Buffer.concat(commands.map((line) => encodeRequest(...line.split(' ')))));
    if (kind === ':') this.seen.push(step, ...(await client.replies(commands.length)));
    if (kind === '>') await until('a blocked client', () => this.#isBlocked(id));
  }

  close(): void {
    for (const { client } of this.#clients.values()) client.close();
  }
}

async function play(port: number, version: string, steps: readonly string[]): Promise<readonly string[]> {
  const scene = await Scene.open(port, version);
  for (const step of steps) await scene.step(step);
  scene.close();
  return scene.seen;
}

t.test('blocked clients are served as by redis-server', async (t) => {
  const redis = await startReferenceRedis(['--hz', '200']);
  if (redis !== null) t.teardown(() => redis.stop());
  if (redis?.version.startsWith('7.4.') !== true) return t.plan(0, 'there is no redis-server 7.4 on this machine');
  const ports = await portsBelowEphemeral(6);
  const replicas = [0, 1, 2].map((at) => ({
    id: `n${at}`,
    peer: `127.0.0.1:${ports[at]}`,
    redis: `127.0.0.1:${ports[3 + at]}`,
  }));
  const { topology } = loadTopology({ text: JSON.stringify({ cluster: 'c', memory: true, replicas, timing: CALM }) });
  await using cluster = await createCluster({ topology });
  await untilReady(cluster.nodes);
  const follower = await until('a follower at the highest level', () => {
    const at = cluster.nodes.findIndex(({ replica }) => {
      const { current, supported } = replica.level;
      return (
        current === supported && replica.raftMembers[0]?.raft.role === 'follower' && replica.raftMembers[0].caughtUp
      );
    });
    return ports[at === -1 ? -1 : 3 + at];
  });
  for (const [name, steps] of Object.entries(SCENARIOS)) {
    for (const version of ['2', '3']) {
      const [ours, theirs] = await Promise.all([play(follower, version, steps), play(redis.port, version, steps)]);
      t.strictSame(ours, theirs, `${name}, RESP${version}`);
    }
  }
});
