/** `node traced.js <module> [argument …]` runs a module as the main one, and appends its `Trace` to the file KVORUM_TEST_TRACE. */
import childProcess from 'node:child_process';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { IGNORED, type Trace } from './content.js';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const READERS = ['readFile', 'readdir', 'open', 'opendir', 'copyFile', 'cp'];
const tracePath = process.env['KVORUM_TEST_TRACE'];
const reads = new Set<string>();
let spawns = false;

function onRead(given: unknown): void {
  if (typeof given !== 'string' && !(given instanceof URL)) return;
  const path = relative(ROOT, given instanceof URL ? fileURLToPath(given) : given);
  if (!IGNORED.test(path)) reads.add(path || '.');
}

function onSpawn(...words: readonly unknown[]): void {
  spawns = true;
  for (const word of words.flat())
    if (typeof word === 'string' && fs.existsSync(word) && fs.statSync(word).isFile()) onRead(word);
}

function observe(owner: object, names: readonly string[], listener: (...args: unknown[]) => void): void {
  for (const name of names) {
    const observed = new Proxy(Reflect.get(owner, name) as () => unknown, {
      apply: (original, self, args: unknown[]): unknown => {
        listener(...args);
        return Reflect.apply(original, self, args);
      },
    });
    Reflect.set(owner, name, observed);
  }
}

if (tracePath !== undefined) {
  observe(fs, [...READERS, ...READERS.map((name) => `${name}Sync`)], onRead);
  observe(fs.promises, READERS, onRead);
  observe(childProcess, ['spawnSync', 'execSync', 'execFileSync'], onSpawn);
  // Every asynchronous way to start a process ends in this method.
  observe(childProcess.ChildProcess.prototype, ['spawn'], (options) => onSpawn((options as { args: unknown }).args));
  syncBuiltinESMExports();
  process.on('worker', () => onSpawn());
  process.on('exit', () => {
    const trace: Trace = { reads: [...reads], spawns };
    fs.appendFileSync(tracePath, `${JSON.stringify(trace)}\n`);
  });
}

process.argv.splice(1, 1);
await import(pathToFileURL(String(process.argv[1])).href);
