// The parts that send Redis commands to warm servers.

import { writeCheckpoints } from '../checkpoints.js';
import { quiet } from '../rounds.js';
import { COMMAND_ROWS, type CommandRow } from './command-rows.js';
import { Connection } from './connection.js';
import { sizeOf } from './fixtures.js';
import { Inputs } from './inputs.js';
import { measure, type Cost } from './measure.js';
import { costOrFailure, timeOn, withSystems, type Part, type Settings, type Started } from './part.js';
import { fixturesOf, Session, writes } from './session.js';
import { UsageMeter } from './usage.js';

/** Compiles the paths that all commands share. Each takes `rows` times the time of a row. */
const WARM_UP = { calls: ['SET warm:<flag> <value>', 'GET warm:<flag>'], depth: 64, rows: 3 } as const;

interface Target extends Started {
  readonly session: Session;
  readonly meter: UsageMeter;
}

async function prepare(started: Started, rows: readonly CommandRow[], settings: Settings): Promise<Target> {
  const { running, spec } = started;
  if (spec.protocol === 'redis') await keepLog(running.redisPorts ?? []);
  const session = new Session(spec, running.port, new Inputs(settings.seed, settings.scale));
  await session.loadFixtures(new Set(rows.flatMap(fixturesOf)));
  await writeCheckpoints(running.nodes ?? []);
  for (const call of WARM_UP.calls) {
    const load = await session.loadOf({ id: 'warm-up', call, isFlat: true });
    await load.run(WARM_UP.depth, timeOn(spec, WARM_UP.rows * settings.rowMs));
  }
  await quiet(running.pids);
  return { ...started, session, meter: new UsageMeter(running.pids) };
}

/** Valkey rewrites its log in a child process, which would disturb whichever row is running. */
async function keepLog(ports: readonly number[]): Promise<void> {
  for (const port of ports) {
    const connection = new Connection(port);
    await connection.send([['CONFIG', 'SET', 'auto-aof-rewrite-percentage', '0']]);
    connection.close();
  }
}

async function costOf({ meter, session, spec }: Target, row: CommandRow, rowMs: number): Promise<Cost> {
  try {
    return await measure(meter, await session.loadOf(row), timeOn(spec, rowMs));
  } finally {
    await session.finish(row);
  }
}

/** Reads come first, while the data is in the checkpoint, and flushes last. */
function phaseOf({ call, isFlush }: CommandRow): number {
  return Number(writes(call)) + Number(isFlush === true);
}

export const commands: Part = {
  name: 'commands',
  peer: 'redis',
  ids: COMMAND_ROWS.map(({ id }) => id),
  run: (ids, systems, settings, add) =>
    withSystems(systems, async (started) => {
      const rows = COMMAND_ROWS.filter(({ id }) => ids.includes(id)).sort(
        (one, other) => phaseOf(one) - phaseOf(other),
      );
      const inputs = new Inputs(settings.seed, settings.scale);
      const targets: Target[] = [];
      for (const each of started) targets.push(await prepare(each, rows, settings));
      await Promise.all(targets.map(({ meter }) => meter.calibrate()));
      for (const row of rows) {
        const size = sizeOf(fixturesOf(row)[0], inputs);
        for (const target of targets) {
          const cost = await costOrFailure(costOf(target, row, settings.rowMs));
          add({ id: row.id, size, isFlat: row.isFlat, system: target.spec, cost });
        }
      }
      for (const { session } of targets) session.close();
    }),
};
