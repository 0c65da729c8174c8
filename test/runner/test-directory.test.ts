import { existsSync } from 'node:fs';
import t from 'tap';
import { testDirectory } from '../fixtures/test-directory.js';

t.test('the directory of a test is there for its teardowns, and is removed after them', async (t) => {
  const seen = { directory: '', inTeardown: false };
  await t.test('a test with a directory', async (t) => {
    seen.directory = testDirectory(t);
    t.teardown(() => (seen.inTeardown = existsSync(seen.directory)));
  });
  t.equal(seen.inTeardown, true);
  t.equal(existsSync(seen.directory), false);
});
