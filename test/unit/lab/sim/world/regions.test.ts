import { createHash } from 'node:crypto';
import t from 'tap';
import type { Process } from '../../../../../src/lab/sim/world/process.js';
import type { SimProcess, World } from '../../../../../src/lab/sim/world/types.js';
import { KNOBS, leader, processOf, put, started, runUntil } from './fixture.js';

const REPLICAS = 6;
const REGIONS = 3;
const WRITES = 100;
const SEMISYNC = { writeQuorum: 3, promotion: 'manual', allowAsync: false, maxLagMs: 200, sessionWaitMs: 100 } as const;
/** 2000 characters that no compression shortens. */
const VALUE = Array.from({ length: 50 }, (_, at) => createHash('sha1').update(`${at}`).digest('hex')).join('');

/** Bytes on all links between regions, whether the replicas know of these or not. */
function distantBytes(world: World): number {
  const processes = [...world.processes.values()] as Process[];
  const regionOf = (id: string): number => Number(id.slice(1)) % REGIONS;
  const links = processes.flatMap(({ id, run }) =>
    (run?.transport.status() ?? []).filter(({ peer }) => regionOf(peer) !== regionOf(id)),
  );
  return links.reduce((sum, { sentBytes }) => sum + sentBytes, 0);
}

async function writeAll(world: World, id: string): Promise<number> {
  const before = distantBytes(world);
  for (let at = 0; at < WRITES; at++) await put(world, processOf(world, id), `k${at}`, VALUE);
  await runUntil(world, () => {
    const shown = [...world.processes.values()].map(({ leaderless, member, semisync }) =>
      leaderless === null ? (member ?? semisync)?.appliedIndex : leaderless.kv.counter,
    );
    return shown.every((each) => each === shown[0]) ? true : null;
  });
  return distantBytes(world) - before;
}

function options(regions: number | undefined) {
  return { replicas: REPLICAS, knobs: { ...KNOBS, ...(regions !== undefined && { regions }) } };
}

for (const engine of ['raft', 'semisync', 'lww', 'causal'] as const) {
  t.test(`${engine}: with two replicas in each region, half as many bytes cross the distance`, async (t) => {
    const bytes: number[] = [];
    for (const regions of [undefined, REGIONS]) {
      const gossip = { conflicts: 'lww', gossipMs: 500, sessionWaitMs: 100, limits: {} } as const;
      const world = started(1, {
        ...options(regions),
        ...(engine === 'semisync' && { semisync: SEMISYNC }),
        ...((engine === 'lww' || engine === 'causal') && { leaderless: { engine, ...gossip } }),
      });
      if (engine === 'raft') bytes.push(await writeAll(world, (await leader(world)).id));
      else {
        const isReady = ({ leaderless, semisync }: SimProcess): boolean | undefined =>
          leaderless === null ? (semisync?.appliedIndex ?? 0) > 0 : leaderless.core.ready;
        await runUntil(world, () => [...world.processes.values()].every(isReady) || null);
        bytes.push(await writeAll(world, 'n1'));
      }
      world.close();
    }
    const [direct = 0, relayed = 0] = bytes;
    t.comment(`${direct} bytes, ${relayed} with relays`);
    t.ok(direct > 4 * WRITES * VALUE.length, 'to each of four replicas');
    t.ok(relayed < 0.6 * direct);
  });
}
