import t from 'tap';
import { LOWEST_LEVEL } from '../../../src/kv/feature-level.js';
import { upgradedIdentity, type IdentityFile } from '../../../src/storage/identity.js';
import { VERSION } from '../../../src/version.js';

const NEW: IdentityFile = {
  formatVersion: 3,
  cluster: 'c',
  replica: 'n1',
  createdBy: VERSION,
  folder: 'f',
  formation: null,
  writing: null,
};

t.test('a directory that an older release has used gets the lowest feature level', async (t) => {
  const older = [
    { formatVersion: 1, createdBy: '0.2.0' },
    { createdBy: '0.4.0', featureLevel: 3 },
    { createdBy: '0.9.0' },
    { createdBy: '0.9.0', featureLevel: 7 },
  ];
  for (const fields of older)
    t.strictSame(upgradedIdentity({ ...NEW, ...fields }, true), { ...NEW, featureLevel: LOWEST_LEVEL });
});

t.test('a directory whose members have not all been up records no level', async (t) => {
  t.equal(upgradedIdentity(NEW, true), NEW);
  t.strictSame(upgradedIdentity({ ...NEW, formatVersion: 1, createdBy: '0.2.0' }, false), NEW);
});

t.test('a directory of the previous release stays as it is, and can go back', async (t) => {
  const file = { ...NEW, createdBy: '0.9.0', featureLevel: LOWEST_LEVEL };
  t.equal(upgradedIdentity(file, true), file);
});
