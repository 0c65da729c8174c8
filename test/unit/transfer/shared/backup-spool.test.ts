import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import t from 'tap';
import { Spool } from '../../../../src/transfer/shared/cluster/spool.js';
import { testDirectory } from '../../../fixtures/test-directory.js';

t.test('spooled data has no name on disk, even while it arrives', async (t) => {
  const directory = testDirectory(t);
  const spool = new Spool(directory);
  async function* chunks(): AsyncGenerator<Buffer> {
    yield Buffer.from('one ');
    t.strictSame(readdirSync(directory), []);
    yield Buffer.from('two');
  }
  t.equal(await text(spool.add(chunks())), 'one two');
  spool.remove();
});

t.test('the reader gets the error of the transfer, or of the directory', async (t) => {
  const directory = testDirectory(t);
  const broken = new Readable({ read: () => void broken.destroy(new Error('reset')) });
  await t.rejects(text(new Spool(directory).add(broken)), { message: /^reset$/ });
  const missing = new Spool(join(directory, 'missing'));
  await t.rejects(text(missing.add(Readable.from([]))), { code: /^file_unusable$/, message: /temporary room/ });
});
