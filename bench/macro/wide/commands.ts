// The parts that send Redis commands to warm servers: at the leader, at a follower, and in a merging keyspace.

import { writeCheckpoints } from '../checkpoints.js';
import { quiet } from '../rounds.js';
import { runCommandLine } from './command-line.js';
import { COMMAND_ROWS, type CommandRow } from './command-rows.js';
import { askWhenReady } from './connection.js';
import { sizeOf } from './fixtures.js';
import { Inputs } from './inputs.js';
import { DEPTH_MAX, measure, warmUp, type Load } from './measure.js';
import { costOrFailure, timeOn, withSystems, type Part, type Settings, type Started } from './part.js';
import { fixturesOf, Session, writes } from './session.js';
import { UsageMeter } from './usage.js';

/** Compiles the paths that all commands share. Each takes `rows` times the time of a row. */
const WARM_UP = { calls: ['SET warm:<flag> <value>', 'GET warm:<flag>'], rows: 3 } as const;
const AT_A_FOLLOWER = 'get mget get-text hget hgetall zrange lrange-all set incr hset lpush sunionstore';
const MERGING = `get mget set mset del incr expire hget hgetall hset hincrby sismember smembers sadd sunionstore
  zscore zrank zrange zadd zincrby pfadd pfcount`;

/** Where Kvorum gets the commands. Valkey's replica takes only reads, and Valkey has nothing that merges. */
type Place = 'leader' | 'follower' | 'merging';

interface Target extends Started {
  readonly reader: Session;
  readonly writer: Session;
  readonly meter: UsageMeter;
}

async function prepare(
  started: Started,
  place: Place,
  rows: readonly CommandRow[],
  settings: Settings,
): Promise<Target> {
  const { running, spec } = started;
  const { nodes = [], pids, port, redisPorts = [] } = running;
  const inputs = new Inputs(settings.seed, settings.scale);
  const isKvorum = spec.protocol === 'kvorum';
  const readPort = place === 'follower' ? (redisPorts.find((each) => each !== port) ?? port) : port;
  const writer = new Session(spec, isKvorum ? readPort : port, inputs);
  const reader = isKvorum || readPort === port ? writer : new Session(spec, readPort, inputs);
  const keyspace = isKvorum && place === 'merging' ? 'merging' : 'default';
  if (!isKvorum) await keepLog(redisPorts);
  if (keyspace === 'merging') {
    await runCommandLine(started, ['keyspace', 'create', keyspace, '--engine', 'lww', '--conflicts', 'merge']);
    await writer.select(keyspace);
  }
  await writer.loadFixtures(new Set(rows.flatMap(fixturesOf)));
  await writeCheckpoints(nodes, keyspace);
  for (const call of WARM_UP.calls) {
    const load = await (writes(call) ? writer : reader).loadOf({ call });
    await load.run(DEPTH_MAX, timeOn(spec, WARM_UP.rows * settings.rowMs));
  }
  await quiet(pids);
  return { ...started, reader, writer, meter: new UsageMeter(pids) };
}

/** Valkey rewrites its log in a child process, which would disturb whichever row is running. */
async function keepLog(ports: readonly number[]): Promise<void> {
  for (const port of ports) await askWhenReady(port, ['CONFIG', 'SET', 'auto-aof-rewrite-percentage', '0']);
}

async function withLoad<T>(
  { meter, reader, spec, writer }: Target,
  row: CommandRow,
  rowMs: number,
  use: (meter: UsageMeter, load: Load, ms: number) => Promise<T>,
): Promise<T> {
  try {
    return await use(meter, await (writes(row.call) ? writer : reader).loadOf(row), timeOn(spec, rowMs));
  } finally {
    await writer.finish(row);
  }
}

/**
 * Runs rows once before any of them is timed. The first call of a command discards optimized code that all commands share, and
 * V8 needs longer than the warm-up of one row to replace it. A row that fails here fails again when it is timed.
 */
async function rehearse(targets: readonly Target[], rows: readonly CommandRow[], rowMs: number): Promise<void> {
  for (const target of targets.filter(({ spec }) => spec.protocol === 'kvorum'))
    for (const row of rows) await withLoad(target, row, rowMs, warmUp).catch(() => undefined);
}

/** Reads come first, while the data is in the checkpoint, and flushes last. */
function phaseOf({ call, isFlush }: CommandRow): number {
  return Number(writes(call)) + Number(isFlush === true);
}

function partOf(name: string, place: Place, all: readonly CommandRow[]): Part {
  const run: Part['run'] = (ids, systems, settings, add) =>
    withSystems(systems, async (started) => {
      const rows = all.filter(({ id }) => ids.includes(id)).sort((one, other) => phaseOf(one) - phaseOf(other));
      const inputs = new Inputs(settings.seed, settings.scale);
      const targets: Target[] = [];
      for (const each of started) targets.push(await prepare(each, place, rows, settings));
      await Promise.all(targets.map(({ meter }) => meter.calibrate()));
      for (const row of rows) {
        const phase = rows.filter((each) => phaseOf(each) === phaseOf(row));
        if (row === phase[0]) await rehearse(targets, phase, settings.rowMs);
        const size = sizeOf(fixturesOf(row)[0], inputs);
        for (const target of targets) {
          const cost = await costOrFailure(withLoad(target, row, settings.rowMs, measure));
          add({ id: row.id, size, isFlat: row.isFlat, system: target.spec, cost });
        }
      }
      for (const session of targets.flatMap(({ reader, writer }) => [reader, writer])) session.close();
    });
  return { name, peer: 'redis', ids: all.map(({ id }) => id), run };
}

function partAt(place: Place, ids: string): Part {
  const rows = COMMAND_ROWS.filter(({ id }) => ids.split(/\s+/).includes(id));
  return partOf(
    place,
    place,
    rows.map((row) => ({ ...row, id: `${place}-${row.id}` })),
  );
}

export const commands: Part = partOf('commands', 'leader', COMMAND_ROWS);
export const follower: Part = partAt('follower', AT_A_FOLLOWER);
export const merging: Part = partAt('merging', MERGING);
