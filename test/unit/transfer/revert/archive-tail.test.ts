import t from 'tap';
import { localSource } from '../../../../src/api/archive-source.js';
import { hurryArchivers } from '../../../../src/api/revert-steps.js';
import { ArchiveTail } from '../../../../src/transfer/revert/archive-tail.js';
import { frozenTarget } from '../../../../src/lab/sim/clients/archive/target.js';
import { Archived } from '../archive/archived-redis.js';

t.setTimeout(300_000);

t.test('a command tells the archive of its cluster from those that it cannot use', async (t) => {
  const archived = await Archived.start(t, { engine: 'lww', conflicts: 'merge' });
  const [{ router }, { time }] = [archived.cluster.node('n1'), archived.cluster];
  const own = { catalog: () => localSource(router).catalog(), hurry: () => hurryArchivers(router) };
  // A clone has the same catalog, but its hurry does not reach this archiver.
  const clone = {
    catalog: async () => ({ ...(await own.catalog()), hurryUntilMs: router.nowMs() + 3000 }),
    hurry: () => Promise.resolve(true),
  };
  const tail = await archived.tail();
  await t.rejects(tail.checkOwner([], clone, time), { code: /^archive_of_other_cluster$/ });
  await t.resolves(tail.checkOwner([], own, time));
  await archived.cluster.sleep(4000);
  await t.rejects(
    tail.checkOwner([], clone, time),
    { code: /^archive_of_other_cluster$/ },
    'an earlier hurry is no proof',
  );
  const copy = new ArchiveTail(frozenTarget(new Map()), tail.contents);
  await t.rejects(copy.checkOwner([], own, time), { code: /^archive_behind$/, message: /a copy of the archive/ });
});
