// The first reads after a restart. The data is cold in Kvorum's caches, but not in the kernel's, and the code is warm.

import { writeCheckpoints } from '../checkpoints.js';
import type { RunningSystem } from '../peers/systems.js';
import { quiet } from '../rounds.js';
import type { Operation } from './command-rows.js';
import { askWhenReady } from './connection.js';
import { sizeOf } from './fixtures.js';
import { Inputs } from './inputs.js';
import { DEPTH_MAX, perOperation, type Cost } from './measure.js';
import { costOrFailure, timeOn, withSystems, type Cell, type Part, type Settings, type Started } from './part.js';
import { fixturesOf, Session } from './session.js';
import { UsageMeter } from './usage.js';

interface ColdRow extends Operation {
  readonly id: string;
  /** The same command on other data, which compiles its code. */
  readonly warmUp: string;
  /** One operation touches all that the row can read. */
  readonly isOnce?: true;
}

/** No two rows read the same data, except that the scan passes the twentieth of the keys that GET has read. */
const ROWS: readonly ColdRow[] = [
  { id: 'cold-get', call: 'GET <key>', warmUp: 'GET spare:<member>', needs: 'spares' },
  { id: 'cold-hget', call: 'HGET hash <member>', warmUp: 'HGET numbers <member>' },
  { id: 'cold-sismember', call: 'SISMEMBER set <member>', warmUp: 'SISMEMBER set2 <shifted>' },
  { id: 'cold-zrank', call: 'ZRANK zset <member>', warmUp: 'ZRANK zset2 <shifted>' },
  { id: 'cold-lindex', call: 'LINDEX list <index>', warmUp: 'LINDEX queue <index>' },
  { id: 'cold-xrange', call: 'XRANGE stream <id> + COUNT 1', warmUp: 'XRANGE log <id> + COUNT 1' },
  { id: 'cold-strlen', call: 'STRLEN text', warmUp: 'STRLEN text2', isOnce: true },
  { id: 'cold-ttl', call: 'TTL expiring', warmUp: 'TTL text2', isOnce: true },
  { id: 'cold-smembers', call: 'SMEMBERS pool', warmUp: 'SMEMBERS set2', isOnce: true },
  { id: 'cold-zrange-all', call: 'ZRANGE ranking 0 -1', warmUp: 'ZRANGE zset2 0 -1', isOnce: true },
  { id: 'cold-scan', call: 'SCAN 0 COUNT <size>', warmUp: 'SCAN 0 COUNT 5', needs: '<key>', isOnce: true },
];

async function loadAndRestart(
  { running, spec }: Started,
  rows: readonly ColdRow[],
  inputs: Inputs,
): Promise<RunningSystem> {
  const session = new Session(spec, running.port, inputs);
  await session.loadFixtures(new Set(rows.flatMap((row) => [...fixturesOf(row), ...fixturesOf({ call: row.warmUp })])));
  session.close();
  await writeCheckpoints(running.nodes ?? []);
  await running.stop();
  if (running.startAgain === undefined) throw new Error(`${spec.name} cannot restart`);
  return running.startAgain();
}

async function costOf(
  session: Session,
  meter: UsageMeter,
  row: ColdRow,
  size: number,
  warmUpMs: number,
): Promise<Cost> {
  const depth = row.isOnce === true ? 1 : DEPTH_MAX;
  // About half of the elements are drawn, so few are read twice.
  const flights = row.isOnce === true ? 1 : Math.ceil(size / 2 / depth);
  await (await session.loadOf({ call: row.warmUp })).run(depth, warmUpMs);
  await meter.rest();
  const load = await session.loadOf(row);
  const usage = await meter.during(async () => {
    for (let done = 0; done < flights; done++) await load.run(depth, 0);
  });
  return perOperation(usage, flights * depth);
}

async function measureSystem(
  started: Started,
  ids: readonly string[],
  settings: Settings,
  add: (cell: Cell) => void,
): Promise<void> {
  const { spec } = started;
  const rows = ROWS.filter(({ id }) => ids.includes(id));
  const inputs = new Inputs(settings.seed, settings.scale);
  const running = await loadAndRestart(started, rows, inputs);
  try {
    await askWhenReady(running.port, ['EXISTS', 'nothing']);
    await quiet(running.pids);
    const [session, meter] = [new Session(spec, running.port, inputs), new UsageMeter(running.pids)];
    await meter.calibrate();
    for (const row of rows) {
      const cost = await costOrFailure(costOf(session, meter, row, inputs.size, timeOn(spec, settings.rowMs)));
      add({ id: row.id, size: sizeOf(fixturesOf(row)[0], inputs), isFlat: false, system: spec, cost });
    }
    for (const row of rows) await session.finish(row);
    session.close();
  } finally {
    await running.stop();
  }
}

export const cold: Part = {
  name: 'cold',
  peer: 'redis',
  ids: ROWS.map(({ id }) => id),
  run: (ids, systems, settings, add) =>
    withSystems(systems, async (started) => {
      for (const each of started) await measureSystem(each, ids, settings, add);
    }),
};
