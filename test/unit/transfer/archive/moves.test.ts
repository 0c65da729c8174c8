import t from 'tap';
import { elementsOf } from '../../../../src/kv/collections/chunk.js';
import { settleMoves } from '../../../../src/transfer/archive/moves.js';
import { Archived } from './archived-redis.js';

t.setTimeout(120_000);

t.test('a moved collection has one place, however far each side is replayed', async (t) => {
  const archived = await Archived.start(t, { engine: 'raft' });
  const members = Array.from({ length: 500 }, (_, at) => `member-with-a-long-name-${at}`);
  await archived.ask('n1', 'ann', `SADD fans ${members.join(' ')}`);
  const before = await archived.between();
  t.strictSame(await archived.ask('n1', 'ann', 'MOVE fans 0'), [':1']);
  const moved = await archived.between();
  t.strictSame(await archived.ask('n1', 'ann', 'SELECT 0', 'MOVE fans 1'), ['+OK', ':1']);
  const back = await archived.between();
  const placesAt = async (likesMs: number, defaultMs: number): Promise<string> => {
    const partitions = [...(await archived.replay('likes', likesMs)), ...(await archived.replay('default', defaultMs))];
    const settled = settleMoves(partitions);
    const places = partitions.flatMap((partition) => {
      const decided = settled.get(partition.place.keyspace)?.get('fans');
      const value = decided === undefined ? partition.read('fans') : decided;
      if (value === null || !('chunks' in value)) return [];
      return `${partition.place.keyspace} ${[...value.chunks()].flatMap(elementsOf).length}`;
    });
    return places.join();
  };
  t.strictSame(
    [
      await placesAt(moved, moved),
      await placesAt(before, moved),
      await placesAt(moved, before),
      await placesAt(before, back),
      await placesAt(back, before),
      await placesAt(moved, back),
      await placesAt(back, moved),
    ],
    ['default 500', 'default 500', 'likes 500', 'likes 500', 'likes 500', 'default 500', 'likes 500'],
  );
});
