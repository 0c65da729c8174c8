/** The files that a release has written, in one compressed file. */
import { cpSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import { projectRoot } from '../../fixtures/project-root.js';

const DIRECTORY = join(projectRoot(), 'test/compat/pinned');
const EXTENSION = '.files.br';

/** Copies data directories without their lock files and disk reserves. */
export function copyData(from: string, to: string): void {
  cpSync(from, to, { recursive: true, filter: (path) => !/LOCK|RESERVE/.test(basename(path)) });
}

/** Packs the files below `folder`: a line of JSON with their names and sizes, and then their bytes. Returns the path. */
export function writeArchive(release: string, folder: string): string {
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' }).sort();
  const files = names.filter((name) => statSync(join(folder, name)).isFile());
  const contents = files.map((name) => readFileSync(join(folder, name)));
  const index = JSON.stringify(files.map((name, at) => [name, contents[at]?.length]));
  const path = join(DIRECTORY, release + EXTENSION);
  const params = { [constants.BROTLI_PARAM_QUALITY]: 9, [constants.BROTLI_PARAM_LGWIN]: 24 };
  writeFileSync(path, brotliCompressSync(Buffer.concat([Buffer.from(`${index}\n`), ...contents]), { params }));
  return path;
}

/** The releases that have an archive. */
export function archivedReleases(): readonly string[] {
  return readdirSync(DIRECTORY).flatMap((file) => (file.endsWith(EXTENSION) ? file.slice(0, -EXTENSION.length) : []));
}

export function unpackArchive(release: string, folder: string): void {
  const content = brotliDecompressSync(readFileSync(join(DIRECTORY, release + EXTENSION)));
  let at = content.indexOf('\n') + 1;
  for (const [name, bytes] of JSON.parse(content.toString('utf8', 0, at)) as [string, number][]) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), content.subarray(at, (at += bytes)));
  }
}
