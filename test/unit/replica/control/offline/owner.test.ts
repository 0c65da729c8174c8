import { chownSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { StoppedDirectory } from '../../../../../src/replica/control/offline/directory.js';
import { DATA_DIR } from '../../../../../src/storage/data-directory.js';
import { openStorage } from '../../../../../src/storage/index.js';
import { testDirectory } from '../../../../fixtures/test-directory.js';

const OWNER = 65_534;

void t.test(
  'an offline command of root leaves the files to their owner',
  { skip: process.geteuid?.() !== 0 && 'needs root' },
  async (t) => {
    const home = testDirectory(t);
    const [dir, outside] = [join(home, 'n1'), join(home, 'outside')];
    const identity = { cluster: 'c', replica: replicaId('n1') };
    await (await openStorage({ dir, identity, segmentBytes: 65_536, fsync: false })).close();
    chownSync(join(dir, DATA_DIR.log), OWNER, OWNER);
    writeFileSync(outside, '');
    symlinkSync(outside, join(dir, 'IDENTITY.link'));
    await (await StoppedDirectory.open(dir)).close();
    t.strictSame([statSync(join(dir, 'IDENTITY')).uid, statSync(outside).uid], [OWNER, 0]);
  },
);
