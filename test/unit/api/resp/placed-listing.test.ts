import t from 'tap';
import { PlacedSession } from '../../../../src/api/resp/placed-session.js';
import { revision, type OriginId } from '../../../../src/base/brand.js';

t.test('a listing carries the position of a partition that has moved away since the write', async (t) => {
  let isHere = true;
  const keyspace = { partitions: { groups: [null], of: () => 0, isHere: () => isHere } };
  const parts = [{ onPut: () => undefined }, keyspace] as unknown as ConstructorParameters<typeof PlacedSession>;
  const session = new PlacedSession(...parts);
  session.request(['k']).waiter.onPut(0, true, revision(1), { origin: 'n1~1' as OriginId, seq: 1 });
  t.equal(session.request().options, undefined);
  isHere = false;
  t.equal(session.request().options?.position?.marks.size, 1);
});
