import type { AsyncBenchCase, BenchSuite } from '../harness.js';
import { payloadOf, sizeLabel } from './entries.js';
import { ReplicationLeader, type Shipment } from './replication-leader.js';

const PAYLOAD_BYTES = [64, 256, 4096] as const;
const BATCH_ENTRIES = [1, 16, 256] as const;
/** Entries and bytes of one timed run, whichever is less: some windows' worth, some tens of milliseconds. */
const RUN_ENTRIES = 16_384;
const RUN_BYTES = 16 * 1024 * 1024;
const RUN_BATCHES = 2048;

function suite(name: string, fsync: boolean): BenchSuite {
  return {
    name,
    batch:
      `A leader sends a batch to two followers over TCP, until all three have logged it, ${fsync ? 'with' : 'without'} fsync.\n` +
      'Batches are pipelined, so the time per batch is the inverse of the rate, and no latency.',
    create: async () => {
      const leader = await ReplicationLeader.start(fsync);
      const cases = PAYLOAD_BYTES.flatMap((size) => BATCH_ENTRIES.map((entries) => caseOf(leader, size, entries)));
      return { cases, close: () => leader.close() };
    },
  };
}

function caseOf(leader: ReplicationLeader, size: number, entries: number): AsyncBenchCase {
  const runEntries = Math.min(RUN_ENTRIES, RUN_BYTES / size, RUN_BATCHES * entries);
  const shipment: Shipment = { batches: Math.floor(runEntries / entries), entries, payload: payloadOf(size) };
  let before = 0;
  const run = async (): Promise<number> => {
    before = await leader.ship(shipment);
    leader.cut();
    return before;
  };
  return {
    name: `${entries} x ${sizeLabel(size)} to 2 followers over TCP`,
    runAsync: run,
    check: async () => {
      const first = await run();
      return (await run()) - first === shipment.batches * entries;
    },
    work: { amount: shipment.batches * entries, unit: 'entries', batches: shipment.batches },
  };
}

export const replicationSuites: readonly BenchSuite[] = [
  suite('replication/fsync', true),
  suite('replication/no-fsync', false),
];
