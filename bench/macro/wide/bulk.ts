// Export, backup, import and restore, per key, with the time of the command line and of the servers. Valkey's
// counterparts are SAVE, and the start of three servers from its file.

import { copyFileSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../../../src/host/cluster.js';
import { writeCheckpoints } from '../checkpoints.js';
import { processesOf, reachable, spawnRedis } from '../peers/systems.js';
import { quiet } from '../rounds.js';
import { runCommandLine } from './command-line.js';
import { askWhenReady } from './connection.js';
import { Inputs } from './inputs.js';
import { perOperation } from './measure.js';
import { costOrFailure, withSystems, type Part, type Started } from './part.js';
import { Session } from './session.js';
import { added, ofChildren, UsageMeter, type Usage } from './usage.js';

/** A file, the row that writes it to stdout, and the row that reads it into a new cluster. */
const FORMATS = [
  {
    file: 'dump.rdb',
    writer: 'bulk-export-rdb',
    write: ['export', '--format', 'rdb'],
    reader: 'bulk-import-rdb',
    read: 'import',
  },
  { file: 'all.ndjson', writer: 'bulk-export-jsonl', write: ['export'], reader: 'bulk-import-jsonl', read: 'import' },
  { file: 'all.backup', writer: 'bulk-backup', write: ['backup', '-'], reader: 'bulk-restore', read: 'restore' },
] as const;
const REPLICAS = 3;

type Format = (typeof FORMATS)[number];

async function expectKeys(port: number, keys: number): Promise<void> {
  const found = Number(await askWhenReady(port, ['DBSIZE']));
  if (found !== keys) throw new Error(`${found} keys have arrived instead of ${keys}`);
}

/** Includes the flushes and merges that follow. */
async function usageOf(started: Started, args: readonly string[], output?: string): Promise<Usage> {
  const { pids } = started.running;
  const meter = new UsageMeter(pids);
  await quiet(pids);
  await meter.calibrate();
  let client: Usage = { cpuUs: 0, readBytes: 0, writtenBytes: 0 };
  const servers = await meter.during(async () => {
    client = await ofChildren(() => runCommandLine(started, args, output));
    await quiet(pids);
  });
  return added(servers, client);
}

function write(source: Started, format: Format): Promise<Usage> {
  const { folder, running, spec } = source;
  if (spec.protocol === 'kvorum') return usageOf(source, format.write, join(folder, format.file));
  return new UsageMeter(running.pids).during(() => askWhenReady(running.port, ['SAVE']));
}

function read(source: Started, format: Format, keys: number): Promise<Usage> {
  if (source.spec.protocol !== 'kvorum') return startFromFile(source, keys);
  return withSystems([source.spec], async (started) => {
    const target = started[0] as Started;
    const usage = await usageOf(target, [format.read, join(source.folder, format.file)]);
    await expectKeys(target.running.port, keys);
    return usage;
  });
}

async function startFromFile({ folder, running, spec }: Started, keys: number): Promise<Usage> {
  const ports = await freePorts(REPLICAS);
  for (const port of ports) {
    mkdirSync(join(folder, `redis-${port}`), { recursive: true });
    copyFileSync(join(folder, `redis-${running.port}/dump.rdb`), join(folder, `redis-${port}/dump.rdb`));
  }
  const servers = processesOf(
    ports.map((port) => spawnRedis(`${spec.name}-server`, folder, port, null, ['--appendonly', 'no'])),
  );
  try {
    for (const port of ports) await reachable(port).then(() => expectKeys(port, keys));
    return new UsageMeter(servers.pids).total();
  } finally {
    await servers.stop();
  }
}

export const bulk: Part = {
  name: 'bulk',
  peer: 'redis',
  ids: FORMATS.flatMap(({ reader, writer }) => [writer, reader]),
  run: (ids, systems, { scale, seed }, add) =>
    withSystems(systems, async (sources) => {
      const { keys } = new Inputs(seed, scale);
      for (const { running, spec } of sources) {
        const session = new Session(spec, running.port, new Inputs(seed, scale));
        await session.loadFixtures(['<key>']);
        session.close();
        await writeCheckpoints(running.nodes ?? []);
      }
      for (const format of FORMATS.filter(({ reader, writer }) => ids.includes(reader) || ids.includes(writer))) {
        for (const source of sources) {
          const record = async (id: string, usage: Promise<Usage>): Promise<void> => {
            const cost = await costOrFailure(usage.then((all) => perOperation(all, keys)));
            if (ids.includes(id)) add({ id, size: keys, isFlat: false, system: source.spec, cost });
          };
          await record(format.writer, write(source, format));
          if (ids.includes(format.reader)) await record(format.reader, read(source, format, keys));
        }
      }
    }),
};
