import t from 'tap';
import type { Checkpoint } from '../../../src/cli/transfer/follow/checkpoint.js';
import { Lane, type Offsets, type Write } from '../../../src/cli/transfer/follow/lane.js';
import type { Marker } from '../../../src/cli/transfer/follow/marker.js';
import type { Command } from '../../../src/client/collections.js';

/** A partition that records the keys of its commands. */
class Partition {
  readonly applied: unknown[] = [];
  offsets: Offsets | null = null;

  async read(): Promise<Offsets | null> {
    return this.offsets;
  }

  async commit(offsets: Offsets, commands: readonly Command[] = []): Promise<string[]> {
    this.offsets = offsets;
    this.applied.push(...commands.map(([, key]) => key));
    return [...commands.map(() => '1'), 'OK'];
  }

  /** Runs an importer that adds `writes`. */
  async follow(resumes: boolean, ...writes: readonly Write[]): Promise<void> {
    const checkpoint = { save: async () => undefined } as unknown as Checkpoint;
    const lane = await Lane.claim(this as unknown as Marker<Offsets>, checkpoint, resumes);
    for (const write of writes) lane.add(write);
    await lane.flush();
  }
}

function increment(key: string, offset: number, master = 0): Write {
  return { key, command: ['INCR', key], origin: { master, offset } };
}

t.test('a resumed importer applies each command of each master once', async (t) => {
  const partition = new Partition();
  const replayed = [increment('a', 10), increment('b', 20)];
  await partition.follow(false, ...replayed);
  await partition.follow(true, ...replayed, increment('c', 21), increment('d', 5, 1), {
    key: 'e',
    command: ['DEL', 'e'],
  });
  t.same(partition.applied, ['a', 'b', 'c', 'd', 'e'], 'no command is repeated or left out');
  t.same(partition.offsets, { 0: 21, 1: 5 });
});

t.test('an importer that starts over ignores the stored offsets', async (t) => {
  const partition = new Partition();
  await partition.follow(false, increment('a', 10));
  await partition.follow(false, increment('b', 5));
  t.same([partition.applied, partition.offsets], [['a', 'b'], { 0: 5 }]);
});

t.test('a skipped command still stops the import if Kvorum lacks its option', async (t) => {
  const partition = new Partition();
  partition.offsets = { 0: 10 };
  const write: Write = { ...increment('a', 10), command: ['SET', 'a', '1', 'NOSUCHOPTION'] };
  await t.rejects(partition.follow(true, write), { code: /^data_left_out$/ });
});
