#!/usr/bin/env node
// Writes the documents that are generated from tables in the source, mostly by test/manual/; tests keep them equal.
// `node scripts/docs.mjs [outDir]`, after a build.
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const outDir = resolve(root, process.argv[2] ?? 'dist');

async function generate(target, module, name, ...args) {
  const exports = await import(pathToFileURL(join(outDir, module)).href);
  writeFileSync(join(root, target), exports[name](...args));
  process.stdout.write(`${target}\n`);
}

await generate('docs/errors.md', 'test/manual/errors.js', 'generateErrorDocs');
await generate('docs/metrics.md', 'test/manual/metrics.js', 'generateMetricDocs');
await generate('docs/configuration.md', 'test/manual/configuration.js', 'generateConfigurationDocs');
await generate('configs/schema.json', 'src/config/schema.js', 'generateConfigurationSchema');
const redisPage = readFileSync(join(root, 'docs/redis-commands.md'), 'utf8');
await generate('docs/redis-commands.md', 'test/manual/redis-commands.js', 'generateCommandDocs', redisPage);
const differencesPage = readFileSync(join(root, 'docs/redis-differences.md'), 'utf8');
await generate(
  'docs/redis-differences.md',
  'test/manual/redis-differences.js',
  'generateDifferenceDocs',
  differencesPage,
);
