// The acknowledged BullMQ jobs that are lost when the primary is cut off from the other servers, while a producer still
// reaches it: in Kvorum, and in Redis with Sentinel, with default options and with `min-replicas-to-write 1`.
// Times are in seconds; `--down-after` and `--max-lag` set `down-after-milliseconds` and `min-replicas-max-lag`, which are
// left at their defaults unless given. A quick look: `--cut 10 --down-after 4 --max-lag 2`.

import { setTimeout as sleep } from 'node:timers/promises';
import { Queue } from 'bullmq';
import { Redis } from 'ioredis';
import { argument, checkUsage } from '../../arguments.js';
import { print, type Row } from '../output.js';
import { cuttableKvorum, cuttableRedis, type CuttableSystem } from './cuttable.js';
import { withSystem } from './selection.js';

checkUsage('[--rate 100] [--cut 45] [--program redis-server] [--down-after 30] [--max-lag 10]');

const RATE = Number(argument('rate') ?? 100);
const CUT_SECONDS = Number(argument('cut') ?? 45);
/** The load before the partition and after it. */
const CALM_SECONDS = 3;
const PROGRAM = argument('program') ?? 'redis-server';
const DOWN_AFTER = argument('down-after');
const MAX_LAG = argument('max-lag');

function redisWith(serverOptions: readonly string[]): (folder: string) => Promise<CuttableSystem> {
  const sentinelOptions =
    DOWN_AFTER === undefined ? [] : [`sentinel down-after-milliseconds mymaster ${1000 * Number(DOWN_AFTER)}`];
  return (folder) => cuttableRedis(folder, { program: PROGRAM, serverOptions, sentinelOptions });
}

const NAME = PROGRAM.replace(/^.*\/|-server$/g, '');
const LAG_OPTIONS = MAX_LAG === undefined ? [] : ['--min-replicas-max-lag', MAX_LAG];
const SYSTEMS = {
  kvorum: cuttableKvorum,
  [`${NAME} with Sentinel`]: redisWith([]),
  'the same, `min-replicas-to-write 1`': redisWith(['--min-replicas-to-write', '1', ...LAG_OPTIONS]),
};

/** Adds jobs at a steady rate through the partition. No worker runs, so every job that was kept is still waiting. */
async function measure(name: string, system: CuttableSystem): Promise<Row> {
  // The options of docs/queues.md.
  const connection = { ...system.discovery, name: 'mymaster', failoverDetector: true, sentinelCommandTimeout: 5000 };
  const queue = new Queue('jobs', { connection }).on('error', () => undefined);
  await queue.waitUntilReady();
  const added: Promise<unknown>[] = [];
  const acknowledged: string[] = [];
  let lastMs = performance.now();
  let pauseMs = 0;
  const timer = setInterval(() => {
    const jobId = `job-${added.length}`;
    const onAcknowledged = (): void => {
      acknowledged.push(jobId);
      pauseMs = Math.max(pauseMs, performance.now() - lastMs);
      lastMs = performance.now();
    };
    added.push(queue.add('job', {}, { jobId }).then(onAcknowledged, () => undefined));
  }, 1000 / RATE);
  await sleep(1000 * CALM_SECONDS);
  system.cut();
  await sleep(1000 * CUT_SECONDS);
  const healed = system.heal();
  await sleep(1000 * CALM_SECONDS);
  clearInterval(timer);
  await Promise.all([healed, ...added]);
  await queue.close();

  const client = new Redis({ ...system.discovery, name: 'mymaster' });
  const kept = new Set(await client.lrange(queue.toKey('wait'), 0, -1));
  client.disconnect();
  const lost = acknowledged.filter((id) => !kept.has(id)).length;
  process.stderr.write(`${name}: ${lost} of ${acknowledged.length} acknowledged jobs are lost\n`);
  return {
    system: name,
    'jobs sent': added.length.toLocaleString('en'),
    'answered with an error': (added.length - acknowledged.length).toLocaleString('en'),
    acknowledged: acknowledged.length.toLocaleString('en'),
    'acknowledged and lost': lost.toLocaleString('en'),
    'longest pause': `${(pauseMs / 1000).toFixed(1)} s`,
  };
}

// The load is light, so the systems run side by side. They start in turn, because each takes ports that are free then.
const rows: Promise<Row>[] = [];
for (const [name, start] of Object.entries(SYSTEMS)) {
  await new Promise<void>((started, failed) => {
    const row = withSystem({ start }, (system) => {
      started();
      return measure(name, system);
    });
    rows.push(row);
    row.catch(failed);
  });
}
print(await Promise.all(rows), { rate: RATE, cutSeconds: CUT_SECONDS, downAfter: DOWN_AFTER, maxLag: MAX_LAG });
// After a failover, ioredis keeps connections of its failover detector, which would reconnect for ever.
process.stdout.write('', () => process.exit(0));
