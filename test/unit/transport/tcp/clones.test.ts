import t from 'tap';
import { replicaId } from '../../../../src/base/brand.js';
import { Clones, type Holder } from '../../../../src/transport/tcp/clones.js';
import { DEFAULT_TIMINGS } from '../../../../src/transport/tcp/timings.js';

t.test('a second process takes over from a dead original, but not from one that ran beside it', async (t) => {
  let holder: Holder = 'unasked';
  const clones = new Clones(DEFAULT_TIMINGS, () => holder);
  const refusalOf = (startNumber: number): string | null =>
    clones.refusalOf(replicaId('n2'), startNumber, holder, 'db2:7101');
  const endOriginalAfter = (ticks: number, pongs: number): void => {
    for (let tick = 0; tick < 30; tick++) {
      if (tick === ticks) holder = null;
      clones.tick(() => tick < pongs);
    }
  };
  t.equal(refusalOf(2), 'replica n2 may still run at db2:7101');
  holder = 1;
  t.equal(refusalOf(1), null, 'the process that answers at the dialled address');
  t.equal(refusalOf(2), 'replica n2 runs at db2:7101');
  endOriginalAfter(6, 2);
  t.equal(refusalOf(2), null, 'the link to a dead host closes after the silence timeout');
  holder = 2;
  refusalOf(3);
  endOriginalAfter(3, 3);
  t.equal(clones.runs(replicaId('n2')), false, 'a clone that dials no more has ended');
  t.matchStrict(refusalOf(3), /^this process has run beside replica n2/);
  t.equal(clones.runs(replicaId('n2')), true);
  t.equal(refusalOf(4), null);
});
