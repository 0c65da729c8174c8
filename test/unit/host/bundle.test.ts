import { isAscii } from 'node:buffer';
import { readFileSync, writeFileSync } from 'node:fs';
import { Session } from 'node:inspector/promises';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import t from 'tap';
import { readCache, runBundle, writeCache } from '../../../src/host/bundle.js';
import { testDirectory } from '../../fixtures/test-directory.js';

const BUNDLE = fileURLToPath(new URL('../../../src/host/replica-thread.cjs', import.meta.url));

t.test('the bundle of a replica runs in strict mode, as its modules do', (t) => {
  t.matchStrict(readFileSync(BUNDLE, 'utf8').slice(0, 100), /^"use strict";/);
  t.end();
});

t.test('the bundle is ASCII, so V8 holds its source in one byte per character', async (t) => {
  t.ok(isAscii(readFileSync(BUNDLE)));
});

t.test('loading the bundle runs none of the packages that few requests need', async (t) => {
  const session = new Session();
  session.connect();
  t.teardown(() => session.disconnect());
  await session.post('Profiler.enable');
  await session.post('Profiler.startPreciseCoverage', { callCount: true });
  runBundle(BUNDLE);
  const { result } = await session.post('Profiler.takePreciseCoverage');
  // esbuild wraps each CommonJS module in a function that is named after the module's path.
  const modules = result.find(({ url }) => url.endsWith(basename(BUNDLE)))?.functions ?? [];
  const hasRun = (name: string): boolean[] => [
    ...new Set(
      modules
        .filter(({ functionName }) => functionName.includes(`node_modules/${name}/`))
        .map(({ ranges }) => ranges.some(({ count }) => count > 0)),
    ),
  ];
  t.ok(hasRun('fastify').includes(true));
  for (const name of ['@fastify/swagger', '@fastify/ajv-compiler', 'light-my-request']) {
    t.strictSame(hasRun(name), [false], name);
  }
});

t.test('a code cache is used only whole, and only by the Node.js binary that wrote it', async (t) => {
  const path = join(testDirectory(t, { 'bundle.cjs': 'exports.answer = 42;' }), 'bundle.cjs');
  await writeCache(path);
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
