import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { readCache, runBundle, writeCache } from '../../../src/host/bundle.js';
import { testDirectory } from '../../fixtures/test-directory.js';

t.test('the bundle of a replica runs in strict mode, as its modules do', (t) => {
  const bundle = readFileSync(new URL('../../../src/host/replica-thread.cjs', import.meta.url), 'utf8');
  t.matchStrict(bundle.slice(0, 100), /^"use strict";/);
  t.end();
});

t.test('a code cache is used only whole, and only by the Node.js binary that wrote it', async (t) => {
  const path = join(testDirectory(t, { 'bundle.cjs': 'exports.answer = 42;' }), 'bundle.cjs');
  writeCache(path);
  t.ok(readCache(path));

  const { versions } = process;
  Object.defineProperty(process, 'versions', { value: { ...versions, node: '20.0.0' } });
  const ofOtherNode = readCache(path);
  Object.defineProperty(process, 'versions', { value: versions });
  t.equal(ofOtherNode, undefined);

  writeFileSync(`${path}.compiled`, readFileSync(`${path}.compiled`).subarray(0, -8));
  t.equal(readCache(path), undefined);
  t.strictSame(runBundle(path), { answer: 42 });
});
