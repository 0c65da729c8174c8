import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { Refusals } from '../../../../../src/replica/control/admission/refusals.js';
import { PROVEN_CLONE } from '../../../../../src/transport/tcp/clones.js';

const [N1, N2] = [replicaId('n1'), replicaId('n2')];

t.test('a refusal as a duplicate lapses with its sender, unless the clone is proven', async (t) => {
  for (const [text, isAbsent, expected] of [
    ['n1 is connected already', true, undefined],
    ['n1 is connected already', false, 'duplicate_replica'],
    [PROVEN_CLONE, true, 'duplicate_replica'],
  ] as const) {
    const refusals = new Refusals({
      self: N1,
      isMember: () => true,
      judges: () => [N1, N2, replicaId('n3')],
      agrees: () => true,
      rollback: () => null,
      links: () => [{ address: 'n2:7400', connected: false, isAbsent, peer: N2 }],
    });
    refusals.add(N2, { code: 'duplicate_replica', text });
    refusals.onDialFailed(N2);
    t.equal(refusals.binding?.code, expected, `${text}; absent: ${isAbsent}`);
  }
});
