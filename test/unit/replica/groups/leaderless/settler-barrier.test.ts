import t from 'tap';
import type { OriginId } from '../../../../../src/base/brand.js';
import type { Upkeep } from '../../../../../src/replica/groups/leaderless/merge-executor.js';
import { Settler, type SettlerOptions } from '../../../../../src/replica/groups/leaderless/settler.js';
import { A, B, digest } from '../../../lab/sim/checks/leaderless/stage.js';

const ABANDONED = 'n2~old' as OriginId;
const MARKER = { origin: A, seq: 1 };

/** The settler of n1 in a group of two, after it has written its marker. */
function stage(knowsClocks = true) {
  const retired: OriginId[] = [];
  const vector = new Map([
    [A, 1],
    [B, 1],
  ]);
  const members = ['n1', 'n2'];
  const written: Upkeep[] = [];
  const merged = { isUsed: true, settledOrigins: new Set(), expiredKeys: () => [], hasUnsettled: () => true };
  const submit = ({ upkeep }: { upkeep: Upkeep }, waiter: { onResult(token: number, result: object): void }): void => {
    written.push(upkeep);
    waiter.onResult(0, { dot: MARKER, revision: 5 });
  };
  const isRetired = (origin: OriginId): boolean => retired.includes(origin);
  const settler = new Settler({
    self: 'n1',
    core: { ready: true, origin: A, members, aliveMembers: () => members, retired, isRetired },
    kv: { collectedTo: 5, vector, merged },
    time: { deletable: () => ({ fromMs: 0, toMs: 0 }), knows: () => knowsClocks },
    writes: { submit },
    mayWrite: () => true,
  } as unknown as SettlerOptions);
  settler.check(0);
  const settles = (): boolean => {
    settler.check(1);
    return written.some(({ settled }) => settled !== undefined);
  };
  return { retired, settler, settles, vector, written };
}

t.test('a barrier waits for a digest that covers its marker, and for the writes in that digest', async (t) => {
  const { settler, settles, vector } = stage();
  settler.onDigest(digest(B, 'n1', { claims: [{ origin: B, seq: 1 }] }));
  t.equal(settles(), false, 'the peer lacks the marker');
  settler.onDigest(digest(B, 'n1', { claims: [MARKER, { origin: B, seq: 2 }] }));
  t.equal(settles(), false, 'a write of the peer is in flight');
  vector.set(B, 2);
  t.equal(settles(), true);
});

t.test('a barrier waits until an abandoned origin is retired', async (t) => {
  const { retired, settler, settles, vector } = stage();
  vector.set(ABANDONED, 3);
  settler.onDigest(digest(B, 'n1', { claims: [MARKER] }));
  t.equal(settles(), false, 'batches of the abandoned origin may be in flight');
  retired.push(ABANDONED);
  t.equal(settles(), true);
});

t.test('no barrier begins before the other clocks have reported', async (t) => {
  t.strictSame([stage(false).written.length, stage().written.length], [0, 1]);
});
