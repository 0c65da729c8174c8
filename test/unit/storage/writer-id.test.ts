import t from 'tap';
import { groupId, logIndex, replicaId, term } from '../../../src/base/brand.js';
import { openStorage } from '../../../src/storage/index.js';
import { SimulatedFileSystem } from '../../../src/storage/memory/simulated-file-system.js';
import type { Storage } from '../../../src/storage/storage.js';
import { writerIdAt } from '../../../src/storage/writer-identity.js';
import { exactly } from '../../fixtures/patterns.js';

const GROUP = groupId('default', 0);

const SIMULATED = {
  dir: '/data/n1',
  identity: { cluster: 'demo', replica: replicaId('n1') },
  segmentBytes: 1_000_000,
};

/** Writer ids 1, 2, 3, … of ever later times. */
function minting(): () => string {
  let minted = 0;
  return () => writerIdAt(++minted, 0);
}

t.test('a process that did not end in order writes under another name when its log was not synced', async (t) => {
  for (const fsync of [true, false]) {
    const wanted = { ...SIMULATED, fsync, mintWriterId: minting() };
    const fs = new SimulatedFileSystem();
    const first = (await openStorage({ ...wanted, fs })).beginWriting();
    const killed = fs.release();
    const second = await openStorage({ ...wanted, fs: killed });
    const { incarnation, fresh } = second.beginWriting();
    t.equal(incarnation === first.incarnation, fsync, 'rule G1: the tail of its log may be lost');
    t.equal(fresh, !fsync);
    await second.close();
    const third = await openStorage({ ...wanted, fs: killed });
    t.strictSame(third.beginWriting(), { incarnation, boot: 3, fresh: false }, 'after an orderly end the name stays');
    // Killed without fsync, and started with it: what was lost before stays lost.
    const turned = await openStorage({ ...wanted, fs: killed.release(), fsync: true });
    t.equal(turned.beginWriting().fresh, !fsync);
    await turned.close();
  }
});

t.test('a log that failed without fsync is not called whole at the end', async (t) => {
  const wanted = { ...SIMULATED, fsync: false, mintWriterId: minting() };
  let broken = false;
  const hooks = {
    fault: (operation: string, path: string) =>
      broken && operation === 'write' && path.includes('/log/') ? 'EIO' : null,
    later: (complete: () => () => void) => queueMicrotask(() => complete()()),
    onDurable: () => undefined,
  } as const;
  const fs = new SimulatedFileSystem({ hooks });
  const storage = await openStorage({ ...wanted, fs });
  const { incarnation } = storage.beginWriting();
  broken = true;
  const entry = { index: logIndex(1), term: term(1), kind: 'noop', payload: Buffer.alloc(0) } as const;
  storage.log.append([{ kind: 'entry', group: GROUP, entry }], true, () => t.fail('it is not written'));
  await storage.close();
  broken = false;
  const again = await openStorage({ ...wanted, fs: fs.release() });
  t.matchStrict(again.beginWriting(), { boot: 2, fresh: true });
  t.not(again.beginWriting().incarnation, incarnation);
  await again.close();
});

t.test('a clock that jumped back does not make a new writer id look older', async (t) => {
  const times = [5000, 4000, 3000];
  const mintWriterId = (): string => writerIdAt(times.shift() ?? 0, 7);
  const fs = new SimulatedFileSystem();
  const wanted = { ...SIMULATED, fsync: false, mintWriterId };
  const first = (await openStorage({ ...wanted, fs })).beginWriting().incarnation;
  const storage = await openStorage({ ...wanted, fs: fs.release() });
  const second = storage.beginWriting().incarnation;
  t.ok(second > first);
  t.ok(storage.renewWriterId().incarnation > second);
  await storage.close();
});

t.test('a boot is recorded whole or not at all: no boot is used twice, whenever the power goes', async (t) => {
  const seen = new Set<string>();
  for (const renew of [false, true]) {
    const opened = async (fs: SimulatedFileSystem): Promise<Storage> => {
      const storage = await openStorage({ ...SIMULATED, fsync: true, mintWriterId: minting(), fs });
      if (renew) storage.beginWriting();
      return storage;
    };
    const change = (storage: Storage): unknown => (renew ? storage.renewWriterId() : storage.beginWriting());
    const probe = new SimulatedFileSystem();
    const probed = await opened(probe);
    const first = probe.operations + 1;
    change(probed);
    for (let failAt = first; failAt <= probe.operations; failAt++) {
      for (const fault of ['EIO', 'short write', 'crash before', 'crash after'] as const) {
        for (const survives of [() => true, () => false]) {
          const fs = new SimulatedFileSystem({ failAt, fault });
          const storage = await opened(fs);
          t.throws(() => change(storage), { code: exactly('storage_failed') });
          const after = await openStorage({
            ...SIMULATED,
            fsync: true,
            mintWriterId: minting(),
            fs: fs.crash({ survives }),
          });
          const { boot, fresh } = after.beginWriting();
          seen.add(`${renew ? 'renewed' : 'begun'}: boot ${boot}, ${fresh ? 'fresh' : 'known'}`);
          await after.close();
        }
      }
    }
  }
  t.strictSame([...seen].toSorted(), ['begun: boot 1, fresh', 'begun: boot 2, known', 'renewed: boot 2, known']);
});
