import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { silentLogger } from '../../../../../src/base/logger.js';
import { MemberHeaps } from '../../../../../src/replica/control/members/member-heaps.js';
import { openStorage } from '../../../../../src/storage/index.js';
import { testDirectory } from '../../../../fixtures/test-directory.js';
import { until } from '../../../../fixtures/until.js';
import { at, N1, N2, node } from '../../../transport/tcp/harness.js';

const MIB = 1024 * 1024;
const N3 = replicaId('n3');
const ALL = [N1, N2, N3].map((id) => ({ id }));

t.test('the smallest heap counts members only, and outlasts a restart', async (t) => {
  const options = {
    dir: testDirectory(t),
    identity: { cluster: 'demo', replica: N1 },
    segmentBytes: MIB,
    fsync: false,
  };
  const first = await openStorage(options);
  const heaps = new MemberHeaps({ heapBytes: 512 * MIB, storage: first, logger: silentLogger });
  t.equal(heaps.smallestBytes(ALL), 512 * MIB, 'an unknown heap counts as the own one');
  heaps.onAccepted(N2, 128);
  heaps.onAccepted(N3, 1024);
  t.equal(heaps.smallestBytes(ALL), 128 * MIB);
  t.equal(heaps.smallestBytes([{ id: N3 }]), 512 * MIB);
  await first.close();

  const storage = await openStorage(options);
  t.teardown(() => storage.close());
  const restarted = new MemberHeaps({ heapBytes: 2048 * MIB, storage, logger: silentLogger });
  t.equal(restarted.smallestBytes(ALL), 128 * MIB);
  restarted.onAccepted(N2, 0);
  t.equal(restarted.smallestBytes(ALL), 1024 * MIB, 'a downgraded peer reports no heap');
});

t.test('both sides of a handshake learn the heap of the other', async (t) => {
  const learned = new Set<string>();
  const heapsOf = (ownMiB: number) => ({
    ownMiB,
    onAccepted: (peer: string, heapMiB: number) => void learned.add(`${peer} ${heapMiB}`),
  });
  const acceptor = await node(t, N1, { peers: [at(1, N2)] }, heapsOf(128));
  await node(t, N2, { peers: [at(acceptor.port, N1)] }, heapsOf(4096));
  await until('the handshake', () => learned.size === 2);
  t.strictSame([...learned], ['n2 4096', 'n1 128']);
});
