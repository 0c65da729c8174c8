import t from 'tap';
import { FRAME, sealFrame, sealJson } from '../../../../src/transfer/backup/format/frames.js';
import { ItemWriter } from '../../../../src/transfer/backup/format/items.js';
import { QueuedParts, type PartRequest } from '../../../../src/transfer/shared/cluster/queued-parts.js';
import type { KvorumClient } from '../../../../src/client/client.js';
import { exactly } from '../../../fixtures/patterns.js';

const VALUE = { source: new Uint8Array(1024 * 1024), start: 0, end: 1024 * 1024, expiresAtMs: null };

interface Snapshot {
  readonly revision: number;
  /** The number of keys, each of 1 MiB. */
  readonly keys: number;
  /** The key at which the connection breaks. */
  readonly breaksAt?: number;
}

async function* responseOf({ breaksAt, keys, revision }: Snapshot): AsyncGenerator<Buffer> {
  yield sealJson(FRAME.part, { keyspace: 'a', engine: 'raft', partition: 0, partitions: 1, revision });
  for (let at = 0; at < keys; at++) {
    if (at === breaksAt) await Promise.reject(new Error('aborted'));
    const writer = new ItemWriter();
    writer.add({ key: `k${at}`, revision, values: [VALUE] });
    yield sealFrame(FRAME.items, writer.take());
  }
  yield sealJson(FRAME.partEnd, { keys });
}

/** A queue whose requests get these snapshots, in order. */
function queueOf(snapshots: Snapshot[]): QueuedParts {
  const openBackup = (): Promise<unknown> => Promise.resolve(responseOf(snapshots.shift() as Snapshot));
  return new QueuedParts({ openBackup } as unknown as KvorumClient);
}

function part(name: string): PartRequest {
  return { name, partitions: 1, options: {} };
}

async function read(queue: QueuedParts, name = 'a'): Promise<{ readonly revision: number; readonly frames: number }> {
  const reading = queue.read(part(name));
  for (let frames = 0; ; frames++) {
    const next = await reading.next();
    if (next.done === true) return { revision: next.value.revision, frames };
  }
}

t.test('all snapshots are taken before the first is read', async (t) => {
  const names = Array.from({ length: 40 }, (_, at) => `p${at}`);
  const snapshots = names.map((_, revision) => ({ revision, keys: 1 }));
  using queue = queueOf(snapshots);
  await queue.open(names.map(part));
  t.equal(snapshots.length, 0);
  t.strictSame(await read(queue, 'p39'), { revision: 39, frames: 3 });
  t.equal(queue.late.size, 0);
});

t.test('a part that breaks off early is taken anew, and reported as late', async (t) => {
  using queue = queueOf([
    { revision: 1, keys: 5, breaksAt: 3 },
    { revision: 2, keys: 4 },
  ]);
  await queue.open([part('a')]);
  t.strictSame(await read(queue), { revision: 2, frames: 6 });
  t.strictSame([...queue.late], ['a']);
});

t.test('a part that was passed on continues only from the same snapshot', async (t) => {
  const broken = { revision: 1, keys: 20, breaksAt: 18 };
  t.strictSame(await read(queueOf([broken, { revision: 1, keys: 20 }])), { revision: 1, frames: 22 });
  await t.rejects(read(queueOf([broken, { revision: 2, keys: 20 }])), {
    code: exactly('busy'),
    message: /same snapshot/,
  });
});
