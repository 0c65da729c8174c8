/** HOTKEYS and the totals of CLIENT LIST, compared with redis-server 8. */
import t from 'tap';
import { TestCluster } from '../cluster/test-cluster.js';
import { startRedis8 } from '../fixtures/redis-server.js';
import { encodeRequest, RawClient } from '../fixtures/resp-wire.js';

const MALFORMED = `, METRICS, METRICS 0 CPU, METRICS 3 CPU NET CPU, METRICS x CPU, METRICS 2 CPU, METRICS 2 CPU CPU,
  METRICS 2 NET NET, METRICS 1 DISK, OTHER 1 CPU, METRICS 1 CPU OTHER, METRICS 1 CPU OTHER 1, METRICS 1 CPU COUNT,
  METRICS 1 CPU COUNT 0, METRICS 1 CPU COUNT 65, METRICS 1 CPU DURATION 0, METRICS 1 CPU DURATION 1000001,
  METRICS 1 CPU SAMPLE 0, METRICS 1 CPU SAMPLE x, METRICS 1 CPU SLOTS 1 5`.split(/,\s+/);

const SESSION = `HOTKEYS GET, HOTKEYS STOP, HOTKEYS RESET, HOTKEYS, HOTKEYS GET x, HOTKEYS OTHER,
  HOTKEYS START METRICS 1 NET COUNT 2, HOTKEYS START METRICS 1 CPU, HOTKEYS RESET,
  SET a ${'x'.repeat(100)}, GET a, RPUSH list 1 2 3, LRANGE list 0 -1, GET b, HOTKEYS GET, HOTKEYS STOP, HOTKEYS STOP,
  GET a, HOTKEYS GET, HOTKEYS START METRICS 2 CPU NET, GET a, HOTKEYS STOP, HOTKEYS GET, HOTKEYS RESET, HOTKEYS GET,
  FLUSHALL`.split(/,\s+/);

/** Masks times, and the totals that include the subcommands of HOTKEYS itself. */
function masked(reply: string): string {
  return reply.replaceAll(/((?:-us|-ms|-all-slots)\r\n(?:\*2\r\n\$1\r\na\r\n)?):\d+/g, '$1:n');
}

async function repliesAt(port: number, commands: readonly string[]): Promise<string[]> {
  const client = await RawClient.open(port);
  const replies: string[] = [];
  for (const command of commands) {
    client.send(encodeRequest(...command.trim().split(' ')));
    replies.push(`${command}: ${masked(await client.reply())}`);
  }
  client.close();
  return replies;
}

const redis = await startRedis8();
if (redis === null) t.plan(0, 'redis-server-8 is not on PATH');
else {
  t.teardown(() => redis.stop());
  const cluster = await TestCluster.start(t, { hosts: 'this thread', settings: { storage: { fsync: false } } });
  const both = (commands: readonly string[]): Promise<[string[], string[]]> =>
    Promise.all([repliesAt(cluster.replica('n2').redisPort, commands), repliesAt(redis.port, commands)]);

  t.test('malformed options of START', async (t) => {
    t.strictSame(...(await both(MALFORMED.map((options) => `HOTKEYS START ${options}`))));
  });

  t.test('sessions in RESP2 and RESP3', async (t) => {
    t.strictSame(...(await both(SESSION)));
    const [ours, theirs] = await both(['HELLO 3', ...SESSION]);
    t.strictSame(ours.slice(1), theirs.slice(1));
  });

  t.test('the totals of a client', async (t) => {
    const [ours, theirs] = (await both(['SET k value', 'GET k', 'CLIENT INFO'])).map((replies) =>
      replies.at(-1)?.match(/tot-(net|cmds)\S+/g),
    );
    t.equal(ours?.length, 3);
    t.strictSame(ours, theirs);
  });
}
